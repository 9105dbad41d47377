//! Plays a plan against simulated brokers and the model.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use admin::Target;
use client::OffsetAt;
use tokio::time::{Instant, sleep};

use super::model::{Broken, Model, Rule, State, expect};
use super::plan::{EMPTY_LIST_MS, Feature, Operation, Origin, Plan, TTL, Verdict, Via};
use super::protocols::{Answer, Held, Protocols};
use crate::sim::client::{AUTHORIZER_SETTINGS, Context};
use crate::sim::run::in_simulated_time;
use crate::sim::tampering::{BucketOfAll, Tampering};
use crate::sim::tests::operator::cluster_with;

/// The time in which an acknowledgement is stored, also on a disk that hangs for a moment.
pub(super) const STORE_TIME: Duration = Duration::from_millis(700);

/// The longest step in which a message must not expire.
const MAX_RECEIVE_TIME: Duration = Duration::from_secs(10);

/// The number of releases in a plan. No message then uses up its ten attempts.
const MAX_RELEASES: u32 = 7;

/// The first step that has broken a rule. The step after the last one takes all remaining messages.
pub(super) struct Failure {
    pub(super) step: usize,
    pub(super) broken: Broken,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "step {} breaks {:?}: {}", self.step, self.broken.rule, self.broken.what)
    }
}

pub(super) fn play(plan: &Plan) -> Result<(), Failure> {
    in_simulated_time(plan.seed, async {
        let failure = |step| move |broken| Failure { step, broken };
        let mut player = Player::start(plan).await.map_err(failure(0))?;
        for (step, (operation, broker)) in plan.steps.iter().enumerate() {
            tracing::info!(step, ?operation, broker);
            player.step(*operation, *broker).await.map_err(failure(step))?;
        }
        player.take_all().await.map_err(failure(plan.steps.len()))
    })
}

pub(super) struct Player<'a> {
    pub(super) context: Context,
    pub(super) plan: &'a Plan,
    pub(super) model: Model,
    /// The number of the last message.
    sent: u64,
    releases: u32,
    pub(super) held: VecDeque<Held>,
    /// True if a setting lets retention delete finished messages.
    has_retention: bool,
}

impl<'a> Player<'a> {
    /// Starts the brokers, and creates the queue.
    pub(super) async fn start(plan: &'a Plan) -> Result<Self, Broken> {
        let empty_list = format!("redis.empty.list.ms={EMPTY_LIST_MS}");
        let mut settings = vec!["amqp=localhost", "sqs=localhost", "redis=localhost", &empty_list];
        settings.extend(["log.retention.check.interval.ms=1000", "log.cleaner.backoff.ms=1000"]);
        settings.extend(AUTHORIZER_SETTINGS);
        let mut tampering = Tampering::default();
        if plan.has(Feature::Bucket) {
            settings.extend(["remote.storage.url=file:///simulated", "remote.log.manager.task.interval.ms=1000"]);
            settings.push(if plan.brokers == 1 { "remote.sync.ms=0" } else { "remote.sync.ms=5000" });
            tampering.bucket = Some(BucketOfAll::new(Arc::new(|real| real)));
        }
        if plan.has(Feature::OneReplica) {
            settings.push("default.replication.factor=1");
        }
        let context = cluster_with(plan.seed, plan.brokers, &settings, &tampering).await;
        let (model, held) = Default::default();
        let player = Player { context, plan, model, sent: 0, releases: 0, held, has_retention: false };
        player.valid(player.at(0).allow_all().await)?;
        player.valid(player.at(0).create().await)?;
        Ok(player)
    }

    pub(super) fn at(&self, broker: usize) -> Protocols<'a> {
        Protocols::new(&self.context, broker, self.plan)
    }

    /// Returns true for an empty list, which need not exist.
    pub(super) fn may_be_missing(&self) -> bool {
        self.plan.origin == Origin::List && !self.model.has_ready()
    }

    /// Checks that a valid request has succeeded. Returns `None` if it has failed, but the queue may be missing.
    pub(super) fn valid<T>(&self, answer: Answer<T>) -> Result<Option<T>, Broken> {
        let error = answer.as_ref().err().map(ToString::to_string);
        expect(answer.is_ok() || self.may_be_missing(), Rule::ValidSucceeds, || error.unwrap_or_default())?;
        Ok(answer.ok())
    }

    async fn step(&mut self, operation: Operation, broker: usize) -> Result<(), Broken> {
        let at = self.at(broker);
        if self.plan.has(Feature::Ttl) {
            self.model.age(TTL - MAX_RECEIVE_TIME);
        }
        // The lock of a share group ends by itself.
        if self.plan.origin == Origin::Share && !matches!(operation, Operation::Settle(_) | Operation::Take(_)) {
            self.settle_all(Verdict::Accept).await?;
        }
        match operation {
            Operation::Send(via) => self.send(&at, via).await?,
            Operation::SendToIdleList(via, after_ms) => {
                self.delete(at.delete()).await?;
                self.send(&at, Via::Redis).await?;
                self.receive(&at, Via::Redis, 0, Verdict::Accept).await?;
                sleep(Duration::from_millis(after_ms)).await;
                self.send(&at, via).await?;
            }
            Operation::Take(via) => drop(self.receive(&at, via, 0, Verdict::Accept).await?),
            Operation::Wait(Via::Amqp) if self.plan.origin == Origin::AutoDelete => self.abandon(&at).await?,
            Operation::Wait(via) => drop(self.receive(&at, via, 2, Verdict::Accept).await?),
            Operation::Release(_) | Operation::Hold(_) if !self.may_release() => {}
            Operation::Release(via) => drop(self.receive(&at, via, 0, Verdict::Release).await?),
            Operation::Reject(via) => self.reject(&at, via).await?,
            Operation::Hold(via) => {
                let held = self.valid(at.hold(via, 0).await)?.flatten();
                self.model.received(held.as_ref().map(|held| held.number))?;
                self.held.extend(held);
            }
            Operation::Settle(verdict) => self.settle_first(verdict).await?,
            Operation::Look(Via::Kafka) => drop(self.valid(at.read_topic().await)?),
            Operation::Look(_) => self.model.counted(self.valid(at.range().await)?.unwrap_or(0))?,
            Operation::Count(via) => self.model.counted(self.valid(at.count(via).await)?.unwrap_or(0))?,
            Operation::Purge(via) => {
                self.valid(at.purge(via).await)?;
                self.model.purge();
                self.release_all(State::Uncertain).await;
            }
            Operation::Replay => {
                let from = Target::Lookup(OffsetAt::Start);
                self.replay(async { Ok(at.queue().await?.replay(&at.client, from).await.map(drop)?) }).await?;
            }
            Operation::Redrive => {
                let redriven = async { Ok(at.queue().await?.redrive(&at.client, None, None, |_, _| {}).await?.moved) };
                self.model.redriven(self.valid(redriven.await)?.unwrap_or(0))?;
            }
            Operation::Expire => self.expire().await?,
            Operation::ResetGroup => {
                let start = [((at.topic(), 0), 0)].into();
                self.replay(async { Ok(admin::move_group(&at.client, &at.group(), &start).await?) }).await?;
            }
            // An empty list may be a plain topic, which these would make unfit for a list.
            Operation::AddPartition | Operation::SetOnTopic(..) if self.may_be_missing() => {}
            // These three may be rejected. Otherwise they must not change the messages.
            Operation::DeleteGroup => drop(at.client.delete_group(&at.group()).await),
            Operation::AddPartition => drop(at.client.add_partitions(&at.topic(), 2).await),
            Operation::SetOnTopic(name, value) => {
                at.set_on_topic(&[(name, value)]).await.ok();
                self.has_retention |= name.starts_with("retention.");
            }
            Operation::Tier => {
                let settings = [("remote.storage.enable", "true"), ("local.retention.ms", "1"), ("segment.ms", "1000")];
                at.set_on_topic(&settings).await.ok();
                sleep(Duration::from_secs(8)).await;
            }
            Operation::DeleteRecords => self.delete(at.delete_records()).await?,
            Operation::DeleteTopic => {
                if at.client.delete_topic(&at.topic()).await.is_ok() {
                    let is_left = self.plan.origin == Origin::Share; // it has more parts than this topic
                    self.delete(async { if is_left { at.delete().await } else { Ok(()) } }).await?;
                    self.valid(at.create().await)?;
                }
            }
            Operation::DeleteLanes => {
                self.valid(at.client.delete_topic(at.name()).await.map_err(Into::into))?;
                self.valid(at.create().await)?;
            }
            Operation::Recreate => {
                self.delete(at.delete()).await?;
                self.valid(at.create().await)?;
            }
            Operation::ExportAndApply => {
                let file = self.valid(at.export().await)?.unwrap_or_default();
                self.delete(at.delete()).await?;
                self.valid(at.apply(&file).await)?;
                self.valid(at.create().await)?; // the program's declaration
            }
            Operation::SleepMs(ms) => sleep(Duration::from_millis(ms)).await,
            fault => self.inject(fault, broker).await?,
        }
        Ok(())
    }

    pub(super) async fn send(&mut self, at: &Protocols<'_>, via: Via) -> Result<(), Broken> {
        self.sent += 1;
        let (since, may_be_missing) = (Instant::now(), self.may_be_missing());
        let is_confirmed = self.valid(at.send(via, self.sent).await)?.is_some();
        self.model.sent(self.sent, is_confirmed, since);
        if may_be_missing && via == Via::Kafka {
            self.receive(at, Via::Redis, 1, Verdict::Accept).await?; // a pop makes a plain topic a list
        }
        Ok(())
    }

    /// Returns the message's number, if there was one.
    async fn receive(
        &mut self,
        at: &Protocols<'_>,
        via: Via,
        wait_s: u64,
        verdict: Verdict,
    ) -> Result<Option<u64>, Broken> {
        let number = self.valid(at.receive(via, wait_s, verdict).await)?.flatten();
        self.model.received(number)?;
        if let Some(number) = number {
            self.model.settled(number, state_after(verdict));
        }
        Ok(number)
    }

    /// Counts a release. Returns false if there were enough.
    fn may_release(&mut self) -> bool {
        self.releases += 1;
        self.releases <= MAX_RELEASES
    }

    async fn reject(&mut self, at: &Protocols<'_>, via: Via) -> Result<(), Broken> {
        let before = self.dropped();
        let Some(number) = self.receive(at, via, 0, Verdict::Reject).await? else { return Ok(()) };
        sleep(2 * STORE_TIME).await;
        if self.plan.has(Feature::DeadLetters) {
            self.model.add_dead_letter(number);
            return Ok(());
        }
        self.check_dropped(before, usize::from(self.plan.origin != Origin::Share))
    }

    async fn expire(&mut self) -> Result<(), Broken> {
        self.settle_all(Verdict::Accept).await?;
        let (before, ready) = (self.dropped(), self.model.with(State::Ready).len());
        sleep(TTL + MAX_RECEIVE_TIME).await;
        self.model.purge();
        self.check_dropped(before, ready)
    }

    /// Lets the only consumer of an auto-delete queue leave, and creates the queue again.
    async fn abandon(&mut self, at: &Protocols<'_>) -> Result<(), Broken> {
        self.settle_all(Verdict::Accept).await?;
        let before = self.dropped();
        self.receive(at, Via::Amqp, 2, Verdict::Accept).await?;
        sleep(2 * STORE_TIME).await;
        // The consumer may have got one more.
        self.check_dropped(before, self.model.with(State::Ready).len().saturating_sub(1))?;
        self.model.delete_log();
        self.valid(at.create().await).map(drop)
    }

    /// Returns the total of the metric for dropped messages.
    fn dropped(&self) -> u64 {
        let brokers = self.context.fleet.nodes().iter().filter_map(|node| node.broker());
        brokers.flat_map(|broker| broker.queues.push.dropped()).map(|(_, count)| count).sum()
    }

    fn check_dropped(&self, before: u64, expected: usize) -> Result<(), Broken> {
        let dropped = self.dropped() - before;
        expect(dropped >= expected as u64, Rule::DropIsCounted, || format!("{dropped} of {expected} were counted"))
    }

    async fn settle_first(&mut self, verdict: Verdict) -> Result<(), Broken> {
        let Some(held) = self.held.pop_front() else { return Ok(()) };
        self.model.settled(held.number, state_after(verdict));
        self.valid(held.settle(&self.at(0), verdict).await).map(drop)
    }

    pub(super) async fn settle_all(&mut self, verdict: Verdict) -> Result<(), Broken> {
        while !self.held.is_empty() {
            self.settle_first(verdict).await?;
        }
        Ok(())
    }

    /// Releases the held messages after a step that may have ended their holds.
    async fn release_all(&mut self, state: State) {
        for held in std::mem::take(&mut self.held) {
            self.model.settled(held.number, state);
            held.settle(&self.at(0), Verdict::Release).await.ok();
        }
    }

    /// Runs a command that deletes all messages.
    pub(super) async fn delete(&mut self, command: impl Future<Output = Answer<()>>) -> Result<(), Broken> {
        self.valid(command.await)?;
        // A list that was made from a plain topic leaves that topic behind.
        if self.plan.origin == Origin::List {
            self.model.purge()
        } else {
            self.model.delete_log()
        }
        self.release_all(State::Finished).await;
        Ok(())
    }

    /// Runs a replay of the whole log. It may be rejected, but one that succeeds must have its effect.
    async fn replay(&mut self, command: impl Future<Output = Answer<()>>) -> Result<(), Broken> {
        self.settle_all(Verdict::Accept).await?;
        if command.await.is_ok() {
            let may_have_deleted = self.has_retention || self.plan.origin == Origin::List;
            self.model.change(State::Finished, if may_have_deleted { State::Uncertain } else { State::Ready });
        }
        Ok(())
    }

    async fn take_all(&mut self) -> Result<(), Broken> {
        self.settle_all(Verdict::Release).await?;
        sleep(Duration::from_secs(20)).await; // for retention, compaction and expiry
        let via = if self.plan.origin == Origin::Share { Via::Cli } else { Via::Redis };
        loop {
            self.step(Operation::SleepMs(0), 0).await?;
            if self.receive(&self.at(0), via, 0, Verdict::Accept).await?.is_none() {
                return Ok(());
            }
        }
    }
}

fn state_after(verdict: Verdict) -> State {
    if verdict == Verdict::Release { State::Ready } else { State::Finished }
}
