//! The requests that services send to each other between brokers.

use std::ops::Deref;
use std::sync::Arc;

use bytes::Bytes;
use model::{BrokerId, ErrorCode};
use peer::{BoxFuture, Message};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::node::Node;

/// A request to a service on another broker, such as the leader of a partition.
///
/// Brokers of different versions exchange these messages. So the fields of requests and responses must keep their names
/// and types, and a new field needs a default.
pub trait PeerRequest: Serialize + DeserializeOwned + Send {
    /// The kind of the call, one of [`kinds`](crate::kinds).
    const KIND: u8;
    /// The service that sends and answers the request.
    type Service: Deref<Target = Node> + Send + Sync;
    /// The type of the response.
    type Response: Serialize + DeserializeOwned + Send;

    /// Answers the request, on the broker that has received it.
    fn answer(self, service: Arc<Self::Service>) -> BoxFuture<Self::Response>;

    /// Sends the request to a broker, which may be this one. If there is no valid response, the error gives the reason.
    fn send(
        self,
        service: &Arc<Self::Service>,
        to: BrokerId,
    ) -> impl Future<Output = Result<Self::Response, String>> + Send {
        async move {
            if to == service.id() {
                return Ok(self.answer(service.clone()).await);
            }
            let request = encode(&self);
            let response = service.links.ask(to, Self::KIND, request).await?;
            rmp_serde::from_slice(&response).map_err(|err| format!("a malformed response: {err}"))
        }
    }

    /// Answers a request that another broker has sent.
    fn serve(service: &Arc<Self::Service>, body: Bytes) -> impl Future<Output = Result<Message, String>> + Send {
        async move {
            let request: Self = rmp_serde::from_slice(&body).map_err(|err| format!("a malformed request: {err}"))?;
            Ok(Message::from(encode(&request.answer(service.clone()).await)))
        }
    }
}

/// A response that may be an error: an error code, and a value that is valid only if the code is 0.
#[derive(Serialize, Deserialize)]
pub struct Outcome<T>(i16, T);

impl<T: Default> From<Result<T, ErrorCode>> for Outcome<T> {
    fn from(result: Result<T, ErrorCode>) -> Self {
        match result {
            Ok(value) => Outcome(ErrorCode::None.code(), value),
            Err(error) => Outcome(error.code(), T::default()),
        }
    }
}

impl<T> Outcome<T> {
    /// Returns the value, or the error.
    pub fn into_result(self) -> Result<T, ErrorCode> {
        match ErrorCode::from_code(self.0) {
            ErrorCode::None => Ok(self.1),
            error => Err(error),
        }
    }
}

/// Encodes a request or a response.
pub fn encode(value: &impl Serialize) -> Bytes {
    rmp_serde::to_vec_named(value).expect("writing to memory cannot fail").into()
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
