//! The move tasks of a queue. They are stored among its attributes, so that any broker can list and cancel them.

use serde::{Deserialize, Serialize};

use super::Queue;
use crate::context::Context;
use crate::error::Result;

const ATTRIBUTE: &str = "aws.move-tasks";

/// The number of tasks that a queue remembers.
pub(super) const MAX_TASKS: usize = 10;

/// A task that has not reported for this long has ended with its broker.
const SILENT_MS: i64 = 60_000;
const SILENT_REASON: &str = "The task has lost its broker or its permissions, and may have moved more messages than it has \
                             reported. No message is lost: start another task for the rest.";

/// A move task. The names of the fields are stored.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Task {
    pub(super) handle: String,
    pub(super) status: Status,
    pub(super) destination: Option<String>,
    pub(super) rate: Option<i64>,
    pub(super) moved: u64,
    pub(super) to_move: u64,
    pub(super) failure: Option<String>,
    pub(super) started_ms: i64,
    pub(super) reported_ms: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum Status {
    Running,
    Cancelling,
    Cancelled,
    Completed,
    Failed,
}

impl Task {
    pub(super) fn is_active(&self) -> bool {
        matches!(self.status, Status::Running | Status::Cancelling)
    }

    pub(super) fn fail(&mut self, reason: String) {
        self.status = Status::Failed;
        self.failure = Some(reason);
    }
}

impl Queue {
    /// Returns the tasks, the newest first.
    pub(super) fn tasks(&self, context: &Context) -> Vec<Task> {
        let stored = self.attributes.get(ATTRIBUTE).and_then(|text| serde_json::from_str(text).ok());
        let mut tasks: Vec<Task> = stored.unwrap_or_default();
        let now_ms = context.queues.now_ms();
        for task in tasks.iter_mut().filter(|task| task.is_active() && now_ms - task.reported_ms > SILENT_MS) {
            task.fail(SILENT_REASON.to_owned());
        }
        tasks
    }

    /// Returns the task with a handle, unless it has ended.
    pub(super) fn active_task(&self, context: &Context, handle: &str) -> Option<Task> {
        self.tasks(context).into_iter().find(|task| task.handle == handle && task.is_active())
    }

    /// Adds or replaces the newest task.
    pub(super) async fn save_task(&self, context: &Context, task: &Task) -> Result<()> {
        let others = self.tasks(context).into_iter().filter(|other| other.handle != task.handle);
        let tasks: Vec<Task> = [task.clone()].into_iter().chain(others).take(MAX_TASKS).collect();
        let text = serde_json::to_string(&tasks).expect("writing to memory cannot fail");
        let save = self.alter(context, |queue| {
            queue.attributes.insert(ATTRIBUTE.to_owned(), text);
            Ok(())
        });
        save.await.map(drop)
    }
}
