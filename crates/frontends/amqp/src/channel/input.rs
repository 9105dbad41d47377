//! Assembles the frames of a channel to methods and messages.

use super::close::Phase;
use super::{Channel, Shared};
use crate::codec::{Method, MethodId, Payload, Publish};
use crate::exception::{Code, Exception};
use crate::limits::{MAX_BODY_BYTES, MAX_FRAME_BYTES, MAX_INCOMPLETE_BYTES, OVERHEAD_BYTES};

/// A message whose frames are still arriving.
pub(super) struct Incomplete {
    publish: Publish,
    /// The bytes of the body that are missing, or `None` before the header frame.
    missing_bytes: Option<u64>,
    /// The size of a body that is too large. Its frames are discarded.
    excess_bytes: Option<u64>,
}

impl Channel {
    /// Takes a method frame. An error closes the connection.
    pub(crate) fn receive_method(
        &mut self,
        shared: &mut Shared,
        id: MethodId,
        method: Method,
    ) -> Result<(), Exception> {
        self.is_closed_by_client |= matches!(method, Method::ChannelClose);
        match method {
            _ if !matches!(self.phase, Phase::Open) => self.receive_while_closing(shared, &method),
            _ if self.incomplete.is_some() => {
                return Err(Code::UnexpectedFrame.because("expected the content of a message, got a method"));
            }
            Method::Publish(publish) => {
                self.incomplete = Some(Incomplete { publish, missing_bytes: None, excess_bytes: None });
            }
            // The size of the largest table that a method may keep.
            Method::Definition { .. } | Method::Consume(_) => {
                self.enqueue(shared, id, method, MAX_FRAME_BYTES as usize)
            }
            method => self.enqueue(shared, id, method, 0),
        }
        Ok(())
    }

    /// Takes a header frame or a body frame. An error closes the connection.
    pub(crate) fn receive_content(&mut self, shared: &mut Shared, content: Payload<'_>) -> Result<(), Exception> {
        if !matches!(self.phase, Phase::Open) {
            return Ok(());
        }
        let unexpected = |what: &str| Code::UnexpectedFrame.because(what);
        let incomplete = self.incomplete.as_mut().ok_or_else(|| unexpected("expected a method, got content"))?;
        let Incomplete { publish, missing_bytes, excess_bytes } = incomplete;
        let (buffer, bytes) = match (content, &mut *missing_bytes) {
            (Payload::Header(_, properties), None) if properties.len() > MAX_FRAME_BYTES as usize => {
                let reason = format!("the properties of a message have more than {MAX_FRAME_BYTES} bytes");
                return Err(Code::FrameError.because(reason));
            }
            (Payload::Header(body_bytes, properties), None) => {
                *missing_bytes = Some(body_bytes);
                *excess_bytes = Some(body_bytes).filter(|bytes| *bytes > MAX_BODY_BYTES as u64);
                (&mut publish.properties, properties)
            }
            (Payload::Body(part), Some(missing)) => {
                let too_long = || Code::FrameError.because("a body is longer than its header says");
                *missing = missing.checked_sub(part.len() as u64).ok_or_else(too_long)?;
                (&mut publish.body, if excess_bytes.is_some() { &[][..] } else { part })
            }
            _ => return Err(unexpected("a message must have one header frame, followed by its body")),
        };
        shared.reserve_incomplete(bytes.len())?;
        buffer.extend_from_slice(bytes);
        if let Some(Incomplete { publish, excess_bytes, .. }) =
            self.incomplete.take_if(|it| it.missing_bytes == Some(0))
        {
            let bytes = publish.size_bytes();
            shared.incomplete_bytes -= bytes;
            let method = excess_bytes.map_or(Method::Publish(publish), |body_bytes| Method::TooLarge { body_bytes });
            self.enqueue(shared, MethodId::PUBLISH, method, bytes);
        }
        Ok(())
    }

    fn enqueue(&mut self, shared: &mut Shared, id: MethodId, method: Method, bytes: usize) {
        shared.backlog_bytes += bytes + OVERHEAD_BYTES;
        self.backlog.push_back((id, method, bytes + OVERHEAD_BYTES));
    }

    /// Discards the methods that were not executed.
    pub(super) fn discard_input(&mut self, shared: &mut Shared) {
        shared.incomplete_bytes -= self.incomplete.take().map_or(0, |incomplete| incomplete.publish.size_bytes());
        shared.backlog_bytes -= self.backlog.drain(..).map(|(_, _, bytes)| bytes).sum::<usize>();
    }
}

impl Shared {
    /// Counts bytes that only the client can release.
    pub(super) fn reserve_incomplete(&mut self, bytes: usize) -> Result<(), Exception> {
        if self.incomplete_bytes + bytes > MAX_INCOMPLETE_BYTES {
            return Err(Code::ResourceError.because(format!(
                "the connection has more than {} MiB of incomplete or uncommitted messages; commit more often",
                MAX_INCOMPLETE_BYTES >> 20
            )));
        }
        self.incomplete_bytes += bytes;
        Ok(())
    }
}
