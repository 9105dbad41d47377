//! The first page: the cluster's health and activity.

use std::sync::Arc;
use std::time::Duration;

use admin::{ClusterState, sources_of_queues};
use axum::Extension;
use client::{Client, LogDir, OffsetAt, Topic};
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use serde::Serialize;
use tokio::time::timeout;

use super::groups;
use super::topics::written_since;
use crate::web::History;
use crate::web::broker_history::BrokerSample;
use crate::web::cache::ResponseCache;
use crate::web::format::{count, live, now_ms, number, or_dash, rate, size};
use crate::web::health::cluster::ClusterHealth;
use crate::web::health::{Attention, Warning};
use crate::web::layout::{copy_button, notice, scope};
use crate::web::plot::line_plot;
use crate::web::respond::Respond;
use crate::web::urls::part;
use crate::web::written::Written;

/// A user's cached overview is refreshed when it is older than `FRESH`, and no longer shown when older than `MAX_AGE`.
const FRESH: Duration = Duration::from_secs(2);
const MAX_AGE: Duration = Duration::from_secs(8);

/// The same limits for the cached check of the groups. Checking thousands of groups is slow, and the results change
/// slowly.
const ATTENTION_FRESH: Duration = Duration::from_secs(8);
const ATTENTION_MAX_AGE: Duration = Duration::from_secs(30);

/// The time for which a page waits for the groups.
const GROUPS_TIMEOUT: Duration = Duration::from_millis(300);

/// The maximum number of partitions whose offsets are summed up on the first page.
const MAX_PARTITIONS: usize = 20_000;

/// The number of busiest topics that the page lists.
const NAMED: usize = 5;

/// The state of the cluster without its groups. It is kept for some seconds.
#[derive(Serialize)]
pub(crate) struct Overview {
    /// True if the brokers were checked, and have no problems.
    healthy: bool,
    #[serde(skip)]
    unchecked: Option<String>,
    problems: Vec<Warning>,
    notices: Vec<Warning>,
    brokers: Vec<Broker>,
    topics: usize,
    partitions: usize,
    /// The number of records written in the last minute.
    records_last_minute: Option<i64>,
    busiest: Vec<(String, i64)>,
    written: Option<Written>,
}

#[derive(Serialize)]
struct Shown {
    status: Status,
    /// A message for each check that could not run.
    unchecked: Vec<String>,
    groups: Option<usize>,
    #[serde(flatten)]
    overview: Arc<Overview>,
    /// The groups that need attention, and those with the highest lag. `None` until all groups have been checked.
    #[serde(flatten)]
    attention: Option<Arc<Attention>>,
    /// The metrics of this broker over the last hours.
    past: Lines,
}

/// The data of the line plots, as pairs of a time and a value. Empty if the console does not run in a broker.
#[derive(Default, Serialize)]
struct Lines {
    /// The p99 write latency, in microseconds.
    write_us: Vec<(i64, i64)>,
    /// The size of this broker's data, and the free space of its disk.
    disk_used: Vec<(i64, i64)>,
    disk_free: Vec<(i64, i64)>,
    /// The total lag of the groups that this user may see.
    lag: Vec<(i64, i64)>,
}

/// The summary of all checks.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Status {
    Problems,
    Warnings,
    Checking,
    Incomplete,
    Healthy,
}

#[derive(Serialize)]
struct Broker {
    id: i32,
    address: String,
    serves: bool,
    leads: usize,
    /// The size of its partitions.
    partition_bytes: Option<i64>,
    /// These two are about its whole file system.
    disk_used: Option<i64>,
    disk_total: Option<i64>,
}

pub(crate) async fn show(context: RequestContext, Extension(history): Extension<Arc<History>>) -> HttpResult {
    let cached = context.user_state.get::<Cached>();
    let (requester, stalls) = (context.clone(), history.stalls.clone());
    let check = async move { Ok(Attention::check(&requester, &stalls).await) };
    // A script may send only one request, so it must not get stale data.
    let max_age = if context.wants_json() { ATTENTION_FRESH } else { ATTENTION_MAX_AGE };
    let attention = cached.attention.get(ATTENTION_FRESH, max_age, check);
    let max_age = if context.wants_json() { FRESH } else { MAX_AGE };
    let overview = cached.overview.get(FRESH, max_age, gather(context.client.clone(), history.clone()));
    let (overview, attention) = tokio::join!(overview, async {
        if context.wants_json() {
            attention.await.ok()
        } else {
            // The page need not wait for the groups. They appear with its next refresh.
            timeout(GROUPS_TIMEOUT, attention).await.ok().and_then(Result::ok)
        }
    });
    let overview = overview?;
    let unchecked = overview.unchecked.iter().chain(attention.iter().flat_map(|it| &it.unchecked));
    let unchecked: Vec<String> = unchecked.cloned().collect();
    let status = match attention.as_deref() {
        _ if !overview.problems.is_empty() => Status::Problems,
        Some(attention) if attention.count() > 0 => Status::Warnings,
        None | Some(Attention { is_undecided: true, .. }) => Status::Checking,
        _ if !unchecked.is_empty() => Status::Incomplete,
        _ => Status::Healthy,
    };
    let groups = attention.as_ref().and_then(|it| it.group_count);
    let shown = Shown { status, unchecked, groups, overview, past: past(&history, attention.as_deref()), attention };
    context.show("Overview", &shown, |shown| view(&context, shown))
}

async fn gather(client: Client, history: Arc<History>) -> Result<Overview, Failure> {
    let ClusterHealth { state, mut problems, notices, unchecked } = ClusterHealth::fetch(&client).await?;
    let is_own = |topic: &&Topic| !topic.is_internal;
    let (topics, partitions) =
        state.topics.iter().filter(is_own).fold((0, 0), |(topics, sum), it| (topics + 1, sum + it.partitions.len()));
    let counted = if partitions <= MAX_PARTITIONS { &state.topics[..] } else { &[] };
    let mut own: Vec<Topic> = counted.iter().filter(is_own).cloned().collect();
    // The records of a queue's topic only refer to those of its source.
    let queues = sources_of_queues(&client, &own).await;
    own.retain(|topic| !queues.contains_key(&topic.name));
    let now = now_ms();
    let (dirs, ends) = tokio::join!(client.log_dirs(counted), client.known_offsets(&own, OffsetAt::End));
    let (a_minute_ago, written) = tokio::join!(
        client.known_offsets(&own, OffsetAt::Timestamp(now - 60_000)),
        Written::count(&client, &history, &own, &ends, now),
    );
    let mut busiest: Vec<(String, i64)> = written_since(&a_minute_ago, &ends).into_iter().collect();
    busiest.retain(|(_, records)| *records > 0);
    let records_last_minute = busiest.iter().map(|(_, records)| records).sum();
    busiest.sort_by_key(|(_, records)| -records);
    busiest.truncate(NAMED);
    // A frozen broker is listed as online until its session ends.
    for broker in &state.cluster.brokers {
        if dirs.as_ref().is_ok_and(|dirs| dirs.iter().all(|dir| dir.broker != broker.id)) {
            let what = format!("broker {} ({}) does not respond to the console", broker.id, broker.address);
            problems.insert(0, Warning::new(what, "check its process and its network first"));
        }
    }
    Ok(Overview {
        healthy: problems.is_empty() && unchecked.is_none(),
        unchecked,
        problems,
        notices,
        brokers: brokers(&state, &dirs.unwrap_or_default(), partitions <= MAX_PARTITIONS),
        topics,
        partitions,
        records_last_minute: (partitions <= MAX_PARTITIONS).then_some(records_last_minute),
        busiest,
        written: written.filter(|_| partitions <= MAX_PARTITIONS),
    })
}

/// Returns the broker's history, with the lag limited to the groups that this user may see.
fn past(history: &History, attention: Option<&Attention>) -> Lines {
    let Some(past) = &history.broker else { return Lines::default() };
    let number = |value: u128| i64::try_from(value).unwrap_or(i64::MAX);
    let lag = |it: &BrokerSample| {
        let visible = attention?.visible.as_ref()?;
        Some(it.groups.iter().filter(|it| visible.contains(&*it.group)).map(|it| it.records).sum())
    };
    Lines {
        write_us: past.each(|it| it.write_time.map(|time| number(time.as_micros()))),
        disk_used: past.each(|it| it.disk_used.map(|bytes| number(bytes.into()))),
        disk_free: past.each(|it| it.disk_free.map(|bytes| number(bytes.into()))),
        lag: past.each(lag),
    }
}

fn brokers(state: &ClusterState, dirs: &[LogDir], has_sizes: bool) -> Vec<Broker> {
    let broker = |(broker, serves): (&client::ClusterBroker, bool)| {
        let own: Vec<&LogDir> = dirs.iter().filter(|dir| dir.broker == broker.id).collect();
        let sum = |bytes: fn(&LogDir) -> Option<i64>| {
            own.iter().map(|dir| bytes(dir)).sum::<Option<i64>>().filter(|_| !own.is_empty())
        };
        let (total, free) = (sum(|dir| dir.total_bytes), sum(|dir| dir.usable_bytes));
        let leads = state.topics.iter().flat_map(|topic| &topic.partitions).filter(|it| it.leader == Some(broker.id));
        Broker {
            id: broker.id.0,
            address: broker.address.to_string(),
            serves,
            leads: leads.count(),
            partition_bytes: sum(|dir| Some(dir.replicas.values().sum())).filter(|_| has_sizes),
            disk_used: total.zip(free).map(|(total, free)| total - free),
            disk_total: total,
        }
    };
    state.brokers().into_iter().map(broker).collect()
}

fn view(context: &RequestContext, shown: &Shown) -> Html {
    let it = &shown.overview;
    let groups = shown.attention.as_ref().and_then(|it| it.visible.as_ref());
    let free =
        shown.past.disk_free.last().map(|(_, bytes)| format!(", with {} free", size(*bytes))).unwrap_or_default();
    let content = html! {
        (view_status(shown))
        (scope(context))
        @if it.topics == 0 && it.healthy { (first_step(it)) } @else {
            dl.numbers {
                div { dt { "Records per minute" } dd { (or_dash(it.records_last_minute, number)) } }
                div { dt { "Topics" } dd { a href="/topics" { (number(it.topics as i64)) } } }
                div { dt { "Partitions" } dd { (number(it.partitions as i64)) } }
                div { dt { "Groups" } dd { a href="/groups" { (or_dash(groups, |all| number(all.len() as i64))) } } }
            }
            @if let Some(written) = &it.written { (written.plot()) }
            div.plots {
                (line_plot("Write latency, p99", &shown.past.write_us, |us| format!("{:.1} ms", us as f64 / 1000.0)))
                (line_plot(&format!("Data of this broker{free}"), &shown.past.disk_used, size))
                (line_plot("Total consumer lag", &shown.past.lag, number))
            }
            div.columns { (view_lag(shown.attention.as_deref())) (view_busiest(&it.busiest)) }
        }
        h2 { "Brokers" }
        table {
            thead { tr {
                th { "Broker" } th { "Address" } th.number { "Partitions led, with internal" } th.number { "Size of partitions" }
                th.number { "Disk" }
            } }
            tbody { @for broker in &it.brokers { tr {
                td { (broker.id) @if !broker.serves { " " span.state.wrong { "offline" } } }
                td { (broker.address) }
                td.number { (number(broker.leads as i64)) }
                td.number { (or_dash(broker.partition_bytes, size)) }
                td.number { (disk(broker)) }
            } } }
        }
    };
    live("overview", if shown.attention.is_none() || shown.status == Status::Checking { 1 } else { 5 }, &content)
}

fn view_status(shown: &Shown) -> Html {
    html! {
        @match shown.status {
            Status::Problems => h1.status.wrong { (count(shown.overview.problems.len(), "problem")) },
            Status::Warnings => h1.status.notice { (count(shown.attention.as_ref().map_or(0, |it| it.count()), "warning")) },
            Status::Checking => h1.status { "Checking the cluster…" },
            Status::Incomplete => h1.status { "Not everything could be checked" },
            Status::Healthy => h1.status.well { "The cluster is healthy" },
        }
        @for problem in &shown.overview.problems { (problem.view("wrong")) }
        @if let Some(it) = &shown.attention {
            @for warning in it.warnings.iter().chain(&it.alerts) { (warning.view("notice")) }
            @if it.more > 0 { p { "Not listed: " (count(it.more, "more warning")) "." } }
        }
        @for warning in &shown.overview.notices { (warning.view("notice")) }
        @for message in &shown.unchecked { (notice(message)) }
    }
}

fn first_step(it: &Overview) -> Html {
    let address = it.brokers.first().map_or("", |broker| &broker.address);
    html! {
        h2 { "Send your first record" }
        p { "There are no topics yet. Create one, and send it a record from its page." }
        div.actions { a.button.main href="/new/topic" { "Create a topic" } }
        p { "Or connect any Kafka client to " code { (address) } ", such as the command line:" }
        (copy_button())
        pre {
            "echo hello | tidelog produce greetings --bootstrap " (address) "\n"
            "tidelog consume greetings --from-beginning --bootstrap " (address)
        }
    }
}

fn view_lag(attention: Option<&Attention>) -> Html {
    html! { section {
        h2 { "Groups with the highest lag" }
        @match attention {
            None => p.none { "Loading…" },
            Some(it) if it.behind.is_empty() => p.none {
                @if it.unchecked.is_empty() { "No consumer group has lag." } @else { "No lag is known." }
            },
            Some(it) => table {
                thead { tr { th { "Group" } th { "State" } th.number { "Lag" } } }
                tbody { @for row in &it.behind { tr {
                    td { a href={ "/groups/" (part(&row.group)) } { (row.group) } }
                    td { (groups::state(&row.state)) }
                    td.number { (or_dash(row.lag, number)) }
                } } }
            },
        }
    } }
}

fn view_busiest(topics: &[(String, i64)]) -> Html {
    html! { section {
        h2 { "Busiest topics" }
        @if topics.is_empty() { p.none { "No records were written in the last minute." } } @else {
            table {
                thead { tr { th { "Topic" } th.number { "Records per second" } } }
                tbody { @for (topic, records) in topics { tr {
                    td { a href={ "/topics/" (part(topic)) } { (topic) } }
                    td.number { (rate(*records as f64 / 60.0)) }
                } } }
            }
        }
    } }
}

fn disk(broker: &Broker) -> Html {
    match (broker.disk_used, broker.disk_total) {
        (Some(used), Some(total)) => html! {
            meter min="0" max=(total) value=(used) high=(total * 9 / 10) aria-label="disk usage" {}
            " " (size(total - used)) " free of " (size(total))
        },
        _ => crate::web::format::dash(),
    }
}

/// The cached parts of the overview for one user.
#[derive(Default)]
struct Cached {
    overview: ResponseCache<Overview>,
    attention: ResponseCache<Attention>,
}
