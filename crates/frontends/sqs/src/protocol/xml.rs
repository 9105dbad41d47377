//! The responses of the query protocol.

use serde_json::{Value, json};

use super::query::MAPS;
use crate::error::{Error, Service};

/// Returns true for the characters that XML 1.0 can carry, which are those that a message may have.
pub(crate) fn is_allowed(character: char) -> bool {
    matches!(character, '\t' | '\n' | '\r' | ' '..='\u{FFFD}' | '\u{10000}'..)
}

pub(crate) fn encode(service: Service, action: &str, result: &Value, request_id: &str) -> Vec<u8> {
    let metadata = json!({ "RequestId": request_id });
    Writer::document(service, action, [(&format!("{action}Result"), result), ("ResponseMetadata", &metadata)])
}

pub(crate) fn encode_error(service: Service, Error { kind, message }: &Error, request_id: &str) -> Vec<u8> {
    let error = json!({ "Type": kind.fault(), "Code": kind.code(service), "Message": message });
    Writer::document(service, "Error", [("Error", &error), ("RequestId", &request_id.into())])
}

struct Writer<'a> {
    service: Service,
    action: &'a str,
    xml: String,
}

impl<'a> Writer<'a> {
    fn document(service: Service, action: &'a str, members: [(&str, &Value); 2]) -> Vec<u8> {
        let namespace = match service {
            Service::Sqs => "http://queue.amazonaws.com/doc/2012-11-05/",
            Service::Sns => "http://sns.amazonaws.com/doc/2010-03-31/",
            Service::Sts => "https://sts.amazonaws.com/doc/2011-06-15/",
        };
        let xml = format!(r#"<?xml version="1.0" encoding="UTF-8"?><{action}Response xmlns="{namespace}">"#);
        let mut writer = Writer { service, action, xml };
        members.into_iter().for_each(|(name, value)| writer.member(name, value));
        writer.xml.extend(["</", action, "Response>"]);
        writer.xml.into_bytes()
    }

    fn member(&mut self, name: &str, value: &Value) {
        let is_flat = self.service == Service::Sqs;
        match value {
            Value::Null => {}
            Value::Array(items) if is_flat => {
                let item_name = match name {
                    "Messages" => "Message",
                    "QueueUrls" | "queueUrls" => "QueueUrl",
                    "Failed" => "BatchResultErrorEntry",
                    _ => &format!("{}ResultEntry", self.action),
                };
                items.iter().for_each(|item| self.member(item_name, item));
            }
            Value::Array(items) => self.element(name, |list| items.iter().for_each(|item| list.member("member", item))),
            Value::Object(members) => match MAPS.into_iter().find(|(_, plural)| *plural == name) {
                Some(("Tag", _)) => self.entries(["Tag", "Key", "Value"], members),
                Some((singular, _)) if is_flat => self.entries([singular, "Name", "Value"], members),
                Some(_) => self.element(name, |map| map.entries(["entry", "key", "value"], members)),
                None => self.element(name, |inner| members.iter().for_each(|(name, value)| inner.member(name, value))),
            },
            Value::String(text) => self.text(name, text),
            Value::Bool(_) | Value::Number(_) => self.text(name, &value.to_string()),
        }
    }

    fn entries(&mut self, [entry_name, key_name, value_name]: [&str; 3], entries: &super::Members) {
        for (key, value) in entries.iter().filter(|(_, value)| !value.is_null()) {
            self.element(entry_name, |entry| {
                entry.text(key_name, key);
                entry.member(value_name, value);
            });
        }
    }

    fn text(&mut self, name: &str, text: &str) {
        self.element(name, |Writer { xml, .. }| {
            for character in text.chars() {
                match character {
                    '&' => xml.push_str("&amp;"),
                    '<' => xml.push_str("&lt;"),
                    '>' => xml.push_str("&gt;"),
                    '\r' => xml.push_str("&#xD;"), // a parser would turn it into a line feed
                    _ => xml.push(if is_allowed(character) { character } else { char::REPLACEMENT_CHARACTER }),
                }
            }
        });
    }

    fn element(&mut self, name: &str, content: impl FnOnce(&mut Self)) {
        self.xml.extend(["<", name, ">"]);
        let start = self.xml.len();
        content(self);
        if self.xml.len() == start {
            self.xml.insert(start - 1, '/');
        } else {
            self.xml.extend(["</", name, ">"]);
        }
    }
}
