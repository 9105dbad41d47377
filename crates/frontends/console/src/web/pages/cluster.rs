//! The cluster page: brokers, shards (the Raft groups that replicate partitions) and their leaders, and draining a
//! broker.

use admin::ClusterState;
use client::{ClusterBroker, Quorum};
use http_common::{HttpResult, RequestContext};
use maud::{Html, html};
use model::BrokerId;
use serde::{Deserialize, Serialize};

use super::storage::{self, Storage};
use crate::web::form::Change;
use crate::web::format::{id_list, live, number, or_dash};
use crate::web::health::cluster::ClusterHealth;
use crate::web::layout::{notice, sentence, token};
use crate::web::respond::Respond;

/// The maximum number of under-replicated partitions that the page lists.
const PARTITIONS: usize = 50;

#[derive(Serialize)]
struct Cluster {
    id: String,
    controller: Option<i32>,
    problems: Vec<(String, String)>,
    unchecked: Option<String>,
    storage: Vec<Storage>,
    brokers: Vec<Broker>,
    shards: Vec<Shard>,
    under_replicated: Vec<UnderReplicated>,
    /// True for Tidelog, which has shards and can be drained.
    is_tidelog: bool,
}

#[derive(Serialize)]
struct Broker {
    id: i32,
    address: String,
    rack: Option<String>,
    serves: bool,
    is_drained: bool,
    leads: usize,
    carries: usize,
}

#[derive(Serialize)]
struct Shard {
    shard: i32,
    leader: Option<i32>,
    members: Vec<i32>,
    lag: Option<i64>,
}

#[derive(Serialize)]
struct UnderReplicated {
    topic: String,
    partition: i32,
    leader: Option<i32>,
    missing: Vec<i32>,
}

pub(crate) async fn show(context: RequestContext) -> HttpResult {
    let ClusterHealth { state, problems, unchecked, .. } = ClusterHealth::fetch(&context.client).await?;
    let ids = |ids: Vec<BrokerId>| ids.into_iter().map(|id| id.0).collect();
    let under_replicated = state.under_replicated().map(|it| UnderReplicated {
        topic: it.topic.to_owned(),
        partition: it.index,
        leader: it.leader.map(|id| id.0),
        missing: ids(it.missing),
    });
    let cluster = Cluster {
        id: state.cluster.id.clone(),
        controller: state.cluster.controller.map(|id| id.0),
        problems: problems.into_iter().map(|it| (it.what, it.hint)).collect(),
        unchecked,
        storage: storage::fetch(&context.client, &state.cluster).await,
        brokers: brokers(&state),
        shards: state.shards.iter().map(shard).collect(),
        under_replicated: under_replicated.collect(),
        is_tidelog: !state.shards.is_empty(),
    };
    context.show("Cluster", &cluster, |cluster| view(&context, cluster))
}

fn brokers(state: &ClusterState) -> Vec<Broker> {
    let partitions = || state.topics.iter().flat_map(|topic| &topic.partitions);
    let broker = |(it, serves): (&ClusterBroker, bool)| Broker {
        id: it.id.0,
        address: it.address.to_string(),
        rack: it.rack.clone(),
        serves,
        is_drained: state.drained.contains(&it.id),
        leads: partitions().filter(|partition| partition.leader == Some(it.id)).count(),
        carries: partitions().filter(|partition| partition.replicas.contains(&it.id)).count(),
    };
    state.brokers().into_iter().map(broker).collect()
}

fn shard(it: &Quorum) -> Shard {
    Shard {
        shard: it.group,
        leader: it.leader.map(|id| id.0),
        members: it.members().map(|member| member.id.0).collect(),
        lag: it.members().filter_map(|member| member.lag).max(),
    }
}

fn view(context: &RequestContext, it: &Cluster) -> Html {
    html! {
        h1 { "Cluster" }
        (live("cluster", 3, &html! {
            @if let Some(message) = &it.unchecked { (notice(message)) }
            @else if it.problems.is_empty() { p.status { "All brokers are online, and all replicas are in sync." } }
            @for (what, hint) in &it.problems { div.problem.wrong { p { strong { (sentence(what)) } } p { (sentence(hint)) } } }
            h2 { "Brokers" }
            table {
                thead { tr { th { "Broker" } th { "State" } th { "Address" } th { "Rack" } th.number { "Partitions led" } th.number { "Replicas" } th {} } }
                tbody { @for broker in &it.brokers { tr {
                    td { (broker.id) }
                    td { (state(broker)) @if it.controller == Some(broker.id) { " " span.none { "controller" } } }
                    td { (broker.address) }
                    td { (broker.rack.as_deref().unwrap_or_default()) }
                    td.number { (number(broker.leads as i64)) }
                    td.number { (number(broker.carries as i64)) }
                    td { @if it.is_tidelog && it.brokers.len() > 1 { (drain_form(context, broker)) } a href={ "/settings/" (broker.id) } { "Settings" } }
                } } }
            }
            @if !it.under_replicated.is_empty() {
                h2 { "Under-replicated partitions" }
                table {
                    thead { tr { th { "Partition" } th { "Leader" } th { "Out-of-sync replicas" } } }
                    tbody { @for row in it.under_replicated.iter().take(PARTITIONS) { tr {
                        td { (row.topic) "-" (row.partition) } td { (or_dash(row.leader, |id| format!("broker {id}"))) } td { (id_list(&row.missing)) }
                    } } }
                }
                @if it.under_replicated.len() > PARTITIONS { p.none { "and " (it.under_replicated.len() - PARTITIONS) " more" } }
            }
            (storage::view(&it.storage))
            @if it.is_tidelog {
                h2 { "Shards" }
                p.none { "A shard is a Raft group that replicates many partitions together." }
                table {
                    thead { tr { th { "Shard" } th { "Leader" } th { "Members" } th.number { "Maximum lag" } } }
                    tbody { @for shard in &it.shards { tr {
                        td { (shard.shard) }
                        td { @if let Some(leader) = shard.leader { "broker " (leader) } @else { span.state.wrong { "none" } } }
                        td { (id_list(&shard.members)) }
                        td.number { (or_dash(shard.lag, number)) }
                    } } }
                }
            }
            p.none { "Cluster id " (it.id) }
        }))
    }
}

fn state(broker: &Broker) -> Html {
    match (broker.serves, broker.is_drained) {
        (true, false) => html! { span.state.well { "online" } },
        (true, true) if broker.carries == 0 => html! { span.state.notice { "drained" } },
        (true, true) => html! { span.state.notice { "is being drained" } },
        (false, _) => html! { span.state.wrong { "offline" } },
    }
}

fn drain_form(context: &RequestContext, broker: &Broker) -> Html {
    html! {
        form.inline method="post" action="/cluster/drain" {
            (token(context))
            input type="hidden" name="broker" value=(broker.id);
            @if broker.is_drained {
                button.quiet title="Allow replicas on this broker again" { "Cancel the drain" }
            } @else {
                input type="hidden" name="drain" value="true";
                details {
                    summary { "Drain…" }
                    p { "This moves all replicas of the broker to other brokers, so that it can be removed." }
                    button.danger { "Drain broker " (broker.id) }
                }
            }
        }
    }
}

#[derive(Deserialize)]
pub(crate) struct Drain {
    broker: i32,
    #[serde(default)]
    drain: Option<String>,
}

pub(crate) async fn drain(Change(context, params): Change<Drain>) -> HttpResult {
    context.client.drain_broker(BrokerId(params.broker), params.drain.is_some()).await?;
    context.done("/cluster")
}
