//! Handles a request to read records: finds the offsets at which the read starts and ends.

use admin::{Target, check_offset, parse_target};
use axum::body::Body;
use axum::extract::{Path, Query};
use axum::http::HeaderMap;
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::response::IntoResponse;
use client::{Client, ClientError, OffsetAt, Topic};
use futures::stream;
use http_common::{Failure, HttpResult, RequestContext, reject_queue};
use jiff::civil::Time;
use serde::Deserialize;

use crate::event_id::{self, Offsets};
use crate::stream::{End, RecordStream};

const EVENTS_TYPE: &str = "text/event-stream";

/// The query parameters of a request to read records.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ReadParams {
    /// Where to start: `start`, `end`, an offset, a time, or an event id (which lists the next offset of each
    /// partition).
    from: String,
    partition: Option<i32>,
    /// The maximum number of records.
    limit: Option<u64>,
    /// `true` to wait for new records.
    follow: String,
}

pub(crate) async fn read(
    context: RequestContext,
    Path(name): Path<String>,
    Query(params): Query<ReadParams>,
    request: HeaderMap,
) -> HttpResult {
    let header = |name: &str| request.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let is_events = header(ACCEPT.as_str()).contains(EVENTS_TYPE);
    let is_resumed = !header("last-event-id").is_empty();
    let follows = match params.follow.as_str() {
        "" => is_events,
        "true" | "1" => true,
        "false" | "0" => false,
        other => return Err(Failure::Invalid(format!("follow must be true or false, not '{other}'"))),
    };
    let Ok(permit) = context.site.streams.clone().try_acquire_owned() else {
        return Err(Failure::Busy("too many concurrent readers; try again in a few seconds".to_owned()));
    };
    let client = &context.client;
    let topic = match client.topic(&name).await {
        // A browser gives up after an error, but reconnects after an empty stream. The topic may be created again.
        Err(ClientError::UnknownTopic { .. }) if is_events && is_resumed => {
            return Ok(([(CONTENT_TYPE, EVENTS_TYPE)], ": the topic does not exist\n\n").into_response());
        }
        topic => topic?,
    };
    reject_queue(client, &name).await?;
    let partitions = topic.choose(&params.partition.into_iter().collect::<Vec<_>>())?;
    let ends = client.list_offsets(&topic, &partitions, OffsetAt::End).await?;
    // Without permission to read, this fetch fails while the status can still be an error.
    client.fetch_now(&topic, &ends.clone().into_iter().take(1).collect()).await?;
    // A browser that reconnects sends the id of the last event that it received.
    let positions = match event_id::parse(header("last-event-id"), topic.id) {
        Some(offsets) => with_start_offsets(client, &topic, &partitions, offsets).await?,
        None => {
            let from = if is_resumed { header("last-event-id") } else { &params.from };
            positions(client, &topic, ends, from).await?
        }
    };
    let end = match (follows, params.partition) {
        (true, Some(_)) => End::Never,
        (true, None) => End::NeverWithNewPartitions,
        (false, _) => End::At(client.list_offsets(&topic, &partitions, OffsetAt::LastStable).await?),
    };
    let stream = RecordStream::new(client.clone(), topic, positions, end, params.limit, is_events);
    // An error aborts the response, so that the client does not take it for complete.
    let lines = stream::try_unfold((stream, permit), |(mut stream, permit)| async move {
        Ok::<_, ClientError>(stream.next().await?.map(|text| (text, (stream, permit))))
    });
    let kind = if is_events { EVENTS_TYPE } else { "application/x-ndjson" };
    // nginx would otherwise hold back records until its buffer is full.
    Ok(([(CONTENT_TYPE.as_str(), kind), ("x-accel-buffering", "no")], Body::from_stream(lines)).into_response())
}

/// Rejects a text such as `09:30` or `12:30`, unless it is a valid event id of this topic.
fn check_not_time_of_day(from: &str, topic: &Topic) -> Result<(), Failure> {
    if from.parse::<Time>().is_err() {
        return Ok(());
    }
    let is_event_id =
        |number: &str| !number.starts_with('0') && number.parse().is_ok_and(|it| topic.partition(it).is_ok());
    if from.split_once(':').is_some_and(|(partition, _)| is_event_id(partition)) {
        return Ok(());
    }
    Err(Failure::Invalid(format!(
        "'{from}' is ambiguous: use a time with its date, such as 2026-05-01T{from}, or PARTITION:OFFSET, such as 0:17"
    )))
}

/// Returns the offset of each partition: the given one, or else its start offset.
async fn with_start_offsets(
    client: &Client,
    topic: &Topic,
    partitions: &[i32],
    given: Offsets,
) -> Result<Offsets, ClientError> {
    let starts = client.list_offsets(topic, partitions, OffsetAt::Start).await?.into_iter();
    Ok(starts.map(|(partition, start)| (partition, given.get(&partition).copied().unwrap_or(start))).collect())
}

/// Returns the offset at which to start reading each partition in `ends`. No offset is beyond its end, because the
/// reader would continue at the start.
async fn positions(client: &Client, topic: &Topic, mut ends: Offsets, from: &str) -> Result<Offsets, Failure> {
    let partitions: Vec<i32> = ends.keys().copied().collect();
    let at = |at| client.list_offsets(topic, &partitions, at);
    if let Some(mut given) = event_id::parse(from, topic.id) {
        check_not_time_of_day(from, topic)?;
        for (partition, offset) in &mut given {
            topic.partition(*partition)?;
            if let Some(end) = ends.get(partition) {
                check_offset(*offset, [*end]).map_err(Failure::Invalid)?;
            }
            *offset = ends.get(partition).map_or(*offset, |end| *end.min(offset));
        }
        return Ok(with_start_offsets(client, topic, &partitions, given).await?);
    }
    let target =
        if from.is_empty() { Target::Lookup(OffsetAt::Start) } else { parse_target(from).map_err(Failure::Invalid)? };
    match target {
        Target::Offset(offset) => {
            check_offset(offset, ends.values().copied()).map_err(Failure::Invalid)?;
            for end in ends.values_mut() {
                *end = offset.min(*end);
            }
        }
        // The records of open transactions are new records when they are committed.
        Target::Lookup(OffsetAt::End) => return Ok(at(OffsetAt::LastStable).await?),
        // If a partition has no record at or after the requested time, start at its end.
        Target::Lookup(lookup) => ends.extend(at(lookup).await?),
    }
    Ok(ends)
}
