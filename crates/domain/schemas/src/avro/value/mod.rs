//! Converts values between Avro's binary encoding and JSON, as `docs/schema-values.md` describes.
//!
//! Decoding prints a union value without the wrapper that names its branch, `{"string": "x"}`, unless the bare value
//! would be encoded as another branch. Encoding accepts both forms.

use super::Avro;
use crate::json::Json;

mod binary;
mod decimal;
mod decode;
mod encode;
mod logical;
mod temporal;

pub(crate) use logical::{Binary, Logical};

/// The maximum number of values to decode in one record. Without a limit, a few bytes could expand to any number of
/// zero-length values.
const MAX_VALUES: usize = 1_000_000;

/// The maximum work to encode one record, in values. Nested unions of similar records need exponentially many
/// attempts, and nested defaults can expand to exponentially many values.
const MAX_STEPS: usize = 3 * MAX_VALUES;

/// The maximum nesting depth of values. Types can be recursive.
const MAX_DEPTH: usize = 200;

impl Avro {
    /// Decodes a value to JSON.
    pub(crate) fn decode(&self, bytes: &[u8]) -> Result<Json, String> {
        decode::decode(self, bytes)
    }

    /// Encodes a JSON value in Avro's binary encoding.
    pub(crate) fn encode(&self, value: &Json) -> Result<Vec<u8>, String> {
        encode::encode(self, value)
    }
}

#[cfg(test)]
mod tests;
