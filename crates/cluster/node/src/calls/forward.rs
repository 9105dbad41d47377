//! Forwards commands to the controller's leader, over the connections between brokers.

use std::fmt;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use controller::{Forward, ForwardError, Forwarding};
use model::{BrokerId, RaftGroupId};
use peer::{CallError, Message, Urgency};

use crate::calls::kinds;
use crate::calls::links::Links;

/// Sends commands to the broker that leads the controller.
pub(crate) struct PeerForward(Weak<Links>);

impl PeerForward {
    pub(crate) fn over(links: &Arc<Links>) -> Arc<dyn Forward> {
        Arc::new(PeerForward(Arc::downgrade(links)))
    }
}

impl Forward for PeerForward {
    fn forward(&self, to: BrokerId, entry: Bytes) -> Forwarding {
        let links = self.0.upgrade();
        Box::pin(async move {
            let peers = links.as_ref().and_then(|links| links.peers());
            let peers = peers.ok_or_else(|| ForwardError::NotSent("this broker is not in a cluster".to_owned()))?;
            peers.call(to, kinds::COMMAND, Urgency::Bulk, Message::from(entry)).await.map_err(|err| failed(&err))
        })
    }

    fn leader(&self, min_term: u64) -> Option<BrokerId> {
        let lead = self.0.upgrade()?.leaders.of(RaftGroupId::CONTROLLER)?;
        (lead.term >= min_term).then_some(lead.leader)
    }
}

impl fmt::Debug for PeerForward {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PeerForward")
    }
}

fn failed(reason: &CallError) -> ForwardError {
    if reason.was_never_sent() {
        ForwardError::NotSent(reason.to_string())
    } else {
        ForwardError::Unanswered(reason.to_string())
    }
}
