//! Imports a definitions file of RabbitMQ.

use std::collections::BTreeMap;

use amqp_routing::Name;
use futures::FutureExt;
use futures::future::BoxFuture;
use queues::QueueClient;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use crate::management::cluster::Cluster;
use crate::management::declarations::{self, Binding, Declaration, DestinationType};
use crate::management::permissions::{Permission, TopicPermission};
use crate::management::policies::NewPolicy;
use crate::management::request::{Error, Request, Response, name};
use crate::management::users::{self, NewUser};
use crate::management::vhosts::NewVhost;

/// The keys of which a definitions file has at least one.
const SECTIONS: [&str; 7] = ["bindings", "exchanges", "permissions", "policies", "queues", "users", "vhosts"];

/// RabbitMQ accepts this user only from its own machine, which its export does not say. So it often has the default password.
const GUEST: &str = "guest";

/// The name of a definition, and the work that stores it.
type Step<'a> = (String, BoxFuture<'a, Result<(), Error>>);

#[derive(Default, Deserialize)]
#[serde(default)]
struct File {
    vhosts: Vec<NewVhost>,
    users: Vec<NewUser>,
    permissions: Vec<Permission>,
    topic_permissions: Vec<TopicPermission>,
    policies: Vec<NewPolicy>,
    parameters: Vec<Parameter>,
    exchanges: Vec<Declaration>,
    queues: Vec<Declaration>,
    bindings: Vec<Binding>,
    /// True if a queue or an exchange may exist with another definition, as when RabbitMQ starts.
    keep_existing: bool,
    /// True if the user [`GUEST`] may log in from any host, as in RabbitMQ's container image.
    remote_guest: bool,
}

#[derive(Deserialize)]
struct Parameter {
    name: String,
    component: String,
}

/// The checked content of a file.
struct Import<'a> {
    cluster: &'a Cluster,
    /// The virtual host that replaces those in the file.
    vhost: Option<&'a str>,
    steps: Vec<Step<'a>>,
    warnings: Vec<String>,
}

/// Stores everything in a file, once all of it is checked. With `vhost`, it takes only what belongs into one virtual host.
pub(super) async fn import(cluster: &Cluster, request: &Request, vhost: Option<&str>) -> Result<Response, Error> {
    let keys: BTreeMap<String, IgnoredAny> = request.parse()?;
    if !SECTIONS.iter().any(|key| keys.contains_key(*key)) {
        return Err(Error::Invalid("this is no definitions file: it has no exchanges, queues or users".to_owned()));
    }
    let mut file: File = request.parse()?;
    file.drop_named_by_server();
    let mut import = Import { cluster, vhost, steps: Vec::new(), warnings: Vec::new() };
    if !file.remote_guest && vhost.is_none() && cluster.amqp.broker.access.has_acls() {
        import.skip_guest(&mut file);
    }
    let mut counts =
        import.add_all(&file).map_err(|err| err.map(|reason| format!("nothing was imported: {reason}")))?;
    let total = import.steps.len();
    for (done, (name, work)) in import.steps.into_iter().enumerate() {
        let advice = |reason: &str| {
            format!("{reason} ({done} of {total} definitions are imported; fix the one for '{name}' and repeat)")
        };
        work.await.map_err(|err| err.map(advice))?;
    }
    import.warnings.iter().for_each(|warning| tracing::warn!("imported definitions: {warning}"));
    counts["warnings"] = import.warnings.into();
    Ok(Response::ok(&counts))
}

impl File {
    /// RabbitMQ's import skips these too. Its exchanges for logs and events don't exist here.
    fn drop_named_by_server(&mut self) {
        for declarations in [&mut self.exchanges, &mut self.queues] {
            declarations.retain(|it| !it.name.starts_with("amq."));
        }
        self.exchanges.retain(|it| !it.name.is_empty());
        let to_skipped =
            |it: &Binding| it.destination_type == DestinationType::Queue && it.destination.starts_with("amq.");
        self.bindings.retain(|it| !to_skipped(it) && !it.source.starts_with("amq.rabbitmq."));
    }
}

impl<'a> Import<'a> {
    /// Removes the user [`GUEST`] from a file. Its permissions stay if the operator has created it.
    fn skip_guest(&mut self, file: &mut File) {
        if file.users.extract_if(.., |user| user.name == GUEST).count() == 0 {
            return;
        }
        if self.cluster.amqp.image().user(GUEST).is_none() {
            file.permissions.retain(|permission| permission.user != GUEST);
        }
        self.warnings.push(format!(
            "the user '{GUEST}' was skipped, because by default RabbitMQ accepts it only from its own machine; if \
             programs need it, run `tidelog user add {GUEST}`, and import again for its permissions"
        ));
    }

    /// Returns the numbers for the response.
    fn add_all(&mut self, file: &'a File) -> Result<serde_json::Value, Error> {
        if let Some(Parameter { name, component }) = file.parameters.first() {
            return Err(Error::Invalid(format!("{component} '{name}' is not supported; remove it from the file")));
        }
        let cluster = self.cluster;
        // Anybody may import queues, and a file from RabbitMQ has more.
        let may_administer = self.vhost.is_none() && cluster.may_administer();
        self.check_vhosts(file, may_administer)?;
        for vhost in file.vhosts.iter().filter(|_| may_administer) {
            self.add(&vhost.name, vhost.check(cluster, &vhost.name)?);
        }
        let imports_users = may_administer && cluster.amqp.broker.access.has_acls();
        let users = if imports_users { self.add_users(file)? } else { 0 };
        if !imports_users && file.users.len() + file.permissions.len() > 0 {
            let reason = users::check_may_change(cluster)
                .err()
                .map_or("they belong to no virtual host".to_owned(), Error::into_reason);
            self.warnings.push(format!("the users and their permissions were skipped: {reason}"));
        }
        let policies: Vec<_> = file.policies.iter().filter(|it| may_administer || !it.has_only_hints()).collect();
        for policy in &policies {
            self.add(&policy.name, policy.check(cluster, self.name_of(&policy.vhost, &policy.name)?)?);
        }
        let skipped_attributes = self.check_attributes(&cluster.queues, file)?;
        let topology = cluster.queues.topology();
        for it in &file.exchanges {
            let name = self.name_of(&it.vhost, &it.name)?;
            self.add_method(file.keep_existing && topology.exchange(&name).is_some(), it.exchange(name)?);
        }
        for it in &file.queues {
            let name = self.name_of(&it.vhost, &it.name)?;
            let has_quorum_default = cluster.queues.vhost(&name.vhost).has_quorum_default
                || file.vhosts.iter().any(|vhost| *vhost.name == *name.vhost && vhost.has_other_default());
            self.add_method(file.keep_existing && topology.queue(&name).is_some(), it.queue(name, has_quorum_default)?);
        }
        for it in &file.bindings {
            let step = self.name_of(&it.vhost, &it.source).and_then(|source| it.step(source, false));
            let invalid =
                |reason: &str| format!("the binding of '{:.255}' to '{:.255}': {reason}", it.destination, it.source);
            self.add_method(false, step.map_err(|error| error.map(invalid))?);
        }
        // The importer's own user comes last, since it may lose the tag that the other steps need.
        for user in file.users.iter().filter(|it| imports_users && cluster.user() == Some(&it.name)) {
            self.add(&user.name, user.check(cluster, &user.name)?);
        }
        Ok(json!({
            "exchanges": file.exchanges.len(),
            "queues": file.queues.len(),
            "bindings": file.bindings.len(),
            "policies": policies.len(),
            "users": users,
            "skipped_attributes": skipped_attributes,
            "skipped_users": file.users.len() - users,
            "skipped_queue_types": file.vhosts.iter().filter(|it| !may_administer && it.has_other_default()).count(),
        }))
    }

    fn check_vhosts(&self, file: &File, may_create: bool) -> Result<(), Error> {
        if self.vhost.is_some() {
            return Ok(());
        }
        let is_new = |vhost: &str| self.cluster.queues.check_vhost(vhost).is_err();
        if let Some(NewVhost { name, .. }) = file.vhosts.iter().find(|it| !may_create && is_new(&it.name)) {
            let refused = |error| Error::from(error).map(|reason| format!("the vhost '{name}' is new, and {reason}"));
            self.cluster.queues.check_administrator().map_err(refused)?;
        }
        let declarations = file.exchanges.iter().chain(&file.queues).map(|it| &it.vhost);
        let named = declarations
            .chain(file.policies.iter().map(|it| &it.vhost))
            .chain(file.bindings.iter().map(|it| &it.vhost));
        let mut named = named.flatten().chain(file.permissions.iter().map(|it| &it.vhost));
        let is_missing = |vhost: &&String| is_new(vhost) && file.vhosts.iter().all(|it| it.name != **vhost);
        named
            .find(is_missing)
            .map_or(Ok(()), |vhost| Err(Error::Invalid(format!("the vhost '{vhost}' is missing in \"vhosts\""))))
    }

    /// Returns the number of users. Their permissions come first, so that a new password never has the old ones.
    fn add_users(&mut self, file: &'a File) -> Result<usize, Error> {
        file.topic_permissions.iter().try_for_each(TopicPermission::check)?;
        for permission in &file.permissions {
            let user = &permission.user;
            if self.cluster.amqp.image().user(user).is_none() && file.users.iter().all(|it| it.name != *user) {
                return Err(Error::Invalid(format!(
                    "a permission is for the user '{user}', who is missing in \"users\""
                )));
            }
            let declarations = file.exchanges.iter().chain(&file.queues);
            let in_vhost = declarations.filter(|it| it.vhost.as_deref().unwrap_or("/") == permission.vhost);
            let (work, warnings) = permission.check(self.cluster, in_vhost.map(|it| it.name.as_str()).collect())?;
            self.warnings.extend(warnings);
            self.add(&permission.user, work);
        }
        let cluster = self.cluster;
        for user in file.users.iter().filter(|it| cluster.user() != Some(&it.name)) {
            self.add(&user.name, user.check(cluster, &user.name)?);
        }
        Ok(file.users.len())
    }

    fn add(&mut self, name: &str, work: impl Future<Output = Result<(), Error>> + Send + 'a) {
        self.steps.push((name.to_owned(), work.boxed()));
    }

    fn add_method(&mut self, may_differ: bool, (Name { vhost, name }, method): declarations::Step) {
        let work = self.cluster.execute(vhost, method).map(move |result| match result {
            Err(Error::Invalid(reason)) if may_differ => {
                tracing::warn!(
                    "an existing definition differs from the imported one, and stays until it is deleted: {reason}"
                );
                Ok(())
            }
            result => result,
        });
        self.add(&name, work);
    }

    fn name_of(&self, vhost: &Option<String>, of: &str) -> Result<Name, Error> {
        let vhost = self.vhost.or(vhost.as_deref()).unwrap_or("/");
        if vhost.is_empty() || of.is_empty() {
            return Err(Error::Invalid(format!("the name '{of}' or its vhost '{vhost}' is empty")));
        }
        name(vhost, of)
    }

    /// Checks that all exchanges and queues with attributes exist, since an import can't set these. Returns their number.
    fn check_attributes(&self, client: &QueueClient, File { exchanges, queues, .. }: &File) -> Result<usize, Error> {
        let topology = client.topology();
        let (mut count, mut missing) = (0, Vec::new());
        let mut check = |kind: &str, declarations: &[Declaration], exists: &dyn Fn(&Name) -> bool| {
            for it in declarations.iter().filter(|it| it.attributes.is_some()) {
                let name = self.name_of(&it.vhost, &it.name)?;
                if !(client.may_see(&name) && exists(&name)) {
                    missing.push(format!("{kind} '{}'", it.name));
                }
                count += 1;
            }
            Ok::<_, Error>(())
        };
        check("exchange", exchanges, &|name| topology.exchange(name).is_some())?;
        check("queue", queues, &|name| topology.queue(name).is_some())?;
        if missing.is_empty() {
            return Ok(count);
        }
        Err(Error::Invalid(format!(
            "only SQS's CreateQueue and SNS's CreateTopic can set attributes; first create these with \
             the attributes that the file shows: {}",
            missing.join(", ")
        )))
    }
}
