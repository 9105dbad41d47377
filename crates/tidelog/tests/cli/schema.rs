//! `tidelog schema`, and records that were written with a schema.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::Instant;

use serde_json::json;
use testkit::process::{Broker, Cluster};

use crate::support::{LIMIT, TIDELOG, fail, failure, json, produce, run, start_broker, write};

fn file(folder: &Path, name: &str, text: &str) -> String {
    let path = folder.join(name);
    std::fs::write(&path, text).unwrap();
    path.display().to_string()
}

const ORDER: &str = r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]}"#;

#[test]
fn values_with_a_schema_are_written_and_printed_as_json() {
    let (broker, folder) = (start_broker(), tempfile::tempdir().unwrap());
    let at = &broker.address();
    let order = file(folder.path(), "order.avsc", ORDER);
    assert_eq!(run(at, &["schema", "register", "orders-value", &order]), "orders-value version 1 has the id 1\n");
    produce(at, &["orders", "--schema", "orders-value"], "{\"id\": 7}\n").success().unwrap();
    let all = ["consume", "orders", "--from-beginning", "--no-follow"];
    assert_eq!(run(at, &all), "{\"id\":7}\n");
    assert_eq!(run(at, &[&all[..], &["-f", "%s\\n"]].concat()), "{\"id\":7}\n");
    assert!(
        run(at, &[&all[..], &["-o", "json"]].concat()).contains(r#""value":"\u0000\u0000\u0000\u0000\u0001\u000e""#)
    );
    assert!(run(at, &[&all[..], &["-o", "json", "--decode", "always"]].concat()).contains(r#""value":"{\"id\":7}""#));
    let reason = failure(produce(at, &["orders", "--schema", "orders-value"], "{\"id\": \"x\"}\n"));
    assert!(reason.starts_with("line 1 does not match the schema: id must be int"), "{reason}");
    write(at, "plain", "\0text\n");
    assert_eq!(run(at, &["consume", "plain", "-b", "--no-follow"]), "\0text\n");
}

#[test]
fn any_message_type_of_a_protobuf_schema_can_be_written() {
    let (broker, folder) = (start_broker(), tempfile::tempdir().unwrap());
    let at = &broker.address();
    let text = r#"syntax = "proto3"; package shop; message Id { int32 id = 1; } message Order { message Item { string sku = 1; } }"#;
    run(at, &["schema", "register", "orders-value", &file(folder.path(), "order.proto", text)]);
    let write = |name, line| produce(at, &["orders", "--schema", "orders-value", "--message-type", name], line);
    write("shop.Order.Item", "{\"sku\": \"a\"}\n").success().unwrap();
    write("Id", "{\"id\": 7}\n").success().unwrap();
    let all = ["consume", "orders", "--from-beginning", "--no-follow"];
    assert_eq!(run(at, &all), "{\"sku\":\"a\"}\n{\"id\":7}\n");
    let stored = run(at, &[&all[..], &["-o", "json"]].concat());
    assert!(
        stored.contains(r"\u0001\u0004\u0002\u0000\n\u0001a") && stored.contains(r"\u0001\u0000\b\u0007"),
        "{stored}"
    );
    assert!(failure(write("Item", "{}\n")).contains("one of shop.Id, shop.Order, shop.Order.Item;"));
}

#[test]
fn schemas_are_listed_checked_and_deleted() {
    let (broker, folder) = (start_broker(), tempfile::tempdir().unwrap());
    let at = &broker.address();
    let order = file(folder.path(), "order.avsc", ORDER);
    let wider = file(folder.path(), "wider.avsc", &ORDER.replace("}]", r#"},{"name":"item","type":"string"}]"#));
    let proto = file(folder.path(), "other.proto", "syntax = \"proto3\";\nmessage Other {}\n");
    run(at, &["schema", "register", "orders-value", &order]);
    run(at, &["schema", "register", "other", &proto]);
    let reason = fail(at, &["schema", "check", "orders-value", &wider]);
    assert!(reason.contains("'item' in the new schema has no default"), "{reason}");
    run(at, &["schema", "check", "orders-value", &order]);
    let listed = json(at, &["schema", "list"]);
    let first =
        json!({ "subject": "orders-value", "versions": [1], "type": "avro", "id": 1, "compatibility": "backward" });
    assert_eq!((&listed[0], &listed[1]["type"]), (&first, &"protobuf".into()));
    assert_eq!(run(at, &["schema", "show", "orders-value"]), format!("{ORDER}\n"));
    assert!(run(at, &["schema", "show", "--id", "2"]).contains("message Other {}"));
    assert_eq!(run(at, &["schema", "delete", "orders-value"]), "deleted version 1 of orders-value\n");
    assert_eq!(run(at, &["schema", "show", "--id", "1"]), format!("{ORDER}\n"));
    assert!(fail(at, &["schema", "show", "orders-value"]).contains("not found"));
    run(at, &["schema", "delete", "orders-value", "--permanent"]);
    assert_eq!(fail(at, &["schema", "show", "--id", "1"]), "no schema has the id 1");
}

#[test]
fn no_id_stands_for_two_schemas_when_a_broker_dies() {
    const WORKERS: usize = 4;
    const SCHEMAS: usize = 8;
    let mut cluster = Cluster::start_as(&vec![Broker::launch().binary(Path::new(TIDELOG)); 3]).unwrap();
    let (at, folder) = (cluster.addresses(), tempfile::tempdir().unwrap());
    let register = |number: usize| {
        let schema = format!(r#"{{"type":"fixed","name":"f","size":{number}}}"#);
        run(
            &at,
            &["schema", "register", &format!("s{number}"), &file(folder.path(), &format!("{number}.avsc"), &schema)],
        );
    };
    register(WORKERS * SCHEMAS);
    let leader = json(&at, &["topic", "describe", "_schemas"])["partitions"][0]["leader"].as_u64().unwrap();
    thread::scope(|scope| {
        let (done, progress) = mpsc::channel();
        for worker in 0..WORKERS {
            let (register, done) = (&register, done.clone());
            scope.spawn(move || {
                for number in 0..SCHEMAS {
                    register(worker * SCHEMAS + number);
                    done.send(()).ok();
                }
            });
        }
        progress.iter().take(WORKERS).for_each(drop);
        cluster.broker(usize::try_from(leader).unwrap()).kill().unwrap();
    });
    let listed = json(&at, &["schema", "list"]);
    let ids: BTreeSet<i64> = listed.as_array().unwrap().iter().map(|it| it["id"].as_i64().unwrap()).collect();
    assert_eq!(ids, (1..=1 + (WORKERS * SCHEMAS) as i64).collect());
}

#[test]
fn every_broker_rejects_a_permanently_deleted_schema() {
    let cluster = Cluster::start_as(&vec![Broker::launch().binary(Path::new(TIDELOG)); 3]).unwrap();
    let (at, folder) = (&cluster.addresses(), tempfile::tempdir().unwrap());
    run(at, &["schema", "register", "s", &file(folder.path(), "s.avsc", "\"string\"")]);
    run(at, &["topic", "create", "t", "--partitions", "6", "--set", "confluent.value.schema.validation=true"]);
    let partitions = ["0", "1", "2", "3", "4", "5"];
    let send = |partition| produce(at, &["t", "--partition", partition], "\0\0\0\0\x01\x02x\n");
    for partition in partitions {
        send(partition).success().unwrap();
    }
    run(at, &["schema", "delete", "s"]);
    run(at, &["schema", "delete", "s", "--permanent"]);
    let deadline = Instant::now() + LIMIT;
    for partition in partitions {
        while !send(partition).stderr.contains("not in the registry") {
            assert!(Instant::now() < deadline, "partition {partition} still accepts the schema");
        }
    }
}
