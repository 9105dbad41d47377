//! Unless a test says otherwise, the expected bytes are those that fastavro 1.14 writes.

use fastrand::Rng;

use crate::avro::Avro;
use crate::json::Json;

const DECIMAL: &str = r#"{"type":"bytes","logicalType":"decimal","precision":38,"scale":2}"#;
const FIXED_DECIMAL: &str = r#"{"type":"fixed","name":"F","size":4,"logicalType":"decimal","precision":9,"scale":2}"#;
const BIG_DECIMAL: &str = r#"{"type":"bytes","logicalType":"big-decimal"}"#;
const UUID: &str = r#"{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}"#;
const DURATION: &str = r#"{"type":"fixed","name":"D","size":12,"logicalType":"duration"}"#;

fn avro(schema: &str) -> Avro {
    Avro::parse(schema, &[], true).unwrap()
}

fn encode(schema: &str, value: &str) -> Result<String, String> {
    let bytes = avro(schema).encode(&Json::parse(value).unwrap())?;
    Ok(hex::encode(bytes))
}

fn decode(schema: &str, hex: &str) -> Result<String, String> {
    let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..][..2], 16).unwrap()).collect();
    avro(schema).decode(&bytes).map(|value| value.to_string())
}

#[track_caller]
fn check_both(schema: &str, value: &str, hex: &str) {
    assert_eq!(encode(schema, value).as_deref(), Ok(hex), "{value}");
    assert_eq!(decode(schema, hex).as_deref(), Ok(value));
}

#[track_caller]
fn check_rejected(schema: &str, value: &str, reason: &str) {
    let error = encode(schema, value).expect_err(value);
    assert!(error.contains(reason), "{value}: {error}");
}

fn temporal(name: &str) -> String {
    let kind = if matches!(name, "date" | "time-millis") { "int" } else { "long" };
    format!(r#"{{"type":"{kind}","logicalType":"{name}"}}"#)
}

#[test]
fn decimals_are_written_and_printed_as_numbers() {
    check_both(DECIMAL, r#""19.99""#, "0407cf");
    check_both(DECIMAL, r#""-19.99""#, "04f831");
    check_both(DECIMAL, r#""0.00""#, "0200");
    check_both(DECIMAL, r#""1.28""#, "040080");
    check_both(DECIMAL, r#""12345678901234567.89""#, "10112210f47de98115");
    check_both(DECIMAL, r#""-999999999999999999999999999999999999.99""#, "20b4c4b357a5793b85f675ddc000000001");
    check_both(FIXED_DECIMAL, r#""19.99""#, "000007cf");
    check_both(FIXED_DECIMAL, r#""-0.01""#, "ffffffff");
    for value in ["19.99", "1999e-2", r#""19.990""#] {
        assert_eq!(encode(DECIMAL, value).unwrap(), "0407cf");
    }
    assert_eq!(decode(DECIMAL, "04ff80").unwrap(), r#""-1.28""#, "fastavro adds a redundant sign byte");
}

#[test]
fn a_big_decimal_keeps_its_scale() {
    // The bytes are those of Avro's Java library 1.12.0.
    check_both(BIG_DECIMAL, r#""19.99""#, "080407cf04");
    check_both(BIG_DECIMAL, r#""-1.50""#, "0804ff6a04");
    check_both(BIG_DECIMAL, r#""1e3""#, "06020105");
    check_both(BIG_DECIMAL, r#""0""#, "06020000");
    let huge = r#""1e999999999""#;
    assert_eq!(decode(BIG_DECIMAL, &encode(BIG_DECIMAL, huge).unwrap()).unwrap(), huge);
}

#[test]
fn a_decimal_that_does_not_fit_is_rejected() {
    check_rejected(DECIMAL, r#""19.999""#, "more than 2 decimal places");
    check_rejected(DECIMAL, "1e-999999999", "more than 2 decimal places");
    check_rejected(DECIMAL, "1e999999999", "more than 38 digits");
    check_rejected(FIXED_DECIMAL, "10000000", "more than 9 digits");
    check_rejected(BIG_DECIMAL, &"7".repeat(1001), "more than 1000 digits");
    for text in ["19,99", "£5", "abc", "", "19.99\\n"] {
        check_rejected(DECIMAL, &format!("\"{text}\""), "must be a decimal");
    }
    check_rejected(&FIXED_DECIMAL.replace(":4", ":1000000000000"), "1", "bytes");
}

#[test]
fn the_bytes_of_a_logical_type_can_be_given_directly() {
    assert_eq!(encode(DECIMAL, r#"{"raw":"\u0007Ï"}"#).unwrap(), "0407cf");
    assert_eq!(encode(DECIMAL, r#"{"raw":"12"}"#).unwrap(), "043132");
    check_both(FIXED_DECIMAL, r#"{"raw":"zzzz"}"#, "7a7a7a7a"); // 10 digits
    check_both(DECIMAL, r#"{"raw":""}"#, "00");
    check_both(&DECIMAL.replace("38", "1"), r#""12""#, "043132"); // the scale exceeds the precision: plain bytes
}

#[test]
fn a_bare_string_is_raw_bytes_only_in_a_default() {
    for text in ["19,99 €", "N/A", "néant", "½", r"19.99\u0000", r"\u0007Ï"] {
        check_rejected(DECIMAL, &format!("\"{text}\""), "must be a decimal");
        check_rejected(BIG_DECIMAL, &format!("\"{text}\""), "must be a decimal");
    }
    check_rejected(UUID, r#""numéro manquant!""#, "must be a UUID");
    check_rejected(DURATION, r#""une journée!""#, "must be a duration");
    let field = format!(r#"{{"name":"a","type":[{DECIMAL},"null"],"default":"\u0007Ï"}}"#);
    assert_eq!(encode(&format!(r#"{{"type":"record","name":"r","fields":[{field}]}}"#), "{}").unwrap(), "000407cf");
}

#[test]
fn uuids_and_durations_are_readable() {
    check_both(UUID, r#""123e4567-e89b-12d3-a456-426614174000""#, "123e4567e89b12d3a456426614174000");
    check_both(DURATION, r#"{"months":1,"days":2,"milliseconds":4294967295}"#, "0100000002000000ffffffff");
    assert_eq!(encode(DURATION, r#"{"days":2}"#).unwrap(), "000000000200000000000000");
    check_both(r#"{"type":"string","logicalType":"uuid"}"#, r#""A""#, "0241");
    check_rejected(UUID, r#""not-a-valid-uuid""#, "must be a UUID");
    check_rejected(DURATION, r#""P1Y2M3DT4H5M""#, "must be a duration");
    check_rejected(DURATION, r#"{"days":-1}"#, "must be a duration");
    check_rejected(DURATION, r#"{"weeks":1}"#, "must be a duration");
}

#[test]
fn dates_and_times_are_accepted_as_text_and_printed_as_numbers() {
    for (name, text, number, hex) in [
        ("date", "2024-02-29", "19782", "8cb502"),
        ("date", "0001-01-01", "-719162", "f3e457"),
        ("time-millis", "23:59:59.999", "86399999", "feefb252"),
        ("time-micros", "12:00:00.000001", "43200000001", "82c0ddeec102"),
        ("timestamp-millis", "2026-05-01T12:00:00.123Z", "1777636800123", "f6d9c7b6bc67"),
        ("timestamp-millis", "2026-05-01 06:30:00.123000-05:30", "1777636800123", "f6d9c7b6bc67"),
        ("timestamp-micros", "2026-05-01T14:00:00.123+02:00", "1777636800123000", "f0c196a08ab0a806"),
        ("timestamp-nanos", "1969-12-31T23:59:59.999999999Z", "-1", "01"),
        ("local-timestamp-millis", "2026-05-01T12:00:00.123", "1777636800123", "f6d9c7b6bc67"),
        ("local-timestamp-micros", "2026-05-01T12:00:00.123", "1777636800123000", "f0c196a08ab0a806"),
        ("local-timestamp-nanos", "1970-01-01T00:00:00.000000001", "1", "02"),
    ] {
        assert_eq!(encode(&temporal(name), &format!("\"{text}\"")).as_deref(), Ok(hex), "{text}");
        check_both(&temporal(name), number, hex);
    }
    for (name, text) in [
        ("date", "2023-02-29"),
        ("date", "1900-02-29"),
        ("date", "2024-13-01"),
        ("date", "2024-02-2é"),
        ("time-millis", "24:00:00"),
        ("time-micros", "23:59:60"),
        ("timestamp-millis", "2016-12-31T23:59:60Z"),
        ("local-timestamp-millis", "2016-12-31T23:59:60"),
        ("time-millis", "12:00:00.0001"),
        ("timestamp-millis", "2026-05-01T12:00:00"),
        ("timestamp-nanos", "2263-01-01T00:00:00Z"),
        ("local-timestamp-millis", "2026-05-01T12:00:00Z"),
    ] {
        check_rejected(&temporal(name), &format!("\"{text}\""), "such as");
    }
}

#[test]
fn a_number_is_kept_exactly_or_rejected() {
    check_both(r#""double""#, "0.21291890726713458", "84c9b43fed40cb3f");
    check_both(r#""double""#, "-0.0", "0000000000000080");
    check_both(r#""double""#, r#""NaN""#, "000000000000f87f");
    check_both(r#""float""#, r#""-inf""#, "000080ff");
    check_both(r#""float""#, "0.1", "cdcccc3d");
    assert_eq!(encode(r#""float""#, r#""-Infinity""#).unwrap(), "000080ff");
    assert_eq!(encode(r#""float""#, "0.10000000149011612").unwrap(), "cdcccc3d", "as Python prints it");
    assert_eq!(encode(r#""double""#, "0.10000000000000001").unwrap(), "9a9999999999b93f", "as C prints it");
    assert_eq!(encode(r#""long""#, "1.0e1").unwrap(), "14");
    check_rejected(r#""float""#, "123456789", "the nearest is 123456790.0");
    check_rejected(r#""double""#, "12345678901234567.89", "exactly");
    check_rejected(r#""double""#, "9007199254740993", "exactly");
    check_rejected(r#""double""#, "1e-999999999", "exactly");
    check_rejected(r#""float""#, "1e39", "range");
    for value in ["9223372036854775808", "1.5", "1e999999999"] {
        check_rejected(r#""long""#, value, "must be long");
    }
    assert!(decode(r#""int""#, "8080808010").is_err(), "2^31");
    assert!(decode(r#""long""#, "ffffffffffffffffff03").is_err(), "65 bits");
}

#[test]
fn a_union_picks_a_branch_that_keeps_the_value() {
    check_both(r#"["null","float","long"]"#, "123456789", "04aab4de75");
    check_both(r#"["null","float","long"]"#, "5", "040a");
    check_both(r#"["null","float","long"]"#, "5.0", "020000a040");
    check_both(r#"["float","double"]"#, "0.1", "029a9999999999b93f");
    check_both(r#"["double","string"]"#, r#""NaN""#, "02064e614e");
    check_both(&format!(r#"["null",{DECIMAL}]"#), r#""19.99""#, "020407cf");
    assert_eq!(encode(&format!(r#"["double",{DECIMAL}]"#), "12345678901234567.89").unwrap(), "0210112210f47de98115");
    check_rejected(r#"["null","float"]"#, "123456789", "exactly");
    check_rejected(r#"["null","int"]"#, "true", "must be null or int");
}

#[test]
fn a_branch_is_named_only_if_its_value_would_select_another() {
    check_both(r#"["int","long"]"#, r#"{"long":5}"#, "020a");
    check_both(r#"["int","long"]"#, "2147483648", "028080808010");
    check_both(r#"["string",{"type":"enum","name":"a.E","symbols":["A"]}]"#, r#"{"a.E":"A"}"#, "0200");
    check_both(r#"["int",{"type":"map","values":"int"}]"#, r#"{"map":{"int":1}}"#, "020206696e740200");
}

#[test]
fn defaults_follow_the_rules_of_avro() {
    let schema = format!(
        r#"{{"type":"record","name":"r","fields":[{{"name":"a","type":{DECIMAL},"default":"12"}},
        {{"name":"b","type":"float","default":3.141592653589793}},{{"name":"c","type":["double","int"],"default":0}}]}}"#
    );
    assert_eq!(encode(&schema, "{}").unwrap(), "043132db0f4940000000000000000000");
}

#[test]
fn similar_recursive_branches_take_bounded_work() {
    let schema = r#"{"type":"record","name":"A","fields":[{"name":"next","type":["null","A",
        {"type":"record","name":"B","fields":[{"name":"next","type":["null","A","B"]}]}]}]}"#;
    check_rejected(schema, &format!("{}7{}", r#"{"next":"#.repeat(60), "}".repeat(60)), "too complex");
}

#[test]
fn random_floats_keep_their_bits() {
    let (mut rng, double, float) = (Rng::with_seed(4), avro(r#""double""#), avro(r#""float""#));
    let encoded = |avro: &Avro, text: String| avro.encode(&Json::parse(&text).unwrap()).unwrap();
    for _ in 0..2000 {
        for value in [rng.f64(), f64::from_bits(rng.u64(..))].into_iter().filter(|value| value.is_finite()) {
            assert_eq!(encoded(&double, format!("{value:?}")), value.to_le_bytes());
            assert_eq!(encoded(&double, format!("{value:.16e}")), value.to_le_bytes());
        }
        for value in [rng.f32(), f32::from_bits(rng.u32(..))].into_iter().filter(|value| value.is_finite()) {
            assert_eq!(encoded(&float, format!("{value:?}")), value.to_le_bytes());
            assert_eq!(encoded(&float, format!("{:?}", f64::from(value))), value.to_le_bytes());
        }
    }
}

#[test]
fn printed_values_encode_to_the_same_bytes() {
    let random = |rng: &mut Rng, length: usize| -> Vec<u8> { (0..length).map(|_| rng.u8(..)).collect() };
    let sized = |bytes: Vec<u8>| [vec![bytes.len() as u8 * 2], bytes].concat();
    let digits = |rng: &mut Rng| sized((0..rng.usize(1..20)).map(|_| rng.u8(b'0'..=b'9')).collect());
    type Generate<'a> = &'a dyn Fn(&mut Rng) -> Vec<u8>;
    let branches: [(&str, Generate<'_>); 12] = [
        (r#""int""#, &|rng| vec![rng.u8(..128)]),
        (r#"{"type":"long","logicalType":"timestamp-millis"}"#, &|rng| vec![rng.u8(128..), rng.u8(1..128)]),
        (r#""float""#, &|rng| f32::from_bits(rng.u32(..=0x7f80_0000)).to_le_bytes().to_vec()),
        (r#""double""#, &|rng| (-f64::from_bits(rng.u64(..=0x7ff0 << 48))).to_le_bytes().to_vec()),
        (r#""string""#, &digits),
        (DECIMAL, &digits),
        (FIXED_DECIMAL, &|rng| random(rng, 4)),
        (UUID, &|rng| random(rng, 16)),
        (DURATION, &|rng| random(rng, 12)),
        (r#"{"type":"map","values":"int"}"#, &|rng| [&b"\x02\x08days"[..], &[rng.u8(..128), 0]].concat()),
        (r#"{"type":"record","name":"R","fields":[{"name":"raw","type":"string"}]}"#, &digits),
        (r#"{"type":"record","name":"S","fields":[{"name":"int","type":["int","long"]}]}"#, &|rng| {
            vec![rng.u8(..2) * 2, rng.u8(..128)]
        }),
    ];
    let mut rng = Rng::with_seed(48);
    for _ in 0..300 {
        let mut chosen: Vec<_> = branches.iter().filter(|_| rng.bool()).collect();
        rng.shuffle(&mut chosen);
        let schema = format!("[{}]", chosen.iter().map(|(schema, _)| *schema).collect::<Vec<_>>().join(","));
        let avro = avro(&schema);
        for (index, (_, generate)) in chosen.iter().enumerate() {
            let bytes = [vec![index as u8 * 2], generate(&mut rng)].concat();
            let printed = avro.decode(&bytes).unwrap().to_string();
            assert_eq!(avro.encode(&Json::parse(&printed).unwrap()), Ok(bytes), "{printed} in {schema}");
        }
    }
}
