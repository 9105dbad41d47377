//! Health checks, and the nodes of the cluster.

use controller::BrokerImage;
use model::HostPort;
use node::Effect;
use security::Operation;
use serde_json::{Value, json};

use crate::front_end::Amqp;
use crate::management::cluster::Cluster;
use crate::management::request::{Error, Response};
use crate::management::{objects, vhosts};

const DAY_MS: i64 = 24 * 3600 * 1000;
const UNITS: [(&str, i64); 4] =
    [("days", DAY_MS), ("weeks", 7 * DAY_MS), ("months", 30 * DAY_MS), ("years", 365 * DAY_MS)];

/// A health check gets here only if the broker is not [down](fail_if_down).
pub(super) async fn answer(cluster: &Cluster, path: &[&str]) -> Result<Response, Error> {
    let failure = match path {
        ["cluster-name"] => return Ok(Response::ok(&json!({ "name": cluster.amqp.image().cluster_id() }))),
        ["nodes"] => return Ok(Response::ok(&nodes(cluster)?.into())),
        ["nodes", name] => {
            let node = nodes(cluster)?.into_iter().find(|node| node["name"] == *name);
            return node.map(|node| Response::ok(&node)).ok_or_else(|| Error::NotFound(format!("no node '{name}'")));
        }
        ["aliveness-test", vhost] => vhosts::check_access(cluster, vhost).map(|()| None)?,
        ["healthchecks", "node"] => None,
        ["health", "checks", check @ ..] => failure_of(&cluster.amqp, check).await?,
        _ => return Err(Error::unsupported()),
    };
    Ok(failure.map_or_else(|| Response::ok(&json!({ "status": "ok" })), failed))
}

/// Fails any health check at once if this broker is down. Other requests wait for the cluster.
pub(super) async fn fail_if_down(amqp: &Amqp, path: &[&str]) -> Option<Response> {
    let ["aliveness-test" | "health" | "healthchecks", ..] = path else { return None };
    problem(amqp, Effect::Down).await.map(failed)
}

fn failed(reason: String) -> Response {
    Response { status: 503, body: json!({ "status": "failed", "reason": reason, "alarms": [] }).to_string() }
}

/// Returns the reason why a check fails, if it does.
async fn failure_of(amqp: &Amqp, check: &[&str]) -> Result<Option<String>, Error> {
    let unless_listener =
        |fits: &dyn Fn(&Value) -> bool| (!listeners(amqp).iter().any(fits)).then(|| "No active listener".to_owned());
    Ok(match check {
        ["alarms" | "local-alarms" | "virtual-hosts"] => problem(amqp, Effect::Limited).await,
        ["is-in-service" | "ready-to-serve-clients"] | ["metadata-store", "initialized", ..] => None,
        ["port-listener", port] if amqp.config().value("http").is_some_and(|it| it.ends_with(&format!(":{port}"))) => {
            None
        }
        ["port-listener", port] => unless_listener(&|it| it["port"].as_u64() == port.parse().ok()),
        ["protocol-listener", names] => names.split(',').find_map(|name| {
            let name = name.to_ascii_lowercase().replace("amqps", "amqp/ssl").replace("amqp091", "amqp");
            unless_listener(&|it| it["protocol"] == name || name == "http")
        }),
        ["certificate-expiration", count, unit] => {
            let unit_ms = UNITS.iter().find(|(name, _)| name == unit).map(|(_, ms)| *ms);
            let within_ms = unit_ms.zip(count.parse::<u16>().ok()).map(|(ms, count)| ms * i64::from(count));
            let invalid = || Error::Invalid("the time must be a number, and days, weeks, months or years".to_owned());
            expiring_certificate(amqp, amqp.now_ms() + within_ms.ok_or_else(invalid)?).await
        }
        ["node-is-quorum-critical"] => amqp
            .broker
            .health
            .is_needed_for_majority(&amqp.broker.queues.present_brokers())
            .then(|| "without this broker, some replicas would have no majority".to_owned()),
        _ => return Err(Error::unsupported()),
    })
}

/// Returns the first problem of this broker that has this effect, as `/health/ready` shows it.
async fn problem(amqp: &Amqp, effect: Effect) -> Option<String> {
    let problem = amqp.broker.health.problems().await.into_iter().find(|it| it.effect == effect)?;
    Some(format!("{}: {}", problem.what, problem.hint))
}

async fn expiring_certificate(amqp: &Amqp, at_ms: i64) -> Option<String> {
    for listener in amqp.broker.listeners() {
        if let Some(file) = listener.expired_certificate(&amqp.config(), at_ms).await {
            return Some(format!("the certificate in {file} expires within that time"));
        }
    }
    None
}

fn nodes(cluster: &Cluster) -> Result<Vec<Value>, Error> {
    cluster.require(Operation::Describe)?;
    let present = cluster.amqp.broker.queues.present_brokers();
    let node = |BrokerImage { id, drained, .. }: &BrokerImage| {
        let (name, is_running) = (objects::node(*id), present.contains(id));
        json!({ "name": name, "type": "disc", "running": is_running, "being_drained": drained, "partitions": [] })
    };
    Ok(cluster.amqp.image().brokers().map(|broker| node(broker)).collect())
}

/// Returns the AMQP ports of this broker.
pub(super) fn listeners(amqp: &Amqp) -> Vec<Value> {
    let listener = |url: &String| {
        let (scheme, address) = url.split_once("://")?;
        let (HostPort { host, port }, has_tls) = (HostPort::parse(address).ok()?, scheme == "amqps");
        let protocol = if has_tls { "amqp/ssl" } else { "amqp" };
        Some(
            json!({ "node": objects::node(amqp.id()), "protocol": protocol, "ip_address": host, "port": port, "tls": has_tls }),
        )
    };
    amqp.urls.lock().iter().filter_map(listener).collect()
}
