//! Queues: each message goes to one consumer at a time, which acknowledges it.
//!
//! A front end uses a [`QueueClient`], or a [`ShareMember`] for the protocol of Kafka's share groups. Both check the ACLs
//! and the backup themselves.
//!
//! Two engines do the work. *Share groups* lock the records of a topic for members that fetch them. *Push queues* send
//! messages to their consumers, as AMQP needs. Their state machines are in the crates `share` and `push-queue`.
//!
//! | module | job |
//! |---|---|
//! | `service` | the state that all modules share |
//! | `client` | the interface for front ends |
//! | `calls` | answers the requests of other brokers |
//! | `shares` | share groups, at the leaders of their partitions |
//! | `share_queues` | creates, alters, purges and deletes the queues of share groups |
//! | `group_lock` | lets one connection at a time redrive the dead letters of a share group |
//! | `lanes` | lets plain consumer groups read a share group |
//! | `push` | runs the push queues |
//! | `topics` | the topics of queues, and the queues that use a topic |
//! | `lost_offsets` | the progress after an accepted loss of records |
//! | `retention` | the records that queues still need |
//! | `group_offsets` | commits and deletes the offsets of consumer groups |
//! | `deleted_topics` | removes what groups have stored about deleted topics |

mod calls;
mod client;
mod deleted_topics;
mod group_lock;
mod group_offsets;
mod lanes;
mod lost_offsets;
mod push;
mod retention;
mod service;
mod share_queues;
mod shares;
mod topics;

pub use client::buffers::{BufferLimits, Buffers, FREE_INPUT_BYTES, Reading};
pub use client::error::ClientError;
pub use client::exchanges::Bindable;
pub use client::leases::Poll;
pub use client::lists::Popped;
pub use client::queues::{DeleteIf, Queue, QueueCounts};
pub use client::quotas::Traffic;
pub use client::receive::Readable;
pub use client::send::Routed;
pub use client::{Notices, QueueClient};
pub use deleted_topics::forget_deleted_topics;
pub use group_lock::GroupLock;
pub use group_offsets::{CommitErrors, DeletedOffsets};
pub use lanes::Lanes;
pub use lanes::departures::watch_workers;
pub use lanes::fetch::LaneConsumer;
pub use lanes::reference::ClientTag;
pub use push::routes::RouteProblem;
pub use push::supervisor::supervise_queues;
pub use push::{PushQueues, Unavailable};
pub use retention::Finished;
pub use service::Queues;
pub use share_queues::error::ShareQueueError;
pub use shares::Shares;
pub use shares::acknowledge::{Acknowledgements, acknowledged};
pub use shares::acquire::Taken;
pub use shares::deletion::NotDeleted;
pub use shares::describe::{Counts, Described, DescribedLock};
pub use shares::fetch::ShareFetch;
pub use shares::member::{NextStep, ShareMember, ShareResults};
pub use shares::offsets::StartOffset;
pub use shares::sessions::{FINAL_EPOCH, INITIAL_EPOCH};
pub use shares::settings::{DeadLetters, ShareSettings};
pub use shares::workers::{SessionConsumer, Worker};
pub use topics::readers_of;
