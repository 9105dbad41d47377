//! Downloading the results of a search as JSON lines.

use std::collections::BTreeMap;

use admin::RecordJson;
use axum::body::Body;
use axum::extract::{Path, Query};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::IntoResponse;
use client::{Client, ClientError, Fetched, OffsetAt, Outcome};
use futures::{StreamExt, stream};
use http_common::{Failure, HttpResult, RequestContext};
use model::ErrorCode;
use serde::Serialize;

use crate::web::browse::filter::Filter;
use crate::web::browse::query::{RecordQuery, Selection};
use crate::web::browse::reader::TopicReader;
use crate::web::browse::row::outcome_name;
use crate::web::browse::scan::RemainingRanges;
use crate::web::urls::part;

/// The state of a download.
struct Download {
    client: Client,
    reader: TopicReader,
    filter: Filter,
    includes_uncommitted: bool,
    remaining: RemainingRanges,
}

#[derive(Serialize)]
struct Line<'a> {
    #[serde(flatten)]
    record: RecordJson<'a>,
    /// `aborted` or `open`. `tidelog produce` rejects a line with this key, so it can't commit the record by accident.
    #[serde(skip_serializing_if = "Option::is_none")]
    transaction: Option<&'static str>,
}

/// Streams the matching records, partition by partition, as fast as the browser reads them.
pub(crate) async fn download(
    context: RequestContext,
    Path(name): Path<String>,
    Query(query): Query<RecordQuery>,
) -> HttpResult {
    let reader = query.open(&context, &name).await?;
    let Selection { filter, ranges: remaining, unavailable, .. } = query.select(&context, &reader).await?;
    if !unavailable.is_empty() {
        let reason = reader.unavailable(&unavailable);
        return Err(Failure::Unavailable(format!("{reason}; try again later, or select another partition")));
    }
    let mut download =
        Download { client: context.client, reader, filter, includes_uncommitted: query.uncommitted, remaining };
    // Without permission to read, the first fetch fails while the status can still be an error.
    let first = download.next().await?;
    let rest = stream::try_unfold(download, |mut download| async move {
        Ok::<_, ClientError>(download.next().await?.map(|lines| (lines, download)))
    });
    let file = format!("attachment; filename=\"{}.jsonl\"", part(&name));
    let headers = [(CONTENT_TYPE, "application/x-ndjson".to_owned()), (CONTENT_DISPOSITION, file)];
    Ok((headers, Body::from_stream(stream::iter(first.map(Ok)).chain(rest))).into_response())
}

impl Download {
    /// Returns the lines of the next fetch, or `None` at the end.
    async fn next(&mut self) -> Result<Option<Vec<u8>>, ClientError> {
        self.remaining.0.retain(|_, (from, end)| from < end);
        let Some((partition, (from, end))) = self.remaining.0.pop_first() else { return Ok(None) };
        let (next, lines) = match self.reader.fetch(&BTreeMap::from([(partition, (from, end))])).await?.pop() {
            Some(fetched) => (fetched.next_offset(), self.lines(&fetched)?),
            None => (self.start_after(partition, from).await?, Vec::new()),
        };
        self.remaining.0.insert(partition, (next, end));
        Ok(Some(lines))
    }

    /// Returns the partition's start offset after retention has deleted the record at `from`. If that record is missing
    /// for another reason, the download fails.
    async fn start_after(&self, partition: i32, from: i64) -> Result<i64, ClientError> {
        let topic = &self.reader.topic;
        let starts = self.client.list_offsets(topic, &[partition], OffsetAt::Start).await?;
        let missing = || ClientError::Invalid(format!("{}-{partition} ends before offset {from}", topic.name));
        starts.get(&partition).copied().filter(|start| *start > from).ok_or_else(missing)
    }

    /// Returns the matching records as lines of JSON.
    fn lines(&self, fetched: &Fetched) -> Result<Vec<u8>, ClientError> {
        let mut lines = Vec::new();
        let mut needs_schemas = false;
        self.reader.for_each(fetched, &mut |it| {
            let transaction = it.outcome.filter(|outcome| *outcome != Outcome::Committed).map(outcome_name);
            if (transaction.is_none() || self.includes_uncommitted) && self.filter.matches(it) {
                let record = RecordJson { topic: fetched.topic(), partition: fetched.partition(), record: &it.record };
                serde_json::to_writer(&mut lines, &Line { record, transaction }).expect("any record can be serialized");
                lines.push(b'\n');
            }
            needs_schemas |= it.has_missed_a_schema();
        })?;
        // Without the schemas, the filter may have missed records.
        match self.reader.schema_error.clone().filter(|_| needs_schemas) {
            None => Ok(lines),
            Some(ClientError::Rejected { code: code @ ErrorCode::TopicAuthorizationFailed, .. }) => {
                let hint =
                    "it needs Read on _schemas, unless they are numbers: then add value_as=int64 or key_as=int64";
                let what = "filtering records that seem to have a schema".to_owned();
                Err(ClientError::Rejected { what, code, message: Some(hint.to_owned()) })
            }
            Some(error) => Err(error),
        }
    }
}
