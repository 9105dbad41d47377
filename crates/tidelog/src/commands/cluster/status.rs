//! `tidelog cluster status`: the state of the cluster, and its problems.

use std::error::Error;

use admin::{ClusterState, Problem};
use clap::Args;
use cli::Failure;
use cli::connect::Connect;
use cli::output::{Details, Output, Table, count, print_text};
use client::{Client, Quorum};
use model::BrokerId;
use serde_json::Value;

use super::upgrade::{possible_upgrades, upgrade_table, upgrade_text};

/// The most under-replicated partitions that text lists. JSON has all of them.
const MAX_PARTITIONS_SHOWN: usize = 20;

/// Arguments of `tidelog cluster status`.
#[derive(Args)]
pub(crate) struct Status {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Status {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        self.connect.run(|client| print_status(client, self.output))
    }
}

async fn print_status(client: Client, output: Output) -> Result<(), Failure> {
    let state = ClusterState::fetch(&client).await?;
    let (problems, notices) = (state.problems(), state.notices());
    let upgrades = possible_upgrades(&client).await?;
    let mut details = Details::new();
    details.field("cluster", state.cluster.id.as_str());
    details.field("healthy", problems.is_empty());
    details.field("controller", state.controller.as_ref().and_then(|group| group.leader).map(|id| id.0));
    let voters = state.controller.iter().flat_map(|group| &group.voters).map(|voter| voter.id.0);
    details.field("controller voters", voters.collect::<Vec<i32>>());
    let tables = [
        brokers(&state, output),
        shards(&state),
        under_replicated(&state, output),
        problem_table("problems", "problem", &problems),
        problem_table("notices", "notice", &notices),
        upgrade_table(&upgrades),
    ];
    let shown = if output.is_json() { &tables[..] } else { &tables[..3] };
    output.print_details(&details, shown)?;
    if !output.is_json() {
        let line = |mark: char, what: &str, hint: &str| format!("\n{mark} {what}\n  {hint}\n");
        let problems = problems.iter().map(|it| line('!', &it.what, &it.hint));
        let notices = notices.iter().map(|it| line('*', &it.what, &it.hint));
        print_text(&problems.chain(notices).collect::<String>())?;
        print_text(&upgrade_text(&upgrades))?;
    }
    if problems.is_empty() {
        return Ok(());
    }
    let number = i64::try_from(problems.len()).unwrap_or(i64::MAX);
    Err(format!("the cluster has {}", count(number, "problem")).into())
}

fn brokers(state: &ClusterState, output: Output) -> Table {
    let mut table = Table::new("brokers", &["broker", "state", "address", "rack", "leads", "carries", "votes"]);
    for (broker, is_there) in state.brokers() {
        let (leads, carries) = state.load(broker.id);
        // The first string of each pair is for terminals. Scripts get the second, in JSON or through a pipe.
        let (label, value) = match (is_there, state.drained.contains(&broker.id)) {
            (true, false) => ("online", "serves"),
            (true, true) if state.count_groups(broker.id) == 0 => ("drained", "drained"),
            (true, true) => ("draining", "draining"),
            (false, false) => ("offline", "away"),
            (false, true) => ("offline, drained", "away, drained"),
        };
        table.row([
            broker.id.0.into(),
            if output.is_on_terminal() { label } else { value }.into(),
            broker.address.to_string().into(),
            broker.rack.clone().into(),
            leads.into(),
            carries.into(),
            state.votes(broker.id).into(),
        ]);
    }
    table
}

/// Returns the members of each shard, and the lag of the member that is furthest behind.
fn shards(state: &ClusterState) -> Table {
    let mut table = Table::new("shards", &["shard", "leader", "term", "members", "learners", "lag"]);
    let ids = |members: &[client::QuorumMember]| members.iter().map(|member| member.id.0).collect::<Vec<i32>>();
    for shard in &state.shards {
        let Quorum { group, leader, term, voters, observers, .. } = shard;
        let lag = shard.members().map(|member| member.lag).max_by_key(|lag| lag.unwrap_or(i64::MAX)).flatten();
        table.row([
            (*group).into(),
            leader.map(|id| id.0).into(),
            (*term).into(),
            ids(voters).into(),
            ids(observers).into(),
            lag.into(),
        ]);
    }
    table
}

fn under_replicated(state: &ClusterState, output: Output) -> Table {
    let mut table = Table::new("under replicated partitions", &["partition", "leader", "not in sync"]);
    let limit = if output.is_json() { usize::MAX } else { MAX_PARTITIONS_SHOWN };
    let mut all: Vec<_> = state.under_replicated().collect();
    all.sort_by_key(|partition| !output.is_json() && partition.topic.starts_with("__"));
    let more = all.len().saturating_sub(limit);
    for partition in all.into_iter().take(limit) {
        let missing: Vec<i32> = partition.missing.iter().map(|id: &BrokerId| id.0).collect();
        let name = format!("{}-{}", partition.topic, partition.index);
        table.row([name.into(), partition.leader.map(|id| id.0).into(), missing.into()]);
    }
    if more > 0 {
        table.row([format!("and {more} more").into(), Value::Null, Value::Null]);
    }
    table
}

fn problem_table(name: &'static str, heading: &'static str, problems: &[Problem]) -> Table {
    let mut table = Table::new(name, &[heading, "remedy"]);
    for Problem { what, hint } in problems {
        table.row([what.as_str().into(), hint.as_str().into()]);
    }
    table
}
