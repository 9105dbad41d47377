//! Sends and receives the messages of any queue. Only Tidelog answers these requests.

use std::time::Duration;

use queue_api::{KEEP_ALIVE_INTERVAL, Message, Outcome, QueueName, Received, Request, Response};
use tokio::time::sleep;

use crate::queue_session::QueueSession;
use crate::{Client, ClientError};

/// The time that a broker may wait for a queue's leader, in addition to the client's timeout.
const LEADER_TIME: Duration = Duration::from_secs(30);

/// A connection for one queue. It holds at most one message, which returns to the queue when the connection ends.
pub struct QueueConnection {
    client: Client,
    queue: QueueName,
    session: QueueSession,
}

impl QueueConnection {
    /// Creates a connection of its own. It does not connect yet.
    pub fn new(client: &Client, queue: QueueName) -> Self {
        QueueConnection { client: client.clone(), queue, session: QueueSession::default() }
    }

    /// Returns a second connection to the same queue.
    pub fn another(&self) -> Self {
        QueueConnection::new(&self.client, self.queue.clone())
    }

    /// Adds messages to a push queue, and returns when they are durable. Retries transient errors, which may store them twice.
    ///
    /// # Errors
    /// Returns the cluster's error. Some of the messages may have been stored then.
    pub async fn send(&self, messages: Vec<Message>) -> Result<(), ClientError> {
        let request = Request::Send(self.queue.clone(), messages);
        self.retrying("sending to", &request, Duration::ZERO).await.map(drop)
    }

    /// Takes the next message, if one comes within `wait`. Retries transient errors.
    ///
    /// # Errors
    /// Returns the cluster's error.
    pub async fn receive(&self, wait: Duration) -> Result<Option<Received>, ClientError> {
        let wait_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
        let request = Request::Receive { queue: self.queue.clone(), wait_ms };
        let response = self.retrying("receiving from", &request, wait).await?;
        Ok(if let Response::Received(received) = response { Some(received) } else { None })
    }

    /// Restarts the lock of the held message.
    ///
    /// # Errors
    /// Fails if the lock or the connection has ended. Another worker may then get the message.
    pub async fn extend(&self) -> Result<(), ClientError> {
        self.call("holding a message of", &Request::Extend, Duration::ZERO).await.map(drop)
    }

    /// Ends the hold on the message, and returns when that is durable.
    ///
    /// # Errors
    /// Returns the cluster's error. The message may then be delivered again.
    pub async fn settle(&self, outcome: Outcome) -> Result<(), ClientError> {
        self.call("acknowledging a message of", &Request::Settle(outcome), Duration::ZERO).await.map(drop)
    }

    /// Moves up to `limit` dead letters of a push queue back into it, and returns their number. `from` names their queue,
    /// which is needed only if there are several.
    ///
    /// # Errors
    /// Returns the cluster's error. No dead letter is lost then, and another call continues.
    pub async fn redrive(&self, from: Option<&str>, limit: u64) -> Result<u64, ClientError> {
        let mut total = 0;
        loop {
            let from = from.map(str::to_owned);
            let request = Request::Redrive { queue: self.queue.clone(), from, limit: limit - total };
            match self.call("redriving", &request, Duration::ZERO).await? {
                Response::Redriven { moved, is_complete: false } => total += moved,
                Response::Redriven { moved, is_complete: true } => return Ok(total + moved),
                _ => return Err(ClientError::Invalid("the broker has not reported the redrive".to_owned())),
            }
        }
    }

    async fn retrying(&self, action: &str, request: &Request, wait: Duration) -> Result<Response, ClientError> {
        self.client.retry().run(|| self.call(action, request, wait)).await
    }

    async fn call(&self, action: &str, request: &Request, wait: Duration) -> Result<Response, ClientError> {
        let what = format!("{action} the queue {}", self.queue.name);
        let limit = self.client.options().timeout + LEADER_TIME + wait;
        let open = |last| self.client.own_connection_to_any(last);
        let unsupported = "this broker can't do that: it is Apache Kafka, or an older Tidelog";
        loop {
            match self.session.call(open, &what, request, limit).await? {
                Some(Response::Throttled { wait_ms }) => {
                    sleep(Duration::from_millis(wait_ms).min(KEEP_ALIVE_INTERVAL)).await
                }
                response => return response.ok_or_else(|| ClientError::Invalid(unsupported.to_owned())),
            }
        }
    }
}
