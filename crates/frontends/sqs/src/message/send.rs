//! `SendMessage` and its batch.

use push_queue::Position;
use queues::Traffic;
use serde_json::{Value, json};

use super::attribute::checksum;
use super::content::{Content, Rules};
use super::{md5, sequence_number};
use crate::batch::Batch;
use crate::context::Context;
use crate::error::{Result, Service, invalid_quoting};
use crate::protocol::Params;
use crate::queue::settings::{self, DELAY_SECONDS};
use crate::queue::{Queue, is_fifo};

const MAX_ATTRIBUTES: usize = 10;

pub(crate) async fn send(context: &mut Context, params: Params<'_>, batch: Batch<'_>) -> Result<Value> {
    context.queues.wait_for_quota(Traffic::Sent).await?;
    let queue = Queue::of(context, params)?;
    let rules = Rules {
        body: "MessageBody",
        is_fifo: is_fifo(&queue),
        is_content_based: settings::get(&queue, "ContentBasedDeduplication") == Some("true"),
        max_bytes: settings::number(&queue, "MaximumMessageSize") as usize,
        max_attributes: MAX_ATTRIBUTES,
    };
    let mut messages = Vec::new();
    for (content, entry) in rules.read(context, &batch)?.into_iter().zip(&batch.entries) {
        messages.push(match content.and_then(|content| Ok((content, delay_seconds(&queue, *entry)?))) {
            Ok((content, delay)) => {
                let routed = context.queues.route_to(&queue.name, &content.to_message(context, delay))?;
                Ok((content, routed))
            }
            Err(error) => Err(error),
        });
    }
    let describe = |(content, position): (Content<'_>, Position)| {
        json!({
            "MessageId": position.duplicate_of.unwrap_or(content.id),
            "SequenceNumber": rules.is_fifo.then(|| sequence_number(position.offset)),
            "MD5OfMessageBody": md5(content.body.as_bytes()),
            "MD5OfMessageAttributes": checksum(&content.attributes),
            "MD5OfMessageSystemAttributes": checksum(&content.system_attributes),
        })
    };
    let results = context.store(messages).await.into_iter().map(|result| result.map(describe));
    batch.respond(Service::Sqs, results.collect())
}

fn delay_seconds(queue: &Queue, entry: Params<'_>) -> Result<i64> {
    match entry.number("DelaySeconds", DELAY_SECONDS)? {
        Some(seconds) if !is_fifo(queue) => Ok(seconds),
        None | Some(0) => Ok(settings::number(queue, "DelaySeconds")),
        Some(seconds) => {
            let reason = "The request include parameter that is not valid for this queue type"; // Amazon's wording
            Err(invalid_quoting("DelaySeconds", &seconds.to_string(), reason))
        }
    }
}
