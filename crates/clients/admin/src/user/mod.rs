//! Creates a user with exactly the ACLs that it needs, and removes a user with its ACLs.

use std::path::PathBuf;

use client::{Client, ClientError, Resource, User};
use model::{Random, SystemRandom};
use schemas::Shown;
use security::{Acl, AclFilter, Operation, Pattern, PatternFilter, Permission, ResourceType};

use crate::{Schemas, source_topic};

mod settings;

pub use settings::{ClientKind, ClientSettings};

/// The alphabet of generated passwords. It has no characters that look alike.
const ALPHABET: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz";

/// The number of brokers that a new user's settings name.
const MAX_BOOTSTRAP: usize = 4;

/// A user to create. A resource name that ends in `*` matches by prefix.
#[derive(Clone, Debug, Default)]
pub struct NewUser {
    /// The user's name.
    pub name: String,
    /// The topics to write to.
    pub produce: Vec<String>,
    /// The topics to read.
    pub consume: Vec<String>,
    /// The topics in `consume` that are queues. [`complete`](Self::complete) fills this in.
    pub queues: Vec<String>,
    /// True if one of the topics has a schema. [`complete`](Self::complete) sets this.
    pub reads_schemas: bool,
    /// True if [`complete`](Self::complete) could not read the schemas, and so can't tell.
    pub may_need_schemas: bool,
    /// The groups to join.
    pub group: Vec<String>,
    /// The transactional ids to use.
    pub transactional_id: Vec<String>,
}

impl NewUser {
    /// Adds what the clients of the topics need too: the sources of queues, and the schemas.
    pub async fn complete(&mut self, client: &Client) {
        if self.produce.is_empty() && self.consume.is_empty() {
            return;
        }
        self.find_queues(client).await;
        let registry = Schemas::default().now(client).await;
        self.may_need_schemas = registry.is_err();
        let registry = registry.unwrap_or_default();
        let prefix = |topic: &String| topic.strip_suffix('*').map_or(format!("{topic}-"), str::to_owned);
        let prefixes: Vec<String> = self.produce.iter().chain(&self.consume).map(prefix).collect();
        let is_of_a_topic = |subject: &&str| prefixes.iter().any(|prefix| subject.starts_with(prefix));
        self.reads_schemas =
            registry.subjects("", Shown::All).iter().any(is_of_a_topic) && !are_schemas_open(client).await;
    }

    /// Returns what an administrator should know about the ACLs that [`complete`](Self::complete) has or has not added.
    pub fn notes(&self) -> Vec<String> {
        let name = &self.name;
        let of_group = self.queues.first().filter(|queue| self.group.iter().all(|group| group == *queue)).map(|queue| {
            format!("the queue {queue} is read in a group with another name: allow one with `tidelog acl add {name} --allow read --group NAME`")
        });
        let granted = self.reads_schemas.then(|| {
            format!("the user {name} may also read the schemas of all topics, because one of its own has a schema")
        });
        let unknown = self.may_need_schemas.then(|| {
            format!("the schemas could not be read; if these topics have one, also run `tidelog acl add {name} --allow read --topic _schemas`")
        });
        [of_group, granted, unknown].into_iter().flatten().collect()
    }

    async fn find_queues(&mut self, client: &Client) {
        for name in std::mem::take(&mut self.produce) {
            let source = source_topic(client, &name).await.ok().flatten();
            for topic in source.into_iter().chain([name]) {
                if !self.produce.contains(&topic) {
                    self.produce.push(topic);
                }
            }
        }
        for name in self.consume.clone() {
            // A topic that does not exist yet, or that the caller may not describe, gets the ACLs of an ordinary topic.
            if let Ok(Some(source)) = source_topic(client, &name).await {
                self.queues.push(name);
                if !self.consume.contains(&source) {
                    self.consume.push(source);
                }
            }
        }
    }

    /// Returns exactly the ACLs that the user needs. A producer may create its topic, as with Kafka's own tool.
    pub fn rules(&self) -> Vec<Acl> {
        use Operation::{Create, Read, Write};
        let needs = [
            (&self.produce, ResourceType::Topic, &[Write, Create][..]),
            (&self.consume, ResourceType::Topic, &[Read][..]),
            (&self.group, ResourceType::Group, &[Read][..]),
            (&self.transactional_id, ResourceType::TransactionalId, &[Write][..]),
        ];
        let rules = needs.into_iter().flat_map(|(names, resource, operations)| {
            names.iter().flat_map(move |name| {
                let rule = move |operation: &_| rule_of(&self.name, resource, name, *operation, Permission::Allow);
                operations.iter().map(rule)
            })
        });
        let of_schemas = self
            .reads_schemas
            .then(|| rule_of(&self.name, ResourceType::Topic, schemas::TOPIC, Read, Permission::Allow));
        rules.chain(of_schemas).collect()
    }

    /// Returns the settings for the user's clients. `bootstrap` and `authority` are those of [`ClientSettings`].
    pub fn settings(
        &self,
        password: String,
        bootstrap: String,
        authority: Option<PathBuf>,
        has_tls: bool,
    ) -> ClientSettings {
        // The examples need a literal name, not a prefix pattern that ends in `*`.
        let whole = |names: &[String]| names.iter().find(|name| !name.ends_with('*')).cloned();
        ClientSettings {
            user: self.name.clone(),
            password,
            bootstrap,
            group: whole(&self.group),
            produce: whole(&self.produce),
            reads_queue: whole(&self.consume).is_some_and(|topic| self.queues.contains(&topic)),
            consume: whole(&self.consume),
            authority,
            ca_pem: None,
            has_tls,
        }
    }

    /// Creates the user with its ACLs. On failure, both are rolled back.
    ///
    /// # Errors
    /// Returns the cluster's error, or an error if the user already exists.
    pub async fn create(&self, client: &Client, password: &str) -> Result<(), ClientError> {
        if find_user(client, &self.name).await?.is_some() {
            let hint = "change the password with `tidelog user passwd`, and the permissions with `tidelog acl`";
            return Err(ClientError::Invalid(format!("user '{}' already exists; {hint}", self.name)));
        }
        let rules = self.rules();
        let before = match rules.as_slice() {
            [] => Vec::new(),
            _ => client.acls(&rules_of(&self.name)).await?,
        };
        let created = async {
            client.set_password(&self.name, password).await?;
            if rules.is_empty() { Ok(()) } else { client.add_acls(&rules).await }
        };
        let Err(err) = created.await else { return Ok(()) };
        // The broker may have accepted some of the ACLs, and rejected others.
        let new = rules.into_iter().filter(|rule| !before.contains(rule));
        match self.undo(client, new.collect()).await {
            Ok(()) => Err(err),
            Err(left) => {
                Err(ClientError::Invalid(format!("{err}; and '{}' could not be removed afterwards: {left}", self.name)))
            }
        }
    }

    /// Rolls back a failed creation: removes the user and these ACLs.
    async fn undo(&self, client: &Client, rules: Vec<Acl>) -> Result<(), ClientError> {
        if let Some(user) = find_user(client, &self.name).await? {
            client.remove_user(&user).await?;
        }
        for rule in rules {
            client.remove_acls(&filter_of(rule)).await?;
        }
        Ok(())
    }
}

/// Returns the bootstrap addresses for a new user's clients: several, so that they can start while a broker is down. `known` is
/// the administrator's own bootstrap list. Other brokers are appended only if it has one address and the cluster has more.
///
/// # Errors
/// Returns the cluster's error.
pub async fn bootstrap_for_clients(client: &Client, known: Option<&str>) -> Result<String, ClientError> {
    let cluster = client.describe_cluster().await?;
    let brokers: Vec<_> = cluster.brokers.iter().chain(&cluster.away).collect();
    let needs_others = known.is_none_or(|known| brokers.len() > 1 && !known.contains(','));
    let others =
        brokers.iter().map(|it| it.address.to_string()).filter(|it| needs_others && Some(it.as_str()) != known);
    Ok(known.map(str::to_owned).into_iter().chain(others).take(MAX_BOOTSTRAP).collect::<Vec<_>>().join(","))
}

/// Returns true if everybody may read the schemas. Their first ACL would then lock the others out.
async fn are_schemas_open(client: &Client) -> bool {
    let filter = AclFilter {
        resource: Some(ResourceType::Topic),
        name: Some(schemas::TOPIC.to_owned()),
        pattern: PatternFilter::Match,
        ..AclFilter::default()
    };
    let is_open = async {
        let Some(broker) = client.live_brokers().await?.pop() else { return Ok(false) };
        let settings = client.settings(&Resource::Broker(broker)).await?;
        let allows = settings
            .iter()
            .any(|it| it.name == "allow.everyone.if.no.acl.found" && it.value.as_deref() == Some("true"));
        Ok::<_, ClientError>(client.acls(&filter).await?.is_empty() && allows)
    };
    is_open.await.unwrap_or(false)
}

/// Returns the user with this name.
///
/// # Errors
/// Returns the cluster's error.
pub async fn find_user(client: &Client, name: &str) -> Result<Option<User>, ClientError> {
    Ok(client.users().await?.into_iter().find(|user| user.name == name))
}

/// Removes a user with its ACLs. Returns the number of removed ACLs, or `None` if the cluster does not enforce ACLs, and
/// so gives no access to them.
///
/// # Errors
/// Returns the cluster's error.
pub async fn remove_user(client: &Client, user: &User) -> Result<Option<usize>, ClientError> {
    client.remove_user(user).await?;
    if_enforced(client.remove_acls(&rules_of(&user.name)).await)
}

/// Returns the ACLs of a user. There are none if the cluster does not enforce ACLs.
///
/// # Errors
/// Returns the cluster's error.
pub async fn acls_of(client: &Client, user: &str) -> Result<Vec<Acl>, ClientError> {
    Ok(if_enforced(client.acls(&rules_of(user)).await)?.unwrap_or_default())
}

/// Turns the error of a cluster without an authorizer into `None`.
fn if_enforced<T>(result: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match result {
        Err(error) if error.code() == Some(model::ErrorCode::SecurityDisabled) => Ok(None),
        result => result.map(Some),
    }
}

/// Returns a new password with 100 random bits, in groups that users can read out.
pub fn random_password() -> String {
    let random = [SystemRandom.bytes(), SystemRandom.bytes()].concat();
    let characters: Vec<char> =
        random.iter().take(20).map(|byte| char::from(ALPHABET[usize::from(byte % 32)])).collect();
    characters.chunks(4).map(|group| group.iter().collect::<String>()).collect::<Vec<_>>().join("-")
}

/// Returns the filter for all ACLs of a user.
pub fn rules_of(user: &str) -> AclFilter {
    AclFilter { principal: Some(principal(user)), ..AclFilter::default() }
}

/// Returns the filter that matches only this ACL.
pub fn filter_of(rule: Acl) -> AclFilter {
    AclFilter {
        resource: Some(rule.resource),
        name: Some(rule.name),
        pattern: PatternFilter::Only(rule.pattern),
        principal: Some(rule.principal),
        host: Some(rule.host),
        operation: Some(rule.operation),
        permission: Some(rule.permission),
    }
}

/// Builds an ACL for a user. A `name` that ends in `*` matches by prefix.
pub fn rule_of(user: &str, resource: ResourceType, name: &str, operation: Operation, permission: Permission) -> Acl {
    let (name, pattern) = match name.strip_suffix('*') {
        Some(beginning) if !beginning.is_empty() => (beginning, Pattern::Prefixed),
        _ => (name, Pattern::Literal),
    };
    let (name, principal, host) = (name.to_owned(), principal(user), "*".to_owned());
    Acl { resource, name, pattern, principal, host, operation, permission }
}

/// Returns the principal `User:NAME`. A name with a `:` is already a full principal (of a certificate, for example),
/// and is returned unchanged.
pub fn principal(user: &str) -> String {
    if user.contains(':') { user.to_owned() } else { security::principal_of(user) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_passwords_are_long_plain_and_different() {
        let (one, other) = (random_password(), random_password());
        assert_eq!(one.len(), 24);
        assert!(one.bytes().all(|byte| byte == b'-' || ALPHABET.contains(&byte)));
        assert_ne!(one, other);
    }
}
