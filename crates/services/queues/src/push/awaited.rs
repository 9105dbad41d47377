//! The clients that wait for queues that don't exist yet. Those with the same name stand in a line, so the oldest is served
//! first, and only it watches the cluster image.

use std::collections::BTreeMap;
use std::sync::Arc;

use amqp_routing::Name;
use controller::ClusterImage;
use model::Mutex;
use tokio::sync::{Mutex as FairMutex, OwnedMutexGuard};

use crate::service::Queues;

/// The line for each name, with the number of its clients.
pub(super) type Awaited = Mutex<BTreeMap<Name, (Arc<FairMutex<()>>, usize)>>;

/// A client's place in a line. The next client continues when it is dropped.
pub(crate) struct Waiter<'a> {
    lines: &'a Awaited,
    name: &'a Name,
    turn: Option<OwnedMutexGuard<()>>,
}

impl Queues {
    /// Returns when a push queue has existed or could be created, and all earlier clients have dropped their results.
    pub(crate) async fn wait_for_queue<'a>(
        &'a self,
        name: &'a Name,
        can_create: impl Fn(&ClusterImage) -> bool,
    ) -> Waiter<'a> {
        let (mut waiter, line) = Waiter::join(&self.push.awaited, name);
        waiter.turn = Some(line.lock_owned().await);
        if self
            .controller
            .watch()
            .wait_for(|image| image.topology().queue(name).is_some() || can_create(image))
            .await
            .is_err()
        {
            return std::future::pending().await; // the broker stops
        }
        waiter
    }
}

impl<'a> Waiter<'a> {
    fn join(lines: &'a Awaited, name: &'a Name) -> (Self, Arc<FairMutex<()>>) {
        let mut all = lines.lock();
        let (line, clients) = all.entry(name.clone()).or_default();
        *clients += 1;
        (Waiter { lines, name, turn: None }, line.clone())
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let mut all = self.lines.lock();
        match all.get_mut(self.name) {
            Some((_, clients @ 2..)) => *clients -= 1,
            _ => drop(all.remove(self.name)),
        }
    }
}
