//! The id of a server-sent event, from which a reader resumes: `PARTITION:OFFSET` pairs, such as `0:17.1:4.-1:5081`.
//!
//! The last pair identifies the topic, because offsets mean nothing in a later topic with the same name. It has the form
//! of a partition that does not exist, which earlier versions ignore.

use std::collections::BTreeMap;

use model::TopicId;

/// An offset for each partition.
pub(crate) type Offsets = BTreeMap<i32, i64>;

const TOPIC_PAIR: i32 = -1;

/// Returns the id for the next offsets of a topic's partitions.
pub(crate) fn format(next: &Offsets, topic: TopicId) -> String {
    let pairs = next.iter().map(|(partition, offset)| (*partition, *offset)).chain([(TOPIC_PAIR, short_id(topic))]);
    pairs.map(|(partition, offset)| format!("{partition}:{offset}")).collect::<Vec<_>>().join(".")
}

/// Parses pairs that are separated by dots or commas. Returns no offsets if they belong to another topic.
pub(crate) fn parse(text: &str, topic: TopicId) -> Option<Offsets> {
    let mut offsets = Offsets::new();
    for pair in text.split(['.', ',']) {
        let (partition, offset) = pair.split_once(':')?;
        offsets.insert(partition.parse().ok()?, offset.parse().ok()?);
    }
    if offsets.remove(&TOPIC_PAIR).is_some_and(|id| id != short_id(topic)) {
        offsets.clear();
    }
    Some(offsets)
}

/// Returns the last 32 bits of a topic's id, which are random.
fn short_id(topic: TopicId) -> i64 {
    i64::from(topic.0.as_u128() as u32)
}
