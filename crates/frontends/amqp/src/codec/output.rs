//! Encodes the methods and messages that the server sends.

use amqp_routing::{Route, Table};
use bytes::{BufMut, BytesMut};

use super::frame::{BODY, FRAME_END, FRAMING_BYTES, HEADER, HEARTBEAT, METHOD};
use super::method::{MethodId, Tuning};
use crate::exception::Exception;

const NO_ROUTE: u16 = 312;

/// A method of the server.
pub(crate) enum Response<'a> {
    Start {
        properties: &'a Table,
        mechanisms: &'a str,
    },
    Tune(Tuning),
    /// Closes the connection on channel 0, and any other channel itself. The id is that of the method that failed.
    Close(&'a Exception, MethodId),
    Blocked {
        reason: &'a str,
    },
    Unblocked,
    /// The success of this method, if it has no result.
    Ok(MethodId),
    QueueDeclared {
        name: &'a str,
        ready: u64,
        consumers: u64,
    },
    /// The success of `queue.purge` or `queue.delete`, with the number of messages.
    Removed(MethodId, u64),
    /// The success of `basic.consume` or `basic.cancel`, with the consumer's tag.
    Consumer(MethodId, &'a str),
    Cancel {
        consumer: &'a str,
    },
    Return(Route<'a>),
    Deliver {
        consumer: &'a str,
        tag: u64,
        is_redelivered: bool,
        route: Route<'a>,
    },
    Got {
        tag: u64,
        is_redelivered: bool,
        route: Route<'a>,
        ready: u64,
    },
    GotNothing,
    /// `basic.ack` or `basic.nack`.
    Confirm {
        tag: u64,
        is_multiple: bool,
        is_stored: bool,
    },
}

/// The bytes that wait for the socket.
pub(crate) struct Output {
    pub(crate) bytes: BytesMut,
    pub(crate) max_frame_bytes: usize,
    /// True once nothing more may be sent.
    pub(crate) is_closed: bool,
}

impl Output {
    pub(crate) fn new(max_frame_bytes: u32) -> Self {
        Output { bytes: BytesMut::new(), max_frame_bytes: max_frame_bytes as usize, is_closed: false }
    }

    pub(crate) fn method(&mut self, channel: u16, response: Response<'_>) {
        self.frame(METHOD, channel, |to| encode(channel, response, Writer(to)));
    }

    /// Writes the content that follows a method: encoded properties, and the body.
    pub(crate) fn content(&mut self, channel: u16, properties: &[u8], body: &[u8]) {
        self.frame(HEADER, channel, |to| {
            Writer(to).id(60, 0).u64(body.len() as u64); // the class, and the weight
            to.put_slice(properties);
        });
        for part in body.chunks(self.max_frame_bytes - FRAMING_BYTES) {
            self.frame(BODY, channel, |to| to.put_slice(part));
        }
    }

    pub(crate) fn heartbeat(&mut self) {
        self.frame(HEARTBEAT, 0, |_| {});
    }

    fn frame(&mut self, kind: u8, channel: u16, payload: impl FnOnce(&mut BytesMut)) {
        if self.is_closed {
            return;
        }
        Writer(&mut self.bytes).u8(kind).u16(channel).u32(0);
        let start = self.bytes.len();
        payload(&mut self.bytes);
        let length = (self.bytes.len() - start) as u32;
        self.bytes[start - 4..start].copy_from_slice(&length.to_be_bytes());
        self.bytes.put_u8(FRAME_END);
    }
}

fn encode(channel: u16, response: Response<'_>, to: Writer<'_>) {
    match response {
        Response::Start { properties, mechanisms } => {
            to.id(10, 10).u8(0).u8(9).long(properties.fields().encoded()).long(mechanisms.as_bytes()).long(b"en_US")
        }
        Response::Tune(Tuning { channels, frame_bytes, heartbeat_seconds }) => {
            to.id(10, 30).u16(channels).u32(frame_bytes).u16(heartbeat_seconds)
        }
        Response::Close(exception, MethodId(class, method)) => {
            let to = if channel == 0 { to.id(10, 50) } else { to.id(20, 40) };
            to.u16(exception.code as u16).text(&exception.to_string()).id(class, method)
        }
        Response::Blocked { reason } => to.id(10, 60).text(reason),
        Response::Unblocked => to.id(10, 61),
        Response::Ok(MethodId(10, 40)) => to.id(10, 41).text(""),
        Response::Ok(MethodId(20, 10)) => to.id(20, 11).long(b""),
        Response::Ok(MethodId(20, 20)) => to.id(20, 21).u8(1),
        Response::Ok(MethodId(30, 10)) => to.id(30, 11).u16(1),
        Response::Ok(MethodId(40, 40)) => to.id(40, 51),
        Response::Ok(MethodId(class, method)) => to.id(class, method + 1),
        Response::QueueDeclared { name, ready, consumers } => to.id(50, 11).text(name).count(ready).count(consumers),
        Response::Removed(MethodId(class, method), messages) => to.id(class, method + 1).count(messages),
        Response::Consumer(MethodId(class, method), consumer) => to.id(class, method + 1).text(consumer),
        Response::Cancel { consumer } => to.id(60, 30).text(consumer).u8(1), // with `no-wait`
        Response::Return(route) => to.id(60, 50).u16(NO_ROUTE).text("NO_ROUTE").route(route),
        Response::Deliver { consumer, tag, is_redelivered, route } => {
            to.id(60, 60).text(consumer).u64(tag).u8(is_redelivered.into()).route(route)
        }
        Response::Got { tag, is_redelivered, route, ready } => {
            to.id(60, 71).u64(tag).u8(is_redelivered.into()).route(route).count(ready)
        }
        Response::GotNothing => to.id(60, 72).text(""),
        Response::Confirm { tag, is_multiple, is_stored } => {
            to.id(60, if is_stored { 80 } else { 120 }).u64(tag).u8(is_multiple.into())
        }
    };
}

/// Writes the fields of a payload.
struct Writer<'a>(&'a mut BytesMut);

impl Writer<'_> {
    fn bytes(self, bytes: &[u8]) -> Self {
        self.0.extend_from_slice(bytes);
        self
    }

    fn id(self, class: u16, method: u16) -> Self {
        self.u16(class).u16(method)
    }

    fn u8(self, value: u8) -> Self {
        self.bytes(&[value])
    }

    fn u16(self, value: u16) -> Self {
        self.bytes(&value.to_be_bytes())
    }

    fn u32(self, value: u32) -> Self {
        self.bytes(&value.to_be_bytes())
    }

    fn u64(self, value: u64) -> Self {
        self.bytes(&value.to_be_bytes())
    }

    /// Writes a count. Several clients read it as a signed number.
    fn count(self, count: u64) -> Self {
        self.u32(count.min(i32::MAX as u64) as u32)
    }

    /// Writes a short string. Only the text of an error can be too long, and is cut off.
    fn text(self, text: &str) -> Self {
        let text = &text[..text.floor_char_boundary(255)];
        self.u8(text.len() as u8).bytes(text.as_bytes())
    }

    fn long(self, bytes: &[u8]) -> Self {
        self.u32(bytes.len() as u32).bytes(bytes)
    }

    fn route(self, Route { exchange, key }: Route<'_>) -> Self {
        self.text(exchange).text(key)
    }
}
