//! Replaces an untrusted replica of the controller before it starts. The replica [rejoins](crate::members::rejoin) like
//! a shard's replica, but during broker startup, because the rest of the startup needs the cluster image.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use config::BrokerConfig;
use journal::Journal;
use model::RaftGroupId;
use shard::{distrusted, is_left, mark_left};
use tokio::time::{Instant, sleep};

use crate::calls::kinds;
use crate::calls::links::Links;
use crate::directory::group_dir;
use crate::error::StartError;
use crate::host::env::Env;
use crate::joining::register::discover_brokers;
use crate::leadership::conditions::Condition;
use crate::leadership::report::Report;
use crate::members::conflicts::{self, DISCARDED};
use crate::members::leave::remove_marked;
use crate::members::rejoin::vote_of;
use crate::members::restored::{self, Decision};
use crate::problem::Problem;

const GROUP: RaftGroupId = RaftGroupId::CONTROLLER;

/// The pause between two requests to remove the controller's replica.
const REQUEST_INTERVAL: Duration = Duration::from_millis(500);

/// How long a broker that knows of no other brokers waits for one to connect.
const ALONE_TIMEOUT: Duration = Duration::from_secs(10);

/// The delay before a restored broker logs that it is waiting. A short wait is normal when several brokers are restored
/// together.
const FIRST_WARNING_AFTER: Duration = Duration::from_secs(3);

/// The controller's replica before its start.
pub(crate) struct UnstartedController<'a> {
    pub(crate) links: &'a Arc<Links>,
    pub(crate) config: &'a BrokerConfig,
    pub(crate) env: &'a Env,
    pub(crate) journal: &'a Journal,
}

impl UnstartedController<'_> {
    /// Resolves when the replica may start. That is immediate, unless the replica was restored from a backup, or its
    /// log has conflicted with its leader's.
    pub(crate) async fn wait_until_safe_to_start(&self) -> Result<(), StartError> {
        let (disk, data_dir) = (&*self.env.disk, self.config.data_dir());
        self.finish_leaving().await?;
        if self.links.peers().is_none() {
            return Ok(());
        }
        if let Some(reason) = distrusted(disk, &group_dir(&data_dir, GROUP)).map_err(self.failed())? {
            if reason != DISCARDED {
                self.wait_for_operator().await;
            }
            return self.replace(self.failed()(io::Error::other(reason))).await;
        }
        if !restored::is_marked(disk, &data_dir).map_err(self.failed())? {
            return Ok(());
        }
        match self.links.add_restored(self.env, self.journal, &data_dir, GROUP).await {
            Ok(()) => self.leave(self.while_discovering(self.restored()).await).await,
            Err(error) => self.replace(self.failed()(error)).await,
        }
    }

    /// Keeps a broker from starting whose replica [conflicts](conflicts) with its leader. The leader's image may lack
    /// topics that only this broker has, and a start would delete them. The broker stays connected, so that the status
    /// of the cluster shows the reason.
    pub(crate) async fn wait_for_operator(&self) {
        let condition = Condition { rejects_writes: true, conflicts: [GROUP.0].into(), ..Condition::default() };
        let Problem { what, hint, .. } = conflicts::problem(&condition.conflicts);
        tracing::error!("this broker does not start: {what}; {hint}");
        self.links.set_condition(condition);
        self.while_discovering(pending()).await;
    }

    /// Asks the group's leader to remove an unusable replica, then deletes the replica's files. Retries as long as
    /// there may be other brokers. If there are none, returns `cause`, the error that the replica failed with.
    pub(crate) async fn replace(&self, cause: StartError) -> Result<(), StartError> {
        let Some(peers) = self.links.peers() else { return Err(cause) };
        tracing::error!(reason = %cause, "the controller's replica is corrupt here; other brokers are asked to remove it");
        self.links.add_absent(GROUP);
        let (begun, mut log) = (Instant::now(), StateLog::default());
        let removed = async {
            loop {
                match self.request_removal().await {
                    Some(report) if report.is_without(self.links.voter()) => return Some(report),
                    Some(_) => log.warn("the controller's leader is asked to remove it"),
                    None if peers.states().borrow().is_empty() && !self.expects_others(begun) => return None,
                    None => {
                        log.warn("it is waiting for a leader, which requires a majority of the controller's voters")
                    }
                }
                sleep(REQUEST_INTERVAL).await;
            }
        };
        let report = self.while_discovering(removed).await.ok_or(cause)?;
        self.leave(Some(report)).await
    }

    /// Waits for the decision on a restored replica. Returns the leader's report that confirms the replica's removal,
    /// or `None` if the replica may start with its restored log.
    async fn restored(&self) -> Option<Report> {
        let (begun, mut log) = (Instant::now(), StateLog::default());
        let groups = BTreeMap::from([(GROUP, BTreeSet::new())]);
        loop {
            // The backup may be from before the other brokers joined.
            let is_isolated = self.links.restored.is_only_voter(GROUP) && self.links.connected_brokers().is_empty();
            let state = match self.links.decide_on_restored(&groups).await.remove(&GROUP) {
                _ if is_isolated && self.expects_others(begun) => {
                    "it was restored, and waits for other brokers".to_owned()
                }
                Some(Decision::Start) => return None,
                Some(Decision::Rejoin(unreported)) => match self.request_removal().await {
                    Some(report) if report.is_without(self.links.voter()) => return Some(report),
                    None if !unreported.is_empty() => restored::waiting_for(&unreported),
                    _ => "it was restored, and is replaced by a copy of the leader's".to_owned(),
                },
                Some(Decision::NoMajority(absent)) => restored::lacking_majority(&absent),
                Some(Decision::Wait) | None => "it was restored, and waits until the newest replica leads".to_owned(),
            };
            if begun.elapsed() > FIRST_WARNING_AFTER {
                log.warn(&state);
            }
            sleep(REQUEST_INTERVAL).await;
        }
    }

    /// Returns true if the settings list other brokers, or if [`ALONE_TIMEOUT`] has not passed yet, so that one may
    /// still connect.
    fn expects_others(&self, begun: Instant) -> bool {
        let cluster = self.config.cluster_config();
        cluster.is_some_and(|it| it.nodes.len() > 1 || !it.join.is_empty()) || begun.elapsed() <= ALONE_TIMEOUT
    }

    async fn while_discovering(&self, work: impl Future<Output = Option<Report>>) -> Option<Report> {
        let failures = tokio::sync::watch::Sender::new(String::new());
        tokio::select! {
            biased;
            report = work => report,
            never = discover_brokers(self.links, self.links.peers()?, self.config, &failures) => match never {},
        }
    }

    async fn request_removal(&self) -> Option<Report> {
        let leader = self.links.leaders.of(GROUP)?.leader;
        Some(self.links.ask_of(leader, kinds::REJOIN, &[GROUP]).await.pop()?.1)
    }

    /// Deletes the replica if a leader has reported its removal.
    async fn leave(&self, report: Option<Report>) -> Result<(), StartError> {
        let Some(report) = report else { return Ok(()) };
        self.links.add_absent(GROUP);
        mark_left(&*self.env.disk, &group_dir(&self.config.data_dir(), GROUP), &vote_of(&report))
            .map_err(self.failed())?;
        self.finish_leaving().await
    }

    /// Deletes the replica if it is marked as left. This also finishes a removal that a crash has interrupted.
    async fn finish_leaving(&self) -> Result<(), StartError> {
        let data_dir = self.config.data_dir();
        if is_left(&*self.env.disk, &group_dir(&data_dir, GROUP)).map_err(self.failed())?
            && !remove_marked(self.env, self.journal, &data_dir, GROUP, Vec::new(), BTreeSet::new()).await
        {
            return Err(self.failed()(io::Error::other("the controller's corrupt replica could not be removed")));
        }
        Ok(())
    }

    fn failed(&self) -> impl FnOnce(io::Error) -> StartError + use<> {
        let path = group_dir(&self.config.data_dir(), GROUP);
        |reason| StartError::DataDirectory { path, reason }
    }
}

/// Logs the state of the replica whenever it changes.
#[derive(Default)]
struct StateLog(String);

impl StateLog {
    fn warn(&mut self, state: &str) {
        if self.0 != state {
            state.clone_into(&mut self.0);
            tracing::warn!("the controller's replica here can't be trusted: {state}");
        }
    }
}
