//! The interface of the storage backends.

use std::io::{self, ErrorKind};
use std::ops::Range;

use bytes::Bytes;

/// A store of named objects. An object appears whole or not at all. A write that returned an error may still take
/// effect, possibly later.
///
/// The kind of an error has the same meaning in all backends:
///
/// | kind | meaning |
/// |---|---|
/// | `NotFound` | the object does not exist |
/// | `AlreadyExists` | the [`Condition`] of a write is not met |
/// | `Unsupported` | the backend has no conditional writes |
/// | `UnexpectedEof` | the range starts after the end of the object |
/// | `PermissionDenied` | the credentials are rejected, or lack a permission |
/// | `InvalidInput` | a setting is wrong, such as the bucket's name or region |
/// | any other | see [`is_transient`] |
pub trait Store: Send + Sync + 'static {
    /// Writes an object of any size.
    fn put(&self, name: &str, parts: Parts<'_>) -> io::Result<()>;

    /// Writes an object with a single request, if the condition is met.
    fn put_if(&self, name: &str, bytes: Bytes, condition: Condition<'_>) -> io::Result<Version>;

    /// Reads a small object with its version.
    fn get(&self, name: &str) -> io::Result<(Bytes, Version)>;

    /// Starts to read a range of an object. The result is shorter if the object ends within the range.
    fn read(&self, name: &str, range: Range<u64>) -> Reading;

    /// Deletes an object. Succeeds if it does not exist.
    fn delete(&self, name: &str) -> io::Result<()>;

    /// Returns the names and lengths of the objects below a folder. Skips the names up to and including `after`, if it
    /// is given.
    fn list(&self, folder: &str, after: Option<&str>) -> io::Result<Vec<(String, u64)>>;

    /// Removes the leftovers of interrupted writes below a folder. Cloud stores leave this to a lifecycle rule.
    fn remove_incomplete(&self, _folder: &str) -> io::Result<()> {
        Ok(())
    }
}

/// The content of an object, in parts of any length.
pub type Parts<'a> = &'a mut dyn Iterator<Item = io::Result<Bytes>>;

/// A read in progress. Call it to wait for the bytes, or drop it to cancel the read.
pub type Reading = Box<dyn FnOnce() -> io::Result<Bytes> + Send>;

/// The precondition of a write. The store checks it and writes in one atomic step.
#[derive(Clone, Copy, Debug)]
pub enum Condition<'a> {
    /// Always write.
    None,
    /// The object must not exist.
    Absent,
    /// The object must have this version.
    Matches(&'a Version),
}

/// Identifies the content of an object. Google Cloud Storage compares the generation, and the other stores the ETag.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    pub(crate) etag: Option<String>,
    pub(crate) generation: Option<String>,
}

/// Returns true if a retry may succeed: the error is a timeout, a network failure or an overloaded server.
pub fn is_transient(error: &io::Error) -> bool {
    use ErrorKind::*;
    matches!(error.kind(), TimedOut | ConnectionAborted | ResourceBusy | StaleNetworkFileHandle)
}
