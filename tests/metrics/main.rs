//! Metrics as their users have them: a real Prometheus scrapes brokers under load, and is asked for each metric, each
//! panel of the dashboard and each alert. `./test.sh` installs Prometheus.

mod figures;
mod http;
mod load;
mod prometheus;

use std::fs;
use std::path::{Path, PathBuf};

use rdkafka::producer::BaseRecord;
use serde_json::Value;
use support::librdkafka::{acknowledged, create_replicated_topic, create_topic, producer};
use support::{LIMIT, Program};
use testkit::process::{Broker, Cluster, Launch, binary};

use figures::{METRICS, PANELS};
use http::{get, get_as};
use load::{BusyTopic, fill_amqp_queues, write_known_records};
use prometheus::{Prometheus, Sample};

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn launch() -> Launch {
    Broker::launch().http(Some("127.0.0.1:0")).set("group.initial.rebalance.delay.ms", 0)
}

/// Returns the address for HTTP that the broker prints when it starts.
#[track_caller]
fn http_address(broker: &mut Broker) -> String {
    let address = |line: &str| Some(line.split_once("http://")?.1.split_whitespace().next()?.to_owned());
    let found = broker.process().wait_for_line("say where it answers HTTP", LIMIT, address);
    found.unwrap_or_else(|error| panic!("{error}"))
}

/// Returns an address for Prometheus. Each broker of a test has its own loopback address, so another port is free
/// there.
fn beside(broker: &Broker) -> String {
    let address = broker.address();
    format!("{}:9090", address.split(':').next().unwrap())
}

#[track_caller]
fn assert_within(query: &str, samples: &[Sample], least: f64, most: f64) {
    assert!(!samples.is_empty(), "{query} has no value");
    let fits = |(_, value): &Sample| (least..=most).contains(value);
    assert!(samples.iter().all(fits), "{query} is not from {least} to {most}: {samples:?}");
}

#[test]
fn prometheus_has_the_right_figure_of_each_metric_and_panel() {
    let launch = launch().set("share.coordinator.state.topic.num.partitions", 1).set("amqp", "127.0.0.1:0");
    let mut broker = launch.start().unwrap();
    let address = broker.address();
    create_topic(&address, "orders", 2, &[]);
    write_known_records(&address);
    let tidelog = |arguments: &[&str]| Program::new(binary()).args(arguments).args(["--bootstrap", &address]).run();
    tidelog(&["topic", "delete-records", "orders", "--partition", "0", "--before", "10"]);
    create_topic(&address, "leftovers", 1, &[("errors.deadletterqueue.group.enable", "true")]);
    let settings = ["share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=leftovers"];
    tidelog(&[&["config", "set", "group", "tasters"][..], &settings].concat());
    tidelog(&["consume", "orders", "--share", "tasters", "--count", "3"]);
    let _busy = BusyTopic::start(&address);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let _amqp = runtime.block_on(fill_amqp_queues(&mut broker));
    let source = Broker::start().unwrap();
    Program::new(binary()).args(["produce", "copied", "--bootstrap", &source.address()]).input("one\n").run();
    tidelog(&["mirror", "create", "old", "--source", &source.address(), "--topics", "copied"]);
    tidelog(&["mirror", "status", "old", "--wait"]);
    let prometheus = Prometheus::start(&beside(&broker), &[http_address(&mut broker)]);
    // Rates need some scrapes, and the consumer's first commit.
    let rate = "rate(kafka_server_brokertopicmetrics_bytesout_total{topic='busy'}[5s])";
    prometheus.wait_for(rate, "above 0", |samples| samples[0].1 > 0.0);
    prometheus.wait_for("kafka_consumergroup_current_offset{consumergroup='crew'}", "there", |_| true);

    for (query, least, most) in METRICS {
        let query = query.replace("ADDRESS", &address);
        assert_within(&query, &prometheus.evaluate(&query), *least, *most);
    }
    for (title, query) in panels() {
        let Some((_, least, most)) = PANELS.iter().find(|(panel, _, _)| *panel == title) else {
            panic!("nothing is said about the figures of the panel {title:?}")
        };
        assert_within(&query, &prometheus.evaluate(&query), *least, *most);
    }
    let rules = prometheus.rules();
    assert!(rules.len() > 5, "{rules:?}");
    for rule in rules {
        assert!(rule["health"] == "ok" && rule["state"] != "firing", "{rule}");
    }
}

/// Returns the title and the query of each panel of the dashboard. Variables in the queries are replaced.
fn panels() -> Vec<(String, String)> {
    let text = fs::read_to_string(repository().join("deploy/grafana/tidelog.json")).unwrap();
    let dashboard: Value = serde_json::from_str(&text).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter().filter(|panel| panel["type"] != "row");
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let query = |panel: &Value| {
        let query = text(&panel["targets"][0]["expr"]).replace("$__rate_interval", "5s");
        ["$topic", "$group", "$broker"].iter().fold(query, |query, variable| query.replace(variable, ".*"))
    };
    panels.map(|panel| (text(&panel["title"]), query(panel))).collect()
}

#[test]
fn there_is_a_figure_for_each_metric_of_the_reference() {
    let page = fs::read_to_string(repository().join("docs/reference/metrics.md")).unwrap();
    let names: Vec<&str> = page.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next()).collect();
    assert!(names.len() > 50, "{names:?}");
    let is_asked = |name: &str| METRICS.iter().any(|(query, _, _)| query.contains(name));
    // Only clients that push have it: `crates/frontends/console` tests what becomes of that.
    let missing: Vec<_> =
        names.into_iter().filter(|name| !is_asked(name) && *name != "tidelog_client_metric").collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn sums_over_all_brokers_count_each_topic_and_group_once() {
    let launches = vec![launch().set("broker.session.timeout.ms", 1000); 3];
    let mut cluster = Cluster::start_as(&launches).unwrap();
    let address = cluster.addresses();
    create_replicated_topic(&address, "orders", 2, 3);
    write_known_records(&address);
    let targets: Vec<String> = cluster.brokers_mut().iter_mut().map(http_address).collect();
    let prometheus = Prometheus::start(&beside(&cluster.brokers()[0]), &targets);
    let wait_for = |query: &str, value: f64| {
        prometheus.wait_for(query, &format!("{value}"), |samples| samples.len() == 1 && samples[0].1 == value);
    };
    wait_for("sum(kafka_consumergroup_lag{topic='orders'})", 15.0);
    wait_for("sum(kafka_topic_partition_current_offset{topic='orders'})", 100.0);
    wait_for("sum(kafka_topic_partitions{topic='orders'})", 2.0);
    wait_for("sum(kafka_server_brokertopicmetrics_messagesin_total{topic='orders'})", 100.0);
    wait_for("sum(kafka_cluster_partition_replicascount{topic='orders'})", 6.0);
    wait_for("count(kafka_log_log_size{topic='orders'})", 6.0);
    wait_for("sum(kafka_controller_kafkacontroller_activecontrollercount)", 1.0);
    wait_for("count(kafka_server_replicamanager_leadercount)", 3.0);
    // Dashboards that look at one broker find everything there.
    wait_for("sum(kafka_consumergroup_lag{topic='orders'} * on (instance) group_left () kafka_brokers)", 45.0);

    cluster.broker(3).kill().unwrap();
    wait_for("sum(kafka_brokers)", 2.0);
    wait_for("sum(kafka_topic_partition_under_replicated_partition{topic='orders'})", 2.0);
    wait_for("sum(kafka_cluster_partition_underminisr{topic='orders'})", 0.0);
    let producer = producer(&address, &[]);
    producer.send(BaseRecord::<(), _>::to("orders").partition(1).payload("one more")).unwrap();
    acknowledged(&producer);
    wait_for("sum(kafka_consumergroup_lag{topic='orders'})", 16.0);
}

#[test]
fn each_alert_fires_when_it_should_and_not_before() {
    Program::new("promtool").args(["test", "rules"]).arg(repository().join("tests/metrics/alerts.yaml")).run();
    let rules = fs::read_to_string(repository().join("deploy/alerts.yaml")).unwrap();
    let operations = fs::read_to_string(repository().join("docs/monitoring.md")).unwrap();
    for alert in rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
        assert!(operations.contains(&format!("| `{alert}` |")), "docs/monitoring.md does not say what to do: {alert}");
    }
}

#[test]
fn health_says_in_words_what_is_missing() {
    let launches = vec![launch().set("broker.session.timeout.ms", 1000); 2];
    let mut cluster = Cluster::start_as(&launches).unwrap();
    let http = http_address(cluster.broker(1));
    assert_eq!(get(&http, "/health/live"), (200, "alive\n".to_owned()));
    let begun = std::time::Instant::now();
    // The brokers may still copy their first entries from each other.
    while get(&http, "/health/ready") != (200, "ready\n".to_owned()) {
        assert!(begun.elapsed() < LIMIT, "{:?}", get(&http, "/health/ready"));
    }
    cluster.broker(2).kill().unwrap();
    let (status, reason) = loop {
        let answer = get(&http, "/health/ready");
        if answer.0 != 200 {
            break answer;
        }
        assert!(begun.elapsed() < LIMIT, "{answer:?}");
    };
    assert!(status == 503 && reason.starts_with("not ready\n- "), "{status} {reason}");
    assert_eq!(get(&http, "/health/live").0, 200);
}

#[test]
fn prometheus_can_store_native_histograms() {
    let mut broker = launch().start().unwrap();
    create_topic(&broker.address(), "orders", 2, &[]);
    write_known_records(&broker.address());
    let features = ["--enable-feature=native-histograms"];
    let prometheus = Prometheus::start_with(&beside(&broker), &[http_address(&mut broker)], &features);
    prometheus.wait_for("histogram_count(tidelog_journal_sync_seconds)", "above 3", |samples| samples[0].1 > 3.0);
    let median = "histogram_quantile(0.5, tidelog_request_seconds{api='Produce',phase='total'})";
    assert_within(median, &prometheus.evaluate(median), 1e-6, 10.0);
    let lag = "sum(kafka_consumergroup_lag)";
    assert_within(lag, &prometheus.evaluate(lag), 15.0, 15.0);
}

#[test]
fn both_formats_are_understood() {
    let mut broker = launch().start().unwrap();
    create_topic(&broker.address(), "orders", 2, &[]);
    write_known_records(&broker.address());
    let http = http_address(&mut broker);
    let (_, openmetrics) = get_as(&http, "/metrics", "application/openmetrics-text;version=1.0.0,*/*;q=0.1");
    assert!(openmetrics.ends_with("\n# EOF\n") && !openmetrics.contains("\n\n"), "{openmetrics}");
    let (_, text) = get(&http, "/metrics");
    // It also finds fault with names that Kafka's exporters have chosen.
    let checked = Program::new("promtool").args(["check", "metrics"]).input(text).finish();
    assert!(!checked.stderr.contains("error while") && checked.status.code() != Some(1), "{}", checked.stderr);
}
