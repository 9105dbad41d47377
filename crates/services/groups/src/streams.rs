//! The internal topics of applications in streams groups (KIP-1071), which the broker creates for them.

use std::sync::Arc;

use bytes::Bytes;
use config::Owner;
use controller::{Layout, Rejection, STREAMS_VERSION, Settings, TopicSpec};
use coordinator::store::InternalTopic;
use model::{ErrorCode, TopicName};

use crate::service::Groups;

/// The maximum number of failures that are reported to a member at a time.
const FAILURES_TOLD: usize = 3;

impl Groups {
    /// Returns an error unless the streams groups feature is enabled in the cluster. Brokers of earlier versions can't
    /// store streams groups.
    pub fn check_streams_version(&self) -> Result<(), (ErrorCode, String)> {
        let hint = "Streams groups need the feature streams.version at level 1. Enable it with `kafka-features upgrade \
                      --feature streams.version=1` once all brokers are upgraded.";
        match self.image().features().level(STREAMS_VERSION) {
            ..1 => Err((ErrorCode::UnsupportedVersion, hint.to_owned())),
            1.. => Ok(()),
        }
    }

    /// Passes the description of a group's topology to the coordinator.
    pub fn describe_topology(
        self: &Arc<Self>,
        (group, member): (&str, &str),
        epoch: i32,
        description: Bytes,
    ) -> Result<(), (ErrorCode, String)> {
        let not_here = |error| (error, "The group's coordinator is on another broker.".to_owned());
        let coordinator = self.coordinator_of(group).map_err(not_here)?;
        let kept = coordinator
            .state
            .consult(self, |groups, context| groups.describe_topology(context, (group, member), epoch, description));
        kept.unwrap_or_else(|| Err(not_here(ErrorCode::NotCoordinator)))
    }

    /// Creates the internal topics of a Streams application. Returns a human-readable message for each failure. A topic
    /// that already exists is not a failure, because another member may have requested it meanwhile.
    pub async fn create_internal_topics(&self, topics: Vec<InternalTopic>) -> Vec<String> {
        let mut failures = Vec::new();
        let mut specs = Vec::new();
        for topic in topics {
            match self.internal_spec(&topic) {
                Ok(spec) => specs.push(spec),
                Err(rejection) => failures.push(format!("{} ({})", topic.name, rejection.message)),
            }
        }
        let names: Vec<TopicName> = specs.iter().map(|spec| spec.name.clone()).collect();
        match self.create(specs).await {
            Ok(created) => {
                let rejected = names.iter().zip(created).filter_map(|(name, created)| Some((name, created.err()?)));
                let rejected = rejected.filter(|(_, rejection)| rejection.code != ErrorCode::TopicAlreadyExists);
                failures.extend(rejected.map(|(name, rejection)| format!("{name} ({})", rejection.message)));
            }
            Err(err) => failures.push(err.to_string()),
        }
        if !failures.is_empty() {
            tracing::warn!(failures = failures.join(", "), "internal topics of a streams group were not created");
        }
        failures.truncate(FAILURES_TOLD);
        failures
    }

    fn internal_spec(&self, topic: &InternalTopic) -> Result<TopicSpec, Rejection> {
        let name = TopicName::parse(&topic.name)
            .map_err(|err| Rejection::new(ErrorCode::InvalidTopicException, err.to_string()))?;
        // 0 in a topology means the broker's default, which is -1 in CreateTopics.
        let replicas = if topic.replication_factor == 0 { -1 } else { topic.replication_factor };
        let layout = Layout::from_request(topic.partitions, replicas, Default::default(), self.layout_defaults())?;
        let configs: Settings = topic.configs.iter().cloned().collect();
        Owner::Topic.check_new(&configs, &self.config()).map_err(|err| Rejection::new(err.code(), err.to_string()))?;
        Ok(TopicSpec { name, layout, configs })
    }
}
