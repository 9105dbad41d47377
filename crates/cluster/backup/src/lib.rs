//! Continuously backs up a broker's data directory to a bucket, a few seconds behind the broker, and restores it.
//!
//! To recover from a crash, a broker needs its manifests, the files that they reference, and the journal. A restore
//! needs the same, so the backup consists of these files, and a restored broker starts as it would after a crash. The
//! files are append-only for as long as they are referenced, so each [step](Backup::step) (one round of uploads)
//! uploads only the new bytes.
//!
//! A *piece* is a byte range of a file. Pieces are uploaded in numbered objects. A *stream* is a sequence of such
//! objects under a random id; a new stream begins at each start and after each failed upload. A *state* maps all files
//! to their pieces at one point in time, and is stored in an object's header. The object `current` records who owns the
//! backup and which object has the newest state.
//!
//! The crate does not know what the files mean, except for the lists of files and objects in a manifest, which `shard`
//! reads, and the batches of segments, which `log` checks.
//! `docs/architecture/bucket-format.md` describes the objects.
//!
//! | module | job |
//! |---|---|
//! | `location`, `current`, `header`, `state` | the format: names, the owner, the header of an object, the map of files |
//! | `chain`, `pieces` | reading: from a state to the last object; the content of files |
//! | `backup`, `stream`, `heartbeat`, `directory`, `mark` | writing: the steps; ownership and fencing; the local files |
//! | `corrupt_batches` | batches that are corrupt on the broker's disk |
//! | `check` | the broker's check of its own backup |
//! | `plan`, `download` | a restore: choosing the state; writing the files |
//! | `segments`, `accepted_losses` | the tiered segments that backups need; those whose loss was accepted |
//! | `survey`, `verify` | `tidelog remote` |

mod accepted_losses;
mod backup;
mod chain;
mod check;
mod corrupt_batches;
mod current;
mod directory;
mod download;
mod header;
mod heartbeat;
mod location;
mod mark;
mod pieces;
mod plan;
mod segments;
mod state;
mod stream;
mod survey;
mod verify;

pub use accepted_losses::{accept_loss, accepted_losses};
pub use backup::{Backup, Origin, Step, StepError};
pub use check::{Findings, Inventory};
pub use current::{Current, Owner};
pub use download::{Download, is_restoring};
pub use heartbeat::Heartbeat;
pub use location::{BackupLocation, brokers, is_corruption};
pub use plan::{Plan, RestoreError};
pub use segments::{missing_segments, probe_segments};
pub use survey::{BrokerBackup, BrokerState, Objects, Survey, keys_in_use, survey};
pub use verify::{Verified, verify};

#[cfg(test)]
mod tests;
