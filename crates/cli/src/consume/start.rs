//! The position at which reading starts.

use std::collections::BTreeMap;

use admin::{TypedTime, check_offset};
use clap::Args;
use client::{Client, OffsetAt, Topic};

use crate::Failure;

/// The arguments for the start position. The default is the end.
#[derive(Args)]
#[group(multiple = false)]
pub(super) struct Start {
    /// Start with the first record [default: only new records]
    #[arg(long, short = 'b')]
    from_beginning: bool,
    /// Start at this offset
    #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
    offset: Option<i64>,
    /// Start with the first record at or after this time: 10m (ago), 2026-05-01, 2026-05-01T12:30:00Z, or ms since 1970
    #[arg(long, value_name = "TIME", value_parser = TypedTime::parse)]
    from: Option<TypedTime>,
    /// Start this many records before the end of each partition
    #[arg(long, alias = "tail", value_name = "N", value_parser = clap::value_parser!(i64).range(0..))]
    last: Option<i64>,
}

impl Start {
    /// Returns true if the user gave no start position.
    pub(super) fn is_default(&self) -> bool {
        !self.from_beginning && self.offset.is_none() && self.from.is_none() && self.last.is_none()
    }

    /// Returns true if the position is a time.
    pub(super) fn is_time(&self) -> bool {
        self.from.is_some()
    }

    /// Returns the offset to begin with in each partition.
    pub(super) async fn positions(
        &self,
        client: &Client,
        topic: &Topic,
        partitions: &[i32],
        ends: &BTreeMap<i32, i64>,
    ) -> Result<BTreeMap<i32, i64>, Failure> {
        let mut positions = ends.clone();
        if let Some(time) = self.from {
            let found = time.offsets(client, topic, partitions).await?;
            positions.extend(found);
            return Ok(positions);
        }
        if self.is_default() {
            return Ok(positions);
        }
        if let Some(offset) = self.offset {
            // With --read-committed, `ends` may be before the last records. Their offsets are valid, too.
            positions = client.list_offsets(topic, partitions, OffsetAt::End).await?;
            check_offset(offset, positions.values().copied()).map_err(|err| format!("{err}, with --from"))?;
        }
        let starts = client.list_offsets(topic, partitions, OffsetAt::Start).await?;
        for (partition, position) in &mut positions {
            let (start, end) = (starts.get(partition).copied().unwrap_or(0), *position);
            *position = match (self.offset, self.last) {
                (Some(offset), _) if partitions.len() == 1 => within(topic, *partition, offset, start, end)?,
                (Some(offset), _) => offset.clamp(start, end),
                (None, Some(last)) => (end - last).max(start),
                (None, None) => start,
            };
        }
        Ok(positions)
    }
}

/// Rejects an out-of-range offset. When only one partition is read, such an offset is a user error.
fn within(topic: &Topic, partition: i32, offset: i64, start: i64, end: i64) -> Result<i64, String> {
    if (start..=end).contains(&offset) {
        return Ok(offset);
    }
    let name = &topic.name;
    Err(if start == end {
        format!("{name}-{partition} has no offset {offset}: it is empty, and its next record gets offset {end}")
    } else {
        format!("{name}-{partition} has no offset {offset}: it holds {start} to {}", end - 1)
    })
}
