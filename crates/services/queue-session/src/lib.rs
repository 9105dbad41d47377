//! Answers the requests of `queue-api` on one connection, for clients that send or receive by request and response.
//!
//! | module | job |
//! |---|---|
//! | `messages` | sends, receives and settles messages |
//! | `redrive` | moves the dead letters of a push queue back into it |
//! | `failure` | the failure of a request |

mod failure;
mod messages;
mod redrive;

use std::sync::{Arc, Weak};

use access::Client;
use controller::Rejection;
use failure::{Failure, invalid};
use messages::Open;
use queue_api::{Request, Response, SESSION_TIMEOUT};
use queues::{ClientError, GroupLock, Queues, readers_of};
use security::{Operation, ResourceType};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

/// The state of a connection. Dropping it releases its message and its lock.
#[derive(Default)]
pub struct QueueSession(Mutex<State>);

#[derive(Default)]
struct State {
    open: Option<Open>,
    lock: Option<GroupLock>,
    /// The time at which the connection loses both. While it is set, a task waits for it.
    deadline: Option<Instant>,
}

impl QueueSession {
    /// Answers an encoded request. After a failure, the connection holds no message.
    pub async fn answer(self: &Arc<Self>, service: &Arc<Queues>, client: Client<'_>, request: &[u8]) -> Vec<u8> {
        let mut state = self.0.lock().await;
        let result = tokio::select! {
            biased;
            result = state.answer(service, client, request) => result,
            () = client.peer.disconnected.requested() => Err(invalid("the client has disconnected")),
        };
        let deadline = Instant::now() + SESSION_TIMEOUT;
        if state.deadline.replace(deadline).is_none() {
            model::spawn(end_when_silent(Arc::downgrade(self), deadline));
        }
        queue_api::encode(
            &result.unwrap_or_else(|Failure(code, reason)| Response::Failed { code: code.code(), reason }),
        )
    }
}

impl State {
    async fn answer(&mut self, service: &Arc<Queues>, client: Client<'_>, request: &[u8]) -> Result<Response, Failure> {
        match (queue_api::decode(request).map_err(invalid)?, self.open.take()) {
            (Request::Lock(group), None) => {
                self.lock = Some(service.lock_group(client, group, self.lock.take())?);
                Ok(Response::Done)
            }
            (Request::CreateShareQueue(spec), None) => {
                Ok(Response::Created(Box::pin(service.create_share_queue(client, &spec)).await?))
            }
            (Request::DeleteShareQueue(queue), None) => {
                service.delete_share_queue(client, &queue).await?;
                Ok(Response::Done)
            }
            (Request::IsReadByQueue(topic), None) => {
                client.require(Operation::Describe, ResourceType::Topic, &topic).map_err(Rejection::from)?;
                service.controller.refresh().await.map_err(ClientError::from)?;
                let image = service.image();
                Ok(Response::IsRead(
                    image.topic(&topic).is_some_and(|topic| readers_of(&image, topic).next().is_some()),
                ))
            }
            (request, open) => {
                let mut open = match open {
                    Some(open) => open,
                    None => Open::connect(service, client).await?,
                };
                let response = open.answer(request).await?;
                self.open = Some(open);
                Ok(response)
            }
        }
    }
}

/// Releases what a session holds, once its client has sent no request for too long.
async fn end_when_silent(session: Weak<QueueSession>, mut deadline: Instant) {
    loop {
        sleep_until(deadline).await;
        let Some(session) = session.upgrade() else { return };
        let mut state = session.0.lock().await;
        match state.deadline.filter(|later| *later > deadline) {
            Some(later) => deadline = later,
            // A verdict may still count after its lock has expired.
            None => return *state = State { open: state.open.take().filter(Open::has_locks), ..State::default() },
        }
    }
}
