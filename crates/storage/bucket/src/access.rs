//! The bucket's id, and a probe of which operations the store and the credentials allow.

use std::io::{self, ErrorKind};

use bytes::Bytes;

use crate::bucket::Bucket;
use crate::store::{Condition, Store, is_transient};

/// The object that holds the bucket's id. The same URL may resolve to different storage, such as an unmounted directory
/// or another endpoint. Only the id reveals the difference.
pub(crate) const ID_OBJECT: &str = "bucket-id";

/// The result of a test of the store.
#[derive(Clone, Debug)]
pub struct Limitations {
    /// True if the store enforces the [`Condition`] of a write.
    pub has_conditional_writes: bool,
    /// The error messages from listing and deleting, if the probe was denied these operations.
    pub denied: Vec<String>,
}

impl Bucket {
    /// Returns the bucket's id, or `None` if no broker has given it one.
    pub fn id(&self) -> io::Result<Option<String>> {
        match self.get(ID_OBJECT) {
            // Without the permission to list, S3 reports a missing object as access denied.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                Err(self.list("probes", None).err().unwrap_or(error))
            }
            found => Ok(found?.map(|(id, _)| String::from_utf8_lossy(&id).trim().to_owned())),
        }
    }

    /// Gives the bucket an id, unless it has one, and returns the id.
    pub fn ensure_id(&self) -> io::Result<String> {
        if let Some(id) = self.id()? {
            return Ok(id);
        }
        let (store, id) = (self.writable_store()?, Bytes::from(format!("{}\n", self.random_name())));
        match store.put_if(ID_OBJECT, id.clone(), Condition::Absent) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {} // another broker was first
            Err(error) if error.kind() == ErrorKind::Unsupported => {
                drop(store.put_if(ID_OBJECT, id, Condition::None)?)
            }
            written => drop(written?),
        }
        self.id()?.ok_or_else(|| io::Error::new(ErrorKind::InvalidInput, "the store does not return what was written"))
    }

    /// Tests the store with a temporary object. Later calls return the first result.
    ///
    /// # Errors
    /// The store can't be reached, or does not allow writes.
    pub fn limitations(&self) -> io::Result<&Limitations> {
        if let Some(known) = self.inner.limitations.get() {
            return Ok(known);
        }
        let (store, name) = (self.writable_store()?, format!("probes/{}", self.random_name()));
        let has_conditional_writes = enforces_conditions(store, &name);
        let others = [store.list("probes", None).map(drop), store.delete(&name)];
        let has_conditional_writes = has_conditional_writes?;
        let mut denied = Vec::new();
        for error in others.into_iter().filter_map(Result::err) {
            if is_transient(&error) {
                return Err(error);
            }
            denied.push(error.to_string());
        }
        Ok(self.inner.limitations.get_or_init(|| Limitations { has_conditional_writes, denied }))
    }

    fn random_name(&self) -> String {
        format!("{:032x}", u128::from_be_bytes(self.inner.random.bytes()))
    }
}

/// Tests whether the store enforces write conditions. Some stores reject conditions, some ignore them, and some fail a
/// condition that is met.
fn enforces_conditions(store: &dyn Store, name: &str) -> io::Result<bool> {
    let write = |text: &'static str, condition| match store.put_if(name, text.into(), condition) {
        Err(error) if matches!(error.kind(), ErrorKind::Unsupported | ErrorKind::InvalidInput) => Ok(None),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(Some(false)),
        written => written.map(|_| Some(true)),
    };
    let first = store.put_if(name, "first".into(), Condition::None)?;
    if write("second", Condition::Absent)? != Some(false) {
        return Ok(false);
    }
    // If a successful write is retried, the retry fails its condition. So check the object's content instead of the
    // result.
    if write("third", Condition::Matches(&first))?.is_none() || store.get(name)?.0 != "third" {
        return Ok(false);
    }
    Ok(write("fourth", Condition::Matches(&first))? == Some(false))
}
