//! The queues for Kafka clients. The keys are the options of `tidelog queue create`.

use std::collections::BTreeMap;
use std::time::Duration;

use admin::create_queue;
use amqp_routing::Name;
use client::{Client, NewTopic, Resource, SettingChange, SettingSource};
use config::{QUEUE_SOURCE, own_topic_name};
use queue_spec::{DeadLetterRoute, Kind, Order, QueueSpec, ShareParts, ShareSpec, Source};

use crate::Result;
use crate::plan::{Action, Planner};
use crate::sections::{read_name, topics};
use crate::yaml::Node;

const ORDERS: [(&str, Order); 3] = [("log", Order::Arrival), ("key", Order::Key), ("priority", Order::SHARE_PRIORITY)];

/// The value of `dead-letters` that drops them.
const NO_DEAD_LETTERS: &str = "false";

/// The keys of an entry. A missing one has its default in a new queue, and stays as it is in an existing queue.
pub(super) struct Rules {
    pub(super) topic: Option<String>,
    from_beginning: bool,
    workers: Option<i32>,
    prefetch: Option<i32>,
    attempts: Option<u64>,
    dead_letters: Option<String>,
    backoff: Option<Duration>,
    lock: Option<Duration>,
    order: Option<Order>,
}

pub(super) fn read(entry: &Node) -> Result<(Name, Rules)> {
    let keys = "name protocol topic from-beginning workers prefetch attempts dead-letters backoff lock order";
    let fields = entry.fields(&keys.split(' ').collect::<Vec<_>>())?;
    let order = |text: &str| ORDERS.iter().find(|(name, _)| *name == text).map(|(_, order)| *order);
    let rules = Rules {
        topic: fields.text("topic")?.map(str::to_owned),
        from_beginning: fields.flag("from-beginning")?.unwrap_or(false),
        workers: fields.number("workers", 1)?,
        prefetch: fields.number("prefetch", 1)?,
        attempts: fields.number("attempts", 2)?,
        dead_letters: fields.text("dead-letters")?.map(str::to_owned),
        backoff: fields.duration("backoff")?,
        lock: fields.duration("lock")?,
        order: fields.parsed("order", "log, key or priority", order)?,
    };
    Ok((read_name(&fields)?, rules))
}

impl Rules {
    pub(super) fn topics(&self) -> impl Iterator<Item = &str> {
        self.topic.iter().chain(&self.dead_letters).map(String::as_str)
    }

    pub(super) fn new_topics(&self, name: &Name) -> Vec<String> {
        let dead_letters = self.dead_letters.clone().unwrap_or_else(|| ShareSpec::default_dead_letters(&name.name));
        let own = self.topic.is_none().then(|| own_topic_name(&name.name));
        own.into_iter().chain(Some(dead_letters).filter(|topic| topic != NO_DEAD_LETTERS)).collect()
    }

    pub(super) async fn plan(
        &self,
        planner: &mut Planner<'_>,
        line: usize,
        name: &Name,
        existing: Option<&QueueSpec>,
    ) -> Result<()> {
        let what = format!("queue {}", name.name);
        let spec = self.applied_to(existing.cloned().unwrap_or_else(|| with_defaults(name)));
        let new = spec.to_parts()?;
        let Some(existing) = existing else {
            if !new.is_own_source && !planner.created.topics.contains(&new.source) {
                planner.client.topic(&new.source).await?;
            }
            if new.is_own_source && planner.created.topics.contains(&new.source) {
                return Err(format!(
                    "the {what} would create {0}, as another entry does; add `topic: {0}`",
                    new.source
                )
                .into());
            }
            // A broker that knows no queues, such as Apache Kafka, rejects the settings of their topics.
            if planner.client.is_read_by_queue(&new.name).await.is_ok_and(|is_read| is_read.is_none()) {
                let settings = new.topic_settings.into_iter().collect();
                let topic = NewTopic { name: new.name, partitions: None, replication_factor: None, settings };
                planner.client.check_new_topic(&topic).await?;
            }
            planner.add(line, Action::Create, what, |client| async move {
                Ok(create_queue(&client, &spec, true).await.map(drop)?)
            });
            return Ok(());
        };
        let old = existing.to_parts()?;
        if (&old.source, old.workers, old.dead_letters()) != (&new.source, new.workers, new.dead_letters()) {
            let fix = "write those that `tidelog export` shows, or delete it first";
            return Err(format!("the topic, the workers and the dead letters of the {what} can't change; {fix}").into());
        }
        let of_group = difference(&old.group_settings, &new.group_settings);
        topics::plan_settings(planner, line, &what, Resource::Group(new.name.clone()), of_group).await?;
        let of_topic = difference(&old.topic_settings, &new.topic_settings);
        topics::plan_settings(planner, line, &what, Resource::Topic(new.name), of_topic).await
    }

    fn applied_to(&self, mut spec: QueueSpec) -> QueueSpec {
        spec.order = self.order.unwrap_or(spec.order);
        spec.max_attempts = self.attempts.or(spec.max_attempts);
        if let Some(topic) = &self.dead_letters {
            spec.dead_letters = (topic != NO_DEAD_LETTERS).then(|| DeadLetterRoute::Topic(topic.clone()));
        }
        if let Kind::Share(share) = &mut spec.kind {
            if let Some(name) = self.topic.clone() {
                share.source = Source::Topic { name, from_beginning: self.from_beginning };
            }
            share.workers = self.workers.unwrap_or(share.workers);
            share.prefetch = self.prefetch.unwrap_or(share.prefetch);
            share.backoff = self.backoff.unwrap_or(share.backoff);
            share.lock = self.lock.or(share.lock);
        }
        spec
    }
}

pub(super) fn reads_other_topic(spec: &QueueSpec) -> bool {
    matches!(spec.kind, Kind::Share(ShareSpec { source: Source::Topic { .. }, .. }))
}

fn with_defaults(name: &Name) -> QueueSpec {
    let (workers, backoff) = (ShareSpec::DEFAULT_WORKERS, ShareSpec::DEFAULT_BACKOFF);
    let kind = Kind::Share(ShareSpec { source: Source::Own, workers, prefetch: 1, backoff, lock: None });
    QueueSpec {
        max_attempts: Some(ShareSpec::DEFAULT_ATTEMPTS),
        dead_letters: Some(DeadLetterRoute::Topic(ShareSpec::default_dead_letters(&name.name))),
        ..QueueSpec::new(name.clone(), kind)
    }
}

fn difference(old: &BTreeMap<String, String>, new: &BTreeMap<String, String>) -> Vec<SettingChange> {
    let names = new.keys().chain(old.keys().filter(|name| !new.contains_key(*name)));
    let changed = names.filter(|name| old.get(*name) != new.get(*name));
    changed.map(|name| SettingChange { name: name.clone(), value: new.get(name).cloned() }).collect()
}

/// Returns the queues among the topics. Adds the settings of their groups that a file can't express to `omitted`.
pub(super) async fn fetch(
    client: &Client,
    topics: BTreeMap<String, topics::Existing>,
    omitted: &mut Vec<String>,
) -> Result<BTreeMap<Name, QueueSpec>> {
    let mut queues = BTreeMap::new();
    for (name, existing) in topics {
        let Some(source) = existing.settings.get(QUEUE_SOURCE).filter(|source| !source.is_empty()) else { continue };
        let of_group = client.settings(&Resource::Group(name.clone())).await?.into_iter();
        let of_group = of_group.filter(|setting| setting.source == SettingSource::Group);
        let parts = ShareParts {
            workers: i32::try_from(existing.topic.partitions.len()).unwrap_or(i32::MAX),
            group_settings: of_group.filter_map(|setting| Some((setting.name, setting.value?))).collect(),
            is_own_source: *source == own_topic_name(&name),
            source: source.clone(),
            topic_settings: existing.settings,
            from_beginning: false,
            name,
        };
        let spec = QueueSpec::from(&parts);
        let expressed = spec.to_parts().map(|parts| parts.group_settings).unwrap_or_default();
        let others = parts.group_settings.iter().filter(|(name, value)| expressed.get(*name) != Some(value));
        let others: Vec<String> = others.map(|(name, value)| format!("{name}={value}")).collect();
        if !others.is_empty() {
            omitted.push(format!("settings of the queue's group {}: {}", parts.name, others.join(", ")));
        }
        queues.insert(spec.name.clone(), spec);
    }
    Ok(queues)
}

pub(super) fn entry(spec: &QueueSpec) -> Node {
    let dead_letters =
        if let Some(DeadLetterRoute::Topic(topic)) = &spec.dead_letters { topic } else { NO_DEAD_LETTERS };
    let mut fields = vec![("name", (*spec.name.name).into()), ("protocol", "kafka".into())];
    if let Kind::Share(ShareSpec { source, workers, prefetch, backoff, lock }) = &spec.kind {
        let time = |time: &Duration| format!("{}ms", time.as_millis());
        fields.extend([
            ("topic", if let Source::Topic { name, .. } = source { name.as_str().into() } else { Node::default() }),
            ("workers", (*workers).into()),
            ("prefetch", (*prefetch).into()),
            ("backoff", time(backoff).into()),
            ("lock", lock.as_ref().map(time).into()),
        ]);
    }
    fields.extend([
        ("attempts", spec.max_attempts.into()),
        ("dead-letters", Node::untyped(dead_letters)),
        ("order", ORDERS.iter().find(|(_, order)| *order == spec.order).map(|(name, _)| *name).into()),
    ]);
    Node::map(fields)
}
