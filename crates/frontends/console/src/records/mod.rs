//! Records over HTTP, for applications without a Kafka client: a shell script, a webhook, a browser.

mod read;
mod stream;
mod v2;
mod v3;
mod write;

pub(crate) use read::read;
pub(crate) use v2::write_v2;
pub(crate) use v3::{is_v3, write_v3};
pub(crate) use write::write;

/// The maximum number of bytes of a request with records.
const MAX_BODY_BYTES: usize = 16 * 1024 * 1024;

/// Returns true for the paths to which records are posted, except those of the v3 API.
pub(crate) fn is_write_path(path: &str) -> bool {
    path.strip_prefix("/topics/").is_some_and(|rest| !rest.contains('/') || rest.ends_with("/records"))
}
