use super::*;

fn proto(body: &str) -> Protobuf {
    Protobuf::parse(&format!("syntax = \"proto3\";\npackage p;\n{body}"), &[]).unwrap()
}

/// Returns the kinds of the incompatibilities that may make `new` misread data written with `old`.
fn unreadable(new: &str, old: &str) -> Vec<&'static str> {
    proto(new).unreadable(&proto(old)).into_iter().map(|it| it.kind).collect()
}

#[test]
fn numbers_keep_their_meaning() {
    const NONE: &[&str] = &[];
    for (new, old, expected) in [
        ("message M { string a = 1; int32 b = 2; }", "message M { string a = 1; }", NONE),
        ("message M { string a = 1; }", "message M { string a = 1; int32 b = 2; }", NONE),
        ("message M { string other = 1; }", "message M { string a = 1; }", NONE),
        ("message M { bytes a = 1; }", "message M { string a = 1; }", NONE),
        ("message M { int64 a = 1; }", "message M { int32 a = 1; }", NONE),
        ("message M { sint32 a = 1; }", "message M { int32 a = 1; }", &["FIELD_SCALAR_KIND_CHANGED"]),
        ("message M { int32 a = 1; }", "message M { string a = 1; }", &["FIELD_SCALAR_KIND_CHANGED"]),
        ("message M { M a = 1; }", "message M { string a = 1; }", &["FIELD_KIND_CHANGED"]),
        ("message M { repeated int32 a = 1; }", "message M { int32 a = 1; }", &["FIELD_NUMERIC_LABEL_CHANGED"]),
        ("message M { optional int32 a = 1; }", "message M { int32 a = 1; }", NONE),
        ("message N {}", "message M {}", &["MESSAGE_REMOVED"]),
        ("message N {} message M {}", "message M {}", NONE),
        (
            "message M { oneof o { int32 a = 1; int32 b = 2; } }",
            "message M { int32 a = 1; int32 b = 2; }",
            &["MULTIPLE_FIELDS_MOVED_TO_ONEOF"],
        ),
        (
            "message M { oneof o { int32 a = 1; } }",
            "message M { oneof o { int32 a = 1; int32 b = 2; } }",
            &["ONEOF_FIELD_REMOVED"],
        ),
        (
            "message M { map<string, int32> a = 1; }",
            "message M { map<string, string> a = 1; }",
            &["FIELD_SCALAR_KIND_CHANGED"],
        ),
        (
            "message M { A a = 1; } message A {} message B {}",
            "message M { B a = 1; } message A {} message B {}",
            &["FIELD_NAMED_TYPE_CHANGED"],
        ),
    ] {
        assert_eq!(unreadable(new, old), expected, "{new} reads {old}");
    }
}

const ALL: &str = r#"
import "google/protobuf/timestamp.proto";
import "confluent/meta.proto";
option java_package = "com.\"x\"";
// A comment.
message Order {
  option (confluent.message_meta) = { doc: "an order" };
  reserved 5, 10 to 12;
  reserved "old";
  string id = 1 [deprecated = true, json_name = "key"];
  repeated Item items = 2;
  map<string, int64> counts = 3;
  optional Kind kind = 4;
  oneof payment { string card = 6; double cash = 7; }
  google.protobuf.Timestamp at = 8;
  bytes blob = 9;
  message Item { uint32 count = 1; }
  enum Kind { NONE = 0; GIFT = 1; }
}
service Shop { rpc Buy (Order) returns (stream Order); }
"#;

#[test]
fn a_descriptor_becomes_a_text_with_the_same_meaning() {
    let from_text = proto(ALL);
    let from_bytes = Protobuf::parse(&from_text.serialized(), &[]).unwrap();
    assert_eq!(from_bytes.canonical(), from_text.generated());
    assert!(from_text.canonical().contains("// A comment."), "a text stays as it came");
    let again = Protobuf::parse(&from_bytes.canonical(), &[]).unwrap();
    assert_eq!(again.normalized(), from_text.normalized());
    for part in [
        "package p;",
        r#"option java_package = "com.\"x\"";"#,
        r#"option (confluent.message_meta) = { doc: "an order" };"#,
        "reserved 10 to 12;",
        r#"string id = 1 [json_name = "key", deprecated = true];"#,
        "map<string, int64> counts = 3;",
        "optional .p.Order.Kind kind = 4;",
        "rpc Buy (.p.Order) returns (stream .p.Order);",
    ] {
        assert!(from_text.normalized().contains(part), "{part} is not in\n{}", from_text.normalized());
    }
}

#[test]
fn values_become_json_and_come_back() {
    let value = r#"{"key":"o-1","items":[{"count":2}],"counts":{"a":9007199254740993},"kind":"GIFT","cash":1.5,"at":"2026-05-01T12:00:00Z","blob":"AAE="}"#;
    let proto = proto(ALL);
    let bytes = proto.encode(&Json::parse(value).unwrap()).unwrap();
    assert_eq!(bytes[0], 0, "the first message");
    let decoded = proto.decode(&bytes).unwrap();
    assert_eq!(decoded.get("id").unwrap().as_str(), Some("o-1"));
    assert_eq!(decoded.get("counts").unwrap().to_string(), r#"{"a":9007199254740993}"#);
    assert_eq!(decoded.get("kind").unwrap().as_str(), Some("GIFT"));
    // Item is the second nested message of the first message, after the map entry: two message indexes, 0 and 1.
    assert_eq!(proto.decode(&[4, 0, 2, 8, 3]).unwrap().to_string(), r#"{"count":3}"#);
    assert_eq!(proto.decode(&[4, 0, 0, 8, 3]).unwrap().to_string(), r#"{"count":3}"#, "Java does not count the entry");
    assert!(proto.index_of("Order.Item").unwrap_err().contains("in a message with a map field"));
    assert!(proto.decode(&[2, 20]).unwrap_err().contains("no message at [10]"));
    assert!(proto.encode(&Json::parse(r#"{"nothing":1}"#).unwrap()).unwrap_err().contains("nothing"));
}

#[test]
fn a_nested_type_after_a_map_is_not_taken_for_its_sibling() {
    let schema = proto(
        "message M { map<int32, int32> m = 1; message A { int32 a = 1; } message B { int32 b = 1; string c = 2; } }",
    );
    let decode =
        |place: u8, fields: &[u8]| schema.decode(&[&[4, 0, 2 * place], fields].concat()).map(|it| it.to_string());
    assert_eq!(decode(0, &[8, 7]).unwrap(), r#"{"a":7}"#);
    assert_eq!(decode(2, &[8, 7]).unwrap(), r#"{"b":7,"c":""}"#);
    // In a descriptor, 1 is A. For Java, it is B.
    assert_eq!(decode(1, &[8, 7, 18, 1, b'x']).unwrap(), r#"{"b":7,"c":"x"}"#);
    assert!(decode(1, &[8, 7]).unwrap_err().contains("may be p.M.A or p.M.B"));
    let map_last =
        proto("message M { message A { int32 a = 1; } message B { int32 b = 1; } map<int32, int32> m = 1; }");
    assert!(map_last.decode(&[4, 0, 2, 8, 7]).is_err(), "the client's copy may have the map first");
}

#[test]
fn files_are_imported_by_the_names_of_references() {
    let other = r#"syntax = "proto3"; package q; message Other { int32 a = 1; }"#;
    let user = r#"syntax = "proto3"; import "other.proto"; message User { q.Other o = 1; }"#;
    let read = Protobuf::parse(user, &[("other.proto", other)]).unwrap();
    assert_eq!(read.decode(&[0, 10, 2, 8, 5]).unwrap().to_string(), r#"{"o":{"a":5}}"#);
    let reason = Protobuf::parse(user, &[]).unwrap_err();
    assert!(reason.contains("other.proto"), "{reason}");
    let changed = Protobuf::parse(user, &[("other.proto", &other.replace("int32", "string"))]).unwrap();
    assert_eq!(changed.unreadable(&read)[0].kind, "FIELD_SCALAR_KIND_CHANGED");
}

#[test]
fn a_wrong_text_is_rejected_with_its_fault() {
    for (text, fault) in [
        ("message M {", "expected"),
        ("syntax = \"proto3\"; message M { Nothing a = 1; }", "Nothing"),
        ("syntax = \"proto3\"; message M { int32 a = 1; int32 b = 1; }", "1"),
        (&"message M {".repeat(100_000), "levels deep"),
    ] {
        let reason = Protobuf::parse(text, &[]).unwrap_err();
        assert!(reason.contains(fault) && reason.lines().count() == 1, "{reason}");
    }
}

#[test]
fn googles_and_confluents_types_need_no_reference() {
    let google = "calendar_period color date datetime dayofweek decimal expr fraction interval latlng localized_text \
                  money month phone_number postal_address quaternion timeofday";
    let imports: String = google.split(' ').map(|name| format!("import \"google/type/{name}.proto\";")).collect();
    let schema = proto(&format!(
        r#"{imports} import "confluent/type/decimal.proto"; import "confluent/type/variant.proto";
        message M {{ google.type.Money price = 1; google.type.DayOfWeek day = 2; }}"#
    ));
    let decoded = schema.decode(b"\0\x0a\x07\x0a\x03EUR\x10\x13\x10\x07").unwrap();
    assert_eq!(decoded.to_string(), r#"{"price":{"currency_code":"EUR","units":19,"nanos":0},"day":"SUNDAY"}"#);
}

#[test]
fn brackets_in_comments_and_strings_are_not_nesting() {
    let many = "<".repeat(100);
    let text = format!("// {many}\n/* /* \"\n{many} */ option java_package = '\\'// {many}'; message M {{}}");
    assert!(proto(&text).normalized().contains(&format!("\"'// {many}\"")));
    for hidden in ["/* > */", "// >\n", "# >\n", "b: '>'"] {
        let text = format!("option (a) = {{ {}", format!("a < {hidden} ").repeat(100_000));
        assert!(Protobuf::parse(&text, &[]).unwrap_err().contains("levels deep"));
    }
    assert!(Protobuf::parse("/* é\n */ message {}", &[]).unwrap_err().starts_with("2:13:"));
}

#[test]
fn a_long_chain_of_imports_is_not_a_cycle() {
    let file = |n: usize, next: &str| (format!("{n}.proto"), format!("import \"{next}.proto\"; message M{n} {{}}"));
    let parse = |last: &str| {
        let files: Vec<_> = (0..999).map(|n| file(n, &(n + 1).to_string())).chain([file(999, last)]).collect();
        let files: Vec<_> = files.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
        Protobuf::parse("import \"0.proto\"; message M { optional M0 first = 1; }", &files).map(|_| ())
    };
    assert_eq!(parse("google/type/money"), Ok(()));
    assert!(parse("0").unwrap_err().contains("0.proto imports itself"));
}

#[test]
fn an_explicit_map_entry_needs_a_key_and_a_value() {
    let parse = |fields: &str| {
        let text = format!("message M {{ repeated E e = 1; message E {{ option map_entry = true; {fields} }} }}");
        Protobuf::parse(&format!("syntax = 'proto3'; {text}"), &[]).map(|schema| schema.normalized())
    };
    assert!(parse("string key = 1; M value = 2;").unwrap().contains("map<string, .M> e = 1;"));
    for fields in ["", "string key = 1;", "M key = 1; M value = 2;", "string key = 1; repeated M value = 2;"] {
        assert!(parse(fields).unwrap_err().contains("the map entry E"));
    }
}

/// Defines the file option `(o)`, whose type is recursive.
const RECURSIVE_OPTION: &str = r#"import "google/protobuf/descriptor.proto";
message R { optional R r = 1; optional int32 x = 2; } extend google.protobuf.FileOptions { optional R o = 50000; }"#;

/// Returns the descriptor of a text in base64, without checking it or interpreting its options.
fn uncompiled(text: &str) -> String {
    BASE64.encode(File::from_source(ROOT, text).unwrap().file_descriptor_proto().encode_to_vec())
}

#[test]
fn a_descriptor_with_an_uninterpreted_option_is_rejected() {
    for text in [
        &format!("{RECURSIVE_OPTION} option (o) = {{ {}{} }};", "r {".repeat(20_000), "}".repeat(20_000)),
        "message M { message N { optional int32 a = 1 [deprecated = true]; } }",
        "message M { extensions 1 to 2 [(a) = 1]; }",
        "enum E { A = 0 [deprecated = true]; }",
        "message M {} service S { rpc A (M) returns (M) { option deprecated = true; } }",
    ] {
        assert!(Protobuf::parse(&uncompiled(text), &[]).unwrap_err().contains("uninterpreted_option"));
    }
}

#[test]
fn a_dotted_name_has_at_most_64_parts() {
    let option = |part: &str, parts: usize| format!("{RECURSIVE_OPTION} option (o){}.x = 1;", part.repeat(parts - 2));
    let package = |parts: usize| format!("package a{}; message M {{}}", ".a".repeat(parts - 1));
    for text in [option(".r", 64), package(64), uncompiled(&package(64))] {
        assert!(!Protobuf::parse(&text, &[]).unwrap().normalized().is_empty());
    }
    let options = [".r", " . /* ; */ r // ;\n", ".(.r)"].map(|part| option(part, 2_000));
    for text in options.into_iter().chain([package(65), uncompiled(&package(65))]) {
        assert!(Protobuf::parse(&text, &[]).unwrap_err().contains("more than 64 parts"));
    }
}

#[test]
fn the_name_and_the_value_of_an_option_share_a_depth_limit() {
    let parse = |parts: usize| {
        let value = format!("{{ {}{}", "r {".repeat(63), "}".repeat(64));
        Protobuf::parse(&format!("{RECURSIVE_OPTION} option (o){} = {value};", ".r".repeat(parts - 1)), &[])
    };
    assert!(parse(30).unwrap().normalized().contains("option (o)"));
    assert!(parse(64).unwrap_err().contains("nested too deeply"));
}

#[test]
fn editions_are_rejected_by_name() {
    let descriptor = File::from_source(ROOT, "message M {}").unwrap().file_descriptor_proto().clone();
    let descriptor = FileDescriptorProto { syntax: Some("editions".to_owned()), ..descriptor };
    for text in ["// A comment.\nedition = \"2023\"; message M {}", &BASE64.encode(descriptor.encode_to_vec())] {
        assert!(Protobuf::parse(text, &[]).unwrap_err().contains("editions are not supported"));
    }
    proto("message M { string edition = 1; }");
}
