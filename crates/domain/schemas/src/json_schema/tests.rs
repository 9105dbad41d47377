use super::*;

mod properties;
mod references;
mod validation;

fn parse(text: &str, references: &[(&str, &str)]) -> Result<JsonSchema, String> {
    JsonSchema::parse(text, references, true)
}

fn validate(schema: &JsonSchema, value: &str) -> Result<(), String> {
    schema.validate(&Json::parse(value).unwrap())
}

fn list(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(",")
}

fn schema(text: &str) -> JsonSchema {
    parse(text, &[]).unwrap_or_else(|err| panic!("{text}: {err}"))
}

/// Returns the kinds of the incompatibilities that may make `new` reject values that `old` accepts.
fn unreadable(new: &str, old: &str) -> Vec<&'static str> {
    schema(new).unreadable(&schema(old)).into_iter().map(|it| it.kind).collect()
}

#[test]
fn a_schema_that_accepts_more_can_follow() {
    const NONE: &[&str] = &[];
    let closed =
        |properties: &str| format!(r#"{{"type":"object","additionalProperties":false,"properties":{{{properties}}}}}"#);
    let open = |properties: &str| format!(r#"{{"type":"object","properties":{{{properties}}}}}"#);
    let a = r#""a":{"type":"string"}"#;
    let b = r#""a":{"type":"string"},"b":{"type":"integer"}"#;
    for (new, old, expected) in [
        (closed(b), closed(a), NONE),
        (closed(a), closed(b), &["PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"]),
        (open(a), open(b), NONE),
        (open(b), open(a), &["OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"]),
        (open(a), closed(a), NONE),
        (closed(a), open(a), &["ADDITIONAL_PROPERTIES_REMOVED"]),
        (open(&b.replace("integer", "number")), open(b), NONE),
        (open(b), open(&b.replace("integer", "number")), &["TYPE_NARROWED"]),
        (
            closed(a).replace("{\"type\":\"object\"", "{\"type\":\"object\",\"required\":[\"a\"]"),
            closed(a),
            &["REQUIRED_ATTRIBUTE_ADDED"],
        ),
        (r#"{"type":["string","null"]}"#.into(), r#"{"type":"string"}"#.into(), NONE),
        (r#"{"type":"string"}"#.into(), r#"{"type":["string","null"]}"#.into(), &["TYPE_CHANGED"]),
        (r#"{"enum":["a","b"]}"#.into(), r#"{"enum":["a"]}"#.into(), NONE),
        (r#"{"enum":["a"]}"#.into(), r#"{"enum":["a","b"]}"#.into(), &["ENUM_ARRAY_NARROWED"]),
        (r#"{"type":"string"}"#.into(), r#"{"type":"string","enum":["a"]}"#.into(), NONE),
        (r#"{"type":"string","maxLength":5}"#.into(), r#"{"type":"string"}"#.into(), &["MAX_LENGTH_ADDED"]),
        (r#"{"type":"number","minimum":5}"#.into(), r#"{"type":"number","minimum":3}"#.into(), &["MINIMUM_INCREASED"]),
        (
            r#"{"type":"array","items":{"type":"number"}}"#.into(),
            r#"{"type":"array","items":{"type":"integer"}}"#.into(),
            NONE,
        ),
        (r#"{"type":"array","items":{"type":"string"}}"#.into(), r#"{"type":"array"}"#.into(), &["SCHEMA_ADDED"]),
        ("true".into(), "{\"type\":\"string\"}".into(), NONE),
        ("{\"type\":\"string\"}".into(), "{}".into(), &["TYPE_CHANGED"]),
    ] {
        assert_eq!(unreadable(&new, &old), expected, "{new} after {old}");
    }
}

#[test]
fn references_lead_to_definitions_and_to_other_schemas() {
    let text = |kind: &str| {
        format!(r##"{{"properties":{{"a":{{"$ref":"#/definitions/x"}}}},"definitions":{{"x":{{"type":"{kind}"}}}}}}"##)
    };
    assert_eq!(unreadable(&text("string"), &text("string")), [""; 0]);
    assert_eq!(unreadable(&text("string"), &text("integer")), ["TYPE_CHANGED"]);
    let other = r#"{"$id":"http://example.com/other.json","type":"string"}"#;
    for name in ["other.json", "http://example.com/other.json"] {
        let user = format!(r#"{{"$id":"http://example.com/user.json","properties":{{"a":{{"$ref":"{name}"}}}}}}"#);
        assert!(parse(&user, &[("other.json", other)]).is_ok(), "{name}");
        assert!(parse(&user, &[]).unwrap_err().contains(name));
    }
}

#[test]
fn a_schema_may_contain_itself() {
    let list =
        |kind: &str| format!(r##"{{"type":"object","properties":{{"v":{{"type":"{kind}"}},"next":{{"$ref":"#"}}}}}}"##);
    assert_eq!(unreadable(&list("number"), &list("integer")), [""; 0]);
    assert_eq!(unreadable(&list("integer"), &list("number")), ["TYPE_NARROWED"]);
    let circle = r##"{"$ref":"#/definitions/a","definitions":{"a":{"$ref":"#/definitions/a"}}}"##;
    let stored = JsonSchema::parse(circle, &[], false).unwrap();
    assert_eq!(stored.unreadable(&stored), []);
}

#[test]
fn what_nobody_could_validate_is_rejected() {
    for (text, fault) in [
        ("7", "an object, true or false"),
        (r#"{"type":"text"}"#, "no type text; there are array"),
        (r##"{"items":{"$ref":"#/nowhere"}}"##, "nothing at $ref #/nowhere"),
    ] {
        let reason = parse(text, &[]).unwrap_err();
        assert!(reason.contains(fault), "{text}: {reason}");
    }
    assert!(parse(r#"{"properties":{"type":{"type":"string"}},"enum":[{"type":"x"}]}"#, &[]).is_ok());
}

#[test]
fn large_alternatives_end_in_time() {
    let many = |from: usize| {
        let all: Vec<String> = (from..from + 2_000).map(|it| format!(r#"{{"const":{it}}}"#)).collect();
        format!(r#"{{"oneOf":[{}]}}"#, all.join(","))
    };
    assert!(!unreadable(&many(0), &many(5_000)).is_empty());
}

#[test]
fn malformed_keywords_are_rejected_only_in_new_schemas() {
    for (text, fault) in [
        (r#"{"properties":{"a":"string"}}"#, "at #/properties/a, a schema must be an object, true or false"),
        (r#"{"properties":{"a":{"required":true}}}"#, "at #/properties/a, required must be an array of property names"),
        (r#"{"properties":[]}"#, "properties must be an object of schemas"),
        (r#"{"type":["string","text"]}"#, "no type text"),
        (r#"{"type":{"type":"string"}}"#, "type must be the name of a type"),
        (r#"{"required":[1]}"#, "required must be"),
        (r#"{"enum":"a"}"#, "enum must be an array"),
        (r#"{"oneOf":{}}"#, "oneOf must be an array of schemas"),
        (r#"{"items":"string"}"#, "at #/items"),
        (r#"{"additionalProperties":"false"}"#, "at #/additionalProperties"),
        (r#"{"minimum":"1"}"#, "minimum must be a number"),
        (r#"{"maxLength":-1}"#, "non-negative integer"),
        (r#"{"multipleOf":0}"#, "greater than 0"),
        (r#"{"$ref":7}"#, "$ref must be a string"),
        (r#"{"dependencies":{"a":[1]}}"#, "at #/dependencies/a"),
        (r#"{"$defs":{"unused":{"pattern":1}}}"#, "at #/$defs/unused, pattern must be a string"),
        (r#"{"$schema":"http://json-schema.org/draft-07/schema#","exclusiveMinimum":true}"#, "must be a number"),
        (r#"{"$schema":"https://json-schema.org/draft/2020-12/schema","items":[true]}"#, "prefixItems"),
    ] {
        let reason = parse(text, &[]).unwrap_err();
        assert!(reason.contains(fault), "{text}: {reason}");
        let stored = JsonSchema::parse(text, &[], false).unwrap();
        assert_eq!(stored.unreadable(&stored), [], "{text}");
    }
}

#[test]
fn unknown_keywords_may_contain_anything() {
    schema(r#"{"example":{"type":"order"},"x-links":[{"$ref":"elsewhere.json","required":true}]}"#);
}

#[test]
fn annotations_and_unchanged_parts_are_compatible() {
    for part in [
        r#""type":["string","null"],"enum":["new",null]"#,
        r#""type":["object","string"],"anyOf":[{"required":["a"]},{"minLength":1}]"#,
        r#""type":"object","oneOf":[{"required":["a"]},{"required":["b"]}],"if":{"required":["a"]},"then":false"#,
        r#""allOf":[{"minimum":1},{"oneOf":[{"type":"number"},{"type":"null"}]}],"not":{"const":3}"#,
    ] {
        let (plain, described) = (format!("{{{part}}}"), format!(r#"{{{part},"description":"text"}}"#));
        assert_eq!(unreadable(&described, &plain), [""; 0], "{part}");
        let bounded = format!(r#"{{{part},"anyOf":[{{"required":["a"]}},{{"minLength":1}}],"const":null}}"#);
        assert_eq!(unreadable(&plain, &bounded), [""; 0], "{part}");
    }
}

#[test]
fn every_keyword_that_rejects_old_values_is_incompatible() {
    // Each row has the old schema, the new schema, and a value that only the old one accepts.
    for (old, new, value) in [
        (r#"{"type":"object"}"#, r#"{"type":"object","required":["a"]}"#, "{}"),
        (r#"{"type":"object"}"#, r#"{"type":"object","properties":{"a":true},"required":["a"]}"#, "{}"),
        (r#"{"type":"object"}"#, r#"{"type":"object","propertyNames":{"maxLength":1}}"#, r#"{"ab":1}"#),
        (r#"{"type":"object"}"#, r#"{"type":"object","patternProperties":{"^a":false}}"#, r#"{"a":1}"#),
        (
            r#"{"patternProperties":{"a":true},"additionalProperties":false}"#,
            r#"{"additionalProperties":false}"#,
            r#"{"a":1}"#,
        ),
        (r#"{"type":"array"}"#, r#"{"type":"array","contains":{"const":1}}"#, "[]"),
        (r#"{"type":"number"}"#, r#"{"type":"number","if":{"minimum":1},"then":{"minimum":5}}"#, "2"),
        (r#"{"minimum":1}"#, r#"{"minimum":1,"exclusiveMinimum":true}"#, "1"),
        (r#"{"maximum":9007199254740993}"#, r#"{"maximum":9007199254740992}"#, "9007199254740993"),
        (r#"{"multipleOf":1.0000000001}"#, r#"{"multipleOf":1}"#, "1.0000000001"),
        (r#"{"type":"string"}"#, r##"{"$ref":"#/$defs/a","maxLength":1,"$defs":{"a":{"type":"string"}}}"##, r#""ab""#),
        (
            r#"{"allOf":[{"properties":{"a":true}}],"unevaluatedProperties":false}"#,
            r#"{"allOf":[{"properties":{"b":true}}],"unevaluatedProperties":false}"#,
            r#"{"a":1}"#,
        ),
    ] {
        assert_ne!(unreadable(new, old), [""; 0], "{new} after {old}");
        assert!(validate(&schema(old), value).is_ok() && validate(&schema(new), value).is_err(), "{new} after {old}");
    }
}

#[test]
fn a_closed_schema_may_gain_properties_and_patterns() {
    for (new, old) in [
        (r#""patternProperties":{"^x-":true,"^y-":{"type":"string"}}"#, r#""patternProperties":{"^x-":true}"#),
        (r#""patternProperties":{"^x-":{"type":"number"}}"#, r#""properties":{"x-a":{"type":"integer"}}"#),
        (
            r#""allOf":[{"properties":{"a":true}}],"properties":{"b":{"const":1}}"#,
            r#""allOf":[{"properties":{"a":true}}]"#,
        ),
    ] {
        let [new, old] = [new, old].map(|part| format!(r#"{{{part},"unevaluatedProperties":false}}"#));
        assert_eq!(unreadable(&new, &old), [""; 0], "{new}");
        assert_ne!(unreadable(&old, &new), [""; 0], "{new}");
    }
}

#[test]
fn a_refuted_assumption_about_a_recursive_schema_is_revoked() {
    // Comparing `a` assumes that `b`, which contains `a`, is compatible. Then `a` turns out to have changed.
    let text = |kind: &str, extra: &str| {
        format!(
            r##"{{"properties":{{"first":{{"anyOf":[{{"$ref":"#/$defs/a"}}{extra}]}},"second":{{"$ref":"#/$defs/b"}}}},
            "$defs":{{"a":{{"properties":{{"b":{{"$ref":"#/$defs/b"}},"z":{{"type":"{kind}"}}}}}},
            "b":{{"properties":{{"a":{{"$ref":"#/$defs/a"}}}}}}}}}}"##
        )
    };
    assert_eq!(unreadable(&text("string", r#",{"type":"object"}"#), &text("number", "")), ["TYPE_CHANGED"]);
}

#[test]
fn many_alternatives_are_matched_in_any_order() {
    let tagged = |kind: &'static str| {
        move |tag: usize| format!(r#"{{"properties":{{"tag":{{"const":{tag}}},"value":{{"type":"{kind}"}}}}}}"#)
    };
    let bounded = |slack: usize| move |it: usize| format!(r#"{{"minimum":{},"maximum":{}}}"#, it * 9, it * 9 + slack);
    for (new, old) in [
        (list((0..=1_000).rev().map(tagged("integer"))), list((0..1_000).map(tagged("integer")))),
        (list((0..1_000).rev().map(tagged("number"))), list((0..1_000).map(tagged("integer")))),
        (list((0..1_000).map(bounded(2))), list((0..1_000).map(bounded(1)))),
    ] {
        let (new, old) = (format!(r#"{{"oneOf":[{new}]}}"#), format!(r#"{{"oneOf":[{old}]}}"#));
        assert_eq!(unreadable(&new, &old), [""; 0]);
        assert!(unreadable(&old, &new).iter().all(|kind| *kind == "SUM_TYPE_NARROWED"));
        assert_ne!(unreadable(&old, &new), [""; 0]);
    }
}

#[test]
fn a_large_enum_is_compared_within_the_step_limit_and_reported_briefly() {
    let values = |count: usize| schema(&format!(r#"{{"enum":[{}]}}"#, list((0..count).map(|it| it.to_string()))));
    let (large, small) = (values(40_000), values(20_000));
    assert_eq!(large.unreadable(&small), []);
    let found = small.unreadable(&large);
    assert!(found.len() == 1 && found[0].reason.contains("20000, 20001") && found[0].reason.len() < 200);
}

#[test]
fn a_long_chain_of_references_does_not_overflow_the_stack() {
    let chain = |last: &str| {
        let link =
            |it: usize| format!(r##""{it}":{{"anyOf":[{{"properties":{{"a":{{"$ref":"#/$defs/{}"}}}}}}]}}"##, it + 1);
        format!(r##"{{"$ref":"#/$defs/0","$defs":{{{},"2000":{last}}}}}"##, list((0..2_000).map(link)))
    };
    assert_eq!(unreadable(&chain(r#"{"title":"t"}"#), &chain("true")), [""; 0]);
    let found = schema(&chain("false")).unreadable(&schema(&chain("true")));
    assert!(found.last().unwrap().reason.contains("too deep"));
}

#[test]
fn no_convention_applies_under_not() {
    // Each row has a schema, a successor that is compatible only by convention, and a value that the successor rejects.
    for (wide, narrow, value) in [
        (r#"{"properties":{"a":{"default":1}}}"#, r#"{"properties":{"a":{"default":1}},"required":["a"]}"#, "{}"),
        (r#"{"type":"object"}"#, r#"{"properties":{"a":{"default":1}},"required":["a"]}"#, "{}"),
        (r#"{"required":["a"]}"#, r#"{"type":"object","required":["a"]}"#, "1"),
        (r#"{"type":"integer"}"#, r#"{"oneOf":[{"type":"integer"},{"type":"number"}]}"#, "1"),
        (r#"{"type":"number","connect.type":"bytes"}"#, r#"{"type":"string","connect.type":"bytes"}"#, "1"),
    ] {
        assert_eq!(unreadable(narrow, wide), [""; 0], "{narrow}");
        let [old, new] = [narrow, wide].map(|inner| format!(r#"{{"not":{inner}}}"#));
        assert!(validate(&schema(&old), value).is_ok() && validate(&schema(&new), value).is_err(), "{new}");
        assert_eq!(unreadable(&new, &old), ["NOT_TYPE_EXTENDED"], "{new}");
    }
    assert_eq!(unreadable(r#"{"not":{"required":["a","b"]}}"#, r#"{"not":{"required":["a"]}}"#), [""; 0]);
}
