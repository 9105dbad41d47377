//! The settings that all brokers of a cluster should have in common.

use std::collections::BTreeMap;

use crate::broker::BrokerConfig;
use crate::setting::{Kind, Setting, Support};
use crate::table;

/// The settings that belong to one broker: its addresses, files and secrets, and what its machine can bear. All others
/// should be the same on all brokers, since clients can't know which broker answers them.
const OF_ONE_BROKER: &[&str] = &[
    "advertised.listeners",
    "amqp",
    "broker.id",
    "broker.rack",
    "catch.up.max.bytes.per.second",
    "cluster.advertise",
    "cluster.join",
    "cluster.listen",
    "cluster.nodes",
    "cluster.secret.file",
    "cluster.ssl.keystore.certificate.chain.file",
    "cluster.ssl.keystore.key.file",
    "cluster.ssl.truststore.certificates.file",
    "data-dir",
    "disk.reserve.bytes",
    "http",
    "journal.cache.bytes",
    "journal.checkpoint.bytes",
    "journal.dir",
    "journal.file.bytes",
    "listener.security.protocol.map",
    "listeners",
    "log.cleaner.backoff.ms",
    "cpu.cores",
    "log.cleaner.dedupe.buffer.size",
    "log.cleaner.io.buffer.load.factor",
    "log.cleaner.io.max.bytes.per.second",
    "log.cleaner.threads",
    "log.dir",
    "log.dirs",
    "max.connection.creation.rate",
    "max.connections",
    "max.connections.per.ip",
    "max.connections.per.ip.overrides",
    "max.incremental.fetch.session.cache.slots",
    "metrics.partitions.enable",
    "node.id",
    "queued.max.request.bytes",
    "redis",
    "shards.per.broker",
    "socket.listen.backlog.size",
    "sqs",
    "ssl.keystore.location",
    "ssl.truststore.location",
];

/// Returns true if all brokers of a cluster should have the same value of this setting. Passwords are omitted, because
/// nobody may see them.
pub fn is_shared(name: &str) -> bool {
    let is_known = |setting: &Setting| setting.support == Support::Works && setting.kind != Kind::Password;
    table::find_broker(name).is_some_and(is_known) && !OF_ONE_BROKER.contains(&name)
}

impl BrokerConfig {
    /// Returns the settings that all brokers should have in common, with the values that this one was started with, or
    /// that were set for all brokers. What was set for this broker alone while it runs is omitted: it differs on
    /// purpose.
    ///
    /// Texts and lists may name users, so they have a checksum in place of their value. Passwords are omitted, but a
    /// broker with a port for SQS reports the four digits by which access keys identify its `access.key.secret`.
    pub fn shared(&self) -> BTreeMap<&'static str, String> {
        let nothing = BTreeMap::new();
        let layers = crate::layers::Layers { for_this_broker: &nothing, ..self.layers() };
        let settings = table::broker().iter().filter(|setting| is_shared(setting.name));
        let mut shared: BTreeMap<_, _> =
            settings.map(|setting| (setting.name, shown(setting.kind, layers.value(setting.name)))).collect();
        if self.sqs().is_some() {
            let suffix = self.access_key_secret().map(|secret| format!("#{}", security::access_key_suffix(secret)));
            shared.insert("access.key.secret", shown(Kind::Password, suffix.as_deref()));
        }
        shared
    }
}

fn shown(kind: Kind, value: Option<&str>) -> String {
    match (kind, value) {
        (_, None) => "unset".to_owned(),
        (Kind::String | Kind::List | Kind::Class, Some(text)) => format!("#{:08x}", checksum(text)),
        (_, Some(value)) => value.to_owned(),
    }
}

/// FNV-1a, which has the same result on all brokers and in all versions.
fn checksum(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::Sources;

    fn shared(set: &[&str]) -> BTreeMap<&'static str, String> {
        let set = set.iter().map(|one| (*one).to_owned()).collect();
        BrokerConfig::load(&Sources { set, ..Sources::default() }).unwrap().shared()
    }

    #[test]
    fn settings_of_one_broker_exist_and_are_not_compared() {
        assert!(OF_ONE_BROKER.iter().all(|name| table::find_broker(name).is_some()));
        assert_eq!(shared(&["node.id=2", "broker.rack=a", "journal.dir=j", "max.connections=7"]), shared(&[]));
    }

    #[test]
    fn all_others_are_compared_without_telling_names_of_users() {
        let (one, other) = (shared(&["num.partitions=3"]), shared(&["super.users=User:ann"]));
        assert_eq!((one["num.partitions"].as_str(), other["num.partitions"].as_str()), ("3", "1"));
        assert!(one["super.users"] != other["super.users"] && !other["super.users"].contains("ann"));
        assert!(!one.contains_key("delegation.token.secret.key"));
    }

    #[test]
    fn the_secrets_for_access_keys_are_compared_without_showing_them() {
        let [one, other] = ["hidden 1", "hidden 2"]
            .map(|secret| shared(&["sqs=localhost:9324", &format!("access.key.secret={secret}")]))
            .map(|all| all["access.key.secret"].clone());
        assert!(one != other && !one.contains("hidden"), "{one} {other}");
    }
}
