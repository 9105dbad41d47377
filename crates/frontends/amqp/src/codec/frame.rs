//! Splits the input into frames, and reads the fields of their payloads.

use std::sync::Arc;

use amqp_routing::{Fields, Table};

use crate::exception::{Code, Exception};

/// The first bytes of a connection.
pub(crate) const PROTOCOL_HEADER: &[u8; 8] = b"AMQP\x00\x00\x09\x01";

pub(super) const METHOD: u8 = 1;
pub(super) const HEADER: u8 = 2;
pub(super) const BODY: u8 = 3;
pub(super) const HEARTBEAT: u8 = 8;
pub(super) const FRAME_END: u8 = 0xce;

/// The class in the header frame of a message, before its unused weight.
const BASIC_CLASS: u32 = 60;

/// The size of a frame without its payload: type, channel, length and end marker.
pub(super) const FRAMING_BYTES: usize = 8;

/// A frame from the client.
pub(crate) struct Frame<'a> {
    pub(crate) channel: u16,
    pub(crate) payload: Payload<'a>,
    /// The size of the whole frame.
    pub(crate) size_bytes: usize,
}

/// The payload of a frame.
pub(crate) enum Payload<'a> {
    Method(&'a [u8]),
    /// The size of a message's body, and its encoded properties.
    Header(u64, &'a [u8]),
    Body(&'a [u8]),
    Heartbeat,
}

impl<'a> Frame<'a> {
    /// Returns the first frame of the input, or `None` if it is incomplete. `max_bytes` limits its payload.
    pub(crate) fn parse(input: &'a [u8], max_bytes: usize) -> Result<Option<Self>, Exception> {
        let Some((head, rest)) = input.split_first_chunk::<7>() else { return Ok(None) };
        let mut head = Reader(head);
        let (kind, channel, length) = (head.u8()?, head.u16()?, head.u32()? as usize);
        if length > max_bytes {
            return Err(Code::FrameError.because(format!("a frame has {length} bytes, and the maximum is {max_bytes}")));
        }
        let Some((payload, [end, ..])) = rest.split_at_checked(length) else { return Ok(None) };
        let payload = match kind {
            _ if *end != FRAME_END => return Err(Code::FrameError.because("a frame lacks its end marker")),
            METHOD => Payload::Method(payload),
            HEADER => {
                let mut header = Reader(payload);
                if header.u32()? >> 16 != BASIC_CLASS {
                    return Err(Code::UnexpectedFrame.because("a content header must have the class of basic.publish"));
                }
                Payload::Header(header.u64()?, header.0)
            }
            BODY => Payload::Body(payload),
            HEARTBEAT => Payload::Heartbeat,
            _ => return Err(Code::FrameError.because(format!("a frame has the unknown type {kind}"))),
        };
        Ok(Some(Frame { channel, payload, size_bytes: length + FRAMING_BYTES }))
    }
}

/// Reads the fields of a payload.
pub(super) struct Reader<'a>(pub(super) &'a [u8]);

impl<'a> Reader<'a> {
    pub(super) fn bytes(&mut self, count: usize) -> Result<&'a [u8], Exception> {
        self.0.split_off(..count).ok_or_else(|| Code::FrameError.because("a frame ends in the middle of a field"))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Exception> {
        Ok(self.bytes(N)?.try_into().expect("there are N bytes"))
    }

    pub(super) fn u8(&mut self) -> Result<u8, Exception> {
        self.array().map(u8::from_be_bytes)
    }

    pub(super) fn u16(&mut self) -> Result<u16, Exception> {
        self.array().map(u16::from_be_bytes)
    }

    pub(super) fn u32(&mut self) -> Result<u32, Exception> {
        self.array().map(u32::from_be_bytes)
    }

    pub(super) fn u64(&mut self) -> Result<u64, Exception> {
        self.array().map(u64::from_be_bytes)
    }

    /// Reads up to eight flags, which share one byte.
    pub(super) fn flags<const N: usize>(&mut self) -> Result<[bool; N], Exception> {
        self.u8().map(|bits| std::array::from_fn(|at| bits & (1 << at) != 0))
    }

    pub(super) fn short_bytes(&mut self) -> Result<&'a [u8], Exception> {
        let length = self.u8()?;
        self.bytes(length.into())
    }

    pub(super) fn long_bytes(&mut self) -> Result<&'a [u8], Exception> {
        let length = self.u32()?;
        self.bytes(length as usize)
    }

    pub(super) fn text(&mut self) -> Result<Arc<str>, Exception> {
        let text = std::str::from_utf8(self.short_bytes()?);
        text.map(Arc::from).map_err(|_| Code::SyntaxError.because("names and routing keys must be UTF-8"))
    }

    pub(super) fn table(&mut self) -> Result<Table, Exception> {
        Ok(Fields::parse(self.long_bytes()?)?.to_table())
    }
}
