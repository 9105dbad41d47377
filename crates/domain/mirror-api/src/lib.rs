//! The data types of mirrors, which the controller, the brokers and the tools share. The crate `mirror` does the work.
//!
//! All types are stored or sent with their field names. Never rename a field, and give each new field a default.
//!
//! | module | job |
//! |---|---|
//! | `definition` | a mirror and its topics, as the cluster image stores them |
//! | `facts`, `planner`, `plan` | the state of both sides; the decision of a promotion, a rollback or a resync; its result |
//! | `requests` | the requests of tools, and their responses |
//! | `selection` | the topics and groups that a mirror copies |
//! | `status` | the progress of a mirror |
//! | `unmatched` | the records that only one side has |

mod definition;
mod facts;
mod plan;
mod planner;
mod requests;
mod selection;
mod status;
mod unmatched;

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use definition::{
    Definition, MirrorOptions, MirroredTopic, Secret, Source, SourceLogin, SourceTls, Stop, TokenService, TopicState,
    check_cluster_id, is_same_topic,
};
pub use facts::{Facts, History, Logs, Positions, Promoted, Replay, TopicFact};
pub use plan::{Flag, Risk, Step, TopicPlan};
pub use planner::plan;
pub use requests::{
    Comparison, GroupCommit, MAX_COMPARED, Plan, PlannedTopic, Promote, Promotion, Request, Response, Resync,
};
pub use selection::{SCHEMAS, Selection, choose_topics, match_topics};
pub use status::{PartitionStatus, Progress, Status, TopicStatus};
pub use unmatched::UnmatchedKeys;

/// The client id with which mirrors connect to their sources.
pub const CLIENT_ID: &str = "tidelog-mirror";

/// Encodes a message as MessagePack.
pub fn encode(message: &impl Serialize) -> Vec<u8> {
    rmp_serde::to_vec_named(message).expect("writing to memory cannot fail")
}

/// Decodes a message.
///
/// # Errors
/// The message is malformed, or from a newer version. The error does not quote it, since it may contain a password.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    let malformed = "a message about mirrors can't be read; use the same version for all brokers and tools";
    rmp_serde::from_slice(bytes).map_err(|_| malformed.to_owned())
}
