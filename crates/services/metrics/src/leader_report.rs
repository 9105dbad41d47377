//! The offsets of the partitions and groups that a broker leads. The broker that reports the metrics of the whole
//! cluster collects them from all other brokers.
//!
//! Brokers serialize [`LeaderReport`] as MessagePack arrays, without field names. So the order of the fields must not
//! change, and an earlier version can't decode a message with a new field unless that field is last and is omitted.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use groups::GroupProgress;
use model::{BrokerId, TopicId};
use node::kinds;
use peer::Message;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::offsets::Offsets;
use crate::service::Metrics;
use crate::shares::ShareReport;

/// The timeout for a request to another broker. After a timeout, that broker's partitions and groups are omitted from
/// this one result.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The partitions and groups that one broker leads.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct LeaderReport {
    pub(crate) partitions: Vec<(TopicId, Vec<Offsets>)>,
    pub(crate) groups: Vec<GroupProgress>,
    /// The figures about share groups. Omitted if there are none, so that earlier versions can decode the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) shared: Option<ShareReport>,
}

/// Responds to the broker that collects the whole cluster's metrics.
pub async fn serve_leader_report(service: Arc<Metrics>) -> Result<Message, String> {
    let led = service.own_report().await;
    let bytes = rmp_serde::to_vec(&led).map_err(|err| err.to_string())?;
    Ok(Message::from(Bytes::from(bytes)))
}

impl Metrics {
    /// Returns the partitions and groups that this broker leads.
    pub(crate) async fn own_report(self: &Arc<Self>) -> LeaderReport {
        let service = self.clone();
        // This takes some milliseconds with thousands of partitions, which is too long to block an async thread.
        let led = move || LeaderReport {
            groups: service.groups.progress(),
            partitions: service.led_offsets(),
            shared: service.share_report(),
        };
        let led = self.env.blocking(led).await;
        self.queues.save_delayed_records().await;
        led
    }

    /// Asks another broker for the partitions and groups that it leads.
    pub(crate) async fn report_of(&self, id: BrokerId) -> Option<LeaderReport> {
        let asked = timeout(ANSWER_TIMEOUT, self.links.ask(id, kinds::LED, Bytes::new())).await;
        let answer = asked.map_err(|_| "it does not respond".to_owned()).flatten();
        let led = answer.and_then(|answer| rmp_serde::from_slice(&answer).map_err(|err| err.to_string()));
        led.inspect_err(|err| tracing::info!(broker = id.0, %err, "the metrics omit the partitions and groups that another broker leads")).ok()
    }

    fn led_offsets(&self) -> Vec<(TopicId, Vec<Offsets>)> {
        let image = self.image();
        let now_ms = self.env.stable_clock.now_ms();
        let mut topics: Vec<(TopicId, Vec<Offsets>)> = Vec::new();
        for here in self.shards.load().values().filter(|here| here.leading_term(self.id()).is_some()) {
            let mut settings = None;
            for partition in here.shard.view().all().iter().filter(|partition| partition.is_open()) {
                let id = partition.id.topic;
                // The view is sorted by topic.
                if settings.as_ref().is_none_or(|(of, _)| *of != id) {
                    let Some(topic) = image.topic_by_id(id) else { continue };
                    settings = Some((id, self.topics.settings(topic)));
                    topics.push((id, Vec::new()));
                }
                if let (Some((_, offsets)), Some((_, settings))) = (topics.last_mut(), &settings) {
                    offsets.push(Offsets::of(partition, &settings.config, now_ms));
                }
            }
        }
        topics
    }
}
