//! Decides when a change may be confirmed to a client.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::timeout;

use crate::state::BackupSync;

/// The timeout for the backup. By default, clients give up on a request after 30 seconds.
const MAX_WAIT: Duration = Duration::from_secs(25);

/// The reason why a change is not confirmed.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub enum Unconfirmed {
    /// The change is on disk, but its backup timed out. The client retries, as after any timeout.
    #[error("the upload to the bucket timed out, and remote.sync.ms=0 allows no acknowledgement without it")]
    NotInBucket,
    /// Another broker was restored from this one's backup.
    #[error("another broker has taken over this one's backup, so this one accepts no changes")]
    Fenced,
}

/// The result of an attempted change, or the reason why the client may not be told any result. `T` has the errors of the
/// change itself.
pub type Confirmed<T> = Result<T, Unconfirmed>;

impl BackupSync {
    /// Makes a change unless the broker is fenced, and returns its result when that may be confirmed. A failed change
    /// waits too, because a part of it may have been applied.
    pub async fn confirmed<T>(&self, change: impl Future<Output = T>) -> Confirmed<T> {
        self.check_fence()?;
        let result = change.await;
        self.confirm().await?;
        Ok(result)
    }

    /// Rejects a change before it is made, if the broker is fenced.
    pub fn check_fence(&self) -> Result<(), Unconfirmed> {
        if self.bucket_access.is_fenced() { Err(Unconfirmed::Fenced) } else { Ok(()) }
    }

    /// Returns when all changes so far may be confirmed.
    pub async fn confirm(&self) -> Result<(), Unconfirmed> {
        if !self.are_awaited() {
            return Ok(());
        }
        timeout(MAX_WAIT, self.confirm_without_timeout()).await.unwrap_or(Err(Unconfirmed::NotInBucket))
    }

    /// Returns when the cluster image may be confirmed. Unlike [`confirm`](Self::confirm), it needs no upload while the
    /// image has not changed since an earlier confirmation.
    pub async fn confirm_image(&self) -> Result<(), Unconfirmed> {
        self.check_fence()?;
        let is_backed_up = self.image().version() <= self.confirmed_version.load(Ordering::Relaxed);
        if is_backed_up { Ok(()) } else { self.confirm().await }
    }

    /// Like [`confirm`](Self::confirm), for clients that wait as long as it takes. All callers that arrive during a step
    /// share the next step.
    pub async fn confirm_without_timeout(&self) -> Result<(), Unconfirmed> {
        let Some(active) = self.active.as_ref().filter(|active| active.is_awaited) else { return Ok(()) };
        let version = self.image().version(); // read first, so that the journal has it
        let end = self.journal.end();
        let mut uploaded = active.uploaded_end.subscribe();
        while *uploaded.borrow_and_update() < end {
            self.check_fence()?;
            active.upload_requested.notify_one();
            uploaded.changed().await.expect("this service has the sender");
        }
        self.confirmed_version.fetch_max(version, Ordering::Relaxed);
        Ok(())
    }
}
