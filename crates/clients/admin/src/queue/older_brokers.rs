//! Creating a queue: first the settings of its share group, and then the topic that workers read.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Client, ClientError, NewTopic, OffsetAt, Resource, SettingChange};
use config::{ALLOWS_DEAD_LETTERS, DEAD_LETTER_TOPIC, QUEUE_OWNER};
use model::{ErrorCode, TopicName};

use super::{ATTEMPTS, DEAD_LETTERS, SOURCE_TOPIC, offsets_at, own_settings, source_topic};

/// A queue to create.
#[derive(Clone, Debug)]
pub struct NewQueue {
    /// The name of the queue: the topic that workers read.
    pub name: String,
    /// The topic whose records the queue delivers.
    pub topic: String,
    /// True if that topic is created for the queue.
    pub is_own_topic: bool,
    /// The maximum number of workers that can hold records at the same time.
    pub workers: i32,
    /// The maximum number of deliveries of a record.
    pub attempts: i32,
    /// The topic for records that were not processed. It is created if it does not exist. `None` drops these records.
    pub dead_letters: Option<String>,
    /// The backoff before the second delivery. It doubles with each further delivery.
    pub pause: Duration,
    /// How long a worker may hold a record before other workers can get it. `None` uses the broker's default.
    pub lock: Option<Duration>,
    /// `key` or `priority`. `None` delivers the records in log order.
    pub order: Option<&'static str>,
    /// The number of records that a worker receives before it must acknowledge one.
    pub prefetch: i32,
    /// True to also deliver the records that are already in the topic.
    pub from_beginning: bool,
}

/// Creates a queue. Returns false if it exists already for the same topic, and `may_exist` is true.
///
/// # Errors
/// Returns the cluster's error, or the reason why the queue can't be created as requested.
pub async fn create_queue(client: &Client, new: &NewQueue, may_exist: bool) -> Result<bool, ClientError> {
    let NewQueue { name, topic, .. } = new;
    match client.topic(name).await {
        Err(ClientError::UnknownTopic { .. }) => check(client, new).await?,
        Err(err) => return Err(err),
        Ok(_) => return exists(client, new, may_exist).await,
    }
    // The queue's other topics get as many replicas as the topic with the records.
    let replication_factor = if new.is_own_topic { None } else { replicas_of_source(client, new).await? };
    if let Some(dead_letters) = &new.dead_letters {
        prepare_dead_letter_topic(client, dead_letters, replication_factor).await?;
    }
    change_settings(client, new).await?;
    if new.is_own_topic {
        create_own_topic(client, new).await?;
    }
    let at = if new.from_beginning || new.is_own_topic { OffsetAt::Start } else { OffsetAt::End };
    let starts = offsets_at(client, topic, at).await?;
    if client.topic(name).await.is_ok() {
        return exists(client, new, may_exist).await; // somebody else has made it meanwhile, and workers may use it
    }
    client.move_share_group(name, &starts).await?;
    // The queue's topic is created last. Workers can read it immediately, so the group's settings and offsets must
    // already exist.
    let queue = NewTopic {
        name: name.clone(),
        partitions: Some(new.workers),
        replication_factor,
        settings: vec![
            (SOURCE_TOPIC.to_owned(), topic.clone()),
            ("queue.prefetch".to_owned(), new.prefetch.to_string()),
        ],
    };
    match client.create_topic(&queue).await {
        Err(err) if err.code() == Some(ErrorCode::TopicAlreadyExists) => exists(client, new, may_exist).await,
        created => created.map(|_| true),
    }
}

/// Finds the mistakes that need no topic to exist, so that they leave none behind.
async fn check(client: &Client, new: &NewQueue) -> Result<(), ClientError> {
    let NewQueue { name, topic, .. } = new;
    for topic in [name, topic].into_iter().chain(&new.dead_letters) {
        TopicName::parse(topic).map_err(|err| ClientError::Invalid(err.to_string()))?;
    }
    if new.dead_letters.as_ref().is_some_and(|dead_letters| [name, topic].contains(&dead_letters)) {
        let err = "dead letters need a separate topic: choose another name for --dead-letters";
        return Err(ClientError::Invalid(err.to_owned()));
    }
    if new.is_own_topic && client.topic(topic).await.is_ok() && !is_own_topic(client, name, topic).await? {
        let err = format!("the topic {topic} exists: choose another name, or deliver its records with --topic {topic}");
        return Err(ClientError::Invalid(err));
    }
    if client.group(name).await.is_ok() {
        return Err(ClientError::Invalid(format!(
            "a consumer group is named {name}: choose another name, or delete it"
        )));
    }
    let settings = settings(new).into_iter().filter(|(name, _)| *name != DEAD_LETTERS);
    let changes: Vec<_> =
        settings.map(|(name, value)| SettingChange { name: name.to_owned(), value: Some(value) }).collect();
    client.change_settings(&Resource::Group(name.clone()), &changes, true).await
}

/// Returns the number of replicas of an existing source topic, which must not be a queue.
async fn replicas_of_source(
    client: &Client,
    NewQueue { name, topic, .. }: &NewQueue,
) -> Result<Option<i16>, ClientError> {
    let replicas = client.topic(topic).await?.partitions.first().map_or(0, |first| first.replicas.len());
    if let Some(source) = source_topic(client, topic).await? {
        let err = format!("{topic} is already a queue: create {name} for its source topic, {source}");
        return Err(ClientError::Invalid(err));
    }
    Ok(i16::try_from(replicas).ok().filter(|replicas| *replicas > 0))
}

/// Creates the topic of a queue, unless an interrupted call has done that.
async fn create_own_topic(client: &Client, NewQueue { name, topic, .. }: &NewQueue) -> Result<(), ClientError> {
    let settings = vec![(QUEUE_OWNER.to_owned(), name.clone())];
    match client
        .create_topic(&NewTopic { name: topic.clone(), partitions: Some(1), replication_factor: None, settings })
        .await
    {
        Err(err) if err.code() == Some(ErrorCode::TopicAlreadyExists) => {
            if is_own_topic(client, name, topic).await? {
                Ok(())
            } else {
                Err(err)
            }
        }
        created => created.map(drop),
    }
}

/// Returns true if a topic was created for a queue.
async fn is_own_topic(client: &Client, queue: &str, topic: &str) -> Result<bool, ClientError> {
    let owner = client.setting(&Resource::Topic(topic.to_owned()), QUEUE_OWNER).await?;
    Ok(owner.and_then(|setting| setting.value).is_some_and(|owner| owner == queue))
}

/// Handles a name that is already taken. Returns `Ok(false)` if `may_exist` is set and the existing queue has the
/// requested source topic, and an error otherwise.
async fn exists(client: &Client, new: &NewQueue, may_exist: bool) -> Result<bool, ClientError> {
    match source_topic(client, &new.name).await? {
        Some(source) if may_exist && source == new.topic => Ok(false),
        _ => {
            let reason = format!("{} already exists: choose another name, or delete that topic", new.name);
            Err(ClientError::Invalid(reason))
        }
    }
}

/// Creates the dead-letter topic. If the topic exists, changes its settings so that it accepts dead letters.
async fn prepare_dead_letter_topic(
    client: &Client,
    topic: &str,
    replication_factor: Option<i16>,
) -> Result<(), ClientError> {
    let new = NewTopic {
        name: topic.to_owned(),
        replication_factor,
        settings: DEAD_LETTER_TOPIC.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec(),
        ..NewTopic::default()
    };
    match client.create_topic(&new).await {
        Err(err) if err.code() == Some(ErrorCode::TopicAlreadyExists) => {
            let change = SettingChange { name: ALLOWS_DEAD_LETTERS.to_owned(), value: Some("true".to_owned()) };
            client.change_settings(&Resource::Topic(topic.to_owned()), &[change], false).await
        }
        created => created.map(drop),
    }
}

/// Changes the settings of the queue's group, and removes any settings left over from an earlier queue with this name.
async fn change_settings(client: &Client, new: &NewQueue) -> Result<(), ClientError> {
    let group = Resource::Group(new.name.clone());
    let mut changes = own_settings(client, &group).await?;
    changes.extend(settings(new).into_iter().map(|(name, value)| (name.to_owned(), Some(value))));
    let changes = changes.into_iter().map(|(name, value)| SettingChange { name, value }).collect::<Vec<_>>();
    client.change_settings(&group, &changes, false).await
}

fn settings(new: &NewQueue) -> BTreeMap<&'static str, String> {
    let ms = |time: Duration| time.as_millis().to_string();
    let is_true = |is_set: bool| is_set.then(|| "true".to_owned());
    let settings = [
        (ATTEMPTS, Some(new.attempts.to_string())),
        (DEAD_LETTERS, new.dead_letters.clone()),
        ("errors.deadletterqueue.copy.record.enable", is_true(new.dead_letters.is_some())),
        ("queue.dead.letter.headers.enable", is_true(new.dead_letters.is_some())),
        ("queue.retry.pause.ms", Some(ms(new.pause))),
        ("queue.delay.enable", Some("true".to_owned())),
        ("queue.order", new.order.map(str::to_owned)),
        // The queue starts at the offsets that `create_queue` sets. Any other partition is newer than the queue: it was
        // added to the topic later, or belongs to a recreated topic.
        ("share.auto.offset.reset", Some("earliest".to_owned())),
        ("share.record.lock.duration.ms", new.lock.map(ms)),
    ];
    settings.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}
