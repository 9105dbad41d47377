//! The common format of commands, responses between brokers, and stored values: a version byte, a kind byte (commands
//! and responses only), then named fields in MessagePack.
//!
//! Logs and manifests hold these bytes, so bytes once written must stay readable. A new field needs a default for its
//! absence; see "Change a format" in `docs/contributing.md`.

use serde::Serialize;
use serde::de::DeserializeOwned;

/// The reason why bytes could not be read.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum FormatError {
    /// The bytes were written by a newer version.
    #[error("a {what} has format version {found}, this build reads up to {known}: start a newer build")]
    NewerVersion {
        /// The kind of value that was read.
        what: &'static str,
        /// The format version in the bytes.
        found: u8,
        /// The newest format version that this build reads.
        known: u8,
    },
    /// The command's kind was introduced by a newer version.
    #[error("a command is of the unknown kind {kind}: start a newer build")]
    UnknownKind {
        /// The number of the kind.
        kind: u8,
    },
    /// The response's kind was introduced by a newer version.
    #[error("a controller's response is of the unknown kind {kind}: start a newer build")]
    UnknownAnswer {
        /// The number of the kind.
        kind: u8,
    },
    /// The manifest has a key that was introduced by a newer version, or that is no part of a cluster image.
    #[error("the manifest holds the unknown key '{key}': start a newer build")]
    UnknownKey {
        /// The key, as text.
        key: String,
    },
    /// The bytes are empty or cut short.
    #[error("a {what} is empty or truncated")]
    Empty {
        /// The kind of value that was read.
        what: &'static str,
    },
    /// The bytes don't match the format of their version. They passed a checksum, so this is a bug.
    #[error("a {what} can't be read: {reason}")]
    Malformed {
        /// The kind of value that was read.
        what: &'static str,
        /// The decoder's error.
        reason: String,
    },
}

/// Appends `value` as a MessagePack map of its named fields.
pub(crate) fn write_fields(out: &mut Vec<u8>, value: &impl Serialize) {
    rmp_serde::encode::write_named(out, value).expect("plain fields always serialise into memory");
}

/// Reads a value that [`write_fields`] wrote. Unknown fields are ignored.
pub(crate) fn read_fields<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, FormatError> {
    rmp_serde::from_slice(bytes).map_err(|error| {
        // serde quotes an unexpected string, which may be a password.
        let reason = error.to_string().split('"').next().unwrap_or_default().trim_end().to_owned();
        FormatError::Malformed { what, reason }
    })
}

/// Checks the version byte at the start, and returns the rest.
pub(crate) fn check_version<'a>(what: &'static str, known: u8, bytes: &'a [u8]) -> Result<&'a [u8], FormatError> {
    match bytes.split_first() {
        // Versions begin at 1.
        None | Some((0, _)) => Err(FormatError::Empty { what }),
        Some((found, _)) if *found > known => Err(FormatError::NewerVersion { what, found: *found, known }),
        Some((_, rest)) => Ok(rest),
    }
}
