//! RabbitMQ or Tidelog, by AMQP 0-9-1.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::stream::Socket;
use crate::Failure;

// The types of frames, and the last byte of each frame.
const METHOD: u8 = 1;
const HEADER: u8 = 2;
const BODY: u8 = 3;
const FRAME_END: u8 = 0xce;

/// The header of a frame: its type, its channel, and the length of its payload.
const FRAME_HEADER_BYTES: usize = 7;

/// Methods, each with its class.
type Method = (u16, u16);
const START: Method = (10, 10);
const START_OK: Method = (10, 11);
const TUNE: Method = (10, 30);
const TUNE_OK: Method = (10, 31);
const OPEN: Method = (10, 40);
const OPEN_OK: Method = (10, 41);
const CHANNEL_OPEN: Method = (20, 10);
const CHANNEL_OPEN_OK: Method = (20, 11);
const DECLARE: Method = (50, 10);
const DECLARE_OK: Method = (50, 11);
const QOS: Method = (60, 10);
const QOS_OK: Method = (60, 11);
const CONSUME: Method = (60, 20);
const CONSUME_OK: Method = (60, 21);
const PUBLISH: Method = (60, 40);
const DELIVER: Method = (60, 60);
const ACK: Method = (60, 80);
const CONFIRM: Method = (85, 10);
const CONFIRM_OK: Method = (85, 11);

#[derive(Clone, Copy)]
pub(super) enum QueueType {
    Classic,
    Quorum,
}

/// A connection to one queue.
pub(super) struct Amqp {
    socket: Socket,
    queue: String,
    queue_type: QueueType,
    /// True if the server sends messages to this connection.
    consumes: bool,
    pub(super) prefetch: u16,
}

impl Amqp {
    pub(super) async fn open(address: &str, queue: &str, queue_type: QueueType) -> Result<Self, Failure> {
        let mut amqp = Amqp {
            socket: Socket::connect(address).await?,
            queue: queue.to_owned(),
            queue_type,
            consumes: false,
            prefetch: 1,
        };
        amqp.socket.send(b"AMQP\0\0\x09\x01").await?;
        amqp.expect(START).await?;
        let login = arguments(|out| {
            out.put_u32(0); // no properties of the client
            put_short(out, "PLAIN");
            put_long(out, b"\0guest\0guest");
            put_short(out, "en_US");
        });
        amqp.call_on(0, START_OK, &login, TUNE).await.map(drop)?;
        // One channel, frames of 128 KiB, and no heartbeats.
        let limits = arguments(|out| {
            out.put_u16(1);
            out.put_u32(128 << 10);
            out.put_u16(0);
        });
        amqp.socket.send(&frame(METHOD, 0, &method(TUNE_OK, &limits))).await?;
        let host = arguments(|out| {
            put_short(out, "/");
            out.put_u16(0); // two reserved fields
        });
        amqp.call_on(0, OPEN, &host, OPEN_OK).await?;
        amqp.call(CHANNEL_OPEN, &[0], CHANNEL_OPEN_OK).await?;
        amqp.call(CONFIRM, &[0], CONFIRM_OK).await?;
        Ok(amqp)
    }

    pub(super) async fn create_queue(&mut self) -> Result<(), Failure> {
        const DURABLE: u8 = 2;
        let queue_type = match self.queue_type {
            QueueType::Classic => "classic",
            QueueType::Quorum => "quorum",
        };
        let table = arguments(|out| {
            put_short(out, "x-queue-type");
            out.put_u8(b'S');
            put_long(out, queue_type.as_bytes());
        });
        let queue = arguments(|out| {
            out.put_u16(0); // reserved
            put_short(out, &self.queue);
            out.put_u8(DURABLE);
            put_long(out, &table);
        });
        self.call(DECLARE, &queue, DECLARE_OK).await.map(drop)
    }

    pub(super) async fn send(&mut self, message: &[u8]) -> Result<(), Failure> {
        const HAS_DELIVERY_MODE: u16 = 1 << 12;
        const PERSISTENT: u8 = 2;
        let publish = arguments(|out| {
            out.put_u16(0); // reserved
            put_short(out, ""); // the default exchange, whose routing keys are the names of queues
            put_short(out, &self.queue);
            out.put_u8(0); // no flags
        });
        let header = arguments(|out| {
            out.put_u16(PUBLISH.0);
            out.put_u16(0); // reserved
            out.put_u64(message.len() as u64);
            out.put_u16(HAS_DELIVERY_MODE);
            out.put_u8(PERSISTENT);
        });
        let frames = [frame(METHOD, 1, &method(PUBLISH, &publish)), frame(HEADER, 1, &header), frame(BODY, 1, message)];
        self.socket.send(&frames.concat()).await?;
        self.expect(ACK).await.map(drop)
    }

    pub(super) async fn work(&mut self) -> Result<Bytes, Failure> {
        if !self.consumes {
            self.consume().await?;
            self.consumes = true;
        }
        let mut delivery = self.expect(DELIVER).await?;
        let name_length = usize::from(delivery.get_u8());
        delivery.advance(name_length); // the consumer's name
        let tag = delivery.get_u64();
        self.socket.receive(take_frame).await?; // the header
        let (_, message) = self.socket.receive(take_frame).await?;
        let ack = arguments(|out| {
            out.put_u64(tag);
            out.put_u8(0); // only this message
        });
        self.socket.send(&frame(METHOD, 1, &method(ACK, &ack))).await?;
        Ok(message)
    }

    /// Asks for messages.
    async fn consume(&mut self) -> Result<(), Failure> {
        let limit = arguments(|out| {
            out.put_u32(0); // no limit of bytes
            out.put_u16(self.prefetch);
            out.put_u8(0); // for each consumer
        });
        self.call(QOS, &limit, QOS_OK).await?;
        let consume = arguments(|out| {
            out.put_u16(0); // reserved
            put_short(out, &self.queue);
            put_short(out, ""); // the server chooses the consumer's name
            out.put_u8(0); // no flags, so messages must be acknowledged
            out.put_u32(0); // no further arguments
        });
        self.call(CONSUME, &consume, CONSUME_OK).await.map(drop)
    }

    async fn call(&mut self, asked: Method, arguments: &[u8], answer: Method) -> Result<Bytes, Failure> {
        self.call_on(1, asked, arguments, answer).await
    }

    async fn call_on(
        &mut self,
        channel: u16,
        asked: Method,
        arguments: &[u8],
        answer: Method,
    ) -> Result<Bytes, Failure> {
        self.socket.send(&frame(METHOD, channel, &method(asked, arguments))).await?;
        self.expect(answer).await
    }

    /// Waits for this method, and returns its arguments.
    async fn expect(&mut self, wanted: Method) -> Result<Bytes, Failure> {
        let (kind, mut payload) = self.socket.receive(take_frame).await?;
        let came = (payload.get_u16(), payload.get_u16());
        if kind != METHOD || came != wanted {
            let text = String::from_utf8_lossy(&payload);
            return Err(format!("the server sent {came:?}, not {wanted:?}: {text}").into());
        }
        Ok(payload)
    }
}

fn arguments(put: impl FnOnce(&mut BytesMut)) -> BytesMut {
    let mut arguments = BytesMut::new();
    put(&mut arguments);
    arguments
}

fn put_short(out: &mut BytesMut, text: &str) {
    out.put_u8(text.len() as u8);
    out.put_slice(text.as_bytes());
}

fn put_long(out: &mut BytesMut, bytes: &[u8]) {
    out.put_u32(bytes.len() as u32);
    out.put_slice(bytes);
}

fn method((class, method): Method, arguments: &[u8]) -> Vec<u8> {
    [&class.to_be_bytes(), &method.to_be_bytes(), arguments].concat()
}

fn frame(kind: u8, channel: u16, payload: &[u8]) -> Vec<u8> {
    let mut frame = Vec::with_capacity(FRAME_HEADER_BYTES + payload.len() + 1);
    frame.put_u8(kind);
    frame.put_u16(channel);
    frame.put_u32(payload.len() as u32);
    frame.put_slice(payload);
    frame.put_u8(FRAME_END);
    frame
}

/// Returns the type and the payload of the next frame.
fn take_frame(received: &mut BytesMut) -> Result<Option<(u8, Bytes)>, Failure> {
    let Some(mut header) = received.get(..FRAME_HEADER_BYTES) else { return Ok(None) };
    let (kind, _channel) = (header.get_u8(), header.get_u16());
    let bytes = header.get_u32() as usize;
    if received.len() < FRAME_HEADER_BYTES + bytes + 1 {
        return Ok(None);
    }
    received.advance(FRAME_HEADER_BYTES);
    let payload = received.split_to(bytes).freeze();
    received.advance(1);
    Ok(Some((kind, payload)))
}
