//! Causes the faults of a run, one after another. In a cluster, two tasks do so at the same time.
//!
//! | module | job |
//! |---|---|
//! | `choice` | the choice of faults for a run |
//! | `worker` | a task that causes faults |
//! | `processes`, `disks`, `links` | faults of processes, disks and networks |
//! | `bad_disk` | a disk that stays bad, and the checks meanwhile |
//! | `restores` | brokers that are restored from their backups |
//! | `flip` | a flipped bit on a disk, which can be restored |
//!
//! To add a kind of fault, add it to [`Fault`], `choice` and `worker`.

mod bad_disk;
mod choice;
mod disks;
mod flip;
mod links;
mod processes;
mod restores;
mod worker;

use std::sync::Arc;
use std::time::Duration;

use model::Mutex;
use tokio::task::JoinSet;
use tokio::time::Instant;
use worker::{FaultState, Worker};

use super::client::Context;
use super::fault::Fault;
use super::rng::Rng;
use super::scenario::{BackupTrial, Scenario};
use super::tampering::Tampering;

/// Causes the faults of a run.
pub(crate) struct Nemesis {
    context: Context,
    rng: Rng,
    faults: Vec<Fault>,
    fsync: bool,
    may_restore: bool,
    has_bad_disk: bool,
}

impl Nemesis {
    pub(crate) fn new(context: &Context, scenario: &Scenario, tampering: &Tampering) -> Nemesis {
        let mut rng = context.world.rng();
        let drawn = Fault::draw(scenario, &mut rng); // always drawn, because each draw changes the rest of the run
        let mut faults = tampering.faults.clone().unwrap_or(drawn);
        if tampering.has_sqs {
            faults.iter_mut().filter(|fault| **fault == Fault::ClockJump).for_each(|fault| *fault = Fault::Pause);
        }
        let may_restore = scenario.backup_trial == Some(BackupTrial::Restore);
        Nemesis {
            context: context.clone(),
            rng,
            faults,
            fsync: scenario.fsync,
            may_restore,
            has_bad_disk: tampering.has_bad_disk,
        }
    }

    /// Causes faults for this time, and returns when each task has ended its last one. Also starts a broker that was to
    /// join but has not. Starts may still continue in the background.
    pub(crate) async fn run(mut self, fault_time: Duration) {
        let end = Instant::now() + fault_time;
        let state = Arc::<Mutex<FaultState>>::default();
        let mut workers = JoinSet::new();
        for _ in 0..if self.context.fleet.is_alone() { 1 } else { 2 } {
            workers.spawn(self.worker(&state).run(end));
        }
        while workers.join_next().await.is_some() {}
        for late in self.context.fleet.nodes().iter().filter(|node| !node.was_started()) {
            late.start(processes::CLUSTER_START_TIMEOUT).await;
        }
        if self.has_bad_disk {
            self.worker(&state).keep_a_disk_bad().await;
        }
    }

    fn worker(&mut self, state: &Arc<Mutex<FaultState>>) -> Worker {
        Worker {
            context: self.context.clone(),
            rng: self.rng.fork(),
            faults: self.faults.clone(),
            state: state.clone(),
            fsync: self.fsync,
            may_restore: self.may_restore,
        }
    }
}
