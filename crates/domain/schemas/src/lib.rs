//! The core of a schema registry, without networking: Avro, JSON Schema and Protobuf schemas, their compatibility
//! rules, and the records of the `_schemas` topic, where Confluent's registry also stores its schemas.
//!
//! Nothing here reads a clock, a file or a socket. The state is a [`Registry`], which applies the topic's records in
//! order. A write operation does not modify that state: it validates the request and returns either the records to
//! write or an error.
//!
//! ```
//! use schemas::{NewSchema, Registry};
//!
//! let mut registry = Registry::default();
//! let new = NewSchema { schema: r#"{"type": "string"}"#.to_owned(), ..NewSchema::default() };
//! let change = registry.register("greetings-value", &new, false).unwrap();
//! assert_eq!((change.answer.id, change.answer.version), (1, 1));
//! for record in change.records {
//!     registry.apply(record.key.as_bytes(), record.value.as_deref().map(str::as_bytes)).unwrap();
//! }
//! assert_eq!(registry.by_id(1, "").unwrap().schema, "\"string\"");
//! ```
//!
//! | module | job |
//! |---|---|
//! | `schema` | a schema of any format: parsing, compatibility checks, encoding and decoding values |
//! | `avro`, `json_schema`, `protobuf` | the formats |
//! | `sample` | a sample value of a schema |
//! | `identity` | recognizing a stored schema by the text that its producer sends |
//! | `difference` | the reasons why one schema can't read the data of another |
//! | `registry` | the state, queries, and changes |
//! | `record` | the records of the topic |
//! | `subject`, `payload`, `rejection` | subject names, the schema id prefix in records, errors |
//! | `json` | JSON that preserves field order and the digits of numbers |
//! | `numeric`, `mismatch` | exact conversions of numbers, and errors in values |

mod avro;
mod difference;
mod identity;
mod json;
mod json_schema;
mod mismatch;
mod numeric;
pub mod payload;
mod protobuf;
mod record;
mod registry;
mod rejection;
mod sample;
mod schema;
pub mod subject;

pub use difference::Difference;
pub use json::{Json, Number};
pub use numeric::{Float, parse_float};
pub use record::{REPLICAS, Record, TOPIC};
pub use registry::{Change, Level, Mode, NewSchema, Registered, Registry, Selector, Shown, Verdict, Version};
pub use rejection::Rejection;
pub use schema::{Format, Reference, Schema};
