//! A broker on its own machine. It can be started, stopped, killed, paused, and cut off from power. The next start uses
//! what is left on its disk.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use broker::{Broker, Env, QueueProtocol, RestoreEvent, RestoreOptions, Restored, Running, StableClock, StartError};
use config::{BrokerConfig, Durability};
use disk::SimDisk;
use model::{Mutex, Process};
use tokio::io::DuplexStream;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::AbortHandle;
use tokio::time::timeout;

use super::backups::StoreOfMachine;
use super::env::{SimClock, SimThreads};
use super::fault::Down;
use super::network::{self, Links, ProcessState, SimDialer};
use super::promises::Rule;
use super::scenario::BUCKET_KEY;
use super::tampering::Tampering;
use super::world::World;

/// The timeout for a start or a stop. One second is promised, but simulated disks are sometimes slow.
pub(crate) const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The limit for connections from other brokers that wait to be accepted.
const BACKLOG: usize = 64;

/// The result of a start.
#[derive(Debug)]
pub(crate) enum Started {
    Up,
    Failed(StartError),
    /// The start continues in the background. In a cluster, the broker may have to wait for others.
    NotYet,
}

/// A broker and its machine.
pub(crate) struct Node {
    world: Arc<World>,
    id: i32,
    config: Arc<BrokerConfig>,
    tampering: Tampering,
    links: Arc<Links>,
    clock: Arc<SimClock>,
    job_delay: watch::Sender<Duration>,
    journal_delay: watch::Sender<Duration>,
    state: Mutex<State>,
}

struct State {
    /// The disk of the current process, or the one for the next start.
    disk: SimDisk,
    /// The current process, or the last one.
    process: Process,
    /// Tells the network the state of the process.
    process_state: watch::Sender<ProcessState>,
    /// The running broker. `None` while it starts, and while it is down.
    running: Option<Running>,
    /// A number that each start and each end increases. By it, a start notices that the broker went down meanwhile.
    life: u64,
    /// The number of power cuts. The broker gets it as the id of the machine's boot.
    power_cuts: u64,
    /// Handles that cut the clients' connections.
    connection_handles: Vec<AbortHandle>,
    /// The number of clients' connections so far.
    connections: u64,
    /// True if each start has `--restore`.
    must_restore: bool,
    /// A copy of the disk from the broker's last end, for [`Tampering::restores_backups`].
    backup: Option<SimDisk>,
}

/// A broker that still runs after a standby has got its address.
pub(crate) struct PreviousMachine {
    pub(crate) process: Process,
    running: Option<Running>,
    disk: SimDisk,
}

/// Returns a disk with nothing but the bucket's key.
fn empty_disk(world: &World, config: &BrokerConfig) -> SimDisk {
    let disk = SimDisk::new(world.rng().next());
    if let Some(path) = config.remote_storage_key_file() {
        disk::replace(&disk, path, BUCKET_KEY.as_bytes()).expect("a new disk has no faults");
    }
    disk
}

impl Node {
    /// Creates a broker with an empty disk, without starting it.
    pub(crate) fn new(
        world: &Arc<World>,
        id: i32,
        config: BrokerConfig,
        tampering: &Tampering,
        links: &Arc<Links>,
    ) -> Arc<Node> {
        let state = State {
            disk: empty_disk(world, &config),
            process: Process::default(),
            process_state: watch::Sender::new(ProcessState::Dead),
            running: None,
            life: 0,
            power_cuts: 0,
            connection_handles: Vec::new(),
            connections: 0,
            must_restore: false,
            backup: None,
        };
        Arc::new(Node {
            world: world.clone(),
            id,
            config: Arc::new(config),
            tampering: tampering.clone(),
            links: links.clone(),
            clock: Arc::new(world.clock.another()),
            job_delay: watch::Sender::default(),
            journal_delay: watch::Sender::default(),
            state: Mutex::new(state),
        })
    }

    pub(crate) fn id(&self) -> i32 {
        self.id
    }

    /// The machine's clock.
    pub(crate) fn clock(&self) -> &SimClock {
        &self.clock
    }

    /// The current disk. Each end of the broker replaces it, so ask again after a restart.
    pub(crate) fn disk(&self) -> SimDisk {
        self.state.lock().disk.clone()
    }

    /// Returns true if the journal's writer syncs each write itself. With `durability=relaxed`, jobs sync a few of them.
    pub(crate) fn syncs_each_write(&self) -> bool {
        self.config.durability() == Durability::Fsync
    }

    /// Makes each sync take this long, also after a restart.
    pub(crate) fn set_sync_time(&self, time: Duration) {
        self.job_delay.send_replace(time);
        self.journal_delay.send_replace(if self.syncs_each_write() { time } else { Duration::ZERO });
    }

    /// Makes writes and syncs hang, until the sync time is set.
    pub(crate) fn stall_disk(&self) {
        self.job_delay.send_replace(Duration::from_hours(1));
        self.journal_delay.send_replace(Duration::from_hours(1));
    }

    /// Limits the disk, so that this many bytes are free. The broker keeps 4 MiB in reserve (`disk.reserve.bytes`).
    pub(crate) fn leave_free(&self, bytes: u64) {
        const LARGE_CAPACITY: u64 = 1 << 40;
        let disk = self.disk();
        // The used bytes are the difference between a capacity and the free space.
        disk.set_capacity(Some(LARGE_CAPACITY));
        let free = disk::Disk::available_bytes(&disk, "".as_ref()).unwrap_or_default();
        disk.set_capacity(Some(LARGE_CAPACITY - free + bytes));
    }

    /// Runs `tidelog repair --accept-loss`. The broker must be down.
    #[cfg(test)]
    pub(crate) async fn repair(&self, lost_brokers: &[i32]) -> Vec<broker::Finding> {
        let (_, process, env) = self.begin_life(mpsc::channel(BACKLOG).0);
        let findings = broker::repair(&self.config, env, &lost_brokers.iter().copied().collect(), true).await;
        process.kill();
        self.down(Down::Kill).await;
        findings.unwrap()
    }

    pub(crate) fn has_bucket(&self) -> bool {
        self.tampering.bucket.is_some()
    }

    /// Replaces the disk with an empty one. The broker must be down.
    pub(crate) fn wipe(&self) {
        let mut state = self.state.lock();
        state.disk = empty_disk(&self.world, &self.config);
    }

    /// Replaces the disk with an earlier copy. The broker must be down.
    pub(crate) fn put_disk_back(&self, disk: SimDisk) {
        self.state.lock().disk = disk;
    }

    /// Replaces the disk with an empty one, which the next start fills from the bucket. The broker must be down.
    pub(crate) fn lose_disk(&self) {
        self.wipe();
        self.state.lock().must_restore = true;
    }

    /// Removes `--restore` from later starts.
    #[cfg(test)]
    pub(crate) fn stop_restoring(&self) {
        self.state.lock().must_restore = false;
    }

    /// Returns true if the broker has uploaded a complete state since its last restore.
    pub(crate) fn has_backup(&self) -> bool {
        let mark = disk::read_start(&self.disk(), Path::new("data/tidelog.backup"), 1024).unwrap_or_default();
        let mark = String::from_utf8_lossy(&mark);
        mark.contains("\"is_restored\":false") && !mark.contains("\"states\":[]")
    }

    pub(crate) fn set_store_unreachable(&self, is_unreachable: bool) {
        self.tampering.bucket.iter().for_each(|bucket| bucket.real.set_unreachable(is_unreachable));
    }

    /// Freezes the running broker, and gives this node an empty disk. The broker keeps its connections.
    pub(crate) fn replace_machine(&self) -> PreviousMachine {
        let mut state = self.state.lock();
        let previous =
            PreviousMachine { process: state.process.clone(), running: state.running.take(), disk: state.disk.clone() };
        previous.process.pause();
        drop(state);
        self.lose_disk();
        previous
    }

    /// Kills the broker on the previous machine.
    pub(crate) fn end_previous(&self, PreviousMachine { process, running, disk }: PreviousMachine) {
        self.state.lock().connection_handles.drain(..).for_each(|handle| handle.abort());
        disk.crash();
        self.end_crashed(process, running);
    }

    /// Fills the disk from the bucket, without a start.
    pub(crate) async fn restore_only(&self) -> Result<(), StartError> {
        let (_, process, env) = self.begin_life(mpsc::channel(BACKLOG).0);
        let restored = self.restore(&env).await;
        process.kill();
        restored
    }

    async fn restore(&self, env: &Env) -> Result<(), StartError> {
        let log = |event: RestoreEvent<'_>| {
            if let RestoreEvent::Message(message) = event {
                tracing::info!("{message}");
            }
        };
        let restored = broker::restore(&self.config, env, RestoreOptions::default(), Arc::new(log)).await?;
        if self.tampering.trusts_restored_controller && matches!(restored, Restored::Done { .. }) {
            // With this file in place of the marker, only the shards count as having lost entries.
            let (marker, boot) = (Path::new("data/tidelog.restored"), Path::new("data/tidelog.boot"));
            drop(env.disk.rename(marker, boot).and_then(|()| env.disk.sync_dir(Path::new("data"))));
        }
        Ok(())
    }

    /// Returns true if the broker was ever started.
    pub(crate) fn was_started(&self) -> bool {
        self.state.lock().life > 0
    }

    /// Returns true if the broker has started and not gone down since.
    pub(crate) fn is_up(&self) -> bool {
        self.state.lock().running.is_some()
    }

    /// Starts the broker, and waits up to `time_limit`. If the start fails after that time, nobody would notice it. So
    /// then this function reports a finding, unless the disk has crashed.
    pub(crate) async fn start(self: &Arc<Self>, time_limit: Duration) -> Started {
        tracing::info!(broker = self.id, "the broker starts");
        let (listener, incoming) = mpsc::channel(BACKLOG);
        let (life, process, env) = self.begin_life(listener);
        let (done, outcome) = oneshot::channel();
        let node = self.clone();
        tokio::spawn(async move {
            let start = async {
                if node.state.lock().must_restore {
                    node.restore(&env).await?;
                }
                Running::start_detached(node.config.clone(), env, Some(incoming)).await
            };
            let started = process.run(start).await;
            if let Err(Err(err)) = done.send(node.started(life, started))
                && !node.disk().crashed()
            {
                let what = format!("broker {} did not start, after a while: {err}", node.id);
                node.world.report(Rule::Unavailable, what);
            }
        });
        match timeout(time_limit, outcome).await {
            Ok(Ok(Ok(()))) => Started::Up,
            Ok(Ok(Err(err))) => Started::Failed(err),
            Ok(Err(_)) | Err(_) => Started::NotYet,
        }
    }

    fn begin_life(&self, listener: network::Listener) -> (u64, Process, Env) {
        let process = Process::default();
        let mut state = self.state.lock();
        state.life += 1;
        state.process = process.clone();
        // After a power cut the machine is on again. It does not know the last process, and rejects its connections.
        state.process_state.send_replace(ProcessState::Dead);
        let (process_state, me) = self.links.listen(self.id, state.disk.clone(), listener);
        state.process_state = process_state;
        let uptime = self.clock.clone();
        let env = Env {
            clock: self.clock.clone(),
            stable_clock: Arc::new(StableClock::new(self.clock.clone(), move || uptime.elapsed().as_millis() as i64)),
            random: self.world.random.clone(),
            executor: Arc::new(SimThreads {
                rng: self.world.threads.clone(),
                process: process.clone(),
                job_delay: self.job_delay.subscribe(),
                journal_delay: self.journal_delay.subscribe(),
            }),
            disk: self.tampering.disk(self.id, state.disk.clone()),
            dialer: Arc::new(SimDialer { links: self.links.clone(), me }),
            boot: if self.tampering.hides_power_cuts {
                "the only one".into()
            } else {
                format!("after {} power cuts", state.power_cuts).into()
            },
            descriptors: 1024, // the usual limit of a process
            memory_limit: None,
            store: self.tampering.bucket.as_ref().map(|bucket| StoreOfMachine::connect(bucket, &state.disk)),
            source_dialer: self.tampering.source_dialer.clone(),
        };
        (state.life, process, env)
    }

    /// Records the result of a start. Returns `Ok` if the broker went down meanwhile: then the result does not count.
    fn started(&self, life: u64, started: Result<Running, StartError>) -> Result<(), StartError> {
        let mut state = self.state.lock();
        if state.life != life {
            return Ok(());
        }
        match started {
            Ok(running) => {
                self.world.count("starts");
                state.running = Some(running);
                Ok(())
            }
            Err(err) => {
                tracing::info!(broker = self.id, %err, "the broker did not start");
                state.process_state.send_replace(ProcessState::Dead);
                self.links.close(self.id);
                Err(err)
            }
        }
    }

    /// Freezes the process, as SIGSTOP does. Its connections stay open without any response.
    pub(crate) fn pause(&self) {
        self.state.lock().process.pause();
    }

    /// Resumes the process.
    pub(crate) fn resume(&self) {
        self.state.lock().process.resume();
    }

    /// Returns the broker, if it runs.
    pub(crate) fn broker(&self) -> Option<Arc<Broker>> {
        self.state.lock().running.as_ref().map(|running| running.broker.clone())
    }

    /// Returns the number of objects of each kind in the broker's memory.
    #[cfg(test)]
    pub(crate) fn object_counts(&self) -> std::collections::BTreeMap<&'static str, usize> {
        self.broker().map(|broker| broker.object_counts()).unwrap_or_default()
    }

    /// Opens a client's connection, if the broker runs. Also returns a number that changes with each start.
    pub(crate) fn connect(&self) -> Option<(DuplexStream, u64)> {
        self.connect_with(Running::attach)
    }

    /// Opens a connection for the client of another protocol, if the broker runs.
    pub(crate) fn connect_by(&self, protocol: QueueProtocol) -> Option<DuplexStream> {
        self.connect_with(|running, stream, address| running.attach_by(protocol, stream, address))
            .map(|(stream, _)| stream)
    }

    fn connect_with(&self, attach: impl FnOnce(&Running, DuplexStream, SocketAddr)) -> Option<(DuplexStream, u64)> {
        let rng = self.world.rng();
        let mut state = self.state.lock();
        let State { disk, process, running, life, connection_handles, connections, .. } = &mut *state;
        let running = running.as_ref().filter(|_| !disk.crashed())?;
        *connections += 1;
        let number = (self.id as u64) << 32 | *connections;
        let connection = network::connect(number, rng, disk.clone(), self.world.trace.clone());
        let address = SocketAddr::from(([10, 0, 0, 1], *connections as u16));
        let broker = match &self.tampering.interceptor {
            None => connection.broker,
            Some(interceptor) => network::intercepted(connection.broker, interceptor.clone()),
        };
        process.within(|| attach(running, broker, address));
        connection_handles.retain(|handle| !handle.is_finished());
        connection_handles.push(connection.cut);
        Some((connection.client, *life))
    }

    /// Breaks each client's connection with a probability of 1 in `one_in`.
    pub(crate) fn cut_connections(&self, one_in: u64) {
        let mut rng = self.world.rng();
        let state = self.state.lock();
        state.connection_handles.iter().filter(|_| rng.one_in(one_in)).for_each(AbortHandle::abort);
    }

    /// Takes the broker down, and prepares the disk for the next start. The broker may also be starting, frozen or down
    /// already.
    pub(crate) async fn down(&self, how: Down) {
        tracing::info!(broker = self.id, ?how, "the broker goes down");
        let mut rng = self.world.rng();
        let (running, disk, process) = {
            let mut state = self.state.lock();
            if how != Down::Stop || state.disk.crashed() {
                state.connection_handles.drain(..).for_each(|handle| handle.abort());
            }
            (state.running.take(), state.disk.clone(), state.process.clone())
        };
        let after = match how {
            // After an orderly stop all is synced. So sometimes the power fails, too.
            Down::Stop => {
                let was_up = running.is_some();
                self.stop(&process, running).await;
                // A broker that was still starting may not have synced records that it acknowledged before.
                let may_lose_power = was_up || self.syncs_each_write();
                if rng.one_in(2) || !may_lose_power {
                    disk.copy(rng.next())
                } else {
                    self.state.lock().power_cuts += 1;
                    disk.restart(rng.next())
                }
            }
            Down::Kill => {
                let after = disk.copy(rng.next());
                disk.crash();
                self.end_crashed(process, running);
                after
            }
            Down::PowerCut => {
                self.state.lock().power_cuts += 1;
                let after = disk.restart(rng.next());
                self.end_crashed(process, running);
                after
            }
        };
        self.links.close(self.id);
        let mut state = self.state.lock();
        state.life += 1; // an unfinished start must not set `running` any more
        state.process_state.send_replace(if how == Down::PowerCut { ProcessState::Silent } else { ProcessState::Dead });
        self.world.trace.add(after.digest());
        state.connection_handles.drain(..).for_each(|handle| handle.abort());
        // The next start finds the disk as it was one end earlier.
        let backup = if self.tampering.restores_backups { state.backup.replace(after.copy(rng.next())) } else { None };
        state.disk = backup.unwrap_or(after);
    }

    /// Stops a running broker in order. A broker that is still starting can't be asked to stop, and is killed.
    async fn stop(&self, process: &Process, running: Option<Running>) {
        let Some(running) = running else { return process.kill() };
        if timeout(START_TIMEOUT, process.run(running.stop())).await.is_err() {
            self.world.report(Rule::Unavailable, format!("a stop took more than {START_TIMEOUT:?}"));
        }
        process.kill();
    }

    /// Ends a process whose disk has crashed and whose connections are cut. A real process would be gone at once. In
    /// the simulation a running broker must stop by itself, even without a disk. One that was still starting is killed.
    fn end_crashed(&self, process: Process, running: Option<Running>) {
        let Some(running) = running else { return process.kill() };
        let world = self.world.clone();
        process.resume();
        tokio::spawn(async move {
            if timeout(START_TIMEOUT, process.run(running.stop())).await.is_err() {
                world.report(Rule::Unavailable, "a broker whose disk has died does not stop");
            }
            process.kill();
        });
    }
}
