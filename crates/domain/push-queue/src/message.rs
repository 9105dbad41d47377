//! A message: the content of a record, in one buffer.

use bytes::{BufMut, Bytes};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_bytes::ByteBuf;
use uuid::Uuid;

/// The header with a message's priority, as a decimal number. Higher priorities are delivered first.
pub const PRIORITY_HEADER: &[u8] = b"queue.priority";

/// The header with the milliseconds after its arrival at which a message expires, as a decimal number.
pub const TTL_HEADER: &[u8] = b"queue.ttl.ms";

/// The header with the TTL that the queue's policy had when the message arrived. The queue's owner adds it.
pub const POLICY_TTL_HEADER: &[u8] = b"queue.policy.ttl.ms";

/// The header with the time before which a message is not delivered, in milliseconds since 1970.
pub const DUE_HEADER: &[u8] = b"queue.due.ms";

/// The header with the UUID that a gateway has given to a message. A dead letter keeps it.
pub const ID_HEADER: &[u8] = b"queue.message.id";

/// The header by which a queue with [`Deduplication`](crate::Deduplication) recognizes a repeated message.
pub const DEDUPLICATION_HEADER: &[u8] = b"queue.deduplication.id";

/// The header with the [end](crate::End) of a list at which a message was pushed.
pub const END_HEADER: &[u8] = b"queue.end";

const TIMESTAMP_BYTES: usize = 8;
const LENGTH_BYTES: usize = 4;

/// A message. A clone shares the buffer.
///
/// The buffer has the timestamp, followed by fields that each start with their length: the body, the key, and the name
/// and value of each header. Numbers are little-endian. Brokers send this buffer to each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message(Bytes);

impl Message {
    /// Copies the parts into a new message. An empty key means no key.
    pub fn new<'a>(
        timestamp_ms: i64,
        key: &'a [u8],
        body: &'a [u8],
        headers: impl Iterator<Item = (&'a [u8], &'a [u8])> + Clone,
    ) -> Self {
        let fields = [body, key].into_iter().chain(headers.flat_map(|(name, value)| [name, value]));
        let size: usize = fields.clone().map(|field| LENGTH_BYTES + field.len()).sum();
        let mut buffer = Vec::with_capacity(TIMESTAMP_BYTES + size);
        buffer.put_i64_le(timestamp_ms);
        for field in fields {
            buffer.put_u32_le(u32::try_from(field.len()).expect("no protocol accepts 4 GiB"));
            buffer.put_slice(field);
        }
        Message(buffer.into())
    }

    /// Returns the message whose [`buffer`](Self::buffer) this is, or `None` if it is too short.
    pub fn from_buffer(buffer: Bytes) -> Option<Self> {
        (buffer.len() >= TIMESTAMP_BYTES).then_some(Message(buffer))
    }

    /// Returns the whole message.
    pub fn buffer(&self) -> &[u8] {
        &self.0
    }

    /// Returns the time at which the message was published, in milliseconds since 1970.
    pub fn timestamp_ms(&self) -> i64 {
        self.0.first_chunk().map_or(0, |bytes| i64::from_le_bytes(*bytes))
    }

    /// Returns a copy with another timestamp.
    pub(crate) fn with_timestamp(&self, timestamp_ms: i64) -> Self {
        Message([&timestamp_ms.to_le_bytes(), &self.0[TIMESTAMP_BYTES..]].concat().into())
    }

    /// Returns the body.
    pub fn body(&self) -> &[u8] {
        self.fields().next().unwrap_or_default()
    }

    /// Returns the body, which shares the message's buffer.
    pub fn shared_body(&self) -> Bytes {
        self.0.slice_ref(self.body())
    }

    /// Returns the key, which is empty if there is none.
    pub fn key(&self) -> &[u8] {
        self.fields().nth(1).unwrap_or_default()
    }

    /// Returns the names and values of the headers, in order.
    pub fn headers(&self) -> impl Iterator<Item = (&[u8], &[u8])> + Clone {
        let mut fields = self.fields().skip(2);
        std::iter::from_fn(move || Some((fields.next()?, fields.next()?)))
    }

    /// Returns the value of the last header with this name.
    pub fn header(&self, name: &[u8]) -> Option<&[u8]> {
        self.headers().filter(|(key, _)| *key == name).last().map(|(_, value)| value)
    }

    /// Returns the size of the whole message, which is what credits and memory limits count.
    pub fn size_bytes(&self) -> usize {
        self.0.len()
    }

    /// Returns the value of [`ID_HEADER`].
    pub fn id(&self) -> Option<Uuid> {
        Uuid::try_parse_ascii(self.header(ID_HEADER)?).ok()
    }

    /// Returns the value of a header that holds a decimal number.
    pub fn number(&self, name: &[u8]) -> Option<i64> {
        std::str::from_utf8(self.header(name)?).ok()?.trim().parse().ok()
    }

    /// Returns a copy with one more header, which holds a decimal number.
    pub(crate) fn with_number(&self, name: &[u8], number: i64) -> Self {
        let text = number.to_string();
        Message::new(self.timestamp_ms(), self.key(), self.body(), self.headers().chain([(name, text.as_bytes())]))
    }

    fn fields(&self) -> impl Iterator<Item = &[u8]> + Clone {
        let mut rest = &self.0[TIMESTAMP_BYTES..];
        std::iter::from_fn(move || {
            let (length, after) = rest.split_first_chunk::<LENGTH_BYTES>()?;
            let field;
            (field, rest) = after.split_at_checked(u32::from_le_bytes(*length) as usize)?;
            Some(field)
        })
    }
}

/// Messages that are stored in one batch, so either all or none, and with no other between them.
#[derive(Clone, Debug)]
pub struct Group {
    /// The first message. Its end and its deduplication id apply to all.
    pub first: Message,
    /// The others, which need `queue.version` 4.
    pub rest: Vec<Message>,
    /// True if the sender keeps the messages and tries again, so a full queue has not discarded them by rejecting them.
    pub is_retried: bool,
}

impl Group {
    /// Returns the size of all messages.
    pub fn size_bytes(&self) -> usize {
        self.iter().map(Message::size_bytes).sum()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Message> {
        [&self.first].into_iter().chain(&self.rest)
    }
}

impl From<Message> for Group {
    fn from(first: Message) -> Self {
        Group { first, rest: Vec::new(), is_retried: false }
    }
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Message {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let buffer = ByteBuf::deserialize(from)?.into_vec();
        Message::from_buffer(buffer.into()).ok_or_else(|| de::Error::custom("a message without a timestamp"))
    }
}
