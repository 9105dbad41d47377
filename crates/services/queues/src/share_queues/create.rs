//! Creates a queue. All checks come before the first change, and an interrupted creation can be repeated.

use std::sync::Arc;

use access::Client;
use config::QUEUE_OWNER;
use controller::{Rejection, Settings, TopicImage, TopicSpec};
use model::{ErrorCode, PartitionId};
use node::source_of;
use queue_spec::{QueueSpec, ShareParts};
use security::Operation;
use settings::ConfigChange;
use settings::resource_type::GROUP;

use super::ask_all_leaders;
use super::error::Failed;
use super::group::GroupChange;
use super::steps::{DEFAULT, difference, require_on_group, require_on_topic, wait_for_quota};
use crate::service::Queues;

/// The checked topics of a new queue.
struct Plan {
    dead_letters: Option<TopicSpec>,
    own_source: Option<TopicSpec>,
    for_workers: TopicSpec,
}

impl Queues {
    /// Creates the queue of a share group. Returns false if it exists already for the same source.
    pub(crate) async fn create_share_queue(
        self: &Arc<Self>,
        client: Client<'_>,
        spec: &QueueSpec,
    ) -> Result<bool, Failed> {
        let image = self.metadata.current_image().await?;
        self.check_coordinators_upgraded()?;
        let parts = &self.parts_of(client, spec)?;
        if let Some(existing) = image.topic(&parts.name) {
            return self.confirm_existing(client, parts, existing).await;
        }
        wait_for_quota(client).await;
        let Plan { dead_letters, own_source, for_workers } = self.plan(client, parts).await?;
        let starts = self.start_offsets(parts).await?;

        self.prepare_dead_letters(client, dead_letters).await?;
        if let Some(own) = own_source
            && let Some(existing) = self.create_unless_taken(client, own).await?
        {
            check_source(parts, &existing)?;
        }
        // Another client may have created the queue meanwhile, and workers may use it.
        if let Some(existing) = self.metadata.current_image().await?.topic(&parts.name) {
            return self.confirm_existing(client, parts, existing).await;
        }
        let settings = difference(GROUP, &parts.name, &Settings::new(), &parts.group_settings);
        self.change_settings(client, &[ConfigChange { replace: true, ..settings }], false).await?;
        let starts = if starts.is_empty() { self.start_offsets(parts).await? } else { starts };
        self.change_group(&parts.name, GroupChange::Reset(starts)).await?;
        client.log_change(|| format!("reset group {} to the start of its new queue", parts.name));
        // Workers can read this topic immediately, so it comes last.
        match self.create_unless_taken(client, for_workers).await? {
            Some(existing) => self.confirm_existing(client, parts, &existing).await,
            None => {
                self.spread_image().await;
                Ok(true)
            }
        }
    }

    async fn plan(self: &Arc<Self>, client: Client<'_>, parts: &ShareParts) -> Result<Plan, Failed> {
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
        match self.image().topic(source) {
            Some(existing) => check_source(parts, existing)?,
            None if parts.is_own_source => {}
            None => {
                return Err(Rejection::invalid_request(format!("there is no topic '{source}'; create it first")).into());
            }
        }
        self.check_group_settings(client, parts).await?;
        match self.change_group(name, GroupChange::None).await {
            Err(Rejection { code: ErrorCode::GroupIdNotFound, .. }) => {
                Err(Rejection::invalid_request(parts.name_is_of_group()).into())
            }
            checked => Ok(checked.map(|()| plan)?),
        }
    }

    /// Returns the offsets at which the group begins. There are none while the source does not exist.
    async fn start_offsets(&self, parts: &ShareParts) -> Result<Vec<(PartitionId, i64)>, Rejection> {
        let ask = || async {
            let all: Vec<PartitionId> = self.image().topic(&parts.source).into_iter().flat_map(|it| it.ids()).collect();
            let bounds = self.partitions.log_bounds(&all).await;
            let is_complete = bounds.len() == all.len();
            (bounds, is_complete)
        };
        let bounds = ask_all_leaders(&parts.source, ask).await?.into_iter();
        Ok(bounds.map(|(id, offsets)| (id, if parts.from_beginning { offsets.start } else { offsets.end })).collect())
    }

    /// Answers a creation whose name is taken. Another client may still wait for the backup of this queue.
    async fn confirm_existing(
        &self,
        client: Client<'_>,
        parts: &ShareParts,
        existing: &TopicImage,
    ) -> Result<bool, Failed> {
        if !client.permissions(&self.image()).may_create_topic(&parts.name) {
            require_on_topic(client, Operation::Describe, &parts.name)?;
        }
        if source_of(existing) != Some(&parts.source) {
            return Err(Rejection::invalid_request(parts.name_is_taken()).into());
        }
        self.backups.confirm_image().await?;
        Ok(false)
    }
}

fn check_source(parts: &ShareParts, source: &TopicImage) -> Result<(), Rejection> {
    let owner = source.configs.get(QUEUE_OWNER).map(String::as_str);
    parts.check_source(owner, source_of(source)).map_err(Rejection::invalid_request)
}
