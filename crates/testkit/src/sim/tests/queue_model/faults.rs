//! The steps of a plan that disturb the brokers: their processes, clocks, disks and permissions.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::model::{Broken, Rule, State, expect};
use super::plan::{Attempt, Feature, Operation, Verdict, Via};
use super::player::{Player, STORE_TIME};
use super::protocols::{Answer, Holder, Protocols};
use crate::sim::fault::Down;
use crate::sim::node::Node;
use crate::sim::run::{all_down, start_all};
use crate::sim::tests::operator::until;
use crate::sim::{heal, status};

/// The words of which a denial has one, in any protocol.
const DENIALS: [&str; 5] = ["refused for user", "noperm", "authoriz", "accessdenied", "permission"];

impl Player<'_> {
    pub(super) async fn inject(&mut self, fault: Operation, broker: usize) -> Result<(), Broken> {
        let fleet = self.context.fleet.clone();
        let node = &fleet.nodes()[broker];
        sleep(STORE_TIME).await;
        match fault {
            Operation::SendAtWrongTime(via, minutes) => {
                node.clock().set_error(minutes * 60_000);
                sleep(Duration::from_secs(3)).await;
                self.send(&self.at(broker), via).await?;
                sleep(Duration::from_secs(3)).await;
                node.clock().set_error(0);
                return Ok(());
            }
            // Without the list, nothing tells which name its topic stands for.
            Operation::Deny(Attempt::Send(Via::Kafka), _)
                if self.may_be_missing() && self.plan.has(Feature::OddName) => {}
            Operation::Deny(attempt, frozen_s) => self.deny(attempt, broker, Duration::from_secs(frozen_s)).await?,
            Operation::Restart(how) => self.restart(std::slice::from_ref(node), how, |_| {}).await?,
            Operation::RestartAll(how) => self.restart(fleet.nodes(), how, |_| {}).await?,
            Operation::Freeze => {
                node.pause();
                sleep(Duration::from_secs(12)).await;
                node.resume();
            }
            Operation::LoseDisk => self.lose_disk().await?,
            Operation::Restore => {
                until("backed up", async || fleet.nodes().iter().all(|node| node.has_backup())).await;
                self.restart(fleet.nodes(), Down::Stop, Node::lose_disk).await?;
            }
            Operation::Takeover(attempt) => self.take_over(attempt, node).await?,
            other => unreachable!("{other:?} is no fault"),
        }
        self.wait_until_healthy().await;
        // A connection may have ended, but a visibility timeout outlasts every fault.
        for held in std::mem::take(&mut self.held) {
            if matches!(held.holder, Holder::Sqs(_)) {
                self.held.push_back(held);
            } else {
                self.model.settled(held.number, State::Ready);
                held.settle(&self.at(0), Verdict::Release).await.ok();
            }
        }
        Ok(())
    }

    async fn restart(&self, nodes: &[Arc<Node>], how: Down, meanwhile: impl Fn(&Node)) -> Result<(), Broken> {
        all_down(nodes, how).await;
        nodes.iter().for_each(|node| meanwhile(node));
        self.start_brokers(nodes).await
    }

    async fn start_brokers(&self, nodes: &[Arc<Node>]) -> Result<(), Broken> {
        let are_up = start_all(&self.context, nodes, "in a step").await;
        expect(are_up, Rule::ValidSucceeds, || format!("{:?}", self.context.world.findings()))
    }

    async fn wait_until_healthy(&self) {
        sleep(heal::FAILOVER_TIMEOUT).await;
        until("healthy", async || status::fetch(&self.context).await.is_some_and(|it| it.problems().is_empty())).await;
    }

    async fn deny(&mut self, attempt: Attempt, broker: usize, frozen: Duration) -> Result<(), Broken> {
        let (at, admin) = (self.at(broker), self.at((broker + 1) % self.plan.brokers as usize));
        let node = self.context.fleet.nodes()[broker].clone();
        if !frozen.is_zero() {
            node.pause();
        }
        let thaw = async {
            sleep(frozen).await;
            node.resume();
            std::future::pending().await
        };
        let denied = tokio::select! {
            biased;
            never = thaw => never,
            denied = admin.deny_all() => denied,
        };
        node.resume();
        self.valid(denied)?;
        let begun = Instant::now();
        let answer = try_denied(&at, attempt).await;
        let text = format!("{answer:?} after {:?}", begun.elapsed());
        expect(answer.is_err(), Rule::DeniedIsDenied, || text.clone())?;
        // A thawed broker may close the connection instead, and a client that may see no queue finds none.
        let is_clear = DENIALS.iter().chain(&["no queue"]).any(|word| text.to_lowercase().contains(word));
        expect(is_clear || !frozen.is_zero() || self.may_be_missing(), Rule::RefusalIsClear, || text)?;
        self.wait_until_healthy().await;
        self.valid(admin.end_denial().await).map(drop)
    }

    pub(super) async fn lose_disk(&mut self) -> Result<(), Broken> {
        let at = self.at(0);
        let topic = self.valid(at.client.topic(&at.topic()).await.map_err(Into::into))?;
        let Some(topic) = topic.filter(|topic| topic.partitions.len() == 1) else { return Ok(()) };
        self.lose_first_partition(&topic).await
    }

    /// Empties the disk with a partition's only replica, and accepts the loss.
    pub(super) async fn lose_first_partition(&mut self, topic: &client::Topic) -> Result<(), Broken> {
        let at = self.at(0);
        let node = self.context.fleet.nodes()[topic.partitions[0].replicas[0].0 as usize - 1].clone();
        node.stop_restoring();
        self.restart(&[node], Down::Kill, Node::wipe).await?;
        let is_lost =
            async || status::fetch(&self.context).await.is_some_and(|it| it.lost_partitions().next().is_some());
        until("lost", is_lost).await;
        self.delete(async { Ok(at.client.accept_loss().await.map(drop)?) }).await
    }

    async fn take_over(&mut self, attempt: Attempt, node: &Arc<Node>) -> Result<(), Broken> {
        let (Attempt::Send(via) | Attempt::Take(via) | Attempt::Purge(via)) = attempt;
        let answer =
            self.ask_fenced(node, || self.at(0).connected_by(via), async |old| try_denied(&old, attempt).await);
        let answer = answer.await?;
        expect(answer.is_err(), Rule::DeniedIsDenied, || format!("the old broker answers {answer:?}"))
    }

    /// Connects to a broker, lets a standby take over, and then asks the old broker.
    pub(super) async fn ask_fenced<C, T>(
        &self,
        node: &Arc<Node>,
        connect: impl FnOnce() -> C,
        ask: impl AsyncFnOnce(C) -> T,
    ) -> Result<T, Broken> {
        until("backed up", async || node.has_backup()).await;
        sleep(Duration::from_secs(3)).await; // for the backup of the last pops
        let old = connect();
        let previous = node.replace_machine();
        self.start_brokers(std::slice::from_ref(node)).await?;
        previous.process.resume();
        sleep(Duration::from_secs(3)).await;
        let answer = ask(old).await;
        node.end_previous(previous);
        Ok(answer)
    }
}

async fn try_denied(at: &Protocols<'_>, attempt: Attempt) -> Answer<()> {
    match attempt {
        Attempt::Send(via) => at.send(via, 0).await,
        Attempt::Take(via) => at.receive(via, 0, Verdict::Accept).await.map(drop),
        Attempt::Purge(via) => at.purge(via).await,
    }
}
