//! The forms of `$ref`.

use super::*;

/// Asserts that a schema resolves to one that accepts only strings.
fn check(text: &str, references: &[(&str, &str)]) {
    let schema = parse(text, references).unwrap_or_else(|err| panic!("{text}: {err}"));
    assert_eq!(validate(&schema, r#""a""#), Ok(()), "{text}");
    assert_eq!(validate(&schema, "1").unwrap_err(), "the value violates type: expected string", "{text}");
}

#[test]
fn pointers_are_unescaped() {
    for (name, token) in [("a b", "a%20b"), ("é", "%C3%A9"), ("a/b", "a~1b"), ("~1", "~01"), ("%24", "%2524"), ("", "")]
    {
        check(&format!(r##"{{"$ref":"#/$defs/{token}","$defs":{{"{name}":{{"type":"string"}}}}}}"##), &[]);
    }
    check(r##"{"$ref":"#/x-schemas/1","x-schemas":[7,{"type":"string"}]}"##, &[]);
}

#[test]
fn identifiers_and_anchors_are_resolved_against_the_base() {
    for (reference, target) in [
        ("#name", r#""$anchor":"name""#),
        ("#name", r#""$dynamicAnchor":"name""#),
        ("#name", r##""id":"#name""##),
        ("inner.json", r#""$id":"inner.json""#),
        ("../up/./inner.json", r#""$id":"/up/inner.json""#),
        ("//other.example/a?q#name", r#""$id":"https://other.example/a?q","$anchor":"name""#),
        ("urn:example:inner", r#""$id":"urn:example:inner""#),
        ("https://example.com/dir/main.json#/$defs/a", r#""title":"t""#),
    ] {
        let definitions = format!(r#""$defs":{{"a":{{{target},"type":"string"}}}}"#);
        check(&format!(r#"{{"$id":"https://example.com/dir/main.json#","$ref":"{reference}",{definitions}}}"#), &[]);
    }
    let nested = r##"{"$id":"inner","$ref":"#/$defs/a","$defs":{"a":{"type":"string"}}}"##;
    check(&format!(r#"{{"allOf":[{nested}],"$defs":{{"a":false}}}}"#), &[]);
}

#[test]
fn referenced_schemas_are_found_by_name_or_by_uri() {
    let string = r#"{"type":"string"}"#;
    check(r#"{"$ref":"./common/a.json"}"#, &[("common/a.json", r#"{"$ref":"b.json"}"#), ("common/b.json", string)]);
    check(r#"{"$ref":"common/a.json"}"#, &[("common/a.json", r#"{"$ref":"b.json"}"#), ("b.json", string)]);
    check(r#"{"$id":"https://example.com/a/b","$ref":"../c"}"#, &[("https://example.com/c", string)]);
}

#[test]
fn a_dynamic_reference_leads_to_the_outermost_anchor() {
    let generic = r##"{"$id":"generic","$dynamicRef":"#item","$defs":{"any":{"$dynamicAnchor":"item"}}}"##;
    let strings = r#"{"$ref":"generic","$defs":{"item":{"$dynamicAnchor":"item","type":"string"}}}"#;
    check(strings, &[("generic", generic)]);
    let tree = r##"{"$id":"tree","$recursiveAnchor":true,"items":{"$recursiveRef":"#"}}"##;
    let pairs = parse(r#"{"$recursiveAnchor":true,"$ref":"tree","maxItems":2}"#, &[("tree", tree)]).unwrap();
    assert_eq!(validate(&pairs, "[[1,2,3]]").unwrap_err(), "/0 violates maxItems: 2");
}

#[test]
fn a_meta_schema_needs_no_reference() {
    schema(r#"{"properties":{"schema":{"$ref":"http://json-schema.org/draft-07/schema#"}}}"#);
}

/// Returns a schema with a reference to each of 100 nested levels. The innermost level is `{"leaf": "payload"}`.
fn levels(open: &str, close: &str, step: &str) -> JsonSchema {
    let references = list((0..100).map(|level| format!(r##"{{"$ref":"#/x{}"}}"##, step.repeat(level))));
    let nested = format!(r#"{}{{"leaf":"payload"}}{}"#, open.repeat(100), close.repeat(100));
    JsonSchema::parse(&format!(r#"{{"anyOf":[{references}],"x":{nested}}}"#), &[], false).unwrap()
}

#[test]
fn references_into_nested_values_share_them() {
    fn leaf(value: &Value) -> usize {
        match value {
            Value::Array(items) => leaf(&items[0]),
            Value::Object(fields) => leaf(fields.values().next().unwrap()),
            _ => value.address(),
        }
    }
    for schema in [levels(r#"{"const":"#, "}", "/const"), levels(r#"{"enum":["#, "]}", "/enum/0")] {
        let leaves = schema.graph.nodes.iter().flat_map(|node| &node.keywords).filter_map(|it| match &it.operand {
            graph::Operand::Values(values) => values.first().map(leaf),
            _ => None,
        });
        assert_eq!(leaves.collect::<std::collections::BTreeSet<_>>().len(), 1);
    }
}

#[test]
fn references_into_malformed_keywords_do_not_repeat_them_in_each_defect() {
    let schema = levels(r#"{"minimum":"#, "}", "/minimum");
    let defects = schema.graph.nodes.iter().filter_map(|node| node.defect.as_ref());
    assert_eq!(defects.filter(|defect| defect.contains("payload")).count(), 3);
}

#[test]
fn a_cycle_that_consumes_no_input_is_rejected_only_in_new_schemas() {
    let references = [("loop", r##"{"$ref":"#"}"##)];
    for (text, path) in [
        (r##"{"$ref":"#"}"##, "#"),
        (r##"{"anyOf":[{"type":"null"},{"$ref":"#"}]}"##, "#/anyOf/1"),
        (r##"{"if":true,"then":{"not":{"$ref":"#"}}}"##, "#/then/not"),
        (r##"{"dependentSchemas":{"a":{"$ref":"#"}}}"##, "#/dependentSchemas/a"),
        (r##"{"$dynamicAnchor":"a","$dynamicRef":"#a"}"##, "#"),
        (r#"{"properties":{"a":{"$ref":"loop"}}}"#, "#/properties/a"),
    ] {
        let reason = parse(text, &references).unwrap_err();
        assert!(reason.starts_with(&format!("at {path}, the references form an endless loop")), "{reason}");
        let stored = JsonSchema::parse(text, &references, false).unwrap();
        assert!(validate(&stored, r#"{"a":1}"#).unwrap_err().contains("endless loop"), "{text}");
    }
    for keyword in ["items", "additionalProperties", "propertyNames", "then"] {
        schema(&format!(r##"{{"{keyword}":{{"$ref":"#"}}}}"##));
    }
}
