//! The queues of the keys in a database.

use std::sync::Arc;

use amqp_routing::{Name, vhost_of_database};

use crate::error::{Error, Result};

/// The maximum size of a key. Every broker keeps all keys in memory.
const MAX_KEY_BYTES: usize = 4096;

/// A database, which is a virtual host.
pub(crate) struct Database(Arc<str>);

impl Default for Database {
    fn default() -> Self {
        Database("/".into())
    }
}

impl Database {
    pub(crate) fn numbered(number: i64) -> Result<Self> {
        vhost_of_database(number).map(Database).ok_or_else(|| Error::new("ERR DB index is out of range"))
    }

    /// Returns the name of a key's queue.
    pub(crate) fn name_of(&self, key: &[u8]) -> Result<Name> {
        if key.len() > MAX_KEY_BYTES {
            return Err(Error::new(format!("ERR a key may have at most {MAX_KEY_BYTES} bytes")));
        }
        Ok(Name::of_key(self.0.clone(), key))
    }

    /// Returns the key of a queue, if this database has one for it.
    pub(crate) fn key_of(&self, queue: &Name) -> Option<Vec<u8>> {
        queue.key().filter(|key| queue.vhost == self.0 && key.len() <= MAX_KEY_BYTES)
    }
}
