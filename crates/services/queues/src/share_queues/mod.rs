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

use std::time::Duration;

use controller::Rejection;
use model::ErrorCode;
use tokio::time::{sleep, timeout};

/// The maximum wait for the leaders of partitions, or for a lock. By default, clients give up on a request after 30 seconds.
const LEADER_TIMEOUT: Duration = Duration::from_secs(20);

/// The pause between attempts to reach a leader or a coordinator.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// Repeats a request to the leaders of a topic until it returns true, which says that all of them have answered.
async fn ask_all_leaders<T, F: Future<Output = (T, bool)>>(topic: &str, ask: impl Fn() -> F) -> Result<T, Rejection> {
    let attempts = async {
        loop {
            match ask().await {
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
