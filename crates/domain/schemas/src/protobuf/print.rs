//! Generates `.proto` source from a descriptor. Used to compare schemas, and for clients that only send a descriptor.

use std::collections::BTreeSet;
use std::fmt::Write;

use prost_reflect::{
    Cardinality, DynamicMessage, EnumDescriptor, ExtensionDescriptor, FieldDescriptor, FileDescriptor, Kind, MapKey,
    MessageDescriptor, ServiceDescriptor, Syntax, Value,
};

/// The order of the declarations whose order has no meaning: imports, reservations, extensions and enum values.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    Declared,
    Sorted,
    /// As `Declared`, with the values of a repeated option in brackets. Earlier versions stored this text, although it can't
    /// be parsed if it has such an option.
    Legacy,
}

impl Order {
    fn arrange<T, K: Ord>(self, items: impl IntoIterator<Item = T>, key: impl FnMut(&T) -> K) -> Vec<T> {
        let mut items: Vec<T> = items.into_iter().collect();
        if self == Order::Sorted {
            items.sort_by_key(key);
        }
        items
    }
}

/// Returns the text of a file.
pub(super) fn print(file: &FileDescriptor, order: Order) -> String {
    let mut out = Printer { text: String::new(), depth: 0, order };
    out.line(format_args!("syntax = \"{}\";", if file.syntax() == Syntax::Proto2 { "proto2" } else { "proto3" }));
    if !file.package_name().is_empty() {
        out.line(format_args!("package {};", file.package_name()));
    }
    let descriptor = file.file_descriptor_proto();
    let imports = descriptor.dependency.iter().zip(0..);
    let imports = imports.map(|(name, index)| (descriptor.public_dependency.contains(&index), name));
    for (is_public, name) in order.arrange(imports, |import| *import) {
        out.line(format_args!("import {}{name:?};", if is_public { "public " } else { "" }));
    }
    out.options(&file.options());
    file.messages().for_each(|message| out.message(&message));
    file.enums().for_each(|kind| out.enumeration(&kind));
    out.extensions(file.extensions());
    file.services().for_each(|service| out.service(&service));
    out.text
}

struct Printer {
    text: String,
    depth: usize,
    order: Order,
}

impl Printer {
    fn line(&mut self, line: std::fmt::Arguments<'_>) {
        for _ in 0..self.depth {
            self.text.push_str("  ");
        }
        self.text.write_fmt(line).expect("writing to memory cannot fail");
        self.text.push('\n');
    }

    fn block(&mut self, head: std::fmt::Arguments<'_>, content: impl FnOnce(&mut Self)) {
        self.line(format_args!("{head} {{"));
        self.depth += 1;
        content(self);
        self.depth -= 1;
        self.line(format_args!("}}"));
    }

    fn options(&mut self, options: &DynamicMessage) {
        for (name, value) in named_options(options, self.order) {
            self.line(format_args!("option {name} = {value};"));
        }
    }

    fn message(&mut self, message: &MessageDescriptor) {
        self.block(format_args!("message {}", message.name()), |out| {
            out.options(&message.options());
            let descriptor = message.descriptor_proto();
            for range in out.order.arrange(message.reserved_ranges(), |range| range.start) {
                out.reserved(i64::from(range.start), i64::from(range.end) - 1, 536_870_911);
            }
            for name in out.order.arrange(message.reserved_names(), |name| *name) {
                out.line(format_args!("reserved {name:?};"));
            }
            for range in out.order.arrange(&descriptor.extension_range, |range| range.start()) {
                out.line(format_args!("extensions {} to {};", range.start(), range.end() - 1));
            }
            let mut written = BTreeSet::new();
            for field in by_number(message.fields()) {
                match field.containing_oneof().filter(|oneof| !oneof.is_synthetic()) {
                    None => out.field(&field),
                    Some(oneof) if !written.insert(oneof.name().to_owned()) => {}
                    Some(oneof) => out.block(format_args!("oneof {}", oneof.name()), |out| {
                        out.options(&oneof.options());
                        by_number(oneof.fields()).iter().for_each(|field| out.field(field));
                    }),
                }
            }
            message.child_messages().filter(|inner| !inner.is_map_entry()).for_each(|inner| out.message(&inner));
            message.child_enums().for_each(|inner| out.enumeration(&inner));
            out.extensions(message.child_extensions());
        });
    }

    fn reserved(&mut self, from: i64, to: i64, most: i64) {
        match to {
            to if to == from => self.line(format_args!("reserved {from};")),
            to if to >= most => self.line(format_args!("reserved {from} to max;")),
            to => self.line(format_args!("reserved {from} to {to};")),
        }
    }

    fn field(&mut self, field: &FieldDescriptor) {
        let descriptor = field.field_descriptor_proto();
        let is_member = field.containing_oneof().is_some_and(|oneof| !oneof.is_synthetic());
        let is_proto2 = field.parent_file().syntax() == Syntax::Proto2;
        let label = match field.cardinality() {
            _ if field.is_map() || is_member => "",
            Cardinality::Repeated => "repeated ",
            Cardinality::Required => "required ",
            Cardinality::Optional if is_proto2 || descriptor.proto3_optional() => "optional ",
            Cardinality::Optional => "",
        };
        let kind = match field.kind() {
            Kind::Message(entry) if field.is_map() => {
                let (key, value) = (entry.map_entry_key_field().kind(), entry.map_entry_value_field().kind());
                format!("map<{}, {}>", type_name(&key), type_name(&value))
            }
            kind => type_name(&kind),
        };
        let mut options = Vec::new();
        if let Some(default) = &descriptor.default_value {
            let is_text = matches!(field.kind(), Kind::String | Kind::Bytes);
            options.push(if is_text {
                format!("default = {}", quoted(default.as_bytes()))
            } else {
                format!("default = {default}")
            });
        }
        if field.json_name() != lower_camel(field.name()) {
            options.push(format!("json_name = {:?}", field.json_name()));
        }
        options.extend(
            named_options(&field.options(), self.order).into_iter().map(|(name, value)| format!("{name} = {value}")),
        );
        self.line(format_args!("{label}{kind} {} = {}{};", field.name(), field.number(), in_brackets(&options)));
    }

    fn extensions(&mut self, extensions: impl Iterator<Item = ExtensionDescriptor>) {
        let key = |it: &ExtensionDescriptor| (it.containing_message().full_name().to_owned(), it.number());
        for extension in self.order.arrange(extensions, key) {
            self.extension(&extension);
        }
    }

    fn extension(&mut self, extension: &ExtensionDescriptor) {
        self.block(format_args!("extend .{}", extension.containing_message().full_name()), |out| {
            let is_proto2 = extension.parent_file().syntax() == Syntax::Proto2;
            let label = match extension.cardinality() {
                Cardinality::Repeated => "repeated ",
                _ if is_proto2 => "optional ",
                _ => "",
            };
            let (kind, name) = (type_name(&extension.kind()), extension.name());
            out.line(format_args!("{label}{kind} {name} = {};", extension.number()));
        });
    }

    fn enumeration(&mut self, kind: &EnumDescriptor) {
        self.block(format_args!("enum {}", kind.name()), |out| {
            out.options(&kind.options());
            for range in out.order.arrange(kind.reserved_ranges(), |range| *range.start()) {
                out.reserved(i64::from(*range.start()), i64::from(*range.end()), i64::from(i32::MAX));
            }
            for name in out.order.arrange(kind.reserved_names(), |name| *name) {
                out.line(format_args!("reserved {name:?};"));
            }
            // The first value is the default, so it stays first.
            let default = kind.default_value().number();
            for value in out
                .order
                .arrange(kind.values(), |value| (value.number() != default, value.number(), value.name().to_owned()))
            {
                let options: Vec<String> = named_options(&value.options(), out.order)
                    .into_iter()
                    .map(|(name, value)| format!("{name} = {value}"))
                    .collect();
                out.line(format_args!("{} = {}{};", value.name(), value.number(), in_brackets(&options)));
            }
        });
    }

    fn service(&mut self, service: &ServiceDescriptor) {
        self.block(format_args!("service {}", service.name()), |out| {
            out.options(&service.options());
            for method in service.methods() {
                let stream = |is_stream| if is_stream { "stream " } else { "" };
                let (input, output) = (method.input(), method.output());
                out.line(format_args!(
                    "rpc {} ({}.{}) returns ({}.{});",
                    method.name(),
                    stream(method.is_client_streaming()),
                    input.full_name(),
                    stream(method.is_server_streaming()),
                    output.full_name()
                ));
            }
        });
    }
}

fn by_number(fields: impl Iterator<Item = FieldDescriptor>) -> Vec<FieldDescriptor> {
    let mut fields: Vec<_> = fields.collect();
    fields.sort_by_key(FieldDescriptor::number);
    fields
}

fn in_brackets(options: &[String]) -> String {
    if options.is_empty() { String::new() } else { format!(" [{}]", options.join(", ")) }
}

fn type_name(kind: &Kind) -> String {
    match kind {
        Kind::Message(message) => format!(".{}", message.full_name()),
        Kind::Enum(kind) => format!(".{}", kind.full_name()),
        scalar => format!("{scalar:?}").to_lowercase(),
    }
}

/// Returns the default JSON name of a field, which applies unless the schema sets `json_name`.
pub(super) fn lower_camel(name: &str) -> String {
    let mut out = String::new();
    let mut is_next_upper = false;
    for letter in name.chars() {
        match letter {
            '_' => is_next_upper = true,
            letter if std::mem::take(&mut is_next_upper) => out.push(letter.to_ascii_uppercase()),
            letter => out.push(letter),
        }
    }
    out
}

/// Returns the options that are set, ordered by field number: first the standard ones, then the extensions.
fn named_options(options: &DynamicMessage, order: Order) -> Vec<(String, String)> {
    let own = options.fields().filter(|(field, _)| field.name() != "uninterpreted_option");
    let own = own.map(|(field, value)| (field.name().to_owned(), value, field.kind()));
    let others = options.extensions().map(|(field, value)| (format!("({})", field.full_name()), value, field.kind()));
    let mut named = Vec::new();
    for (name, value, kind) in own.chain(others) {
        // A repeated option is written once for each value.
        let values = value.as_list().filter(|_| order != Order::Legacy).unwrap_or(std::slice::from_ref(value));
        named.extend(values.iter().map(|value| (name.clone(), written(value, &kind))));
    }
    named
}

fn written(value: &Value, kind: &Kind) -> String {
    match (value, kind) {
        (Value::EnumNumber(number), Kind::Enum(kind)) => {
            kind.get_value(*number).map_or_else(|| number.to_string(), |value| value.name().to_owned())
        }
        (Value::Bool(value), _) => value.to_string(),
        (Value::I32(value) | Value::EnumNumber(value), _) => value.to_string(),
        (Value::I64(value), _) => value.to_string(),
        (Value::U32(value), _) => value.to_string(),
        (Value::U64(value), _) => value.to_string(),
        (Value::F32(value), _) => value.to_string(),
        (Value::F64(value), _) => value.to_string(),
        (Value::String(text), _) => quoted(text.as_bytes()),
        (Value::Bytes(bytes), _) => quoted(bytes),
        (Value::Message(message), _) => {
            let parts =
                message.fields().map(|(field, value)| format!("{}: {}", field.name(), written(value, &field.kind())));
            format!("{{ {} }}", parts.collect::<Vec<_>>().join(", "))
        }
        (Value::List(all), kind) => {
            format!("[{}]", all.iter().map(|it| written(it, kind)).collect::<Vec<_>>().join(", "))
        }
        (Value::Map(all), Kind::Message(entry)) => {
            let kind = entry.map_entry_value_field().kind();
            let mut parts: Vec<String> = all
                .iter()
                .map(|(key, value)| format!("{{ key: {}, value: {} }}", key_text(key), written(value, &kind)))
                .collect();
            parts.sort(); // the map itself has no order
            format!("[{}]", parts.join(", "))
        }
        (Value::Map(_), _) => "[]".to_owned(),
    }
}

fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::Bool(value) => value.to_string(),
        MapKey::I32(value) => value.to_string(),
        MapKey::I64(value) => value.to_string(),
        MapKey::U32(value) => value.to_string(),
        MapKey::U64(value) => value.to_string(),
        MapKey::String(text) => quoted(text.as_bytes()),
    }
}

/// Returns a quoted Protobuf string literal. Protobuf's escape sequences differ from Rust's.
fn quoted(bytes: &[u8]) -> String {
    let mut out = String::from("\"");
    for byte in bytes {
        match byte {
            b'"' => out.push_str("\\\""),
            b'\\' => out.push_str("\\\\"),
            b'\n' => out.push_str("\\n"),
            0x20..=0x7e => out.push(char::from(*byte)),
            byte => out.push_str(&format!("\\{byte:03o}")),
        }
    }
    out.push('"');
    out
}
