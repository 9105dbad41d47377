//! Converts values between Protobuf's binary encoding and its JSON mapping, as `docs/schema-values.md` describes.
//!
//! `prost-reflect` has such a conversion, but it rounds numbers, drops the sign of -0.0, and recurses without a limit
//! into `Any`.

use prost_reflect::MessageDescriptor;

mod decode;
mod encode;
mod scalar;

pub(super) use decode::decode;
pub(super) use encode::encode;

/// The maximum number of nested messages, including map entries. It is the default limit of Protobuf's libraries.
const MAX_DEPTH: usize = 100;

/// The JSON form of a message type.
#[derive(Clone, Copy, PartialEq)]
enum Form {
    /// An object with the fields.
    Object,
    /// The value of field 1: the wrapper types, `Struct` and `ListValue`.
    Unwrapped,
    /// A string, which `prost-reflect` converts: `Timestamp`, `Duration` and `FieldMask`.
    Text,
    /// Any JSON value.
    Value,
    /// The form of the contained message, with its type in `@type`.
    Any,
}

impl Form {
    fn of(message: &MessageDescriptor) -> Form {
        match message.full_name().strip_prefix("google.protobuf.").unwrap_or_default() {
            "BoolValue" | "BytesValue" | "DoubleValue" | "FloatValue" | "Int32Value" | "Int64Value" | "StringValue"
            | "UInt32Value" | "UInt64Value" | "Struct" | "ListValue" => Form::Unwrapped,
            "Timestamp" | "Duration" | "FieldMask" => Form::Text,
            "Value" => Form::Value,
            "Any" => Form::Any,
            _ => Form::Object,
        }
    }
}

/// Returns the type that the URL in an `Any` names.
fn any_type(any: &MessageDescriptor, url: &str) -> Option<MessageDescriptor> {
    any.parent_pool().get_message_by_name(url.rsplit_once('/')?.1)
}

/// Returns true if an `Any` has a message of this type under the key `value`, and not its fields.
fn is_under_value(message: &MessageDescriptor) -> bool {
    Form::of(message) != Form::Object || message.full_name() == "google.protobuf.Empty"
}

#[cfg(test)]
mod tests;
