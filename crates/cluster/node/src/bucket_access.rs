//! Checks that `remote.storage.url` points to the bucket that this broker has used so far, and that the broker may
//! write to it. Nothing is uploaded or deleted without a recent check. Also *fences* the broker, which stops all its
//! writes, when another broker has taken over its backup.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bucket::Bucket;
use disk::Disk;
use model::Mutex;
use shard::Partition;
use tokio::time::Instant;

use crate::directory::bucket_record::BucketRecord;
use crate::node::Node;

/// The time for which a successful check is valid.
const VALID_FOR: Duration = Duration::from_secs(10);

/// The number of partitions from which a segment is probed, to recognize a bucket that lacks the expected id.
const MAX_SAMPLES: usize = 8;

/// The error message of a fenced broker.
const FENCED: &str = "another broker was restored from this one's backup, or this data directory is an old copy, so \
                      this broker accepts no writes";

/// The state of the broker's access to its bucket.
pub struct BucketAccess {
    record: Mutex<BucketRecord>,
    /// The error of the last check.
    failure: Mutex<Option<String>>,
    /// The time of the last successful check. The lock is held during a check.
    checked_at: tokio::sync::Mutex<Option<Instant>>,
    is_fenced: AtomicBool,
}

impl BucketAccess {
    pub(crate) fn new(record: BucketRecord) -> Self {
        let (failure, checked_at, is_fenced) = Default::default();
        BucketAccess { record: Mutex::new(record), failure, checked_at, is_fenced }
    }

    /// Returns the id of the bucket that this broker uses, once it has seen one.
    pub fn id(&self) -> Option<String> {
        self.record.lock().id.clone()
    }

    /// Returns the error of the last check.
    pub fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }

    /// Returns true if the data directory was restored for a drill: a restore rehearsal that never changes the bucket.
    pub fn is_drill(&self) -> bool {
        self.record.lock().is_drill
    }

    /// Returns the time until which the previous broker may have uploaded orphans: segments that the restored state
    /// does not know. Returns `None` if no orphans remain to be scheduled for deletion.
    pub fn orphans_until_ms(&self) -> Option<i64> {
        self.record.lock().orphans_until_ms
    }

    /// Returns true if another broker has taken over this one's backup.
    pub fn is_fenced(&self) -> bool {
        self.is_fenced.load(Ordering::Relaxed)
    }
}

impl Node {
    /// Checks the bucket, unless a recent check has succeeded. Logs a new error.
    ///
    /// # Errors
    /// The bucket is unreachable, denies access, or is not the bucket that this broker has used so far.
    pub async fn check_bucket_access(&self) -> io::Result<()> {
        let Some(bucket) = self.bucket.clone() else { return Ok(()) };
        let mut checked_at = self.bucket_access.checked_at.lock().await;
        if checked_at.is_some_and(|at| at.elapsed() < VALID_FOR) {
            return Ok(());
        }
        let (config, shards) = (self.config(), self.shards.load_full());
        let partitions = shards.values().flat_map(|here| here.shard.view().all());
        let check = Check {
            bucket,
            disk: self.env.disk.clone(),
            dir: config.data_dir(),
            url: config.remote_storage_url().unwrap_or_default().to_owned(),
            partitions: partitions.filter(|partition| partition.log.is_in_bucket()).collect(),
            is_first: checked_at.is_none(),
        };
        let result = self.env.blocking(move || check.run()).await;
        let failure = result.as_ref().err().map(io::Error::to_string);
        if std::mem::replace(&mut *self.bucket_access.failure.lock(), failure.clone()).is_none()
            && let Some(error) = failure
        {
            tracing::error!(error, "the bucket of remote.storage.url can't be used; the broker retries");
        }
        *self.bucket_access.record.lock() = result?;
        *checked_at = Some(Instant::now());
        Ok(())
    }

    /// Records that the bucket has no more [orphans](BucketAccess::orphans_until_ms).
    ///
    /// # Errors
    /// Errors of the disk.
    pub async fn forget_orphans(&self) -> io::Result<()> {
        let _no_check = self.bucket_access.checked_at.lock().await;
        let mut record = self.bucket_access.record.lock();
        record.orphans_until_ms = None;
        record.write(&*self.env.disk, &self.config().data_dir())
    }

    /// Permanently stops all client writes and all writes to the bucket, because another broker has taken over the
    /// backup.
    pub fn fence(&self) {
        self.bucket_access.is_fenced.store(true, Ordering::Relaxed);
        self.bucket.iter().for_each(|bucket| bucket.set_read_only(FENCED));
        tracing::error!("{FENCED}; {}", unfencing(&self.config().data_dir()));
    }

    /// Returns the problem and its fix if the broker is fenced.
    pub fn fencing(&self) -> Option<(String, String)> {
        self.bucket_access.is_fenced().then(|| (FENCED.to_owned(), unfencing(&self.config().data_dir())))
    }

    /// Returns the problem and its fix if the data directory has used a bucket, but `remote.storage.url` is not set.
    pub fn missing_bucket(&self) -> Option<(String, String)> {
        let url = Some(self.bucket_access.record.lock().url.clone())
            .filter(|url| !url.is_empty() && self.bucket.is_none())?;
        let what = format!(
            "this broker has used the bucket {url}, but remote.storage.url is not set: it makes no backup, and can't read \
             tiered segments"
        );
        let file = BucketRecord::path(&self.config().data_dir());
        Some((what, format!("set remote.storage.url={url}, or delete {} and restart", file.display())))
    }
}

/// Returns the recovery instructions for the operator of a fenced broker.
fn unfencing(dir: &Path) -> String {
    format!(
        "stop this broker, and use the other one or restore the backup; to go back to this directory and lose the newer \
         data, stop both, delete {}, and start this one (after remote.history.ms, some of its tiered segments may be gone)",
        dir.join("tidelog.backup").display()
    )
}

struct Check {
    bucket: Bucket,
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    url: String,
    /// The partitions with segments in the bucket.
    partitions: Vec<Arc<Partition>>,
    /// True until a check of this process has succeeded.
    is_first: bool,
}

impl Check {
    /// Checks the bucket, and returns the updated content of `tidelog.bucket`. Blocks.
    fn run(self) -> io::Result<BucketRecord> {
        // Read on every check, because the operator deletes this file to accept an empty `file://` directory as the
        // bucket.
        let known = BucketRecord::read(&*self.disk, &self.dir)?;
        let id = match self.bucket.id()? {
            Some(found) if known.id.as_ref() == Some(&found) => found,
            found => self.adopt(&known, found.is_none())?,
        };
        let record = BucketRecord { url: self.url.clone(), id: Some(id), ..known.clone() };
        if record != known {
            record.write(&*self.disk, &self.dir)?;
        }
        let limitations = self.bucket.limitations()?;
        self.bucket.check_encryption()?;
        if self.is_first {
            if !limitations.has_conditional_writes {
                tracing::warn!(
                    "the object store has no conditional writes, so a takeover of a backup is not atomic; make sure \
                     that a broker is stopped before you restore it elsewhere"
                );
            }
            for error in &limitations.denied {
                tracing::error!(error, "the broker can upload to the bucket, but lacks other permissions");
            }
        }
        Ok(record)
    }

    /// Switches to a bucket that lacks the expected id, and returns its id. Fails if this broker's data is in another
    /// bucket.
    fn adopt(&self, known: &BucketRecord, is_new: bool) -> io::Result<String> {
        let (url, directory) = (&self.url, self.url.strip_prefix("file://"));
        let wrong = |message: String| Err(io::Error::new(ErrorKind::InvalidInput, message));
        if let Some(object) = self.lost_segment()? {
            return wrong(format!(
                "{url} is not the bucket with this broker's tiered segments: it lacks {object}; check the URL, the \
                 endpoint and the mount, or copy all objects there"
            ));
        }
        if is_new && directory.is_some() && known.id.is_some() && known.url == *url {
            return wrong(format!(
                "{url} no longer has the file bucket-id; mount its file system, or delete {} to start with an empty \
                 directory",
                BucketRecord::path(&self.dir).display()
            ));
        }
        if directory.is_some_and(|path| !self.disk.exists(path.as_ref()).unwrap_or(true)) {
            tracing::warn!("{url} does not exist, and is created; if it should be on another file system, mount that");
        } else if known.id.is_some() {
            tracing::warn!("{url} is another bucket than the one that this broker has used so far, {}", known.url);
        }
        self.bucket.ensure_id()
    }

    /// Probes the bucket for a sample of the segments that have no local copy. If all of them are missing or corrupt,
    /// returns the object name of one, unless this bucket has recorded its loss as accepted.
    fn lost_segment(&self) -> io::Result<Option<String>> {
        let samples = self.partitions.iter().filter_map(|partition| partition.log.oldest_remote_object().ok()?);
        let mut lost = None;
        for object in samples.take(MAX_SAMPLES) {
            match object.probe(&self.bucket)() {
                Err(error) if backup::is_corruption(&error) => lost = Some(object.name),
                probed => return probed.map(|()| None),
            }
        }
        let Some(lost) = lost else { return Ok(None) };
        Ok((!backup::accepted_losses(&self.bucket)?.contains(&lost)).then_some(lost))
    }
}
