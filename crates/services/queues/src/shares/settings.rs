//! The settings of a share group: its own, or the broker's defaults.

use std::sync::Arc;

use config::{
    ATTEMPTS_SETTING, BACKOFF_SETTING, BrokerConfig, DEAD_LETTERS_SETTING, LOCK_SETTING, ORDER_SETTING, group_value,
    parse_iso_8601_ms,
};
use controller::{ClusterImage, QUEUE_VERSION, Resource, SHARE_VERSION, Settings};
use node::{Node, ReadMostly};
use share::{Order, Pause, ShareLimits};

/// The level of `share.version` with dead letters, retry pauses and delays. Brokers of earlier versions can't read the
/// state that these store in `__share_group_state`.
pub(super) const WITH_DEAD_LETTERS_AND_DELAYS: i16 = 2;

/// The settings of a share group.
#[derive(Clone)]
pub struct ShareSettings {
    /// The limits for locks and deliveries.
    pub limits: ShareLimits,
    /// True if only records of committed transactions are delivered.
    pub(super) only_committed: bool,
    /// True if members may renew their locks.
    pub(super) may_renew: bool,
    pub(super) begins: AutoOffsetReset,
    pub(super) order: Order,
    /// True if records may have a header that delays them.
    pub(super) may_delay: bool,
    /// `None` if failed records are dropped.
    pub dead_letters: Option<DeadLetters>,
}

/// The offset at which a group begins in a partition that is new to it (`share.auto.offset.reset`).
#[derive(Clone, Copy)]
pub(super) enum AutoOffsetReset {
    Latest,
    Earliest,
    /// At the first record that is at most this many milliseconds old (`by_duration`).
    Ago(i64),
}

/// The dead-letter topic, and what is copied to it besides the reason.
#[derive(Clone, PartialEq, Eq)]
pub struct DeadLetters {
    /// The name of the topic.
    pub topic: String,
    /// True if the record's key and value are copied.
    pub(crate) copies_record: bool,
    /// True if the record's headers and timestamp are copied.
    pub(crate) copies_headers: bool,
}

impl DeadLetters {
    /// Reads the settings of a group. `text` returns a setting's value.
    fn read(text: impl Fn(&str) -> String) -> Option<Self> {
        let topic = text(DEAD_LETTERS_SETTING);
        let is_on = |name: &str| text(name) == "true";
        (!topic.is_empty()).then(|| DeadLetters {
            topic,
            copies_record: is_on("errors.deadletterqueue.copy.record.enable"),
            copies_headers: is_on("queue.dead.letter.headers.enable"),
        })
    }
}

/// The maximum number of groups in the cache. Clients may name any number of groups that do not exist.
const MAX_CACHED: usize = 1_000;

/// A cache of group settings. It is valid until the cluster image or the broker's configuration changes.
#[derive(Default)]
pub(super) struct CachedSettings(ReadMostly<Box<str>, Cached>);

/// A group's settings, with the image version and the configuration from which they were computed.
type Cached = (u64, Arc<BrokerConfig>, Arc<ShareSettings>);

impl CachedSettings {
    /// Returns the settings of a group. Each request needs them, so they are cached.
    pub(super) fn get(&self, node: &Node, group: &str) -> Arc<ShareSettings> {
        let (image, config) = (node.image(), node.config());
        if let Some((version, of, settings)) = self.0.get(group)
            && version == image.version()
            && Arc::ptr_eq(&of, &config)
        {
            return settings;
        }
        let settings = Arc::new(ShareSettings::read(&image, &config, group));
        self.0.change(|groups| {
            if groups.len() >= MAX_CACHED {
                groups.clear();
            }
            groups.insert(group.into(), (image.version(), config, settings.clone()));
        });
        settings
    }
}

impl ShareSettings {
    fn read(image: &ClusterImage, config: &BrokerConfig, group: &str) -> Self {
        let none = Settings::new();
        let own = image.settings(&Resource::Group(group.to_owned())).unwrap_or(&none);
        let text = |name: &str| group_value(name, own, config).unwrap_or_default();
        let number = |name: &str, default: i64| text(name).parse().unwrap_or(default);
        let begins = text("share.auto.offset.reset");
        let is_allowed = image.features().level(SHARE_VERSION) >= WITH_DEAD_LETTERS_AND_DELAYS;
        let dead_letters = DeadLetters::read(text).filter(|_| is_allowed);
        let first_ms = if is_allowed { number(BACKOFF_SETTING, 0) } else { 0 };
        let order = match text(ORDER_SETTING).as_str() {
            "key" => Order::Key,
            "priority" => Order::Priority,
            _ => Order::Log,
        };
        ShareSettings {
            limits: ShareLimits {
                deliveries: i16::try_from(number(ATTEMPTS_SETTING, 5)).unwrap_or(i16::MAX),
                records: number("share.partition.max.record.locks", 2_000),
                lock_ms: number(LOCK_SETTING, 30_000),
                has_dead_letters: dead_letters.is_some(),
                may_set_aside: is_allowed,
                may_pass_over: image.features().level(QUEUE_VERSION) >= 1 && order != Order::Key,
                pause: Pause {
                    first_ms,
                    factor: number("queue.retry.pause.factor", 2),
                    max_ms: number("queue.retry.pause.max.ms", 3_600_000),
                },
                by_key: order == Order::Key,
            },
            only_committed: text("share.isolation.level") == "read_committed",
            may_renew: text("share.renew.acknowledge.enable") != "false",
            begins: match begins.strip_prefix("by_duration:").and_then(parse_iso_8601_ms) {
                Some(ago_ms) => AutoOffsetReset::Ago(ago_ms),
                None if begins == "earliest" => AutoOffsetReset::Earliest,
                None => AutoOffsetReset::Latest,
            },
            order,
            may_delay: is_allowed && text("queue.delay.enable") == "true",
            dead_letters,
        }
    }

    /// Returns true if a group begins with the first record of a partition that is new to it.
    pub(crate) fn begins_with_first(&self) -> bool {
        matches!(self.begins, AutoOffsetReset::Earliest)
    }

    /// Returns true if the key or headers of a record decide when, or in which order, it is delivered. The leader must
    /// then read ahead, and choose among the records.
    pub(super) fn reads_headers_or_keys(&self) -> bool {
        self.may_delay || self.order != Order::Log
    }
}
