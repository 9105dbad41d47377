//! Metrics that clients push (KIP-714): the subscriptions, and the last push of each client.
//!
//! A push is stored as it arrived: in OpenTelemetry's protocol, compressed as the client chose. So it takes no more
//! memory than its own size. It is decompressed only to be logged by [`LOGGER`] or shown on the metrics page.

pub(crate) mod instances;
pub(crate) mod points;
pub(crate) mod subscription;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use controller::ClusterImage;
use instances::{Instance, Instances};
use model::{ErrorCode, Mutex};
use record::Compression;
use subscription::Subscriptions;
use uuid::Uuid;

use crate::telemetry::subscription::Subscription;

/// The logger that shows pushed metrics, at the level INFO.
pub(crate) const LOGGER: &str = "client_metrics";

/// The maximum number of data points logged per push. Java's clients send about 100.
const MAX_SHOWN: usize = 500;

/// The maximum number of bytes that a push may decompress to: four times the default of `telemetry.max.bytes`.
const MAX_UNPACKED_BYTES: u64 = 4 * 1024 * 1024;

/// The client that pushes metrics, as it describes itself.
#[derive(Clone, Debug)]
pub struct Client {
    /// `client.id`.
    pub id: String,
    /// The name of its library.
    pub software_name: String,
    /// The version of its library.
    pub software_version: String,
    /// Its address.
    pub address: SocketAddr,
}

/// The last metrics that a client pushed.
#[derive(Clone, Debug)]
pub struct PushedMetrics {
    /// The id of the client's process, which the client got with its first subscription.
    pub instance: Uuid,
    /// The client's `client.id`.
    pub client_id: String,
    /// The time of the push, in milliseconds since 1970.
    pub at_ms: i64,
    /// Kafka's number of the codec that compresses `metrics`.
    pub compression: i8,
    /// The metrics: `MetricsData` of OpenTelemetry's protocol.
    pub metrics: Bytes,
}

/// The content of a PushTelemetry request.
pub struct Push {
    /// The id of the client's process.
    pub instance: Uuid,
    /// The id of the subscription that the client knows.
    pub subscription: i32,
    /// True if the client is shutting down.
    pub is_last: bool,
    /// Kafka's number of the codec that compresses `metrics`.
    pub compression: i8,
    /// The metrics.
    pub metrics: Bytes,
}

/// The state of all clients that push metrics, and their subscriptions.
#[derive(Default)]
pub struct Telemetry {
    state: Mutex<State>,
}

/// The subscriptions and the clients, behind one lock.
#[derive(Default)]
struct State {
    subscriptions: Subscriptions,
    instances: Instances,
}

impl Telemetry {
    /// Returns true if any subscription asks for metrics.
    pub fn is_wanted(&self, image: &ClusterImage) -> bool {
        self.lock().subscriptions.in_image(image).iter().any(|subscription| !subscription.metrics.is_empty())
    }

    /// Returns the subscription of a client, which names the metrics to push.
    ///
    /// Returns THROTTLING_QUOTA_EXCEEDED 89 if the client asks again before its push interval is over, unless it was
    /// told that its subscription is out of date. Returns INVALID_REQUEST 42 after the client's last push.
    pub fn subscribe(
        &self,
        image: &ClusterImage,
        instance: Uuid,
        client: &Client,
        now_ms: i64,
    ) -> Result<Arc<Subscription>, ErrorCode> {
        let mut state = self.lock();
        let subscription = state.subscriptions.of(image, instance, client);
        let known = state.instances.touch(instance);
        if known.is_gone {
            return Err(ErrorCode::InvalidRequest);
        }
        if !known.must_ask && known.asked_ms.is_some_and(|asked_ms| is_early(asked_ms, now_ms, &subscription)) {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        // The first push after this may come at once, because clients choose a random time for it.
        (known.asked_ms, known.pushed_ms, known.must_ask) = (Some(now_ms), None, false);
        Ok(subscription)
    }

    /// Keeps a client's push. The errors are those of KIP-714, in Kafka's order.
    pub fn push(
        &self,
        image: &ClusterImage,
        push: Push,
        client: &Client,
        now_ms: i64,
        max_bytes: usize,
    ) -> Result<(), ErrorCode> {
        let mut state = self.lock();
        let subscription = state.subscriptions.of(image, push.instance, client);
        let known = state.instances.touch(push.instance);
        if known.is_gone {
            return Err(ErrorCode::InvalidRequest);
        }
        let comes_early = known.pushed_ms.is_some_and(|pushed_ms| is_early(pushed_ms, now_ms, &subscription));
        if comes_early && !push.is_last {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        // Record the time before the checks, so that a rejected push also starts a new push interval.
        (known.pushed_ms, known.is_gone) = (Some(now_ms), push.is_last);
        check(&subscription, &push, max_bytes, known)?;
        state.instances.keep(PushedMetrics {
            instance: push.instance,
            client_id: client.id.clone(),
            at_ms: now_ms,
            compression: push.compression,
            metrics: Bytes::copy_from_slice(&push.metrics), // a copy, so that the request's frame can be freed
        });
        drop(state);
        if tracing::enabled!(target: LOGGER, tracing::Level::INFO) {
            show(&push, client);
        }
        Ok(())
    }

    /// Returns the last push of each client that is still kept.
    pub fn pushed(&self) -> Vec<PushedMetrics> {
        self.lock().instances.pushed()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, State> {
        self.state.lock()
    }
}

/// Logs a push as one line: the client and its data points.
fn show(push: &Push, client: &Client) {
    let Client { id, software_name, software_version, address } = client;
    match shown(push) {
        Ok(metrics) => {
            tracing::info!(target: LOGGER, client_id = ?id, instance = %push.instance, %address, ?software_name, ?software_version, "{metrics}");
        }
        Err(err) => {
            tracing::info!(target: LOGGER, client_id = ?id, instance = %push.instance, %address, "pushed metrics can't be read: {err}");
        }
    }
}

fn shown(push: &Push) -> Result<String, Box<dyn std::error::Error>> {
    let compression = Compression::from_id(push.compression.cast_unsigned())?;
    let metrics = record::decompress(compression, &push.metrics, MAX_UNPACKED_BYTES)?;
    let mut shown = Vec::new();
    let mut count = 0_usize;
    points::visit(&metrics, |point| {
        count += 1;
        if count <= MAX_SHOWN {
            shown.push(point.to_string());
        }
    })?;
    if count > MAX_SHOWN {
        shown.push(format!("and {} more", count - MAX_SHOWN));
    }
    Ok(shown.join(" "))
}

/// Calls `visit` with the name, the attributes and the value of each data point in a push.
pub(crate) fn visit_points(
    push: &PushedMetrics,
    mut visit: impl FnMut(&str, Vec<(String, String)>, f64),
) -> Result<(), String> {
    let compression = Compression::from_id(push.compression.cast_unsigned()).map_err(|err| err.to_string())?;
    let metrics = record::decompress(compression, &push.metrics, MAX_UNPACKED_BYTES).map_err(|err| err.to_string())?;
    let read = points::visit(&metrics, |point| visit(point.name(), point.attributes(), point.value()));
    read.map_err(|err| err.to_string())
}

/// Returns true if the push interval is not over since the client's last request.
fn is_early(before_ms: i64, now_ms: i64, subscription: &Subscription) -> bool {
    now_ms.saturating_sub(before_ms) < i64::from(subscription.interval_ms)
}

/// Checks a push. If its subscription is out of date, the client may ask for the new one before its interval is over.
fn check(subscription: &Subscription, push: &Push, max_bytes: usize, known: &mut Instance) -> Result<(), ErrorCode> {
    if push.subscription != subscription.id {
        known.must_ask = true;
        return Err(ErrorCode::UnknownSubscriptionId);
    }
    if !(0..=4).contains(&push.compression) {
        return Err(ErrorCode::UnsupportedCompressionType);
    }
    if push.metrics.len() > max_bytes {
        return Err(ErrorCode::TelemetryTooLarge);
    }
    Ok(())
}
