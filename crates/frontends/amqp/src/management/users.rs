//! `/api/users` and `/api/whoami`. A user's tags are stored as ACLs, and read back from them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use controller::UserChange;
use model::ErrorCode;
use security::{
    Acl, CLUSTER, Credential, ImportedHash, Operation, Pattern, Permission, ResourceType, Scram, principal_of,
};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::management::cluster::Cluster;
use crate::management::request::{Error, Request, Response};

const MAX_NAME_BYTES: usize = 255;

const ADMINISTRATOR: &str = "administrator";
const MONITORING: &str = "monitoring";

/// The ACLs of `administrator`. `monitoring` has those for Describe. Neither gives access to messages.
const OF_TAGS: [(Operation, ResourceType, &str); 6] = [
    (Operation::Alter, ResourceType::Cluster, CLUSTER),
    (Operation::DescribeConfigs, ResourceType::Cluster, CLUSTER),
    (Operation::DescribeConfigs, ResourceType::Topic, "*"),
    (Operation::Describe, ResourceType::Cluster, CLUSTER),
    (Operation::Describe, ResourceType::Group, "*"),
    (Operation::Describe, ResourceType::Topic, "*"),
];

/// A user in a request. Only that of a definitions file has a name.
#[derive(Deserialize)]
pub(super) struct NewUser {
    #[serde(default)]
    pub(super) name: String,
    /// These are not strings, because the error for another type would quote the value.
    password: Option<Value>,
    password_hash: Option<Value>,
    /// True if the password stays. As in RabbitMQ, a user without one otherwise loses it.
    #[serde(default)]
    keep_password: bool,
    /// An array, or a string with commas. Without them, the tags stay.
    tags: Option<Value>,
    limits: Option<Value>,
}

enum Password {
    Unchanged,
    Plain(String),
    Hash(Vec<u8>),
    /// The user can't log in with any password.
    Unusable,
}

pub(super) async fn answer(cluster: &Cluster, request: &Request, path: &[&str]) -> Result<Response, Error> {
    let method = request.method.as_str();
    if let ("GET", ["whoami"]) = (method, path) {
        let name = cluster.user().unwrap_or("ANONYMOUS");
        return Ok(Response::ok(&json!({ "name": name, "tags": tags(|operation| cluster.may(operation)) })));
    }
    cluster.require(Operation::Alter)?;
    let image = cluster.amqp.image();
    match (method, path) {
        ("GET", ["users"]) => Ok(Response::ok(&image.users().map(|(name, _)| object(cluster, name)).collect())),
        ("PUT", ["users", name]) => {
            request.parse::<NewUser>()?.check(cluster, name)?.await?;
            Ok(Response::stored(image.user(name).is_none()))
        }
        (_, ["users", name]) if image.user(name).is_none() => Err(Error::NotFound(format!("no user '{name}'"))),
        ("GET", ["users", name]) => Ok(Response::ok(&object(cluster, name))),
        ("DELETE", ["users", name]) => {
            if cluster.amqp.config().authorizer().is_some_and(|it| it.super_users.first() == Some(&principal_of(name)))
            {
                return Err(Error::Invalid(format!(
                    "the user '{name}' is the first in super.users, whom the broker itself needs"
                )));
            }
            change(cluster, Scram::ALL.map(|it| UserChange::new(name, it, None)).into(), true).await?;
            let is_own = |acl: &Acl| acl.principal == principal_of(name);
            cluster.amqp.broker.metadata.replace_acls(cluster.queues.client(), is_own, Vec::new()).await??;
            Ok(Response::NO_CONTENT)
        }
        _ => Err(Error::unsupported()),
    }
}

/// Tools need the key for the hash, which is not stored in RabbitMQ's form.
fn object(cluster: &Cluster, name: &str) -> Value {
    let (image, principal) = (cluster.amqp.image(), principal_of(name));
    let has = |operation| {
        let mut acls = image.acls().of(ResourceType::Cluster, Pattern::Literal, CLUSTER);
        let allows = |acl: Acl| {
            acl.permission == Permission::Allow
                && [operation, Operation::All].contains(&acl.operation)
                && acl.principal == principal
        };
        cluster.amqp.broker.access.is_super_user(&principal) || acls.any(allows)
    };
    json!({ "name": name, "tags": tags(has), "limits": {}, "password_hash": "" })
}

fn acls_of_tag(user: &str, tag: Option<&str>) -> Vec<Acl> {
    let has = |operation| tag == Some(ADMINISTRATOR) || (tag == Some(MONITORING) && operation == Operation::Describe);
    let rules = OF_TAGS.into_iter().filter(|(operation, ..)| has(*operation));
    rules.map(|(operation, resource, name)| allow(user, operation, resource, Pattern::Literal, name)).collect()
}

/// Every user may use this API, as far as its ACLs go.
fn tags(may: impl Fn(Operation) -> bool) -> [&'static str; 1] {
    let mut all = [(Operation::Alter, ADMINISTRATOR), (Operation::Describe, MONITORING)].into_iter();
    [all.find(|(operation, _)| may(*operation)).map_or("management", |(_, tag)| tag)]
}

impl NewUser {
    /// Checks it, and returns the work that stores it.
    pub(super) fn check<'a>(
        &self,
        cluster: &'a Cluster,
        name: &'a str,
    ) -> Result<impl Future<Output = Result<(), Error>> + use<'a>, Error> {
        check_may_change(cluster)?;
        check_name(name)?;
        let invalid = |reason: &str| Error::Invalid(format!("the user '{name}' {reason}"));
        let password = self.password().ok_or_else(|| {
            invalid("needs a password that is a string, or a password_hash from `rabbitmqctl hash_password`")
        })?;
        if self.limits.as_ref().and_then(Value::as_object).is_some_and(|limits| !limits.is_empty()) {
            return Err(invalid("has limits for connections or channels, which Tidelog lacks; remove them"));
        }
        if !self.has_tag(ADMINISTRATOR) && (self.tags.is_some() || cluster.amqp.image().user(name).is_none()) {
            check_can_be_limited(cluster, name)?;
        }
        let tag = [ADMINISTRATOR, MONITORING].into_iter().find(|tag| self.has_tag(tag));
        let (of_all_tags, acls) =
            (acls_of_tag(name, Some(ADMINISTRATOR)), self.tags.as_ref().map(|_| acls_of_tag(name, tag)));
        Ok(async move {
            let (amqp, user) = (cluster.amqp.clone(), name.to_owned());
            let changes = cluster.amqp.env.blocking(move || password.changes(&amqp.broker.access, &user)).await;
            change(cluster, changes, false).await?;
            let Some(acls) = acls else { return Ok(()) };
            Ok(cluster
                .amqp
                .broker
                .metadata
                .replace_acls(cluster.queues.client(), |acl| of_all_tags.contains(acl), acls)
                .await??)
        })
    }

    fn password(&self) -> Option<Password> {
        match (&self.password, &self.password_hash) {
            (Some(password), _) if password != "" => Some(Password::Plain(password.as_str()?.to_owned())),
            (_, Some(hash)) if hash != "" => STANDARD
                .decode(hash.as_str()?.trim())
                .ok()
                .filter(|it| ImportedHash::of(it).is_some())
                .map(Password::Hash),
            (None, None) if self.keep_password => Some(Password::Unchanged),
            _ => Some(Password::Unusable),
        }
    }

    fn has_tag(&self, tag: &str) -> bool {
        match &self.tags {
            Some(Value::Array(tags)) => tags.iter().any(|it| it == tag),
            Some(Value::String(tags)) => tags.split(',').any(|it| it.trim() == tag),
            _ => false,
        }
    }
}

impl Password {
    /// Returns the changes that give it to a user. There are none if the user has it.
    fn changes(self, access: &access::AccessControl, user: &str) -> Vec<UserChange> {
        let image = access.image();
        let known = image.user(user);
        let credential = match self {
            Password::Unchanged if known.is_some() => return Vec::new(),
            Password::Plain(password) if access.has_password(user, &password) => return Vec::new(),
            Password::Plain(password) => {
                return Scram::ALL.map(|it| access.password_change(user, it, &password)).into();
            }
            Password::Hash(hash) => ImportedHash::credential(&hash),
            Password::Unchanged | Password::Unusable => Some(Credential::of_nobody(ImportedHash::MECHANISM, user, &[])),
        };
        if known.and_then(|credentials| credentials.get(&ImportedHash::MECHANISM)) == credential.as_ref() {
            return Vec::new();
        }
        let of_mechanism = |it| UserChange::new(user, it, credential.clone().filter(|_| it == ImportedHash::MECHANISM));
        Scram::ALL.map(of_mechanism).into()
    }
}

/// Callers remove the passwords of all mechanisms, even missing ones, because a first login may add one at any time.
async fn change(cluster: &Cluster, changes: Vec<UserChange>, ends_tokens: bool) -> Result<(), Error> {
    if changes.is_empty() {
        return Ok(());
    }
    let results = cluster.amqp.broker.metadata.change_users(cluster.queues.client(), changes, ends_tokens).await??;
    let failure = results.into_iter().filter_map(Result::err).find(|it| it.code != ErrorCode::ResourceNotFound);
    failure.map_or(Ok(()), |rejection| Err(rejection.into()))
}

/// Fails unless the client may change users, and the broker would enforce them.
pub(super) fn check_may_change(cluster: &Cluster) -> Result<(), Error> {
    cluster.queues.check_administrator()?;
    let reason = "this broker checks no permissions; start it with --secure";
    if cluster.amqp.broker.access.has_acls() { Ok(()) } else { Err(Error::Invalid(reason.to_owned())) }
}

/// Fails for a user to whom no ACL applies.
pub(super) fn check_can_be_limited(cluster: &Cluster, name: &str) -> Result<(), Error> {
    if !cluster.amqp.broker.access.is_super_user(&principal_of(name)) {
        return Ok(());
    }
    Err(Error::Invalid(format!(
        "the user '{name}' is in super.users, and always an administrator with all permissions; use another name"
    )))
}

/// In ACLs, `*` is everybody, and `ANONYMOUS` is any client without a login.
pub(super) fn check_name(name: &str) -> Result<(), Error> {
    if ["", "*", "ANONYMOUS"].contains(&name) || name.len() > MAX_NAME_BYTES {
        return Err(Error::Invalid(format!("'{name:.100}' can't be the name of a user")));
    }
    Ok(())
}

pub(super) fn allow(user: &str, operation: Operation, resource: ResourceType, pattern: Pattern, name: &str) -> Acl {
    let (name, host) = (name.to_owned(), "*".to_owned());
    Acl { resource, name, pattern, principal: principal_of(user), host, operation, permission: Permission::Allow }
}
