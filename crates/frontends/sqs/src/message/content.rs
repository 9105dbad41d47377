//! Checks the new messages of a request, for a queue or for a topic.

use std::borrow::Cow;

use security::sha256;
use uuid::Uuid;

use super::attribute::{Attribute, Attributes};
use super::is_allowed;
use crate::batch::Batch;
use crate::context::Context;
use crate::error::{Kind, Result, invalid, invalid_quoting, missing};
use crate::protocol::Params;
use crate::queue::settings::MAX_MESSAGE_BYTES;

/// The only system attribute that a client can set.
pub(super) const TRACE: &str = "AWSTraceHeader";
pub(super) const MAX_TRACE_BYTES: usize = 4096;

const MAX_ID_LENGTH: usize = 128;

/// The rules of a queue or a topic for new messages.
pub(crate) struct Rules {
    /// The name of the member with the body.
    pub(crate) body: &'static str,
    pub(crate) is_fifo: bool,
    /// True if the hash of the body is the default deduplication id.
    pub(crate) is_content_based: bool,
    pub(crate) max_bytes: usize,
    pub(crate) max_attributes: usize,
}

/// A valid new message.
#[derive(Clone)]
pub(crate) struct Content<'a> {
    pub(crate) id: Uuid,
    pub(crate) body: Cow<'a, str>,
    pub(crate) attributes: Attributes<'a>,
    pub(super) system_attributes: Attributes<'a>,
    /// The topic that the message is published to.
    pub(crate) topic: Option<&'a str>,
    pub(super) group: Option<&'a str>,
    pub(super) deduplication_id: Option<Cow<'a, str>>,
}

impl Rules {
    /// Returns the message or the error of each entry. Some errors fail the whole request, as at Amazon.
    pub(crate) fn read<'a>(&self, context: &Context, batch: &Batch<'a>) -> Result<Vec<Result<Content<'a>>>> {
        for entry in batch.entries.iter().filter(|_| self.is_fifo) {
            if entry.text("MessageGroupId")?.is_none() {
                let error = missing("MessageGroupId");
                return Err(if batch.is_single() {
                    error
                } else {
                    Kind::InvalidParameterValueException.because(error.message)
                });
            }
            if entry.text("MessageDeduplicationId")?.is_none() && !self.is_content_based {
                return Err(Kind::InvalidParameterValueException.because(
                    "The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided \
                     explicitly",
                ));
            }
        }
        let all: Vec<_> = batch.entries.iter().map(|entry| self.read_one(context, *entry)).collect();
        let total: usize = all.iter().flatten().map(Content::size_bytes).sum();
        if total > MAX_MESSAGE_BYTES && !batch.is_single() {
            let reason =
                format!("Batch requests cannot be longer than {MAX_MESSAGE_BYTES} bytes. You have sent {total} bytes.");
            return Err(Kind::BatchRequestTooLong.because(reason));
        }
        let too_long = || {
            let reason = format!("Message must be shorter than {} bytes", self.max_bytes);
            Kind::InvalidParameterValueException
                .because(format!("One or more parameters are invalid. Reason: {reason}."))
        };
        let check_size =
            |content: Content<'a>| if content.size_bytes() > self.max_bytes { Err(too_long()) } else { Ok(content) };
        Ok(all.into_iter().map(|content| content.and_then(check_size)).collect())
    }

    fn read_one<'a>(&self, context: &Context, entry: Params<'a>) -> Result<Content<'a>> {
        let body = entry.required(self.body)?;
        if !is_allowed(body) {
            return Err(Kind::InvalidMessageContents.because(
                "Invalid characters found. Valid unicode characters are #x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | \
                 #x10000 to #x10FFFF",
            ));
        }
        let attributes = Attribute::read_all(entry, "MessageAttributes")?;
        if attributes.len() > self.max_attributes {
            return Err(invalid(
                "MessageAttributes",
                format!("A message has at most {} attributes", self.max_attributes),
            ));
        }
        let system_attributes = Attribute::read_all(entry, "MessageSystemAttributes")?;
        if system_attributes
            .iter()
            .any(|(name, it)| *name != TRACE || it.data_type != "String" || it.value.len() > MAX_TRACE_BYTES)
        {
            return Err(invalid(
                "MessageSystemAttributes",
                format!("Only {TRACE} can be set, to a String of up to {MAX_TRACE_BYTES} bytes"),
            ));
        }
        let deduplication_id = match read_id(entry, "MessageDeduplicationId")? {
            Some(_) if !self.is_fifo => {
                return Err(invalid("MessageDeduplicationId", "Only FIFO queues and topics deduplicate"));
            }
            Some(id) => Some(id.into()),
            None => self.is_fifo.then(|| sha256(body.as_bytes()).into()),
        };
        let group = read_id(entry, "MessageGroupId")?;
        Ok(Content {
            id: context.new_id(),
            topic: None,
            body: body.into(),
            attributes,
            system_attributes,
            group,
            deduplication_id,
        })
    }
}

impl Content<'_> {
    fn size_bytes(&self) -> usize {
        let attributes = self.attributes.iter().map(|(name, it)| name.len() + it.data_type.len() + it.value.len());
        self.body.len() + attributes.sum::<usize>()
    }
}

/// Reads the id of a group, a deduplication or an attempt.
pub(super) fn read_id<'a>(params: Params<'a>, name: &str) -> Result<Option<&'a str>> {
    match params.text(name)? {
        Some(id) if !(1..=MAX_ID_LENGTH).contains(&id.len()) || !id.bytes().all(|byte| byte.is_ascii_graphic()) => {
            Err(invalid_quoting(
                name,
                id,
                format!("{name} can only include alphanumeric and punctuation characters. 1 to 128 in length"),
            ))
        }
        id => Ok(id),
    }
}
