//! Fetch sessions (KIP-227). The broker remembers the partitions that a client reads. The client then sends only
//! changes, and gets only partitions with records, an error, or new offsets.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{ErrorCode, Mutex, Random};
use node::ReadMostly;
use partitions::{Key, PartitionRead, Read};

/// A session that was not used for this long may be replaced by a new one
/// (`min.incremental.fetch.session.eviction.ms`).
const EVICTION_MS: i64 = 120_000;

/// The epoch of a request without a session, or that ends its session.
const FINAL_EPOCH: i32 = -1;
/// The epoch of a request for a new session.
const INITIAL_EPOCH: i32 = 0;

/// All sessions of a broker.
pub(crate) struct Sessions {
    random: Arc<dyn Random>,
    /// The limit for sessions (`max.incremental.fetch.session.cache.slots`). A client without a session sends all its
    /// partitions each time.
    max_sessions: usize,
    sessions: ReadMostly<i32, Arc<Mutex<Session>>>,
}

struct Session {
    /// The epoch that the next request must have.
    epoch: i32,
    used_ms: i64,
    /// True if the client names topics by id (version 13 and later).
    by_id: bool,
    partitions: BTreeMap<Key, Remembered>,
    /// The last partition with records in a response. The next fetch begins after it, so that a partition with many
    /// records does not starve the others.
    last_served: Option<Key>,
}

#[derive(Clone)]
struct Remembered {
    requested: PartitionRead,
    /// The high watermark and log start in the last response.
    last_sent: Option<(i64, i64)>,
}

/// The partitions to read for a request, and its session.
pub(crate) struct Planned {
    /// The id of the session for the response, or 0 for none.
    pub(crate) session_id: i32,
    /// The partitions to read, in order.
    pub(crate) requested: Arc<[PartitionRead]>,
    /// True if the response omits partitions in which nothing has changed.
    incremental: bool,
}

impl Sessions {
    pub(crate) fn new(random: Arc<dyn Random>, max_sessions: i32) -> Self {
        Sessions { random, max_sessions: usize::try_from(max_sessions).unwrap_or(0), sessions: ReadMostly::default() }
    }

    /// Returns the partitions to read for a request, and updates its session.
    pub(crate) fn plan(
        &self,
        now_ms: i64,
        id: i32,
        epoch: i32,
        by_id: bool,
        requested: Vec<PartitionRead>,
        forgotten: &[Key],
    ) -> Result<Planned, ErrorCode> {
        if epoch == FINAL_EPOCH || epoch == INITIAL_EPOCH {
            self.remove(id);
            let session_id = match epoch {
                INITIAL_EPOCH => self.create(now_ms, by_id, &requested),
                _ => 0,
            };
            return Ok(Planned { session_id, requested: requested.into(), incremental: false });
        }
        let session = self.sessions.get(&id).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        let mut session = session.lock();
        if session.epoch != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.by_id != by_id {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        session.update(now_ms, requested, forgotten);
        Ok(Planned { session_id: id, requested: session.in_turn().into(), incremental: true })
    }

    /// Returns, for each partition, whether to include it in the response. The session records the response as sent, so
    /// call this only for a response that will be sent.
    pub(crate) fn take_changed(&self, planned: &Planned, read: &[Read]) -> Vec<bool> {
        let Some(session) = self.sessions.get(&planned.session_id) else {
            return vec![true; read.len()];
        };
        let mut session = session.lock();
        let belongs = planned.requested.iter().zip(read).map(|(requested, read)| {
            let has_changed = session.update_sent(&requested.key, read); // called for all partitions, also in a full response
            has_changed || !planned.incremental
        });
        belongs.collect()
    }

    /// Returns the session id for a response that withholds all records. If the request has just created the session,
    /// removes it and returns 0, because the client will request a new session again.
    pub(crate) fn keep(&self, planned: &Planned) -> i32 {
        if planned.incremental {
            return planned.session_id;
        }
        self.remove(planned.session_id);
        0
    }

    fn remove(&self, id: i32) {
        if id != 0 {
            self.sessions.change(|sessions| sessions.remove(&id));
        }
    }

    /// Returns the id of a new session, or 0 if there is no room for it.
    fn create(&self, now_ms: i64, by_id: bool, requested: &[PartitionRead]) -> i32 {
        self.sessions.change(|sessions| {
            if sessions.len() >= self.max_sessions {
                match sessions.iter().map(|(id, session)| (session.lock().used_ms, *id)).min() {
                    Some((used_ms, id)) if now_ms - used_ms >= EVICTION_MS => sessions.remove(&id),
                    _ => return 0,
                };
            }
            let id = loop {
                let bytes = self.random.bytes();
                let id = i32::from_be_bytes([bytes[0] & 0x7f, bytes[1], bytes[2], bytes[3]]);
                if id != 0 && !sessions.contains_key(&id) {
                    break id;
                }
            };
            let partitions = requested.iter().map(|it| (it.key.clone(), Remembered::new(it.clone()))).collect();
            let session = Session { epoch: INITIAL_EPOCH + 1, used_ms: now_ms, by_id, partitions, last_served: None };
            sessions.insert(id, Arc::new(Mutex::new(session)));
            id
        })
    }
}

impl Remembered {
    fn new(requested: PartitionRead) -> Self {
        Remembered { requested, last_sent: None }
    }
}

impl Session {
    fn update(&mut self, now_ms: i64, requested: Vec<PartitionRead>, forgotten: &[Key]) {
        self.epoch = self.epoch.checked_add(1).unwrap_or(1); // 0 would ask for a new session
        self.used_ms = now_ms;
        for requested in requested {
            match self.partitions.get_mut(&requested.key) {
                Some(known) => known.requested = requested,
                None => drop(self.partitions.insert(requested.key.clone(), Remembered::new(requested))),
            }
        }
        for key in forgotten {
            self.partitions.remove(key);
        }
    }

    /// Returns all partitions, beginning after the one that was served last.
    fn in_turn(&self) -> Vec<PartitionRead> {
        let requested = |(_, remembered): (&Key, &Remembered)| remembered.requested.clone();
        match &self.last_served {
            None => self.partitions.iter().map(requested).collect(),
            Some(last) => {
                use std::ops::Bound::{Excluded, Included, Unbounded};
                let behind = self.partitions.range((Excluded(last), Unbounded));
                let before = self.partitions.range((Unbounded, Included(last)));
                behind.chain(before).map(requested).collect()
            }
        }
    }

    /// Remembers the offsets of a partition as sent. Returns true if the client must get the partition in this response.
    fn update_sent(&mut self, key: &Key, read: &Read) -> bool {
        let Some(known) = self.partitions.get_mut(key) else { return true };
        let now = Some((read.high_watermark, read.log_start));
        let changed = known.last_sent != now;
        // After an error, the client must get the partition again, even with the same offsets.
        known.last_sent = if read.error.is_some() { None } else { now };
        if !read.records.is_empty() {
            self.last_served = Some(key.clone());
        }
        let has_message = read.error.is_some() || read.diverging.is_some() || read.preferred.is_some();
        changed || !read.records.is_empty() || has_message
    }
}

#[cfg(test)]
mod tests;
