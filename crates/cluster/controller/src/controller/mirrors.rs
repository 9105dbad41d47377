//! The calls of [`Controller`] that change mirrors.

use mirror_api::Definition;
use model::TopicId;

use super::plans::Planning;
use super::topics::topics_changed;
use super::{Controller, TopicResult};
use crate::command::{ChangeMirror, Command, MirrorChange};
use crate::error::SubmitError;
use crate::image::ClusterImage;
use crate::placement::TopicSpec;

/// A topic that a mirror creates.
#[derive(Clone, Debug)]
pub struct MirroredSpec {
    /// The topic's name, layout and settings.
    pub topic: TopicSpec,
    /// The topic's id at the source.
    pub source_id: TopicId,
    /// The first leader epoch of its partitions.
    pub base_epoch: i32,
}

impl Controller {
    /// Changes a mirror.
    pub async fn change_mirror(&self, mirror: &Definition, change: MirrorChange) -> Result<(), SubmitError> {
        self.submit(Command::ChangeMirror(ChangeMirror::of(mirror, change))).await.map(drop)
    }

    /// Creates read-only topics for a mirror. Each topic succeeds or fails independently.
    pub async fn add_mirrored_topics(
        &self,
        mirror: &Definition,
        specs: &[MirroredSpec],
    ) -> Result<Vec<TopicResult>, SubmitError> {
        let planning = Planning {
            missing_shards: |image: &ClusterImage, specs: &[&MirroredSpec]| {
                self.missing_shards(image, specs.iter().map(|spec| spec.topic.layout.clone()).collect())
            },
            plan: |image: &ClusterImage, specs: &[&MirroredSpec]| {
                let mut planner = self.planner(image);
                let plan = |spec: &&MirroredSpec| {
                    let mut topic = planner.plan_topic(&spec.topic, self.new_topic_id())?;
                    topic.partitions.iter_mut().for_each(|partition| partition.base_epoch = spec.base_epoch);
                    Ok((topic, spec.source_id))
                };
                specs.iter().map(plan).collect()
            },
            command: |topics| Command::ChangeMirror(ChangeMirror::of(mirror, MirrorChange::AddTopics(topics))),
            results: topics_changed,
        };
        self.plan_and_submit(specs, planning).await
    }
}
