//! This broker's replica of the controller's Raft group.
//!
//! A storage failure stops the Raft group on this broker, for example if the leader's image could not be written, or an
//! entry could not be read. [`Supervisor`] then restarts the group from its last checkpoint. Meanwhile the broker keeps
//! running with its current image.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use manifest::Manifest;
use model::RaftGroupId;
use raft::{Group, Status};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::Environment;
use super::catch_up::ImageCatchUp;
use crate::error::ControllerError;
use crate::fsm::{Machine, Published};

/// The minimum time between two attempts to start the group again. Each attempt reads the manifest and the journal.
const START_INTERVAL: Duration = Duration::from_secs(2);

/// The local replica. Its Raft group is replaced by a new instance after each failure.
pub(super) struct Replica {
    group: Arc<ArcSwap<Group<Machine>>>,
    status: watch::Receiver<Status>,
    /// Ends the replica when set to true or dropped.
    stop: watch::Sender<bool>,
}

impl Replica {
    /// Starts the group with the state in `dir`. Returns an error if the first start fails.
    pub(super) async fn start(
        config: raft::Config,
        dir: &Path,
        environment: Environment,
    ) -> Result<(Replica, Arc<Published>), ControllerError> {
        let opener = Opener { config, dir: dir.to_owned(), environment };
        let machine = opener.open()?;
        let published = machine.published();
        let first = opener.start(machine).await?;
        let (sender, status) = watch::channel(*first.status().borrow());
        let (stop, stopping) = watch::channel(false);
        let group = Arc::new(ArcSwap::from_pointee(first));
        let supervisor = Supervisor { opener, published: published.clone(), group: group.clone(), status: sender };
        model::spawn(supervisor.run(stopping));
        Ok((Replica { group, status, stop }, published))
    }

    pub(super) fn group(&self) -> Arc<Group<Machine>> {
        self.group.load_full()
    }

    /// Returns a watch on the group's status. It shows the group as stopped only once it will not start again.
    pub(super) fn status(&self) -> watch::Receiver<Status> {
        self.status.clone()
    }

    /// Ends the group, and resolves when none of its tasks runs any more.
    pub(super) async fn shutdown(&self) {
        let mut status = self.status();
        self.stop.send_replace(true);
        // The supervisor drops the sender at its very end.
        while status.changed().await.is_ok() {}
    }
}

/// Opens and starts the group, the first time and after each failure.
struct Opener {
    config: raft::Config,
    dir: PathBuf,
    environment: Environment,
}

impl Opener {
    /// Opens the state machine in the state of its last checkpoint.
    fn open(&self) -> Result<Machine, ControllerError> {
        let (manifest, content) = Manifest::open(self.environment.disk.clone(), &self.dir)?;
        Ok(Machine::open(manifest, &content)?)
    }

    async fn start(&self, machine: Machine) -> Result<Group<Machine>, ControllerError> {
        let Environment { disk, journal, executor, .. } = self.environment.clone();
        let catch_up = Arc::new(ImageCatchUp { disk, dir: self.dir.clone(), published: machine.published() });
        let config = raft::Config { group: RaftGroupId::CONTROLLER, catch_up, ..self.config.clone() };
        Ok(Group::start(config, journal, machine, executor).await?)
    }
}

/// The task that restarts the group after each storage failure, until the replica is shut down.
struct Supervisor {
    opener: Opener,
    published: Arc<Published>,
    group: Arc<ArcSwap<Group<Machine>>>,
    status: watch::Sender<Status>,
}

impl Supervisor {
    async fn run(self, mut stopping: watch::Receiver<bool>) {
        let mut next_start = Instant::now();
        loop {
            let group = self.group.load_full();
            let last = tokio::select! {
                biased;
                () = stop_requested(&mut stopping) => {
                    self.end(Status::default());
                    return group.shutdown().await;
                }
                last = self.forward_status(&group) => last,
            };
            // Restarting the group can't fix a failed journal, which needs a broker restart, or an entry from a newer
            // version, which needs an upgrade.
            if !last.failed || self.opener.environment.journal.failed() || self.published.halted().is_some() {
                return self.end(last);
            }
            tracing::warn!("the controller's replica has failed, and restarts from its last checkpoint");
            let Some(group) = self.start_again(&mut next_start, &mut stopping).await else {
                return self.end(last);
            };
            self.group.store(Arc::new(group));
        }
    }

    /// Publishes the group's status until the group has ended. Returns the last status.
    async fn forward_status(&self, group: &Group<Machine>) -> Status {
        let mut status = group.status();
        loop {
            // Readers must not see the group as stopped as long as it may start again.
            let now = Status { stopped: false, failed: false, ..*status.borrow_and_update() };
            self.status.send_if_modified(|status| std::mem::replace(status, now) != now);
            if status.changed().await.is_err() {
                return *status.borrow();
            }
        }
    }

    /// Retries starting the group until it runs. Returns `None` if shutdown is requested first.
    async fn start_again(
        &self,
        next_start: &mut Instant,
        stopping: &mut watch::Receiver<bool>,
    ) -> Option<Group<Machine>> {
        let mut last_error = String::new();
        loop {
            tokio::select! {
                biased;
                () = stop_requested(stopping) => return None,
                () = sleep_until(*next_start) => *next_start = Instant::now() + START_INTERVAL,
            }
            let started = match self.opener.open() {
                Ok(machine) => self.opener.start(machine.publishing_to(&self.published)).await,
                Err(err) => Err(err),
            };
            match started.map_err(|err| err.to_string()) {
                Ok(group) => return Some(group),
                Err(err) if err != last_error => {
                    tracing::error!(err, "the controller's replica could not be started; the broker retries");
                    last_error = err;
                }
                Err(_) => {}
            }
        }
    }

    /// Publishes that the group has ended permanently.
    fn end(&self, last: Status) {
        self.status.send_replace(Status { ready: false, stopped: true, ..last });
    }
}

/// Resolves when shutdown of the replica is requested.
async fn stop_requested(stopping: &mut watch::Receiver<bool>) {
    // The error means that the replica was dropped, which ends it too.
    stopping.wait_for(|stop| *stop).await.ok();
}
