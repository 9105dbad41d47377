//! Encodes replies.

use std::fmt::{Display, Write};

use bytes::{Bytes, BytesMut};

use crate::error::Error;

/// The version of the protocol that a client has chosen.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Version {
    Resp2 = 2,
    Resp3 = 3,
}

/// The reply to a command.
#[derive(Clone)]
pub(crate) enum Reply {
    Status(&'static str),
    Error(Error),
    Integer(u64),
    Bulk(Bytes),
    Array(Vec<Reply>),
    Map(Vec<(&'static str, Reply)>),
    /// The null instead of a bulk string, and the one instead of an array.
    NoBulk,
    NoArray,
}

impl Reply {
    pub(crate) const OK: Reply = Reply::Status("OK");

    pub(crate) fn text(text: impl Into<Bytes>) -> Self {
        Reply::Bulk(text.into())
    }

    pub(crate) fn encode(&self, version: Version, output: &mut BytesMut) {
        match (self, version) {
            (Reply::Status(status), _) => line(output, '+', status),
            (Reply::Error(error), _) => line(output, '-', error.text.replace(char::is_control, " ")),
            (Reply::Integer(number), _) => line(output, ':', number),
            (Reply::Bulk(bytes), _) => {
                line(output, '$', bytes.len());
                output.extend_from_slice(bytes);
                output.extend_from_slice(b"\r\n");
            }
            (Reply::Array(items), _) => {
                line(output, '*', items.len());
                items.iter().for_each(|item| item.encode(version, output));
            }
            (Reply::Map(pairs), _) => {
                match version {
                    Version::Resp2 => line(output, '*', 2 * pairs.len()),
                    Version::Resp3 => line(output, '%', pairs.len()),
                }
                for (name, value) in pairs {
                    Reply::text(*name).encode(version, output);
                    value.encode(version, output);
                }
            }
            (Reply::NoBulk, Version::Resp2) => line(output, '$', -1),
            (Reply::NoArray, Version::Resp2) => line(output, '*', -1),
            (Reply::NoBulk | Reply::NoArray, Version::Resp3) => line(output, '_', ""),
        }
    }
}

fn line(output: &mut BytesMut, kind: char, content: impl Display) {
    write!(output, "{kind}{content}\r\n").expect("the buffer grows");
}
