//! The logical types of Avro 1.12, and the JSON form of those that are stored as `bytes` or `fixed`.

use super::binary::{Reader, from_latin1, to_latin1, write_bytes, write_long};
use super::decimal::{self, MAX_BYTES, MAX_DIGITS};
use super::temporal::Temporal;
use crate::avro::Kind;
use crate::json::{Json, Number};
use crate::mismatch::Mismatch;
use crate::numeric;

/// The key of the object that holds the underlying bytes of a logical type: `{"raw": "\u0007Ï"}`.
const RAW: &str = "raw";

/// The parts of a duration. Each is a little-endian `u32`.
const DURATION_PARTS: [&str; 3] = ["months", "days", "milliseconds"];

/// A logical type that has its own JSON form. A `uuid` on a `string` has none.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Logical {
    Temporal(Temporal),
    Binary(Binary),
}

/// A logical type that is stored as `bytes` or `fixed`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Binary {
    /// `size` is that of a `fixed` type, and `None` for `bytes`.
    Decimal {
        precision: usize,
        scale: i64,
        size: Option<u64>,
    },
    BigDecimal,
    Uuid,
    Duration,
}

impl Logical {
    /// Returns the logical type in the definition of a primitive type. As the specification demands, an unknown or
    /// invalid logical type is ignored.
    pub(crate) fn of_primitive(kind: &Kind, definition: &Json) -> Option<Logical> {
        Some(Logical::Temporal(match (kind, definition.get("logicalType")?.as_str()?) {
            (Kind::Bytes, "decimal") => return Binary::decimal(definition, None).map(Logical::Binary),
            (Kind::Bytes, "big-decimal") => return Some(Logical::Binary(Binary::BigDecimal)),
            (Kind::Int, "date") => Temporal::Date,
            (Kind::Int, "time-millis") => Temporal::Time(3),
            (Kind::Long, "time-micros") => Temporal::Time(6),
            (Kind::Long, "timestamp-millis") => Temporal::Timestamp(3),
            (Kind::Long, "timestamp-micros") => Temporal::Timestamp(6),
            (Kind::Long, "timestamp-nanos") => Temporal::Timestamp(9),
            (Kind::Long, "local-timestamp-millis") => Temporal::LocalTimestamp(3),
            (Kind::Long, "local-timestamp-micros") => Temporal::LocalTimestamp(6),
            (Kind::Long, "local-timestamp-nanos") => Temporal::LocalTimestamp(9),
            _ => return None,
        }))
    }

    /// Returns the logical type in the definition of a `fixed` type.
    pub(crate) fn of_fixed(size: u64, definition: &Json) -> Option<Logical> {
        Some(Logical::Binary(match (size, definition.get("logicalType")?.as_str()?) {
            (_, "decimal") => Binary::decimal(definition, Some(size))?,
            (16, "uuid") => Binary::Uuid,
            (12, "duration") => Binary::Duration,
            _ => return None,
        }))
    }
}

impl Binary {
    fn decimal(definition: &Json, size: Option<u64>) -> Option<Binary> {
        let precision = i32::try_from(definition.get("precision")?.as_i64()?).ok()?;
        let scale = definition.get("scale").map_or(Some(0), Json::as_i64)?;
        let fits =
            size.is_none_or(|size| f64::from(precision) <= (8.0 * size as f64 - 1.0) * std::f64::consts::LOG10_2);
        let is_valid = fits && precision > 0 && (0..=precision.into()).contains(&scale);
        is_valid.then_some(Binary::Decimal { precision: precision as usize, scale, size })
    }

    /// Converts the underlying bytes to JSON. Bytes that are not a valid value are printed in the raw form.
    pub(super) fn to_json(self, bytes: &[u8]) -> Json {
        let value = match self {
            Binary::Decimal { precision, scale, .. } => decimal::to_text(bytes, precision, scale).map(Json::String),
            Binary::BigDecimal => big_decimal_text(bytes).map(Json::String),
            Binary::Uuid => bytes.try_into().ok().map(|bytes| Json::String(uuid_text(u128::from_be_bytes(bytes)))),
            Binary::Duration => {
                let parts = bytes.as_chunks().0.iter().map(|part| Json::from(i64::from(u32::from_le_bytes(*part))));
                Some(Json::Object(DURATION_PARTS.into_iter().map(str::to_owned).zip(parts).collect()))
            }
        };
        value.unwrap_or_else(|| Json::Object(vec![(RAW.to_owned(), to_latin1(bytes))]))
    }

    /// Converts a value to the underlying bytes. The caller checks the size of a `fixed` type.
    pub(super) fn to_bytes(self, value: &Json) -> Result<Vec<u8>, Mismatch> {
        if let Some(bytes) = raw_bytes(value) {
            return Ok(bytes);
        }
        let number = || {
            let number =
                if let Json::Number(it) = value { Some(it.clone()) } else { value.as_str().and_then(Number::parse) };
            number.ok_or_else(|| Mismatch::expected(r#"a decimal such as "19.99""#, value))
        };
        match self {
            Binary::Decimal { precision, scale, size } => {
                let unscaled = decimal::to_unscaled(&number()?, precision, scale)?;
                let size = size.unwrap_or_default();
                if size > MAX_BYTES as u64 {
                    return Err(format!("is a decimal of more than {MAX_BYTES} bytes, which is not supported").into());
                }
                let padding = vec![decimal::sign_byte(&unscaled); (size as usize).saturating_sub(unscaled.len())];
                Ok([padding, unscaled].concat())
            }
            Binary::BigDecimal => {
                let (number, mut bytes) = (number()?, Vec::new());
                let scale = i32::try_from(number.scale()).map_err(|_| "has an exponent that is out of range")?;
                write_bytes(&mut bytes, &decimal::to_unscaled(&number, MAX_DIGITS, scale.into())?);
                write_long(&mut bytes, scale.into());
                Ok(bytes)
            }
            Binary::Uuid => uuid_bytes(value)
                .ok_or_else(|| Mismatch::expected(r#"a UUID such as "123e4567-e89b-12d3-a456-426614174000""#, value)),
            Binary::Duration => duration_bytes(value).ok_or_else(|| {
                Mismatch::expected(r#"a duration such as {"months":1,"days":2,"milliseconds":3}"#, value)
            }),
        }
    }
}

/// Returns the bytes of the raw form. A bare string is never raw, because any mistyped value would then be stored.
fn raw_bytes(value: &Json) -> Option<Vec<u8>> {
    let [(key, bytes)] = value.fields() else { return None };
    from_latin1(bytes).filter(|_| key == RAW)
}

/// A `big-decimal` contains its unscaled integer as `bytes`, followed by its scale as an `int`.
fn big_decimal_text(bytes: &[u8]) -> Option<String> {
    let mut reader = Reader(bytes);
    let (unscaled, scale) = (reader.bytes().ok()?, reader.int().ok()?);
    decimal::to_text(unscaled, MAX_DIGITS, scale.into()).filter(|_| reader.0.is_empty())
}

fn uuid_text(uuid: u128) -> String {
    let hex = format!("{uuid:032x}");
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}

fn uuid_bytes(value: &Json) -> Option<Vec<u8>> {
    let text = value.as_str()?;
    let uuid = u128::from_str_radix(&text.replace('-', ""), 16).ok()?;
    uuid_text(uuid).eq_ignore_ascii_case(text).then(|| uuid.to_be_bytes().to_vec())
}

fn duration_bytes(value: &Json) -> Option<Vec<u8>> {
    let Json::Object(fields) = value else { return None };
    let mut parts = [[0; 4]; 3];
    for (name, part) in fields {
        let Json::Number(part) = part else { return None };
        parts[DURATION_PARTS.iter().position(|known| known == name)?] = numeric::integer::<u32>(part)?.to_le_bytes();
    }
    Some(parts.concat())
}
