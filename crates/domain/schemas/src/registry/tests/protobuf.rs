//! Protobuf schemas that Confluent's registry accepts, or treats as equal.

use super::*;
use crate::schema::Schema;

fn proto(schema: &str) -> NewSchema {
    NewSchema { format: Format::Protobuf, ..avro(schema) }
}

/// Parses a schema, and checks that its normalized text and its descriptor mean the same.
#[track_caller]
fn parse(text: &str) -> Schema {
    let parse = |text: &str| Schema::parse(Format::Protobuf, text, &[], true).unwrap();
    let schema = parse(text);
    for form in [schema.normalized(), schema.in_form("serialized")] {
        assert_eq!(parse(&form).normalized(), schema.normalized());
    }
    schema
}

#[test]
fn a_package_does_not_hide_imported_names() {
    for package in ["io.confluent.shop", "io.confluent", "com.google.confluent.type"] {
        let text = format!(
            r#"syntax = "proto3"; package {package};
            import "confluent/meta.proto"; import "confluent/type/decimal.proto"; import "google/protobuf/timestamp.proto";
            option (confluent.file_meta).doc = "file";
            message M {{
              option (confluent.message_meta) = {{ doc: "message" }};
              confluent.type.Decimal price = 1 [(confluent.field_meta) = {{ tags: ["PII"] }}];
              map<string, google.protobuf.Timestamp> times = 2;
              enum E {{ option (confluent.enum_meta).doc = "enum"; A = 0 [(confluent.enum_value_meta).doc = "a"]; }}
            }}"#
        );
        let normalized = parse(&text).normalized();
        let field = r#".confluent.type.Decimal price = 1 [(confluent.field_meta) = { tags: ["PII"] }];"#;
        assert!(normalized.contains(field), "{normalized}");
        let reason = Schema::parse(Format::Protobuf, &text.replace("Timestamp>", "Nothing>"), &[], true).unwrap_err();
        assert!(reason.contains("Nothing"), "{reason}");
    }
}

#[test]
fn proto2_fields_may_have_the_same_default_json_name() {
    let fields = "optional int32 a_b = 1; optional int32 aB = 2;";
    let schema = parse(&format!(r#"syntax = "proto2"; message M {{ {fields} message Inner {{ {fields} }} }}"#));
    let value = Json::parse(r#"{"a_b":1,"aB":2}"#).unwrap();
    assert_eq!(schema.encode(&value).unwrap(), [0, 8, 1, 16, 2]);
    assert_eq!(schema.decode(&[0, 8, 1, 16, 2]).unwrap(), value);
}

#[test]
fn a_normalized_schema_does_not_depend_on_the_order_of_declarations() {
    let mut registry = Written::default();
    for name in ["a", "b"] {
        registry.submit(name, &proto(&format!(r#"syntax = "proto3"; package {name}; message M {{}}"#))).unwrap();
    }
    let schema = |names: [&str; 2], numbers: [i32; 2]| {
        let imports = names.map(|name| format!(r#"import "{name}.proto";"#)).concat();
        let reserved = numbers.map(|number| format!(r#"reserved {number}; reserved "r{number}";"#)).concat();
        let values = numbers.map(|number| format!("V{number} = {number};")).concat();
        let text = format!(r#"syntax = "proto3"; {imports} message M {{ {reserved} }} enum E {{ V0 = 0; {values} }}"#);
        let reference = |name: &str| Reference { name: format!("{name}.proto"), subject: name.to_owned(), version: 1 };
        NewSchema { references: names.map(reference).to_vec(), ..proto(&text) }
    };
    let (one, other) = (schema(["b", "a"], [2, 1]), schema(["a", "b"], [1, 2]));
    let mut register = |subject, new, normalize| {
        let change = registry.state.register(subject, new, normalize);
        registry.write(change).map(|it| (it.id, it.version)).unwrap()
    };
    assert_eq!(register("s", &one, true), (3, 1));
    assert_eq!(register("s", &other, true), (3, 1));
    assert_eq!(register("t", &other, true), (3, 1));
    assert_eq!(register("u", &one, false), (4, 1));
    assert_eq!(register("u", &other, true), (4, 1));
    assert_eq!(register("u", &other, false), (5, 2));
}

#[test]
fn confluents_options_need_no_import() {
    for package in ["shop", "io.confluent.shop"] {
        let field = r#"int32 t = 1 [(confluent.field_meta) = { params: [{ key: "connect.type", value: "int16" }] }];"#;
        let schema = parse(&format!(r#"syntax = "proto3"; package {package}; message M {{ {field} }}"#));
        assert!(schema.normalized().contains("int16"));
    }
}

#[test]
fn repeated_options_and_aliases_survive_normalization() {
    let text = r#"syntax = "proto3"; import "google/protobuf/descriptor.proto";
        extend google.protobuf.FieldOptions { repeated int32 n = 50000; }
        enum E { option allow_alias = true; ZERO = 0; ALSO_ZERO = 0; }
        message M { string s = 1 [(n) = 1, (n) = 2]; }"#;
    let schema = parse(text);
    assert!(schema.normalized().contains("[(n) = 1, (n) = 2]"), "{}", schema.normalized());
    assert!(schema.legacy_text().unwrap().contains("[(n) = [1, 2]]"));
}
