//! The background tasks that have panicked. Nothing restarts them, so the status must not look healthy.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use model::Mutex;
use node::Problem;

/// The names of the tasks that have panicked.
#[derive(Clone, Default)]
pub struct Crashes(Arc<Mutex<Vec<&'static str>>>);

impl Crashes {
    /// Runs a task, and records it if it panics.
    pub async fn watch(self, name: &'static str, task: BoxFuture<'static, ()>) {
        if AssertUnwindSafe(task).catch_unwind().await.is_err() {
            tracing::error!(task = name, "a background task has crashed; restart the broker");
            self.0.lock().push(name);
        }
    }

    pub(crate) fn problem(&self) -> Option<Problem> {
        let names = self.0.lock().join(", ");
        let hint = "restart the broker, and report the panic in its log as a bug";
        (!names.is_empty()).then(|| Problem::limited(format!("background tasks have crashed: {names}"), hint))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_that_panics_is_a_problem_and_one_that_ends_is_not() {
        let crashes = Crashes::default();
        crashes.clone().watch("retention", async {}.boxed()).await;
        assert!(crashes.problem().is_none());
        crashes.clone().watch("backup", async { panic!("on purpose") }.boxed()).await;
        assert!(crashes.problem().unwrap().what.ends_with("crashed: backup"));
    }
}
