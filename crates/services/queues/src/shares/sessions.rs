//! Share sessions: remember which partitions each member reads, so that a request only has to list the changes.

use std::sync::Arc;

use model::{ErrorCode, Mutex, PartitionId};
use node::ReadMostly;

/// A member of a share group.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Member {
    /// The name of the group.
    pub(crate) group: Arc<str>,
    /// The member id.
    pub(crate) id: Arc<str>,
}

/// The epoch of a request that begins a session.
pub const INITIAL_EPOCH: i32 = 0;
/// The epoch of a request that ends the session.
pub const FINAL_EPOCH: i32 = -1;

/// The open sessions of a broker.
#[derive(Default)]
pub(super) struct Sessions(ReadMostly<Member, Arc<Mutex<Session>>>);

struct Session {
    /// The epoch that the next request must have.
    epoch: i32,
    /// The connection that opened the session. Closing that connection ends the session.
    connection: u64,
    /// The partitions, beginning with the one that the next request reads first.
    partitions: Vec<PartitionId>,
}

impl Sessions {
    pub(super) fn count(&self) -> usize {
        self.0.load().len()
    }

    /// Begins a session, or continues with one, and returns its partitions. `max_sessions` limits the number of sessions.
    pub(super) fn request(
        &self,
        member: &Member,
        connection: u64,
        epoch: i32,
        added: &[PartitionId],
        forgotten: &[PartitionId],
        max_sessions: usize,
    ) -> Result<Vec<PartitionId>, ErrorCode> {
        if epoch == INITIAL_EPOCH {
            let session = Session { epoch: INITIAL_EPOCH + 1, connection, partitions: added.to_vec() };
            return self.0.change(|sessions| {
                if sessions.len() >= max_sessions && !sessions.contains_key(member) {
                    return Err(ErrorCode::ShareSessionLimitReached);
                }
                sessions.insert(member.clone(), Arc::new(Mutex::new(session)));
                Ok(added.to_vec())
            });
        }
        let session = self.0.get(member).ok_or(ErrorCode::ShareSessionNotFound)?;
        let mut session = session.lock();
        if epoch != FINAL_EPOCH {
            if epoch != session.epoch {
                return Err(ErrorCode::InvalidShareSessionEpoch);
            }
            session.epoch = session.epoch.checked_add(1).unwrap_or(1); // 0 would begin a new session
        }
        session.partitions.retain(|known| !forgotten.contains(known));
        let new = added.iter().filter(|new| !session.partitions.contains(new)).copied().collect::<Vec<_>>();
        session.partitions.extend(new);
        let partitions = session.partitions.clone();
        if !session.partitions.is_empty() {
            session.partitions.rotate_left(1); // the next request begins with another partition
        }
        Ok(partitions)
    }

    pub(super) fn close(&self, member: &Member) {
        self.0.change(|sessions| sessions.remove(member));
    }

    /// Closes the sessions of a connection, and returns their members.
    pub(super) fn close_connection(&self, connection: u64) -> Vec<Member> {
        let ended = self.0.remove_if(|_, session| session.lock().connection == connection);
        ended.into_iter().map(|(member, _)| member).collect()
    }
}

#[cfg(test)]
mod tests {
    use model::TopicId;

    use super::*;

    fn partition(index: i32) -> PartitionId {
        PartitionId { topic: TopicId::NIL, index }
    }

    #[test]
    fn a_session_remembers_its_partitions_and_rejects_a_request_that_comes_twice() {
        let sessions = Sessions::default();
        let member = Member { group: "g".into(), id: "m".into() };
        let ask = |epoch, added: &[PartitionId], forgotten: &[PartitionId]| {
            sessions.request(&member, 1, epoch, added, forgotten, 1)
        };
        assert_eq!(ask(1, &[], &[]), Err(ErrorCode::ShareSessionNotFound));
        assert_eq!(ask(0, &[partition(0), partition(1)], &[]), Ok(vec![partition(0), partition(1)]));
        assert_eq!(ask(1, &[partition(2)], &[partition(0)]), Ok(vec![partition(1), partition(2)]));
        assert_eq!(ask(1, &[], &[]), Err(ErrorCode::InvalidShareSessionEpoch));
        assert_eq!(ask(2, &[], &[]), Ok(vec![partition(2), partition(1)]), "the others come first in turn");
        let other = Member { group: "g".into(), id: "other".into() };
        assert_eq!(sessions.request(&other, 1, 0, &[], &[], 1), Err(ErrorCode::ShareSessionLimitReached));
        assert!(sessions.close_connection(1) == [member] && sessions.count() == 0);
    }
}
