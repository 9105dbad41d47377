//! The name of a queue's topic. ACLs use the same name for the queue, and for an exchange. So the rule must not change.

use model::{MAX_TOPIC_NAME_LENGTH, TopicName};

use crate::definitions::Name;

/// The length of the suffix: a dash, and a checksum of the whole name in hexadecimal.
const SUFFIX_LENGTH: usize = 9;

/// The maximum length of a virtual host in a prefix.
const MAX_VHOST_LENGTH: usize = 200;

/// The name of the default exchange in permissions and URLs.
pub const DEFAULT_EXCHANGE: &str = "amq.default";

impl Name {
    /// Returns `/VHOST/NAME`, a second name in ACLs that no topic can have. An ACL for it covers neither other virtual hosts nor
    /// Kafka's clients, so RabbitMQ's permissions are imported in this form.
    pub fn path(&self) -> String {
        format!("/{}/{}", self.vhost.replace('%', "%25").replace('/', "%2F"), self.name)
    }

    /// Reads a [`path`](Self::path).
    pub fn from_path(path: &str) -> Option<Name> {
        let (vhost, name) = path.strip_prefix('/')?.split_once('/')?;
        Some(Name { vhost: vhost.replace("%2F", "/").replace("%25", "%").into(), name: name.into() })
    }

    /// Returns a third name in ACLs: the one that clients use, which need not be a topic's. Only the virtual host `/` has it.
    pub fn bare(&self) -> Option<&str> {
        Some(&*self.name).filter(|name| &*self.vhost == "/" && Name::from_path(name).is_none())
    }

    /// Returns all names in ACLs besides that of its topic: its path and its bare name, and all names of its Redis key.
    pub fn aliases(&self) -> impl Iterator<Item = String> {
        let names_of = |name: &Name| [Some(name.path()), name.bare().map(str::to_owned)];
        let of_key = self.unescaped().map(|key| names_of(&key).into_iter().chain([Some(key.topic_name().to_string())]));
        names_of(self).into_iter().chain(of_key.into_iter().flatten()).flatten()
    }

    /// Returns the queues that have a path or a bare name among their [`aliases`](Self::aliases).
    pub fn with_alias(alias: &str) -> [Name; 2] {
        let name = Name::from_path(alias).unwrap_or_else(|| Name::in_default_vhost(alias));
        [name.escaped(), name]
    }

    /// Returns true if a topic name ends like a [suffixed](Self::suffixed_topic_name) one.
    pub fn has_suffix(topic: &str) -> bool {
        topic.rsplit_once('-').is_some_and(|(_, end)| is_checksum(end))
    }

    /// Returns true if a topic may be that of a queue whose name begins with this one. A suffixed topic does not show which
    /// characters were replaced. An empty name matches nothing in the virtual host `/`, or it would match all of Kafka's topics.
    pub fn may_be_prefix_for(&self, topic: &str) -> bool {
        let readable = self.readable(&topic_prefix(&self.vhost));
        !readable.is_empty() && topic.starts_with(&readable) && (readable == *self.name || Name::has_suffix(topic))
    }

    /// Returns the name of the topic for a queue with this name. In the virtual host `/` that is the name itself, if
    /// Kafka allows it and it does not begin with `_`, as the broker's own topics do.
    pub fn topic_name(&self) -> TopicName {
        let is_plain = &*self.vhost == "/" && !self.name.starts_with('_');
        TopicName::parse(&self.name).ok().filter(|_| is_plain).unwrap_or_else(|| self.suffixed_topic_name())
    }

    /// Returns a topic name that differs from those of other queues, even where `.` and `_` count as the same.
    pub fn suffixed_topic_name(&self) -> TopicName {
        self.with_prefix(&topic_prefix(&self.vhost))
    }

    /// Returns the topic name that earlier versions used, if it was another one. Its prefix could cover several virtual hosts.
    pub fn former_topic_name(&self) -> Option<TopicName> {
        let vhost = self.vhost.strip_prefix('/').unwrap_or(&self.vhost);
        (!vhost.is_empty() && !is_plain(&self.vhost)).then(|| self.with_prefix(&format!("{vhost}.")))
    }

    fn with_prefix(&self, prefix: &str) -> TopicName {
        let readable = self.readable(prefix);
        let checksum = crc32fast::hash(format!("{}\0{}", self.vhost, self.name).as_bytes());
        TopicName::parse(&format!("{readable}-{checksum:08x}")).expect("its characters and its length are legal")
    }

    /// Returns the part of a topic name that comes before the suffix.
    fn readable(&self, prefix: &str) -> String {
        let legal = |c: char| if c == '.' || is_plain_character(c) { c } else { '-' };
        prefix.chars().chain(self.name.chars()).map(legal).take(MAX_TOPIC_NAME_LENGTH - SUFFIX_LENGTH).collect()
    }
}

/// Returns the text with which all topic names of a virtual host begin. It is empty for `/`. Any other prefix has exactly one
/// dot, at its end, so none begins with another.
pub fn topic_prefix(vhost: &str) -> String {
    if vhost == "/" {
        return String::new();
    }
    if is_plain(vhost) {
        return format!("{vhost}.");
    }
    let characters = vhost.trim_start_matches('/').chars().take(MAX_VHOST_LENGTH);
    let readable: String = characters.map(|c| if is_plain_character(c) { c } else { '-' }).collect();
    format!("{readable}--{:08x}.", crc32fast::hash(vhost.as_bytes()))
}

/// Returns true if a virtual host can be its own prefix.
fn is_plain(vhost: &str) -> bool {
    let looks_generated = vhost.rsplit_once("--").is_some_and(|(_, end)| is_checksum(end));
    vhost.len() <= MAX_VHOST_LENGTH && vhost.chars().all(is_plain_character) && !looks_generated
}

fn is_checksum(text: &str) -> bool {
    text.len() + 1 == SUFFIX_LENGTH && text.chars().all(|c| c.is_ascii_hexdigit())
}

fn is_plain_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '_' | '-')
}
