//! The rules of a share group's queue, and the topics and settings in which they are stored.

use std::collections::BTreeMap;
use std::time::Duration;

use config::{
    ATTEMPTS_SETTING, BACKOFF_SETTING, DEAD_LETTERS_SETTING, LOCK_SETTING, ORDER_SETTING, QUEUE_PREFETCH, QUEUE_SOURCE,
    own_topic_name,
};
use model::TopicName;
use serde::{Deserialize, Serialize};

use crate::{DeadLetterRoute, Kind, Name, Order, QueueSpec};

/// The values of `queue.order`, except its default.
const ORDERS: [(Order, &str); 2] = [(Order::Key, "key"), (Order::SHARE_PRIORITY, "priority")];

type Settings = BTreeMap<String, String>;

/// The rules that only the queue of a share group has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareSpec {
    /// The topic whose records the queue delivers.
    pub source: Source,
    /// The maximum number of Kafka consumers that can hold records at the same time.
    pub workers: i32,
    /// The number of records that a Kafka consumer receives before it must acknowledge one.
    pub prefetch: i32,
    /// The backoff before the second delivery. It doubles with each further delivery.
    pub backoff: Duration,
    /// The time after which another consumer can get a held record. `None` uses the broker's default.
    pub lock: Option<Duration>,
}

impl ShareSpec {
    /// The number of workers of a queue for which the user has chosen none.
    pub const DEFAULT_WORKERS: i32 = 10;
    /// Its maximum number of attempts.
    pub const DEFAULT_ATTEMPTS: u64 = 5;
    /// Its backoff.
    pub const DEFAULT_BACKOFF: Duration = Duration::from_secs(5);

    /// Returns the name of its dead-letter topic.
    pub fn default_dead_letters(queue: &str) -> String {
        format!("{queue}-dead")
    }
}

/// The topic whose records a queue delivers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// A topic that is created and deleted with the queue.
    Own,
    /// A topic that exists already.
    Topic {
        /// The topic's name.
        name: String,
        /// True if a new queue also delivers the records that are already in the topic. This is not stored.
        from_beginning: bool,
    },
}

/// The stored form of a queue: a share group, and the topic with the same name that Kafka's consumers read.
#[derive(Clone, Debug)]
pub struct ShareParts {
    /// The name of the group and of that topic.
    pub name: String,
    /// The number of that topic's partitions.
    pub workers: i32,
    /// The settings of that topic.
    pub topic_settings: Settings,
    /// The settings of the group.
    pub group_settings: Settings,
    /// The topic whose records the queue delivers.
    pub source: String,
    /// True if the source is created for the queue.
    pub is_own_source: bool,
    /// True if the group begins at the first record of the source, and false if it begins at the end.
    pub from_beginning: bool,
}

impl QueueSpec {
    /// Returns the stored form of a share group's queue. Its route for dead letters must be a topic.
    ///
    /// # Errors
    /// Names an invalid name, or the rule that a share group does not have.
    pub fn to_parts(&self) -> Result<ShareParts, String> {
        let Kind::Share(share) = &self.kind else {
            return Err("the queue of a share group can't become a push queue".to_owned());
        };
        if &*self.name.vhost != "/" {
            return Err("the queue of a share group is in the virtual host '/'".to_owned());
        }
        let name = self.name.name.to_string();
        let (source, from_beginning) = match &share.source {
            Source::Own => (own_topic_name(&name), true),
            Source::Topic { name, from_beginning } => (name.clone(), *from_beginning),
        };
        let topic_settings = [(QUEUE_SOURCE, source.clone()), (QUEUE_PREFETCH, share.prefetch.to_string())];
        let parts = ShareParts {
            workers: share.workers,
            topic_settings: topic_settings.map(|(name, value)| (name.to_owned(), value)).into(),
            group_settings: self.group_settings(share)?,
            is_own_source: share.source == Source::Own,
            name,
            source,
            from_beginning,
        };
        parts.check().map(|()| parts)
    }

    fn group_settings(&self, share: &ShareSpec) -> Result<Settings, String> {
        let order = ORDERS.iter().find(|(order, _)| *order == self.order).map(|(_, value)| (*value).to_owned());
        if order.is_none() && self.order != Order::Arrival {
            return Err("a share group orders by arrival, by key, or by a priority from 0 to 9".to_owned());
        }
        let dead_letters = match &self.dead_letters {
            None => None,
            Some(DeadLetterRoute::Topic(topic)) => Some(topic.clone()),
            Some(_) => return Err("the dead letters of a share group go to a topic, or to a queue on one".to_owned()),
        };
        let ms = |time: Duration| time.as_millis().to_string();
        let with_dead_letters = dead_letters.as_ref().map(|_| "true".to_owned());
        let settings = [
            (ATTEMPTS_SETTING, self.max_attempts.map(|attempts| attempts.to_string())),
            (DEAD_LETTERS_SETTING, dead_letters),
            ("errors.deadletterqueue.copy.record.enable", with_dead_letters.clone()),
            ("queue.dead.letter.headers.enable", with_dead_letters),
            (BACKOFF_SETTING, Some(ms(share.backoff))),
            ("queue.delay.enable", Some("true".to_owned())),
            (ORDER_SETTING, order),
            // A new queue gets offsets for all partitions of its source. Any other partition is newer than the queue: it was
            // added to the topic later, or belongs to a recreated topic.
            ("share.auto.offset.reset", Some("earliest".to_owned())),
            (LOCK_SETTING, share.lock.map(ms)),
        ];
        Ok(settings.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect())
    }
}

impl ShareParts {
    /// Returns the dead-letter topic.
    pub fn dead_letters(&self) -> Option<&String> {
        self.group_settings.get(DEAD_LETTERS_SETTING).filter(|topic| !topic.is_empty())
    }

    fn check(&self) -> Result<(), String> {
        for topic in [&self.name, &self.source].into_iter().chain(self.group_settings.get(DEAD_LETTERS_SETTING)) {
            TopicName::parse(topic).map_err(|err| err.to_string())?;
        }
        if self.workers < 1 {
            return Err("the number of workers must be at least 1".to_owned());
        }
        if self.dead_letters().is_some_and(|topic| [&self.name, &self.source].contains(&topic)) {
            return Err("dead letters need a separate topic: choose another name for --dead-letters".to_owned());
        }
        Ok(())
    }

    /// Checks that an existing topic can be the source. `owner` is the queue for which it was created, and `its_source` is
    /// set if it is a queue.
    ///
    /// # Errors
    /// Says what to do instead.
    pub fn check_source(&self, owner: Option<&str>, its_source: Option<&str>) -> Result<(), String> {
        let ShareParts { name, source, .. } = self;
        match its_source {
            _ if self.is_own_source && owner != Some(name) => Err(format!(
                "the topic {source} exists: choose another name, or deliver its records with --topic {source} --from-beginning"
            )),
            Some(other) => Err(format!("{source} is already a queue: create {name} for its source topic, {other}")),
            None => Ok(()),
        }
    }

    /// Returns the error for a name that another topic or queue has.
    pub fn name_is_taken(&self) -> String {
        format!(
            "{} already exists: choose another name, or delete that topic or queue; stop its clients first, because they \
             create a missing topic again",
            self.name
        )
    }

    /// Returns the error for a name that a consumer group has.
    pub fn name_is_of_group(&self) -> String {
        format!("a consumer group is named {}: choose another name, or delete it", self.name)
    }
}

impl From<&ShareParts> for QueueSpec {
    fn from(parts: &ShareParts) -> Self {
        let number = |name: &str| parts.group_settings.get(name)?.parse::<u64>().ok();
        let order =
            ORDERS.iter().find(|(_, value)| parts.group_settings.get(ORDER_SETTING).is_some_and(|it| it == value));
        let existing = Source::Topic { name: parts.source.clone(), from_beginning: parts.from_beginning };
        QueueSpec {
            name: Name::in_default_vhost(&parts.name),
            order: order.map_or(Order::Arrival, |(order, _)| *order),
            max_attempts: number(ATTEMPTS_SETTING),
            dead_letters: parts.dead_letters().cloned().map(DeadLetterRoute::Topic),
            kind: Kind::Share(ShareSpec {
                source: if parts.is_own_source { Source::Own } else { existing },
                workers: parts.workers,
                prefetch: parts.topic_settings.get(QUEUE_PREFETCH).and_then(|it| it.parse().ok()).unwrap_or(1),
                backoff: Duration::from_millis(number(BACKOFF_SETTING).unwrap_or(0)),
                lock: number(LOCK_SETTING).map(Duration::from_millis),
            }),
        }
    }
}
