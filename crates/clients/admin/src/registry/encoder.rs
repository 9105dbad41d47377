//! Encodes values with a schema.

use schemas::{Json, Registry, Schema, Selector, Shown, payload};

/// A schema and its id, which is prefixed to each encoded value.
pub struct Encoder {
    id: i32,
    schema: Schema,
    /// A payload of the chosen Protobuf message type.
    model: Option<Vec<u8>>,
}

impl Encoder {
    /// Finds the latest schema of a subject. The error is a message for the user.
    pub fn find(registry: &Registry, subject: &str) -> Result<Self, String> {
        let version = registry.version(subject, Selector::Latest, Shown::Live);
        let version = version.map_err(|err| format!("{err} Add it with `tidelog schema register {subject} FILE`"))?;
        Ok(Encoder { id: version.id, schema: registry.parsed(version).map_err(|err| err.to_string())?, model: None })
    }

    /// Chooses a Protobuf message type other than the schema's first. The error is a message for the user.
    pub fn with_message_type(self, name: &str) -> Result<Self, String> {
        Ok(Encoder { model: Some(self.schema.empty_message(name)?), ..self })
    }

    /// Encodes a value in JSON. Error messages are worded to follow a prefix such as "line 7".
    pub fn encode(&self, value: &[u8]) -> Result<Vec<u8>, String> {
        let json: Json = serde_json::from_slice(value).map_err(|err| format!("has a value that is not JSON: {err}"))?;
        let value = self
            .model
            .as_ref()
            .map_or_else(|| self.schema.encode(&json), |model| self.schema.encode_like(&json, model));
        let value = value.map_err(|err| format!("does not match the schema: {err}"))?;
        Ok(payload::join(self.id, &value))
    }
}
