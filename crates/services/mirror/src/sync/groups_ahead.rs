//! The groups that have committed other offsets in a copy than at the source. Such a group has moved, or a rehearsal has
//! used its name, or it has moved back while this cluster was down.

use std::collections::BTreeMap;

use client::{Committed, TopicPartition};

/// Offsets of one group.
type Offsets = BTreeMap<TopicPartition, i64>;

/// The source's offsets that differ, by group. They don't expire, since they matter most when the source is gone.
#[derive(Default)]
pub(crate) struct GroupsAhead(BTreeMap<String, Offsets>);

impl GroupsAhead {
    /// Compares the offsets of a group at the source with those that its clients have committed here.
    pub(super) fn check<'a>(
        &mut self,
        group: &str,
        source: &BTreeMap<TopicPartition, Committed>,
        local: impl Iterator<Item = (&'a TopicPartition, i64)>,
    ) {
        let differing = |(key, ours): (&TopicPartition, i64)| {
            source.get(key).filter(|theirs| theirs.offset != ours).map(|theirs| (key.clone(), theirs.offset))
        };
        let offsets: Offsets = local.filter_map(differing).collect();
        if offsets.is_empty() {
            self.0.remove(group);
        } else {
            self.0.insert(group.to_owned(), offsets);
        }
    }

    /// Returns the groups that still differ in a wanted topic, each with an example. `own` looks up the offsets that a
    /// group's clients have committed here.
    pub(crate) fn examples(
        &mut self,
        own: impl Fn(&str) -> Offsets,
        is_wanted: impl Fn(&str) -> bool,
    ) -> BTreeMap<String, String> {
        let mut examples = BTreeMap::new();
        self.0.retain(|group, source| {
            let own = own(group);
            source.retain(|key, theirs| own.get(key).is_some_and(|ours| ours != theirs));
            if let Some((key @ (topic, index), theirs)) = source.iter().find(|((topic, _), _)| is_wanted(topic)) {
                let example = format!("offset {} of {topic}-{index} here, and {theirs} at the source", own[key]);
                examples.insert(group.clone(), example);
            }
            !source.is_empty()
        });
        examples
    }
}
