//! Object storage for tiered segments and backups: S3 and compatible servers, Google Cloud Storage, Azure Blob Storage,
//! or a directory.
//!
//! A [`Store`] is one of these backends, or the simulated [`SimStore`]. A [`Bucket`] adds encryption, a read-only mode
//! and access checks on top, and is what the other crates use. As in `disk`, all calls block.
//!
//! | module | job |
//! |---|---|
//! | `bucket` | the operations that brokers use |
//! | `access` | the bucket's id, and the check of permissions and conditional writes |
//! | `encryption`, `keys` | the format of encrypted objects; the key file |
//! | `store` | the interface of the backends, and the meaning of their errors |
//! | `cloud`, `directory`, `sim` | the backends |

mod access;
mod bucket;
#[cfg(feature = "stores")]
mod cloud;
mod directory;
mod encryption;
mod keys;
mod sim;
mod store;

pub use access::Limitations;
pub use bucket::Bucket;
#[cfg(feature = "stores")]
pub use cloud::{AwsIdentity, Cloud, MAX_BACKOFF, ProxyConnection};
pub use directory::Directory;
pub use keys::{KeyId, Keys, MissingKey};
pub use sim::SimStore;
pub use store::{Condition, Parts, Reading, Store, Version, is_transient};
