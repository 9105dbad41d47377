//! Produces records with version 2 of Confluent's REST proxy API, which other HTTP bridges implement too.

use std::borrow::Cow;

use admin::JsonObject;
use axum::body::Body;
use axum::extract::{Path, Query};
use axum::http::header::{CONTENT_TYPE, HeaderMap};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http_common::{Failure, RequestContext, confluent};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::MAX_BODY_BYTES;
use crate::write::{Batches, OnceParam, RecordPosition, content_type, send, topic_to_write};

/// The content types of requests: keys and values as JSON, or as bytes in base64.
const JSON: &str = "application/vnd.kafka.json.v2+json";
const BINARY: &str = "application/vnd.kafka.binary.v2+json";

/// The content type of responses.
const RESPONSE_TYPE: &str = "application/vnd.kafka.v2+json";

#[derive(Deserialize)]
struct ProduceRequest<'a> {
    #[serde(borrow)]
    records: Vec<JsonObject<Record<'a>>>,
}

/// Unknown fields are rejected, because a misspelled `value` would write a tombstone.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Record<'a> {
    #[serde(default, borrow)]
    key: Option<&'a RawValue>,
    #[serde(default, borrow)]
    value: Option<&'a RawValue>,
    #[serde(default)]
    partition: Option<i32>,
}

#[derive(Serialize)]
struct Written {
    offsets: Vec<WrittenRecord>,
    key_schema_id: Option<i32>,
    value_schema_id: Option<i32>,
}

#[derive(Serialize)]
struct WrittenRecord {
    #[serde(flatten)]
    position: RecordPosition,
    error_code: Option<i32>,
    error: Option<String>,
}

pub(crate) async fn write_v2(
    context: RequestContext,
    Path(name): Path<String>,
    Query(OnceParam { once }): Query<OnceParam>,
    request: HeaderMap,
    content: Body,
) -> Response {
    match write(&context, &name, &request, once.as_deref(), content).await {
        Ok(positions) => {
            let offsets =
                positions.into_iter().map(|position| WrittenRecord { position, error_code: None, error: None });
            let written = Written { offsets: offsets.collect(), key_schema_id: None, value_schema_id: None };
            ([(CONTENT_TYPE, RESPONSE_TYPE)], serde_json::to_string(&written).unwrap_or_default()).into_response()
        }
        Err(err) => confluent::failed(&err),
    }
}

async fn write(
    context: &RequestContext,
    name: &str,
    request: &HeaderMap,
    once: Option<&str>,
    content: Body,
) -> Result<Vec<RecordPosition>, Failure> {
    let is_binary = match content_type(request) {
        kind if kind.starts_with(JSON) => false,
        kind if kind.starts_with(BINARY) => true,
        _ => {
            let err =
                format!("the Content-Type must be {JSON} or {BINARY}; any other body goes to /topics/{name}/records");
            return Err(Failure::Invalid(err));
        }
    };
    let content = context.site.bodies.read(request, content, MAX_BODY_BYTES).await?;
    let text = content.text();
    let JsonObject::<ProduceRequest<'_>>(body) =
        serde_json::from_slice(&text).map_err(|err| Failure::Invalid(format!("the request is invalid: {err}")))?;
    let topic = topic_to_write(context, name).await?;
    let mut batches = Batches::new(context, &topic, request, once, &[&content])?;
    for JsonObject(record) in body.records {
        let key = bytes(record.key, is_binary)?;
        let value = bytes(record.value, is_binary)?;
        batches.push(record.partition, None, key.as_deref(), value.as_deref(), &[])?;
    }
    send(context, batches).await
}

/// Returns the bytes of a key or a value: the JSON verbatim, or the decoded base64 if `is_binary`.
fn bytes(value: Option<&RawValue>, is_binary: bool) -> Result<Option<Cow<'_, [u8]>>, Failure> {
    let Some(value) = value else { return Ok(None) };
    if !is_binary {
        return Ok(Some(Cow::Borrowed(value.get().as_bytes())));
    }
    let decoded = serde_json::from_str::<String>(value.get()).ok().and_then(|text| BASE64.decode(text).ok());
    let decoded = decoded.ok_or_else(|| Failure::Invalid("a key or a value is not a base64 string".to_owned()))?;
    Ok(Some(Cow::Owned(decoded)))
}
