//! The name of the queue for a Redis key. The names are stored, so the rule must not change.

use std::sync::Arc;

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, percent_encode};

use crate::definitions::Name;

const ESCAPED: &AsciiSet = &CONTROLS.add(b'%');

impl Name {
    /// Returns the key itself, unless it is no text or no name for a queue. Then it is percent-encoded, after a `%`.
    pub fn of_key(vhost: Arc<str>, key: &[u8]) -> Name {
        let is_plain = |text: &&str| {
            !text.is_empty() && !text.starts_with('%') && !text.starts_with("amq.") && !text.contains(char::is_control)
        };
        let plain = std::str::from_utf8(key).ok().filter(is_plain);
        Name { vhost, name: plain.map_or_else(|| escape(key), Arc::from) }
    }

    /// Returns the key of a queue, if there is one for it.
    pub fn key(&self) -> Option<Vec<u8>> {
        let decoded = self.name.strip_prefix('%').map(|encoded| percent_decode_str(encoded).collect());
        let key = decoded.unwrap_or_else(|| self.name.as_bytes().to_vec());
        (Name::of_key(self.vhost.clone(), &key) == *self).then_some(key)
    }

    /// Returns the key as its users write it, if this is the queue of a percent-encoded key.
    pub(crate) fn unescaped(&self) -> Option<Name> {
        let key = self.name.starts_with('%').then(|| self.key())??;
        Some(self.sibling(String::from_utf8_lossy(&key)))
    }

    /// Returns the name that this one would have as a percent-encoded key, or as the beginning of one.
    pub(crate) fn escaped(&self) -> Name {
        Name { vhost: self.vhost.clone(), name: escape(self.name.as_bytes()) }
    }
}

fn escape(key: &[u8]) -> Arc<str> {
    format!("%{}", percent_encode(key, ESCAPED)).into()
}
