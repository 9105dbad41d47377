//! Fills an empty data directory from the bucket, before the broker starts on it.
//!
//! 1. Wait until the previous broker has stopped, or no longer sends heartbeats to the bucket.
//! 2. Download the backup. A restore that fails up to here has changed nothing in the bucket. A *drill* (a restore
//!    rehearsal that never changes the bucket) ends here.
//! 3. Take over ownership of the backup. This fails if the previous broker has come back, and the restore starts again.
//! 4. Download what the previous broker wrote before the takeover.

mod journal;
pub(crate) mod ownership;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use backup::{BackupLocation, Current, Download, Plan, RestoreError};
use bucket::{Bucket, MissingKey, is_transient};
use config::BrokerConfig;
use model::{BrokerId, Mutex};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::directory::boot;
use crate::directory::bucket_record::BucketRecord;
use crate::directory::meta::Meta;
use crate::error::StartError;
use crate::host;
use crate::host::env::Env;
use crate::members::restored::{self, list};

/// How long a restore retries without making progress, and the backoff between attempts.
const RETRY_TIMEOUT: Duration = Duration::from_secs(600);
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// The interval at which the previous broker's heartbeat is read.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The maximum number of times that a drill starts again because the running broker has replaced objects.
const MAX_ATTEMPTS: u32 = 10;

/// The maximum number of lost objects that an error message lists.
const MAX_LISTED: usize = 3;

/// The options of a restore.
#[derive(Clone, Copy, Debug, Default)]
pub struct RestoreOptions {
    /// Restore the state at this time, or not long before.
    pub until_ms: Option<i64>,
    /// Restore a copy that never changes the bucket, while the original broker may keep running.
    pub is_drill: bool,
    /// Restore whatever is available, even if objects are lost.
    pub accept_loss: bool,
}

/// The progress of a restore.
#[derive(Clone, Copy, Debug)]
pub enum RestoreEvent<'a> {
    /// A line for the operator.
    Message(&'a str),
    /// The bytes downloaded so far, and the total size of all files.
    Progress(u64, u64),
}

/// The result of a restore.
#[derive(Clone, Debug)]
pub enum Restored {
    /// The directory has data already.
    HasData,
    /// There is no backup yet, and the broker starts empty.
    NoBackup,
    /// The files were restored.
    Done {
        /// The point in time up to which the restored data is complete.
        time_ms: i64,
        /// The objects whose loss was accepted.
        losses: Vec<String>,
    },
}

/// Fills the data directory from the bucket of `remote.storage.url`.
///
/// # Errors
/// The backup is incomplete or belongs to another broker, or the bucket or the disk fails.
pub async fn restore(
    config: &BrokerConfig,
    env: &Env,
    options: RestoreOptions,
    report: Arc<dyn Fn(RestoreEvent<'_>) + Send + Sync>,
) -> Result<Restored, StartError> {
    let (disk, dir) = (&*env.disk, config.data_dir());
    let bucket = host::bucket::open(config, env)?;
    let url = config.remote_storage_url().unwrap_or_default().to_owned();
    let failed = |reason: String| StartError::Restore { url: url.clone(), reason };
    let unusable = |reason| StartError::DataDirectory { path: dir.clone(), reason };
    let bucket = bucket.ok_or_else(|| failed("remote.storage.url is not set".to_owned()))?;
    if Meta::find(disk, &dir, None)?.is_some() {
        return if options.is_drill && !BucketRecord::read(disk, &dir).map_err(unusable)?.is_drill {
            Err(failed(format!("{} has a broker's data; give the drill an empty --data-dir", dir.display())))
        } else {
            Ok(Restored::HasData)
        };
    }
    if !config.has_node_id() && config.cluster_config().is_some_and(|cluster| !cluster.join.is_empty()) {
        return Err(failed("with --join, --node-id must say which broker to restore".to_owned()));
    }
    if options.is_drill {
        bucket.set_read_only(host::bucket::DRILL);
    }
    disk.create_dir_all(&dir).map_err(unusable)?;
    let _lock = disk.lock(&dir.join(super::LOCK_FILE)).map_err(|reason| match reason.kind() {
        ErrorKind::WouldBlock => StartError::InUse(dir.clone()),
        _ => unusable(reason),
    })?;
    let download = Download::open(env.disk.clone(), &dir, Uuid::from_bytes(env.random.bytes()));
    let download = download.map_err(|error| failed(describe(error, config, env, options)))?;
    let restore = Arc::new(Restore {
        env: env.clone(),
        location: BackupLocation::new(bucket.clone(), config.node_id().0),
        bucket,
        node: config.node_id(),
        is_in_cluster: config.cluster_config().is_some(),
        options,
        report,
        id: download.id(),
        download: Mutex::new(download),
        segment_losses: Mutex::default(),
        last_active_ms: Mutex::default(),
        silent: Mutex::default(),
        has_seen_backup: AtomicBool::new(false),
        progress: Mutex::new((0, Instant::now())),
    });
    let (plan, losses) = loop {
        match restore.run().await {
            Err(RestoreError::Nothing) => restore.blocking(Restore::check_first_start).await.map_err(failed)?,
            result => break result.map_err(|error| failed(describe(error, config, env, options)))?,
        }
        if restore.is_in_cluster || config.remote_sync().is_none() || restore.blocking(Restore::claim).await {
            return Ok(Restored::NoBackup);
        }
    };
    // Only report corrupt batches. The previous broker could not serve them either, so they must not keep a standby
    // from taking over.
    plan.corrupt_batches().for_each(|line| (restore.report)(RestoreEvent::Message(&line)));
    restore.blocking(|it| it.download.lock().release_journal()).await.map_err(unusable)?;
    let may_be_truncated = options.is_drill && !losses.is_empty();
    journal::prepare(config, env, &Meta::parse(&dir, plan.meta().as_bytes(), None)?, may_be_truncated).await?;
    let is_alone = !restore.is_in_cluster && !options.is_drill;
    // In a cluster, only `--until` asks to discard data. Unknown segments may also be the last copy of a lost partition.
    let discards_later_data = is_alone || (options.until_ms.is_some() && !options.is_drill);
    let orphans_until_ms = restore.last_active_ms.lock().filter(|_| discards_later_data);
    let record = BucketRecord { url: url.clone(), id: None, is_drill: options.is_drill, orphans_until_ms };
    record.write(disk, &dir).map_err(unusable)?;
    boot::end(disk, &dir).and_then(|()| restored::mark_directory(disk, &dir)).map_err(unusable)?;
    let is_exact = is_alone && options.until_ms.is_none() && losses.is_empty();
    restore.download.lock().complete(&plan, is_exact).map_err(unusable)?;
    Ok(Restored::Done { time_ms: plan.time_ms(), losses })
}

/// A restore in progress.
struct Restore {
    env: Env,
    bucket: Bucket,
    location: BackupLocation,
    node: BrokerId,
    is_in_cluster: bool,
    options: RestoreOptions,
    report: Arc<dyn Fn(RestoreEvent<'_>) + Send + Sync>,
    /// The id under which the restore owns the backup.
    id: Uuid,
    download: Mutex<Download>,
    /// The names of the tiered segments that can't be read, with their errors. `None` until the segments are checked.
    segment_losses: Mutex<Option<BTreeMap<String, String>>>,
    /// The time until which the previous broker may have run.
    last_active_ms: Mutex<Option<i64>>,
    /// The heartbeat that has already stayed unchanged for long enough. A retry that reads the same heartbeat does not
    /// wait again.
    silent: Mutex<Current>,
    /// True once the object `current` was found in the bucket. If the backup disappears afterwards, the restore must
    /// not mistake that for a first start.
    has_seen_backup: AtomicBool,
    /// The bytes downloaded so far, and the last time that this number grew or a heartbeat was read.
    progress: Mutex<(u64, Instant)>,
}

impl Restore {
    async fn blocking<T: Send + 'static>(self: &Arc<Self>, job: impl FnOnce(&Restore) -> T + Send + 'static) -> T {
        let restore = self.clone();
        self.env.blocking(move || job(&restore)).await
    }

    /// Runs the restore with retries. Returns the plan that was downloaded, and the accepted losses.
    async fn run(self: &Arc<Self>) -> Result<(Plan, Vec<String>), RestoreError> {
        let (mut last_error, mut races) = (String::new(), 0);
        loop {
            let before = self.progress.lock().0;
            match self.attempt(!last_error.is_empty()).await {
                Ok(Some(done)) => return Ok(done),
                Ok(None) if self.options.is_drill && races == MAX_ATTEMPTS => {
                    let message =
                        "the broker replaces its backup faster than it is downloaded; raise remote.history.ms";
                    return Err(io::Error::other(message).into());
                }
                Ok(None) => races += 1,
                Err(RestoreError::Io(error)) if is_transient(&error) => {
                    let (after, last_progress) = *self.progress.lock();
                    if after == before && last_progress.elapsed() > RETRY_TIMEOUT {
                        return Err(io::Error::other(format!("{error}; start again to resume the restore")).into());
                    }
                    if last_error != error.to_string() {
                        last_error = error.to_string();
                        (self.report)(RestoreEvent::Message(&format!("{error}; retrying for up to 10 minutes")));
                    }
                    self.progress.lock().1 = if after == before { last_progress } else { Instant::now() };
                    sleep(RETRY_BACKOFF).await;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Makes one attempt at the restore. Returns `None` if another broker has written to the backup meanwhile.
    async fn attempt(self: &Arc<Self>, is_after_outage: bool) -> Result<Option<(Plan, Vec<String>)>, RestoreError> {
        let mut current = self.blocking(|it| it.location.current()).await?;
        self.has_seen_backup.fetch_or(current.exists(), Ordering::Relaxed);
        if !self.is_in_cluster && current.brokers().len() > 1 {
            let message = format!(
                "it has the backup of a cluster with the brokers {}; start each of them with its --node-id and with --cluster",
                list(&current.brokers())
            );
            return Err(io::Error::other(message).into());
        }
        if !self.options.is_drill && !current.is_owned_by(self.id) {
            current = self.wait_for_silence(current, is_after_outage).await?;
        }
        *self.silent.lock() = current.clone();
        *self.last_active_ms.lock() = current.last_active_ms();
        let seen = current.clone();
        let download = move |it: &Restore| match it.download(&seen) {
            Err(RestoreError::Corrupt(_)) if !it.location.current()?.is_same_as(&seen) => Ok(None),
            downloaded => downloaded.map(Some),
        };
        match self.blocking(download).await? {
            Some(_) if !self.options.is_drill => self.blocking(move |it| it.take_over(&current)).await,
            downloaded => Ok(downloaded),
        }
    }

    /// Takes the backup over if `current` is unchanged, and downloads the previous broker's last writes. Blocks.
    fn take_over(&self, current: &Current) -> Result<Option<(Plan, Vec<String>)>, RestoreError> {
        match self.location.take_over(current, self.id, self.env.clock.now_ms()) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => return Ok(None),
            taken => taken?,
        }
        let taken = self.location.current()?;
        if !taken.is_owned_by(self.id) && !taken.is_same_as(current) {
            return Ok(None);
        }
        let downloaded = self.download(&taken)?;
        self.record_segment_losses()?;
        Ok(Some(downloaded))
    }

    /// Waits until the owner of the backup has stopped, or has sent no heartbeat for long enough. Time in which the
    /// object store is down does not count, because the owner can't send heartbeats then either. After an outage,
    /// the owner may still be in the backoff of its last attempt, so the wait is extended once by that time.
    async fn wait_for_silence(
        self: &Arc<Self>,
        mut current: Current,
        is_after_outage: bool,
    ) -> Result<Current, RestoreError> {
        let silence =
            |current: &Current| Duration::from_millis(current.silence_required_ms(self.env.clock.now_ms()) as u64);
        let mut remaining = silence(&current);
        if remaining.is_zero() || self.silent.lock().is_same_as(&current) {
            return Ok(current);
        }
        let mut extension = bucket::MAX_BACKOFF;
        if is_after_outage {
            remaining += take(&mut extension);
        }
        // Read the plan now, so that a missing encryption key is reported before the wait.
        let first = current.clone();
        if let Err(error @ RestoreError::Io(_)) = self.blocking(move |it| it.location.plan(&first, None)).await {
            return Err(error);
        }
        (self.report)(RestoreEvent::Message(&format!(
            "broker {} was not stopped, and may still run: waiting until it has been silent for {} s (to restore a copy \
             beside it, use --drill)",
            self.node,
            remaining.as_secs_f64().ceil()
        )));
        while !remaining.is_zero() {
            sleep(remaining.min(POLL_INTERVAL)).await;
            let begun = Instant::now();
            let next = self.blocking(|it| it.location.current()).await?;
            self.progress.lock().1 = Instant::now();
            let is_silent = next.is_same_as(&current);
            remaining = match is_silent {
                true => remaining.saturating_sub(POLL_INTERVAL),
                false if next.is_lost() => remaining.max(Duration::from_millis(current.heartbeat_timeout_ms() as u64)),
                false => silence(&next),
            };
            if !is_silent {
                extension = bucket::MAX_BACKOFF;
            } else if begun.elapsed() > POLL_INTERVAL {
                remaining += take(&mut extension); // the request has outlasted an outage by its own retries
            }
            self.has_seen_backup.fetch_or(next.exists(), Ordering::Relaxed);
            current = next;
        }
        Ok(current)
    }

    /// Downloads the files of the backup that `current` points to. Returns the plan and the accepted losses. Blocks.
    fn download(&self, current: &Current) -> Result<(Plan, Vec<String>), RestoreError> {
        let plan = if self.options.accept_loss {
            match self.location.plan_with_losses(current, self.options.until_ms, true) {
                // With an incomplete journal, the groups end at different times. That is good enough for a drill to
                // read what is left, but must not replace the backup.
                Err(RestoreError::NoUsableState(_)) if self.options.is_drill => {
                    self.location.plan_with_losses(current, self.options.until_ms, false)?
                }
                plan => plan?,
            }
        } else {
            self.location.plan(current, self.options.until_ms)?
        };
        let until_ms = if plan.gaps.is_empty() { self.options.until_ms } else { Some(plan.time_ms()) };
        let mut losses = [Vec::from_iter(plan.gaps.clone()), self.segment_losses(until_ms)?].concat();
        if !losses.is_empty() && !self.options.accept_loss {
            return Err(RestoreError::Corrupt(losses));
        }
        let mut report = |done, total| {
            self.progress.lock().0 = done;
            (self.report)(RestoreEvent::Progress(done, total));
        };
        losses.extend(self.download.lock().run(&self.location, &plan, self.options.accept_loss, &mut report)?);
        Ok((plan, losses))
    }

    fn segment_losses(&self, until_ms: Option<i64>) -> io::Result<Vec<String>> {
        let mut known = self.segment_losses.lock();
        if known.is_none() {
            let mut brokers = BTreeSet::from([self.node.0]);
            if self.is_in_cluster {
                brokers.extend(backup::brokers(&self.bucket)?);
            }
            let mut losses = BTreeMap::new();
            for (object, error) in backup::missing_segments(&self.bucket, &brokers, until_ms, &|_| false)? {
                if MissingKey::is_cause_of(&error) && !self.options.accept_loss {
                    return Err(error);
                }
                losses.insert(object.name, error.to_string());
            }
            *known = Some(losses);
        }
        Ok(known.iter().flat_map(BTreeMap::values).cloned().collect())
    }

    /// Records the lost segments in the bucket, so that no later restore stops for them. Blocks.
    fn record_segment_losses(&self) -> io::Result<()> {
        let losses = self.segment_losses.lock();
        losses.iter().flat_map(BTreeMap::keys).try_for_each(|object| backup::accept_loss(&self.bucket, object))
    }

    /// Claims the empty backup location for this broker's first start. Returns false if another broker has claimed it
    /// first; this broker is then its standby, and waits to take over. Blocks.
    fn claim(&self) -> bool {
        let claimed = self.location.claim(&self.silent.lock(), self.id, self.env.clock.now_ms());
        // The broker reports any other error once it runs.
        !claimed.is_err_and(|error| error.kind() == ErrorKind::AlreadyExists)
    }

    /// Checks that the broker may start empty when there is no backup. Fails if the bucket's content or the options
    /// suggest that the operator expects a backup. Blocks.
    fn check_first_start(&self) -> Result<(), String> {
        if self.has_seen_backup.load(Ordering::Relaxed) {
            return Err("the backup was deleted during the restore; put its objects back".to_owned());
        }
        let mut others = backup::brokers(&self.bucket).map_err(|error| error.to_string())?;
        others.remove(&self.node.0);
        let has_segments = || self.bucket.list("topics", None).map(|it| !it.is_empty()).map_err(|it| it.to_string());
        let expects_backup = self.options.is_drill || self.options.until_ms.is_some();
        let node = self.node;
        match (expects_backup, self.is_in_cluster) {
            (false, true) => Ok(()),
            _ if !others.is_empty() => {
                Err(format!("it has no backup of broker {node}, only of {}; choose one with --node-id", list(&others)))
            }
            _ if has_segments()? => Err("it has tiered segments, but no backup (remote.sync.ms was -1)".to_owned()),
            (true, _) => Err("it has no backup; check the URL".to_owned()),
            (false, false) => Ok(()),
        }
    }
}

fn describe(error: RestoreError, config: &BrokerConfig, env: &Env, options: RestoreOptions) -> String {
    match error {
        RestoreError::NoState(_) => {
            format!("{error}; to start without it, delete the folder brokers/{} in the bucket", config.node_id())
        }
        RestoreError::TooEarly(oldest_ms) => {
            let seconds = (env.clock.now_ms() - oldest_ms) / 1000;
            format!("{error}: its oldest state is from {} min {} s ago", seconds / 60, seconds % 60)
        }
        RestoreError::Corrupt(problems) => {
            let other_time = if options.until_ms.is_some() { "another" } else { "an earlier" };
            format!(
                "the backup is incomplete: {}; put the objects back, choose {other_time} time with --until, or \
                 restore the rest with --accept-loss",
                summary(&problems)
            )
        }
        RestoreError::NoUsableState(problems) => {
            let salvage = if options.is_drill { "" } else { ", or read what is left with --drill --accept-loss" };
            format!("no complete state is left: {}; put the objects back{salvage}", summary(&problems))
        }
        RestoreError::NotEmpty => {
            format!("{} has data of another broker; choose an empty --data-dir", config.data_dir().display())
        }
        RestoreError::Nothing | RestoreError::Io(_) => error.to_string(),
    }
}

fn summary(problems: &[String]) -> String {
    match problems.split_at_checked(MAX_LISTED) {
        Some((first, rest)) if !rest.is_empty() => format!("{} (and {} more)", first.join("; "), rest.len()),
        _ => problems.join("; "),
    }
}
