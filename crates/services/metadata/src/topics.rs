//! Creates, grows and deletes topics. Each topic succeeds or fails by itself, and its partitions count towards the client's
//! quota.

use std::sync::Arc;

use access::{Mutations, over_quota};
use backup_sync::Confirmed;
use config::{Owner, own_topic_name};
use controller::placement::Planner;
use controller::{Growth, Rejection, TopicImage, TopicSpec, check_name};
use model::{ErrorCode, TopicId, TopicName};
use node::{ReservedNames, read_only_reason};
use security::{Operation, ResourceType};

use crate::service::{MetadataService, Results, apply_valid};

impl MetadataService {
    /// Creates topics, waits until their partitions have leaders, and returns each with its id. With `validate_only`, only
    /// returns the topics that would be created.
    pub async fn create_topics(
        &self,
        quota: &mut Mutations<'_>,
        specs: Results<TopicSpec>,
        validate_only: bool,
    ) -> Confirmed<Results<(TopicId, TopicSpec)>> {
        let client = quota.client;
        let checked: Results<TopicSpec> = specs.into_iter().map(|spec| self.check_new(quota, spec?)).collect();
        if validate_only {
            let image = self.image();
            let reserved = ReservedNames::of(&image);
            let plan = |spec: TopicSpec| Ok((self.plan(&spec, &reserved)?, spec));
            return Ok(checked.into_iter().map(|spec| plan(spec?)).collect());
        }
        let create = async {
            let created = apply_valid(checked.clone(), |specs| self.create(specs)).await;
            for topic in created.iter().flatten() {
                client.log_change(|| format!("created topic {}", topic.name));
            }
            created.into_iter().zip(checked).map(|(topic, spec)| Ok((topic?.id, spec?))).collect()
        };
        self.backups.confirmed(create).await
    }

    /// Creates the missing topics that a client has asked for by name, if `auto.create.topics.enable` allows it. A failure
    /// is only logged: the client sees that the topic is still missing.
    pub async fn create_missing_topics(&self, quota: &mut Mutations<'_>, names: &[&str]) {
        if !self.config().auto_create_topics_enable() || self.backups.check_fence().is_err() {
            return;
        }
        let image = self.image();
        let missing =
            names.iter().filter(|name| image.topic(name).is_none()).filter_map(|name| TopicName::parse(name).ok());
        let mut names: Vec<TopicName> = missing.collect();
        // The running workers of a queue must not take the name with which `tidelog queue create` completes or resumes it.
        let is_queue = |name: &str| image.topic(&own_topic_name(name)).is_some_and(|it| it.queue_owner() == Some(name));
        names.retain(|name| {
            !is_queue(name.as_str())
                && quota.client.permissions(&image).require_create_topic(name.as_str()).is_ok()
                && quota.allow(self.layout_defaults().partitions)
        });
        if !names.is_empty() {
            self.create_automatically(names).await;
        }
    }

    /// Adds partitions to topics, and waits until they have leaders. With `validate_only`, changes nothing.
    pub async fn grow_topics(
        &self,
        quota: &mut Mutations<'_>,
        growths: Results<Growth>,
        validate_only: bool,
    ) -> Confirmed<Results<()>> {
        let client = quota.client;
        let checked: Results<Growth> = growths.into_iter().map(|growth| self.check_growth(quota, growth?)).collect();
        if validate_only {
            let image = self.image();
            let mut planner = Planner::new(&image);
            return Ok(checked.into_iter().map(|growth| validated(planner.plan_growth(&growth?))).collect());
        }
        let log = |topic: Arc<TopicImage>| {
            client.log_change(|| format!("increased topic {} to {} partitions", topic.name, topic.partitions.len()));
        };
        let grow = async {
            let grown = apply_valid(checked, |growths| self.grow(growths)).await;
            grown.into_iter().map(|topic| topic.map(log)).collect()
        };
        self.backups.confirmed(grow).await
    }

    /// Deletes topics of the [current image](Self::current_image). Their files are deleted after `file.delete.delay.ms`.
    pub async fn delete_topics(&self, quota: &mut Mutations<'_>, topics: &[Arc<TopicImage>]) -> Confirmed<Results<()>> {
        let client = quota.client;
        let checked = topics.iter().map(|topic| quota.check_deletion(topic)).collect();
        let delete = async {
            let deleted = apply_valid(checked, |ids| self.controller.delete_topics(ids)).await;
            let log = |topic: &Arc<TopicImage>| client.log_change(|| format!("deleted topic {}", topic.name));
            topics.iter().zip(deleted).map(|(topic, deleted)| deleted.map(|_| log(topic))).collect()
        };
        self.withdraw_everywhere(delete).await
    }

    /// If the topic exists already, that error comes before all others, as in Kafka. Clients that create a topic only if
    /// it is missing rely on it.
    fn check_new(&self, quota: &mut Mutations<'_>, spec: TopicSpec) -> Result<TopicSpec, Rejection> {
        quota.client.permissions(&self.image()).require_create_topic(spec.name.as_str())?;
        let name = check_name(&self.image(), &spec.name);
        if let Err(rejection) = self.check_settings(&spec) {
            return name.and(Err(rejection));
        }
        // A name that can't be used takes nothing from the quota. The controller rejects it, because this broker's image
        // may be out of date.
        if name.is_err() || quota.allow(spec.layout.partitions()) { Ok(spec) } else { Err(over_quota()) }
    }

    /// Checks the name, the settings and the layout of a new topic. Checks no ACL, and charges no quota.
    pub fn check_topic(&self, spec: &TopicSpec) -> Result<(), Rejection> {
        self.plan(spec, &ReservedNames::of(&self.image())).and_then(|_| self.check_settings(spec))
    }

    fn check_settings(&self, spec: &TopicSpec) -> Result<(), Rejection> {
        Owner::Topic.check_new(&spec.configs, &self.config()).map_err(|err| Rejection::new(err.code(), err.to_string()))
    }

    fn plan(&self, spec: &TopicSpec, reserved: &ReservedNames<'_>) -> Result<TopicId, Rejection> {
        let image = self.image();
        check_name(&image, &spec.name)?;
        reserved.check(spec)?;
        let id = TopicId::from_random(self.env.random.bytes());
        validated(Planner::new(&image).plan_topic(spec, id)).map(|()| id)
    }

    fn check_growth(&self, quota: &mut Mutations<'_>, growth: Growth) -> Result<Growth, Rejection> {
        quota.client.require(Operation::Alter, ResourceType::Topic, growth.topic.as_str())?;
        if growth.topic.is_internal() {
            // The number of partitions decides which partition has a group's state, so it must not change.
            let message = "The number of partitions of an internal topic can't be changed.";
            return Err(Rejection::new(ErrorCode::InvalidTopicException, message));
        }
        let image = self.image();
        let Some(topic) = image.topic(growth.topic.as_str()) else { return Ok(growth) };
        if let Some(reason) = read_only_reason(topic) {
            return Err(Rejection::new(ErrorCode::PolicyViolation, reason));
        }
        let added = usize::try_from(growth.count).unwrap_or(0).saturating_sub(topic.partitions.len());
        if added == 0 || quota.allow(added) { Ok(growth) } else { Err(over_quota()) }
    }
}

/// Returns the result of a request that only validates. A plan is stale if it lacks shards, which a real request would add.
fn validated<T>(plan: Result<T, Rejection>) -> Result<(), Rejection> {
    match plan {
        Err(rejection) if !rejection.is_stale() => Err(rejection),
        _ => Ok(()),
    }
}
