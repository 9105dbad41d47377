//! A seeded operator runs all commands of a mirror, with and without flags, and follows the advice of refusals.
//! Meanwhile both sides get records and commits, and the source deletes, compacts, grows, changes its settings, and is
//! restored. `rules` has the checks.
//!
//! `MIRROR_SEEDS=0..3000` chooses the seeds. `RUST_LOG=off` with `--nocapture` prints each step.

mod cases;
mod commands;
mod endings;
mod rules;
mod side;

use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::catch_unwind;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use client::{NewTopic, Resource, SettingChange};
use disk::SimDisk;
use mirror_api::{MirrorOptions, Request, Source, TopicState};
use model::{BoxFuture, Dialer, HostPort, Stream};
use tokio::time::sleep;
use wire::messages::EndTxnRequest;

use super::operator::cluster_with;
use crate::sim::fault::Down;
use crate::sim::fleet::{Clients, Fleet};
use crate::sim::rng::Rng;
use crate::sim::run::{all_down, in_simulated_time, start_all};
use crate::sim::tampering::Tampering;
use rules::{Model, View};
use side::{GROUPS, Id, Side, TOPIC};

const MIRROR: &str = "old";
const STEPS: usize = 50;

/// The time in which a mirror copies all changes, or reports why it can't.
const SETTLE_TIME: Duration = Duration::from_secs(8);

/// How often each kind of outcome has occurred.
type Counts = BTreeMap<String, u32>;

struct Operator {
    rng: Rng,
    source: Side,
    local: Side,
    model: Model,
    view: View,
    /// The topic's state at the time of the view.
    state: Option<TopicState>,
    /// The open transaction, and whether it is at the source.
    transaction: Option<(EndTxnRequest, bool)>,
    backup: Option<SimDisk>,
    counts: Counts,
}

/// The network to a cluster that may not exist yet.
#[derive(Debug, Default)]
struct OtherCluster(OnceLock<Weak<Fleet>>);

impl Dialer for OtherCluster {
    fn dial(&self, to: &HostPort) -> BoxFuture<std::io::Result<Box<dyn Stream>>> {
        Clients(self.0.get().and_then(Weak::upgrade).unwrap()).dial(to)
    }
}

/// Returns the request for a mirror of a cluster.
fn create(source: &Side, reverse: bool) -> Request {
    let source = Source { bootstrap: source.context.fleet.addresses().join(","), ..Source::default() };
    Request::Create { name: MIRROR.into(), source, options: options(None), reverse, dry_run: false }
}

fn trace(what: &dyn std::fmt::Debug) {
    if std::env::var_os("RUST_LOG").is_some() {
        eprintln!("{what:?}");
    }
}

fn options(rate_limit: Option<u64>) -> MirrorOptions {
    MirrorOptions { topics: vec![TOPIC.into()], groups: vec![".*".into()], rate_limit, ..MirrorOptions::default() }
}

impl Operator {
    async fn start(seed: u64, brokers: i32) -> Self {
        let mut rng = Rng::new(seed);
        let settings =
            ["offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=1", "log.cleaner.backoff.ms=2000"];
        let mut start = async |brokers| {
            let other = Arc::new(OtherCluster::default());
            let tampering = Tampering { source_dialer: Some(other.clone()), ..Tampering::default() };
            (Side::new(cluster_with(rng.next(), brokers, &settings, &tampering).await), other)
        };
        let ((source, to_local), (local, to_source)) = (start(1).await, start(brokers).await);
        to_local.0.set(Arc::downgrade(&local.context.fleet)).unwrap();
        to_source.0.set(Arc::downgrade(&source.context.fleet)).unwrap();
        let model = Model::new(seed.is_multiple_of(5));
        let compacted = [("cleanup.policy", "compact,delete"), ("segment.ms", "1"), ("min.cleanable.dirty.ratio", "0")];
        let settings =
            compacted.iter().filter(|_| model.is_compacted).map(|(name, it)| (name.to_string(), it.to_string()));
        let topic =
            NewTopic { name: TOPIC.into(), partitions: Some(1), settings: settings.collect(), ..NewTopic::default() };
        source.client.create_topic(&topic).await.unwrap();
        local.client.mirror(&create(&source, false)).await.unwrap();
        let (view, state, transaction, backup, counts) = Default::default();
        Operator { rng, source, local, model, view, state, transaction, backup, counts }
    }

    /// Reads both sides, and checks them.
    async fn look(&mut self) {
        self.state = self.local.client.mirrors(Some(MIRROR)).await.unwrap()[0].topics.first().map(|topic| topic.state);
        let local = self.local.logs().await;
        self.view = View { local, source: self.source.logs().await };
        trace(&(self.state, &self.view));
        self.model.check(&self.view, self.state.is_none_or(TopicState::is_copy));
    }

    async fn step(&mut self) {
        let is_promoted = self.state == Some(TopicState::Promoted);
        // Most clients use the side that accepts records.
        let at_source = is_promoted == self.rng.one_in(4);
        match self.rng.index(40) {
            0..10 => {
                for (index, id) in self.next_records(at_source, 3) {
                    trace(&("write", at_source, index, id, self.side(at_source).write(index, id).await));
                }
            }
            10..18 => {
                let (at_source, group) = (self.rng.one_in(3), *self.rng.pick(&GROUPS));
                self.consume(at_source || group == "stays", group).await;
            }
            18 => self.reset().await,
            19 | 20 => self.transact(at_source || !is_promoted || self.local.context.fleet.nodes().len() > 1).await,
            21 | 22 => {
                let at_source = !is_promoted || !self.rng.one_in(3);
                self.delete_records(at_source).await;
            }
            23 => self.alter(at_source).await,
            24 if self.transaction.is_none() => self.back_up_or_restore().await,
            24 | 25 => sleep(self.rng.millis(0..5_000)).await,
            _ => self.command().await,
        }
        self.look().await;
    }

    fn side(&self, at_source: bool) -> &Side {
        if at_source { &self.source } else { &self.local }
    }

    fn logs(&self, at_source: bool) -> &[side::Log] {
        if at_source { &self.view.source } else { &self.view.local }
    }

    fn any_partition(&mut self, at_source: bool) -> i32 {
        self.rng.index(self.logs(at_source).len().max(1)) as i32
    }

    /// Returns up to `most` new records, with their partitions.
    fn next_records(&mut self, at_source: bool, most: usize) -> Vec<(i32, Id)> {
        let count = 1 + self.rng.index(most);
        let next = |_| {
            let (index, id) = (self.any_partition(at_source), self.model.sent.len() as Id + 1);
            self.model.sent.insert(id, (index, at_source));
            (index, id)
        };
        (0..count).map(next).collect()
    }

    async fn consume(&mut self, at_source: bool, group: &'static str) {
        let (index, count) = (self.any_partition(at_source), self.rng.index(6));
        let client = self.side(at_source).client.with_retry_timeout(Duration::from_secs(5));
        let Ok(committed) = client.stable_offsets(group, TOPIC, &[index]).await else { return };
        self.look().await;
        let Some(log) = self.logs(at_source).get(index as usize).cloned() else { return };
        let from = committed.get(&index).map_or(log.offsets.start, |offset| log.offsets.start.max(*offset));
        let mut records = log.records.range(from..);
        let deleted = self.model.deleted(at_source, &self.view);
        let read = self.model.read.entry(group).or_default();
        read.extend(records.by_ref().take(count).map(|(_, id)| *id));
        read.extend(deleted);
        let next = records.next().map_or(log.offsets.end.max(from), |(offset, _)| *offset);
        trace(&("consume", at_source, group, index, from..next));
        client.commit(group, &[((TOPIC.to_owned(), index), next)].into()).await.unwrap();
    }

    /// Sets the group that stays at the source back, so that it must read records again.
    async fn reset(&mut self) {
        let log = &self.view.source[0];
        let Some(&offset) = log.commits.get("stays").filter(|offset| **offset > log.offsets.start) else { return };
        let to = self.rng.within(log.offsets.start as u64..offset as u64) as i64;
        let read = self.model.read.entry("stays").or_default();
        read.retain(|id| !log.records.range(to..).any(|(_, later)| later == id));
        trace(&("reset", to));
        self.source.client.commit("stays", &[((TOPIC.to_owned(), 0), to)].into()).await.unwrap();
    }

    /// Ends the open transaction, or begins one.
    async fn transact(&mut self, at_source: bool) {
        trace(&("transact", at_source, &self.transaction));
        match self.transaction.take() {
            Some((end, at_source)) => {
                let end = end.with_committed(!self.rng.one_in(3));
                self.side(at_source).end_transaction(&end).await;
            }
            None => {
                let id = self.model.sent.len() as Id + 1;
                self.model.sent.insert(id, (0, at_source));
                self.transaction = Some((self.side(at_source).begin_transaction(id).await, at_source));
            }
        }
    }

    /// Notes the deletion of some records, and returns their partition and their end.
    fn choose_deletion(&mut self, at_source: bool) -> BTreeMap<i32, i64> {
        let index = self.any_partition(at_source);
        let log = self.logs(at_source)[index as usize].clone();
        let before =
            self.rng.within(log.offsets.start as u64..log.offsets.end.max(log.offsets.start) as u64 + 1) as i64;
        let deleted = if at_source { &mut self.model.deleted_at_source } else { &mut self.model.deleted_here };
        deleted.extend(log.records.range(..before).map(|(_, id)| *id));
        trace(&("delete", at_source, index, before));
        [(index, before)].into()
    }

    async fn delete_records(&mut self, at_source: bool) {
        let (before, client) = (self.choose_deletion(at_source), &self.side(at_source).client);
        client.delete_records(&client.topic(TOPIC).await.unwrap(), &before).await.unwrap();
    }

    /// Adds a partition, or changes a setting. A copy rejects both.
    async fn alter(&mut self, at_source: bool) {
        let settings =
            [("compression.type", "uncompressed"), ("max.message.bytes", "1000"), ("retention.ms", "9000000")];
        let chosen = settings.get(self.rng.index(settings.len() + 2));
        trace(&("alter", at_source, chosen));
        let (count, client) = (self.logs(at_source).len() as i32, &self.side(at_source).client);
        match chosen {
            Some((name, value)) => self.set(name, Some(value)).await,
            None => client.add_partitions(TOPIC, count + 1).await.unwrap_or_default(),
        }
    }

    async fn set(&self, name: &str, value: Option<&str>) {
        let change = SettingChange { name: name.to_owned(), value: value.map(str::to_owned) };
        self.source.client.change_settings(&Resource::Topic(TOPIC.into()), &[change], false).await.unwrap();
    }

    async fn back_up_or_restore(&mut self) {
        let (context, backup) = (&self.source.context, self.backup.take());
        let nodes = context.fleet.nodes();
        trace(&("restore", backup.is_some()));
        all_down(nodes, Down::Stop).await;
        match backup {
            Some(disk) => nodes[0].put_disk_back(disk),
            None => self.backup = Some(nodes[0].disk().copy(self.rng.next())),
        }
        assert!(start_all(context, nodes, "after a backup").await);
        if self.backup.is_none() {
            self.model.restored(&self.source.logs().await);
        }
    }
}

fn play(seed: u64) -> Counts {
    in_simulated_time(seed, async move {
        let mut operator = Operator::start(seed, if seed % 8 == 7 { 3 } else { 1 }).await;
        operator.look().await;
        for _ in 0..STEPS {
            operator.step().await;
        }
        operator.finish().await;
        operator.counts
    })
}

#[test]
fn no_operator_loses_or_doubles_records_or_lets_a_group_skip_them_without_accepting_it() {
    let seeds: Range<u64> = std::env::var("MIRROR_SEEDS").map_or(0..40, |text| {
        let (from, to) = text.split_once("..").expect("MIRROR_SEEDS is a range such as 0..100");
        from.parse().unwrap()..to.parse().unwrap()
    });
    let (mut failed, mut counts) = (Vec::new(), Counts::new());
    for seed in seeds.clone() {
        match catch_unwind(|| play(seed)) {
            Ok(more) => more.into_iter().for_each(|(what, count)| *counts.entry(what).or_default() += count),
            Err(_) => failed.extend([seed].into_iter().inspect(|seed| eprintln!("seed {seed} has failed"))),
        }
    }
    eprintln!("{counts:#?}");
    assert_eq!(failed, [0; 0], "seeds that have failed");
    assert!(
        seeds.count() == 1
            || ["rollback", "resync", "verify", "reverse", "delete"]
                .iter()
                .all(|it| counts.contains_key(&format!("{it} done")))
    );
}
