//! Tries to read the source, so that a new mirror fails at once, and not during the copy.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{FetchSession, Position, Topic};
use futures::future::join_all;
use model::{BrokerId, ErrorCode};
use record::{BatchError, check_copied};
use tokio::time::Instant;

use crate::copy::describe_invalid;
use crate::link::Link;
use crate::source::{Ranges, explain};

/// The time for the search for old message formats. The copy reports those that it misses.
const FORMAT_CHECK_TIME: Duration = Duration::from_secs(10);

/// The size limit of its fetches. It needs only the first bytes of each partition.
const FORMAT_CHECK_BYTES: i32 = 16 << 10;

/// Tries a fetch from each topic, beyond its end. Returns the problems.
pub(super) async fn check_read(link: &Link, topics: Vec<&Topic>) -> Vec<String> {
    let (mut sessions, mut problems) = (BTreeMap::<BrokerId, FetchSession>::new(), Vec::new());
    for topic in topics {
        // Every leader is contacted, so that an unreachable one is found.
        let led: BTreeMap<BrokerId, i32> =
            topic.partitions.iter().filter_map(|it| Some((it.leader?, it.index))).collect();
        for (leader, index) in led {
            let session =
                sessions.entry(leader).or_insert_with(|| FetchSession::new(link.source.client.clone(), leader));
            session.set(
                &(topic.name.as_str().into(), index),
                Position { topic_id: topic.id, offset: i64::MAX, leader_epoch: -1 },
            );
        }
    }
    for session in sessions.values_mut() {
        match session.fetch(Duration::ZERO, 1).await {
            Ok(fetched) => {
                let denied = fetched.iter().filter(|part| part.error == ErrorCode::TopicAuthorizationFailed);
                problems.extend(
                    denied.map(|part| format!("the source's user lacks Read on the topic {}; grant it", part.key.0)),
                );
            }
            Err(err) => problems.push(explain(err)),
        }
    }
    problems.sort();
    problems.dedup();
    problems
}

/// Reads the oldest batch of each topic. Returns a problem for each one whose format can't be copied.
pub(super) async fn check_formats(link: &Link, topics: &[Topic], ranges: &Ranges) -> Vec<String> {
    let client = &link.source.client;
    let mut sessions = BTreeMap::<BrokerId, FetchSession>::new();
    for topic in topics {
        // Partitions are added at the end, so the first one with records has the oldest.
        let first = topic.partitions.iter().find_map(|partition| {
            let key = (topic.name.clone(), partition.index);
            Some((partition.index, partition.leader?, ranges.get(&key).filter(|range| !range.is_empty())?.start))
        });
        if let Some((index, leader, offset)) = first {
            let session = sessions.entry(leader).or_insert_with(|| FetchSession::new(client.clone(), leader));
            session
                .set(&(topic.name.as_str().into(), index), Position { topic_id: topic.id, offset, leader_epoch: -1 });
        }
    }
    join_all(sessions.into_values().map(old_formats)).await.concat()
}

async fn old_formats(mut session: FetchSession) -> Vec<String> {
    let (deadline, mut problems) = (Instant::now() + FORMAT_CHECK_TIME, Vec::new());
    while !session.is_empty() && Instant::now() < deadline {
        let mut fetched = session.fetch(Duration::ZERO, FORMAT_CHECK_BYTES).await.unwrap_or_default();
        fetched.retain(|part| !part.records.is_empty() || part.error != ErrorCode::None);
        if fetched.is_empty() {
            break;
        }
        for part in fetched {
            session.remove(&part.key);
            if let Some(error @ BatchError::BadMagic(_)) = check_copied(&part.records, part.offset).error {
                problems.push(format!("{} can't be copied: {}", part.key.0, describe_invalid(part.offset, &error)));
            }
        }
    }
    problems
}
