//! Mirrors: copies of topics from another Kafka-compatible cluster, batch for batch and with the same offsets.
//!
//! The leader of each partition fetches from the source as a consumer, and proposes the batches to its shard. The log end
//! offset is the only progress, so a failover needs no other state. The controller's leader copies the metadata. No broker
//! ever writes to the source. `docs/architecture/decisions/0031-mirrors-keep-offsets.md` has the reasons.
//!
//! | module | job |
//! |---|---|
//! | `service`, `local_commits` | the state of all mirrors; the offsets that groups have committed here |
//! | `supervisor`, `link` | starts the tasks of each mirror; their shared state |
//! | `source` | the client of the source |
//! | `sides`, `comparison`, `history` | a partition and its source; compares their records; compares only the last ones |
//! | `copy` | copies records |
//! | `sync` | copies topics, settings, committed offsets and ACLs |
//! | `readers` | checks that nothing reads a topic whose records are about to be replaced |
//! | `report` | the progress of this broker's partitions |
//! | `requests`, `calls` | answers the requests of tools; the calls between brokers |

mod calls;
mod comparison;
mod copy;
mod history;
mod link;
mod local_commits;
mod readers;
mod report;
mod requests;
mod service;
mod sides;
mod source;
mod supervisor;
mod sync;

pub use calls::answer_call;
pub use report::{MirrorMetrics, TopicMetrics};
pub use requests::answer;
pub use service::MirrorService;
pub use source::{explain, login_options, source_client, source_login, source_of_file};
pub use supervisor::run;
pub use sync::{COPIED_SETTINGS, awaited_offsets, refresh_group};

/// Keeps the first `max` lines, and replaces the others with their number.
fn shortened(mut lines: Vec<String>, max: usize) -> Vec<String> {
    if lines.len() > max + 1 {
        let more = lines.split_off(max).len();
        lines.push(format!("and {more} more"));
    }
    lines
}
