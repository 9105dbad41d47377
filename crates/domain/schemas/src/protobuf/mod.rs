//! Protobuf schemas: a `.proto` file and its imports.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use prost_reflect::{DescriptorPool, FileDescriptor, MessageDescriptor};
use protox::file::{File, FileResolver};
use protox::{Compiler, Error};

use self::imports::Files;
use self::print::Order;
use crate::json::Json;

mod built_in;
mod check;
mod descriptor;
mod imports;
mod lenient;
mod message_index;
mod print;
mod source;
mod value;

/// The file name given to the schema itself, as opposed to its imports.
const ROOT: &str = "schema.proto";

/// A schema with the files that it imports.
#[derive(Clone, Debug)]
pub(crate) struct Protobuf {
    pool: DescriptorPool,
    /// The original source text, or `None` if the schema was submitted as a descriptor.
    source: Option<String>,
}

impl Protobuf {
    /// Parses a schema: either the text of a `.proto` file, or a base64-encoded `FileDescriptorProto`, which clients
    /// send if they only have generated code. `references` holds the names and texts of the imported files.
    pub(crate) fn parse(text: &str, references: &[(&str, &str)]) -> Result<Self, String> {
        let texts = [&[(ROOT, text)], references].concat();
        let mut files = Files::default();
        for (name, text) in &texts {
            let file = read(name, text)?;
            check_map_entries(&file.file_descriptor_proto().message_type)?;
            files.add(file);
        }
        // A schema that compiles as it is keeps the meaning that it has for other compilers.
        let pool = compile(files.clone()).or_else(|err| compile(rewritten(&files, &texts).ok_or(err)?))?;
        let source = BASE64.decode(text.trim()).is_err().then(|| text.to_owned());
        let schema = Protobuf { pool, source };
        schema.file().iter().try_for_each(descriptor::check_options)?;
        Ok(schema)
    }

    fn file(&self) -> Option<FileDescriptor> {
        self.pool.get_file_by_name(ROOT)
    }

    /// Returns the text to store: the original source with its comments, or a generated one if there is no source.
    pub(crate) fn canonical(&self) -> String {
        self.source.clone().unwrap_or_else(|| self.generated())
    }

    /// Returns a generated text, which does not depend on comments and white space.
    pub(crate) fn generated(&self) -> String {
        self.file().map(|file| print::print(&file, Order::Declared)).unwrap_or_default()
    }

    /// Returns the text that earlier versions stored as the normalized one.
    pub(crate) fn legacy_text(&self) -> String {
        self.file().map(|file| print::print(&file, Order::Legacy)).unwrap_or_default()
    }

    /// Returns a normalized text, which is identical for equivalent schemas.
    pub(crate) fn normalized(&self) -> String {
        self.file().map(|file| print::print(&file, Order::Sorted)).unwrap_or_default()
    }

    /// Returns the descriptor in base64.
    pub(crate) fn serialized(&self) -> String {
        let bytes = self.file().map(|file| file.encode_to_vec()).unwrap_or_default();
        // Strip the source locations, which are useless without the source. Work on the encoded bytes, because
        // `FileDescriptorProto` drops custom options (extensions).
        let descriptor = FileDescriptorProto::decode(bytes.as_slice()).ok().filter(|it| it.source_code_info.is_some());
        let bytes = match descriptor {
            Some(_) => without_positions(&bytes).unwrap_or(bytes),
            None => bytes,
        };
        BASE64.encode(bytes)
    }

    /// Returns the first message type, which most records have.
    pub(crate) fn first_message(&self) -> Option<MessageDescriptor> {
        self.file()?.messages().next()
    }

    /// Decodes a value to JSON. `bytes` starts with the message indexes.
    pub(crate) fn decode(&self, bytes: &[u8]) -> Result<Json, String> {
        let (message, rest) = self.split_index(bytes)?;
        value::decode(message, rest)
    }

    /// Encodes a value as the same message type as `original`, with the same message index.
    pub(crate) fn encode_like(&self, value: &Json, original: &[u8]) -> Result<Vec<u8>, String> {
        let (message, rest) = self.split_index(original)?;
        Ok([&original[..original.len() - rest.len()], &value::encode(&message, value)?].concat())
    }

    /// Encodes a value as the first message type of the schema, prefixed with its message index.
    pub(crate) fn encode(&self, value: &Json) -> Result<Vec<u8>, String> {
        let message = self.first_message().ok_or("the schema has no message")?;
        Ok([vec![0], value::encode(&message, value)?].concat())
    }
}

fn compile(files: Files) -> Result<DescriptorPool, String> {
    let order = files.dependency_order(ROOT)?;
    let mut compiler = Compiler::with_file_resolver(files);
    compiler.include_imports(true);
    compiler.open_files(order).map_err(|err| in_words(&err))?;
    Ok(compiler.descriptor_pool())
}

/// Returns the files after the rewrites of [`lenient`], or `None` if nothing changes. `texts` are their names and texts.
fn rewritten(files: &Files, texts: &[(&str, &str)]) -> Option<Files> {
    let symbols = files.symbols();
    let mut result = Files::default();
    let mut has_changed = false;
    for (name, text) in texts {
        // Only the encoded form of a descriptor has its custom options.
        let bytes = match BASE64.decode(text.trim()) {
            Ok(bytes) => renamed(&bytes, name),
            Err(_) => files.open_file(name).ok()?.file_descriptor_proto().encode_to_vec(),
        };
        let original = descriptor::decode(&bytes)?;
        let mut file = original.clone();
        if text.contains("_meta)") {
            lenient::import_meta(&mut file);
        }
        lenient::rewrite(&mut file, &symbols);
        has_changed |= file != original;
        result.add(File::decode_file_descriptor_proto(file.encode_to_vec().as_slice()).ok()?);
    }
    has_changed.then_some(result)
}

/// Parses a file from its source text, or from its base64-encoded descriptor.
fn read(name: &str, text: &str) -> Result<File, String> {
    if let Ok(bytes) = BASE64.decode(text.trim()) {
        let descriptor =
            FileDescriptorProto::decode(bytes.as_slice()).map_err(|err| format!("it is not a descriptor: {err}"))?;
        if descriptor.message_type.is_empty() && descriptor.enum_type.is_empty() && descriptor.dependency.is_empty() {
            return Err("the descriptor has no messages".to_owned());
        }
        if descriptor.syntax() == "editions" {
            return Err(source::NO_EDITIONS.to_owned());
        }
        descriptor::check(&descriptor::decode(&bytes).ok_or("it is not a descriptor")?)?;
        return File::decode_file_descriptor_proto(renamed(&bytes, name).as_slice()).map_err(|err| err.to_string());
    }
    File::from_source(name, &source::prepare(text)?).map_err(|err| in_words(&err))
}

/// Confluent's serializers write a map as a message with the option `map_entry`. `prost-reflect` panics if such a
/// message lacks a valid key or value.
fn check_map_entries(messages: &[DescriptorProto]) -> Result<(), String> {
    for message in messages {
        let is_entry = message.options.as_ref().is_some_and(|options| {
            let mut unparsed = options.uninterpreted_option.iter().filter(|it| it.identifier_value() != "false");
            options.map_entry() || unparsed.any(|it| it.name.iter().any(|name| name.name_part == "map_entry"))
        });
        let field = |number| message.field.iter().find(|it| it.number() == number && it.label() != Label::Repeated);
        let is_key = |key: Type| !matches!(key, Type::Double | Type::Float | Type::Bytes);
        if is_entry && !field(2).and(field(1)).is_some_and(|key| key.type_name.is_none() && is_key(key.r#type())) {
            let name = message.name();
            return Err(format!(
                "the map entry {name} needs a string or integer key as field 1, and a value as field 2"
            ));
        }
        check_map_entries(&message.nested_type)?;
    }
    Ok(())
}

/// Renames an encoded descriptor by appending a new `name` field, since the last value of a field wins. This leaves the
/// other bytes intact, including extensions that this library does not know.
fn renamed(descriptor: &[u8], name: &str) -> Vec<u8> {
    let name = FileDescriptorProto { name: Some(name.to_owned()), ..FileDescriptorProto::default() };
    [descriptor, &name.encode_to_vec()].concat()
}

/// Returns an encoded descriptor without its source locations (`source_code_info`).
fn without_positions(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut message = descriptor::decode(bytes)?;
    message.clear_field_by_name("source_code_info");
    Some(message.encode_to_vec())
}

/// Formats an error as a single line that includes its source location.
fn in_words(reason: &Error) -> String {
    let text = format!("{reason:?}");
    let first = text.lines().find(|line| !line.trim().is_empty()).unwrap_or("it is not a Protobuf schema");
    first.trim().trim_start_matches("schema.proto:").to_owned()
}

#[cfg(test)]
mod tests;
