//! Validating values.

use super::*;
use crate::{Format, Schema};

#[test]
fn encoding_validates_the_value() {
    let schema = Schema::parse(Format::Json, r#"{"properties":{"id":{"type":"integer"}}}"#, &[], true).unwrap();
    let encode = |value: &str| schema.encode(&Json::parse(value).unwrap());
    assert_eq!(encode(r#"{"id": 7}"#).unwrap(), br#"{"id":7}"#);
    assert_eq!(encode(r#"{"id": "7"}"#).unwrap_err(), "/id violates type: expected integer");
}

#[test]
fn an_error_has_the_path_and_the_keyword() {
    // Each row has a schema, a valid value, an invalid value, and the start of the error.
    for (text, valid, invalid, error) in [
        (r#"{"type":["integer","null"]}"#, "1.0", "1.5", "the value violates type: expected integer or null"),
        (r#"{"enum":[{"a":1,"b":2}]}"#, r#"{"b":2.0,"a":1}"#, "{}", r#"the value violates enum: expected {"a": 1"#),
        (r#"{"items":{"const":0}}"#, "[0]", "[0,false]", "/1 violates const: expected 0"),
        (r#"{"multipleOf":0.01}"#, "19.99", "19.999", "the value violates multipleOf: 0.01"),
        (r#"{"exclusiveMaximum":3}"#, r#""3""#, "3", "the value violates exclusiveMaximum: 3"),
        (r#"{"minimum":3,"exclusiveMinimum":true}"#, "4", "3", "the value violates exclusiveMinimum: 3"),
        (r#"{"maxLength":1}"#, r#""😀""#, r#""ab""#, "the value violates maxLength: 1"),
        (r#"{"pattern":"\\d"}"#, r#""a1""#, r#""a""#, r"the value violates pattern: expected \d"),
        (r#"{"required":["a"]}"#, "[]", "{}", "the value violates required: missing property a"),
        (r#"{"minProperties":1}"#, r#"{"a":1}"#, "{}", "the value violates minProperties: 1"),
        (r#"{"properties":{"a/b":false}}"#, "{}", r#"{"a/b":1}"#, "/a~1b violates properties"),
        (
            r#"{"patternProperties":{"^a":true},"additionalProperties":false}"#,
            r#"{"ab":1}"#,
            r#"{"b":1}"#,
            "/b violates additionalProperties",
        ),
        (r#"{"propertyNames":{"maxLength":1}}"#, r#"{"a":1}"#, r#"{"a":1,"bc":1}"#, "/bc violates propertyNames"),
        (r#"{"dependencies":{"a":["b"]}}"#, "{}", r#"{"a":1}"#, "the value violates dependencies: missing property b"),
        (r#"{"items":[true],"additionalItems":false}"#, "[1]", "[1,2]", "/1 violates additionalItems"),
        (r#"{"prefixItems":[true],"items":false}"#, "[1]", "[1,2]", "/1 violates items"),
        (r#"{"uniqueItems":true}"#, "[1,true]", "[1,1.0]", "the value violates uniqueItems"),
        (r#"{"contains":{"const":1}}"#, "[2,1]", "[2]", "the value violates contains"),
        (
            r#"{"contains":{"const":1},"minContains":0,"maxContains":1}"#,
            "[]",
            "[1,1]",
            "the value violates maxContains",
        ),
        (r#"{"oneOf":[{"minimum":1},{"maximum":2}]}"#, "3", "2", "the value violates oneOf: more than one"),
        (r#"{"anyOf":[{"const":1},{"const":2}]}"#, "2", "3", "the value violates anyOf: no alternative"),
        (r#"{"not":{"const":1}}"#, "2", "1", "the value violates not"),
        (
            r#"{"if":{"minimum":5},"then":{"const":7},"else":{"const":1}}"#,
            "1",
            "6",
            "the value violates const: expected 7",
        ),
        (
            r#"{"anyOf":[true,{"properties":{"a":{"const":1}}}],"unevaluatedProperties":false}"#,
            r#"{"a":1}"#,
            r#"{"a":2}"#,
            "/a violates unevaluatedProperties",
        ),
        (
            r#"{"allOf":[{"prefixItems":[true]}],"unevaluatedItems":false}"#,
            "[1]",
            "[1,2]",
            "/1 violates unevaluatedItems",
        ),
    ] {
        assert_eq!(validate(&schema(text), valid), Ok(()), "{text}");
        let reason = validate(&schema(text), invalid).unwrap_err();
        assert!(reason.starts_with(error), "{text}: {reason}");
    }
}

#[test]
fn the_draft_decides_whether_keywords_beside_a_reference_apply() {
    for (draft, is_valid) in [("draft-07", true), ("draft/2019-09", false)] {
        let rest = r##""$ref":"#/definitions/a","maximum":1,"definitions":{"a":true}"##;
        let schema = schema(&format!(r#"{{"$schema":"https://json-schema.org/{draft}/schema",{rest}}}"#));
        assert_eq!(validate(&schema, "2").is_ok(), is_valid, "{draft}");
    }
}

#[test]
fn a_keyword_that_cannot_be_checked_is_an_error_even_when_negated() {
    for (inner, reason) in [
        (r#"{"pattern":"^(b"}"#, "valid and simpler regular expression"),
        (r#"{"$ref":"missing.json"}"#, "nothing at $ref missing.json"),
        (r#"{"$ref":"http://json-schema.org/schema"}"#, "add a schema reference"),
        (r#"{"maxLength":"1"}"#, "maxLength must be"),
        (r##"{"$ref":"#"}"##, "endless loop"),
    ] {
        let stored = JsonSchema::parse(&format!(r#"{{"not":{inner}}}"#), &[], false).unwrap();
        let cause = validate(&stored, r#""a""#).unwrap_err();
        assert!(cause.contains("can't be checked") && cause.contains(reason), "{cause}");
    }
}

#[test]
fn shared_definitions_are_evaluated_once_and_depth_is_limited() {
    let doubling = |levels: usize| {
        let level =
            |it: usize| format!(r##""{it}":{{"allOf":[{{"$ref":"#/$defs/{0}"}},{{"$ref":"#/$defs/{0}"}}]}}"##, it + 1);
        schema(&format!(r##"{{"$ref":"#/$defs/0","$defs":{{{},"{levels}":true}}}}"##, list((0..levels).map(level))))
    };
    assert_eq!(validate(&doubling(100), "1"), Ok(()));
    assert!(validate(&doubling(2_000), "1").unwrap_err().contains("nested too deeply"));
}
