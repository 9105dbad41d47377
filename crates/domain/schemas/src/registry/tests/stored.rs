//! Schemas that another registry, or an earlier version of Tidelog, has stored.

use super::*;
use crate::record::SchemaValue;

/// Returns a registry in which these schemas are the versions of the subject `s`, with the ids 11, 12 and so on.
fn copied(format: Format, schemas: &[&str]) -> Registry {
    let mut registry = Registry::default();
    for (version, schema) in (1..).zip(schemas) {
        let (subject, schema) = ("s".to_owned(), (*schema).to_owned());
        let value =
            SchemaValue { subject, version, id: version + 10, schema_type: format, schema, ..SchemaValue::default() };
        apply(&mut registry, &[Record::schema(&value)]);
    }
    registry
}

fn apply(registry: &mut Registry, records: &[Record]) {
    for record in records {
        registry.apply(record.key.as_bytes(), record.value.as_deref().map(str::as_bytes)).unwrap();
    }
}

fn new(format: Format, schema: &str) -> NewSchema {
    NewSchema { format, schema: schema.to_owned(), ..NewSchema::default() }
}

fn record(namespace: &str, default: &str) -> String {
    let field = format!(r#"{{"name":"a","type":"double","default":{default}}}"#);
    format!(r#"{{"type":"record","name":"r","namespace":"{namespace}","fields":[{field}]}}"#)
}

#[test]
fn a_stored_schema_is_found_by_the_text_of_its_producer() {
    for (format, stored, sent) in [
        (Format::Avro, record("a", "1.0E-5"), record("a", "1.0E-5")),
        (Format::Avro, record("a", "1.0E-5"), record("a", "1e-05")),
        (Format::Avro, record("my-db", "0.1"), record("my-db", "0.10")),
        (Format::Avro, record("a", "null"), record("a", "null")),
        (Format::Json, r#"{"default":0.10}"#.to_owned(), r#"{"default": 0.10}"#.to_owned()),
    ] {
        let (registry, sent) = (copied(format, &[&stored]), new(format, &sent));
        assert_eq!(registry.find("s", &sent, false, Shown::Live).map(|it| it.id), Ok(11), "{stored}");
        let change = registry.register("s", &sent, false).unwrap();
        assert_eq!((change.answer.id, change.records.len()), (11, 0));
    }
    let invalid = new(Format::Avro, &record("my-db", "1"));
    assert!(Registry::default().register("s", &invalid, false).is_err(), "a new schema needs valid names");
}

#[test]
fn a_rounded_schema_is_found_but_does_not_share_its_id_with_a_new_one() {
    let mut registry = copied(Format::Avro, &[&record("a", "0.12345678901234568")]);
    let sent = new(Format::Avro, &record("a", "0.123456789012345678901"));
    assert_eq!(registry.find("s", &sent, false, Shown::Live).unwrap().id, 11);
    let change = registry.register("s", &sent, false).unwrap();
    apply(&mut registry, &change.records);
    assert_eq!(registry.find("s", &sent, false, Shown::Live).unwrap().id, 12);
}

#[test]
fn a_rounded_schema_does_not_lock_out_its_producer() {
    let schema = |minimum: &str| format!(r#"{{"type":"number","minimum":{minimum}}}"#);
    let registry = copied(Format::Json, &[&schema("-1.0E20")]);
    let register = |minimum: &str| registry.register("s", &new(Format::Json, &schema(minimum)), false);
    let change = register("-99999999999999999999.99").unwrap();
    assert_eq!((change.answer.id, change.records.len()), (11, 0));
    assert_eq!(register("-9.9E19").unwrap_err().code, 40901);
}

#[test]
fn a_long_chain_of_references_is_not_a_cycle() {
    let mut registry = Registry::default();
    let mut store = |number: i32, next: Option<i32>| {
        let reference = |next: i32| Reference { name: next.to_string(), subject: next.to_string(), version: 1 };
        let (subject, references) = (number.to_string(), next.map(reference).into_iter().collect());
        let value = SchemaValue {
            subject,
            version: 1,
            id: number,
            references,
            schema: "\"int\"".into(),
            ..SchemaValue::default()
        };
        apply(&mut registry, &[Record::schema(&value)]);
    };
    (1..=1001).for_each(|number| store(number, Some(number + 1)));
    store(1002, None);
    store(2000, Some(2000));
    let parse = |id| registry.parsed(registry.by_id(id, "").unwrap()).map(|_| ()).map_err(|it| it.message);
    assert_eq!(parse(2), Ok(()));
    assert!(parse(1).unwrap_err().contains("too many"));
    assert!(parse(2000).unwrap_err().contains("cycle"));
}

#[test]
fn a_stored_schema_that_exceeds_a_parser_limit_is_still_served() {
    let text = format!("package a{}; message M {{}}", ".a".repeat(64));
    let registry = copied(Format::Protobuf, &[&text]);
    assert_eq!(registry.by_id(11, "").unwrap().schema, text);
    assert_eq!(registry.find("s", &new(Format::Protobuf, &text), false, Shown::Live).unwrap().id, 11);
}
