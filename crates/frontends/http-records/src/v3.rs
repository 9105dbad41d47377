//! Produces records with version 3 of Confluent's REST proxy API, which Confluent Cloud offers too.

use std::borrow::Cow;

use admin::JsonObject;
use axum::body::Body;
use axum::extract::{Path, Query};
use axum::http::header::{CONTENT_TYPE, HeaderMap};
use axum::response::IntoResponse;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http_common::{Failure, HttpResult, RequestContext};
use jiff::Timestamp;
use model::{Clock, SystemClock};
use record::Header;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::MAX_BODY_BYTES;
use crate::write::{Batches, OnceParam, send, topic_to_write};

/// One record of a request. The body is a sequence of any number of these JSON objects.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Record<'a> {
    partition_id: Option<i32>,
    headers: Option<Vec<NamedValue>>,
    #[serde(borrow)]
    key: Option<Data<'a>>,
    #[serde(borrow)]
    value: Option<Data<'a>>,
    timestamp: Option<String>,
}

#[derive(Deserialize)]
struct NamedValue {
    name: String,
    /// The bytes in base64.
    value: Option<String>,
}

/// A key or a value. Fields that specify a schema are rejected, because the schema would be ignored.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Data<'a> {
    #[serde(rename = "type")]
    format: Format,
    #[serde(borrow)]
    data: Option<&'a RawValue>,
}

#[derive(Clone, Copy, Deserialize, Serialize)]
#[serde(rename_all = "UPPERCASE")]
enum Format {
    Binary,
    Json,
    String,
}

/// The response for one record.
#[derive(Serialize)]
struct Report<'a> {
    error_code: u16,
    cluster_id: &'a str,
    topic_name: &'a str,
    partition_id: i32,
    offset: i64,
    timestamp: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Size>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<Size>,
}

#[derive(Serialize)]
struct Size {
    #[serde(rename = "type")]
    format: Format,
    size: usize,
}

/// Writes the records of a request. The cluster's id is not checked, as in the proxy.
pub(crate) async fn write_v3(
    context: RequestContext,
    Path((cluster, name)): Path<(String, String)>,
    Query(OnceParam { once }): Query<OnceParam>,
    request: HeaderMap,
    content: Body,
) -> HttpResult {
    let content = context.site.bodies.read(&request, content, MAX_BODY_BYTES).await?;
    let topic = topic_to_write(&context, &name).await?;
    let mut batches = Batches::new(&context, &topic, &request, once.as_deref(), &[&content])?;
    let mut details = Vec::new();
    for record in serde_json::Deserializer::from_slice(&content.text()).into_iter::<JsonObject<Record<'_>>>() {
        let invalid = |err: String| Failure::Invalid(format!("record {} is invalid: {err}", details.len() + 1));
        let JsonObject(record) = record.map_err(|err| invalid(explain(&err)))?;
        let key = bytes(&record.key).map_err(invalid)?;
        let value = bytes(&record.value).map_err(invalid)?;
        let headers = record.header_values().map_err(invalid)?;
        let time = record.time().map_err(invalid)?;
        let headers: Vec<Header<'_>> =
            headers.iter().map(|(name, value)| Header { key: name.as_bytes(), value: value.as_deref() }).collect();
        batches.push(record.partition_id, Some(time.as_millisecond()), key.as_deref(), value.as_deref(), &headers)?;
        let size = |data: &Option<Data<'_>>, bytes: Option<Cow<'_, [u8]>>| {
            data.as_ref().map(|data| Size { format: data.format, size: bytes.map_or(0, |bytes| bytes.len()) })
        };
        details.push((time, size(&record.key, key), size(&record.value, value)));
    }
    let mut response = String::new();
    for (position, (time, key, value)) in send(&context, batches).await?.into_iter().zip(details) {
        let report = Report {
            error_code: 200,
            cluster_id: &cluster,
            topic_name: &name,
            partition_id: position.partition,
            offset: position.offset,
            timestamp: format!("{time:.3}"),
            key,
            value,
        };
        response += &serde_json::to_string(&report).unwrap_or_default();
        response += "\r\n";
    }
    Ok(([(CONTENT_TYPE, "application/json")], response).into_response())
}

fn explain(reason: &serde_json::Error) -> String {
    let reason = reason.to_string();
    if ["unknown field `schema", "unknown field `subject"].iter().any(|start| reason.starts_with(start)) {
        "schemas are not supported here; use a Kafka client, or `tidelog produce --schema`".to_owned()
    } else {
        reason
    }
}

/// The names of headers with their bytes.
type HeaderValues<'a> = Vec<(&'a str, Option<Vec<u8>>)>;

impl Record<'_> {
    fn header_values(&self) -> Result<HeaderValues<'_>, String> {
        let headers = self.headers.iter().flatten();
        headers.map(|it| Ok((it.name.as_str(), it.value.as_deref().map(from_base64).transpose()?))).collect()
    }

    fn time(&self) -> Result<Timestamp, String> {
        let time = match &self.timestamp {
            Some(text) => text.parse(),
            None => Timestamp::from_millisecond(SystemClock.now_ms()),
        };
        time.map_err(|_| "its timestamp must be like 2026-05-01T12:30:00Z".to_owned())
    }
}

fn bytes<'a>(data: &Option<Data<'a>>) -> Result<Option<Cow<'a, [u8]>>, String> {
    let Some(Data { format, data: Some(json) }) = *data else { return Ok(None) };
    let text = || serde_json::from_str::<String>(json.get()).map_err(|_| "its data must be a string".to_owned());
    Ok(Some(match format {
        Format::Json => Cow::Borrowed(json.get().as_bytes()),
        Format::String => Cow::Owned(text()?.into_bytes()),
        Format::Binary => Cow::Owned(from_base64(&text()?)?),
    }))
}

fn from_base64(text: &str) -> Result<Vec<u8>, String> {
    BASE64.decode(text).map_err(|_| "binary data and the values of headers must be in base64".to_owned())
}
