//! Protobuf compatibility rules: field numbers must keep their meaning. Differences are named as in Confluent's
//! registry.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::{Cardinality, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor};

use super::Protobuf;
use crate::difference::Difference;

/// The maximum number of differences to report.
const MAX_DIFFERENCES: usize = 100;

/// The maximum depth of nested messages to compare. A chain of messages that reference each other could otherwise
/// overflow the stack.
const MAX_DEPTH: usize = 64;

impl Protobuf {
    /// Returns the reasons why this schema may misread data written with `writer`. Empty if they are compatible.
    pub(crate) fn unreadable(&self, writer: &Protobuf) -> Vec<Difference> {
        let (Some(old), Some(new)) = (writer.file(), self.file()) else { return Vec::new() };
        let mut check = Check { files: [old.clone(), new.clone()], seen: BTreeSet::new(), depth: 0, found: Vec::new() };
        if old.package_name() != new.package_name() {
            let (old, new) = (old.package_name(), new.package_name());
            let reason =
                format!("the package is {new:?} in the {{reader}} schema, and {old:?} in the {{writer}} schema");
            check.found.push(Difference::new("PACKAGE_CHANGED", "#/", reason));
        }
        check.messages(&old.messages().collect::<Vec<_>>(), &new.messages().collect::<Vec<_>>(), "#");
        check.found.truncate(MAX_DIFFERENCES);
        check.found
    }
}

struct Check {
    /// The two schemas themselves, without the files that they import.
    files: [FileDescriptor; 2],
    /// The pairs of messages already compared, by full name. Needed because messages can be recursive.
    seen: BTreeSet<(String, String)>,
    /// The current nesting depth, in messages.
    depth: usize,
    found: Vec<Difference>,
}

/// Returns the compatibility group of a type. Types in the same group are wire-compatible.
fn group(kind: &Kind) -> u8 {
    match kind {
        Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => 0,
        Kind::Sint32 | Kind::Sint64 => 1,
        Kind::String | Kind::Bytes => 2,
        Kind::Fixed32 | Kind::Sfixed32 => 3,
        Kind::Fixed64 | Kind::Sfixed64 => 4,
        Kind::Float => 5,
        Kind::Double => 6,
        Kind::Message(_) => 7,
    }
}

/// Returns the name of the field's oneof, ignoring the synthetic oneof that represents a proto3 `optional` field.
fn oneof(field: &FieldDescriptor) -> Option<String> {
    field.containing_oneof().filter(|oneof| !oneof.is_synthetic()).map(|oneof| oneof.name().to_owned())
}

impl Check {
    fn add(&mut self, kind: &'static str, path: &str, reason: &str) {
        self.found.push(Difference::new(kind, path, reason));
    }

    fn messages(&mut self, old: &[MessageDescriptor], new: &[MessageDescriptor], path: &str) {
        let by_name: BTreeMap<&str, &MessageDescriptor> = new.iter().map(|message| (message.name(), message)).collect();
        for message in old.iter().filter(|message| !message.is_map_entry()) {
            let path = format!("{path}/{}", message.name());
            match by_name.get(message.name()) {
                Some(other) => self.message(message, other, &path),
                None => {
                    self.add("MESSAGE_REMOVED", &path, "the {reader} schema lacks a message of the {writer} schema")
                }
            }
        }
    }

    fn message(&mut self, old: &MessageDescriptor, new: &MessageDescriptor, path: &str) {
        if self.found.len() >= MAX_DIFFERENCES
            || !self.seen.insert((old.full_name().to_owned(), new.full_name().to_owned()))
        {
            return;
        }
        if self.depth == MAX_DEPTH {
            return self.add("FIELD_NAMED_TYPE_CHANGED", path, "the messages are nested too deeply to compare");
        }
        self.depth += 1;
        let by_number = |message: &MessageDescriptor| -> BTreeMap<u32, FieldDescriptor> {
            message.fields().map(|field| (field.number(), field)).collect()
        };
        let (olds, news) = (by_number(old), by_number(new));
        // Removing a whole oneof is safe, as its fields just become unknown fields. If part of it remains, the reader
        // would lose track of which case is set.
        let remaining_fields = olds.values().filter(|field| news.contains_key(&field.number()));
        let remaining_oneofs: BTreeSet<String> = remaining_fields.chain(news.values()).filter_map(oneof).collect();
        for (number, field) in &olds {
            let path = format!("{path}/{number}");
            match news.get(number) {
                Some(other) => self.field(field, other, &path),
                None if field.cardinality() == Cardinality::Required => {
                    self.add(
                        "REQUIRED_FIELD_REMOVED",
                        &path,
                        "the {reader} schema lacks a required field of the {writer} schema",
                    );
                }
                None if oneof(field).is_some_and(|name| remaining_oneofs.contains(&name)) => {
                    let reason = "the {reader} schema lacks a field of a oneof in the {writer} schema";
                    self.add("ONEOF_FIELD_REMOVED", &path, reason);
                }
                None => {}
            }
        }
        for (number, field) in news.iter().filter(|(number, _)| !olds.contains_key(number)) {
            if field.cardinality() == Cardinality::Required {
                let reason = "the {reader} schema has a required field that the {writer} schema lacks";
                self.add("REQUIRED_FIELD_ADDED", &format!("{path}/{number}"), reason);
            }
        }
        for members in new.oneofs().filter(|it| !it.is_synthetic()) {
            // Fields that were independent, or in different oneofs, now exclude each other.
            let before = members.fields().filter_map(|field| olds.get(&field.number()));
            let groups: BTreeSet<String> =
                before.map(|field| oneof(field).unwrap_or_else(|| format!("#{}", field.number()))).collect();
            if groups.len() > 1 {
                let moved = groups.iter().filter(|name| name.starts_with('#')).count();
                let kind = if moved > 1 { "MULTIPLE_FIELDS_MOVED_TO_ONEOF" } else { "FIELD_MOVED_TO_EXISTING_ONEOF" };
                let reason =
                    "fields that can be set together in the {writer} schema are in a oneof in the {reader} schema";
                self.add(kind, &format!("{path}/{}", members.name()), reason);
            }
        }
        self.messages(&old.child_messages().collect::<Vec<_>>(), &new.child_messages().collect::<Vec<_>>(), path);
        self.depth -= 1;
    }

    fn field(&mut self, old: &FieldDescriptor, new: &FieldDescriptor, path: &str) {
        match (old.is_map(), new.is_map()) {
            (true, true) => {
                if let (Kind::Message(old), Kind::Message(new)) = (old.kind(), new.kind()) {
                    self.kinds(&old.map_entry_key_field().kind(), &new.map_entry_key_field().kind(), path);
                    self.kinds(&old.map_entry_value_field().kind(), &new.map_entry_value_field().kind(), path);
                }
                return;
            }
            (false, false) => {}
            _ => return self.add("FIELD_KIND_CHANGED", path, "only one of the schemas has a map here"),
        }
        let before = self.found.len();
        self.kinds(&old.kind(), &new.kind(), path);
        let is_number = !matches!(group(&new.kind()), 2 | 7);
        if self.found.len() == before
            && is_number
            && (old.is_list(), old.is_required()) != (new.is_list(), new.is_required())
        {
            let reason = "the number is repeated or required in only one of the schemas";
            self.add("FIELD_NUMERIC_LABEL_CHANGED", path, reason);
        }
    }

    fn kinds(&mut self, old: &Kind, new: &Kind, path: &str) {
        match (old, new) {
            (Kind::Message(old), Kind::Message(new)) => self.used_message(old, new, path),
            (old, new) if (group(old) == 7) != (group(new) == 7) => {
                self.add("FIELD_KIND_CHANGED", path, "only one of the schemas has a message here");
            }
            (old, new) if group(old) != group(new) => {
                let reason =
                    format!("the {{reader}} schema has {new:?}, and can't read the {old:?} of the {{writer}} schema");
                self.add("FIELD_SCALAR_KIND_CHANGED", path, &reason);
            }
            _ => {}
        }
    }

    /// Compares the message types of two fields. Only imported types are compared in depth here: types from the schemas
    /// themselves are compared where they are defined.
    fn used_message(&mut self, old: &MessageDescriptor, new: &MessageDescriptor, path: &str) {
        let local_name = |message: &MessageDescriptor| {
            let package = format!("{}.", message.package_name());
            message.full_name().strip_prefix(&package).unwrap_or(message.full_name()).to_owned()
        };
        let (old_name, new_name) = (local_name(old), local_name(new));
        if old_name != new_name {
            let reason = format!("the {{reader}} schema has {new_name}, and the {{writer}} schema {old_name}");
            return self.add("FIELD_NAMED_TYPE_CHANGED", path, &reason);
        }
        if old.parent_file() != self.files[0] || new.parent_file() != self.files[1] {
            self.message(old, new, &format!("{path}/{new_name}"));
        }
    }
}
