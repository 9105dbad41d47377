//! The requests of the query protocol: forms, in which the dots of a name lead into lists, maps and structures.
//!
//! SQS numbers the items under a name in the singular (`Attribute.1.Name`). SNS wraps them (`Attributes.entry.1.key`).

use percent_encoding::percent_decode;
use serde_json::Value;

use super::{MAX_VALUES, Members};
use crate::error::{Error, Kind, Result, shortened};

/// The maximum number of parts in a name. An attribute in a batch of SNS needs 8.
const MAX_DEPTH: usize = 10;

/// The lists and the maps of SQS, with their names in the JSON protocol.
const LISTS: [(&str, &str); 9] = [
    ("AWSAccountId", "AWSAccountIds"),
    ("ActionName", "Actions"),
    ("AttributeName", "AttributeNames"),
    ("ChangeMessageVisibilityBatchRequestEntry", "Entries"),
    ("DeleteMessageBatchRequestEntry", "Entries"),
    ("MessageAttributeName", "MessageAttributeNames"),
    ("MessageSystemAttributeName", "MessageSystemAttributeNames"),
    ("SendMessageBatchRequestEntry", "Entries"),
    ("TagKey", "TagKeys"),
];
pub(super) const MAPS: [(&str, &str); 4] = [
    ("Attribute", "Attributes"),
    ("MessageAttribute", "MessageAttributes"),
    ("MessageSystemAttribute", "MessageSystemAttributes"),
    ("Tag", "Tags"),
];

/// Decodes the query string and the body of a request.
///
/// # Errors
/// A part is not UTF-8, two parameters contradict each other, or there are too many.
pub(crate) fn decode(query: &[u8], body: &[u8]) -> Result<Members> {
    let mut tree = Members::new();
    for (index, (name, value)) in pairs(query).chain(pairs(body)).enumerate() {
        if index == MAX_VALUES {
            return Err(malformed(format!("The request has more than {MAX_VALUES} parameters")));
        }
        let name = unescape(name)?;
        let conflict = || malformed(format!("The parameter {} is repeated, or nested wrongly", shortened(&name)));
        insert(&mut tree, &name, unescape(value)?, MAX_DEPTH).ok_or_else(conflict)?;
    }
    structure(tree)
}

/// Returns the escaped names and values of a form.
pub(crate) fn pairs(form: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    form.split(|byte| *byte == b'&').filter(|pair| !pair.is_empty()).map(|pair| {
        let mut parts = pair.splitn(2, |byte| *byte == b'=');
        (parts.next().unwrap_or_default(), parts.next().unwrap_or_default())
    })
}

/// Unlike the decoders of browsers' forms, this one does not replace invalid UTF-8.
pub(crate) fn unescape(part: &[u8]) -> Result<String> {
    let spaced: Vec<u8> = part.iter().map(|byte| if *byte == b'+' { b' ' } else { *byte }).collect();
    String::from_utf8(percent_decode(&spaced).collect()).map_err(|_| malformed("A parameter is not UTF-8"))
}

fn insert(tree: &mut Members, name: &str, value: String, depth: usize) -> Option<()> {
    match name.split_once('.') {
        Some((first, rest)) => {
            let branch = tree.entry(first).or_insert_with(|| Members::new().into());
            insert(branch.as_object_mut()?, rest, value, depth.checked_sub(1)?)
        }
        None => tree.insert(name.to_owned(), value.into()).is_none_or(|earlier| earlier == tree[name]).then_some(()),
    }
}

fn structure(tree: Members) -> Result<Members> {
    let mut members = Members::new();
    for (name, value) in tree {
        // Some clients number the items under the plural.
        let is_numbered = value.get("1").is_some();
        let has_name = |(singular, plural): &(&str, &str)| *singular == name || (*plural == name && is_numbered);
        if let Some((_, plural)) = LISTS.into_iter().find(has_name) {
            if value.is_string() {
                members.insert(name, value.clone()); // in SNS, `AttributeName` is not a list
            }
            members.insert(plural.to_owned(), list(value)?.into());
        } else if let Some((_, plural)) = MAPS.into_iter().find(has_name) {
            members.insert(plural.to_owned(), map(value)?);
        } else {
            members.insert(name, convert(value)?);
        }
    }
    Ok(members)
}

fn convert(value: Value) -> Result<Value> {
    let Value::Object(mut tree) = value else { return Ok(value) };
    if let Some(items) = tree.remove("member") {
        return list(items).map(Value::from);
    }
    match tree.remove("entry") {
        Some(entries) => map(entries),
        None => structure(tree).map(Value::from),
    }
}

/// Returns numbered items in their order. A single item needs no number.
fn list(value: Value) -> Result<Vec<Value>> {
    match value {
        Value::Object(tree) if tree.keys().all(|key| key.parse::<u32>().is_ok()) => {
            let mut items: Vec<(String, Value)> = tree.into_iter().collect();
            items.sort_by_key(|(key, _)| key.parse::<u32>().ok());
            items.into_iter().map(|(_, item)| convert(item)).collect()
        }
        Value::String(text) if text.is_empty() => Ok(Vec::new()),
        single => Ok(vec![convert(single)?]),
    }
}

fn map(value: Value) -> Result<Value> {
    let mut members = Members::new();
    for mut entry in list(value)? {
        let mut take = |names: &[&str]| names.iter().find_map(|name| entry.as_object_mut()?.remove(*name));
        let Some(Value::String(key)) = take(&["Name", "Key", "key"]) else {
            return Err(malformed("An attribute or a tag has no name"));
        };
        if members.insert(key, take(&["Value", "value"]).unwrap_or("".into())).is_some() {
            return Err(malformed("Two attributes or tags have the same name"));
        }
    }
    Ok(members.into())
}

fn malformed(reason: impl std::fmt::Display) -> Error {
    Kind::MalformedQueryString.because(format!("{reason}."))
}
