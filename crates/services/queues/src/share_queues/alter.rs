//! Reads and changes the definition of a queue.

use access::Client;
use config::own_topic_name;
use controller::{ClusterImage, Rejection, Resource, TopicImage};
use queue_spec::{DeadLetterRoute, Name, QueueSpec, ShareParts};
use security::Operation;
use settings::resource_type::{GROUP, TOPIC};

use super::error::ShareQueueError;
use super::steps::{difference, require_on_group, require_on_topic, require_route};
use crate::service::Queues;
use crate::topics::{own_topic_of, readers_of, topic_created_for};

impl Queues {
    /// Returns the definition of a share group's queue, or `None` if there is no such queue.
    pub(crate) fn share_queue_spec(&self, client: Client<'_>, name: &str) -> Result<Option<QueueSpec>, Rejection> {
        require_on_group(client, Operation::DescribeConfigs, name)?;
        let image = self.image();
        let Some(parts) = stored_parts(&image, name) else { return Ok(None) };
        let mut spec = QueueSpec::from(&parts);
        if let Some(queue) = parts.dead_letters().and_then(|topic| queue_that_owns(&image, image.topic(topic)?)) {
            spec.dead_letters = Some(DeadLetterRoute::Queue(queue.name));
        }
        Ok(Some(spec))
    }

    /// Changes the settings in which two definitions differ. The group keeps all others, which Kafka's tools may have set.
    pub(crate) async fn alter_share_queue(
        &self,
        client: Client<'_>,
        current: &QueueSpec,
        wanted: &QueueSpec,
    ) -> Result<(), ShareQueueError> {
        let is_rerouted = wanted.dead_letters.is_some() && wanted.dead_letters != current.dead_letters;
        let mut current = current.clone();
        if is_rerouted {
            require_route(client, wanted)?;
            current.dead_letters = None; // so that all settings of the new route are written
        }
        let (old, new) = (self.parts_of(&current)?, self.parts_of(wanted)?);
        let name = &old.name;
        if (&old.source, old.workers) != (&new.source, new.workers) {
            return Err(Rejection::invalid_request("its source and its number of workers can't be changed").into());
        }
        self.check_group_settings(client, &new)?;
        let mut changes = vec![difference(GROUP, name, &old.group_settings, &new.group_settings)];
        if old.topic_settings != new.topic_settings {
            require_on_topic(client, Operation::AlterConfigs, name)?;
            changes.push(difference(TOPIC, name, &old.topic_settings, &new.topic_settings));
            self.change_settings(client, &changes[1..], true).await?;
        }
        if is_rerouted {
            let planned = self.plan_dead_letters(client, &new, self.replicas_of(&new.source))?;
            self.prepare_dead_letters(client, planned).await?;
        }
        self.change_settings(client, &changes, false).await?;
        client.log_change(|| format!("altered queue {}", wanted.name));
        Ok(())
    }
}

fn stored_parts(image: &ClusterImage, name: &str) -> Option<ShareParts> {
    let topic = image.topic(name)?;
    let source = topic.queue_source()?;
    Some(ShareParts {
        name: name.to_owned(),
        workers: topic.partitions.len().try_into().unwrap_or(i32::MAX),
        topic_settings: topic.configs.clone(),
        group_settings: image.settings(&Resource::Group(name.to_owned())).cloned().unwrap_or_default(),
        source: source.to_owned(),
        is_own_source: source == own_topic_name(name) && own_topic_of(image, topic).is_some(),
        from_beginning: false,
    })
}

/// Returns the queue in the virtual host `/` for which a topic was created.
fn queue_that_owns(image: &ClusterImage, topic: &TopicImage) -> Option<Name> {
    let mut readers = readers_of(image, topic).map(Name::in_default_vhost);
    readers.find(|queue| topic_created_for(image, queue).is_some_and(|own| own.id == topic.id))
}
