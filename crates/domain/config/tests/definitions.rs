//! Tests that Tidelog knows every setting of Kafka 4.4.0, with Kafka's type, default, bounds and mode.

use config::{Rule, Setting, UpdateMode};

/// The definitions in Kafka's own classes. They change only with the version of Kafka.
const KAFKA: &str = include_str!("kafka-4.4.0/definitions.tsv");

/// Settings with another default than Kafka's: name, Kafka's default, Tidelog's default. `<none>` means that Kafka
/// requires a value.
const OUR_DEFAULTS: &[(&str, &str, &str)] = &[
    ("controller.listener.names", "<none>", ""),
    ("group.share.max.partition.max.record.locks", "4000", "200000"),
    ("group.share.max.record.lock.duration.ms", "60000", "1209600000"),
    ("listeners", "PLAINTEXT://:9092", "PLAINTEXT://localhost:9092"),
    ("log.dir", "/tmp/kafka-logs", "<null>"),
    ("max.decompressed.message.bytes", "2147483639", "104857600"),
    ("node.id", "<none>", "1"),
    ("process.roles", "<none>", "broker,controller"),
    ("socket.listen.backlog.size", "50", "4096"),
];

/// The settings whose maximum is above Kafka's, for jobs that take long: the name, Kafka's maximum, and ours.
const OUR_MAXIMA: &[(&str, &str, &str)] = &[
    ("group.share.max.partition.max.record.locks", "10000", "200000"),
    ("group.share.max.record.lock.duration.ms", "3600000", "1209600000"),
    ("group.share.partition.max.record.locks", "10000", "200000"),
    ("group.share.record.lock.duration.ms", "3600000", "1209600000"),
];

struct Definition {
    scope: &'static str,
    name: &'static str,
    kind: &'static str,
    default: &'static str,
    allowed: &'static str,
    mode: &'static str,
    internal: bool,
}

fn definitions() -> Vec<Definition> {
    let rows = KAFKA.lines().filter(|line| !line.starts_with('#'));
    rows.map(|line| {
        let columns: Vec<&str> = line.split('\t').collect();
        let [scope, name, kind, default, allowed, mode, internal] = columns[..] else { panic!("{line}") };
        Definition { scope, name, kind, default, allowed, mode, internal: internal == "internal" }
    })
    .collect()
}

fn find(definition: &Definition) -> &'static Setting {
    let found = match definition.scope {
        "broker" => config::find_broker(definition.name),
        "topic" => config::find_topic(definition.name),
        _ => config::find_group(definition.name),
    };
    found.unwrap_or_else(|| panic!("{} setting {} is unknown", definition.scope, definition.name))
}

#[test]
fn every_setting_of_kafka_has_kafkas_type_default_and_mode() {
    for definition in definitions() {
        let setting = find(&definition);
        assert_eq!(setting.kind.name(), definition.kind, "{}", definition.name);
        let ours = OUR_DEFAULTS.iter().find(|(name, ..)| *name == definition.name);
        if let Some((_, kafkas, _)) = ours {
            assert_eq!(definition.default, *kafkas, "{}", definition.name);
        }
        let expected = ours.map_or(definition.default, |(.., ours)| ours);
        assert_eq!(setting.default.unwrap_or("<null>"), expected, "{}", definition.name);
        assert_eq!(setting.internal, definition.internal, "{}", definition.name);
        let mode = match setting.mode {
            UpdateMode::ReadOnly => "-",
            UpdateMode::ClusterWide => "cluster-wide",
            UpdateMode::PerBroker => "per-broker",
        };
        assert_eq!(mode, definition.mode, "{}", definition.name);
    }
}

#[test]
fn every_setting_of_kafka_has_kafkas_bounds() {
    for definition in definitions() {
        let rule = find(&definition).rule;
        let ours = match rule {
            Rule::Any => String::new(),
            Rule::AtLeast(least) => format!("[{least},...]"),
            Rule::Between(least, most) => format!("[{least},...,{most}]"),
            Rule::Fraction(least, most) => format!("[{least},...,{most}]"),
            Rule::GzipLevel => "[1,...,9] or -1".to_owned(),
            Rule::OneOf(words) => format!("[{}]", words.join(", ")),
            Rule::OneOfAnyCase(words) => format!("(case insensitive) [{}]", words.join(", ")),
            Rule::NotEmpty => "non-empty string".to_owned(),
            Rule::ThrottledReplicas => "[partitionId]:[brokerId],[partitionId]:[brokerId],...".to_owned(),
            Rule::Origins => "no setting of Kafka has this rule".to_owned(),
            Rule::ShareAutoOffsetReset => "[latest, earliest, by_duration:PnDTnHnMn.nS]".to_owned(),
        };
        let is_not_printed = match definition.allowed {
            // Kafka's validator of lists does not print that a list needs an element.
            "" => rule == Rule::NotEmpty,
            // Tidelog's values are never null, and an empty list has no meaning here.
            "non-null string" | "non-empty list" => rule == Rule::Any,
            _ => false,
        };
        let expected = match OUR_MAXIMA.iter().find(|(name, ..)| *name == definition.name) {
            Some((_, kafkas, ours)) => definition.allowed.replace(&format!(",{kafkas}]"), &format!(",{ours}]")),
            None => definition.allowed.to_owned(),
        };
        assert!(is_not_printed || ours == expected, "{}: {ours} for {expected}", definition.name);
    }
}

#[test]
fn there_are_as_many_settings_as_in_kafka_and_ours_are_few() {
    let count = |scope| definitions().iter().filter(|definition| definition.scope == scope).count();
    assert_eq!((count("broker"), count("topic"), count("group")), (350, 37 + 1, 21 + 6));
    // Those of queues, and those that Confluent's brokers have.
    let is_own = |setting: &&Setting| ["queue.", "confluent."].iter().any(|start| setting.name.starts_with(start));
    let own_of = |settings: &[Setting]| settings.iter().filter(is_own).count();
    assert_eq!((config::TOPIC.len() - own_of(config::TOPIC), config::GROUP.len() - own_of(config::GROUP)), (38, 27));
    let (_, own) = config::BROKER_BY_SUBJECT[0];
    assert_eq!(config::broker_settings().len(), 350 + own.len());
}

#[test]
fn the_reference_names_each_difference_from_kafka() {
    let page = config::reference_page();
    let exceptions = page.lines().find(|line| line.contains("with these exceptions")).unwrap();
    for (name, ..) in OUR_DEFAULTS.iter().chain(OUR_MAXIMA) {
        assert!(exceptions.contains(&format!("`{name}`")), "{name}");
    }
}
