//! The checks behind the overview. A check that can't run is reported, and never treated as passed.
//!
//! | module | finds |
//! |---|---|
//! | `cluster` | problems of brokers and partitions |
//! | `groups` | lag, and records that retention deletes before a group reads them |
//! | `lag` | the causes of one group's lag |
//! | `queues` | dead letters, missing source topics, and jobs that retention will delete |
//! | `stalls`, `stuck` | committed offsets that don't move, and the records at which consumers are stuck |

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, GroupListing, Transaction};
use futures::future::join_all;
use http_common::RequestContext;
use maud::{Html, html};
use serde::Serialize;

use crate::web::format::{now_ms, span};
use crate::web::layout::sentence;
use crate::web::pages::groups::{Row, is_share};
use crate::web::urls::part;

pub(crate) mod cluster;
mod groups;
pub(crate) mod lag;
pub(crate) mod queues;
mod stalls;
mod stuck;

pub(crate) use stalls::{Ends, Stalls};
pub(crate) use stuck::NextRecord;

/// The maximum number of listed warnings of one kind, and of listed groups with lag.
const MAX_LISTED: usize = 5;

/// The age from which an open transaction is reported. This is the default `transaction.timeout.ms`.
const LONG_TRANSACTION_MS: i64 = 60_000;

/// A record expires "soon" if it does so within 1/`SOON` of the topic's retention, as in
/// `tidelog_consumergroup_expiring_records`.
const SOON: i64 = 8;

/// The topic settings that [`retention_ms`] needs.
const RETENTION_SETTINGS: &[&str] = &["retention.ms", "cleanup.policy"];

/// The maximum number of queues that are checked. Each takes several requests.
const MAX_QUEUES: usize = 500;

/// The results of checking the groups, transactions and queues that a user may see.
#[derive(Default, Serialize)]
pub(crate) struct Attention {
    /// The groups with the highest lag.
    pub(crate) behind: Vec<Row>,
    /// The warnings about consumer groups.
    pub(crate) warnings: Vec<Warning>,
    /// The warnings about transactions and queues.
    pub(crate) alerts: Vec<Warning>,
    /// The number of further warnings that are not listed.
    pub(crate) more: usize,
    /// A message for each check that could not run.
    #[serde(skip)]
    pub(crate) unchecked: Vec<String>,
    /// True if a partition may be stuck, but has not been watched for long enough.
    #[serde(skip)]
    pub(crate) is_undecided: bool,
    /// The names of all consumer groups that the user may see. `None` if they can't be listed.
    #[serde(skip)]
    pub(crate) visible: Option<BTreeSet<String>>,
    /// The number of consumer groups and share groups.
    #[serde(skip)]
    pub(crate) group_count: Option<usize>,
}

/// A problem and its fix.
#[derive(Clone, Serialize)]
pub(crate) struct Warning {
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<String>,
    pub(crate) what: String,
    #[serde(rename = "remedy")]
    pub(crate) hint: String,
    /// The label and the URL of each page that helps.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    links: Vec<(&'static str, String)>,
}

impl Warning {
    pub(crate) fn new(what: String, hint: &str) -> Self {
        Warning { group: None, what, hint: hint.to_owned(), links: Vec::new() }
    }

    fn link(mut self, label: &'static str, url: String) -> Self {
        self.links.push((label, url));
        self
    }

    fn about_group(self, group: &str) -> Self {
        Warning { group: Some(group.to_owned()), ..self }.link("View the group", format!("/groups/{}", part(group)))
    }

    /// Renders the warning. `severity` is `wrong` or `notice`.
    pub(crate) fn view(&self, severity: &str) -> Html {
        html! {
            div.problem.(severity) role="status" {
                p { strong { (sentence(&self.what)) } }
                p { (sentence(&self.hint)) }
                @if !self.links.is_empty() { p.links { @for (label, url) in &self.links { a href=(url) { (label) } } } }
            }
        }
    }
}

impl Attention {
    /// Runs all checks.
    pub(crate) async fn check(context: &RequestContext, stalls: &Stalls) -> Self {
        let (client, mut found) = (&context.client, Attention::default());
        match client.groups().await {
            Ok(all) => {
                found.group_count = Some(all.len());
                let (queues, consumers): (Vec<_>, Vec<_>) = all.into_iter().partition(|it| is_share(&it.kind));
                if let Err(error) = groups::check(context, stalls, &consumers, &mut found).await {
                    found.unchecked.push(format!("consumer groups were not checked: {error}"));
                }
                found.check_queues(client, &queues).await;
            }
            Err(error) => found.unchecked.push(format!("groups and queues were not checked: {error}")),
        }
        let (open, error) = client.known_transactions().await.unwrap_or_else(|error| (Vec::new(), Some(error)));
        found.add_alerts(open.iter().filter_map(transaction_warning).collect());
        found.unchecked.extend(error.map(|error| format!("not all transactions were checked: {error}")));
        found
    }

    /// Returns the number of all warnings.
    pub(crate) fn count(&self) -> usize {
        self.warnings.len() + self.alerts.len() + self.more
    }

    fn add_alerts(&mut self, warnings: Vec<Warning>) {
        self.more += warnings.len().saturating_sub(MAX_LISTED);
        self.alerts.extend(warnings.into_iter().take(MAX_LISTED));
    }

    async fn check_queues(&mut self, client: &Client, queues: &[GroupListing]) {
        let results = join_all(queues.iter().take(MAX_QUEUES).map(|queue| queues::warning(client, &queue.id))).await;
        if let Some(error) = results.iter().find_map(|result| result.as_ref().err()) {
            self.unchecked.push(format!("not all queues were checked: {error}"));
        } else if queues.len() > MAX_QUEUES {
            self.unchecked.push(format!("only the first {MAX_QUEUES} queues were checked"));
        }
        self.add_alerts(results.into_iter().flatten().flatten().collect());
    }
}

fn transaction_warning(it: &Transaction) -> Option<Warning> {
    let age_ms = Some(now_ms() - it.started_ms?).filter(|ms| *ms >= LONG_TRANSACTION_MS)?;
    let what = format!("the transaction of {} has been open for {}", it.id, span(age_ms));
    let hint = "it blocks read_committed consumers; check its producer, or abort it";
    Some(Warning::new(what, hint).link("View the transactions", "/transactions".to_owned()))
}

/// Returns the age at which a topic's records are deleted, if there is one.
fn retention_ms(settings: &BTreeMap<String, String>) -> Option<i64> {
    let deletes = settings.get("cleanup.policy")?.contains("delete");
    settings.get("retention.ms")?.parse().ok().filter(|ms| deletes && *ms >= 0)
}
