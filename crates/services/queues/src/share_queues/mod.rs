//! Manages the queue of a share group: the group, its settings and its topics. Any broker can do that. It asks the group's
//! coordinator and the partitions' leaders for their parts.
//!
//! | module | job |
//! |---|---|
//! | `create`, `alter`, `delete` | one operation each |
//! | `counts` | counts and purges the waiting records |
//! | `steps` | the ACL checks, topics and settings that these share |
//! | `group` | changes the group at its coordinator |
//! | `lock` | lets one client at a time create or delete a queue |
//! | `error` | the reason why a change has failed |

mod alter;
pub(crate) mod counts;
mod create;
mod delete;
pub(crate) mod error;
pub(crate) mod group;
pub(crate) mod lock;
mod steps;

use std::ops::Range;
use std::time::Duration;

use controller::Rejection;
use model::{ErrorCode, PartitionId};
use tokio::time::{sleep, timeout};

use crate::service::Queues;

/// The maximum wait for the leaders of partitions, or for a lock. By default, clients give up on a request after 30 seconds.
const LEADER_TIMEOUT: Duration = Duration::from_secs(20);

/// The pause between attempts to reach a leader or a coordinator.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

impl Queues {
    /// Asks about all partitions of a topic. Returns the answers, and true if there is one for each partition.
    async fn ask_leaders<T, F>(&self, topic: &str, ask: impl Fn(Vec<PartitionId>) -> F) -> (Vec<T>, bool)
    where
        F: Future<Output = Vec<T>>,
    {
        let partitions: Vec<PartitionId> = self.image().topic(topic).into_iter().flat_map(|it| it.ids()).collect();
        let count = partitions.len();
        let answers = ask(partitions).await;
        let is_complete = answers.len() == count;
        (answers, is_complete)
    }

    /// Returns the offsets of each partition of a topic.
    pub(crate) async fn log_bounds(&self, topic: &str) -> Result<Vec<(PartitionId, Range<i64>)>, Rejection> {
        self.ask_all_leaders(topic, |ids| async move { self.partitions.log_bounds(&ids).await }).await
    }

    /// Repeats [`Self::ask_leaders`] until all of them have answered.
    async fn ask_all_leaders<T, F>(&self, topic: &str, ask: impl Fn(Vec<PartitionId>) -> F) -> Result<Vec<T>, Rejection>
    where
        F: Future<Output = Vec<T>>,
    {
        let attempts = async {
            loop {
                match self.ask_leaders(topic, &ask).await {
                    (answers, true) => return answers,
                    (_, false) => sleep(RETRY_BACKOFF).await,
                }
            }
        };
        timeout(LEADER_TIMEOUT, attempts).await.map_err(|_| {
            let reason = format!("a partition of {topic} has no leader; see `tidelog cluster status`");
            Rejection::new(ErrorCode::LeaderNotAvailable, reason)
        })
    }
}
