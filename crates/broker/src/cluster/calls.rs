//! Requests between brokers that concern records, groups and transactions. The node handles all other calls.

use std::sync::Arc;

use bytes::Bytes;
use model::{BrokerId, ErrorCode};
use node::kinds;
use peer::{BoxFuture, Message};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::api::offset_fetch;
use crate::background::orphans::ListKnownObjects;
use crate::broker::Broker;
use crate::cluster::own_records;
use crate::cluster::tiers::DescribeTiers;
use crate::produce::schemas::FindUnknown;
use crate::{messaging, metrics, problems, queues, shares, transactions};

/// A request to another broker, such as the leader of a partition.
///
/// Brokers of different versions exchange these messages. So the fields of requests and responses must keep their names
/// and types, and a new field needs a default.
pub(crate) trait PeerRequest: Serialize + DeserializeOwned + Send {
    /// The kind of the call, one of [`kinds`].
    const KIND: u8;
    /// The type of the response.
    type Answer: Serialize + DeserializeOwned + Send;

    /// Answers the request, on the broker that was asked.
    fn answer(self, broker: Arc<Broker>) -> BoxFuture<Self::Answer>;
}

/// A response that may be an error: an error code, and a value that is valid only if the code is 0.
#[derive(Serialize, Deserialize)]
pub(crate) struct Outcome<T>(i16, T);

impl<T: Default> From<Result<T, ErrorCode>> for Outcome<T> {
    fn from(result: Result<T, ErrorCode>) -> Self {
        match result {
            Ok(value) => Outcome(ErrorCode::None.code(), value),
            Err(error) => Outcome(error.code(), T::default()),
        }
    }
}

impl<T> Outcome<T> {
    pub(crate) fn into_result(self) -> Result<T, ErrorCode> {
        match ErrorCode::from_code(self.0) {
            ErrorCode::None => Ok(self.1),
            error => Err(error),
        }
    }
}

impl Broker {
    /// Sends a request to a broker, which may be this one. If there is no valid response, the error gives the reason.
    pub(crate) async fn ask<Q: PeerRequest>(self: &Arc<Self>, to: BrokerId, question: Q) -> Result<Q::Answer, String> {
        if to == self.id() {
            return Ok(question.answer(self.clone()).await);
        }
        let answer = self.links.ask(to, Q::KIND, encode(&question)).await?;
        rmp_serde::from_slice(&answer).map_err(|err| format!("a malformed response: {err}"))
    }
}

pub(crate) fn encode(value: &impl Serialize) -> Bytes {
    rmp_serde::to_vec_named(value).expect("writing to memory cannot fail").into()
}

async fn answer_to<Q: PeerRequest>(broker: Arc<Broker>, body: Bytes) -> Result<Message, String> {
    let question: Q = rmp_serde::from_slice(&body).map_err(|err| format!("a malformed request: {err}"))?;
    Ok(Message::from(encode(&question.answer(broker).await)))
}

/// Answers a call, unless the broker has stopped.
pub(crate) fn answer(broker: Option<Arc<Broker>>, kind: u8, body: Bytes) -> BoxFuture<Result<Message, String>> {
    let Some(broker) = broker else { return Box::pin(async { Err("this broker has stopped".to_owned()) }) };
    Box::pin(async move {
        match kind {
            kinds::OFFSETS => offset_fetch::serve(&broker, body),
            kinds::ENLIST => answer_to::<transactions::Enlisted>(broker, body).await,
            kinds::END_TRANSACTION => answer_to::<transactions::EndInShard>(broker, body).await,
            kinds::CLOSE_SHARES => answer_to::<shares::CloseShares>(broker, body).await,
            kinds::DESCRIBE_SHARES => answer_to::<shares::DescribeShares>(broker, body).await,
            kinds::SHARE_STATE => answer_to::<shares::ShareStates>(broker, body).await,
            kinds::OPEN_TRANSACTION => answer_to::<transactions::HasOpen>(broker, body).await,
            kinds::QUEUE => answer_to::<queues::Order>(broker, body).await,
            kinds::APPEND => answer_to::<own_records::Append>(broker, body).await,
            kinds::DESCRIBE => answer_to::<problems::Describe>(broker, body).await,
            kinds::SCHEMAS => answer_to::<FindUnknown>(broker, body).await,
            kinds::KNOWN_OBJECTS => answer_to::<ListKnownObjects>(broker, body).await,
            kinds::TIERS => answer_to::<DescribeTiers>(broker, body).await,
            kinds::ENVELOPES => answer_to::<messaging::Envelopes>(broker, body).await,
            kinds::AMQP_REPORT => answer_to::<rabbitmq_api::Wanted>(broker, body).await,
            kinds::MIRROR => mirror::answer_call(broker.mirror_host(), &body).await.map(|it| Bytes::from(it).into()),
            kinds::LED => metrics::serve(broker).await,
            other => Err(format!("calls of kind {other} are not known to this version")),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outcome_is_a_pair_on_the_wire_as_in_all_versions() {
        let (taken, rejected): (Outcome<i64>, Outcome<i64>) = (Ok(7).into(), Err(ErrorCode::NotCoordinator).into());
        assert_eq!(encode(&taken), [0x92, 0, 7][..]);
        assert_eq!(encode(&rejected), [0x92, 16, 0][..]);
    }
}
