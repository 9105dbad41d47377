//! Prepares a downloaded journal for the first start.

use std::io;

use config::BrokerConfig;
use journal::{Done, Journal, JournalError};
use model::BrokerId;
use raft::MemberId;
use tokio::sync::oneshot;

use crate::directory::meta::Meta;
use crate::directory::sizes::{Sizes, journal_options};
use crate::directory::{checkpointed, groups_with_dirs};
use crate::error::StartError;
use crate::host::env::Env;

/// The number of terms skipped after the last term in the backup. The previous broker may have begun a few terms that
/// never reached the bucket. No term may be reused, because consumers rely on the term (as the leader epoch) to detect
/// that records are gone.
const SKIPPED_TERMS: u64 = 1000;

/// Advances each group to a term that the broker has never used. If the journal may be truncated at any position, a
/// group that is missing from the journal continues from its manifest.
pub(super) async fn prepare(
    config: &BrokerConfig,
    env: &Env,
    meta: &Meta,
    may_be_truncated: bool,
) -> Result<(), StartError> {
    let dir = config.data_dir();
    let unusable = |reason| StartError::DataDirectory { path: dir.clone(), reason };
    let journal = open(config, env, meta, may_be_truncated).await?;
    let me = MemberId::new(BrokerId(meta.node_id), meta.directory_id);
    let mut pending_writes = Vec::new();
    let mut new_callback = || -> Done {
        let (sender, result) = oneshot::channel();
        pending_writes.push(result);
        Box::new(move |written| drop(sender.send(written)))
    };
    if may_be_truncated {
        for group in groups_with_dirs(&*env.disk, &dir).map_err(unusable)? {
            let (log, applied) = (journal.group(group), checkpointed(&*env.disk, &dir, group).map_err(unusable)?);
            // A group without a vote is missing from the journal. Its log restarts at its last checkpoint.
            if let (None, Some(applied)) = (log.state().vote, applied) {
                log.purge(applied.id, new_callback());
                log.save_vote(raft::vote_after(applied.id.term, me), new_callback());
            }
        }
    }
    for group in journal.groups() {
        raft::skip_terms(&journal.group(group), me, SKIPPED_TERMS, new_callback());
    }
    for result in pending_writes {
        result.await.unwrap_or_else(|_| Err(io::Error::other("the journal has ended"))).map_err(unusable)?;
    }
    journal.shutdown().await;
    Ok(())
}

/// Opens the journal. If it may be truncated and what remains is inconsistent, replaces it with an empty journal.
async fn open(config: &BrokerConfig, env: &Env, meta: &Meta, may_be_truncated: bool) -> Result<Journal, StartError> {
    let (disk, dir) = (&env.disk, config.data_dir().join("journal"));
    let try_open = || {
        let options = journal_options(config, Sizes::new(config, u64::MAX));
        Journal::open(disk.clone(), &dir, *meta.directory_id.as_bytes(), options, env.executor.clone())
    };
    // In both cases of corruption, the code below deletes the journal and starts an empty one.
    match try_open() {
        Ok((journal, recovery)) if may_be_truncated && !recovery.corruption.is_empty() => journal.shutdown().await,
        Err(JournalError::Corrupt(_)) if may_be_truncated => {}
        opened => return Ok(opened?.0),
    }
    let remove = || disk.list(&dir)?.iter().try_for_each(|file| disk.remove_file(&dir.join(&file.name)));
    remove().map_err(|reason| StartError::DataDirectory { path: dir.clone(), reason })?;
    Ok(try_open()?.0)
}
