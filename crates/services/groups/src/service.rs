//! The group coordinators that run on this broker.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

use coordinator::{DescribedConsumerGroup, DescribedGroup, ListFilter, ListedGroup, Reply, Request};
use model::{ErrorCode, Mutex, PartitionId};
use node::{LogLimit, Node};
use tokio::sync::{mpsc, oneshot};

use crate::deletions::Topics;
use crate::memberships::Present;
use crate::state_machine::StateMachine;

/// The coordinators that run on this broker.
pub struct Groups {
    node: Arc<Node>,
    pub(crate) actors: Mutex<BTreeMap<PartitionId, Coordinator>>,
    pub(crate) present: Present,
    /// The limit for warnings about groups with a queue's name. A rejected consumer tries again many times per second.
    pub(crate) warnings: LogLimit,
}

impl Groups {
    /// Creates the service. [`follow_leadership`](crate::follow_leadership) starts the coordinators.
    pub fn new(node: Arc<Node>) -> Arc<Self> {
        Arc::new(Groups { node, actors: Mutex::default(), present: Present::default(), warnings: LogLimit::default() })
    }

    /// Returns the numbers of objects in memory, to find leaks.
    pub fn object_counts(&self) -> [(&'static str, usize); 2] {
        let actors = self.actors.lock();
        let deleted = actors.values().map(|coordinator| coordinator.state.deletions.count()).sum();
        [("group coordinators", actors.len()), ("deleted topics", deleted)]
    }
}

/// The running coordinator of one partition.
#[derive(Clone)]
pub(crate) struct Coordinator {
    pub(crate) inbox: mpsc::Sender<Command>,
    pub(crate) state: Arc<StateMachine>,
}

/// A request to a coordinator.
pub(crate) enum Command {
    Request(Request, oneshot::Sender<Reply>),
    Describe(String, oneshot::Sender<Option<DescribedGroup>>),
    DescribeConsumer(String, oneshot::Sender<Option<DescribedConsumerGroup>>),
    List(ListFilter, oneshot::Sender<Vec<ListedGroup>>),
}

impl Groups {
    /// Tells all coordinators here of deleted topics, so that they remove the committed offsets.
    pub fn forget_topics(&self, deleted: &Topics) {
        self.each(|state| state.deletions.add(deleted));
    }

    /// Calls `look` for each coordinator that runs on this broker, or has ended recently.
    pub(crate) fn each(&self, mut look: impl FnMut(&StateMachine)) {
        let actors = self.actors.lock();
        actors.values().for_each(|coordinator| look(&coordinator.state));
    }
}

impl Coordinator {
    pub(crate) async fn ask<T>(&self, ask: impl FnOnce(oneshot::Sender<T>) -> Command) -> Result<T, ErrorCode> {
        model::ask(&self.inbox, ask).await.ok_or(ErrorCode::NotCoordinator)
    }
}

impl Deref for Groups {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
