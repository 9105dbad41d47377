//! [`Controller`]: a broker's handle on the controller's Raft group. It provides the newest cluster image (the
//! cluster's metadata), and submits commands to the group's leader, which may be another broker.

mod catch_up;
mod losses;
mod mirrors;
mod moves;
mod plans;
mod producer_ids;
mod replica;
mod submit;
mod topics;
mod topology;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use disk::Disk;
use journal::Journal;
use model::{BrokerId, ErrorCode, Executor, RaftGroupId, Random};
use raft::{Group, MemberId, Status};
use security::{Acl, DelegationToken};
use tokio::sync::watch;
use uuid::Uuid;

use crate::apply::{Outcome, Rejection};
use crate::command::{
    AllocateBrokerId, Bootstrap, ChangeAcls, ChangeQuotas, ChangeTokens, ChangeUsers, Command, QuotaChange,
    Registration, SetSettings, SettingsChange, UserChange,
};
use crate::error::{ControllerError, SubmitError};
use crate::forward::{Alone, Forward};
use crate::fsm::{Machine, Published};
use crate::image::ClusterImage;
use crate::shard_health::ShardHealth;

use producer_ids::ProducerIds;
use replica::Replica;

pub use losses::LostPartition;
pub use mirrors::MirroredSpec;
pub use moves::Reassignment;
pub use topics::TopicResult;

/// The configuration of a controller.
#[derive(Clone, Debug)]
pub struct Config {
    /// The Raft configuration: this broker's identity, the initial members, the transport to other brokers, and
    /// timeouts. The initial members are set only on the broker that bootstraps the cluster, and are empty on the
    /// others.
    pub raft: raft::Config,
    /// The interface that forwards commands to the leader of the group.
    pub forward: Arc<dyn Forward>,
    /// Reports which shards have no leader.
    pub shard_health: Arc<dyn ShardHealth>,
    /// This broker's `shards.per.broker`, which is also used for brokers that registered without a value.
    pub shards_per_broker: u32,
    /// The maximum time that [`Controller::submit`] waits for a leader and a majority.
    pub submit_timeout: Duration,
}

impl Config {
    /// The default of `submit_timeout`, which is Kafka's `request.timeout.ms`.
    pub const SUBMIT_TIMEOUT: Duration = Duration::from_secs(30);

    /// Creates the configuration of a controller with this broker as its only voter.
    pub fn single(broker: BrokerId, directory: Uuid, shards_per_broker: u32) -> Self {
        let raft = raft::Config::single(RaftGroupId::CONTROLLER, MemberId::new(broker, directory));
        Config {
            raft,
            forward: Arc::new(Alone),
            shard_health: Arc::new(Alone),
            shards_per_broker,
            submit_timeout: Self::SUBMIT_TIMEOUT,
        }
    }
}

/// The host resources that a controller uses.
#[derive(Clone)]
pub struct Environment {
    /// The files, for the manifest.
    pub disk: Arc<dyn Disk>,
    /// The journal of the data directory.
    pub journal: Journal,
    /// The threads.
    pub executor: Arc<dyn Executor>,
    /// The random numbers, for topic ids.
    pub random: Arc<dyn Random>,
}

/// The controller, as one broker uses it. Cheap to clone.
#[derive(Clone)]
pub struct Controller {
    inner: Arc<Inner>,
}

/// The state that all clones of a [`Controller`] share.
struct Inner {
    config: Config,
    random: Arc<dyn Random>,
    published: Arc<Published>,
    replica: Replica,
    producer_ids: ProducerIds,
    /// The incarnation of each broker that has registered while this one led.
    registered: model::Mutex<BTreeMap<BrokerId, u64>>,
}

impl Controller {
    /// Opens the group's state in `dir` and starts the group. The image is that of the last checkpoint until the log is
    /// replayed, so wait for [`Controller::ready`].
    pub async fn start(config: Config, dir: &Path, environment: Environment) -> Result<Self, ControllerError> {
        let random = environment.random.clone();
        let (replica, published) = Replica::start(config.raft.clone(), dir, environment).await?;
        let producer_ids = ProducerIds::default();
        let inner = Inner { config, random, published, replica, producer_ids, registered: model::Mutex::default() };
        Ok(Controller { inner: Arc::new(inner) })
    }

    /// Waits until the group has a leader. If this broker leads, also waits until its log is replayed.
    pub async fn ready(&self) -> Result<(), ControllerError> {
        let mut status = self.status();
        let is_ready = status.wait_for(is_settled).await.is_ok_and(|status| status.ready);
        match self.inner.published.halted() {
            Some(error) => Err(ControllerError::Format(error.clone())),
            None if is_ready => Ok(()),
            None => Err(ControllerError::Stopped),
        }
    }

    /// Returns the newest image that this broker has applied. Takes no lock.
    pub fn image(&self) -> Arc<ClusterImage> {
        self.inner.published.image()
    }

    /// Returns a receiver of new images. A slow reader gets only the newest image.
    pub fn watch(&self) -> watch::Receiver<Arc<ClusterImage>> {
        self.inner.published.watch()
    }

    /// Returns the current Raft group, which is replaced by a new instance after a failure. Messages from other members
    /// go to [`Group::receive`], and the group's leader makes membership changes.
    pub fn group(&self) -> Arc<Group<Machine>> {
        self.inner.replica.group()
    }

    /// Returns a watch on the group's leader, term and readiness. The status shows `stopped` only once the group will
    /// not restart.
    pub fn status(&self) -> watch::Receiver<Status> {
        self.inner.replica.status()
    }

    /// Returns the leader of the controller's group, if known.
    pub fn leader(&self) -> Option<BrokerId> {
        self.status().borrow().leader
    }

    /// Creates the cluster with one entry. Does nothing if the cluster exists already with the same id.
    pub async fn bootstrap(&self, bootstrap: Bootstrap) -> Result<(), SubmitError> {
        if self.image().cluster_id() == bootstrap.cluster_id {
            return Ok(());
        }
        self.submit(Command::Bootstrap(bootstrap)).await.map(drop)
    }

    /// Registers a broker. Does nothing if the broker is live and its registration has not changed.
    ///
    /// Returns DUPLICATE_BROKER_REGISTRATION 101 while a live broker with another data directory has the same id. If
    /// this broker's disk was wiped, the conflict is with its own old registration, which will soon be fenced, so
    /// retry.
    pub async fn register(&self, registration: Registration) -> Result<(), SubmitError> {
        self.wait_for_image(self.submit_registration(registration).await?).await
    }

    /// Like [`register`](Self::register), but does not wait for this broker's image. Returns the version of the image
    /// that has the registration.
    pub async fn submit_registration(&self, registration: Registration) -> Result<u64, SubmitError> {
        let known = self.image().broker(registration.id).cloned();
        if known.is_some_and(|known| !known.fenced && registration.is_same_as(&known)) {
            return Ok(self.image().version());
        }
        match self.submit(Command::RegisterBroker(registration)).await? {
            Outcome::BrokerRegistered { epoch } => Ok(epoch),
            other => Err(unexpected(&other)),
        }
    }

    /// Changes settings. Each resource succeeds or fails independently. A [stale](Rejection::is_stale) rejection means
    /// that an expected value has changed: compute the change again from the newest image.
    pub async fn set_settings(
        &self,
        resources: Vec<SettingsChange>,
    ) -> Result<Vec<Result<(), Rejection>>, SubmitError> {
        match self.submit(Command::SetSettings(SetSettings { resources })).await? {
            Outcome::Settings(results) => Ok(results),
            other => Err(unexpected(&other)),
        }
    }

    /// Changes the passwords of users. Each change succeeds or fails by itself.
    pub async fn change_users(&self, changes: Vec<UserChange>) -> Result<Vec<Result<(), Rejection>>, SubmitError> {
        match self.submit(Command::ChangeUsers(ChangeUsers { changes })).await? {
            Outcome::UsersChanged(results) => Ok(results),
            other => Err(unexpected(&other)),
        }
    }

    /// Adds and removes ACLs, either all or none.
    pub async fn change_acls(&self, add: Vec<Acl>, remove: Vec<Acl>) -> Result<(), SubmitError> {
        self.submit(Command::ChangeAcls(ChangeAcls { add, remove })).await.map(drop)
    }

    /// Changes quotas, either all or none.
    pub async fn change_quotas(&self, changes: Vec<QuotaChange>) -> Result<(), SubmitError> {
        self.submit(Command::ChangeQuotas(ChangeQuotas { changes })).await.map(drop)
    }

    /// Creates, renews and removes delegation tokens, either all or none.
    pub async fn change_tokens(&self, put: Vec<DelegationToken>, remove: Vec<String>) -> Result<(), SubmitError> {
        self.submit(Command::ChangeTokens(ChangeTokens { put, remove })).await.map(drop)
    }

    /// Allocates a `node.id` for a broker that joins. No other broker has or ever had this id.
    pub async fn allocate_broker_id(&self) -> Result<BrokerId, SubmitError> {
        match self.submit(Command::AllocateBrokerId(AllocateBrokerId {})).await? {
            Outcome::BrokerId(id) => Ok(id),
            other => Err(unexpected(&other)),
        }
    }

    /// Writes the changed parts of the image to the manifest, so that the journal can free all earlier entries.
    pub async fn checkpoint(&self) -> Result<(), ControllerError> {
        Ok(self.group().checkpoint().await?)
    }

    /// Stops the group. Take a checkpoint first, so that the next start has nothing to replay.
    pub async fn shutdown(&self) {
        self.inner.replica.shutdown().await;
    }
}

/// Returns true if there is nothing more to wait for: the group is ready, stopped or failed.
fn is_settled(status: &Status) -> bool {
    status.ready || status.stopped || status.failed
}

/// Returns the error for an outcome that does not belong to the command. That would be a bug. It is no reason to stop
/// the broker, since only one client is affected.
fn unexpected(outcome: &Outcome) -> SubmitError {
    tracing::error!(?outcome, "a command had the outcome of another command");
    SubmitError::Rejected(Rejection::new(
        ErrorCode::UnknownServerError,
        "The controller returned the response to another request.",
    ))
}
