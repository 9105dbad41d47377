//! Starts and ends the tasks of queues as leaders and definitions change, reacts to lost brokers, and deletes abandoned
//! queues.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use amqp_routing::{Change, Policies, QueueDefinition, Storage};
use controller::SubmitError;
use futures::FutureExt;
use futures::future::{BoxFuture, OptionFuture};
use model::{BrokerId, RaftGroupId};
use push_queue::QueueId;
use tokio::time::sleep;

use crate::push::Input;
use crate::service::Queues;

/// The interval of all checks. It adds to the time of a failover.
const INTERVAL: Duration = Duration::from_millis(100);

/// The state from which the owners of queues follow.
#[derive(Default, PartialEq)]
struct Leadership {
    image_version: u64,
    /// The terms in which this broker leads.
    terms: Vec<(RaftGroupId, u64)>,
    policies: Policies,
}

/// The process of another broker when it was last connected, and whether the broker is gone.
type Presence = (Option<u64>, bool);

/// Runs until the broker stops. It sleeps while nothing uses queues.
pub async fn supervise_queues(service: Arc<Queues>) {
    let push = &service.push;
    let mut images = service.controller.watch();
    let mut scanned = Leadership::default();
    let mut presences = BTreeMap::new();
    let mut epoch = service.renew_lease();
    let mut deletion: Option<BoxFuture<'_, Result<(), SubmitError>>> = None;
    loop {
        images.mark_unchanged();
        service.check_isolation(&mut epoch);
        let has_lost_broker = service.check_presences(&mut presences);
        let leadership = service.leadership_of_queues();
        if push.needs_scan.swap(false, Ordering::Relaxed) || has_lost_broker || leadership != scanned {
            service.scan(leadership.terms != scanned.terms || leadership.policies != scanned.policies);
            scanned = leadership;
            match deletion {
                None => deletion = Some(service.delete_abandoned_queues().boxed()),
                Some(_) => push.needs_scan.store(true, Ordering::Relaxed),
            }
        }
        push.gateway.tick();
        for (queue, receipt) in push.streams.take_unseen_leases(service.env.stable_clock.now_ms()) {
            if let Some(owned) = push.owned.read().get(&queue) {
                owned.mailbox.send(Input::Unseen(receipt)).ok();
            }
        }
        let is_in_use = service.uses_push_queues() || service.watches_cluster();
        push.drops.write(!is_in_use);
        let mut pause = std::pin::pin!(sleep(INTERVAL));
        loop {
            tokio::select! {
                biased;
                () = service.stop.requested() => return,
                Some(result) = OptionFuture::from(deletion.as_mut()) => {
                    deletion = None;
                    push.needs_scan.fetch_or(result.is_err(), Ordering::Relaxed);
                }
                () = &mut pause, if is_in_use => break,
                () = push.wake_supervisor.notified(), if !is_in_use => break,
                changed = images.changed(), if !is_in_use => match changed {
                    Ok(()) => break,
                    Err(_) => return,
                },
            }
        }
    }
}

impl Queues {
    fn leadership_of_queues(&self) -> Leadership {
        let shards = self.shards.load();
        let terms = shards.iter().filter_map(|(id, here)| Some((*id, here.leading_term(self.id())?)));
        let image = self.image();
        Leadership {
            image_version: image.version(),
            terms: terms.collect(),
            policies: image.topology().policies().clone(),
        }
    }

    /// Starts the tasks of the queues that this broker now owns, and wakes all or those that may have to end.
    fn scan(self: &Arc<Self>, wakes_all: bool) {
        let image = self.image();
        for (id, owned) in self.push.owned.read().iter() {
            if wakes_all || !image.topology().queue_by_id(*id).is_some_and(|queue| self.should_own(queue)) {
                owned.mailbox.send(Input::Check).ok();
            }
        }
        image.topology().queues().for_each(|queue| drop(self.owned_queue(queue.id)));
        self.push.gateway.forget_deleted();
    }

    /// Ends the sessions with brokers that are gone or have restarted. Returns true if there was one.
    fn check_presences(&self, presences: &mut BTreeMap<BrokerId, Presence>) -> bool {
        let Some(peers) = self.links.peers() else { return false };
        let states = peers.states().borrow().clone();
        let ids: Vec<BrokerId> = states.keys().chain(presences.keys()).copied().collect();
        let before = std::mem::take(presences);
        let mut has_lost = false;
        for id in ids.into_iter().collect::<std::collections::BTreeSet<BrokerId>>() {
            let (last_process, was_gone) = before.get(&id).copied().unwrap_or_default();
            let process = states.get(&id).and_then(|state| Some(state.identity()?.incarnation));
            let is_gone = self.is_gone(id);
            if (is_gone && !was_gone) || last_process.zip(process).is_some_and(|(last, now)| last != now) {
                self.lose(id);
                has_lost = true;
            }
            if states.contains_key(&id) {
                presences.insert(id, (process.or(last_process).filter(|_| !is_gone), is_gone));
            }
        }
        has_lost
    }

    fn lose(&self, id: BrokerId) {
        self.push.streams.clear(id);
        self.push.gateway.lose_owner(id);
        self.push.owned.read().values().for_each(|owned| drop(owned.mailbox.send(Input::Lose(id))));
    }

    /// Deletes the queues in memory whose process or connection has ended. The controller's leader does it for brokers
    /// that are gone.
    pub(super) async fn delete_abandoned_queues(&self) -> Result<(), SubmitError> {
        let image = self.image();
        let leads = self.controller.leader() == Some(self.id());
        let is_abandoned = |queue: &&Arc<QueueDefinition>| match queue.storage {
            Storage::Memory { broker, process } if broker == self.id() => {
                let is_orphan = queue.exclusive_to.is_some_and(|it| !self.push.connections.borrow().contains(&it));
                process != self.push.process || is_orphan
            }
            Storage::Memory { broker, .. } => leads && self.is_gone(broker),
            Storage::Topic { .. } => false,
        };
        let abandoned: Vec<QueueId> = image.topology().queues().filter(is_abandoned).map(|queue| queue.id).collect();
        if !abandoned.is_empty() {
            self.controller.change_topology(Change::DeleteQueues(abandoned), None).await?.ok();
        }
        Ok(())
    }
}
