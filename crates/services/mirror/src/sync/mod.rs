//! Copies the source's metadata. The controller's leader does it periodically. Every step can be repeated, and two
//! brokers may take it at the same time.
//!
//! | module | job |
//! |---|---|
//! | `survey` | finds the source's topics that a mirror copies |
//! | `topics`, `settings` | creates topics, adds partitions, raises leader epochs, and copies settings |
//! | `reversal` | turns originals into copies, after a switch between two Tidelog clusters |
//! | `commits` | copies the committed offsets of groups |
//! | `groups_ahead` | the groups that have committed other offsets here than at the source |
//! | `acls` | copies ACLs |

mod acls;
mod commits;
mod groups_ahead;
mod reversal;
mod settings;
mod survey;
mod topics;

use std::time::Duration;

use node::Node;
use tokio::time::sleep;

use crate::link::{Activity, Link};
use crate::report::MAX_LISTED;
use crate::service::MirrorService;
use crate::shortened;

pub(crate) use acls::{check_principals, source_acls};
pub(crate) use commits::{SeenCommits, copy_all_commits, copy_groups, copy_here, read_commits, source_groups};
pub use commits::{awaited_offsets, refresh_group};
pub(crate) use groups_ahead::GroupsAhead;
pub use settings::COPIED_SETTINGS;
pub(crate) use settings::{Defaults, TIMESTAMP_DIFFERENCE};
pub(crate) use survey::{Survey, survey};
pub(crate) use topics::{conflict, copy_topics, replication_factor};

/// The interval for topics, settings and ACLs. It grows with the number of topics, whose settings are all read.
const TOPICS_INTERVAL: Duration = Duration::from_secs(3);
const INTERVAL_PER_TOPIC: Duration = Duration::from_millis(10);

/// The interval for committed offsets.
const COMMITS_INTERVAL: Duration = Duration::from_secs(2);

/// Copies metadata until the task is aborted.
pub(crate) async fn run(service: &MirrorService, link: &Link) {
    let node = service.node();
    let topics = async {
        loop {
            let problems =
                if is_in_charge(node, link) { copy_topics_and_acls(service, link).await } else { Vec::new() };
            link.set_problems(Activity::Topics, shortened(problems, MAX_LISTED));
            let count = node.image().mirrored_topics(&link.definition.name).count();
            sleep(TOPICS_INTERVAL + INTERVAL_PER_TOPIC * u32::try_from(count).unwrap_or(u32::MAX)).await;
        }
    };
    let commits = async {
        loop {
            let has_work = is_in_charge(node, link) && !link.is_source_down();
            let problems = if has_work { copy_all_commits(service, link).await.failures } else { Vec::new() };
            link.set_problems(Activity::Commits, shortened(problems, MAX_LISTED));
            sleep(COMMITS_INTERVAL).await;
        }
    };
    futures::join!(topics, commits);
}

fn is_in_charge(node: &Node, link: &Link) -> bool {
    node.controller.leader() == Some(node.id()) && !link.is_paused(node) && !link.is_finished(node)
}

/// Returns the problems.
pub(crate) async fn copy_topics_and_acls(service: &MirrorService, link: &Link) -> Vec<String> {
    let mut problems: Vec<String> = match copy_topics(service, link).await {
        Ok(survey) => survey.problems.into_iter().map(|(_, problem)| problem).collect(),
        Err(err) => return vec![err],
    };
    if link.definition.options.acls {
        problems.extend(acls::copy_acls(service.node(), link).await.err());
    }
    problems
}
