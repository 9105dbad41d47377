//! Encodes JSON values as Protobuf's scalar types and enums.

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use model::varint::zigzag_encode;
use prost_reflect::Kind;
use prost_reflect::prost::encoding::encode_varint;

use crate::json::{Json, Number};
use crate::mismatch::Mismatch;
use crate::numeric::{self, Float};

/// Protobuf's JSON mapping accepts base64 with or without padding.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// Returns the bytes of a value, without a tag or a length.
pub(super) fn encode(kind: &Kind, value: &Json) -> Result<Vec<u8>, Mismatch> {
    let signed = |value: i64| varint(value.cast_unsigned());
    let zigzag = |value: i64| varint(zigzag_encode(value));
    let bytes = match (kind, value) {
        (Kind::Double, _) => float::<f64>(value)?.map(|it| it.to_le_bytes().to_vec()),
        (Kind::Float, _) => float::<f32>(value)?.map(|it| it.to_le_bytes().to_vec()),
        (Kind::Int32, _) => integer::<i32>(value).map(|it| signed(it.into())),
        (Kind::Int64, _) => integer(value).map(signed),
        (Kind::Uint32, _) => integer::<u32>(value).map(|it| varint(it.into())),
        (Kind::Uint64, _) => integer(value).map(varint),
        (Kind::Sint32, _) => integer::<i32>(value).map(|it| zigzag(it.into())),
        (Kind::Sint64, _) => integer(value).map(zigzag),
        (Kind::Fixed32, _) => integer::<u32>(value).map(|it| it.to_le_bytes().to_vec()),
        (Kind::Fixed64, _) => integer::<u64>(value).map(|it| it.to_le_bytes().to_vec()),
        (Kind::Sfixed32, _) => integer::<i32>(value).map(|it| it.to_le_bytes().to_vec()),
        (Kind::Sfixed64, _) => integer::<i64>(value).map(|it| it.to_le_bytes().to_vec()),
        (Kind::Bool, Json::Bool(value)) => Some(vec![u8::from(*value)]),
        (Kind::String, Json::String(text)) => Some(text.clone().into_bytes()),
        (Kind::Bytes, Json::String(text)) => BASE64.decode(text.replace('-', "+").replace('_', "/")).ok(),
        (Kind::Enum(kind), Json::String(name)) => kind.get_value_by_name(name).map(|it| signed(it.number().into())),
        (Kind::Enum(kind), Json::Null) if kind.full_name() == "google.protobuf.NullValue" => Some(vec![0]),
        (Kind::Enum(_), _) => integer::<i32>(value).map(|it| signed(it.into())),
        _ => None,
    };
    bytes.ok_or_else(|| match kind {
        Kind::Bytes => Mismatch::expected("a base64 string", value),
        Kind::Enum(kind) => Mismatch::expected(&format!("a value of {}", kind.full_name()), value),
        scalar => Mismatch::expected(&format!("{scalar:?}").to_lowercase(), value),
    })
}

fn varint(value: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_varint(value, &mut bytes);
    bytes
}

/// Any number may be written as a string.
fn number(value: &Json) -> Option<Number> {
    match value {
        Json::Number(number) => Some(number.clone()),
        Json::String(text) => Number::parse(text).or_else(|| Number::parse(&text.parse::<i128>().ok()?.to_string())),
        _ => None,
    }
}

fn integer<T: TryFrom<i128>>(value: &Json) -> Option<T> {
    numeric::integer(&number(value)?)
}

/// Returns `None` if the value is not a number.
fn float<F: Float>(value: &Json) -> Result<Option<F>, Mismatch> {
    match number(value) {
        Some(number) => numeric::float(&number).map(Some),
        None => Ok(value.as_str().and_then(numeric::non_finite)),
    }
}
