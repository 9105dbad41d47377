//! Checks descriptors for nesting that the Protobuf libraries can't handle. `source` does the same for text.

use prost_reflect::{DescriptorPool, DynamicMessage, FileDescriptor, Value};

use super::source::check_name_parts;

const FILE_TYPE: &str = "google.protobuf.FileDescriptorProto";

/// Decodes a descriptor. Unlike `FileDescriptorProto`, the result keeps custom options.
pub(super) fn decode(bytes: &[u8]) -> Option<DynamicMessage> {
    let kind = DescriptorPool::global().get_message_by_name(FILE_TYPE)?;
    DynamicMessage::decode(kind, bytes).ok()
}

/// Rejects long names and uninterpreted options in any part of a descriptor. The compiler would parse such an option
/// recursively, without a depth limit.
pub(super) fn check(part: &DynamicMessage) -> Result<(), String> {
    part.fields().try_for_each(|(field, value)| match (field.name(), value) {
        ("uninterpreted_option", _) => {
            Err("the descriptor has an uninterpreted_option; send a compiled descriptor or the .proto text".to_owned())
        }
        ("package" | "name" | "type_name" | "extendee" | "input_type" | "output_type", Value::String(name)) => {
            check_name_parts(name.trim_start_matches('.').split('.').count())
        }
        (_, Value::Message(inner)) => check(inner),
        (_, Value::List(items)) => items.iter().filter_map(Value::as_message).try_for_each(check),
        _ => Ok(()),
    })
}

/// Checks that the custom options of a compiled file can be decoded; `prost-reflect` panics otherwise. The parts of an
/// option's name and the braces of its value can together exceed the decoder's depth limit.
pub(super) fn check_options(file: &FileDescriptor) -> Result<(), String> {
    let Some(kind) = file.parent_pool().get_message_by_name(FILE_TYPE) else { return Ok(()) };
    let decoded = DynamicMessage::decode(kind, file.encode_to_vec().as_slice());
    decoded.map(drop).map_err(|_| "an option is nested too deeply".to_owned())
}
