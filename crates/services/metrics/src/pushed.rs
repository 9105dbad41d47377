//! The metrics that clients push (KIP-714).

use crate::service::Metrics;
use crate::telemetry;

/// The maximum number of data points of all clients together. Java's clients push about 100 each.
const MAX_NUMBERS: usize = 20_000;

/// The age after which a push is ignored, because its client may be gone. Clients push every few minutes.
const STALE_AFTER_MS: i64 = 3_600_000;

/// A data point that a client has pushed.
#[derive(Clone, Debug, PartialEq)]
pub struct ClientNumber {
    /// The client's `client.id`.
    pub client_id: String,
    /// The id of the client's process.
    pub instance: String,
    /// The name of the metric, such as `org.apache.kafka.producer.record.send.rate`.
    pub name: String,
    /// The attributes that the client gave it, such as a topic.
    pub attributes: Vec<(String, String)>,
    /// The value.
    pub value: f64,
}

impl Metrics {
    /// Returns the data points in the last push of each client.
    pub(crate) fn client_numbers(&self) -> Vec<ClientNumber> {
        let since_ms = self.env.clock.now_ms().saturating_sub(STALE_AFTER_MS);
        let mut numbers = Vec::new();
        for push in self.telemetry.pushed().into_iter().filter(|push| push.at_ms >= since_ms) {
            let read = telemetry::visit_points(&push, |name, attributes, value| {
                if numbers.len() < MAX_NUMBERS {
                    let client_id = push.client_id.clone();
                    let instance = push.instance.to_string();
                    numbers.push(ClientNumber { client_id, instance, name: name.to_owned(), attributes, value });
                }
            });
            if let Err(err) = read {
                tracing::debug!(client_id = push.client_id, %err, "pushed client metrics can't be read");
            }
            if numbers.len() >= MAX_NUMBERS {
                break;
            }
        }
        numbers
    }
}
