//! Requests to a task that may end at any time.

use tokio::sync::{mpsc, oneshot};

/// Sends a request to a task, and waits for the reply. Returns `None` if the task ends without one.
pub async fn ask<R, T>(mailbox: &mpsc::Sender<R>, request: impl FnOnce(oneshot::Sender<T>) -> R) -> Option<T> {
    let (reply, mut replied) = oneshot::channel();
    mailbox.reserve().await.ok()?.send(request(reply));
    // A request that is sent while another thread drops the receiver stays in the channel, and so does its reply's sender.
    tokio::select! {
        biased;
        reply = &mut replied => reply.ok(),
        () = mailbox.closed() => replied.try_recv().ok(),
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use super::*;

    #[test]
    fn a_task_that_ends_during_the_send_is_not_waited_for() {
        let (mailbox, receiver) = mpsc::channel::<oneshot::Sender<()>>(1);
        let asking = pin!(ask(&mailbox, |reply| {
            drop(receiver);
            reply
        }));
        assert_eq!(asking.poll(&mut Context::from_waker(Waker::noop())), Poll::Ready(None));
    }
}
