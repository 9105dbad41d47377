//! The background work on a broker's logs, which no request starts.
//!
//! | module | job |
//! |---|---|
//! | `service`, `tasks` | the state and the counters of all tasks; the list of the tasks |
//! | `reconcile` | opens, closes and configures the shards' partitions to match the cluster image |
//! | `checkpoints`, `checkpoint_schedule` | takes checkpoints, so that the journal can free old entries; their timing |
//! | `write_behind` | writes the newest records to their segments |
//! | `retention` | advances log start offsets past old records |
//! | `queue_history` | deletes the acknowledged messages of queues when a disk runs low |
//! | `shard_clocks` | keeps a shard's clock running after it was set ahead |
//! | `compaction`, `compactions` | compacts logs; tracks running and failed compactions |
//! | `tiering`, `upload` | moves old segments to the bucket; one upload |
//! | `bucket_check` | checks the backup and the tiered segments, and uploads again what is lost |
//! | `bucket_state`, `bucket_problems` | the state of `tiering` and `bucket_check`; their problems |
//! | `lost_segments` | replaces tiered segments whose loss was accepted |
//! | `orphans` | after a restore, finds tiered segments that the restored state does not know |
//! | `scrub`, `scrub_progress` | periodically reads the whole disk, and repairs corruption; its saved progress |
//! | `disk_space`, `forecast` | measures the free space on the disk; predicts when it is used up |
//! | `missing_files` | reports removed partition directories, and repairs short segments |
//! | `unreadable_files` | looks for files that the broker may not read |

mod bucket_check;
mod bucket_problems;
mod bucket_state;
mod checkpoint_schedule;
mod checkpoints;
mod compaction;
mod compactions;
mod disk_space;
mod forecast;
mod lost_segments;
mod missing_files;
mod orphans;
mod queue_history;
mod reconcile;
mod retention;
mod scrub;
mod scrub_progress;
mod service;
mod shard_clocks;
mod tasks;
mod tiering;
mod unreadable_files;
mod upload;
mod write_behind;

pub use bucket_problems::{BucketDescription, bucket_differences};
pub use forecast::DiskUsage;
pub use orphans::{KnownObjects, ListKnownObjects};
pub use queue_history::DeleteHistory;
pub use service::Maintenance;
