//! The groups that have committed other offsets in a copy than at the source. Such a group has moved, or a rehearsal has
//! used its name, or it has moved back while this cluster was down.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{Committed, TopicPartition};
use controller::ClusterImage;
use model::TopicId;
use tokio::time::Instant;

/// The time for which a finding counts. It is renewed every few seconds, as long as this broker is the coordinator.
const VALID_FOR: Duration = Duration::from_secs(30);

/// The time of each group's last check, and an example for each topic in which it differs.
#[derive(Default)]
pub(crate) struct GroupsAhead(BTreeMap<String, (Instant, BTreeMap<TopicId, String>)>);

impl GroupsAhead {
    /// Compares the offsets of a group at the source with those that its clients have committed here.
    pub(super) fn check<'a>(
        &mut self,
        image: &ClusterImage,
        group: &str,
        source: &BTreeMap<TopicPartition, Committed>,
        local: impl Iterator<Item = (&'a TopicPartition, i64)>,
    ) {
        let examples = local.filter_map(|(key @ (topic, index), ours)| {
            let theirs = source.get(key)?.offset;
            let id = image.topic(topic).filter(|_| ours != theirs)?.id;
            Some((id, format!("offset {ours} of {topic}-{index} here, and {theirs} at the source")))
        });
        let examples: BTreeMap<TopicId, String> = examples.collect();
        if examples.is_empty() {
            self.0.remove(group);
        } else {
            self.0.insert(group.to_owned(), (Instant::now(), examples));
        }
    }

    /// Returns the groups that differ in one of these topics, each with an example.
    pub(crate) fn in_topics(&mut self, topics: &BTreeSet<TopicId>) -> BTreeMap<String, String> {
        self.0.retain(|_, (checked, _)| checked.elapsed() < VALID_FOR);
        let found = self.0.iter().filter_map(|(group, (_, examples))| {
            let (_, example) = examples.iter().find(|(topic, _)| topics.contains(topic))?;
            Some((group.clone(), example.clone()))
        });
        found.collect()
    }
}
