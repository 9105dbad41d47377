//! Finding stored schemas, and what a new version inherits.

use super::*;

fn json(schema: &str) -> NewSchema {
    NewSchema { format: Format::Json, ..avro(schema) }
}

fn with_properties(properties: &str, new: NewSchema) -> NewSchema {
    NewSchema { metadata: Some(Json::parse(&format!(r#"{{"properties":{properties}}}"#)).unwrap()), ..new }
}

/// Returns a registry in which another registry has stored a schema as version 1 of `s`, with the id 7.
fn migrated(NewSchema { format, schema, .. }: NewSchema) -> Written {
    let value =
        SchemaValue { subject: "s".into(), version: 1, id: 7, schema_type: format, schema, ..Default::default() };
    let mut registry = Written::default();
    registry.write(Ok(Change { records: vec![Record::schema(&value)], answer: () })).unwrap();
    registry
}

#[test]
fn a_stored_schema_is_found_even_if_it_would_be_rejected_as_a_new_one() {
    let bad_default = record(&["a"]).replace(r#""int""#, r#""int","default":"x""#);
    for new in [json(r#"{"properties":{"a":"string"},"required":true}"#), avro(&bad_default)] {
        let mut registry = migrated(new.clone());
        let sent = NewSchema { schema: new.schema.replace(',', ", "), ..new };
        assert_eq!(registry.state.find("s", &sent, false, Shown::Live).unwrap().id, 7);
        assert_eq!(registry.submit("s", &sent), Ok((7, 1)));
        assert_eq!(registry.state.check("s", Some(Selector::Latest), &sent, false), Ok(crate::Verdict::Compatible));
        assert_eq!(code(registry.submit("t", &sent)), 42201);
    }
    assert_eq!(migrated(avro("unparsable")).register("s", "unparsable"), Ok((7, 1)));
}

#[test]
fn a_stored_schema_is_found_however_its_numbers_are_spelled() {
    assert_eq!(migrated(json(r#"{"maximum":1.0E-5}"#)).submit("s", &json(r#"{"maximum":0.00001}"#)), Ok((7, 1)));
    let mut registry = migrated(json(r#"{"maximum":0.1}"#));
    let precise = json(r#"{"maximum":0.100000000000000000001}"#);
    assert_eq!(registry.state.find("s", &precise, false, Shown::Live).unwrap().id, 7, "it may have been rounded");
    assert_eq!(registry.submit("s", &precise), Ok((8, 2)));
    assert_eq!(registry.state.find("s", &precise, false, Shown::Live).unwrap().id, 8);
}

#[test]
fn a_new_version_inherits_omitted_metadata_rules_and_schema() {
    let mut registry = Written::default();
    let rule_set = Some(Json::parse(r#"{"domainRules":[{"name":"encrypt"}]}"#).unwrap());
    let first = with_properties(r#"{"owner":"a"}"#, NewSchema { rule_set, ..avro(r#""int""#) });
    registry.submit("s", &first).unwrap();
    assert_eq!(registry.register("s", r#""long""#), Ok((2, 2)));
    assert_eq!(registry.register("s", r#""long""#), Ok((2, 2)));
    let second = registry.state.by_id(2, "").unwrap();
    assert_eq!((&second.metadata, &second.rule_set), (&first.metadata, &first.rule_set));
    assert_eq!(registry.submit("s", &with_properties(r#"{"owner":"b"}"#, avro(""))), Ok((3, 3)));
    let third = registry.state.by_id(3, "").unwrap();
    assert_eq!((third.schema.as_str(), &third.rule_set), (r#""long""#, &first.rule_set));
    assert_eq!(code(registry.register("t", "")), 42201);
}

#[test]
fn a_lookup_prefers_equal_metadata_in_any_order() {
    let mut registry = Written::default();
    registry.register("s", r#""int""#).unwrap();
    assert_eq!(registry.submit("s", &with_properties(r#"{"a":"1","b":"2"}"#, avro(r#""int""#))), Ok((2, 2)));
    assert_eq!(registry.submit("s", &with_properties(r#"{"b":"2","a":"1"},"tags":{}"#, avro(r#""int""#))), Ok((2, 2)));
    assert_eq!(registry.register("s", r#""int""#), Ok((1, 1)));
}

#[test]
fn the_latest_version_with_given_properties_is_found() {
    let mut registry = Written::default();
    for (major, schema) in [(1, r#""int""#), (1, r#""long""#), (2, r#""double""#)] {
        registry.submit("s", &with_properties(&format!(r#"{{"major":"{major}","team":"a"}}"#), avro(schema))).unwrap();
    }
    let latest =
        |subject, properties| registry.state.latest_with(subject, properties, Shown::Live).map(|it| it.version);
    assert_eq!(latest("s", &[("team", "a"), ("major", "1")]), Ok(2));
    assert_eq!(code(latest("s", &[("major", "3")])), 40403);
    assert_eq!(code(latest("t", &[])), 40401);
}

#[test]
fn a_requested_version_number_is_recorded_in_the_metadata() {
    let mut registry = Written::default();
    let numbered = |version| NewSchema { version: Some(version), ..avro(r#""int""#) };
    registry.register("s", r#""int""#).unwrap();
    assert_eq!(registry.submit("s", &numbered(2)), Ok((2, 2)));
    assert_eq!(registry.submit("s", &numbered(-1)), Ok((2, 2)));
    assert_eq!(registry.register("s", r#""long""#), Ok((3, 3)));
    let metadata = registry.state.by_id(3, "").unwrap().metadata.as_ref().unwrap();
    assert_eq!(metadata.to_string(), r#"{"properties":{"confluent:version":"3"}}"#);
    for version in [1, 2] {
        let new = with_properties(&format!(r#"{{"confluent:version":"{version}"}}"#), avro(r#""int""#));
        assert_eq!(registry.state.find("s", &new, false, Shown::Live).unwrap().version, version);
    }
    assert_eq!(registry.submit("s", &NewSchema { force: true, ..numbered(-1) }), Ok((4, 4)));
}

#[test]
fn a_new_reference_is_pinned_to_a_version_that_is_not_deleted() {
    let mut registry = Written::default();
    let user = |version| NewSchema {
        references: vec![Reference { name: "r".into(), subject: "base".into(), version }],
        ..avro(r#"{"type":"array","items":"r"}"#)
    };
    registry.register("base", &record(&[])).unwrap();
    assert_eq!(registry.submit("user", &user(-1)), Ok((2, 1)));
    assert_eq!(registry.submit("user", &user(1)), Ok((2, 1)));
    assert_eq!(code(registry.delete("base", false)), 42206);
    registry.delete("user", false).unwrap();
    registry.delete("base", false).unwrap();
    let reason = registry.submit("user", &user(1)).unwrap_err();
    assert!(reason.code == 42201 && reason.message.contains("which is deleted"), "{reason}");
    assert_eq!(registry.state.find("user", &user(1), false, Shown::All).unwrap().id, 2);
}
