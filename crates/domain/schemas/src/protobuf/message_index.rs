//! The message index at the start of a payload, which selects its type: the position of a top-level message, and then
//! that of each nested one.
//!
//! A map field implies a nested entry type. Descriptors count it, but Confluent's Java client does not if it has read the
//! schema's source. And schemas that differ only in the place of a map share an id. So beside a map, a position can mean
//! several types.

use model::varint::{put_signed, zigzag_decode};
use prost_reflect::{DynamicMessage, MessageDescriptor};

use super::Protobuf;
use super::source::MAX_NESTING;

impl Protobuf {
    /// Returns the message type of a payload, and the bytes after its index. If the index can mean several types, only
    /// one of them may fit the fields.
    pub(super) fn split_index<'a>(&self, bytes: &'a [u8]) -> Result<(MessageDescriptor, &'a [u8]), String> {
        let mut rest = bytes;
        let count = zigzag(&mut rest).ok_or("the message index is missing")?;
        let places = match count {
            0 => vec![0], // a single zero byte is shorthand for the first message
            count => (0..count.min(MAX_NESTING))
                .map(|_| zigzag(&mut rest))
                .collect::<Option<_>>()
                .ok_or("the message index is truncated")?,
        };
        let top_level = self.file().and_then(|file| file.messages().nth(places[0]));
        let mut types = Vec::from_iter(top_level);
        for place in &places[1..] {
            types = types.iter().flat_map(|outer| nested_at(outer, *place)).collect();
        }
        let fits = |it: &&MessageDescriptor| {
            DynamicMessage::decode((*it).clone(), rest).is_ok_and(|message| message.unknown_fields().next().is_none())
        };
        let chosen: Vec<_> = types.iter().filter(|it| types.len() == 1 || fits(it)).collect();
        match chosen[..] {
            [only] => Ok((only.clone(), rest)),
            _ if types.is_empty() => Err(format!("the schema has no message at {places:?}")),
            _ => Err(format!(
                "the record's type may be {}, because clients number the nested types of a message with a map \
                 differently; give records top-level types",
                types.iter().map(MessageDescriptor::full_name).collect::<Vec<_>>().join(" or ")
            )),
        }
    }

    /// Returns the message index of the type with this name, with or without its package.
    pub(crate) fn index_of(&self, name: &str) -> Result<Vec<u8>, String> {
        let mut all: Vec<(Vec<i64>, MessageDescriptor)> =
            self.file().iter().flat_map(|file| (0..).map(|place| vec![place]).zip(file.messages())).collect();
        let (name, mut next) = (name.trim_start_matches('.'), 0);
        while let Some((places, message)) = all.get(next).cloned() {
            if !message.child_messages().any(|it| it.is_map_entry()) {
                all.extend((0..).map(|place| [&places[..], &[place]].concat()).zip(message.child_messages()));
            }
            next += 1;
        }
        let is_named = |it: &MessageDescriptor| {
            it.full_name() == name || it.full_name() == format!("{}.{name}", it.package_name())
        };
        let Some((places, _)) = all.iter().find(|(_, message)| is_named(message)) else {
            let names: Vec<&str> = all.iter().map(|(_, message)| message.full_name()).collect();
            return Err(format!(
                "'{name}' must be one of {}; clients don't agree on the types in a message with a map field",
                names.join(", ")
            ));
        };
        let mut index = Vec::new();
        let places = if places == &[0] { &[] } else { &places[..] }; // the shorthand for the first message
        put_signed(&mut index, places.len() as i64);
        places.iter().for_each(|place| put_signed(&mut index, *place));
        Ok(index)
    }
}

/// Returns the nested types that have this position if any number of the map entries come before them.
fn nested_at(outer: &MessageDescriptor, place: usize) -> Vec<MessageDescriptor> {
    let (entries, declared): (Vec<_>, Vec<_>) = outer.child_messages().partition(MessageDescriptor::is_map_entry);
    declared.into_iter().take(place.saturating_add(1)).skip(place.saturating_sub(entries.len())).collect()
}

fn zigzag(rest: &mut &[u8]) -> Option<usize> {
    let value = prost_reflect::prost::encoding::decode_varint(rest).ok()?;
    usize::try_from(zigzag_decode(value)).ok()
}
