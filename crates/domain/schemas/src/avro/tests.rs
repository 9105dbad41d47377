use super::*;

fn avro(text: &str) -> Avro {
    Avro::parse(text, &[], true).unwrap()
}

fn canonical(text: &str) -> String {
    avro(text).canonical().to_string()
}

/// Returns the kinds of the incompatibilities that keep `new` from reading data written with `old`.
fn unreadable(new: &str, old: &str) -> Vec<&'static str> {
    avro(new).unreadable(&avro(old)).into_iter().map(|it| it.kind).collect()
}

fn record(fields: &str) -> String {
    format!(r#"{{"type":"record","name":"r","fields":[{fields}]}}"#)
}

#[test]
fn the_text_is_that_of_avros_java_library() {
    assert_eq!(canonical(r#"{"type" : "string"}"#), r#""string""#);
    assert_eq!(canonical("string"), r#""string""#);
    let text = r#"{"namespace":"a.b","fields":[{"doc":"d","type":["null",{"type":"enum","name":"E","symbols":["A"]}],"name":"e","default":null},
        {"name":"again","type":"a.b.E","x":1}, {"name":"t","type":{"type":"long","logicalType":"timestamp-millis"}}],
        "type":"record","name":"R","aliases":["Old"],"own":{"z":1,"a":2}}"#;
    let expected = concat!(
        r#"{"type":"record","name":"R","namespace":"a.b","fields":["#,
        r#"{"name":"e","type":["null",{"type":"enum","name":"E","symbols":["A"]}],"doc":"d","default":null},"#,
        r#"{"name":"again","type":"E","x":1},{"name":"t","type":{"type":"long","logicalType":"timestamp-millis"}}],"#,
        r#""own":{"z":1,"a":2},"aliases":["Old"]}"#
    );
    assert_eq!(canonical(text), expected);
    assert_eq!(canonical(expected), expected);
}

#[test]
fn types_of_other_schemas_are_named_and_not_repeated() {
    let other = r#"{"type":"record","name":"Other","namespace":"ns","fields":[{"name":"a","type":"int"}]}"#;
    let text = r#"{"type":"record","name":"R","fields":[{"name":"o","type":"ns.Other"}]}"#;
    let avro = Avro::parse(text, &[other], true).unwrap();
    assert_eq!(avro.canonical().to_string(), text);
    assert_eq!(avro.decode(&[2]).unwrap().to_string(), r#"{"o":{"a":1}}"#);
    assert!(Avro::parse(text, &[], true).unwrap_err().contains("ns.Other is not defined"));
}

#[test]
fn a_wrong_schema_is_rejected_with_its_fault() {
    for (text, fault) in [
        ("{", "EOF"),
        ("7", "not a type"),
        (r#""strin""#, "strin is not defined"),
        (r#"{"name":"a"}"#, "a type is missing"),
        (r#"{"type":"record","fields":[]}"#, "has no name"),
        (r#"{"type":"record","name":"r"}"#, "r has no fields"),
        (r#"{"type":"record","name":"a-b","fields":[]}"#, "\"a-b\" is not a valid name"),
        (&record(r#"{"name":"a","type":"int"},{"name":"a","type":"int"}"#), "the field a twice"),
        (
            &record(r#"{"name":"a","type":"int","default":"x"}"#),
            "the default \"x\" of the field a of r is not a valid int",
        ),
        (&record(r#"{"name":"a","type":{"type":"enum","name":"r","symbols":[]}}"#), "r is defined twice"),
        (r#"["null","null"]"#, "the type null twice"),
        (r#"["null",["int"]]"#, "directly in a union"),
        (r#"{"type":"enum","name":"e","symbols":["A"],"default":"B"}"#, "not one of its symbols"),
    ] {
        let reason = Avro::parse(text, &[], true).unwrap_err();
        assert!(reason.contains(fault), "{text}: {reason}");
    }
    let old = record(r#"{"name":"a","type":"int","default":"x"}"#);
    assert!(Avro::parse(&old, &[], false).is_ok(), "schemas that are registered stay readable");
}

#[test]
fn a_schema_reads_older_data_by_avros_rules() {
    let a = r#"{"name":"a","type":"string"}"#;
    let b = |more: &str| format!(r#"{a},{{"name":"b","type":"string"{more}}}"#);
    const NONE: &[&str] = &[];
    for (new, old, expected) in [
        (record(&b(r#","default":"x""#)), record(a), NONE),
        (record(&b("")), record(a), &["READER_FIELD_MISSING_DEFAULT_VALUE"]),
        (record(a), record(&b("")), NONE),
        (record(r#"{"name":"c","type":"string","aliases":["a"]}"#), record(a), NONE),
        (record(r#"{"name":"a","type":["null","string"]}"#), record(a), NONE),
        (record(a), record(r#"{"name":"a","type":["null","string"]}"#), &["TYPE_MISMATCH"]),
        (record(r#"{"name":"a","type":"int"}"#), record(a), &["TYPE_MISMATCH"]),
        (r#"["null","int"]"#.into(), r#"["null","int","boolean"]"#.into(), &["MISSING_UNION_BRANCH"]),
        (r#"["null","int","boolean"]"#.into(), r#"["null","int"]"#.into(), NONE),
        (r#""long""#.into(), r#""int""#.into(), NONE),
        (r#""int""#.into(), r#""long""#.into(), &["TYPE_MISMATCH"]),
        (r#""bytes""#.into(), r#""string""#.into(), NONE),
        (record(a), record(a).replace("\"r\"", "\"other\""), &["NAME_MISMATCH"]),
        (record(a), record(a).replace("\"r\"", "\"space.r\""), NONE),
        (
            r#"{"type":"enum","name":"e","symbols":["A"]}"#.into(),
            r#"{"type":"enum","name":"e","symbols":["A","B"]}"#.into(),
            &["MISSING_ENUM_SYMBOLS"],
        ),
        (
            r#"{"type":"enum","name":"e","symbols":["A"],"default":"A"}"#.into(),
            r#"{"type":"enum","name":"e","symbols":["A","B"]}"#.into(),
            NONE,
        ),
        (
            r#"{"type":"fixed","name":"f","size":2}"#.into(),
            r#"{"type":"fixed","name":"f","size":3}"#.into(),
            &["FIXED_SIZE_MISMATCH"],
        ),
    ] {
        assert_eq!(unreadable(&new, &old), expected, "{new} reads {old}");
    }
}

#[test]
fn logical_types_do_not_affect_compatibility() {
    let decimal = |scale: u8| format!(r#"{{"type":"bytes","logicalType":"decimal","precision":9,"scale":{scale}}}"#);
    let timestamp = |unit: &str| format!(r#"{{"type":"long","logicalType":"timestamp-{unit}"}}"#);
    assert_eq!(unreadable(&decimal(4), &decimal(2)), [""; 0]);
    assert_eq!(unreadable(&timestamp("micros"), &timestamp("millis")), [""; 0]);
}

#[test]
fn types_may_contain_themselves() {
    let list = |kind: &str| {
        record(&format!(r#"{{"name":"value","type":"{kind}"}},{{"name":"next","type":["null","r"],"default":null}}"#))
    };
    assert_eq!(unreadable(&list("long"), &list("int")), [""; 0]);
    assert_eq!(unreadable(&list("int"), &list("long")), ["TYPE_MISMATCH"]);
    let deep = vec![2; 1000];
    assert!(avro(&list("int")).decode(&deep).unwrap_err().contains("too deeply"));
}

#[test]
fn values_become_json_and_come_back() {
    let all = record(concat!(
        r#"{"name":"n","type":"null"},{"name":"b","type":"boolean"},{"name":"i","type":"int"},{"name":"l","type":"long"},"#,
        r#"{"name":"f","type":"float"},{"name":"d","type":"double"},{"name":"y","type":"bytes"},{"name":"s","type":"string"},"#,
        r#"{"name":"a","type":{"type":"array","items":"int"}},{"name":"m","type":{"type":"map","values":"string"}},"#,
        r#"{"name":"u","type":["null","string"]},{"name":"e","type":{"type":"enum","name":"E","symbols":["A","B"]}},"#,
        r#"{"name":"x","type":{"type":"fixed","name":"F","size":2}}"#
    ));
    let value = r#"{"n":null,"b":true,"i":-7,"l":9007199254740993,"f":0.1,"d":1.5,"y":"\u0000ÿ","s":"é","a":[1,2],"m":{"k":"v"},"u":"x","e":"B","x":"ab"}"#;
    let avro = avro(&all);
    let bytes = avro.encode(&Json::parse(value).unwrap()).unwrap();
    assert_eq!(avro.decode(&bytes).unwrap().to_string(), Json::parse(value).unwrap().to_string());
    let with_name = value.replace(r#""u":"x""#, r#""u":{"string":"x"}"#);
    assert_eq!(avro.encode(&Json::parse(&with_name).unwrap()).unwrap(), bytes);
    for end in 0..bytes.len() {
        assert!(avro.decode(&bytes[..end]).is_err());
    }
}

#[test]
fn a_value_that_does_not_fit_is_named() {
    let avro = avro(&record(r#"{"name":"a","type":"int"},{"name":"b","type":["null","string"],"default":null}"#));
    assert_eq!(avro.encode(&Json::parse(r#"{"a":1}"#).unwrap()).unwrap(), [2, 0]);
    for (value, fault) in [
        (r#"{"a":"x"}"#, "a must be int, and is \"x\""),
        ("{}", "a is missing"),
        (r#"{"a":1,"c":2}"#, "r has no field 'c'"),
        (r#"{"a":3000000000}"#, "a must be int"),
    ] {
        let reason = avro.encode(&Json::parse(value).unwrap()).unwrap_err();
        assert!(reason.contains(fault), "{value}: {reason}");
    }
}

#[test]
fn a_few_bytes_cannot_become_a_large_value() {
    let nulls = avro(r#"{"type":"array","items":"null"}"#);
    let mut bytes = vec![0xfe, 0xff, 0xff, 0xff, 0x0f];
    bytes.push(0);
    assert!(nulls.decode(&bytes).unwrap_err().contains("too many parts"));
}

#[test]
fn a_schema_may_have_comments() {
    let text = "/* é \" */ {\"type\": \"enum\", // \"\n \"name\": \"e\", /**/ \"doc\": \"\\\" // /* x\", \"symbols\": []} // end";
    assert_eq!(canonical(text), r#"{"type":"enum","name":"e","doc":"\" // /* x","symbols":[]}"#);
    assert!(Avro::parse(r#""e""#, &[text], true).is_ok(), "and so may a reference");
    assert!(Avro::parse("/* a\nb */ {]", &[], true).unwrap_err().contains("line 2 column 7"));
    assert!(Avro::parse(r#""int" /* open"#, &[], true).is_err());
}

#[test]
fn names_are_checked_only_in_new_schemas() {
    let stored = r#"{"type":"record","name":"Value","namespace":"my-db.1","fields":[{"name":"a-b","type":{"type":"enum","name":"E","symbols":["1 x"]}}]}"#;
    assert_eq!(Avro::parse(stored, &[], false).unwrap().canonical().to_string(), stored);
    assert!(Avro::parse(stored, &[], true).unwrap_err().contains("\"my-db\" is not a valid name"));
    assert!(Avro::parse(&record(r#"{"name":"a","type":"my-db.1.Value"}"#), &[stored], true).is_ok());
}

#[test]
fn the_default_of_a_float_may_be_a_string() {
    let with = |default: &str| record(&format!(r#"{{"name":"a","type":"double","default":{default}}}"#));
    assert_eq!(canonical(&with(r#""NaN""#)), with(r#""NaN""#));
    assert_eq!(canonical(&with(r#""1.50""#)), with("1.5"));
    assert!(Avro::parse(&with(r#""x""#), &[], true).is_err());
}

#[test]
fn the_default_of_an_enum_field_may_be_any_string() {
    let with = |default: &str| {
        record(&format!(r#"{{"name":"a","type":{{"type":"enum","name":"e","symbols":["A"]}},"default":{default}}}"#))
    };
    let error = avro(&with(r#""null""#)).encode(&Json::parse("{}").unwrap()).unwrap_err();
    assert!(error.contains("a must be one of A"), "{error}");
    assert!(Avro::parse(&with("null"), &[], true).is_err());
}

#[test]
fn recursive_defaults_take_bounded_work() {
    let endless = avro(&record(r#"{"name":"a","type":"r","default":{}}"#));
    assert!(endless.encode(&Json::parse("{}").unwrap()).unwrap_err().contains("too deeply"));
    let other = r#"{"type":"record","name":"s","fields":[{"name":"a","type":["r","s"]}]}"#;
    let default = format!("{}7{}", r#"{"a":"#.repeat(60), "}".repeat(60));
    let exponential = record(&format!(r#"{{"name":"a","type":["r",{other}],"default":{default}}}"#));
    assert!(Avro::parse(&exponential, &[], true).unwrap_err().contains("too complex"));
}

#[test]
fn the_default_of_an_enum_is_not_a_default_for_its_field() {
    let new = record(r#"{"name":"a","type":{"type":"enum","name":"e","symbols":["A"],"default":"A"}}"#);
    assert_eq!(unreadable(&new, &record("")), ["READER_FIELD_MISSING_DEFAULT_VALUE"]);
}

#[test]
fn large_schemas_are_compared_within_the_work_limit() {
    let list = |count: usize, item: &dyn Fn(usize) -> String| (0..count).map(item).collect::<Vec<_>>().join(",");
    let symbols =
        |count| format!(r#"{{"type":"enum","name":"e","symbols":[{}]}}"#, list(count, &|n| format!("\"S{n}\"")));
    assert_eq!(unreadable(&symbols(40_001), &symbols(40_000)), [""; 0]);
    assert_eq!(unreadable(&symbols(39_999), &symbols(40_000)), ["MISSING_ENUM_SYMBOLS"]);
    let union = |count, name: &str| {
        let name = |n: usize| name.replace('#', &n.to_string());
        format!("[{}]", list(count, &|n| format!(r#"{{"type":"fixed","name":"{}","size":{n}}}"#, name(n))))
    };
    for name in ["F#", "space#.F"] {
        assert_eq!(unreadable(&union(5001, name), &union(5000, name)), [""; 0]);
        assert_eq!(unreadable(&union(4999, name), &union(5000, name)).len(), 1);
    }
    // Branches that differ only in their namespaces, all of which change, must be compared in pairs.
    assert_eq!(unreadable(&union(50, "new#.F"), &union(50, "old#.F")), [""; 0]);
    let found = avro(&union(5000, "new#.F")).unreadable(&avro(&union(5000, "old#.F")));
    assert!(found.len() == 1 && found[0].reason.contains("too complex"), "{found:?}");
}

#[test]
fn a_union_branch_is_found_by_its_alias() {
    let old = r#"["null",{"type":"fixed","name":"a.Old","size":1}]"#;
    let new = |alias: &str| format!(r#"["null",{{"type":"fixed","name":"New","size":1,"aliases":["{alias}"]}}]"#);
    assert_eq!(unreadable(&new("a.Old"), old), [""; 0]);
    assert_eq!(unreadable(&new("b.Old"), old), ["MISSING_UNION_BRANCH"]);
}

#[test]
fn a_long_chain_of_types_does_not_overflow_the_stack() {
    let link = |n: usize| {
        let kind = format!("{}\"r{}\"{}", r#"{"type":"array","items":"#.repeat(100), n - 1, "}".repeat(100));
        record(&format!(r#"{{"name":"a","type":{kind}}}"#)).replacen("\"r\"", &format!("\"r{n}\""), 1)
    };
    let chain: Vec<String> = (1..=100).map(link).collect();
    let chain = format!(r#"[{{"type":"fixed","name":"r0","size":1}},{}]"#, chain.join(","));
    let last = Avro::parse(r#""r100""#, &[&chain], true).unwrap();
    assert!(last.unreadable(&last)[0].reason.contains("too deeply"));
    assert!(last.complete().to_string().contains("\"r98\""));
}
