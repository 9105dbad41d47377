//! The panel of the cluster page with the status of backups and tiered storage.

use client::{Client, Cluster};
use futures::future::join_all;
use maud::{Html, html};
use serde::Serialize;

use crate::web::format::{size, span};
use crate::web::layout::notice;

/// The object storage of one broker.
#[derive(Default, Serialize)]
pub(super) struct Storage {
    broker: i32,
    /// The reason why the other fields are unknown.
    error: Option<String>,
    bucket: Option<String>,
    has_backup: bool,
    /// The age of the state in the last complete backup.
    backup_age_ms: Option<i64>,
    tiered_bytes: i64,
    pending_bytes: i64,
    problems: Vec<String>,
}

/// Returns the status of each broker. Apache Kafka reports none.
pub(super) async fn fetch(client: &Client, cluster: &Cluster) -> Vec<Storage> {
    let unknown = |broker: i32, error: String| Storage { broker, error: Some(error), ..Storage::default() };
    let online = cluster.brokers.iter().map(|broker| async move {
        Some(match client.storage_status(broker.id).await.transpose()? {
            Ok(it) => Storage {
                broker: broker.id.0,
                error: None,
                bucket: it.bucket,
                has_backup: it.backup.is_some(),
                backup_age_ms: it.backup.and_then(|backup| backup.age_ms),
                tiered_bytes: it.tiered_bytes.cast_signed(),
                pending_bytes: it.pending_bytes.cast_signed(),
                problems: it.problems,
            },
            Err(error) => unknown(broker.id.0, error.to_string()),
        })
    });
    let mut all: Vec<Storage> = join_all(online).await.into_iter().flatten().collect();
    if !all.is_empty() {
        all.extend(cluster.away.iter().map(|broker| unknown(broker.id.0, "it is offline".to_owned())));
    }
    all
}

pub(super) fn view(brokers: &[Storage]) -> Html {
    let known = || brokers.iter().filter(|it| it.error.is_none());
    html! {
        @if !brokers.is_empty() { h2 #storage { "Backups and tiered storage" } }
        @for it in brokers {
            @if let Some(error) = &it.error { (notice(&format!("the status of broker {} is unknown: {error}", it.broker))) }
            @for problem in &it.problems { div.problem.wrong { p { "Broker " (it.broker) ": " (problem) } } }
        }
        @if known().any(|it| it.bucket.is_some()) {
            table {
                thead { tr {
                    th { "Broker" } th { "State" } th { "Object storage" } th { "Backup" }
                    th.number { "Tiered" } th.number { "Waiting for upload" }
                } }
                tbody { @for it in known() { tr {
                    td { (it.broker) }
                    td {
                        @if !it.problems.is_empty() { span.state.wrong { "needs attention" } }
                        @else if it.bucket.is_some() { span.state.well { "no errors" } }
                    }
                    td { (it.bucket.as_deref().unwrap_or("none")) }
                    td { @match it.backup_age_ms {
                        Some(ms) => { "as of " (span(ms)) " ago" }
                        None if it.has_backup => span.state.notice { "none completed since the broker started" },
                        None => "off",
                    } }
                    td.number { (size(it.tiered_bytes)) }
                    td.number { (size(it.pending_bytes)) }
                } } }
            }
        } @else if known().next().is_some() {
            p { "No object storage is configured, so there are no backups. Set " code { "remote.storage.url" } "." }
        }
    }
}
