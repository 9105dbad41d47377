//! Queues: each message goes to one consumer at a time, which acknowledges it.
//!
//! Two engines do the work. *Share groups* lock the records of a topic for members that fetch them. *Push queues* send
//! messages to their consumers, as AMQP needs. Their state machines are in the crates `share` and `push-queue`.
//!
//! | module | job |
//! |---|---|
//! | `service` | the state that all modules share |
//! | `calls` | answers the requests of other brokers |
//! | `shares` | share groups, at the leaders of their partitions |
//! | `lanes` | lets plain consumer groups read a share group |
//! | `push` | runs the push queues, and changes their definitions |
//! | `deleted_topics` | removes what groups have stored about deleted topics |

mod calls;
mod deleted_topics;
mod lanes;
mod push;
mod service;
mod shares;

pub use deleted_topics::forget_deleted_topics;
pub use lanes::Lanes;
pub use lanes::fetch::LaneConsumer;
pub use lanes::reference::ClientTag;
pub use lanes::viewers::Viewer;
pub use push::definitions::DefinitionError;
pub use push::lease::LeaseEpoch;
pub use push::meter::Meter;
pub use push::relay_id;
pub use push::supervisor::supervise_queues;
pub use push::{PushQueues, RouteDeadLetter, Unavailable};
pub use service::Queues;
pub use shares::Shares;
pub use shares::acknowledge::{Acknowledgements, acknowledged};
pub use shares::acquire::Taken;
pub use shares::dead_letters::check_topic;
pub use shares::deletion::Deletion;
pub use shares::describe::{Counts, Described, DescribedLock};
pub use shares::fetch::ShareFetch;
pub use shares::sessions::{FINAL_EPOCH, INITIAL_EPOCH, Member};
pub use shares::settings::{DeadLetters, ShareSettings};
pub use shares::workers::Worker;
