//! `/api/policies`.

use amqp_routing::{ApplyTo, Name, OVERFLOWS, Pattern, Policy};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::definitions::{Arguments as Settings, is_hint};
use crate::management::cluster::Cluster;
use crate::management::json::{Arguments, lenient, object_of};
use crate::management::request::{Error, Request, Response, name};

/// The settings that are numbers, each with its minimum.
const NUMBERS: [(&str, i64); 5] =
    [("delivery-limit", i64::MIN), ("expires", 1), ("max-length", 0), ("max-length-bytes", 0), ("message-ttl", 0)];
const NAMES: [&str; 3] = ["alternate-exchange", "dead-letter-exchange", "dead-letter-routing-key"];
const OVERFLOW: &str = "overflow";

/// The prefixes of the settings that tune RabbitMQ's replication or its streams, besides those that are arguments too.
const HINTS: [&str; 5] = ["ha-", "initial-cluster-size", "max-age", "stream-", "target-group-size"];

/// A policy in a request. Only that of a definitions file has a name.
#[derive(Deserialize)]
pub(super) struct NewPolicy {
    #[serde(default)]
    pub(super) name: String,
    pub(super) vhost: Option<String>,
    pattern: String,
    #[serde(default, rename = "apply-to")]
    apply_to: ApplyTo,
    #[serde(default, deserialize_with = "lenient")]
    priority: i64,
    definition: Arguments,
}

pub(super) async fn answer(cluster: &Cluster, request: &Request, path: &[&str]) -> Result<Response, Error> {
    let name = match *path {
        [vhost, policy] => name(vhost, policy)?,
        [] | [_] if request.method == "GET" => return Ok(Response::ok(&list(cluster, path.first().copied()))),
        _ => return Err(Error::unsupported()),
    };
    let existing = cluster.queues.topology().policies().get(&name).filter(|_| cluster.may_see_setting(&name)).cloned();
    match (request.method.as_str(), existing) {
        ("PUT", existing) => {
            request.parse::<NewPolicy>()?.check(cluster, name)?.await.map(|()| Response::stored(existing.is_none()))
        }
        ("GET", Some(policy)) => Ok(Response::ok(&object(&name, &policy))),
        ("DELETE", Some(_)) => Ok(cluster.queues.delete_policy(name).await.map(|()| Response::NO_CONTENT)?),
        (_, None) => Err(Error::NotFound(format!("no policy {name}"))),
        _ => Err(Error::unsupported()),
    }
}

/// Returns the policies of one virtual host, or of all.
pub(super) fn list(cluster: &Cluster, vhost: Option<&str>) -> Value {
    let is_listed = |name: &Name| vhost.is_none_or(|vhost| *vhost == *name.vhost) && cluster.may_see_setting(name);
    cluster
        .queues
        .topology()
        .policies()
        .iter()
        .filter(|(name, _)| is_listed(name))
        .map(|(name, it)| object(name, it))
        .collect()
}

fn object(name: &Name, policy: &Policy) -> Value {
    json!({
        "vhost": name.vhost,
        "name": name.name,
        "pattern": policy.pattern,
        "apply-to": policy.apply_to,
        "definition": object_of(policy.settings.fields()),
        "priority": policy.priority,
    })
}

impl NewPolicy {
    /// Checks it, and returns the work that stores it.
    pub(super) fn check<'a>(
        &self,
        cluster: &'a Cluster,
        name: Name,
    ) -> Result<impl Future<Output = Result<(), Error>> + use<'a>, Error> {
        cluster.queues.check_administrator()?;
        let invalid = |reason: String| Error::Invalid(format!("the policy '{}' {reason}", name.name));
        let is_known = |key: &str| key == OVERFLOW || NAMES.contains(&key) || NUMBERS.iter().any(|(it, _)| *it == key);
        if let Some(key) = self.keys().find(|key| !is_known(key) && !is_hint_of_policy(key)) {
            return Err(invalid(format!("sets {key}, which Tidelog does not have; remove that")));
        }
        if self.keys().next().is_none() {
            return Err(invalid("has no settings in its definition".to_owned()));
        }
        let table = self.definition.table()?;
        let settings = Settings::new(&table, "policy", &name)?;
        NUMBERS.iter().try_for_each(|(key, min)| settings.integer(key, *min..=i64::MAX).map(drop))?;
        NAMES.iter().try_for_each(|key| settings.text(key).map(drop))?;
        settings.choice(OVERFLOW, &OVERFLOWS)?;
        let pattern =
            Pattern::new(&self.pattern).map_err(|reason| invalid(format!("has an invalid pattern: {reason}")))?;
        let policy = Policy { pattern, apply_to: self.apply_to, priority: self.priority, settings: table.sorted() };
        Ok(async move { Ok(cluster.queues.set_policy(name, policy).await?) })
    }

    pub(super) fn has_only_hints(&self) -> bool {
        self.keys().all(is_hint_of_policy)
    }

    fn keys(&self) -> impl Iterator<Item = &str> {
        self.definition.0.as_object().into_iter().flatten().map(|(key, _)| key.as_str())
    }
}

fn is_hint_of_policy(key: &str) -> bool {
    HINTS.iter().any(|prefix| key.starts_with(prefix)) || is_hint(&format!("x-{key}"))
}
