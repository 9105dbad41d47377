//! Types that every other crate shares: ids, names, error codes, and the seams. A seam is a trait that abstracts the
//! environment (clock, threads, randomness), so that a simulation can replace it.
//!
//! Only the implementations of the seams do I/O or hold state.
//!
//! ```
//! use model::{ErrorCode, TopicName};
//! assert!(TopicName::parse("orders").is_ok());
//! assert!(TopicName::parse("no spaces").is_err());
//! assert_eq!(ErrorCode::from_code(3).name(), "UNKNOWN_TOPIC_OR_PARTITION");
//! ```
//!
//! | module | job |
//! |---|---|
//! | `ids`, `topic`, `epoch` | ids, topic names and leader epochs |
//! | `host_port` | network addresses |
//! | `error_code` | Kafka's error codes |
//! | `majority` | counts the majority of a group |
//! | `verdict` | the outcome for a queue's message |
//! | [`varint`] | variable-length integers |
//! | [`limits`] | limits that several crates share |
//! | `seams`, `network` | clock, randomness, threads and connections as traits |
//! | `process` | several simulated processes in one thread |
//! | `cadence`, `lateness` | common times for a broker's periodic work; the delay of its timers on a busy machine |
//! | `mailbox` | requests to a task that may end at any time |
//! | `lock` | locks that can't fail, and a record of their uses for tests |
//! | `histogram` | histograms of durations, for metrics |

mod cadence;
mod epoch;
mod error_code;
mod histogram;
mod host_port;
mod ids;
mod lateness;
pub mod limits;
mod lock;
mod mailbox;
mod majority;
mod network;
mod process;
mod seams;
mod topic;
pub mod varint;
mod verdict;

pub use cadence::Cadence;
pub use epoch::leader_epoch;
pub use error_code::ErrorCode;
pub use histogram::{BUCKETS, Histogram, Times, bucket_limit};
pub use host_port::{DEFAULT_PORT, HostPort, InvalidAddress};
pub use ids::{BrokerId, PartitionId, RaftGroupId, TopicId};
pub use lateness::TimerDelay;
pub use lock::{LockUse, Mutex, RwLock, record_locks};
pub use mailbox::ask;
pub use majority::has_majority;
pub use network::{Dialer, Stream};
pub use process::{Process, Task, spawn, spawn_in, spawn_on};
pub use seams::{BoxFuture, Clock, Executor, Inline, Random, SystemClock, SystemRandom, Threads};
pub use topic::{InvalidTopicName, MAX_TOPIC_NAME_LENGTH, TopicName};
pub use verdict::Verdict;
