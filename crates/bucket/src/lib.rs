//! An object store for records that need not be on a disk: S3 and servers that speak its protocol, Google Cloud Storage,
//! Azure Blob Storage, or a directory.
//!
//! [`StoredObjects`] is the real one. [`SimBucket`] keeps objects in memory and fails as stores do: it can't be reached, or
//! it does its work and the answer is lost. As in `disk`, all calls block.
//!
//! | module | job |
//! |---|---|
//! | `stored` | the real object stores |
//! | `http` | their HTTP connections |
//! | `aws_profile` | the credentials that the tools of AWS keep in files |
//! | `validate` | checks endpoints and credentials before the first request |
//! | `encrypted`, `keys` | objects that only the owner of a key can read; the file with the keys |
//! | `sim` | the simulated store |

#[cfg(feature = "stores")]
mod aws_profile;
mod encrypted;
#[cfg(feature = "stores")]
mod http;
mod keys;
mod sim;
#[cfg(feature = "stores")]
mod stored;
#[cfg(feature = "stores")]
mod validate;

use std::io;
use std::ops::Range;

use bytes::Bytes;

pub use encrypted::Encrypted;
pub use keys::Keys;
pub use sim::SimBucket;
#[cfg(feature = "stores")]
pub use stored::StoredObjects;

/// Objects by name. An object is stored whole. Only [`replace`](Self::replace) changes one: the caller uses no other name
/// twice. So nobody reads old bytes under a new name, whatever a store answers late.
pub trait Bucket: Send + Sync + 'static {
    /// Stores an object. After an error the object may be there, or not.
    fn put(&self, name: &str, parts: &mut dyn Iterator<Item = io::Result<Bytes>>) -> io::Result<()>;

    /// Stores a small object, in the place of an earlier one with this name.
    fn replace(&self, name: &str, bytes: Bytes) -> io::Result<()>;

    /// Begins to read a range of an object, or what there is of it. Call the result to wait for the bytes.
    fn read(&self, name: &str, range: Range<u64>) -> Reading;

    /// Deletes an object. Succeeds if there is none with this name.
    fn delete(&self, name: &str) -> io::Result<()>;

    /// Returns the objects whose names begin with this folder, with their lengths. Stores may answer with what was there a
    /// while ago, so this is for people only.
    fn list(&self, folder: &str) -> io::Result<Vec<(String, u64)>>;
}

/// A read that has begun.
pub type Reading = Box<dyn FnOnce() -> io::Result<Bytes> + Send>;
