//! Computes the metrics that a client must push: the union of all subscriptions that match the client.

use std::collections::BTreeSet;
use std::sync::Arc;

use config::ClientMetricsConfig;
use controller::{ClusterImage, Resource};
use uuid::Uuid;

use crate::telemetry::Client;

/// The interval at which a client without a subscription asks again, as in Kafka.
const DEFAULT_INTERVAL_MS: i32 = 300_000;

/// The name that stands for all metrics.
const ALL: &str = "*";

/// The metrics that one client must push, and the interval.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subscription {
    /// The subscription's id. It changes whenever the metrics or the interval change.
    pub id: i32,
    /// The time between two pushes.
    pub interval_ms: i32,
    /// The prefixes of the metrics' names, or only `*` for all. Empty for none.
    pub metrics: Vec<String>,
}

/// All subscriptions of the cluster. They are read again only when the cluster image changes.
#[derive(Default)]
pub(crate) struct Subscriptions {
    version: u64,
    all: Vec<ClientMetricsConfig>,
}

impl Subscriptions {
    /// Returns all subscriptions in the cluster image.
    pub(crate) fn in_image(&mut self, image: &ClusterImage) -> &[ClientMetricsConfig] {
        if self.version != image.version() {
            let of_clients = image.all_settings().filter(|(of, _)| matches!(of, Resource::ClientMetrics(_)));
            // The settings were checked when they were set, but a later version may have stored some that this one
            // can't read.
            self.all = of_clients.filter_map(|(_, set)| ClientMetricsConfig::from_settings(set).ok()).collect();
            self.version = image.version();
        }
        &self.all
    }

    /// Returns the combined subscription of a client.
    pub(crate) fn of(&mut self, image: &ClusterImage, instance: Uuid, client: &Client) -> Arc<Subscription> {
        let matching: Vec<_> = self.in_image(image).iter().filter(|one| is_meant(one, instance, client)).collect();
        let interval_ms = matching.iter().map(|one| one.interval_ms).min().unwrap_or(DEFAULT_INTERVAL_MS);
        let metrics: BTreeSet<&str> = matching.iter().flat_map(|one| &one.metrics).map(String::as_str).collect();
        let metrics: Vec<String> =
            if metrics.contains(ALL) { vec![ALL.to_owned()] } else { metrics.into_iter().map(str::to_owned).collect() };
        Arc::new(Subscription { id: id(instance, interval_ms, &metrics), interval_ms, metrics })
    }
}

fn is_meant(subscription: &ClientMetricsConfig, instance: Uuid, client: &Client) -> bool {
    subscription.matches.iter().all(|(selector, expression)| {
        let said = match selector.as_str() {
            "client_id" => client.id.clone(),
            "client_instance_id" => instance.to_string(),
            "client_software_name" => client.software_name.clone(),
            "client_software_version" => client.software_version.clone(),
            "client_source_address" => client.address.ip().to_string(),
            _ => client.address.port().to_string(),
        };
        expression.is_match(&said)
    })
}

/// Returns the id of a client's subscription, which is its FNV-1a hash. All brokers must compute the same id, since a
/// client may get its subscription from one broker and push to another.
fn id(instance: Uuid, interval_ms: i32, metrics: &[String]) -> i32 {
    let metrics = metrics.iter().flat_map(|name| name.bytes().chain([0]));
    let all = instance.into_bytes().into_iter().chain(interval_ms.to_be_bytes()).chain(metrics);
    let hash = all.fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    i32::from_be_bytes(hash.to_be_bytes())
}
