//! The expected bytes are those that protobuf 7.37 for Python writes.

use fastrand::Rng;

use crate::json::Json;
use crate::protobuf::Protobuf;

const SCHEMA: &str = r#"syntax = "proto3";
import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
message M {
  double d = 1; float f = 2; int64 i = 3; uint64 u = 4; sint32 s = 5; repeated float list = 6;
  map<int32, double> map = 7; M next = 8; google.protobuf.Any any = 9; google.protobuf.Value json = 10;
  google.protobuf.DoubleValue wrapped = 11; google.protobuf.Timestamp at = 12; map<string, M> children = 13;
  oneof choice { bool yes = 14; string text = 15; }
}"#;

fn schema() -> Protobuf {
    Protobuf::parse(SCHEMA, &[]).unwrap()
}

fn encode(schema: &Protobuf, value: &str) -> Result<Vec<u8>, String> {
    schema.encode(&Json::parse(value).unwrap())
}

fn hex(bytes: &[u8]) -> String {
    hex::encode(&bytes[1..])
}

#[test]
fn a_field_keeps_its_value_exactly() {
    let schema = schema();
    for (name, value, expected) in [
        ("d", "0.21291890726713458", "0984c9b43fed40cb3f"),
        ("d", "-0.0", "090000000000000080"),
        ("d", r#""-Infinity""#, "09000000000000f0ff"),
        ("f", "3.4028235e+38", "15ffff7f7f"),
        ("i", "-9223372036854775808", "1880808080808080808001"),
        ("u", "18446744073709551615", "20ffffffffffffffffff01"),
        ("s", "-2", "2803"),
        ("list", r#"[0.1,"NaN"]"#, "3208cdcccc3d0000c07f"),
        ("map", r#"{"0":-0.0}"#, "3a0b0800110000000000000080"),
        ("wrapped", "-0.0", "5a09090000000000000080"),
        ("json", r#"{"a":[null,0.5]}"#, "521a2a180a160a01611211320f0a0208000a0911000000000000e03f"),
        (
            "any",
            r#"{"@type":"/google.protobuf.FloatValue","value":0.1}"#,
            "4a240a1b2f676f6f676c652e70726f746f6275662e466c6f617456616c756512050dcdcccc3d",
        ),
        ("at", r#""2026-05-01T12:00:00.000000001Z""#, "620808c0abd2cf061001"),
        ("yes", "false", "7000"),
    ] {
        let bytes = encode(&schema, &format!(r#"{{"{name}":{value}}}"#)).expect(value);
        assert_eq!(hex(&bytes), expected, "{value}");
        assert_eq!(schema.decode(&bytes).unwrap().get(name).unwrap().to_string(), value);
    }
    for value in ["9007199254740993.0", "9.007199254740993e15", r#""9007199254740993""#] {
        assert_eq!(hex(&encode(&schema, &format!(r#"{{"i":{value}}}"#)).unwrap()), "188180808080808010");
    }
}

#[test]
fn a_value_that_would_change_is_rejected() {
    let schema = schema();
    for (value, reason) in [
        (r#"{"f":123456789}"#, "f is 123456789, which a float can't hold exactly"),
        (r#"{"d":"12345678901234567.89"}"#, "exactly"),
        (r#"{"d":"1e999"}"#, "range"),
        (r#"{"i":9223372036854775808}"#, "i must be int64"),
        (r#"{"u":18446744073709551616}"#, "u must be uint64"),
        (r#"{"s":1.00000000000000000001}"#, "s must be sint32"),
        (r#"{"next":{"list":[1,1e-60]}}"#, "next.list[1] is 1e-60"),
        (r#"{"json":{"id":9007199254740993}}"#, "json.id is 9007199254740993"),
        (r#"{"any":{"@type":"/M","f":16777217}}"#, "any.f is"),
        (r#"{"at":"2026-05-01T12:00:00.0000000001Z"}"#, "at "),
        (r#"{"at":"2016-12-31T23:59:60Z"}"#, "at is a leap second"),
        (r#"{"at":"2017-01-01T00:59:60.5+01:00"}"#, "at is a leap second"),
        (r#"{"at":"2016-12-31T24:00:00Z"}"#, "not a valid Timestamp"),
        (r#"{"at":"2016-12-31T23:00:00+00:60"}"#, "not a valid Timestamp"),
        (r#"{"map":{"1":1,"01":2}}"#, "twice"),
        (r#"{"yes":true,"text":""}"#, "oneof choice"),
    ] {
        let error = encode(&schema, value).expect_err(value);
        assert!(error.contains(reason), "{value}: {error}");
    }
}

#[test]
fn proto2_has_required_fields_groups_and_extensions() {
    let text = "message M { required int32 a = 1; repeated int32 b = 2; optional group G = 3 { optional int32 c = 4; }
        extensions 10; } extend M { optional int32 e = 10; }";
    let (schema, value) = (Protobuf::parse(text, &[]).unwrap(), r#"{"a":0,"b":[1,2],"g":{"c":-1},"[e]":5}"#);
    let bytes = encode(&schema, value).unwrap();
    assert_eq!(hex(&bytes), "0800100110021b20ffffffffffffffffff011c5005");
    assert_eq!(schema.decode(&bytes).unwrap().to_string(), value);
    assert!(encode(&schema, "{}").unwrap_err().contains("a is missing"));
}

#[test]
fn each_value_that_is_encoded_can_be_decoded() {
    let schema = schema();
    for (open, close, max_depth) in
        [(r#"{"next":"#, "}", 100), (r#"{"children":{"":"#, "}}", 50), (r#"{"any":{"@type":"/M","next":"#, "}}", 33)]
    {
        let nested = |depth: usize| encode(&schema, &format!("{}{{}}{}", open.repeat(depth), close.repeat(depth)));
        let printed = schema.decode(&nested(max_depth).unwrap()).unwrap().to_string();
        assert_eq!(encode(&schema, &printed), nested(max_depth));
        assert!(nested(max_depth + 1).unwrap_err().contains("100 levels"), "{open}");
    }
}

#[test]
fn nested_any_values_do_not_overflow_the_stack() {
    let field = |tag: u8, content: Vec<u8>| {
        let mut bytes = vec![tag];
        prost_reflect::prost::encoding::encode_varint(content.len() as u64, &mut bytes);
        [bytes, content].concat()
    };
    let nested =
        (0..5000).fold(Vec::new(), |inner, _| field(0x4a, [field(0x0a, b"/M".to_vec()), field(0x12, inner)].concat()));
    assert!(schema().decode(&[vec![0], nested].concat()).unwrap_err().contains("100 levels"));
}

#[test]
fn a_few_bytes_cannot_become_a_large_value() {
    let fields: String = (2..2000).map(|number| format!("int32 f{number} = {number};")).collect();
    let schema =
        Protobuf::parse(&format!("syntax = \"proto3\"; message M {{ repeated M m = 1; {fields} }}"), &[]).unwrap();
    assert!(schema.decode(&[vec![0], [10, 0].repeat(600)].concat()).is_err_and(|error| error.contains("too many")));
}

#[test]
fn random_values_come_back_unchanged() {
    let (mut rng, schema) = (Rng::with_seed(4), schema());
    for _ in 0..500 {
        let (double, float) = (f64::from_bits(rng.u64(1..0x7ff0 << 48)), f32::from_bits(rng.u32(1..0x7f80_0000)));
        let (signed, unsigned) = (rng.i64(..), rng.u64(..));
        let map = format!(r#"{{"-1":{:?},"2":{:?},"10":{:?}}}"#, rng.f64(), rng.f64(), rng.f64());
        let value = format!(r#"{{"d":{double:?},"f":{float:?},"i":{signed},"u":{unsigned},"map":{map}}}"#);
        let bytes = encode(&schema, &value).unwrap();
        assert_eq!(bytes[1..15], [&[9][..], &double.to_le_bytes(), &[21], &float.to_le_bytes()].concat());
        let printed = schema.decode(&bytes).unwrap();
        assert_eq!(printed.get("i").unwrap().as_i64(), Some(signed));
        assert_eq!(printed.get("u").unwrap().to_string(), unsigned.to_string());
        assert_eq!(encode(&schema, &printed.to_string()).unwrap(), bytes);
    }
}
