//! The actions on messages.
//!
//! | module | job |
//! |---|---|
//! | `send`, `receive`, `settle` | sends; receives; deletes, and changes the visibility |
//! | `attribute` | the attributes of a message, and their checksum |
//! | `content` | checks a new message |
//! | `record` | the stored form of a message |
//! | `handle` | receipt handles |

pub(crate) mod attribute;
pub(crate) mod content;
mod handle;
pub(crate) mod receive;
mod record;
pub(crate) mod send;
pub(crate) mod settle;

use md5::{Digest, Md5};

use crate::protocol::xml;

fn md5(bytes: &[u8]) -> String {
    hex::encode(Md5::digest(bytes))
}

/// Returns true if a message may have this text.
fn is_allowed(text: &str) -> bool {
    text.chars().all(xml::is_allowed)
}

/// Returns a `SequenceNumber`. All have 20 digits, as Amazon's do, so that they also compare as texts.
pub(crate) fn sequence_number(offset: i64) -> String {
    format!("1{offset:019}")
}
