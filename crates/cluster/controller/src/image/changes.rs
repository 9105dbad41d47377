//! The differences between the topics of two cluster images.

use std::sync::Arc;

use imbl::ordmap::DiffItem;

use super::{ClusterImage, TopicImage};

/// The differences between the topics of two cluster images.
#[derive(Debug, Default, PartialEq)]
pub struct TopicChanges {
    /// The new and the changed topics, sorted by name.
    pub changed: Vec<Arc<TopicImage>>,
    /// The deleted topics. One of the new topics may have the same name.
    pub deleted: Vec<Arc<TopicImage>>,
}

impl ClusterImage {
    /// Compares the topics with those of an earlier image. The parts that both share are skipped, so the time depends on
    /// the number of changes, and not on the number of topics.
    pub fn topic_changes_since(&self, before: &ClusterImage) -> TopicChanges {
        let mut changes = TopicChanges::default();
        for difference in before.topics.diff(&self.topics) {
            let (old, new) = match difference {
                DiffItem::Add(_, new) => (None, Some(new)),
                DiffItem::Update { old: (_, old), new: (_, new) } => {
                    (Some(old).filter(|it| it.id != new.id), Some(new))
                }
                DiffItem::Remove(_, old) => (Some(old), None),
            };
            changes.deleted.extend(old.cloned());
            changes.changed.extend(new.cloned());
        }
        changes
    }
}

#[cfg(test)]
mod tests {
    use model::{TopicId, TopicName};
    use proptest::prelude::*;

    use super::*;

    fn set(image: &mut ClusterImage, name: u32, id: u32, setting: u32) {
        let name = TopicName::parse(&format!("topic-{name}")).unwrap();
        let id = TopicId(uuid::Uuid::from_u128(id.into()));
        let configs = [("retention.ms".to_owned(), setting.to_string())].into();
        image
            .topics
            .insert(name.clone(), Arc::new(TopicImage { id, name, configs, partitions: Vec::new(), mirror: None }));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        /// The images are large enough for trees with several levels, of which they share most nodes.
        #[test]
        fn the_changes_are_those_that_a_full_comparison_finds(
            edits in prop::collection::vec((0..3_000_u32, 0..4_u32), 0..200),
        ) {
            let mut before = ClusterImage::default();
            (0..2_000).for_each(|name| set(&mut before, name, 0, 0));
            let mut image = before.clone();
            for (name, edit) in edits {
                match edit {
                    3 => drop(image.topics.remove(format!("topic-{name}").as_str())),
                    _ => set(&mut image, name, edit / 2, edit % 2),
                }
            }
            let changed = image.topics().filter(|it| before.topic(it.name.as_str()) != Some(it));
            let deleted = before.topics().filter(|it| image.topic(it.name.as_str()).is_none_or(|new| new.id != it.id));
            let expected = TopicChanges { changed: changed.cloned().collect(), deleted: deleted.cloned().collect() };
            prop_assert_eq!(image.topic_changes_since(&before), expected);
        }
    }
}
