//! A second cluster that mirrors the run's cluster, under faults of its own.
//!
//! An operator pauses and resumes the mirror, and forces the promotion of one topic at any moment. The other topics are
//! promoted in order after the run. Then both clusters are compared, under both isolation levels.

mod ways_back;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::{Client, ClientError, OffsetAt, TopicPartition};
use mirror_api::{MirrorOptions, Promote, Request, Response, Source};
use record::{BatchBuilder, BatchView, Marker};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::client::{Admin, Context, NewTopic};
use super::fleet::{Clients, Fleet, client_of};
use super::nemesis::Nemesis;
use super::promises::Rule;
use super::run::start_all;
use super::scenario::Scenario;
use super::tampering::Tampering;
use super::topics::{Topic, Topics};
use super::world::Phase;
use super::{admin_tasks, heal};

const NAME: &str = "old";

/// The timeout for the last promotion. The copy may be far behind, and connections may be slow.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(600);

/// The cluster with the mirror.
pub(crate) struct MirrorWorkload {
    context: Context,
    source: Client,
    target: Client,
    /// The topic whose promotion is forced, if any.
    forced: Option<String>,
    tasks: JoinSet<()>,
}

impl MirrorWorkload {
    /// Starts the cluster, its mirror, its faults and its operator.
    pub(crate) async fn start(source: &Context, of_source: &Scenario) -> Option<Self> {
        let (world, mut rng) = (&source.world, source.world.rng());
        let tampering =
            Tampering { source_dialer: Some(Arc::new(Clients(source.fleet.clone()))), ..Tampering::default() };
        let mut scenarios = std::iter::repeat_with(|| Scenario::draw(&mut rng, of_source.brokers, &tampering));
        let scenario = scenarios.find(|scenario| scenario.fsync)?;
        let fleet = Arc::new(Fleet::new(world, scenario.configs(), scenario.founders(), &tampering));
        let context = Context { world: world.clone(), fleet, topics: Arc::new(Topics::default()) };
        if !start_all(&context, context.fleet.founders(), "for the mirror").await {
            return None;
        }
        // Faults write to the topics of their context, to see if the cluster has recovered.
        let local = NewTopic { name: "local".to_owned(), configs: Vec::new(), ..scenario.topics[0].clone() };
        context.topics.add(Admin::new(&context, "mirror-admin").create(&local).await);
        let (source, target) = (client_of(&source.fleet), client_of(&context.fleet));
        let options =
            MirrorOptions { topics: vec!["topic-.*".into()], groups: vec![".*".into()], ..MirrorOptions::default() };
        let bootstrap = Source { bootstrap: context.fleet.addresses().join(","), ..Source::default() };
        let create = Request::Create { name: NAME.into(), source: bootstrap, options, reverse: false, dry_run: false };
        let mut workload = MirrorWorkload { context, source, target, forced: None, tasks: JoinSet::new() };
        workload.insist("create the mirror", async || workload.target.mirror(&create).await).await?;
        let topics = workload.insist("list the topics", async || workload.target.topics().await).await?;
        let copies = topics.iter().filter(|topic| topic.name.starts_with("topic-")).map(|topic| {
            let layout = (topic.partitions.len() as i32, topic.partitions[0].replicas.len() as i16);
            Topic::new(&topic.name, topic.id, layout, 1)
        });
        let (context, copies) = (&workload.context, copies.collect::<Vec<_>>());
        if scenario.moves && !copies.is_empty() {
            workload.tasks.spawn(admin_tasks::move_partitions(context.clone(), copies));
        }
        workload.forced = (!rng.one_in(3)).then(|| "topic-0".to_owned());
        let force_at = Instant::now() + rng.millis(0..of_source.fault_time.as_millis() as u64);
        workload.tasks.spawn(operate(context.clone(), workload.target.clone(), workload.forced.clone(), force_at));
        workload.tasks.spawn(Nemesis::new(context, &scenario, &tampering).run(of_source.fault_time));
        Some(workload)
    }

    /// Promotes all topics, and compares the clusters. The source's clients must have ended.
    pub(crate) async fn check(&mut self) -> Option<()> {
        while self.tasks.join_next().await.is_some() {}
        heal::expect_all_up(&self.context).await.then_some(())?;
        let promote = async || {
            if let Some(reason) = stop_without_loss(&self.target).await? {
                self.context.world.report(Rule::MirrorDiffers, format!("a partition has stopped: {reason}"));
            }
            self.target.mirror(&resume()).await?;
            let request =
                Request::Promote(Promote { name: NAME.into(), topics: Vec::new(), quiet_ms: 500, force: false });
            match self.target.mirror(&request).await? {
                Response::Promoted(promotion) => Ok(promotion.topics),
                other => Err(ClientError::Invalid(format!("{other:?}"))),
            }
        };
        let mut ends = BTreeMap::new();
        for name in self.insist("promote the topics", promote).await? {
            let is_forced = self.forced.as_ref() == Some(&name);
            let topic = self.insist("describe a topic", async || self.target.topic(&name).await).await?;
            for index in topic.partitions.iter().map(|partition| partition.index) {
                let source =
                    self.insist("read the source", async || Log::read(&self.source, &name, index).await).await?;
                let copy = self.insist("read the copy", async || Log::read(&self.target, &name, index).await).await?;
                self.context.world.count_many("mirrored batches", copy.batches.len() as u64);
                if let Some(difference) = copy.difference(&source, is_forced) {
                    self.context.world.report(Rule::MirrorDiffers, format!("{name}-{index}: {difference}"));
                }
                ends.insert((name.clone(), index), copy.end);
                // The source's first producer had this id. Its sequence must not be known here.
                let batch = BatchBuilder::new().producer(0, 0, 0).record(-1, None, Some(b"new")).build().ok()?;
                let append = async || self.target.append(&topic, index, batch.clone()).await;
                let offset = self.insist("write to a promoted topic", append).await?;
                if offset != copy.end {
                    self.context.world.report(Rule::MirrorDiffers, format!("{name}-{index} continues at {offset}"));
                }
            }
        }
        self.check_commits(&ends).await?;
        heal::read_all_records(&self.context, "mirror-auditor", false).await;
        Some(())
    }

    /// Compares the offsets of all groups. Transactional producers commit offsets beyond `ends`, which a mirror lowers.
    async fn check_commits(&self, ends: &BTreeMap<TopicPartition, i64>) -> Option<()> {
        for group in self.insist("list the groups", async || self.source.groups().await).await? {
            let read = async |client: &Client| {
                let mut offsets = self.insist("read offsets", async || client.committed(&group.id).await).await?;
                offsets.retain(|(topic, _), _| topic.starts_with("topic-") && Some(topic) != self.forced.as_ref());
                Some(offsets)
            };
            let (mut source, copy) = (read(&self.source).await?, read(&self.target).await?);
            source.iter_mut().for_each(|(at, offset)| *offset = ends.get(at).map_or(*offset, |end| *end.min(offset)));
            self.context.world.count_many("mirrored commits", copy.len() as u64);
            if source != copy {
                self.context.world.report(Rule::MirrorDiffers, format!("{} has {copy:?}, not {source:?}", group.id));
            }
        }
        Some(())
    }

    /// Retries a step, and reports a finding if it does not succeed in time.
    async fn insist<T>(&self, what: &str, step: impl AsyncFn() -> Result<T, ClientError>) -> Option<T> {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        loop {
            match step().await {
                Ok(done) => return Some(done),
                Err(_) if Instant::now() < deadline => sleep(Duration::from_millis(500)).await,
                Err(err) => {
                    self.context.world.report(Rule::NotHealed, format!("could not {what}: {err}"));
                    return None;
                }
            }
        }
    }
}

/// Pauses and resumes the mirror during the faults, and forces a promotion.
async fn operate(context: Context, target: Client, mut forced: Option<String>, force_at: Instant) {
    let (mut rng, deadline) = (context.world.rng(), force_at + CATCH_UP_TIMEOUT);
    while context.world.phase() == Phase::Faults || (forced.is_some() && Instant::now() < deadline) {
        sleep(rng.millis(100..2_000)).await;
        if let Ok(Some(reason)) = stop_without_loss(&target).await {
            context.world.report(Rule::MirrorDiffers, format!("a partition has stopped: {reason}"));
        }
        let request = match forced.clone().filter(|_| Instant::now() >= force_at) {
            Some(topic) => {
                Request::Promote(Promote { name: NAME.into(), topics: vec![topic], quiet_ms: 0, force: true })
            }
            None if rng.one_in(5) => Request::Pause { name: NAME.into(), topics: Vec::new() },
            None => resume(),
        };
        if let Ok(Response::Promoted(_)) = target.mirror(&request).await {
            context.world.count("forced promotions");
            forced = None;
        }
    }
}

fn resume() -> Request {
    Request::Resume { name: NAME.into(), topics: Vec::new(), accept_loss: true }
}

/// Returns the reason for a stop that the source has given no cause for. It only deletes records.
async fn stop_without_loss(target: &Client) -> Result<Option<String>, ClientError> {
    let topics = target.mirrors(Some(NAME)).await?.into_iter().flat_map(|mirror| mirror.topics);
    let mut reasons = topics.flat_map(|topic| topic.partitions).filter_map(|partition| partition.stopped);
    Ok(reasons.find(|reason| !reason.contains("has deleted")))
}

/// A partition as consumers see it.
struct Log {
    start: i64,
    end: i64,
    batches: BTreeMap<i64, Vec<u8>>,
    /// The base offsets of the batches that `read_committed` shows.
    committed: Vec<i64>,
}

impl Log {
    async fn read(client: &Client, name: &str, index: i32) -> Result<Log, ClientError> {
        let topic = client.topic(name).await?;
        let offset = async |at| Ok::<i64, ClientError>(client.list_offsets(&topic, &[index], at).await?[&index]);
        let (start, end) = (offset(OffsetAt::Start).await?, offset(OffsetAt::End).await?);
        let mut log = Log { start, end, batches: BTreeMap::new(), committed: Vec::new() };
        for read_committed in [false, true] {
            let mut at = start;
            while at < end {
                let fetched = client.fetch_once(&topic, &[(index, at)].into(), read_committed).await?.pop();
                let fetched = fetched.ok_or_else(|| ClientError::Invalid(format!("a transaction is open at {at}")))?;
                if read_committed {
                    log.committed.extend(fetched.visible_batches().map(|batch| batch.base_offset()))
                } else {
                    log.batches.extend(fetched.batches().map(|it| (it.base_offset(), it.bytes().to_vec())))
                }
                at = fetched.next_offset();
            }
        }
        Ok(log)
    }

    /// Compares a promoted copy with its source. After a forced promotion, it may be a prefix with abort markers.
    fn difference(&self, source: &Log, is_forced: bool) -> Option<String> {
        if !is_forced {
            let is_equal = (self.start, self.end, &self.batches) == (source.start, source.end, &source.batches);
            let is_equal = is_equal && self.committed == source.committed;
            let ranges = format!("{:?} and {:?}", self.start..self.end, source.start..source.end);
            return (!is_equal).then(|| format!("the copy differs from the source; their offsets are {ranges}"));
        }
        let aborts = |batch: &[u8]| BatchView::new(batch).is_ok_and(|it| Marker::commits_of(&it) == Some(false));
        let last = self.batches.iter().rev().find(|(_, batch)| !aborts(batch)).map_or(-1, |(offset, _)| *offset);
        let common = |offset: &i64| (self.start.max(source.start)..=last).contains(offset);
        if !self.batches.iter().filter(|it| common(it.0)).eq(source.batches.iter().filter(|it| common(it.0))) {
            return Some(format!("the copy is no prefix of the source, up to offset {last}"));
        }
        let uncommitted = self.committed.iter().find(|it| common(it) && !source.committed.contains(it));
        uncommitted.map(|offset| format!("the batch at {offset} is committed only in the copy"))
    }
}
