//! Decodes keys and values that were written with a registered schema into JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::{Client, ClientError, Fetched};
use schemas::{Json, Schema, Version};
use tokio::time::Instant;
use uuid::Uuid;

use super::encoded::SchemaId;
use super::{Encoded, SchemaUse, Schemas};

/// The time after which an unknown schema id is looked up again. Binary data without a schema may also start with the
/// magic zero byte.
const UNKNOWN_FOR: Duration = Duration::from_secs(10);

/// The maximum number of schemas to keep for a topic. It rarely has more than a few.
const MAX_SCHEMAS: usize = 1_000;

/// A registered version, and its parsed schema.
type Known = (Arc<Version>, Box<Schema>);

/// Decodes the keys and values of records by the schema ids in them.
pub struct Decoder {
    client: Client,
    schemas: Schemas,
    /// The cached schemas of each topic. `None` for an id without a usable schema.
    known: BTreeMap<String, BTreeMap<SchemaUse, Option<Known>>>,
    last_lookup: Option<Instant>,
}

impl Decoder {
    /// Creates a decoder that reads schemas as the user of `client`.
    pub fn new(client: Client, schemas: Schemas) -> Self {
        Decoder { client, schemas, known: BTreeMap::new(), last_lookup: None }
    }

    /// Reads the schemas of these records. Call it before [`decode`](Self::decode).
    ///
    /// # Errors
    /// Fails if the schemas can't be read.
    pub async fn prepare(&mut self, fetched: &[Fetched]) -> Result<(), ClientError> {
        let mut topics: BTreeMap<&str, BTreeSet<SchemaUse>> = BTreeMap::new();
        for fetched in fetched {
            let ids = topics.entry(fetched.topic()).or_default();
            let read = fetched.for_each(|record| {
                ids.extend(Encoded::in_record(&record).into_iter().flatten().map(|encoded| encoded.schema));
                Ok::<(), ClientError>(())
            });
            read.ok(); // whoever prints the records reports corruption
        }
        for (topic, ids) in topics {
            self.learn(topic, &ids).await?;
        }
        Ok(())
    }

    /// Reads the schemas that these keys and values of a topic use.
    ///
    /// # Errors
    /// Fails if the schemas can't be read.
    pub async fn learn(&mut self, topic: &str, ids: &BTreeSet<SchemaUse>) -> Result<(), ClientError> {
        let known = self.known.entry(topic.to_owned()).or_default();
        if known.len() + ids.len() > MAX_SCHEMAS {
            known.retain(|id, _| ids.contains(id));
        }
        let may_look_again = self.last_lookup.is_none_or(|last_lookup| last_lookup.elapsed() > UNKNOWN_FOR);
        let is_open = |id: &&SchemaUse| match known.get(id) {
            None => true,
            Some(known) => known.is_none() && may_look_again,
        };
        let missing: Vec<SchemaUse> = ids.iter().filter(is_open).copied().collect();
        if missing.is_empty() {
            return Ok(());
        }
        let registry = self.schemas.now(&self.client).await?;
        self.last_lookup = Some(Instant::now());
        for used in missing.into_iter().take(MAX_SCHEMAS) {
            let version = match used.id {
                SchemaId::Number(number) => registry.by_id(number, &format!("{topic}-{}", used.part)),
                SchemaId::Guid(guid) => registry.by_guid(&Uuid::from_bytes(guid).to_string()),
            };
            let schema = version.and_then(|version| Some((version.clone(), Box::new(registry.parsed(version).ok()?))));
            known.insert(used, schema);
        }
        Ok(())
    }

    /// Returns a key or a value as JSON. Returns `None` if it was not written with a known schema.
    pub fn decode(&self, topic: &str, encoded: &Encoded<'_>) -> Option<Json> {
        let (_, schema) = self.lookup(topic, encoded)?;
        match encoded.indexes {
            [] => schema.decode(encoded.bytes).ok(),
            indexes => schema.decode(&[indexes, encoded.bytes].concat()).ok(),
        }
    }

    /// Returns the registered schema of a key or a value.
    pub fn version(&self, topic: &str, encoded: &Encoded<'_>) -> Option<&Version> {
        self.lookup(topic, encoded).map(|(version, _)| &**version)
    }

    /// Encodes an edited copy of a key or a value. The schema id stays where it was: in the prefix, or in a header.
    ///
    /// # Errors
    /// Fails if `value` does not match the original's schema.
    pub fn encode_like(&self, topic: &str, original: &Encoded<'_>, value: &Json) -> Result<Vec<u8>, String> {
        let (_, schema) = self.lookup(topic, original).ok_or("the schema of the original record is unknown")?;
        let payload = schema.encode_like(value, &[original.indexes, original.bytes].concat())?;
        Ok([original.prefix, payload.strip_prefix(original.indexes).unwrap_or(&payload)].concat())
    }

    fn lookup(&self, topic: &str, encoded: &Encoded<'_>) -> Option<&Known> {
        self.known.get(topic)?.get(&encoded.schema)?.as_ref()
    }
}
