//! Deserializes the MessagePack that `rmp-serde` writes: Raft entries, manifests, and requests between brokers.
//!
//! `rmp-serde` can read it too, but generates its whole parser again for each type that it reads. That would be half of
//! the code of `shard` and `controller`. Here the parser is compiled once, and each type gets only the few lines that pass
//! a token to it. The tests compare the results with those of `rmp-serde`.
//!
//! Extension types and 128-bit integers are not supported, because no format of Tidelog has them.
//!
//! ```
//! let (number, text): (u8, String) = msgpack::from_slice(b"\x92\x07\xa2ok")?;
//! assert_eq!((number, text.as_str()), (7, "ok"));
//! # Ok::<(), msgpack::Error>(())
//! ```
//!
//! | module | job |
//! |---|---|
//! | `parser` | splits bytes into tokens |
//! | `deserializer` | passes tokens to serde |

mod deserializer;
mod parser;
#[cfg(test)]
mod tests;

/// The reason why bytes are not a value of the requested type.
pub type Error = serde::de::value::Error;

/// Deserializes the value at the start of `bytes`, and ignores any bytes after it.
///
/// # Errors
/// If the bytes end early, are nested too deeply, or are not a value of type `T`.
pub fn from_slice<'a, T: serde::Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, Error> {
    T::deserialize(&mut parser::Parser::new(bytes))
}
