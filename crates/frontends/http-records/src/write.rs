//! Produces records over HTTP: the request body verbatim as one record, or many records as lines of JSON.
//!
//! The response is sent when all in-sync replicas have the records. A sender that gets no response can't tell whether
//! they were written. With an `Idempotency-Key`, it can retry without creating duplicates: the key is hashed into the
//! batch's producer id, which partitions use to detect duplicates (KIP-98). The body is hashed into the batch's sequence
//! number, so a partition rejects the same key with another body as out of order.

use std::collections::BTreeMap;
use std::sync::Arc;

use admin::{InputRecord, JsonValues};
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, Query};
use axum::http::header::{
    AUTHORIZATION, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, HeaderMap, PROXY_AUTHORIZATION,
};
use axum::response::IntoResponse;
use client::{ClientError, Topic, partition_for_key};
use futures::future::join_all;
use http_common::{Failure, HttpResult, Recent, RequestContext, is_gzip};
use model::{Clock, ErrorCode, Random, SystemClock, SystemRandom};
use record::{BatchBuilder, Header};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::MAX_BODY_BYTES;

/// The lowest producer id that is derived from an idempotency key. Brokers allocate their producer ids from 0 upwards.
const FIRST_PRODUCER: u64 = 1 << 62;

/// The maximum length of an idempotency key, in bytes.
const MAX_KEY_BYTES: usize = 255;

/// The content types of a body with one record per line.
const JSON_LINES_TYPES: [&str; 3] = ["application/x-ndjson", "application/jsonl", "application/json-lines"];

/// The maximum size of all keys, values and headers of a request. Each line repeats the key and the headers of the request.
const MAX_RECORD_BYTES: usize = 2 * MAX_BODY_BYTES;

/// The size that each record adds to a request besides its contents, so that the number of empty records is limited too.
const RECORD_OVERHEAD_BYTES: usize = 32;

/// The query parameters of a request to write records.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct WriteParams {
    key: Option<String>,
    partition: Option<i32>,
    /// The HTTP headers to copy into the record: a comma-separated list of names, or `all`.
    headers: String,
    /// The name of the HTTP header that holds the idempotency key, for senders that do not use `Idempotency-Key`.
    once: Option<String>,
}

/// The query parameter that the endpoints of Confluent's REST proxy have too. See [`WriteParams::once`].
#[derive(Deserialize)]
pub(crate) struct OnceParam {
    pub(crate) once: Option<String>,
}

/// The partition and offset of a written record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct RecordPosition {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
}

/// The positions of the written records, in the order of the request.
#[derive(Serialize)]
struct WriteResponse {
    records: Vec<RecordPosition>,
}

/// The batch for one partition, and the indexes of its records in the request.
#[derive(Default)]
struct Part {
    batch: BatchBuilder,
    numbers: Vec<usize>,
}

/// The producer id and the first sequence number of a request's batches.
#[derive(Clone, Copy)]
struct Identity {
    producer: i64,
    sequence: i32,
}

/// The records of a request, by partition.
pub(crate) struct Batches<'a> {
    topic: &'a Topic,
    /// `None` without an idempotency key.
    identity: Option<Identity>,
    /// The partition for records without a key.
    any: i32,
    parts: BTreeMap<i32, Part>,
    count: usize,
    bytes: usize,
}

impl<'a> Batches<'a> {
    /// Begins to gather the records of a request. A retry must have the same `contents`.
    pub(crate) fn new(
        context: &RequestContext,
        topic: &'a Topic,
        request: &HeaderMap,
        once: Option<&str>,
        contents: &[&[u8]],
    ) -> Result<Self, Failure> {
        // The user's name keeps the keys of different users apart.
        let user = context.user.as_deref().unwrap_or_default().as_bytes();
        let once = idempotency_key(request, once)?.map(|key| hash(&[user, key]));
        // A retry with the same idempotency key must choose the same partition.
        let seed = once.unwrap_or_else(|| u64::from_be_bytes(first_eight(&SystemRandom.bytes())));
        let identity = once.map(|key| Identity {
            producer: (FIRST_PRODUCER | key >> 2).cast_signed(),
            sequence: (hash(contents) >> 34) as i32, // 30 bits leave room for the batch's records
        });
        Ok(Batches {
            topic,
            identity,
            any: i32::try_from(seed % topic.partitions.len().max(1) as u64).unwrap_or(0),
            parts: BTreeMap::new(),
            count: 0,
            bytes: 0,
        })
    }

    pub(crate) fn push(
        &mut self,
        partition: Option<i32>,
        timestamp: Option<i64>,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[Header<'_>],
    ) -> Result<(), Failure> {
        let size = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        self.bytes += size(key) + size(value) + headers.iter().map(|it| it.key.len() + size(it.value)).sum::<usize>();
        if self.bytes + self.count * RECORD_OVERHEAD_BYTES > MAX_RECORD_BYTES {
            return Err(Failure::TooLarge(MAX_RECORD_BYTES));
        }
        let by_key = || key.map(|key| partition_for_key(key, self.topic.partitions.len().max(1)));
        let partition = partition.or_else(by_key).unwrap_or(self.any);
        self.topic.partition(partition)?;
        let part = self.parts.entry(partition).or_default();
        part.batch.push(timestamp.unwrap_or_else(|| SystemClock.now_ms()), key, value, headers);
        part.numbers.push(self.count);
        self.count += 1;
        Ok(())
    }
}

pub(crate) async fn write(
    context: RequestContext,
    Path(name): Path<String>,
    Query(params): Query<WriteParams>,
    request: HeaderMap,
    content: Body,
) -> HttpResult {
    // `Query` replaces the bytes of a parameter that are not UTF-8.
    let replacements = |key: &str| key.matches(char::REPLACEMENT_CHARACTER).count();
    if params.key.as_deref().map_or(0, replacements) > context.url.to_uppercase().matches("%EF%BF%BD").count() {
        return Err(Failure::Invalid(
            "the parameter key is not UTF-8; send a binary key as base64 in a JSON line".to_owned(),
        ));
    }
    let content = context.site.bodies.read(&request, content, MAX_BODY_BYTES).await?;
    let topic = topic_to_write(&context, &name).await?;
    let key = params.key.as_deref().map(str::as_bytes);
    let contents = [key.unwrap_or_default(), &content];
    let mut batches = Batches::new(&context, &topic, &request, params.once.as_deref(), &contents)?;
    let copied = copied_headers(&request, &params.headers);
    let kind = content_type(&request);
    let is_lines = JSON_LINES_TYPES.iter().any(|it| kind.starts_with(it));
    if is_lines {
        let text = content.text();
        let lines = text.split(|byte| *byte == b'\n');
        for (number, line) in (1..).zip(lines).filter(|(_, line)| !line.trim_ascii().is_empty()) {
            let invalid = |reason: String| Failure::Invalid(format!("line {number} {reason}"));
            let record = InputRecord::from_json(line, JsonValues::Any).map_err(invalid)?;
            let partition = record.partition.or(params.partition);
            let key = record.key.as_deref().or(key);
            batches.push(partition, record.timestamp, key, record.value.as_deref(), &record.headers_with(&copied))?;
        }
    } else {
        batches.push(params.partition, None, key, Some(&content), &copied)?;
    }
    let positions = send(&context, batches).await?;
    Ok(match positions[..] {
        [position] if !is_lines => Json(position).into_response(),
        _ => Json(WriteResponse { records: positions }).into_response(),
    })
}

/// Returns a request's `Content-Type` in lower case.
pub(crate) fn content_type(request: &HeaderMap) -> String {
    request.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default().to_ascii_lowercase()
}

/// Describes a topic, which the broker may create.
pub(crate) async fn topic_to_write(context: &RequestContext, name: &str) -> Result<Arc<Topic>, ClientError> {
    let recent = context.user_state.get::<Recent<Arc<Topic>>>();
    let version = context.site.metadata_version();
    if let Some(topic) = recent.get(name, version) {
        return Ok(topic);
    }
    let topic = Arc::new(context.client.topic_or_create(name).await?);
    recent.insert(name, version, topic.clone());
    Ok(topic)
}

/// Writes the batches, and returns the partition and offset of each record.
pub(crate) async fn send(context: &RequestContext, batches: Batches<'_>) -> Result<Vec<RecordPosition>, Failure> {
    let Batches { topic, identity, parts, count, .. } = batches;
    let written = parts.into_iter().map(|(partition, Part { batch, numbers })| async move {
        let first = append(context, topic, partition, batch, identity).await?;
        Ok::<_, ClientError>((partition, first, numbers))
    });
    let mut positions = vec![RecordPosition { partition: -1, offset: -1 }; count];
    let mut failed = None;
    for written in join_all(written).await {
        match written {
            Ok((partition, first, numbers)) => {
                for (offset, number) in (first..).zip(numbers) {
                    positions[number] = RecordPosition { partition, offset };
                }
            }
            Err(reason) if failed.as_ref().is_none_or(is_final) => failed = Some(reason),
            Err(_) => {}
        }
    }
    let Some(reason) = failed else { return Ok(positions) };
    let missing: Vec<usize> =
        (1..).zip(&positions).filter(|(_, position)| position.offset < 0).map(|(number, _)| number).collect();
    let written = count - missing.len();
    let partly = |advice: &str| format!("{written} of {count} records were written; {advice}: {}", ranges(&missing));
    if is_key_reused(&reason) {
        let advice =
            if written == 0 { "choose a new one".to_owned() } else { partly("send only these with a new one") };
        return Err(Failure::Conflict(format!("this Idempotency-Key was already used with other records; {advice}")));
    }
    if written == 0 {
        return Err(reason.into());
    }
    let what = partly(match identity {
        Some(_) if is_final(&reason) => "send only these records again, with a new Idempotency-Key",
        Some(_) => "repeat the whole request with the same Idempotency-Key, because these may have been written too",
        None => "send only these records again",
    });
    Err(Failure::Partly { reason: Box::new(reason), what })
}

/// Writes a batch, and returns the offset of its first record.
async fn append(
    context: &RequestContext,
    topic: &Topic,
    partition: i32,
    batch: BatchBuilder,
    identity: Option<Identity>,
) -> Result<i64, ClientError> {
    let send = |batch: BatchBuilder| async move {
        let batch = batch.build().map_err(|reason| ClientError::Invalid(reason.to_string()))?;
        context.client.append(topic, partition, batch).await
    };
    let Some(Identity { producer, sequence }) = identity else { return send(batch).await };
    match send(batch.clone().producer(producer, 0, sequence)).await {
        // The first attempt may have come before an upgrade. Earlier versions number each batch from 0.
        Err(reason) if is_key_reused(&reason) => send(batch.producer(producer, 0, 0)).await,
        result => result,
    }
}

/// Returns true if a batch was certainly not written, and a retry would fail again.
fn is_final(reason: &ClientError) -> bool {
    matches!(reason, ClientError::Rejected { .. } | ClientError::Invalid(_))
}

fn is_key_reused(reason: &ClientError) -> bool {
    reason.code() == Some(ErrorCode::OutOfOrderSequenceNumber)
}

/// Formats ascending numbers as in `2, 5-7`.
fn ranges(numbers: &[usize]) -> String {
    let runs = numbers.chunk_by(|one, next| one + 1 == *next).map(|run| match run {
        [first, .., last] => format!("{first}-{last}"),
        _ => run[0].to_string(),
    });
    runs.collect::<Vec<_>>().join(", ")
}

/// Returns the request's idempotency key, from the header `header` or else from `Idempotency-Key`.
fn idempotency_key<'a>(request: &'a HeaderMap, header: Option<&str>) -> Result<Option<&'a [u8]>, Failure> {
    let name = header.unwrap_or("idempotency-key");
    match request.get(name).map(|key| key.as_bytes()) {
        None if header.is_some() => {
            Err(Failure::Invalid(format!("the request has no header {name}, which the parameter once specifies")))
        }
        Some(key) if key.is_empty() || key.len() > MAX_KEY_BYTES => {
            Err(Failure::Invalid(format!("the header {name} must have 1 to {MAX_KEY_BYTES} characters")))
        }
        key => Ok(key),
    }
}

/// Hashes these parts, with a zero byte between them.
fn hash(parts: &[&[u8]]) -> u64 {
    let mut hash = Sha256::new();
    for (index, part) in parts.iter().enumerate() {
        if index > 0 {
            hash.update([0]);
        }
        hash.update(part);
    }
    u64::from_be_bytes(first_eight(&hash.finalize()))
}

fn first_eight(bytes: &[u8]) -> [u8; 8] {
    bytes.first_chunk().copied().unwrap_or_default()
}

/// Returns the HTTP headers that become record headers. Authorization headers and cookies are never included, and
/// neither are the encoding and the length of a body that was decompressed.
fn copied_headers<'a>(request: &'a HeaderMap, list: &str) -> Vec<Header<'a>> {
    let names: Vec<String> = list.split(',').map(|name| name.trim().to_lowercase()).collect();
    let is_listed = |name: &str| names.iter().any(|listed| listed == name || listed == "all");
    let mut omitted = vec![AUTHORIZATION, COOKIE, PROXY_AUTHORIZATION];
    if is_gzip(request).unwrap_or(false) {
        omitted.extend([CONTENT_ENCODING, CONTENT_LENGTH]);
    }
    let headers = request.iter().filter(|(name, _)| !omitted.contains(name) && is_listed(name.as_str()));
    headers.map(|(name, value)| Header { key: name.as_str().as_bytes(), value: Some(value.as_bytes()) }).collect()
}
