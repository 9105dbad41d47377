//! Encoding values with a schema.

use admin::Schemas;
use client::Client;
use schemas::{Json, Schema, Selector, Shown, payload};

use crate::commands::Failure;

/// A schema and its id, which is prefixed to each encoded value.
pub(in crate::commands) struct Encoder {
    id: i32,
    schema: Schema,
}

impl Encoder {
    /// Finds the latest schema of a subject.
    pub(super) async fn find(client: &Client, subject: &str) -> Result<Self, Failure> {
        let registry = Schemas::default().now(client).await?;
        let version = registry.version(subject, Selector::Latest, Shown::Live);
        let version = version.map_err(|err| format!("{err} Add it with `tidelog schema register {subject} FILE`"))?;
        Ok(Encoder { id: version.id, schema: registry.parsed(version)? })
    }

    /// Encodes a value. Error messages are worded to follow a prefix such as "line 7".
    pub(super) fn encode(&self, value: &[u8]) -> Result<Vec<u8>, String> {
        let json: Json = serde_json::from_slice(&text_file::to_utf8(value))
            .map_err(|err| format!("has a value that is not JSON: {err}"))?;
        let value = self.schema.encode(&json).map_err(|err| format!("does not match the schema: {err}"))?;
        Ok(payload::join(self.id, &value))
    }
}
