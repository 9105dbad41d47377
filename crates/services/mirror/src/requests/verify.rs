//! Compares a partition with the source. Both sides are read, and the checksum of each batch is verified.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use client::{Fetched, OffsetAt};
use mirror_api::Comparison;
use model::PartitionId;
use node::Node;
use record::{BatchError, BatchView, MAX_DECOMPRESSED_BATCH_BYTES, RecordView, Records};
use shard::Partition;
use tokio::time::Instant;

use crate::link::Link;
use crate::source::{explain, origin};

/// The time after which a comparison returns its result so far. A call between brokers has 10 s.
const STEP_TIME: Duration = Duration::from_secs(2);

/// The bytes that are read from the copy at a time. A fetch from the source has as many.
const READ_BYTES: usize = 1 << 20;

/// Compares a partition that this broker leads, from an offset on.
pub(crate) async fn compare(node: &Node, link: &Link, id: PartitionId, from: i64) -> Result<Comparison, String> {
    let (image, client, begun) = (node.image(), &link.source.client, Instant::now());
    let moved = || "the partition's leader has changed; try again".to_owned();
    let topic = image.topic_by_id(id.topic).ok_or_else(moved)?;
    let partition = node.led(&image, topic, id.index).map_err(|_| moved())?.partition;
    // The copy's range is read first, since the source's only moves up.
    let copy = partition.log.log_start()..partition.log.log_end();
    let catalog = link.source.catalog(Some(&[topic.name.as_str()])).await?;
    let source = match origin(&catalog, topic.name.as_str(), topic.mirror.as_ref().ok_or_else(moved)?) {
        Ok(source) => source,
        Err(err) => return Ok(Comparison { difference: Some(err), ..Comparison::default() }),
    };
    let offset = async |at| {
        let offsets = client.list_offsets(source, &[id.index], at).await.map_err(explain)?;
        offsets.get(&id.index).copied().ok_or_else(|| "the source returns no offsets".to_owned())
    };
    let (start, end) = (offset(OffsetAt::Start).await?, offset(OffsetAt::End).await?);
    let mut result = Comparison { lag: (end - copy.end.max(start)).max(0), ..Comparison::default() };
    // A promoted topic has its own records and its own retention.
    if topic.mirrored().is_some() && (copy.end > end || copy.start > start) {
        let difference = format!("the copy has the offsets {copy:?}, and the source {:?}", start..end);
        return Ok(Comparison { difference: Some(difference), ..result });
    }
    if topic.mirrored().is_none() && end > copy.end {
        let difference =
            format!("the topic is promoted, and the source's offsets {} to {} are missing", copy.end, end - 1);
        return Ok(Comparison { difference: Some(difference), ..result });
    }
    let is_compacted = node.topics.settings(topic).config.cleanup_policy.compact || partition.log.cleaned_to() > 0;
    let mut range = from.max(start).max(copy.start)..end.min(copy.end);
    while !range.is_empty() && result.difference.is_none() && begun.elapsed() < STEP_TIME {
        let positions = [(id.index, range.start)].into_iter().collect();
        let theirs = client.fetch_now(source, &positions).await.map_err(explain)?.pop();
        let Some(theirs) = theirs.filter(|theirs| theirs.next_offset() > range.start) else {
            if offset(OffsetAt::Start).await? > range.start {
                break; // retention was faster, and the next step starts behind it
            }
            return Err(format!("the source returns no records at offset {}", range.start));
        };
        let (partition, rest) = (partition.clone(), range.clone());
        let step =
            move || compare_batches(&partition, &theirs, rest, is_compacted, &mut result).map(|next| (next, result));
        (range.start, result) = node.env.blocking(step).await?;
    }
    result.next = (!range.is_empty() && result.difference.is_none()).then_some(range.start);
    Ok(result)
}

/// Compares fetched batches with the copy. Returns the offset up to which it has compared.
fn compare_batches(
    partition: &Partition,
    theirs: &Fetched,
    range: Range<i64>,
    is_compacted: bool,
    result: &mut Comparison,
) -> Result<i64, String> {
    let ours = match partition.log.read_checked(range.start, READ_BYTES) {
        Err(log::LogError::OffsetOutOfRange { start, .. }) if start > range.start => return Ok(start),
        ours => ours.map_err(|err| format!("the copy can't be read: {err}"))?,
    };
    let ours: Vec<BatchView<'_>> = ours.iter().flat_map(|batch| BatchView::all(batch)).collect();
    let end = range.end.min(theirs.next_offset()).min(ours.last().map_or(i64::MAX, |last| last.last_offset() + 1));
    let mut pairs: BTreeMap<i64, [Option<BatchView<'_>>; 2]> = BTreeMap::new();
    ours.iter().for_each(|batch| pairs.entry(batch.base_offset()).or_default()[0] = Some(*batch));
    theirs.batches().for_each(|batch| pairs.entry(batch.base_offset()).or_default()[1] = Some(batch));
    for (offset, pair) in pairs.range(..end) {
        if let Err(difference) = compare_pair(pair, is_compacted, result) {
            result.difference = Some(format!("the batch at offset {offset} {difference}"));
            break;
        }
    }
    Ok(end)
}

fn compare_pair(pair: &[Option<BatchView<'_>>; 2], is_compacted: bool, result: &mut Comparison) -> Result<(), String> {
    let records = |batch: &BatchView<'_>| if batch.attributes().is_control() { 0 } else { i64::from(batch.count()) };
    if let Some(theirs) = &pair[1] {
        theirs.verify_crc().map_err(|err| format!("of the source is invalid: {err}"))?;
    }
    match pair {
        [Some(ours), Some(theirs)] if ours.bytes() == theirs.bytes() => result.equal += records(ours),
        [Some(ours), Some(theirs)] if is_compacted && ours.is_same_batch(theirs) => {
            let common = common_records(ours, theirs).map_err(|err| format!("can't be read: {err}"))?;
            let common = common.ok_or("has other records at the source")?.min(records(ours));
            result.equal += common;
            result.compacted += records(ours) + records(theirs) - 2 * common;
        }
        [Some(one), None] | [None, Some(one)] if is_compacted => result.compacted += records(one),
        [Some(_), Some(_)] => return Err("has other records at the source".to_owned()),
        [Some(_), None] => return Err("is missing at the source".to_owned()),
        [None, _] => return Err("is missing in the copy".to_owned()),
    }
    Ok(())
}

/// Returns the number of offsets that both batches have, or `None` if the records at one of them differ.
fn common_records(ours: &BatchView<'_>, theirs: &BatchView<'_>) -> Result<Option<i64>, BatchError> {
    let (ours, theirs) =
        (Records::of(ours, MAX_DECOMPRESSED_BATCH_BYTES)?, Records::of(theirs, MAX_DECOMPRESSED_BATCH_BYTES)?);
    let mut by_offset: BTreeMap<i64, RecordView<'_>> = BTreeMap::new();
    for record in &ours {
        let record = record?;
        by_offset.insert(record.offset, record);
    }
    let mut common = 0;
    for record in &theirs {
        let record = record?;
        let Some(ours) = by_offset.get(&record.offset) else { continue };
        let is_equal = (ours.timestamp, ours.key, ours.value) == (record.timestamp, record.key, record.value);
        if !is_equal || !ours.headers.iter().eq(record.headers.iter()) {
            return Ok(None);
        }
        common += 1;
    }
    Ok(Some(common))
}
