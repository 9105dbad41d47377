//! Administrative operations, shared by the command line and the console. All of them send Kafka requests through a
//! [`client::Client`], so they run with the permissions of the client's user.
//!
//! | module | job |
//! |---|---|
//! | `amqp` | AMQP's queues, exchanges, bindings, connections and consumers |
//! | `health` | the state of a cluster, and its problems with their fixes |
//! | `json` | reading and writing records as JSON |
//! | `plain` | values of settings with units |
//! | `progress` | a group's committed offsets, lag and partition assignment |
//! | `queue` | queues of every kind: their status, workers and dead letters, and the operations on them |
//! | `registry` | the schemas of a cluster, and values that were written with them |
//! | `reset` | moving the committed offsets of a group |
//! | `rollback` | writing the new records of a promoted topic back to the source of its mirror |
//! | `sqs` | the actions of SQS, over the Kafka port |
//! | `user` | creating a user with its ACLs, and the settings for its clients |
//! | `target`, `time`, `size` | parsers for offsets, times, durations and sizes |

mod amqp;
mod health;
mod json;
mod plain;
mod progress;
mod queue;
mod registry;
mod reset;
mod rollback;
mod size;
pub mod sqs;
mod target;
mod time;
mod user;

pub use amqp::{
    AmqpQueue, Listing, amqp_url, delete_object, describe_import, import_definitions, list_objects, manage,
    parse_policy_setting,
};
pub use config::{ATTEMPTS_SETTING, DEAD_LETTERS_SETTING, own_topic_name, parse_duration};
pub use health::{ClusterState, Problem, UnderReplicated};
pub use json::{InputRecord, JsonFields, JsonObject, JsonValues, MessageJson, RecordJson};
pub use plain::plain_value;
pub use progress::{PartitionProgress, group_positions, group_progress};
pub use queue::{
    ConnectedWorkers, DeadLetter, MessageCounts, PendingDeadLetters, Queue, QueueStatus, Redriven, Worker,
    create_queue, dead_letter_topic, dead_letters_left, drop_dead_letters, missing_source, parse_dead_letter,
    queue_of_dead_letter, redrive_one, source_topic, sources_of_queues, take_dead_letter,
};
pub use registry::{Decoder, Encoded, Encoder, SchemaError, SchemaUse, Schemas, format_of_file};
pub use reset::{Reset, ResetOffset, move_group, reset_offsets, rewind_groups};
pub use rollback::{Rollback, RollbackError, RolledBack, share_groups_of};
pub use size::print_size;
pub use target::{Target, TypedTime, check_offset, parse_target, parse_target_in};
pub use time::{parse_moment, print_moment};
pub use user::{
    ClientKind, ClientSettings, NewUser, acls_of, bootstrap_for_clients, filter_of, find_user, principal,
    random_password, remove_user, rule_of, rules_of,
};
