//! The layers, and the allowed dependencies of each crate. The table in `docs/architecture/README.md` is the rule. To
//! allow another dependency, change it there, and give the reason.

use std::collections::{BTreeMap, BTreeSet};

use crate::assert_no_offences;
use crate::workspace::{code, crates, dependencies, text};

const PAGE: &str = "docs/architecture/README.md";

/// The folders of `crates/`, from the bottom to the top. A crate may depend on its own layer and on those below.
const LAYERS: &[&str] = &[
    "patches",
    "base",
    "storage",
    "domain",
    "cluster",
    "clients",
    "services",
    "frontends",
    "cli",
    "broker",
    "tidelog",
    "history",
    "testkit",
];

/// The limit for the lines of a crate, without its tests. A larger crate has more than one job.
const MAX_LINES: usize = 12_000;

/// Reads the table: each crate, and the crates that it may depend on.
fn table() -> BTreeMap<String, BTreeSet<String>> {
    let page = text(PAGE);
    let rows = page.lines().skip_while(|line| !line.starts_with("| crate |")).skip(2);
    let rows = rows.take_while(|line| line.starts_with('|')).map(|row| row.split('|').collect::<Vec<_>>());
    let row = |cells: Vec<&str>| {
        let path = in_backticks(cells[1]).pop_first().expect("a row begins with its crate");
        let mut allowed = if cells[2].trim() == "everything" { names() } else { in_backticks(cells[2]) };
        if cells[2].contains("lower layers") {
            let own = height(path.split('/').next().unwrap_or_default());
            allowed.extend(crates().into_iter().filter(|other| height(&other.layer) < own).map(|other| other.name));
        }
        (path.rsplit('/').next().unwrap_or_default().to_owned(), allowed)
    };
    rows.map(row).collect()
}

fn height(layer: &str) -> usize {
    LAYERS
        .iter()
        .position(|known| *known == layer)
        .unwrap_or_else(|| panic!("{layer} is none of the layers {LAYERS:?}"))
}

fn in_backticks(cell: &str) -> BTreeSet<String> {
    cell.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

fn names() -> BTreeSet<String> {
    crates().into_iter().map(|one| one.name).collect()
}

#[test]
fn every_crate_has_its_row_in_the_table() {
    let rows: BTreeSet<String> = table().into_keys().collect();
    assert_eq!(rows, names(), "the table of {PAGE} (left) is to name each crate in crates/ (right)");
}

#[test]
fn a_crate_depends_only_on_those_that_the_table_allows() {
    let (table, names) = (table(), names());
    let mut offences = Vec::new();
    for one in crates() {
        for dependency in dependencies(&one).intersection(&names) {
            if !table.get(&one.name).is_some_and(|allowed| allowed.contains(dependency)) {
                offences.push(format!("{}/Cargo.toml: {} depends on {dependency}", one.path, one.name));
            }
        }
    }
    assert_no_offences("an arrow that the table of docs/architecture/README.md does not have:", offences);
}

#[test]
fn a_crate_depends_on_no_higher_layer() {
    let all = crates();
    let mut offences = Vec::new();
    for one in &all {
        let named = dependencies(one);
        let higher =
            all.iter().filter(|other| named.contains(&other.name) && height(&other.layer) > height(&one.layer));
        offences.extend(higher.map(|other| format!("{} depends on {}", one.path, other.path)));
    }
    assert_no_offences("move the shared code down, or pass it in from above:", offences);
}

#[test]
fn services_know_no_protocol_and_front_ends_cannot_write_past_them() {
    // Each row has a layer, the crates that it must not depend on, and the reason.
    const FORBIDDEN: &[(&str, &[&str], &str)] = &[
        ("services", &["wire"], "a service has no protocol's messages"),
        ("frontends", &["shard", "raft", "journal"], "only a service proposes entries, after its checks"),
    ];
    let mut offences = Vec::new();
    for one in crates() {
        let named = dependencies(&one);
        for (_, forbidden, reason) in FORBIDDEN.iter().filter(|(layer, _, _)| *layer == one.layer) {
            let found = forbidden.iter().filter(|name| named.contains(**name));
            offences.extend(found.map(|name| format!("{} depends on {name}, but {reason}", one.path)));
        }
    }
    assert_no_offences("a dependency that skips a layer:", offences);
}

#[test]
fn no_crate_is_longer_than_12000_lines() {
    let lines = code();
    let too_long = crates().into_iter().filter_map(|one| {
        let count = lines.iter().filter(|line| line.path.starts_with(&format!("{}/", one.path))).count();
        (count > MAX_LINES).then(|| format!("{}: {count} lines", one.path))
    });
    assert_no_offences("split the crate by its jobs:", too_long.collect());
}

#[test]
fn the_dependencies_have_no_cycle() {
    let mut left = table();
    left.remove("testkit");
    while let Some(bottom) = left.iter().find(|(_, knows)| knows.iter().all(|known| !left.contains_key(known))) {
        let bottom = bottom.0.clone();
        left.remove(&bottom);
    }
    let circle: Vec<&String> = left.keys().collect();
    assert!(circle.is_empty(), "the table of {PAGE} goes in a circle among {circle:?}");
}

#[test]
fn libraries_are_used_only_by_the_crates_that_may() {
    // Each row has a library, the crates that may depend on it, and the reason.
    const ONLY: &[(&str, &[&str], &str)] = &[
        ("openraft", &["raft"], "consensus has one face, `raft::Group`"),
        ("openraft-rt-tokio", &["raft"], "consensus has one face, `raft::Group`"),
        ("kafka-protocol", &["wire", "client"], "below the broker nobody knows Kafka's messages"),
        ("memmap2", &["os", "disk"], "a map is `unsafe`, and stands in one module"),
        ("libc", &["os"], "`unsafe` stands in one module"),
        (
            "rustix",
            &["os", "disk", "node", "access", "container", "httpd", "cli", "tidelog", "testkit"],
            "files are behind `disk`; sockets, host name, signals are not",
        ),
        (
            "tokio",
            &[
                "model",
                "amqp",
                "sqs",
                "redis",
                "push-queue", // only for channels
                "bucket",
                "peer",
                "journal",
                "raft",
                "shard",
                "controller",
                "node",
                "access",
                "backup-sync",
                "transactions",
                "groups",
                "partitions",
                "queues",
                "queue-session",
                "maintenance",
                "health",
                "stateful-set",
                "metrics",
                "broker-core",
                "kafka",
                "http-common",
                "http-records",
                "schema-registry",
                "admin",
                "console",
                "httpd",
                "mirror",
                "client",
                "cli",
                "tidelog",
                "testkit",
            ],
            "what computes or blocks on files is not asynchronous",
        ),
        ("hyper", &["httpd", "sqs", "access", "bucket", "cli"], "two crates serve HTTP; the others are clients"),
        (
            "axum",
            &["console", "http-common", "http-records", "schema-registry", "httpd", "tidelog"],
            "only front ends serve HTTP",
        ),
        ("clap", &["cli", "tidelog", "testkit"], "only programs have a command line"),
        ("tracing-subscriber", &["tidelog", "testkit"], "only programs decide where logs go"),
        ("testkit", &[], "nothing but tests depends on testkit"),
    ];
    let mut offences = Vec::new();
    for one in crates() {
        let named = dependencies(&one);
        for (library, allowed, reason) in ONLY.iter().filter(|(library, _, _)| named.contains(*library)) {
            if !allowed.contains(&&*one.name) {
                offences.push(format!("{}/Cargo.toml: {} depends on {library}, but {reason}", one.path, one.name));
            }
        }
    }
    assert_no_offences("a dependency out of its place:", offences);
}
