//! The terms in which the commands of a cluster image were written.
//!
//! A snapshot replaces a member's image, and the log that it was made from is purged. Only the history then shows that
//! the leader never had some of the member's commands, as after a start from an old snapshot of a volume.

use imbl::OrdMap;
use raft::EntryId;

/// The number of terms that are kept. It is enough for years of restarts.
const MAX_TERMS: usize = 1000;

/// The last command of each recent term. Earlier versions keep no history.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct History(OrdMap<u64, EntryId>);

impl History {
    /// Adds a command.
    pub(crate) fn push(&mut self, command: EntryId) {
        self.0.insert(command.term, command);
        if self.0.len() > MAX_TERMS {
            self.0 = self.0.without_min().1;
        }
    }

    /// Returns the last command of each term, the oldest first.
    pub(crate) fn last_commands(&self) -> impl Iterator<Item = &EntryId> {
        self.0.values()
    }

    /// Returns true if this history is known to lack the last command of `other`.
    pub(crate) fn lacks_end_of(&self, other: &History) -> bool {
        let (Some((first_term, _)), Some((term, end))) = (self.0.get_min(), other.0.get_max()) else { return false };
        term >= first_term && self.0.get(term).is_none_or(|last| last.node != end.node || last.index < end.index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(commands: impl IntoIterator<Item = (u64, i32, u64)>) -> History {
        let mut history = History::default();
        commands.into_iter().for_each(|(term, node, index)| history.push(EntryId { term, node, index }));
        history
    }

    #[test]
    fn a_history_lacks_only_commands_from_the_terms_that_it_covers() {
        let leader = history([(3, 1, 10), (3, 1, 11), (6, 2, 13), (6, 2, 90)]);
        let lacks = |command| leader.lacks_end_of(&history([command]));
        assert_eq!([(2, 3, 5), (3, 1, 10), (3, 1, 11), (6, 2, 13)].map(lacks), [false; 4]);
        assert_eq!([(3, 1, 12), (4, 1, 13), (6, 1, 13), (7, 2, 15)].map(lacks), [true; 4]);
        assert!(!leader.lacks_end_of(&History::default()) && !History::default().lacks_end_of(&leader));

        let long = history((1..=2000).map(|term| (term, 1, 2 * term)));
        assert_eq!([1000, 1001].map(|term| long.lacks_end_of(&history([(term, 1, 5000)]))), [false, true]);
    }
}
