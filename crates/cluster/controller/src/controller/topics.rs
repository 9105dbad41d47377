//! The calls of [`Controller`] that create, extend and delete topics.

use std::sync::Arc;

use model::{TopicId, has_majority};

use super::plans::Planning;
use super::{Controller, unexpected};
use crate::apply::{Outcome, Rejection, check_name};
use crate::command::{Command, CreatePartitions, CreateTopics, DeleteTopics, NewTopic, ShardRequest};
use crate::error::SubmitError;
use crate::image::{ClusterImage, TopicImage};
use crate::placement::{Growth, Layout, Planner, TopicSpec, missing_shards, replication_factor};
use crate::shard_health::Faults;

/// The result for one topic of a request.
pub type TopicResult = Result<Arc<TopicImage>, Rejection>;

impl Controller {
    /// Creates topics. Any missing shards are created first, and the topics are then planned against the image that has
    /// these shards. Each topic succeeds or fails independently.
    ///
    /// A topic must pass `check`, which is repeated if a mirror reserves names meanwhile.
    pub async fn create_topics(
        &self,
        specs: Vec<TopicSpec>,
        check: impl Fn(&ClusterImage, &[&TopicSpec]) -> Vec<Result<(), Rejection>>,
    ) -> Result<Vec<TopicResult>, SubmitError> {
        let planning = Planning {
            missing_shards: |image: &ClusterImage, specs: &[&TopicSpec]| {
                let new = specs.iter().filter(|spec| check_name(image, &spec.name).is_ok());
                self.missing_shards(image, new.map(|spec| spec.layout.clone()).collect())
            },
            plan: |image: &ClusterImage, specs: &[&TopicSpec]| {
                let mut planner = self.planner(image);
                let plans = check(image, specs).into_iter().zip(specs).map(|(checked, spec)| {
                    checked?;
                    Ok((planner.plan_topic(spec, self.new_topic_id())?, image.version()))
                });
                plans.collect()
            },
            command: |plans: Vec<(NewTopic, u64)>| {
                let planned_at = plans.iter().map(|(_, version)| *version).min();
                let topics = plans.into_iter().map(|(topic, _)| topic).collect();
                Command::CreateTopics(CreateTopics { topics, planned_at })
            },
            results: topics_changed,
        };
        self.plan_and_submit(&specs, planning).await
    }

    /// Adds partitions to topics. Each topic succeeds or fails by itself.
    pub async fn create_partitions(&self, growths: Vec<Growth>) -> Result<Vec<TopicResult>, SubmitError> {
        let layout = |image: &ClusterImage, growth: &Growth| {
            let topic = image.topic(growth.topic.as_str())?;
            growth.layout(image, topic, replication_factor(image, topic).ok()?).ok()
        };
        let planning = Planning {
            missing_shards: |image: &ClusterImage, growths: &[&Growth]| {
                self.missing_shards(image, growths.iter().filter_map(|growth| layout(image, growth)).collect())
            },
            plan: |image: &ClusterImage, growths: &[&Growth]| {
                let mut planner = self.planner(image);
                growths.iter().map(|growth| planner.plan_growth(growth)).collect()
            },
            command: |topics| Command::CreatePartitions(CreatePartitions { topics }),
            results: topics_changed,
        };
        self.plan_and_submit(&growths, planning).await
    }

    /// Deletes topics by id. Each topic succeeds or fails by itself. The results are the topics in their last state.
    pub async fn delete_topics(&self, topics: Vec<TopicId>) -> Result<Vec<TopicResult>, SubmitError> {
        match self.submit(Command::DeleteTopics(DeleteTopics { topics })).await? {
            Outcome::TopicsDeleted(deleted) => Ok(deleted),
            other => Err(unexpected(&other)),
        }
    }

    pub(super) fn missing_shards(&self, image: &ClusterImage, layouts: Vec<Layout>) -> Vec<ShardRequest> {
        let Faults { leaderless, replaced, .. } = self.inner.config.shard_health.faults(image);
        let mut missing = missing_shards(image, &layouts, self.inner.config.shards_per_broker, &leaderless);
        missing.retain(|it| has_majority(&it.members, |id| !replaced.contains(id)));
        missing
    }

    /// Returns a planner that avoids the current faults.
    pub(super) fn planner<'a>(&self, image: &'a ClusterImage) -> Planner<'a> {
        let Faults { leaderless, impaired, .. } = self.inner.config.shard_health.faults(image);
        Planner::new(image).without(&leaderless).avoiding(impaired)
    }

    pub(super) fn new_topic_id(&self) -> TopicId {
        TopicId::from_random(self.inner.random.bytes())
    }
}

pub(super) fn topics_changed(outcome: Outcome) -> Result<Vec<TopicResult>, SubmitError> {
    match outcome {
        Outcome::TopicsCreated(results) | Outcome::PartitionsCreated(results) => Ok(results),
        other => Err(unexpected(&other)),
    }
}
