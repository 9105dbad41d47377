//! Sends heartbeats while a slow upload step is running. Without them, a standby (a restore that waits for this broker
//! to die) would take over the backup.

use std::io;
use std::sync::Arc;

use model::Clock;
use uuid::Uuid;

use crate::backup::Backup;
use crate::current::Owner;
use crate::location::BackupLocation;

/// Sends the heartbeats of a [`Backup`] while another thread runs a step.
#[derive(Clone)]
pub struct Heartbeat {
    location: BackupLocation,
    clock: Arc<dyn Clock>,
    process: Uuid,
}

impl Backup {
    /// Returns a handle that sends heartbeats.
    pub fn heartbeat(&self) -> Heartbeat {
        Heartbeat { location: self.location.clone(), clock: self.origin.clock.clone(), process: self.process }
    }
}

impl Heartbeat {
    /// Updates the time in `current`, if that is due and this process owns the backup. Blocks.
    ///
    /// # Errors
    /// Errors of the bucket; `AlreadyExists` if `current` was written meanwhile.
    pub fn send_if_due(&self) -> io::Result<()> {
        if !self.location.bucket.limitations()?.has_conditional_writes {
            return Ok(()); // it could overwrite what the step publishes
        }
        let (current, now_ms) = (self.location.current()?, self.clock.now_ms());
        match current.owner {
            Some(owner) if owner.process == self.process && owner.is_heartbeat_due(now_ms) => {
                self.location.write_current(&Owner { written_ms: now_ms, ..owner }, current.version.as_ref()).map(drop)
            }
            _ => Ok(()),
        }
    }
}
