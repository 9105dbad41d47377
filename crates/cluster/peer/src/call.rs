//! The future of a call to another broker.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;

use crate::link::{Link, ReplyReceiver};
use crate::{CallError, Message, Urgency};

/// The future of a call's reply.
///
/// The call was queued when this future was created. So calls of the same urgency are sent in the order in which they
/// were made, whichever future is polled first. Dropping the future cancels the call: an unsent call is never sent, and
/// the other broker stops working on a call that it has received.
#[must_use = "a call that is dropped is given up"]
#[derive(Debug)]
pub struct Call(State);

#[derive(Debug)]
enum State {
    Rejected(CallError),
    Waiting { link: Arc<Link>, call: u64, reply: ReplyReceiver },
    Done,
}

impl Call {
    /// Gives the other broker this long to reply, instead of [`CALL_TIMEOUT`](crate::CALL_TIMEOUT).
    pub fn with_timeout(self, timeout: Duration) -> Self {
        if let State::Waiting { link, call, .. } = &self.0 {
            link.set_timeout(*call, timeout);
        }
        self
    }

    pub(crate) fn rejected(reason: CallError) -> Self {
        Call(State::Rejected(reason))
    }

    /// Queues a call on a connection.
    pub(crate) fn over(link: &Arc<Link>, kind: u8, urgency: Urgency, message: Message) -> Self {
        match link.queue(kind, urgency, message) {
            Ok((call, reply)) => Call(State::Waiting { link: link.clone(), call, reply }),
            Err(err) => Call::rejected(err),
        }
    }
}

impl Future for Call {
    type Output = Result<Bytes, CallError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let result = match &mut self.0 {
            State::Rejected(reason) => Err(reason.clone()),
            State::Waiting { reply, .. } => match Pin::new(reply).poll(cx) {
                Poll::Pending => return Poll::Pending,
                Poll::Ready(Ok(result)) => result,
                Poll::Ready(Err(_)) => Err(CallError::Lost { reason: "the runtime is being shut down".to_owned() }),
            },
            State::Done => return Poll::Pending, // nobody polls a future after its end
        };
        self.0 = State::Done;
        Poll::Ready(result)
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if let State::Waiting { link, call, .. } = &self.0 {
            link.give_up(*call);
        }
    }
}
