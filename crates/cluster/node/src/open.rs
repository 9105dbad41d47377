//! Opens a data directory, and starts what must run before clients are accepted.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use config::BrokerConfig;
use controller::{Bootstrap, Controller, Environment, Registration, initial_levels};
use futures::future::{join, join_all};
use journal::Journal;
use log::FileCache;
use model::{BrokerId, HostPort, RaftGroupId};
use raft::MemberId;
use shard::{DiskSpace, JournalLimit, sweep};
use tokio::time::timeout;

use crate::bucket_access::BucketAccess;
use crate::calls;
use crate::calls::forward::PeerForward;
use crate::calls::links::Links;
use crate::calls::transport::raft_config;
use crate::copies::batch_repair;
use crate::copies::repair_requests::RepairRequests;
use crate::directory::boot;
use crate::directory::bucket_record::BucketRecord;
use crate::directory::meta::Meta;
use crate::directory::restore::ownership::{check_no_backup_exists, is_taken_over};
use crate::directory::sizes::{Sizes, journal_options};
use crate::directory::{self, Lock, followed, group_dir, watch};
use crate::error::StartError;
use crate::host::bucket;
use crate::host::cores::shards_per_broker;
use crate::host::descriptors::Descriptors;
use crate::host::env::Env;
use crate::host::memory::Memory;
use crate::host::workers::Workers;
use crate::joining::enter::enter;
use crate::joining::founding::OtherBrokers;
use crate::joining::port::Port;
use crate::joining::register;
use crate::leadership::bad_disk;
use crate::live_config::LiveConfig;
use crate::members;
use crate::members::conflicts;
use crate::members::follow;
use crate::members::lost_shards::ReportedHealth;
use crate::members::maintenance;
use crate::members::power_loss;
use crate::members::rejoin_controller::UnstartedController;
use crate::members::restarts;
use crate::members::restored;
use crate::members::untrusted::UntrustedReplicas;
use crate::moves;
use crate::node::{Node, Stop};
use crate::pause_lease::PauseLease;
use crate::topics::Topics;

/// How long a shutdown waits for the shards before it also stops the journal. On a full disk the shards wait for the
/// journal, and would otherwise never stop.
const SHARD_STOP_TIMEOUT: Duration = Duration::from_millis(300);

/// The further time after which a shutdown cancels the running checkpoints.
const CHECKPOINT_GRACE: Duration = Duration::from_secs(1);

impl Node {
    /// Opens the data directory, joins or bootstraps the cluster, and starts the controller. The returned lock keeps
    /// other brokers out of the directory. `listeners` are the endpoints advertised to clients.
    pub async fn open(
        config: Arc<BrokerConfig>,
        env: Env,
        workers: Arc<Workers>,
        listeners: BTreeMap<String, HostPort>,
        port: Option<Port>,
        other_brokers: Option<OtherBrokers>,
    ) -> Result<(Arc<Node>, Lock), StartError> {
        let dir = config.data_dir();
        // A broker that joins has the id that the cluster gave it, unless its settings name one.
        let joins = config.cluster_config().is_some_and(|cluster| !cluster.join.is_empty());
        let node_id = (config.has_node_id() || !joins).then(|| config.node_id().0);
        let (lock, meta) = directory::open(&env, &config, node_id)?;
        let unusable = |reason| StartError::DataDirectory { path: dir.clone(), reason };
        let guarded_disk = watch::guard(&env.disk, &config).map_err(unusable)?;
        let env = match &guarded_disk {
            Some(disk) => Env { disk: disk.clone(), ..env },
            None => env,
        };
        // Check the bucket first: another broker may own this directory's backup.
        let (bucket, bucket_record) =
            (bucket::open(&config, &env)?, BucketRecord::read(&*env.disk, &dir).map_err(unusable)?);
        if let Some(bucket) = bucket.as_ref().filter(|_| bucket_record.is_drill) {
            bucket.set_read_only(bucket::DRILL);
        }
        if let (Some(bucket), None) = (&bucket, &meta) {
            check_no_backup_exists(&config, &env, bucket).await?;
        }
        let is_fenced = match (&bucket, &meta) {
            (Some(bucket), Some(meta)) if !bucket_record.is_drill => is_taken_over(&config, &env, bucket, meta).await?,
            _ => false,
        };
        // Find the cluster, open the journal, and start the controller's replica.
        let (meta, links) = enter(&config, &env, &workers, meta, port, other_brokers, bucket_record.is_drill).await?;
        let journal_folder = directory::journal_dir::folder(&config);
        let sizes = Sizes::new(&config, total_bytes(&env, &dir)?.min(total_bytes(&env, &journal_folder)?));
        let memory = Memory::new(&config, &env);
        memory.log(&config);
        links.set_lag_ms(config.replica_lag_time_max_ms());
        let (journal, recovery) = Journal::open(
            env.disk.clone(),
            &journal_folder,
            *meta.directory_id.as_bytes(),
            journal::Options { total_cache_bytes: memory.journal_cache_bytes, ..journal_options(&config, sizes) },
            workers.of_journal(config.durability()),
        )?;
        workers.configure_journal(&journal);
        report(&recovery, config.durability());
        // This must precede the start of any group, since a running group acknowledges entries.
        power_loss::note_lost_power(&env, &config, &dir, &journal, links.peers().is_some())?;
        if links.peers().is_some() {
            links.followed.load(&*env.disk, &dir);
        }
        let env_of_groups = Env { executor: workers.clone(), ..env.clone() };
        let controller = start_controller(&config, &env_of_groups, &meta, &links, sizes, &journal, listeners).await?;
        restored::mark_shards(&*env.disk, &dir, &links, &controller).await.map_err(unusable)?;
        let settings = Arc::new(LiveConfig::new(config.clone()));
        settings.apply(&controller.image(), BrokerId(meta.node_id));
        links.set_copy_rate(settings.load().catch_up_max_bytes_per_second());
        let descriptors = Descriptors::within(env.descriptors, memory.threads);
        let files = FileCache::with_buffer_memory(env.disk.clone(), descriptors.segments, memory.write_buffer_bytes);
        if let Some(bucket) = &bucket {
            files.set_bucket(bucket.clone(), memory.bucket_cache_bytes);
        }
        let disk_space = DiskSpace::new(env.disk.clone(), dir.clone(), sizes.reserve_bytes);
        disk_space.measure(&journal, &files);
        let node = Arc::new(Node {
            topics: Topics::new(settings.clone()),
            shards: links.shards().clone(),
            clients: OnceLock::new(),
            files,
            bucket,
            bucket_access: BucketAccess::new(bucket_record),
            is_removed: false.into(),
            lease: PauseLease::default(),
            segment_wait: model::Mutex::default(),
            disk_space: Arc::new(disk_space),
            journal_limit: Arc::new(JournalLimit::new(journal.clone(), sizes.max_journal_bytes())),
            controller_conflict: Stop::default(),
            stop: Stop::default(),
            untrusted: UntrustedReplicas::default(),
            repair_requests: RepairRequests::default(),
            env,
            guarded_disk,
            workers,
            settings,
            meta,
            journal,
            controller,
            sizes,
            memory,
            links,
        });
        if is_fenced {
            node.fence();
        }
        if let Some((problem, fix)) = node.missing_bucket() {
            tracing::warn!("{problem}; {fix}");
        }
        // The links must not keep the node alive, since the node owns the links.
        let callee = Arc::downgrade(&node);
        node.links.set_node(Box::new(move |kind, body| calls::answer(callee.upgrade(), kind, body)));
        Ok((node, lock))
    }

    /// Starts every shard with a replica here. A broker without a cluster also waits until all shards are ready.
    ///
    /// # Errors
    /// Returns the error of the first shard that can't start. A shard with corrupt files is skipped instead.
    pub async fn start_shards(self: &Arc<Self>) -> Result<(), StartError> {
        let image = self.image();
        self.forget_removed_shards(&image).await;
        self.host_shards(&image).await?;
        if self.links.peers().is_some() {
            return Ok(()); // the other members may have to start first
        }
        for here in self.shards.load_full().values() {
            let mut status = here.status.clone();
            // A stopped group reports the reason to each proposal.
            status.wait_for(|status| status.ready || status.stopped).await.ok();
        }
        Ok(())
    }

    /// Starts the background tasks that maintain the local replicas and the cluster. They end when the broker
    /// [stops](Node::stop).
    pub fn start_background(self: &Arc<Self>) {
        if self.links.peers().is_some() {
            model::spawn(register::watch_registration(self.clone()));
            model::spawn(follow::run(self.clone()));
            model::spawn(follow::report_dead_processes(self.clone()));
            model::spawn(members::run(self.clone()));
            model::spawn(moves::run(self.clone()));
            model::spawn(maintenance::run(self.clone()));
            model::spawn(bad_disk::run(self.clone()));
            model::spawn(crate::image_sync::poll_while_behind(self.clone()));
            model::spawn(crate::interruptions::run(self.clone()));
            model::spawn(followed::run(self.clone()));
        } else {
            model::spawn(restarts::run(self.clone()));
        }
        if let Some(disk) = &self.guarded_disk {
            model::spawn(watch::run(self.clone(), disk.clone()));
        }
        model::spawn(batch_repair::run(self.clone()));
        self.start_sweep();
    }

    /// Stops all replicas, the journal and the connections with other brokers.
    pub async fn shut_down(&self) {
        // All groups are told at once. One that still ran when the journal is closed would take that for a disk failure.
        let running = self.shards.load_full();
        let shards = join_all(running.values().map(|here| here.shard.shutdown()));
        let mut shards = pin!(join(self.controller.shutdown(), shards));
        if timeout(SHARD_STOP_TIMEOUT, &mut shards).await.is_err() {
            self.journal.shutdown().await;
            if timeout(CHECKPOINT_GRACE, &mut shards).await.is_err() {
                self.shards.load().values().for_each(|here| here.shard.cancel_checkpoints());
                shards.await;
            }
        }
        // The journal has all that no checkpoint has synced, and the next start writes it again.
        self.files.abandon();
        if let Some(peers) = self.links.peers() {
            peers.shutdown().await;
        }
        self.journal.shutdown().await;
        if self.lost_directory().is_some() {
            return;
        }
        followed::save(self).await; // the transfers of this stop have begun new terms
        if self.journal.failed() {
            self.record_failed_journal();
        } else if let Err(err) = boot::end(&*self.env.disk, &self.config().data_dir()) {
            tracing::warn!(%err, "the clean stop could not be recorded");
        }
    }

    /// Starts a background job that removes the partition files that no shard references.
    fn start_sweep(self: &Arc<Self>) {
        // The directories of a shard that could not start are unknown, so the sweep would remove them as unused.
        if self.image().shards().any(|shard| self.is_left_out(shard)) || !self.serves_all_groups() {
            return;
        }
        let sweeping = self.clone();
        // A replica may stop before the job runs, and must keep its files.
        let checked = self.shards.load_full();
        let topics = self.config().data_dir().join("topics");
        self.env.executor.blocking(Box::new(move || {
            let in_use = || {
                let running = sweeping.shards.load_full();
                checked.values().chain(running.values()).flat_map(|here| here.shard.partitions_with_files()).collect()
            };
            match sweep(&*sweeping.env.disk, &topics, in_use) {
                Ok(removed) if removed.is_empty() => {}
                Ok(removed) => {
                    tracing::info!(directories = removed.len(), "leftovers of deleted partitions were removed")
                }
                Err(err) => tracing::warn!(%err, "leftovers of deleted partitions could not be removed"),
            }
        }));
    }
}

/// Returns the size of the file system that holds this directory, or `u64::MAX` if the size is unknown.
fn total_bytes(env: &Env, dir: &Path) -> Result<u64, StartError> {
    let total =
        env.disk.total_bytes(dir).map_err(|reason| StartError::DataDirectory { path: dir.to_owned(), reason })?;
    Ok(total.unwrap_or(u64::MAX))
}

fn report(recovery: &journal::Recovery, durability: config::Durability) {
    tracing::debug!(?recovery, "journal opened");
    match (&recovery.torn, durability) {
        (None, _) => {}
        (Some(torn), config::Durability::Fsync) => {
            tracing::info!(
                ?torn,
                "the journal ended in an unfinished write, which was never acknowledged and is removed"
            );
        }
        (Some(torn), config::Durability::Relaxed) => {
            tracing::warn!(
                ?torn,
                "the unsynced end of the journal is broken, and is removed; it may have had acknowledged records"
            );
        }
    }
    for corruption in &recovery.corruption {
        tracing::error!(%corruption, "the journal is corrupt");
    }
}

async fn start_controller(
    config: &BrokerConfig,
    env: &Env,
    meta: &Meta,
    links: &Arc<Links>,
    sizes: Sizes,
    journal: &Journal,
    listeners: BTreeMap<String, HostPort>,
) -> Result<Controller, StartError> {
    let (id, directory) = (BrokerId(meta.node_id), meta.directory_id);
    let shards = shards_per_broker(config);
    let environment = Environment {
        disk: env.disk.clone(),
        journal: journal.clone(),
        executor: env.executor.clone(),
        random: env.random.clone(),
    };
    let me = MemberId::new(id, directory);
    let mut founders: BTreeSet<MemberId> =
        meta.founders.iter().map(|it| MemberId::new(BrokerId(it.node_id), it.directory_id)).collect();
    if founders.is_empty() && links.peers().is_none() {
        founders.insert(me); // a directory from before clusters existed
    }
    let controller = controller::Config {
        raft: raft::Config {
            clock: env.clock.clone(),
            ..raft_config(links, sizes, RaftGroupId::CONTROLLER, me, founders.clone())
        },
        forward: PeerForward::over(links),
        shard_health: Arc::new(ReportedHealth(Arc::downgrade(links))),
        ..controller::Config::single(id, directory, shards)
    };
    let data_dir = config.data_dir();
    let dir = group_dir(&data_dir, RaftGroupId::CONTROLLER);
    let unstarted = UnstartedController { links, config, env, journal };
    unstarted.wait_until_safe_to_start().await?;
    let controller = match Controller::start(controller.clone(), &dir, environment.clone()).await {
        Err(err) if err.is_corruption() => {
            unstarted.replace(err.into()).await?;
            Controller::start(controller, &dir, environment).await?
        }
        started => started?,
    };
    links.set_controller(controller.clone());
    let broker = Registration {
        rack: config.rack().map(str::to_owned),
        listeners,
        cluster: links.peers().map(|peers| peers.me().address.clone()),
        shards: Some(shards),
        ..Registration::new(id, directory)
    };
    let cluster_id = meta.cluster_id.clone();
    let bootstrap = founders.contains(&me).then(|| {
        let others = founders.iter().filter(|voter| **voter != me);
        let founders = others.map(|voter| Registration::new(voter.broker(), voter.directory)).collect();
        Bootstrap { cluster_id, broker: broker.clone(), shards, features: initial_levels(), founders }
    });
    let registered = register::register(links, config, &controller, bootstrap, broker).await;
    if controller.group().is_contradicted() {
        conflicts::mark(&*env.disk, &data_dir, RaftGroupId::CONTROLLER);
        unstarted.wait_for_operator().await;
    }
    registered.map(|()| controller)
}
