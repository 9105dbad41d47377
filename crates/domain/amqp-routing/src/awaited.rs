//! The names of share groups' queues that were deleted. Such a queue must be deleted and created again to change its topic, and
//! no dead letter may be lost in between.
//!
//! These rules run in the controller's state machine, so they can't change between versions.

use std::collections::BTreeSet;

use crate::definitions::{Definition, Key, Name};
use crate::topology::Topology;

/// With this many names, a new one displaces those that are unused. The limits of queues and policies bound the others.
pub(crate) const MAX_AWAITED: usize = 1000;

impl Topology {
    /// Returns true if the dead letters for this name wait while no queue has it.
    pub fn is_awaited(&self, name: &Name) -> bool {
        self.awaited.contains(name)
    }

    /// Returns true if any name [is awaited](Self::is_awaited).
    pub fn has_awaited(&self) -> bool {
        !self.awaited.is_empty()
    }

    /// Returns the names that are no longer awaited once a new definition exists.
    pub(crate) fn awaited_displaced_by(&self, new: &Definition) -> Vec<Key> {
        match new {
            Definition::Queue(queue) => vec![Key::Awaited(queue.name.clone())],
            Definition::Awaited(_) if self.awaited.len() >= MAX_AWAITED => self.unused_awaited(),
            _ => Vec::new(),
        }
    }

    /// Returns the awaited names that are not the dead-letter routing key of any queue or policy.
    pub(crate) fn unused_awaited(&self) -> Vec<Key> {
        let of_queues = self.queues().filter_map(|queue| Some(queue.name.sibling(queue.dead_letter_key.clone()?)));
        let of_policies =
            self.policies.iter().filter_map(|(name, policy)| Some(name.sibling(policy.dead_letter_key()?)));
        let used: BTreeSet<Name> = of_queues.chain(of_policies).collect();
        self.awaited.iter().filter(|name| !used.contains(name)).cloned().map(Key::Awaited).collect()
    }
}
