//! The name of a queue's topic. ACLs use the same name for the queue, and for an exchange. So the rule must not change.

use model::{MAX_TOPIC_NAME_LENGTH, TopicName};

use crate::definitions::Name;

/// The length of the suffix: a dash, and a checksum of the whole name in hexadecimal.
const SUFFIX_LENGTH: usize = 9;

impl Name {
    /// Returns the name of the topic for a queue with this name. In the virtual host `/` that is the name itself, if
    /// Kafka allows it and it does not begin with `_`, as the broker's own topics do.
    pub fn topic_name(&self) -> TopicName {
        let is_plain = &*self.vhost == "/" && !self.name.starts_with('_');
        TopicName::parse(&self.name).ok().filter(|_| is_plain).unwrap_or_else(|| self.suffixed_topic_name())
    }

    /// Returns a topic name that differs from those of other queues, even where `.` and `_` count as the same.
    pub fn suffixed_topic_name(&self) -> TopicName {
        let vhost = self.vhost.strip_prefix('/').unwrap_or(&self.vhost);
        let whole = if vhost.is_empty() { self.name.to_string() } else { format!("{vhost}.{}", self.name) };
        let legal = |c: char| if c.is_ascii_alphanumeric() || matches!(c, '.' | '_') { c } else { '-' };
        let readable: String = whole.chars().map(legal).take(MAX_TOPIC_NAME_LENGTH - SUFFIX_LENGTH).collect();
        let checksum = crc32fast::hash(format!("{}\0{}", self.vhost, self.name).as_bytes());
        TopicName::parse(&format!("{readable}-{checksum:08x}")).expect("its characters and its length are legal")
    }
}
