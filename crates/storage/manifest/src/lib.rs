//! A manifest: a durable map from keys to values, stored as a log of edits. At each checkpoint a Raft group writes to
//! its manifest which log index its state covers and which files hold the state.
//!
//! The manifest is not a database. It is read as a whole at start, and the caller keeps the content. Commits are atomic
//! and rare: one for each checkpoint. The format is described in `docs/architecture/manifest-format.md`.
//!
//! ```
//! use std::{path::Path, sync::Arc};
//! use bytes::Bytes;
//! # fn main() -> Result<(), manifest::ManifestError> {
//! let disk = Arc::new(disk::SimDisk::new(1));
//! let (manifest, found) = manifest::Manifest::open(disk.clone(), Path::new("groups/1"))?;
//! assert!(found.is_empty());
//! manifest.commit(vec![("applied".into(), Some("42".into())), ("draft".into(), None)])?;
//!
//! let (_, found) = manifest::Manifest::open(disk, Path::new("groups/1"))?;
//! assert_eq!(found.get(&b"applied"[..]), Some(&Bytes::from("42")));
//! # Ok(())
//! # }
//! ```
//!
//! | module | job |
//! |---|---|
//! | `manifest` | opening a manifest, committing edits, and starting a new file when the old one has grown |
//! | `format` | the bytes of a manifest file |
//! | `error` | the errors of opening and writing |

mod error;
mod format;
mod manifest;

pub use error::ManifestError;
pub use manifest::{Manifest, Snapshot};

#[cfg(test)]
mod tests;
