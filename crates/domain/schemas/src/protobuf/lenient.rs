//! Rewrites files that Confluent's registry accepts and the compiler rejects. There are three such cases:
//!
//! * A dotted name whose first part also occurs in an enclosing scope. In the package `io.confluent.shop`, the compiler
//!   looks for `confluent.field_meta` only in `io.confluent`.
//! * Options such as `confluent.field_meta` without their import, as in Debezium's schemas.
//! * Fields of a proto2 message with the same default JSON name, such as `a_b` and `aB`.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto};
use prost_reflect::{DynamicMessage, ReflectMessage, Value};

use super::print::lower_camel;

/// The file that defines Confluent's options.
pub(super) const META: &str = "confluent/meta.proto";

/// The full names of messages, enums and extensions, each with a leading dot.
#[derive(Default)]
pub(super) struct Symbols(BTreeSet<String>);

impl Symbols {
    pub(super) fn add_file(&mut self, file: &FileDescriptorProto) {
        self.add(&package_scope(file.package()), &file.message_type, &file.enum_type, &file.extension);
    }

    fn add(
        &mut self,
        scope: &str,
        messages: &[DescriptorProto],
        enums: &[EnumDescriptorProto],
        extensions: &[FieldDescriptorProto],
    ) {
        let names =
            enums.iter().map(EnumDescriptorProto::name).chain(extensions.iter().map(FieldDescriptorProto::name));
        self.0.extend(names.map(|name| format!("{scope}.{name}")));
        for message in messages {
            let name = format!("{scope}.{}", message.name());
            self.add(&name, &message.nested_type, &message.enum_type, &message.extension);
            self.0.insert(name);
        }
    }

    /// Looks for a relative name in a scope, and then in each enclosing one.
    fn resolve(&self, scope: &str, name: &str) -> Option<String> {
        let scopes = std::iter::successors(Some(scope), |scope| Some(scope.rsplit_once('.')?.0));
        scopes.map(|scope| format!("{scope}.{name}")).find(|full_name| self.0.contains(full_name))
    }
}

/// Adds the import of [`META`] to a `FileDescriptorProto` that lacks it.
pub(super) fn import_meta(file: &mut DynamicMessage) {
    let import = Value::String(META.to_owned());
    if let Some(Value::List(imports)) = file.get_field_by_name_mut("dependency")
        && !imports.contains(&import)
    {
        imports.push(import);
    }
}

/// Rewrites a `FileDescriptorProto`.
pub(super) fn rewrite(file: &mut DynamicMessage, symbols: &Symbols) {
    let scope = package_scope(&string(file, "package"));
    rewrite_part(file, &scope, symbols);
}

fn rewrite_part(part: &mut DynamicMessage, scope: &str, symbols: &Symbols) {
    let mut scope = scope.to_owned();
    if part.descriptor().name() == "DescriptorProto" {
        scope = format!("{scope}.{}", string(part, "name"));
        if let Some(Value::List(fields)) = part.get_field_by_name_mut("field") {
            separate_json_names(fields);
        }
    }
    for (field, value) in part.fields_mut() {
        match (field.name(), value) {
            ("type_name" | "extendee" | "input_type" | "output_type" | "name_part", Value::String(name)) => {
                if let Some(full_name) = symbols.resolve(&scope, name).filter(|_| name.contains('.')) {
                    *name = full_name;
                }
            }
            (_, Value::Message(inner)) => rewrite_part(inner, &scope, symbols),
            (_, Value::List(items)) => {
                for item in items.iter_mut().filter_map(Value::as_message_mut) {
                    rewrite_part(item, &scope, symbols);
                }
            }
            _ => {}
        }
    }
}

/// Makes the field's own name its JSON name, if several fields have the same default.
fn separate_json_names(fields: &mut [Value]) {
    let mut by_default: BTreeMap<String, Vec<&mut DynamicMessage>> = BTreeMap::new();
    for field in fields.iter_mut().filter_map(Value::as_message_mut) {
        let default = lower_camel(&string(field, "name"));
        if !field.has_field_by_name("json_name") || string(field, "json_name") == default {
            by_default.entry(default).or_default().push(field);
        }
    }
    for field in by_default.into_values().filter(|fields| fields.len() > 1).flatten() {
        field.set_field_by_name("json_name", Value::String(string(field, "name")));
    }
}

fn package_scope(package: &str) -> String {
    if package.is_empty() { String::new() } else { format!(".{package}") }
}

fn string(message: &DynamicMessage, field: &str) -> String {
    message.get_field_by_name(field).and_then(|value| value.as_str().map(str::to_owned)).unwrap_or_default()
}
