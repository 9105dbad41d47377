//! `/api/permissions`. A permission is stored as ACLs for [paths](Name::path), and read back from them.

use std::collections::BTreeMap;

use amqp_routing::Name;
use security::{Acl, Operation, Pattern, ResourceType, principal_of};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::management::cluster::Cluster;
use crate::management::permission_patterns::Names;
use crate::management::request::{Error, Request, Response, short};
use crate::management::users::{self, allow};

/// The keys of a permission, and their operations.
const KINDS: [(&str, &[Operation]); 3] = [
    ("configure", &[Operation::Create, Operation::Delete]),
    ("write", &[Operation::Write]),
    ("read", &[Operation::Read]),
];

/// The permissions of a user in a virtual host. Only those of a definitions file name the two.
#[derive(Deserialize)]
pub(super) struct Permission {
    #[serde(default)]
    pub(super) user: String,
    #[serde(default)]
    pub(super) vhost: String,
    configure: String,
    write: String,
    read: String,
}

/// A limit for the routing keys of a user.
#[derive(Deserialize)]
pub(super) struct TopicPermission {
    user: String,
    write: String,
    read: String,
}

pub(super) async fn answer(cluster: &Cluster, request: &Request, path: &[&str]) -> Result<Response, Error> {
    cluster.require(Operation::Alter)?;
    let (vhost, user) = match (request.method.as_str(), path) {
        ("GET", ["permissions"]) => return Ok(Response::ok(&list(cluster, None, None).into())),
        ("GET", ["users", user, _]) => return Ok(Response::ok(&list(cluster, None, Some(user)).into())),
        ("GET", ["vhosts", vhost, _]) => return Ok(Response::ok(&list(cluster, Some(vhost), None).into())),
        (_, ["permissions", vhost, user]) => (*vhost, *user),
        _ => return Err(Error::unsupported()),
    };
    match (request.method.as_str(), list(cluster, Some(vhost), Some(user)).pop()) {
        ("PUT", existing) => {
            if cluster.amqp.image().user(user).is_none() || cluster.queues.check_vhost(vhost).is_err() {
                return Err(Error::Invalid(format!("there is no user '{user}', or no vhost '{vhost}'")));
            }
            let permission = Permission { user: user.to_owned(), vhost: vhost.to_owned(), ..request.parse()? };
            let topology = cluster.queues.topology();
            let names = topology.queues().map(|it| &it.name).chain(topology.exchanges().map(|(name, _)| name));
            let declared = names.filter(|it| *it.vhost == *vhost && !it.name.starts_with("amq.")).map(|it| &*it.name);
            let (work, warnings) = permission.check(cluster, declared.collect())?;
            work.await?;
            if warnings.is_empty() {
                return Ok(Response::stored(existing.is_none()));
            }
            warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
            Ok(Response::ok(&json!({ "warnings": warnings })))
        }
        ("GET", Some(permission)) => Ok(Response::ok(&permission)),
        ("DELETE", Some(_)) => {
            users::check_can_be_limited(cluster, user)?;
            replace(cluster, vhost, Some(user), Vec::new()).await.map(|()| Response::NO_CONTENT)
        }
        (_, None) => Err(Error::NotFound(format!("the user '{user}' has no permissions in vhost '{vhost}'"))),
        _ => Err(Error::unsupported()),
    }
}

fn list(cluster: &Cluster, vhost: Option<&str>, user: Option<&str>) -> Vec<Value> {
    let mut all: BTreeMap<_, [Names; 3]> = BTreeMap::new();
    for acl in cluster.amqp.image().acls().iter() {
        let Some((owner, name)) = part_of(&acl, vhost, user).filter(|_| acl.host == "*") else { continue };
        let of_kinds = all.entry((owner.to_owned(), name.vhost)).or_default();
        for (names, _) in of_kinds.iter_mut().zip(KINDS).filter(|(_, (_, operations))| operations[0] == acl.operation) {
            names.allowed.insert((acl.pattern, name.name.to_string()));
        }
    }
    let objects = all.into_iter().map(|((user, vhost), names)| {
        let [configure, write, read] = names.map(|names| names.to_pattern());
        json!({ "user": user, "vhost": vhost, "configure": configure, "write": write, "read": read })
    });
    objects.collect()
}

/// Returns the user and the name in an ACL, if it is a part of a selected permission.
fn part_of<'a>(acl: &'a Acl, vhost: Option<&str>, user: Option<&str>) -> Option<(&'a str, Name)> {
    let (owner, name) = security::user_of(&acl.principal).zip(Name::from_path(&acl.name))?;
    let is_selected = vhost.is_none_or(|vhost| *vhost == *name.vhost) && user.is_none_or(|user| user == owner);
    (is_selected && acl.resource == ResourceType::Topic && acl.permission == security::Permission::Allow)
        .then_some((owner, name))
}

async fn replace(cluster: &Cluster, vhost: &str, user: Option<&str>, acls: Vec<Acl>) -> Result<(), Error> {
    let is_replaced = |acl: &Acl| part_of(acl, Some(vhost), user).is_some();
    Ok(cluster.amqp.broker.metadata.replace_acls(cluster.queues.client(), is_replaced, acls).await??)
}

pub(super) async fn remove_all(cluster: &Cluster, vhost: &str) -> Result<(), Error> {
    replace(cluster, vhost, None, Vec::new()).await
}

pub(super) async fn grant_to_creator(cluster: &Cluster, vhost: &str) -> Result<(), Error> {
    let access = &cluster.amqp.broker.access;
    let Some(user) = cluster.user().filter(|user| access.has_acls() && !access.is_super_user(&principal_of(user)))
    else {
        return Ok(());
    };
    let [configure, write, read] = [".*"; 3].map(str::to_owned);
    Permission { user: user.to_owned(), vhost: vhost.to_owned(), configure, write, read }
        .check(cluster, Vec::new())?
        .0
        .await
}

impl Permission {
    /// Checks it, and returns the work that stores it, and warnings. `declared` are names that must keep their permissions.
    pub(super) fn check<'a>(
        &'a self,
        cluster: &'a Cluster,
        declared: Vec<&str>,
    ) -> Result<(impl Future<Output = Result<(), Error>> + use<'a>, Vec<String>), Error> {
        users::check_may_change(cluster)?;
        users::check_name(&self.user)?;
        let Permission { user, vhost, .. } = self;
        let vhost_name = short(vhost).map(|vhost| Name { vhost: vhost.into(), name: "".into() })?;
        let acl = |operation, pattern, name: &str| {
            allow(user, operation, ResourceType::Topic, pattern, &vhost_name.sibling(name).path())
        };
        // RabbitMQ lets a user see all that is in its virtual hosts.
        let (mut acls, mut warnings) = (vec![acl(Operation::Describe, Pattern::Prefixed, "")], Vec::new());
        for ((kind, operations), text) in KINDS.into_iter().zip([&self.configure, &self.write, &self.read]) {
            let what = format!("the {kind} permission '{text}' of the user '{user}' in vhost '{vhost}'");
            let refused = || {
                Error::Invalid(format!("ACLs can't express {what}; use names and prefixes, as in ^(orders|shop\\..*)$"))
            };
            let names = Names::of(text).ok_or_else(refused)?;
            if !names.allows_all() {
                users::check_can_be_limited(cluster, user)?;
            }
            if names.is_narrower {
                let exact = amqp_routing::Pattern::new(text).map_err(|_| refused())?;
                if let Some(name) =
                    declared.iter().find(|name| exact.is_match(name) == Some(true) && !names.allows(name))
                {
                    return Err(refused().map(|reason| format!("{reason}: a narrower pattern would exclude '{name}'")));
                }
                warnings.push(format!("{what} allows only '{}'", names.to_pattern()));
            }
            for operation in operations {
                acls.extend(names.allowed.iter().map(|(pattern, name)| acl(*operation, *pattern, name)));
            }
        }
        let work = async move {
            cluster.queues.check_vhost(vhost)?;
            replace(cluster, vhost, Some(user), acls).await
        };
        Ok((work, warnings))
    }
}

impl TopicPermission {
    /// Fails unless it allows all keys, because ACLs don't see routing keys.
    pub(super) fn check(&self) -> Result<(), Error> {
        let allows_all = |pattern: &str| Names::of(pattern).is_some_and(|names| names.allows_all());
        if allows_all(&self.write) && allows_all(&self.read) {
            return Ok(());
        }
        let fix = "limit the exchanges in its permissions instead";
        Err(Error::Invalid(format!("ACLs can't express the topic permission of the user '{}'; {fix}", self.user)))
    }
}
