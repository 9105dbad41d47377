//! Creates and deletes a queue with Kafka's requests, where the cluster can't do that itself: at Apache Kafka, and until all
//! brokers are upgraded. An interrupted call can be repeated.

use std::collections::BTreeMap;

use client::{Client, ClientError, NewTopic, OffsetAt, Resource, SettingChange, SettingSource};
use config::{ALLOWS_DEAD_LETTERS, DEAD_LETTER_TOPIC, DEAD_LETTERS_SETTING, QUEUE_OWNER, redrive_group};
use model::ErrorCode;
use queue_spec::ShareParts;

use super::{max_workers, offsets_at, source_topic};

/// Creates a queue. Returns false if it exists already for the same source.
pub(super) async fn create(client: &Client, parts: &ShareParts) -> Result<bool, ClientError> {
    let ShareParts { name, source, .. } = parts;
    match client.topic(name).await {
        Err(ClientError::UnknownTopic { .. }) => check(client, parts).await?,
        Err(err) => return Err(err),
        Ok(_) => return check_existing(client, parts).await,
    }
    let existing_source = if parts.is_own_source { None } else { Some(client.topic(source).await?) };
    let replicas = existing_source.and_then(|topic| Some(topic.partitions.first()?.replicas.len()));
    let replication_factor = replicas.and_then(|count| i16::try_from(count).ok()).filter(|count| *count > 0);
    let create = async |name: &str, partitions, settings| match client
        .create_topic(&NewTopic { name: name.to_owned(), partitions, replication_factor, settings })
        .await
    {
        Err(err) if err.code() == Some(ErrorCode::TopicAlreadyExists) => Ok(false),
        created => created.map(|_| true),
    };
    if parts.is_own_source {
        match create(source, Some(1), vec![(QUEUE_OWNER.to_owned(), name.clone())]).await {
            Err(err) if err.code() == Some(ErrorCode::InvalidConfig) => {
                return Err(ClientError::Invalid(format!("{err}; upgrade the brokers, or name a topic with --topic")));
            }
            Ok(false) => check_source(client, parts).await?,
            created => drop(created?),
        }
    }
    let for_dead_letters = DEAD_LETTER_TOPIC.map(|(name, value)| (name.to_owned(), value.to_owned()));
    if let Some(topic) = parts.dead_letters()
        && !create(topic, None, for_dead_letters.to_vec()).await?
    {
        let change = SettingChange { name: ALLOWS_DEAD_LETTERS.to_owned(), value: Some("true".to_owned()) };
        client.change_settings(&Resource::Topic(topic.clone()), &[change], false).await?;
    }
    replace_settings(client, name, &parts.group_settings).await?;
    let start = if parts.from_beginning { OffsetAt::Start } else { OffsetAt::End };
    let starts = offsets_at(client, &client.topic(source).await?, start).await?;
    // Another client may have created the queue meanwhile, and workers may use it.
    if client.topic(name).await.is_err() {
        client.move_share_group(name, &starts).await?;
        // Workers can read this topic immediately, so it comes last.
        if create(name, Some(parts.workers), parts.topic_settings.clone().into_iter().collect()).await? {
            return Ok(true);
        }
    }
    check_existing(client, parts).await
}

/// Finds the mistakes that need no new topic, so that they leave none behind.
async fn check(client: &Client, parts: &ShareParts) -> Result<(), ClientError> {
    if client.topic(&parts.source).await.is_ok() {
        check_source(client, parts).await?;
    }
    if client.group(&parts.name).await.is_ok() {
        return Err(ClientError::Invalid(parts.name_is_of_group()));
    }
    let settings = parts.group_settings.iter().filter(|(name, _)| *name != DEAD_LETTERS_SETTING);
    let changes: Vec<_> =
        settings.map(|(name, value)| SettingChange { name: name.clone(), value: Some(value.clone()) }).collect();
    client.change_settings(&Resource::Group(parts.name.clone()), &changes, true).await
}

async fn check_source(client: &Client, parts: &ShareParts) -> Result<(), ClientError> {
    let topic = Resource::Topic(parts.source.clone());
    let owner = if parts.is_own_source { client.setting(&topic, QUEUE_OWNER).await? } else { None };
    let owner = owner.and_then(|setting| setting.value);
    let its_source = source_topic(client, &parts.source).await?;
    parts.check_source(owner.as_deref(), its_source.as_deref()).map_err(ClientError::Invalid)
}

/// Returns false if the topic with the queue's name is a queue for the same source, and otherwise an error.
async fn check_existing(client: &Client, parts: &ShareParts) -> Result<bool, ClientError> {
    let is_same = source_topic(client, &parts.name).await?.as_ref() == Some(&parts.source);
    if is_same { Ok(false) } else { Err(ClientError::Invalid(parts.name_is_taken())) }
}

/// Deletes a share group, or a queue without its own topic.
pub(super) async fn delete(client: &Client, queue: &str) -> Result<(), ClientError> {
    // A topic with the same name as the share group is not necessarily a queue. Such a topic is kept.
    if max_workers(client, queue).await?.is_some() {
        client.delete_topic(queue).await?;
    }
    replace_settings(client, queue, &BTreeMap::new()).await?;
    match client.delete_group(&redrive_group(queue)).await {
        Err(err) if err.code() != Some(ErrorCode::GroupIdNotFound) => Err(err),
        _ => client.delete_group(queue).await,
    }
}

/// Gives a group these settings, and removes its others.
async fn replace_settings(client: &Client, group: &str, new: &BTreeMap<String, String>) -> Result<(), ClientError> {
    let group = Resource::Group(group.to_owned());
    let own = client.settings(&group).await?.into_iter().filter(|setting| setting.source == SettingSource::Group);
    let mut changes: BTreeMap<_, _> = own.map(|setting| (setting.name, None)).collect();
    changes.extend(new.iter().map(|(name, value)| (name.clone(), Some(value.clone()))));
    let changes: Vec<_> = changes.into_iter().map(|(name, value)| SettingChange { name, value }).collect();
    if changes.is_empty() { Ok(()) } else { client.change_settings(&group, &changes, false).await }
}
