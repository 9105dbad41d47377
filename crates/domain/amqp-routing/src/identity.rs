//! Keeps a message with an [id](Message::id) the same message while it passes through dead-letter queues.
//!
//! A dead letter is built in AMQP's terms, which have no key, and limit the size of headers. So both are copied from the
//! original. The deduplication id is not: the next queue would take the message for a repeat, and drop it. A
//! [`transfer_id`] replaces it.

use push_queue::{DEDUPLICATION_HEADER, DUE_HEADER, DeadLetter, ID_HEADER, Message, POLICY_TTL_HEADER, QueueId};

use crate::record::{DEAD_LETTER, DELIVERIES_HEADER, KEY_HEADER, OMITTED_HEADER, SENT_HEADER, is_reserved};

/// The past of a message, before it came into its queue.
pub struct History<'a> {
    /// The time at which a client has sent the message.
    pub sent_ms: i64,
    /// The number of its deliveries from other queues.
    pub deliveries: u32,
    /// The queue from which it has come as a dead letter.
    pub source: Option<&'a str>,
    /// The first queue in which it has become a dead letter.
    pub first_source: Option<&'a str>,
}

impl<'a> History<'a> {
    /// Reads the headers of a message.
    pub fn of(message: &'a Message) -> Self {
        let queue_in =
            |header: &[u8]| message.header(DEAD_LETTER).and_then(|_| std::str::from_utf8(message.header(header)?).ok());
        History {
            sent_ms: message.number(SENT_HEADER).unwrap_or(message.timestamp_ms()),
            deliveries: message.number(DELIVERIES_HEADER).and_then(|count| count.try_into().ok()).unwrap_or(0),
            source: queue_in(b"x-last-death-queue"),
            first_source: queue_in(b"x-first-death-queue"),
        }
    }
}

/// Returns true for the headers that the broker writes or interprets.
pub fn is_broker_header(name: &[u8]) -> bool {
    is_reserved(name)
        || ["x-death", KEY_HEADER, OMITTED_HEADER].iter().any(|own| name == own.as_bytes())
        || ["x-first-death-", "x-last-death-"].iter().any(|prefix| name.starts_with(prefix.as_bytes()))
}

/// Returns the deduplication id with which a message leaves a queue. It is the same after a failover, but not after a replay.
pub fn transfer_id(from: QueueId, offset: i64, first_leased_ms: i64) -> String {
    format!("{}-{offset}-{first_leased_ms}", from.0)
}

/// Returns a copy of a dead letter, with the identity and the history of the original.
pub(crate) fn with_identity(copy: Message, from: QueueId, letter: &DeadLetter) -> Message {
    let DeadLetter { message, releases, offset, first_leased_ms, .. } = letter;
    if message.id().is_none() {
        return copy;
    }
    let history = History::of(message);
    let sent_ms = history.sent_ms.to_string();
    let deliveries = history.deliveries.saturating_add(*releases).to_string();
    let history = [(SENT_HEADER, sent_ms.as_bytes()), (DELIVERIES_HEADER, deliveries.as_bytes())];
    let id = offset.map(|offset| transfer_id(from, offset, first_leased_ms.unwrap_or(copy.timestamp_ms())));
    let id = id.as_ref().map(|id| (DEDUPLICATION_HEADER, id.as_bytes()));
    let added = copy.headers().filter(|(name, _)| is_broker_header(name) && *name != KEY_HEADER.as_bytes());
    Message::new(
        copy.timestamp_ms(),
        message.key(),
        message.body(),
        lasting_headers(message).chain(added).chain(history).chain(id),
    )
}

/// Returns a message as a new one for another queue. If it has an id, it loses its history.
pub fn resent(message: &Message, transfer_id: Option<&str>, now_ms: i64) -> Message {
    let id = transfer_id.map(|id| (DEDUPLICATION_HEADER, id.as_bytes()));
    if message.id().is_some() {
        return Message::new(now_ms, message.key(), message.body(), lasting_headers(message).chain(id));
    }
    let of_old_queue = [DEDUPLICATION_HEADER, DUE_HEADER, POLICY_TTL_HEADER, DEAD_LETTER];
    let headers = message.headers().filter(|(name, _)| !of_old_queue.contains(name));
    Message::new(now_ms, message.key(), message.body(), headers.chain(id))
}

fn lasting_headers(message: &Message) -> impl Iterator<Item = (&[u8], &[u8])> + Clone {
    message.headers().filter(|(name, _)| *name == ID_HEADER || !is_broker_header(name))
}
