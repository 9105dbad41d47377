//! Passes the requests of other brokers to the services.

use bytes::Bytes;
use node::{PeerRequest, kinds};
use peer::Message;

use crate::broker::Broker;

impl Broker {
    /// Answers a call of one of the [`kinds`].
    pub async fn answer_call(&self, kind: u8, body: Bytes) -> Result<Message, String> {
        match kind {
            kinds::ENLIST => transactions::EnlistRequest::serve(&self.transactions, body).await,
            kinds::END_TRANSACTION => transactions::EndInShard::serve(&self.transactions, body).await,
            kinds::OPEN_TRANSACTION => transactions::HasOpenRequest::serve(&self.transactions, body).await,
            kinds::ASSIGNEES => groups::FindAssignees::serve(&self.groups, body).await,
            kinds::APPEND => partitions::AppendRequest::serve(&self.partitions, body).await,
            kinds::SCHEMAS => partitions::FindUnknown::serve(&self.partitions, body).await,
            kinds::LOG_BOUNDS => partitions::LogBounds::serve(&self.partitions, body).await,
            kinds::TIERS => partitions::DescribeTiers::serve(&self.partitions, body).await,
            kinds::CLOSE_SHARES
            | kinds::DESCRIBE_SHARES
            | kinds::SHARE_STATE
            | kinds::CHANGE_GROUP
            | kinds::LOCK_QUEUE
            | kinds::QUEUE
            | kinds::ENVELOPES
            | kinds::PUBLISH => self.queues.answer_call(kind, body).await,
            kinds::KNOWN_OBJECTS => maintenance::ListKnownObjects::serve(&self.maintenance, body).await,
            kinds::DELETE_HISTORY => maintenance::DeleteHistory::serve(&self.maintenance, body).await,
            kinds::DESCRIBE => health::Describe::serve(&self.health, body).await,
            kinds::MIRROR => mirror::answer_call(self.mirrors.clone(), &body).await.map(|it| Bytes::from(it).into()),
            kinds::LED => metrics::serve_leader_report(self.metrics.clone()).await,
            other => Err(format!("calls of kind {other} are not known to this version")),
        }
    }
}
