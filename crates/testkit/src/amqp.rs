//! A small AMQP 0-9-1 client with one channel, for tests that need exact control over time and acknowledgements. It
//! shares no code with the broker.

use std::collections::VecDeque;
use std::io;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The maximum size of a frame.
const FRAME_BYTES: u32 = 131_072;

/// The value of an argument of a queue.
#[derive(Clone, Copy, Debug)]
pub enum Argument<'a> {
    /// A number.
    Int(i32),
    /// A string.
    Text(&'a str),
}

/// Something that the server sends on its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A message for the consumer.
    Delivery(Delivery),
    /// The result of a publish, and with `is_multiple` of all earlier ones.
    Confirm {
        /// The number of the publish, from 1.
        tag: u64,
        /// True if the earlier publishes without a result have the same one.
        is_multiple: bool,
        /// False for a nack.
        is_stored: bool,
    },
    /// `connection.blocked` (true) or `connection.unblocked`.
    Blocked(bool),
    /// The consumer's queue was deleted.
    Cancelled,
}

/// A delivered message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The delivery tag.
    pub tag: u64,
    /// The flag `redelivered`.
    pub is_redelivered: bool,
    /// The body.
    pub body: Bytes,
}

/// A connection with one open channel. An error of the server becomes an [`io::Error`] with its text.
#[derive(Debug)]
pub struct AmqpClient<S> {
    stream: S,
    input: BytesMut,
    events: VecDeque<Event>,
    /// The delivery whose content is arriving, with its body so far and the size of the whole.
    arriving: Option<(Delivery, BytesMut, u64)>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> AmqpClient<S> {
    /// Logs in as `guest`, without heartbeats.
    pub async fn open(stream: S) -> io::Result<Self> {
        Self::open_as(stream, "guest", "guest", "/").await
    }

    /// Logs in to a virtual host, without heartbeats.
    pub async fn open_as(stream: S, user: &str, password: &str, vhost: &str) -> io::Result<Self> {
        let mut client = AmqpClient { stream, input: BytesMut::new(), events: VecDeque::new(), arriving: None };
        client.stream.write_all(b"AMQP\0\0\x09\x01").await?;
        client.reply().await?;
        let flags = [short("connection.blocked"), b"t\x01".into(), short("consumer_cancel_notify"), b"t\x01".into()];
        let properties = long(&[short("capabilities"), b"F".into(), long(&flags.concat())].concat());
        let login = long(format!("\0{user}\0{password}").as_bytes());
        client.call(0, (10, 11), &[&properties, &short("PLAIN"), &login, &short("en_US")]).await?;
        client.stream.write_all(&method(0, (10, 31), &[&[0, 1], &FRAME_BYTES.to_be_bytes(), &[0, 0]])).await?;
        client.call(0, (10, 40), &[&short(vhost), &[0, 0]]).await?;
        client.call(1, (20, 10), &[&[0]]).await?;
        Ok(client)
    }

    /// Declares a durable queue, and returns the number of its ready messages.
    pub async fn declare(&mut self, queue: &str, arguments: &[(&str, Argument<'_>)]) -> io::Result<u32> {
        let field = |(name, value): &(&str, Argument<'_>)| match value {
            Argument::Int(number) => [short(name), b"I".into(), number.to_be_bytes().into()].concat(),
            Argument::Text(text) => [short(name), b"S".into(), long(text.as_bytes())].concat(),
        };
        self.declare_with(queue, 0b10, &arguments.iter().flat_map(field).collect::<Vec<u8>>()).await
    }

    /// Declares an exclusive queue.
    pub async fn declare_exclusive(&mut self, queue: &str) -> io::Result<u32> {
        self.declare_with(queue, 0b100, &[]).await
    }

    /// Returns the number of ready messages of a queue that must exist.
    pub async fn count(&mut self, queue: &str) -> io::Result<u32> {
        self.declare_with(queue, 0b1, &[]).await
    }

    async fn declare_with(&mut self, queue: &str, flags: u8, arguments: &[u8]) -> io::Result<u32> {
        let reply = self.call(1, (50, 10), &[&[0, 0], &short(queue), &[flags], &long(arguments)]).await?;
        Ok((&reply[reply.len() - 8..]).get_u32())
    }

    /// Discards the ready messages of a queue.
    pub async fn purge(&mut self, queue: &str) -> io::Result<()> {
        self.call(1, (50, 30), &[&[0, 0], &short(queue), &[0]]).await.map(drop)
    }

    /// Deletes a queue, and returns the number of its ready messages.
    pub async fn delete(&mut self, queue: &str) -> io::Result<u32> {
        let reply = self.call(1, (50, 40), &[&[0, 0], &short(queue), &[0]]).await?;
        Ok((&reply[reply.len() - 4..]).get_u32())
    }

    /// Binds a queue to `amq.fanout`.
    pub async fn bind_to_fanout(&mut self, queue: &str) -> io::Result<()> {
        self.bind(queue, "amq.fanout", "").await
    }

    /// Binds a queue to an exchange.
    pub async fn bind(&mut self, queue: &str, exchange: &str, key: &str) -> io::Result<()> {
        self.call(1, (50, 20), &[&[0, 0], &short(queue), &short(exchange), &short(key), &[0], &long(&[])])
            .await
            .map(drop)
    }

    /// Enables publisher confirms.
    pub async fn enable_confirms(&mut self) -> io::Result<()> {
        self.call(1, (85, 10), &[&[0]]).await.map(drop)
    }

    /// Enables transactions.
    pub async fn enable_transactions(&mut self) -> io::Result<()> {
        self.call(1, (90, 10), &[]).await.map(drop)
    }

    /// Commits the transaction.
    pub async fn commit(&mut self) -> io::Result<()> {
        self.call(1, (90, 20), &[]).await.map(drop)
    }

    /// Publishes a message.
    pub async fn publish(&mut self, exchange: &str, key: &str, priority: u8, body: &[u8]) -> io::Result<()> {
        self.publish_with((exchange, key), false, priority, body).await
    }

    /// Publishes the only message of this connection, and succeeds if the queue has stored it.
    pub async fn publish_confirmed(&mut self, queue: &str, body: &[u8]) -> io::Result<()> {
        self.enable_confirms().await?;
        self.publish_with(("", queue), true, 0, body).await?;
        match self.next().await? {
            Event::Confirm { is_stored: true, .. } => Ok(()),
            other => Err(io::Error::other(format!("{other:?}"))),
        }
    }

    async fn publish_with(
        &mut self,
        route: (&str, &str),
        is_mandatory: bool,
        priority: u8,
        body: &[u8],
    ) -> io::Result<()> {
        let header = [&[0, 60, 0, 0][..], &(body.len() as u64).to_be_bytes(), &[0x18, 0, 2, priority]].concat();
        let publish = method(1, (60, 40), &[&[0, 0], &short(route.0), &short(route.1), &[is_mandatory.into()]]);
        let parts = body.chunks(FRAME_BYTES as usize - 8).map(|part| frame(3, 1, part));
        self.stream
            .write_all(&[publish, frame(2, 1, &header)].into_iter().chain(parts).collect::<Vec<_>>().concat())
            .await
    }

    /// Starts a consumer that acknowledges its messages. A prefetch limit of 0 means none.
    pub async fn consume(&mut self, queue: &str, prefetch: u16, is_exclusive: bool) -> io::Result<()> {
        self.call(1, (60, 10), &[&[0; 4], &prefetch.to_be_bytes(), &[0]]).await?;
        let flags = u8::from(is_exclusive) << 2;
        self.call(1, (60, 20), &[&[0, 0], &short(queue), &short(""), &[flags], &long(&[])]).await.map(drop)
    }

    /// Takes the next message of a queue with `basic.get`, if there is one. It must be acknowledged.
    pub async fn get(&mut self, queue: &str) -> io::Result<Option<Delivery>> {
        let mut reply = self.call(1, (60, 70), &[&[0, 0], &short(queue), &[0]]).await?;
        if reply.len() == 1 {
            return Ok(None); // `get-empty` has only an empty string
        }
        self.expect_content(&mut reply);
        self.delivery().await.map(Some)
    }

    /// Removes the next message from a queue with `basic.get`, and ignores its content. Returns false if there is none.
    pub async fn discard_next(&mut self, queue: &str) -> io::Result<bool> {
        Ok(self.call(1, (60, 70), &[&[0, 0], &short(queue), &[1]]).await?.len() > 1)
    }

    /// Returns a message to its queue with `basic.nack`.
    pub async fn nack(&mut self, tag: u64) -> io::Result<()> {
        self.stream.write_all(&method(1, (60, 120), &[&tag.to_be_bytes(), &[0b10]])).await
    }

    /// Acknowledges a message.
    pub async fn ack(&mut self, tag: u64) -> io::Result<()> {
        self.stream.write_all(&method(1, (60, 80), &[&tag.to_be_bytes(), &[0]])).await
    }

    /// Rejects a message.
    pub async fn reject(&mut self, tag: u64, requeue: bool) -> io::Result<()> {
        self.stream.write_all(&method(1, (60, 90), &[&tag.to_be_bytes(), &[requeue.into()]])).await
    }

    /// Closes the connection in order.
    pub async fn close(mut self) -> io::Result<()> {
        self.call(0, (10, 50), &[&[0, 200], &short(""), &[0; 4]]).await.map(drop)
    }

    /// Waits for the next event. It may be cancelled.
    pub async fn next(&mut self) -> io::Result<Event> {
        loop {
            if let Some(event) = self.events.pop_front() {
                return Ok(event);
            }
            self.read_frame().await?;
        }
    }

    /// Waits for the next delivery, and drops other events.
    pub async fn delivery(&mut self) -> io::Result<Delivery> {
        loop {
            if let Event::Delivery(delivery) = self.next().await? {
                return Ok(delivery);
            }
        }
    }

    async fn call(&mut self, channel: u16, id: (u16, u16), fields: &[&[u8]]) -> io::Result<Bytes> {
        self.stream.write_all(&method(channel, id, fields)).await?;
        self.reply().await
    }

    async fn reply(&mut self) -> io::Result<Bytes> {
        loop {
            if let Some(fields) = self.read_frame().await? {
                return Ok(fields);
            }
        }
    }

    /// Reads a frame. Returns its fields if it is the reply to a call.
    async fn read_frame(&mut self) -> io::Result<Option<Bytes>> {
        let size = |input: &[u8]| input.get(3..7).map(|mut length| length.get_u32() as usize + 8);
        while size(&self.input).is_none_or(|size| self.input.len() < size) {
            self.input.reserve(4096);
            if self.stream.read_buf(&mut self.input).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        let frame = self.input.split_to(size(&self.input).unwrap_or_default()).freeze();
        let mut fields = frame.slice(7..frame.len() - 1);
        match (frame[0], &mut self.arriving) {
            (1, _) => return self.take_method((fields.get_u16(), fields.get_u16()), fields),
            (2, Some((_, _, size))) => *size = (&fields[4..]).get_u64(),
            (3, Some((_, body, _))) => body.put(fields),
            _ => {}
        }
        if let Some((delivery, body, _)) = self.arriving.take_if(|(_, body, size)| body.len() as u64 == *size) {
            self.events.push_back(Event::Delivery(Delivery { body: body.freeze(), ..delivery }));
        }
        Ok(None)
    }

    fn take_method(&mut self, id: (u16, u16), mut fields: Bytes) -> io::Result<Option<Bytes>> {
        match id {
            (10, 50) | (20, 40) | (60, 50) => {
                return Err(io::Error::other(String::from_utf8_lossy(&fields[3..fields.len() - 4]).into_owned()));
            }
            (10, 60 | 61) => self.events.push_back(Event::Blocked(id.1 == 60)),
            (60, 30) => self.events.push_back(Event::Cancelled),
            (60, 80 | 120) => {
                let (tag, is_multiple) = (fields.get_u64(), fields.get_u8() & 1 == 1);
                self.events.push_back(Event::Confirm { tag, is_multiple, is_stored: id.1 == 80 });
            }
            (60, 60) => {
                fields.advance(1 + usize::from(fields[0])); // the consumer's tag
                self.expect_content(&mut fields);
            }
            _ => return Ok(Some(fields)),
        }
        Ok(None)
    }

    /// Takes the tag and the flag `redelivered` of a message whose content follows.
    fn expect_content(&mut self, fields: &mut Bytes) {
        let delivery = Delivery { tag: fields.get_u64(), is_redelivered: fields.get_u8() == 1, body: Bytes::new() };
        self.arriving = Some((delivery, BytesMut::new(), u64::MAX));
    }
}

fn short(text: &str) -> Vec<u8> {
    [&[text.len() as u8], text.as_bytes()].concat()
}

fn long(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

fn frame(kind: u8, channel: u16, payload: &[u8]) -> Vec<u8> {
    [&[kind][..], &channel.to_be_bytes(), &long(payload), &[0xce]].concat()
}

fn method(channel: u16, (class, method): (u16, u16), fields: &[&[u8]]) -> Vec<u8> {
    frame(1, channel, &[&class.to_be_bytes()[..], &method.to_be_bytes(), &fields.concat()].concat())
}
