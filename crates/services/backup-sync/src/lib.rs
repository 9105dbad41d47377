//! Keeps a broker's backup in the bucket current, and decides when a change may be confirmed to a client.
//!
//! With `remote.sync.ms=0`, a change is confirmed only when the bucket has it. A broker is *fenced* once another broker has
//! taken over its backup, and then confirms no changes at all. The crate `backup` has the format and the restore.
//!
//! | module | job |
//! |---|---|
//! | `state` | the state of the backup, which requests and metrics read |
//! | `upload` | uploads the newest data |
//! | `confirm` | holds confirmations back |
//! | `uploads` | the uploaded bytes, and the last failure |

mod confirm;
mod state;
mod upload;
mod uploads;

pub use confirm::{Confirmed, Unconfirmed};
pub use state::BackupSync;
pub use upload::run_backups;
pub use uploads::{Failure, Uploads};
