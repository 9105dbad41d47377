//! Fills an empty data directory from the bucket, before the broker starts on it.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use backup::{Place, RestoreError};
use bucket::Bucket;
use config::BrokerConfig;
use journal::Journal;
use model::BrokerId;
use raft::MemberId;
use tokio::sync::oneshot;
use tokio::time::timeout;
use uuid::Uuid;

use crate::directory::boot;
use crate::directory::meta::Meta;
use crate::directory::sizes::{Sizes, journal_options};
use crate::error::StartError;
use crate::machine;
use crate::machine::env::Env;

/// Terms between the last one in the backup and the next one. The broker may have begun a few that the bucket never saw, and
/// no term may count twice: consumers tell by it that records are gone.
const SKIPPED_TERMS: u64 = 1000;

/// The longest time to ask the bucket whose data it has.
const OWNER_TIMEOUT: Duration = Duration::from_secs(3);

/// The boot in `tidelog.boot` of a restored directory. It differs from every real one, so the last records count as lost: other
/// restored brokers of the cluster may have more of them.
const RESTORED: &str = "restored";

/// The result of a restore.
#[derive(Clone, Copy, Debug)]
pub struct Restored {
    /// The time up to which everything is there.
    pub time_ms: i64,
    /// The bytes that were read.
    pub bytes: u64,
}

/// Fills the data directory from the bucket of `remote.storage.url`, as it was at `until_ms` or not long before. Returns `None`
/// if the directory has data already. `report` gets lines about the progress.
///
/// # Errors
/// There is nothing to restore, the broker still runs elsewhere, or the bucket or the disk fails.
pub async fn restore(
    config: &BrokerConfig,
    env: &Env,
    until_ms: Option<i64>,
    report: impl Fn(&str) + Clone + Send + 'static,
) -> Result<Option<Restored>, StartError> {
    let (dir, node) = (config.data_dir(), config.node_id());
    if Meta::find(&*env.disk, &dir, None)?.is_some() {
        return Ok(None);
    }
    let url = config.remote_storage_url().unwrap_or_default().to_owned();
    let failed = |why: String| StartError::Restore { url: url.clone(), why };
    let bucket =
        machine::bucket::open(config, env)?.ok_or_else(|| failed("remote.storage.url is not set".to_owned()))?;
    let place = Place::new(bucket, node.0);
    let refused = |why| StartError::DataDirectory { path: dir.clone(), why };
    env.disk.create_dir_all(&dir).map_err(refused)?;
    let _lock = env.disk.lock(&dir.join("LOCK")).map_err(|why| match why.kind() {
        ErrorKind::WouldBlock => StartError::InUse(dir.clone()),
        _ => refused(why),
    })?;
    let restored = loop {
        let (from, disk, to, now_ms) = (place.clone(), env.disk.clone(), dir.clone(), env.clock.now_ms());
        let mut progress = Progress { report: report.clone(), next: 0 };
        let done = move || {
            let until_ms = until_ms.unwrap_or(i64::MAX);
            backup::restore(&from, (&*disk, &to), until_ms, now_ms, |done, all| progress.tell(done, all))
        };
        match env.blocking(done).await {
            Err(RestoreError::MayLive(left_ms)) => {
                report(&format!(
                    "broker {node} wrote to the bucket a short while ago, and may still run: waiting {} s to be sure that \
                     it does not",
                    left_ms / 1000 + 1
                ));
                tokio::time::sleep(Duration::from_millis(left_ms.unsigned_abs())).await;
            }
            done => break done.map_err(|why| failed(describe(why, node, &dir, now_ms)))?,
        }
    };
    let meta = Meta::parse(&dir, restored.meta.as_bytes(), None)?;
    skip_terms(config, env, &dir, &meta).await?;
    let io_failed = |why: std::io::Error| StartError::Restore { url: url.clone(), why: why.to_string() };
    boot::begin(&*env.disk, &dir, RESTORED).map_err(io_failed)?;
    let result = Restored { time_ms: restored.time_ms, bytes: restored.bytes };
    let (disk, to, owner, now_ms) = (env.disk.clone(), dir, Uuid::from_bytes(env.random.bytes()), env.clock.now_ms());
    env.blocking(move || restored.complete(&place, (&*disk, &to), owner, now_ms)).await.map_err(io_failed)?;
    Ok(Some(result))
}

/// Refuses to begin anew if the bucket has the data of a broker that runs alone. Somebody has forgotten `--restore`.
pub(crate) async fn refuse_unrestored(
    config: &BrokerConfig,
    env: &Env,
    bucket: &Arc<dyn Bucket>,
) -> Result<(), StartError> {
    if config.remote_sync().is_none() || config.cluster_config().is_some() {
        return Ok(());
    }
    let place = Place::new(bucket.clone(), config.node_id().0);
    // A bucket that does not answer does not keep a broker from its start. The copying would notice later.
    let found = timeout(OWNER_TIMEOUT, env.blocking(move || place.owner())).await;
    let Ok(Ok(Some(_))) = found else { return Ok(()) };
    let url = config.remote_storage_url().unwrap_or_default().to_owned();
    let why = format!(
        "it has the data of a broker, and the data directory is empty: start with --restore {url} to bring the data back, or \
         set another prefix"
    );
    Err(StartError::Bucket { url, why })
}

fn describe(why: RestoreError, node: BrokerId, dir: &Path, now_ms: i64) -> String {
    match why {
        RestoreError::Nothing => format!("it has no backup of broker {node}: name another one with --node-id"),
        RestoreError::MayLive(_) => format!("broker {node} still runs: stop it first"),
        RestoreError::TooEarly(oldest_ms) => {
            let minutes = (now_ms - oldest_ms) / 60_000;
            format!("the backup does not go back that far: its oldest state is from {minutes} min ago")
        }
        RestoreError::NotEmpty => format!("{} has other files: choose an empty --data-dir", dir.display()),
        RestoreError::Io(why) => why.to_string(),
    }
}

/// Reports every tenth part of the bytes.
struct Progress<R> {
    report: R,
    next: u64,
}

impl<R: Fn(&str)> Progress<R> {
    fn tell(&mut self, done: u64, all: u64) {
        let tenths = done * 10 / all.max(1);
        if tenths >= self.next && all > 1 << 30 {
            self.next = tenths + 1;
            (self.report)(&format!("{} of {} MiB are there", done >> 20, all >> 20));
        }
    }
}

/// Lets each group begin with a term that the broker has never had.
async fn skip_terms(config: &BrokerConfig, env: &Env, dir: &Path, meta: &Meta) -> Result<(), StartError> {
    let options = journal_options(config, Sizes::new(config, u64::MAX));
    let identity = *meta.directory_id.as_bytes();
    let (journal, recovery) =
        Journal::open(env.disk.clone(), &dir.join("journal"), identity, options, env.executor.clone())?;
    tracing::debug!(?recovery, "restored journal opened");
    let me = MemberId::new(BrokerId(meta.node_id), meta.directory_id);
    let mut saved = BTreeMap::new();
    for group in journal.groups() {
        let (done, result) = oneshot::channel();
        raft::skip_terms(&journal.group(group), me, SKIPPED_TERMS, Box::new(move |written| drop(done.send(written))));
        saved.insert(group, result);
    }
    for result in saved.into_values() {
        let written = result.await.unwrap_or_else(|_| Err(std::io::Error::other("the journal has ended")));
        written.map_err(|why| StartError::DataDirectory { path: dir.to_owned(), why })?;
    }
    journal.shutdown().await;
    Ok(())
}
