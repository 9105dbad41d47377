//! Queues for clients that do not support share groups. A *queue* is a topic that a plain consumer group reads, and
//! that delivers the records of another topic, the *source*. The partitions of a queue are called *lanes*. A lane gets
//! the next available record from any partition of the source.
//!
//! ```text
//!   orders, 3 partitions ──▶ share group "work" ──▶ work, 20 lanes ──▶ consumer group of 20 workers
//!                            who has which record     lane offset → record
//! ```
//!
//! A queue stores no copy of the records. Each lane is a member of a share group that has the queue's name. The lane's
//! log stores a reference to each delivered record, so that a lane offset always means the same record. Committing a
//! lane offset acknowledges the records before it.
//!
//! | module | job |
//! |---|---|
//! | `lane`, `deliver`, `commit` | one partition of a queue; delivering and acknowledging its records |
//! | `deliveries` | reads from a lane's log which records it has delivered |
//! | `departures` | releases the records of a worker that has gone |
//! | `fetch` | answers fetch requests for lanes |
//! | `prefetch` | limits the records that one consumer holds across all its lanes |
//! | `source` | asks the leaders of the source topic to acquire, acknowledge or release records |
//! | `take` | acquires and decodes records at a leader of the source topic |
//! | `reference` | the records in a lane's log |

pub(crate) mod commit;
pub(crate) mod deliver;
pub(crate) mod deliveries;
pub(crate) mod departures;
pub(crate) mod fetch;
pub(crate) mod lane;
pub(crate) mod prefetch;
pub(crate) mod reference;
pub(crate) mod source;
pub(crate) mod take;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use arc_swap::ArcSwap;
use controller::ClusterImage;
use lane::Lane;
use model::{Mutex, PartitionId};
use node::is_queue;
use tokio::sync::Notify;

/// The lanes that this broker leads.
#[derive(Default)]
pub struct Lanes {
    led: Mutex<BTreeMap<PartitionId, Arc<Lane>>>,
    /// Caches the result of `exist`: the version of the cluster image, and whether that image has any queue.
    exist: ArcSwap<(u64, bool)>,
    /// A request counter, used to rotate the source partition that a lane reads first.
    turns: AtomicUsize,
    /// Notified when a lane has delivered its first records to a connection.
    new_holder: Notify,
}

impl Lanes {
    fn next_turn(&self) -> usize {
        self.turns.fetch_add(1, Ordering::Relaxed)
    }

    /// Forgets the lanes of deleted queues.
    pub(crate) fn forget_deleted(&self, image: &ClusterImage) {
        self.led.lock().retain(|id, _| image.topic_by_id(id.topic).is_some());
    }

    pub(crate) fn lane_count(&self) -> usize {
        self.led.lock().len()
    }

    /// Returns true if the cluster has any queue. The result is cached until the cluster image changes.
    pub fn exist(&self, image: &ClusterImage) -> bool {
        let known = self.exist.load();
        if known.0 == image.version() {
            return known.1;
        }
        let exist = image.topics().any(|topic| is_queue(topic));
        self.exist.store(Arc::new((image.version(), exist)));
        exist
    }
}
