//! Creates a queue. All checks come before the first change, and an interrupted creation can be repeated.

use std::sync::Arc;

use access::Client;
use config::{QUEUE_OWNER, own_topic_name};
use controller::{Rejection, Settings, TopicImage, TopicSpec};
use model::{ErrorCode, PartitionId};
use queue_spec::{QueueSpec, ShareParts};
use security::Operation;
use settings::ConfigChange;
use settings::resource_type::GROUP;

use super::error::ShareQueueError;
use super::group::GroupChange;
use super::lock::WITH_LOCKS;
use super::steps::{DEFAULT, difference, require_create, require_on_group, require_on_topic, require_route};
use crate::push::routes::has_route_to;
use crate::service::Queues;
use crate::topics::{has_own_topic, has_settings};

/// The checked topics of a new queue.
struct Plan {
    dead_letters: Option<TopicSpec>,
    own_source: Option<TopicSpec>,
    for_workers: TopicSpec,
}

/// The state of a creation before its last step.
enum Prepared {
    /// Only the topic for workers is missing.
    Ready(TopicSpec),
    /// This topic has the queue's name.
    Taken(Arc<TopicImage>),
}

impl Queues {
    /// Creates the queue of a share group. Returns false if it exists already for the same source.
    pub async fn create_share_queue(
        self: &Arc<Self>,
        client: Client<'_>,
        spec: &QueueSpec,
    ) -> Result<bool, ShareQueueError> {
        self.controller.refresh().await?;
        self.check_level(WITH_LOCKS)?;
        require_route(client, spec)?;
        let parts = &self.parts_of(spec)?;
        let existing = match self.image().topic(&parts.name) {
            Some(existing) => Some(existing.clone()),
            None => self.create_parts(client, parts).await?,
        };
        match &existing {
            Some(existing) => self.confirm_existing(client, parts, existing).await?,
            None => client.log_change(|| format!("declared queue {}", spec.name)),
        }
        Ok(existing.is_none())
    }

    /// Returns the topic that has the queue's name, if there is one already.
    async fn create_parts(
        self: &Arc<Self>,
        client: Client<'_>,
        parts: &ShareParts,
    ) -> Result<Option<Arc<TopicImage>>, ShareQueueError> {
        require_create(client, &parts.name)?;
        let lock = self.lock_queue(&parts.name).await?;
        match lock.guard(self.prepare(client, parts)).await? {
            Prepared::Taken(existing) => Ok(Some(existing)),
            // Workers can read this topic immediately, so it comes last. It completes the queue, so losing the lock must
            // not end this step: the client would try again, and be told that the name is taken.
            Prepared::Ready(for_workers) => {
                let existing = self.create_unless_taken(client, for_workers).await?;
                self.spread_image().await;
                Ok(existing)
            }
        }
    }

    async fn prepare(self: &Arc<Self>, client: Client<'_>, parts: &ShareParts) -> Result<Prepared, ShareQueueError> {
        let name = &parts.name;
        if let Some(existing) = self.metadata.current_image().await?.topic(name) {
            return Ok(Prepared::Taken(existing.clone()));
        }
        let Plan { dead_letters, own_source, for_workers } = self.plan(client, parts).await?;
        let mut starts = self.start_offsets(parts).await?;

        self.prepare_dead_letters(client, dead_letters).await?;
        // Perhaps only the topic for workers was deleted. The image is current, since the queue was locked before.
        let is_resumed = self.image().topic(&parts.source).is_some_and(|it| it.queue_owner() == Some(name))
            || (!parts.from_beginning && has_settings(&self.image(), name));
        let begin = if is_resumed { GroupChange::Resume } else { GroupChange::Reset };
        if let Some(own) = own_source {
            if let Some(existing) = self.create_unless_taken(client, own).await? {
                check_source(parts, &existing)?;
            }
            starts = self.start_offsets(parts).await?;
        }
        let settings = difference(GROUP, name, &Settings::new(), &parts.group_settings);
        self.change_settings(client, &[ConfigChange { replace: true, ..settings }], false).await?;
        // Older tools take no lock, and workers may use the queue that one of them has just created.
        if let Some(existing) = self.metadata.current_image().await?.topic(name) {
            return Ok(Prepared::Taken(existing.clone()));
        }
        self.change_new_group(parts, begin(starts.clone())).await?;
        starts.iter().for_each(|start| self.log_reset(client, name, *start));
        Ok(Prepared::Ready(for_workers))
    }

    async fn plan(self: &Arc<Self>, client: Client<'_>, parts: &ShareParts) -> Result<Plan, ShareQueueError> {
        let ShareParts { name, source, .. } = parts;
        let replicas = if parts.is_own_source { DEFAULT } else { self.replicas_of(source) };
        let owner = [(QUEUE_OWNER.to_owned(), name.clone())];
        let plan = Plan {
            for_workers: self.plan_topic(client, name, (parts.workers, replicas), parts.topic_settings.clone())?,
            own_source: parts
                .is_own_source
                .then(|| self.plan_topic(client, source, (1, DEFAULT), owner))
                .transpose()?,
            dead_letters: self.plan_dead_letters(client, parts, replicas)?,
        };
        require_on_topic(client, Operation::Read, source)?;
        require_on_group(client, Operation::Read, name)?;
        // The queue completes these routes, whose declarers needed no ACL for its topic.
        if has_route_to(&self.image(), name) {
            require_on_topic(client, Operation::Write, source)?;
        }
        let (image, own_name) = (self.image(), own_topic_name(name));
        if *source != own_name && has_own_topic(&image, name) {
            let reason = format!(
                "an earlier queue {name} has left {own_name}: omit --topic to continue it, or run `tidelog queue delete {name}`"
            );
            return Err(Rejection::invalid_request(reason).into());
        }
        match image.topic(source) {
            Some(existing) => check_source(parts, existing)?,
            None if parts.is_own_source => {}
            None => {
                return Err(Rejection::invalid_request(format!("there is no topic '{source}'; create it first")).into());
            }
        }
        self.check_group_settings(client, parts)?;
        match self.change_new_group(parts, GroupChange::Check).await {
            Err(Rejection { code: ErrorCode::GroupIdNotFound, .. }) => {
                Err(Rejection::invalid_request(parts.name_is_of_group()).into())
            }
            checked => Ok(checked.map(|()| plan)?),
        }
    }

    /// Changes the group of a new queue. Its workers may have joined already, if they started first. While the source has had
    /// no record, the group has no offset to move, so they may stay.
    async fn change_new_group(self: &Arc<Self>, parts: &ShareParts, change: GroupChange) -> Result<(), Rejection> {
        let changed = self.change_group(&parts.name, change).await;
        if !changed.as_ref().is_err_and(|rejection| rejection.code == ErrorCode::NonEmptyGroup) {
            return changed;
        }
        let ends = self.start_offsets(&ShareParts { from_beginning: false, ..parts.clone() }).await?;
        if ends.iter().any(|(_, end)| *end > 0) {
            return changed;
        }
        self.change_group(&parts.name, GroupChange::CheckSubscriptions(vec![parts.source.clone()])).await
    }

    /// Returns the offsets at which the group begins. There are none while the source does not exist.
    async fn start_offsets(&self, parts: &ShareParts) -> Result<Vec<(PartitionId, i64)>, Rejection> {
        let bounds = self.log_bounds(&parts.source).await?.into_iter();
        Ok(bounds.map(|(id, offsets)| (id, if parts.from_beginning { offsets.start } else { offsets.end })).collect())
    }

    /// Answers a creation whose name is taken. Another client may still wait for the backup of this queue.
    async fn confirm_existing(
        &self,
        client: Client<'_>,
        parts: &ShareParts,
        existing: &TopicImage,
    ) -> Result<(), ShareQueueError> {
        if !client.permissions(&self.image()).may_create_topic(&parts.name) {
            require_on_topic(client, Operation::Describe, &parts.name)?;
        }
        if existing.queue_source() != Some(&parts.source) {
            return Err(Rejection::invalid_request(parts.name_is_taken()).into());
        }
        if parts.is_own_source && self.image().topic(&parts.source).is_none() {
            let ShareParts { name, source, .. } = parts;
            let reason =
                format!("{name} exists, but its topic {source} was deleted: delete the queue, and create it again");
            return Err(Rejection::invalid_request(reason).into());
        }
        Ok(self.backups.confirm_image().await?)
    }
}

fn check_source(parts: &ShareParts, source: &TopicImage) -> Result<(), Rejection> {
    parts.check_source(source.queue_owner(), source.queue_source()).map_err(Rejection::invalid_request)
}
