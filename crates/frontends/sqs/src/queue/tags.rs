//! The tags of a queue.

use serde_json::{Value, json};

use super::Queue;
use crate::attributes::{add_tags, remove_tags, tags};
use crate::context::Context;
use crate::error::{Result, invalid, missing};
use crate::protocol::Params;

pub(crate) async fn add(context: &Context, params: Params<'_>) -> Result<Value> {
    let queue = Queue::of(context, params)?;
    let new = params.text_map("Tags")?;
    if new.is_empty() {
        return Err(missing("Tags"));
    }
    queue.alter(context, |queue| add_tags(&mut queue.attributes, &new)).await
}

pub(crate) async fn remove(context: &Context, params: Params<'_>) -> Result<Value> {
    let queue = Queue::of(context, params)?;
    if params.texts("TagKeys")?.is_empty() {
        return Err(invalid("TagKeys", "It needs at least one key"));
    }
    queue.alter(context, |queue| params.texts("TagKeys").map(|keys| remove_tags(&mut queue.attributes, &keys))).await
}

pub(crate) fn list(context: &Context, params: Params<'_>) -> Result<Value> {
    Ok(json!({ "Tags": tags(&Queue::of(context, params)?.attributes).collect::<Value>() }))
}
