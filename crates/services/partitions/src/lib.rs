//! Appends records to partitions and reads them, for every protocol.
//!
//! This crate enforces the rules itself. A batch reaches a shard only as an [`Admitted`], which proves the ACL, the
//! leader's lease, the backup's fence, the disk space and the topic's settings. A read needs a [`Reader`], which has the
//! client's identity.
//!
//! | module | job |
//! |---|---|
//! | `service` | the state that all modules share |
//! | `append` | checks batches, proposes them, and waits until they are durable |
//! | `read` | reads records, and waits for new ones |
//! | `bounds` | asks leaders for start and end offsets |
//! | `delete_records` | raises log start offsets |
//! | `lost_records` | gives up records that are corrupt on all replicas |
//! | `tiers` | asks which segments of other replicas are in the bucket |
//! | `traffic` | counts the records that clients write and read |

mod append;
mod bounds;
mod delete_records;
mod lost_records;
mod read;
mod service;
mod tiers;
mod traffic;

pub use append::admission::{Admitted, TopicRef, Writable, Write, WriteTurn};
pub use append::backpressure::{wait_for_disk, write_back};
pub use append::deadline::Deadline;
pub use append::own_records::AppendRequest;
pub use append::pipeline::TransactionOptions;
pub use append::rejected::Rejected;
pub use append::schemas::FindUnknown;
pub use bounds::LogBounds;
pub use read::beyond_copy::BeyondCopy;
pub use read::failed_reads::{FailedReads, log_error_code};
pub use read::nearby::Nearness;
pub use read::once::{Reader, check_epoch};
pub use read::part::{Fetched, Key, PartitionRead, Read};
pub use read::remote::{RemoteReads, RemoteRequest};
pub use read::turns::{Turns, WaitedFor, WorkerKey};
pub use read::wait::read_once;
pub use service::Partitions;
pub use shard::{ActiveProducer, Appended, Partition};
pub use tiers::{DescribeTiers, TieredReplica};
pub use traffic::{TopicTraffic, Traffic};
