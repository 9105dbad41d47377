//! The replicas that have asked to be removed from Raft groups that this broker leads. They can't trust their entries,
//! and [rejoin](crate::members::rejoin) as new replicas.
//!
//! The requests are kept only in memory, and for a few seconds. A replica's broker repeats its request to the current
//! leader until a leader reports that the replica was removed. A lost request only costs time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::{Mutex, RaftGroupId};
use raft::MemberId;
use tokio::time::Instant;

/// How long a request stays valid. Brokers repeat their requests every half second.
const REQUEST_LIFETIME: Duration = Duration::from_secs(3);

/// The maximum number of stored requests. Even a thousand groups have fewer members than this in total.
const MAX_REQUESTS: usize = 4096;

/// The requests, each with the time of its latest repetition.
#[derive(Debug, Default)]
pub(crate) struct RemovalRequests(Mutex<BTreeMap<(RaftGroupId, MemberId), Instant>>);

impl RemovalRequests {
    /// Notes a replica's request.
    pub(crate) fn note(&self, group: RaftGroupId, member: MemberId, now: Instant) {
        let mut asked = self.0.lock();
        asked.retain(|_, at| now.duration_since(*at) < REQUEST_LIFETIME);
        if asked.len() < MAX_REQUESTS {
            asked.insert((group, member), now);
        }
    }

    /// Returns the replicas that should be removed from a group.
    pub(crate) fn of(&self, group: RaftGroupId, now: Instant) -> BTreeSet<MemberId> {
        let asked = self.0.lock();
        let live = asked.iter().filter(|((of, _), at)| *of == group && now.duration_since(**at) < REQUEST_LIFETIME);
        live.map(|((_, member), _)| *member).collect()
    }
}

#[cfg(test)]
mod tests {
    use model::BrokerId;
    use uuid::Uuid;

    use super::*;

    #[test]
    fn a_request_counts_for_its_group_while_it_is_repeated() {
        let (requests, begun) = (RemovalRequests::default(), Instant::now());
        let member = |id: i32| MemberId::new(BrokerId(id), Uuid::from_u128(7));
        requests.note(RaftGroupId(1), member(1), begun);
        requests.note(RaftGroupId(2), member(2), begun);
        assert_eq!(requests.of(RaftGroupId(1), begun), [member(1)].into());
        let later = begun + Duration::from_secs(2);
        requests.note(RaftGroupId(2), member(2), later);
        let end = begun + REQUEST_LIFETIME;
        assert_eq!(
            (requests.of(RaftGroupId(1), end), requests.of(RaftGroupId(2), end)),
            ([].into(), [member(2)].into())
        );
    }

    #[test]
    fn removal_requests_are_bounded() {
        let (requests, now) = (RemovalRequests::default(), Instant::now());
        (0..MAX_REQUESTS as u128 + 9)
            .for_each(|id| requests.note(RaftGroupId(1), MemberId::new(BrokerId(1), Uuid::from_u128(id)), now));
        assert_eq!(requests.of(RaftGroupId(1), now).len(), MAX_REQUESTS);
    }
}
