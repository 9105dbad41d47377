//! Tests that hold the tables of settings to the code that reads them.

use std::collections::BTreeSet;

use super::*;
use crate::setting::{Kind, Support};
use crate::{BrokerConfig, TopicConfig, environment_name, is_reserved};

/// Settings that accessors of their own read, instead of the tables of numbers and switches.
const READ_BY_HAND: &[&str] = &[
    "access.key.secret",
    "amqp",
    "amqp.default.queue.type",
    "amqp.plaintext",
    "sqs",
    "redis",
    "advertised.cluster.id",
    "advertised.listeners",
    "allow.everyone.if.no.acl.found",
    "authorizer.class.name",
    "broker.id",
    "broker.rack",
    "certificate.hosts",
    "cluster.advertise",
    "cluster.join",
    "cluster.listen",
    "cluster.nodes",
    "cluster.secret",
    "cluster.secret.file",
    "cluster.ssl.enable",
    "cluster.ssl.endpoint.identification.algorithm",
    "cluster.ssl.keystore.certificate.chain.file",
    "cluster.ssl.keystore.key.file",
    "cluster.ssl.truststore.certificates.file",
    "connections.max.reauth.ms",
    "console.hosts",
    "http.allowed.origins",
    "data-dir",
    "delegation.token.secret.key",
    "drained.brokers", // read by the controller, from the cluster image
    "durability",
    "errors.deadletterqueue.topic.name.prefix",
    "group.consumer.assignment.interval.ms",
    "group.consumer.assignors",
    "group.consumer.heartbeat.interval.ms",
    "group.consumer.max.assignment.interval.ms",
    "group.consumer.max.heartbeat.interval.ms",
    "group.consumer.max.session.timeout.ms",
    "group.consumer.migration.policy",
    "group.consumer.min.assignment.interval.ms",
    "group.consumer.min.heartbeat.interval.ms",
    "group.consumer.min.session.timeout.ms",
    "group.consumer.session.timeout.ms",
    "group.share.assignment.interval.ms",
    "group.share.delivery.count.limit",
    "group.share.heartbeat.interval.ms",
    "group.share.max.assignment.interval.ms",
    "group.share.max.delivery.count.limit",
    "group.share.max.heartbeat.interval.ms",
    "group.share.max.partition.max.record.locks",
    "group.share.max.record.lock.duration.ms",
    "group.share.max.session.timeout.ms",
    "group.share.min.assignment.interval.ms",
    "group.share.min.delivery.count.limit",
    "group.share.min.heartbeat.interval.ms",
    "group.share.min.partition.max.record.locks",
    "group.share.min.record.lock.duration.ms",
    "group.share.min.session.timeout.ms",
    "group.share.partition.max.record.locks",
    "group.share.record.lock.duration.ms",
    "group.share.session.timeout.ms",
    "group.streams.assignment.interval.ms",
    "group.streams.heartbeat.interval.ms",
    "group.streams.initial.rebalance.delay.ms",
    "group.streams.max.assignment.interval.ms",
    "group.streams.max.heartbeat.interval.ms",
    "group.streams.max.session.timeout.ms",
    "group.streams.max.standby.replicas",
    "group.streams.min.assignment.interval.ms",
    "group.streams.min.heartbeat.interval.ms",
    "group.streams.min.session.timeout.ms",
    "group.streams.num.standby.replicas",
    "group.streams.rack.aware.assignment.tags",
    "group.streams.session.timeout.ms",
    "http",
    "http.plaintext.login.enable",
    "journal.dir",
    "listener.security.protocol.map",
    "kubernetes.statefulset",
    "listeners",
    "log.dir",
    "log.dirs",
    "max.connections.per.ip.overrides",
    "node.id",
    "remote.storage.key.file",
    "remote.storage.url",
    "remote.sync.ms",
    "replica.selector.class",
    "sasl.enabled.mechanisms",
    "sasl.jaas.config",
    "sasl.oauthbearer.allow.unverified.audience",
    "sasl.oauthbearer.allow.unverified.issuer",
    "sasl.oauthbearer.clock.skew.seconds",
    "sasl.oauthbearer.expected.audience",
    "sasl.oauthbearer.expected.issuer",
    "sasl.oauthbearer.jwks.endpoint.refresh.ms",
    "sasl.oauthbearer.jwks.endpoint.url",
    "sasl.oauthbearer.sub.claim.name",
    "sasl.server.callback.handler.class",
    "secure",
    "shards.per.broker",
    "ssl.cipher.suites",
    "ssl.client.auth",
    "ssl.enabled.protocols",
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.principal.mapping.rules",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "super.users",
];

/// Topic settings that other crates read as text, besides the typed ones.
const READ_AS_TEXT: &[&str] = &[
    "errors.deadletterqueue.group.enable",
    "follower.replication.throttled.replicas",
    "internal.segment.bytes",
    "leader.replication.throttled.replicas",
    "queue.owner",
    "queue.prefetch",
    "queue.topic",
];

#[test]
fn every_broker_setting_that_works_is_read_and_no_other_is() {
    let inherited: BTreeSet<&str> = TOPIC
        .iter()
        .filter(|setting| setting.support == Support::Works)
        .flat_map(|setting| setting.inherits.iter().map(|from| from.name))
        .collect();
    let read: BTreeSet<&str> =
        inherited.into_iter().chain(READ_BY_HAND.iter().copied()).chain(BrokerConfig::KEYS.iter().copied()).collect();
    let works: BTreeSet<&str> =
        broker().iter().filter(|setting| setting.support == Support::Works).map(|setting| setting.name).collect();
    assert_eq!(works, read);
}

#[test]
fn every_topic_setting_that_works_is_read() {
    let read: BTreeSet<&str> = TopicConfig::KEYS.iter().chain(READ_AS_TEXT).copied().collect();
    for setting in TOPIC.iter().filter(|setting| setting.support == Support::Works) {
        assert!(read.contains(setting.name), "{}", setting.name);
    }
}

#[test]
fn no_setting_of_a_topic_is_rejected() {
    assert!(!TOPIC.iter().any(|setting| matches!(setting.support, Support::Rejected(_))));
}

#[test]
fn a_topic_setting_and_the_brokers_default_for_it_are_of_one_kind() {
    for setting in TOPIC.iter().chain(GROUP) {
        for from in setting.inherits {
            let source = find_broker(from.name).unwrap_or_else(|| panic!("{} inherits {}", setting.name, from.name));
            let same_effect = std::mem::discriminant(&source.support) == std::mem::discriminant(&setting.support);
            assert!(same_effect || source.name.starts_with("log.flush"), "{} and {}", setting.name, source.name);
            let by_name = setting.name == "streams.assignor.name";
            assert!(by_name || from.unit > 1 || setting.kind == source.kind, "{} and {}", setting.name, source.name);
        }
    }
}

#[test]
fn tables_are_in_the_order_of_names_so_that_look_ups_find() {
    let tables = BROKER_BY_SUBJECT.iter().map(|(_, settings)| *settings).chain([TOPIC, GROUP]);
    for table in tables {
        assert!(table.windows(2).all(|pair| pair[0].name < pair[1].name));
    }
    assert!(broker().windows(2).all(|pair| pair[0].name < pair[1].name), "no name stands in two tables");
    assert!(broker().iter().all(|setting| find_broker(setting.name).is_some()));
}

#[test]
fn every_default_is_a_good_value_in_its_plain_form() {
    for setting in broker().iter().copied().chain(TOPIC).chain(GROUP) {
        let Some(default) = setting.default else { continue };
        let exempt = setting.rule == crate::Rule::NotEmpty && default.is_empty();
        assert!(exempt || setting.normalize(default).as_deref() == Ok(default), "{} = {default}", setting.name);
    }
}

#[test]
fn every_setting_says_in_a_sentence_what_it_is() {
    for setting in broker().iter().copied().chain(TOPIC).chain(GROUP) {
        assert!(setting.doc.ends_with('.') && setting.doc.len() > 10, "{}: {:?}", setting.name, setting.doc);
    }
}

#[test]
fn no_two_settings_share_an_environment_variable_and_none_is_a_reserved_one() {
    let mut seen = BTreeSet::new();
    for setting in broker() {
        let variable = environment_name(setting.name);
        assert!(!is_reserved(&variable), "{variable}");
        assert!(seen.insert(variable), "{}", setting.name);
    }
}

#[test]
fn only_passwords_are_hidden_from_describe() {
    let hidden: Vec<&str> =
        broker().iter().filter(|setting| setting.kind == Kind::Password).map(|setting| setting.name).collect();
    assert!(hidden.contains(&"ssl.keystore.password") && hidden.contains(&"sasl.jaas.config"));
}
