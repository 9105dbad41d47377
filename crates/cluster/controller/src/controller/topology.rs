//! The calls of [`Controller`] that change exchanges, queues and bindings.

use amqp_routing::{Change, ChangeError};

use super::plans::Planning;
use super::{Controller, unexpected};
use crate::apply::Outcome;
use crate::command::{ChangeTopology, Command, NewTopic};
use crate::error::SubmitError;
use crate::image::ClusterImage;
use crate::placement::TopicSpec;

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
}

fn result_of(outcome: Outcome) -> Result<Result<(), ChangeError>, SubmitError> {
    match outcome {
        Outcome::TopologyChanged(result) => Ok(result),
        other => Err(unexpected(&other)),
    }
}
