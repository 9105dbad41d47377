//! Plays a plan against simulated brokers and the model.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use admin::Target;
use client::{OffsetAt, Resource, SettingChange};
use tokio::time::sleep;

use super::model::{Broken, Model, Rule, expect};
use super::plan::{Operation, Origin, Plan, Via};
use super::protocols::{Answer, Protocols, QUEUE};
use crate::sim::client::Context;
use crate::sim::fault::Down;
use crate::sim::node::Node;
use crate::sim::run::{all_down, in_simulated_time, start_all};
use crate::sim::tests::operator::{cluster, until};
use crate::sim::{heal, status};

/// The time in which an acknowledgement is stored, also on a disk that hangs for a moment.
const STORE_TIME: Duration = Duration::from_millis(700);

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
        let ports = ["amqp=localhost", "sqs=localhost", "redis=localhost"];
        let quick = ["redis.empty.list.ms=1000", "log.retention.check.interval.ms=1000", "log.cleaner.backoff.ms=1000"];
        let context = cluster(plan.seed, plan.brokers, &[ports, quick].concat()).await;
        let mut player =
            Player { context, origin: plan.origin, model: Model::default(), sent: 0, has_retention: false };
        let failure = |step| move |broken| Failure { step, broken };
        player.valid(player.at(0).create().await).map_err(failure(0))?;
        for (step, (operation, broker)) in plan.steps.iter().enumerate() {
            tracing::info!(step, ?operation, broker);
            player.step(*operation, *broker).await.map_err(failure(step))?;
        }
        player.take_all().await.map_err(failure(plan.steps.len()))
    })
}

struct Player {
    context: Context,
    origin: Origin,
    model: Model,
    /// The number of the last message.
    sent: u64,
    /// True if a setting lets retention delete finished messages.
    has_retention: bool,
}

impl Player {
    fn at(&self, broker: usize) -> Protocols {
        Protocols::new(&self.context.fleet, broker, self.origin)
    }

    /// Checks that a valid request has succeeded. Returns `None` if it has failed because an empty list does not exist.
    fn valid<T>(&self, answer: Answer<T>) -> Result<Option<T>, Broken> {
        let may_be_missing = self.origin == Origin::List && !self.model.has_ready();
        let error = answer.as_ref().err().map(ToString::to_string);
        expect(answer.is_ok() || may_be_missing, Rule::ValidSucceeds, || error.unwrap_or_default())?;
        Ok(answer.ok())
    }

    async fn step(&mut self, operation: Operation, broker: usize) -> Result<(), Broken> {
        let (at, node) = (self.at(broker), self.context.fleet.nodes()[broker].clone());
        match operation {
            Operation::Send(via) => self.send(&at, via).await?,
            Operation::SendAtWrongTime(via, minutes) => {
                node.clock().set_error(minutes * 60_000);
                sleep(Duration::from_secs(3)).await;
                self.send(&at, via).await?;
                sleep(Duration::from_secs(3)).await;
                node.clock().set_error(0);
            }
            Operation::Take(via) => drop(self.receive(&at, via, 0, true).await?),
            Operation::Wait(via) => drop(self.receive(&at, via, 2, true).await?),
            Operation::Release(via) => drop(self.receive(&at, via, 0, false).await?),
            Operation::Count(via) => self.model.counted(self.valid(at.count(via).await)?.unwrap_or(0))?,
            Operation::Purge(via) => {
                self.valid(at.purge(via).await)?;
                self.model.purge();
            }
            Operation::Replay => {
                let from = Target::Lookup(OffsetAt::Start);
                self.replayed(async { Ok(at.queue().await?.replay(&at.client, from).await.map(drop)?) }.await);
            }
            Operation::ResetGroup => {
                let group = if self.origin == Origin::Share { QUEUE.to_owned() } else { format!("queue:{QUEUE}") };
                let reset = admin::move_group(&at.client, &group, &[((at.topic(), 0), 0)].into()).await;
                self.replayed(reset.map_err(Into::into));
            }
            Operation::DeleteRecords => {
                self.valid(delete_records(&at).await)?;
                self.model.delete_log();
            }
            Operation::Recreate => {
                self.valid(async { Ok(at.queue().await?.delete(&at.client).await?) }.await)?;
                self.model.delete_log();
                self.valid(at.create().await)?;
            }
            Operation::SetOnTopic(name, value) => {
                // A setting may be rejected. One that is accepted must not remove ready messages.
                let change = SettingChange { name: name.to_owned(), value: Some(value.to_owned()) };
                at.client.change_settings(&Resource::Topic(at.topic()), &[change], false).await.ok();
                self.has_retention |= name.starts_with("retention.");
            }
            Operation::SleepMs(ms) => sleep(Duration::from_millis(ms)).await,
            Operation::Restart(how) => self.restart(&[node], how).await,
            Operation::RestartAll(how) => self.restart(self.context.fleet.nodes(), how).await,
            Operation::Freeze => {
                sleep(STORE_TIME).await;
                node.pause();
                sleep(Duration::from_secs(12)).await;
                node.resume();
                self.wait_until_healthy().await;
            }
        }
        Ok(())
    }

    async fn send(&mut self, at: &Protocols, via: Via) -> Result<(), Broken> {
        self.sent += 1;
        let sent = at.send(via, &self.sent.to_string(), &*self.context.world.clock).await;
        let is_confirmed = self.valid(sent)?.is_some();
        self.model.sent(self.sent, is_confirmed);
        Ok(())
    }

    /// Returns true if there was a message.
    async fn receive(&mut self, at: &Protocols, via: Via, wait_s: u64, finishes: bool) -> Result<bool, Broken> {
        let body = self.valid(at.receive(via, wait_s, finishes).await)?.flatten();
        self.model.received(body.as_ref().map(|body| body.parse().unwrap_or(0)), finishes)?;
        Ok(body.is_some())
    }

    async fn take_all(&mut self) -> Result<(), Broken> {
        sleep(Duration::from_secs(20)).await; // for retention, compaction and expiry
        let via = if self.origin == Origin::Share { Via::Cli } else { Via::Redis };
        while self.receive(&self.at(0), via, 0, true).await? {}
        Ok(())
    }

    /// Notes a replay. It may be rejected, but one that succeeds must have its effect.
    fn replayed(&mut self, answer: Answer<()>) {
        if answer.is_ok() {
            self.model.replay(self.has_retention || self.origin == Origin::List);
        }
    }

    async fn restart(&self, nodes: &[Arc<Node>], how: Down) {
        sleep(STORE_TIME).await;
        all_down(nodes, how).await;
        assert!(start_all(&self.context, nodes, "in a step").await);
        self.wait_until_healthy().await;
    }

    async fn wait_until_healthy(&self) {
        sleep(heal::FAILOVER_TIMEOUT).await;
        until("healthy", async || status::fetch(&self.context).await.is_some_and(|it| it.problems().is_empty())).await;
    }
}

async fn delete_records(at: &Protocols) -> Answer<()> {
    let topic = at.client.topic(&at.topic()).await?;
    let ends = at.client.list_offsets(&topic, &topic.choose(&[])?, OffsetAt::End).await?;
    Ok(at.client.delete_records(&topic, &ends).await.map(drop)?)
}
