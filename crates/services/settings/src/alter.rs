//! AlterConfigs and IncrementalAlterConfigs: checks the requested changes against the newest cluster image, and sends
//! them to the controller.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use access::Client;
use backup_sync::Confirmed;
use config::{ConfigError, DEAD_LETTERS_SETTING, Owner, QUEUE_OWNER};
use controller::{
    ClusterImage, Precondition, Rejection, Resource, SettingChange, Settings, SettingsChange, SubmitError,
};
use model::ErrorCode;
use node::{check_dead_letter_topic, read_only_reason};

use crate::queue_topics::check_queue_settings;
use crate::resource_type::{self, BROKER_LOGGER};
use crate::service::SettingsService;
use crate::{audit, bounds, drained, resource};

/// The maximum number of attempts to plan a change. A change is planned again if another change to the same setting
/// came first.
const MAX_PLANS: usize = 10;

/// The requested changes to one resource.
pub struct ConfigChange {
    /// Kafka's number of the resource type.
    pub kind: i8,
    /// The name of the resource.
    pub name: String,
    /// True if settings that are not named are reset, as AlterConfigs does.
    pub replace: bool,
    /// The named settings and their operations.
    pub settings: Vec<(String, Operation)>,
}

/// The operation on a setting. The value is `None` if the client sent null.
pub enum Operation {
    /// Sets the value.
    Set(Option<String>),
    /// Resets the setting.
    Delete,
    /// Adds elements to a list.
    Append(Option<String>),
    /// Removes elements from a list.
    Subtract(Option<String>),
    /// An operation that Kafka does not have, with its number.
    Unknown(i8),
}

impl Operation {
    fn is_null(&self) -> bool {
        matches!(self, Operation::Set(None) | Operation::Append(None) | Operation::Subtract(None))
    }
}

impl SettingsService {
    /// Changes settings. With `validate_only`, only returns the results that the changes would have. Each resource
    /// succeeds or fails independently. When this returns, all reachable brokers know the new settings, since the
    /// client's next request may go to any of them.
    pub async fn alter(
        self: &Arc<Self>,
        client: Client<'_>,
        requests: &[ConfigChange],
        validate_only: bool,
    ) -> Confirmed<Vec<Result<(), Rejection>>> {
        self.backups.confirmed(self.alter_now(client, requests, validate_only)).await
    }

    async fn alter_now(
        self: &Arc<Self>,
        client: Client<'_>,
        requests: &[ConfigChange],
        validate_only: bool,
    ) -> Vec<Result<(), Rejection>> {
        // A "stale" error marks a request as still pending (see `is_open`). The steps below replace these errors with
        // results.
        let pending = |request: &ConfigChange| {
            let (resource, name) = resource_type::for_acls(request.kind, &request.name);
            client.require(security::Operation::AlterConfigs, resource, name)?;
            let image = self.image();
            if let Some(topic) = new_dead_letter_topic(&image, request) {
                require_dead_letter_topic(client, &image, topic)?;
            }
            Err(not_planned())
        };
        let mut results: Vec<Result<(), Rejection>> = requests.iter().map(pending).collect();
        reject_duplicates(requests, &mut results);
        for (request, result) in requests.iter().zip(&mut results).filter(|(request, _)| is_about_loggers(request)) {
            if is_open(result) {
                *result = check_operations(request).and_then(|()| self.alter_loggers(request, validate_only));
            }
        }
        if let Err(err) = self.refresh_for_unknown_topics(requests).await {
            let rejection = Rejection::from(err);
            results.iter_mut().filter(|result| is_open(result)).for_each(|result| *result = Err(rejection.clone()));
        }
        for _ in 0..MAX_PLANS {
            let image = self.image();
            // The planned changes, and the positions of their requests.
            let mut changes = Vec::new();
            let mut positions = Vec::new();
            for at in (0..requests.len()).filter(|at| is_open(&results[*at])).collect::<Vec<_>>() {
                let change = match self.plan(&image, &requests[at], &changes) {
                    Ok(change) => self.check_effects(&image, &change).await.map(|()| change),
                    rejected => rejected,
                };
                match change {
                    Ok(_) if validate_only => results[at] = Ok(()),
                    Ok(change) => {
                        changes.push(change);
                        positions.push(at);
                    }
                    Err(rejection) => results[at] = Err(rejection),
                }
            }
            if changes.is_empty() {
                break;
            }
            let done = match self.controller.set_settings(changes).await {
                Ok(done) => done,
                Err(err) => vec![Err(err.into()); positions.len()],
            };
            // A change that lost a race with another change gets a stale error again, and so is planned again.
            positions.into_iter().zip(done).for_each(|(at, result)| results[at] = result);
        }
        if !validate_only {
            self.spread_image().await;
        }
        self.take_settings();
        results.iter_mut().filter(|result| is_open(result)).for_each(|result| *result = Err(overtaken()));
        for (request, _) in requests.iter().zip(&results).filter(|(_, result)| !validate_only && result.is_ok()) {
            audit::log_change(client, request);
        }
        results
    }

    /// Runs the checks of a planned change that read files or ask other brokers.
    async fn check_effects(self: &Arc<Self>, image: &ClusterImage, change: &SettingsChange) -> Result<(), Rejection> {
        self.check_certificates(image, change).await?;
        self.check_compaction(image, change).await
    }

    /// Refreshes the cluster image if a request mentions an unknown topic, because this broker's image may just be out
    /// of date.
    async fn refresh_for_unknown_topics(&self, requests: &[ConfigChange]) -> Result<(), SubmitError> {
        let image = self.image();
        let is_unknown = |topic: &str| !topic.is_empty() && image.topic(topic).is_none();
        let names_unknown = |request: &ConfigChange| {
            let resource = resource::read(request.kind, &request.name, self.id());
            let mut for_dead_letters = request.settings.iter().filter(|(name, _)| name == DEAD_LETTERS_SETTING);
            matches!(resource, Ok(Resource::Topic(name)) if is_unknown(name.as_str()))
                || for_dead_letters.any(|(_, topic)| matches!(topic, Operation::Set(Some(topic)) if is_unknown(topic)))
        };
        if requests.iter().any(names_unknown) { self.controller.refresh().await } else { Ok(()) }
    }

    /// Plans the change to one resource. `planned` has the changes of the same request that are planned already.
    fn plan(
        &self,
        image: &ClusterImage,
        request: &ConfigChange,
        planned: &[SettingsChange],
    ) -> Result<SettingsChange, Rejection> {
        check_operations(request)?;
        let resource = resource::read(request.kind, &request.name, self.id())?;
        if let Resource::Topic(name) = &resource
            && image.topic(name.as_str()).is_none()
        {
            let message = format!("The topic '{name}' does not exist.");
            return Err(Rejection::new(ErrorCode::UnknownTopicOrPartition, message));
        }
        let owner = resource::owner(&resource);
        let before = image.settings(&resource).cloned().unwrap_or_default();
        let mut changes = changes(owner, &before, request)?;
        // Tools that replace all settings of a topic don't know this one, without which retention deletes unfinished jobs.
        if let Some(queue) = before.get(QUEUE_OWNER)
            && request.replace
            && changes.iter().all(|change| change.name != QUEUE_OWNER)
        {
            changes.push(SettingChange { name: QUEUE_OWNER.to_owned(), value: Some(queue.clone()), expected: None });
        }
        let (after, named) = outcome(&before, &changes, request.replace);
        let reject = |reason: ConfigError| Rejection::new(reason.code(), reason.to_string());
        owner.check_change(&after, &named, &self.config()).map_err(reject)?;
        if let Resource::Topic(name) = &resource {
            check_queue_settings(name, &before, &after)?;
        }
        check_internal(&resource, &after)?;
        check_mirrored(image, &resource, &before, &after)?;
        drained::check(image, &resource, &after)?;
        if request.settings.iter().any(|(name, _)| name.starts_with("errors.deadletterqueue.")) {
            self.check_dead_letters(image, &resource, &after)?;
        }
        self.check_together(image, &resource, &after).map_err(reject)?;
        if !after.is_empty() {
            bounds::check(image, &resource, planned)?;
        }
        Ok(SettingsChange { resource, replace: request.replace, changes })
    }

    /// Rejects a group's dead-letter topic if that topic does not accept dead letters. Otherwise records that the group
    /// no longer delivers would wait forever.
    fn check_dead_letters(&self, image: &ClusterImage, resource: &Resource, after: &Settings) -> Result<(), Rejection> {
        match (resource, after.get(DEAD_LETTERS_SETTING).filter(|topic| !topic.is_empty())) {
            (Resource::Group(group), Some(wanted)) => {
                let source = image.topic(group).and_then(|queue| queue.queue_source());
                let checked = check_dead_letter_topic(image, &self.config(), wanted, source);
                checked.map_err(|err| Rejection::new(ErrorCode::InvalidConfig, err))
            }
            _ => Ok(()),
        }
    }

    /// Checks that a broker's changed settings are valid together with all its other settings.
    fn check_together(&self, image: &ClusterImage, resource: &Resource, after: &Settings) -> Result<(), ConfigError> {
        let nothing = Settings::new();
        let of = |resource: &Resource| image.settings(resource).unwrap_or(&nothing).clone();
        match resource {
            Resource::ClusterDefault => self.settings.with(after, &of(&Resource::Broker(self.id()))).map(drop),
            Resource::Broker(_) => self.settings.with(&of(&Resource::ClusterDefault), after).map(drop),
            _ => Ok(()),
        }
    }
}

/// Returns the dead-letter topic that a request gives to a group, unless the group has it already.
fn new_dead_letter_topic<'a>(image: &ClusterImage, request: &'a ConfigChange) -> Option<&'a str> {
    let named = request.settings.iter().find(|(name, _)| name == DEAD_LETTERS_SETTING);
    let (resource_type::GROUP, Some((_, Operation::Set(Some(topic))))) = (request.kind, named) else { return None };
    let old = image.settings(&Resource::Group(request.name.clone())).and_then(|it| it.get(DEAD_LETTERS_SETTING));
    (!topic.is_empty() && old != Some(topic)).then_some(topic)
}

/// Checks that the client may send a group's dead letters to a topic. Kafka relies on the topic's consent alone, but here the
/// dead-letter topic of every queue has given it.
///
/// # Errors
/// The client is denied Write on the topic, or has neither Write nor Create.
pub fn require_dead_letter_topic(client: Client<'_>, image: &ClusterImage, topic: &str) -> Result<(), Rejection> {
    let permissions = client.permissions(image);
    if permissions.may_create_topic(topic) && !permissions.is_denied(security::Operation::Write, topic) {
        return Ok(());
    }
    let allowed = client.require(security::Operation::Write, security::ResourceType::Topic, topic);
    allowed.map_err(|code| {
        Rejection::new(
            code,
            format!("dead letters need an ACL for Write on the topic {topic}, and none that denies it"),
        )
    })
}

/// Rejects codecs for internal topics. The broker writes to these itself, without the recompression of the produce
/// path.
fn check_internal(resource: &Resource, after: &Settings) -> Result<(), Rejection> {
    let plain = ["producer", "uncompressed"];
    match (resource, after.get("compression.type")) {
        (Resource::Topic(name), Some(codec)) if name.is_internal() && !plain.contains(&codec.as_str()) => {
            let message = format!("compression.type of {name} can't be {codec}: the broker writes it uncompressed");
            Err(Rejection::new(ErrorCode::InvalidConfig, message))
        }
        _ => Ok(()),
    }
}

/// Rejects changes to the settings that a mirror copies. The mirror would undo them.
fn check_mirrored(
    image: &ClusterImage,
    resource: &Resource,
    before: &Settings,
    after: &Settings,
) -> Result<(), Rejection> {
    let Resource::Topic(name) = resource else { return Ok(()) };
    let changed = mirror::COPIED_SETTINGS.iter().find(|setting| before.get(**setting) != after.get(**setting));
    match changed.zip(image.topic(name.as_str()).and_then(|topic| read_only_reason(topic))) {
        Some((setting, reason)) => {
            Err(Rejection::new(ErrorCode::PolicyViolation, format!("{setting} can't be changed: {reason}")))
        }
        None => Ok(()),
    }
}

/// Returns true if the change is about log levels. AlterConfigs does not support them: log levels are not stored, so
/// there is nothing to replace.
fn is_about_loggers(request: &ConfigChange) -> bool {
    request.kind == BROKER_LOGGER && !request.replace
}

/// Rejects all changes to a resource that a request names more than once, as Kafka does.
fn reject_duplicates(requests: &[ConfigChange], results: &mut [Result<(), Rejection>]) {
    let mut seen = BTreeSet::new();
    let mut duplicates = BTreeSet::new();
    for request in requests {
        let resource = (request.kind, &request.name);
        if !seen.insert(resource) {
            duplicates.insert(resource);
        }
    }
    for (request, result) in requests.iter().zip(results) {
        if duplicates.contains(&(request.kind, &request.name)) {
            *result = Err(Rejection::invalid_request("Each resource must appear at most once."));
        }
    }
}

fn check_operations(request: &ConfigChange) -> Result<(), Rejection> {
    let nulls: Vec<&str> =
        request.settings.iter().filter(|(_, operation)| operation.is_null()).map(|(name, _)| &**name).collect();
    if !nulls.is_empty() {
        return Err(Rejection::invalid_request(format!("Null value not supported for : {}", nulls.join(", "))));
    }
    let mut seen = BTreeSet::new();
    if !request.settings.iter().all(|(name, _)| seen.insert(name)) {
        return Err(Rejection::invalid_request("Error due to duplicate config keys"));
    }
    match request.settings.iter().find(|(_, operation)| matches!(operation, Operation::Unknown(_))) {
        Some((name, Operation::Unknown(code))) => {
            Err(Rejection::invalid_request(format!("Unknown operation {code} for {name}.")))
        }
        _ => Ok(()),
    }
}

fn changes(owner: Owner, before: &Settings, request: &ConfigChange) -> Result<Vec<SettingChange>, Rejection> {
    let change = |(name, operation): &(String, Operation)| {
        let plain = |value| Ok(SettingChange { name: name.clone(), value, expected: None });
        let computed = |verb: &str, edit: fn(&str, &str) -> String, by: &str| {
            let Some(default) = owner.list_default(name) else {
                let message = format!("Can't {verb} to key {name} because its type is not LIST.");
                return Err(Rejection::new(ErrorCode::InvalidConfig, message));
            };
            let old = before.get(name);
            let value = Some(edit(old.map_or(default, String::as_str), by));
            Ok(SettingChange { name: name.clone(), value, expected: Some(Precondition { value: old.cloned() }) })
        };
        match operation {
            Operation::Append(Some(more)) => computed("APPEND", appended, more),
            Operation::Subtract(Some(less)) => computed("SUBTRACT", subtracted, less),
            Operation::Set(value) => plain(value.clone()),
            _ => plain(None),
        }
    };
    request.settings.iter().map(change).collect()
}

fn appended(list: &str, more: &str) -> String {
    let mut list = elements(list);
    for element in elements(more) {
        if !list.contains(&element) {
            list.push(element);
        }
    }
    list.join(",")
}

fn subtracted(list: &str, less: &str) -> String {
    let less = elements(less);
    let retained: Vec<&str> = elements(list).into_iter().filter(|element| !less.contains(element)).collect();
    retained.join(",")
}

pub(crate) fn elements(list: &str) -> Vec<&str> {
    list.split(',').map(str::trim).filter(|element| !element.is_empty()).collect()
}

/// Returns the settings after the changes, and every setting that was named or removed.
pub(crate) fn outcome(
    before: &Settings,
    changes: &[SettingChange],
    replace: bool,
) -> (Settings, BTreeMap<String, Option<String>>) {
    let mut after = if replace { Settings::new() } else { before.clone() };
    let mut named = BTreeMap::new();
    for change in changes {
        match &change.value {
            Some(value) => after.insert(change.name.clone(), value.clone()),
            None => after.remove(&change.name),
        };
        named.insert(change.name.clone(), change.value.clone());
    }
    for name in before.keys().filter(|name| !after.contains_key(*name)) {
        named.entry(name.clone()).or_default();
    }
    (after, named)
}

fn not_planned() -> Rejection {
    Rejection::stale("not planned yet")
}

/// Returns true if a change is still to be planned, for the first time or because another change came first.
fn is_open(result: &Result<(), Rejection>) -> bool {
    matches!(result, Err(rejection) if rejection.is_stale())
}

fn overtaken() -> Rejection {
    Rejection::new(ErrorCode::RequestTimedOut, "The settings keep changing, try again.")
}
