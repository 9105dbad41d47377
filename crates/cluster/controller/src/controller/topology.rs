//! The calls of [`Controller`] that change exchanges, queues and bindings.

use std::sync::Arc;
use std::time::Duration;

use amqp_routing::{Change, ChangeError, Definition, QueueDefinition};
use push_queue::{Options, QueueId};
use tokio::time::timeout;

use super::plans::Planning;
use super::{Controller, unexpected};
use crate::apply::Outcome;
use crate::command::{ChangeTopology, Command, NewTopic};
use crate::error::SubmitError;
use crate::image::ClusterImage;
use crate::placement::TopicSpec;

/// The maximum wait for a deletion that is decided. It takes milliseconds, unless the queue has no leader.
const DELETION_TIMEOUT: Duration = Duration::from_secs(2);

impl Controller {
    /// Changes exchanges, queues or bindings. `topic` is created together with the queue that `change` declares.
    pub async fn change_topology(
        &self,
        change: Change,
        topic: Option<TopicSpec>,
    ) -> Result<Result<(), ChangeError>, SubmitError> {
        let Some(topic) = topic else {
            return result_of(self.submit(Command::ChangeTopology(ChangeTopology { change, topic: None })).await?);
        };
        let planning = Planning {
            missing_shards: |image: &ClusterImage, _: &[&()]| self.missing_shards(image, vec![topic.layout.clone()]),
            plan: |image: &ClusterImage, _: &[&()]| vec![self.planner(image).plan_topic(&topic, self.new_topic_id())],
            command: |mut planned: Vec<NewTopic>| {
                Command::ChangeTopology(ChangeTopology { change: change.clone(), topic: planned.pop() })
            },
            results: |outcome| Ok(vec![Ok(result_of(outcome)?)]),
        };
        Ok(self.plan_and_submit(&[()], planning).await?.swap_remove(0)?)
    }

    /// Keeps a queue from being deleted when it is empty. If that is [decided](Options::DELETING) already, waits for the
    /// deletion instead.
    pub async fn keep_queue(&self, id: QueueId) -> Result<(), SubmitError> {
        self.end_empty_timeout(id, None).await?;
        let is_deleting = |image: &ClusterImage| empty_timeout(image, id) == Options::DELETING;
        timeout(DELETION_TIMEOUT, self.watch().wait_for(|image| !is_deleting(image))).await.ok();
        Ok(())
    }

    /// Decides the deletion of an empty queue. Returns false if it was [kept](Self::keep_queue) first, or is gone.
    pub async fn decide_deletion(&self, id: QueueId) -> Result<bool, SubmitError> {
        self.end_empty_timeout(id, Options::DELETING).await?;
        Ok(empty_timeout(&self.image(), id).is_some())
    }

    /// Replaces a timeout that is still running. Of two concurrent calls, only one has an effect.
    async fn end_empty_timeout(&self, id: QueueId, outcome: Option<i64>) -> Result<(), SubmitError> {
        while let Some(old) = self.image().topology().queue_by_id(id).cloned()
            && let Some(0..) = old.options.empty_timeout_ms
        {
            let mut new = QueueDefinition::clone(&old);
            new.options.empty_timeout_ms = outcome;
            let both = [old, Arc::new(new)].map(Definition::Queue);
            self.change_topology(Change::Replace(Box::new(both)), None).await?.ok(); // only a conflict can reject it
        }
        Ok(())
    }
}

fn empty_timeout(image: &ClusterImage, id: QueueId) -> Option<i64> {
    image.topology().queue_by_id(id)?.options.empty_timeout_ms
}

fn result_of(outcome: Outcome) -> Result<Result<(), ChangeError>, SubmitError> {
    match outcome {
        Outcome::TopologyChanged(result) => Ok(result),
        other => Err(unexpected(&other)),
    }
}
