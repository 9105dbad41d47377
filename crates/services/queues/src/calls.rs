//! Answers the requests that queues send between brokers.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt, ready};
use node::{PeerRequest, kinds};
use peer::Message;

use crate::lanes::source::Order;
use crate::push::publisher::Publish;
use crate::push::transport::Envelopes;
use crate::service::Queues;
use crate::share_queues::group::ChangeGroup;
use crate::share_queues::lock::LockQueue;
use crate::shares::close::CloseShares;
use crate::shares::describe::DescribeShares;
use crate::shares::state::ShareStates;

impl Queues {
    /// Answers a call of one of the [`kinds`] that are about queues.
    pub fn answer_call(self: &Arc<Self>, kind: u8, body: Bytes) -> BoxFuture<'_, Result<Message, String>> {
        match kind {
            kinds::CLOSE_SHARES => CloseShares::serve(self, body).boxed(),
            kinds::DESCRIBE_SHARES => DescribeShares::serve(self, body).boxed(),
            kinds::SHARE_STATE => ShareStates::serve(self, body).boxed(),
            kinds::CHANGE_GROUP => ChangeGroup::serve(self, body).boxed(),
            kinds::LOCK_QUEUE => LockQueue::serve(self, body).boxed(),
            kinds::PUBLISH => Publish::serve(self, body).boxed(),
            kinds::QUEUE => Order::serve(self, body).boxed(),
            kinds::ENVELOPES => Envelopes::serve(self, body).boxed(),
            other => ready(Err(format!("calls of kind {other} are not about queues"))).boxed(),
        }
    }
}
