//! Tests changes of settings while running: a change that would break a promise is rejected.

use std::collections::BTreeMap;

use config::{
    BrokerConfig, ClientMetricsConfig, ConfigError, Kind, MAX_SETTINGS_BYTES, Owner, Pem, Rule, Setting, Sources,
    Support, UpdateMode,
};
use model::ErrorCode;

type Settings = BTreeMap<String, String>;

fn settings(pairs: &[(&str, &str)]) -> Settings {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

fn check(owner: Owner, set: &[(&str, &str)]) -> Result<(), ConfigError> {
    let after = settings(set);
    let named = after.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
    owner.check_change(&after, &named, &BrokerConfig::default())
}

#[test]
fn a_setting_that_changes_nothing_is_taken_and_says_so() {
    let given = [("preallocate", "true"), ("unclean.leader.election.enable", "true")];
    assert_eq!(check(Owner::Topic, &given), Ok(()));
    assert_eq!(check(Owner::AllBrokers, &[("num.io.threads", "9"), ("log.preallocate", "true")]), Ok(()));
    assert_eq!(check(Owner::Group, &[("consumer.session.timeout.ms", "50000")]), Ok(()));
    let described = config::describe_topic(&settings(&given), &BrokerConfig::default());
    let documentation =
        |name: &str| described.iter().find(|it| it.name == name).unwrap().documentation.clone().unwrap();
    let about = "Reserves the full disk space of a new segment at once. It has no effect in Tidelog: segments grow with their records, which is as fast in Tidelog.";
    assert_eq!(documentation("preallocate"), about);
    assert!(given.iter().all(|(name, _)| documentation(name).contains("It has no effect in Tidelog: ")));
    assert!(!documentation("retention.ms").contains("nothing"));
}

/// Returns a valid value that differs from the setting's default.
fn another_value(setting: &Setting) -> String {
    let default = setting.default.unwrap_or_default();
    let number = |default: i64| default.checked_add(1).filter(|n| i32::try_from(*n).is_ok()).unwrap_or(default - 1);
    match (setting.kind, setting.rule) {
        (_, Rule::OneOf(words) | Rule::OneOfAnyCase(words)) => {
            words.iter().find(|word| **word != default).expect("there are two")
        }
        (_, Rule::ThrottledReplicas) => "0:1",
        (_, Rule::ShareAutoOffsetReset) => "earliest",
        (_, Rule::Fraction(..)) => "0.25",
        (_, Rule::GzipLevel) => "5",
        (Kind::Boolean, _) if default == "true" => "false",
        (Kind::Boolean, _) => "true",
        (Kind::Double, _) => "5.0",
        (Kind::Int | Kind::Short | Kind::Long, _) => return number(default.parse().unwrap_or(5)).to_string(),
        _ if setting.name == "match" => "client_id=a",
        _ if setting.name == "max.connections.per.ip.overrides" => "10.0.0.1:5",
        _ => "x",
    }
    .to_owned()
}

/// A test beside the tables checks that each working setting is read.
#[test]
fn whatever_can_be_set_while_running_is_taken_or_rejected_with_the_reason() {
    let owners = [
        (Owner::Topic, config::TOPIC.iter().collect::<Vec<_>>()),
        (Owner::Group, config::GROUP.iter().collect()),
        (Owner::ClientMetrics, config::CLIENT_METRICS.iter().collect()),
        (Owner::AllBrokers, config::broker_settings().to_vec()),
        (Owner::Broker, config::broker_settings().to_vec()),
    ];
    for (owner, settings) in owners {
        for setting in settings {
            let value = another_value(setting);
            let taken = check(owner, &[(setting.name, &value)]).map_err(|err| err.to_string());
            let (name, what) = (setting.name, format!("{owner:?} {} = {value}: {taken:?}", setting.name));
            let says = |reason: &str| taken.as_ref().is_err_and(|err| err.contains(reason) && err.contains(name));
            let is_brokers = matches!(owner, Owner::AllBrokers | Owner::Broker);
            match setting.support {
                _ if is_brokers && setting.mode == UpdateMode::ReadOnly => assert!(says("dynamically"), "{what}"),
                _ if is_brokers && setting.mode == UpdateMode::PerBroker => assert!(taken.is_err(), "{what}"),
                Support::Works if name == "min.insync.replicas" && owner == Owner::Broker => {
                    assert!(taken.is_err(), "{what}");
                }
                // These two have their own messages.
                _ if matches!(name, "remote.storage.enable" | "streams.assignor.name") => {
                    assert!(taken.is_err(), "{what}");
                }
                Support::Works | Support::Later(_) | Support::Idle(_) => assert_eq!(taken, Ok(()), "{what}"),
                Support::Rejected(reason) => assert!(says(reason) && says("leave it unset"), "{what}"),
            }
        }
    }
}

#[test]
fn settings_that_nobody_knows_are_rejected_but_can_be_taken_back() {
    let error = check(Owner::Broker, &[("log.retention.msec", "5")]).unwrap_err();
    assert_eq!(error.to_string(), "Unknown broker config name: log.retention.msec: did you mean log.retention.ms?");
    let taken_back = [("my.plugin".to_owned(), None)].into();
    assert_eq!(Owner::Broker.check_change(&Settings::new(), &taken_back, &BrokerConfig::default()), Ok(()));
    assert_eq!(check(Owner::Broker, &[("leader.replication.throttled.rate", "1000")]), Ok(()));
    assert!(check(Owner::Broker, &[("leader.replication.throttled.rate", "-1")]).is_err());
}

#[test]
fn settings_are_kept_up_to_a_number_of_bytes() {
    let replicas = |count: usize| (0..count).map(|n| format!("{n:05}:1")).collect::<Vec<_>>().join(",");
    let name = "leader.replication.throttled.replicas";
    assert_eq!(check(Owner::Topic, &[(name, &replicas(10_000))]), Ok(()));
    // Each pair takes 8 bytes, with its comma.
    let error = check(Owner::Topic, &[(name, &replicas(MAX_SETTINGS_BYTES / 8 + 1))]).unwrap_err();
    assert_eq!(error.code(), ErrorCode::InvalidConfig);
    assert!(error.to_string().contains("262144"), "{error}");
}

#[test]
fn settings_given_at_the_start_that_do_nothing_are_told() {
    let set = ["num.io.threads=9", "num.network.threads=3", "replication.quota.window.num=7", "num.partitions=2"];
    let config = BrokerConfig::load(&Sources { set: set.map(str::to_owned).to_vec(), ..Sources::default() }).unwrap();
    let found: Vec<_> = config.without_effect().into_iter().collect();
    let [(first, threads), (second, copies)] = &found[..] else { panic!("{found:?}") };
    assert!(first.starts_with("connections and requests are tasks") && *threads == ["num.io.threads"], "{found:?}");
    assert!(second.starts_with("this version lacks configurable connections"), "{found:?}");
    assert_eq!(*copies, ["replication.quota.window.num"]);
}

#[test]
fn all_read_only_settings_of_a_change_are_named() {
    let error = check(Owner::Broker, &[("node.id", "4"), ("log.dirs", "/x"), ("log.retention.ms", "5")]);
    let message = error.unwrap_err().to_string();
    assert_eq!(message, "Cannot update these configs dynamically: [log.dirs, node.id]");
}

#[test]
fn listeners_stay_as_they_were_at_the_start() {
    let as_it_is = ("listeners", "PLAINTEXT://localhost:9092");
    assert_eq!(check(Owner::Broker, &[as_it_is]), Ok(()));
    for other in [("listeners", "PLAINTEXT://localhost:9093"), ("listener.name.plaintext.ssl.client.auth", "none")] {
        let error = check(Owner::Broker, &[other]).unwrap_err();
        assert_eq!(error.code(), ErrorCode::InvalidConfig);
        assert!(error.to_string().ends_with("change the broker's configuration, and restart the broker"), "{error}");
    }
}

#[test]
fn a_listener_gets_other_files_and_limits_while_the_broker_runs() {
    let file = ("listener.name.plaintext.ssl.keystore.location", "/new.pem");
    assert_eq!(check(Owner::Broker, &[file, ("listener.name.plaintext.max.connections", "5")]), Ok(()));
    assert!(check(Owner::AllBrokers, &[file]).unwrap_err().to_string().contains("broker id must be specified"));
    assert!(check(Owner::Broker, &[("listener.name.plaintext.max.connections", "x")]).is_err());
    let elsewhere = check(Owner::Broker, &[("listener.name.ssl.ssl.keystore.location", "/new.pem")]).unwrap_err();
    assert!(elsewhere.to_string().contains("no listener ssl; it has plaintext"), "{elsewhere}");
    let set = vec!["listeners=SSL://localhost:1".to_owned(), "ssl.keystore.location=/old.pem".to_owned()];
    let broker = BrokerConfig::load(&Sources { set, ..Sources::default() }).unwrap();
    let own = [("listener.name.ssl.ssl.keystore.location", "/new.pem"), ("listener.name.ssl.max.connections", "5")];
    let changed = broker.with_dynamic(&Settings::new(), &settings(&own)).unwrap();
    let listener = &changed.listeners()[0];
    assert_eq!(listener.security.certificate.as_ref().unwrap().key, Pem::File("/new.pem".into()));
    assert_eq!((listener.max_connections, broker.listeners()[0].max_connections), (5, i32::MAX));
}

#[test]
fn no_error_shows_a_password() {
    for name in [
        "ssl.keystore.password",
        "sasl.jaas.config",
        "listener.name.plaintext.sasl.jaas.config",
        "listener.name.plaintext.plain.sasl.jaas.config",
        "listener.name.sasl_ssl.ssl.keystore.password",
        "listener.name.sasl_ssl.my.password",
        "cluster.secret",
    ] {
        for owner in [Owner::Broker, Owner::AllBrokers] {
            let error = check(owner, &[(name, "S3cret")]).unwrap_err().to_string();
            assert!(error.contains(name) && !error.contains("S3cret"), "{error}");
        }
    }
}

#[test]
fn only_lists_have_a_default_to_add_to() {
    assert_eq!(Owner::Topic.list_default("cleanup.policy"), Some("delete"));
    assert_eq!(Owner::AllBrokers.list_default("log.cleanup.policy"), Some("delete"));
    assert_eq!(Owner::Topic.list_default("retention.ms"), None);
    assert_eq!(Owner::ClientMetrics.list_default("metrics"), None);
    assert_eq!(Owner::Broker.list_default("my.plugin"), None);
}

#[test]
fn a_subscription_matches_the_whole_of_what_a_client_says() {
    let given = settings(&[
        ("match", "client_id=a.*, client_source_port=90[0-9]+"),
        ("metrics", "x.,y."),
        ("interval.ms", "100"),
    ]);
    let subscription = ClientMetricsConfig::from_settings(&given).unwrap();
    assert_eq!((subscription.interval_ms, subscription.metrics.len()), (100, 2));
    let matches = |name: &str, text: &str| subscription.matches[name].is_match(text);
    assert!(matches("client_id", "abc") && !matches("client_id", "ba"));
    assert!(matches("client_source_port", "9092") && !matches("client_source_port", "19092"));
    let all = ClientMetricsConfig::from_settings(&Settings::new()).unwrap();
    assert_eq!((all.interval_ms, all.metrics.len(), all.matches.len()), (300_000, 0, 0));
}

#[test]
fn an_expression_that_would_take_much_memory_is_rejected() {
    let bomb = settings(&[("match", "client_id=((a{1000}){1000}){1000}")]);
    assert_eq!(ClientMetricsConfig::from_settings(&bomb).unwrap_err().code(), ErrorCode::InvalidConfig);
}
