//! Reads and changes the definition of a queue.

use access::Client;
use config::{QUEUE_OWNER, own_topic_name};
use controller::{ClusterImage, Rejection, Resource};
use node::source_of;
use queue_spec::{QueueSpec, ShareParts};
use security::Operation;
use settings::resource_type::{GROUP, TOPIC};

use super::error::Failed;
use super::steps::{difference, require_on_group, require_on_topic, wait_for_quota};
use crate::service::Queues;

impl Queues {
    /// Returns the definition of a share group's queue, or `None` if there is no such queue.
    pub(crate) fn share_queue_spec(&self, client: Client<'_>, name: &str) -> Result<Option<QueueSpec>, Rejection> {
        require_on_group(client, Operation::DescribeConfigs, name)?;
        Ok(stored_parts(&self.image(), name).as_ref().map(QueueSpec::from))
    }

    /// Changes the settings in which two definitions differ. The group keeps all others, which Kafka's tools may have set.
    pub(crate) async fn alter_share_queue(
        &self,
        client: Client<'_>,
        current: &QueueSpec,
        wanted: &QueueSpec,
    ) -> Result<(), Failed> {
        let (old, new) = (self.parts_of(client, current)?, self.parts_of(client, wanted)?);
        let name = &old.name;
        if (&old.source, old.workers) != (&new.source, new.workers) {
            return Err(Rejection::invalid_request("its source and its number of workers can't be changed").into());
        }
        self.check_group_settings(client, &new).await?;
        let mut changes = vec![difference(GROUP, name, &old.group_settings, &new.group_settings)];
        if old.topic_settings != new.topic_settings {
            require_on_topic(client, Operation::AlterConfigs, name)?;
            changes.push(difference(TOPIC, name, &old.topic_settings, &new.topic_settings));
            self.change_settings(client, &changes[1..], true).await?;
        }
        if old.dead_letters() != new.dead_letters() {
            wait_for_quota(client).await;
            let planned = self.plan_dead_letters(client, &new, self.replicas_of(&new.source))?;
            self.prepare_dead_letters(client, planned).await?;
        }
        self.change_settings(client, &changes, false).await
    }
}

fn stored_parts(image: &ClusterImage, name: &str) -> Option<ShareParts> {
    let topic = image.topic(name)?;
    let source = source_of(topic)?;
    let owner = image.topic(source).and_then(|source| source.configs.get(QUEUE_OWNER));
    Some(ShareParts {
        name: name.to_owned(),
        workers: topic.partitions.len().try_into().unwrap_or(i32::MAX),
        topic_settings: topic.configs.clone(),
        group_settings: image.settings(&Resource::Group(name.to_owned())).cloned().unwrap_or_default(),
        source: source.to_owned(),
        is_own_source: owner.is_some_and(|owner| owner == name) && source == own_topic_name(name),
        from_beginning: false,
    })
}
