//! The part of RabbitMQ's management API that Tidelog has: queues, exchanges, bindings, connections, consumers and
//! definitions, as JSON with RabbitMQ's keys.
//!
//! A broker answers these requests on its Kafka port, with the permissions of the connection's user. The console
//! forwards HTTP requests to it, and `tidelog queue` sends its own.
//!
//! | module | job |
//! |---|---|
//! | `request` | requests, responses and errors |
//! | `cluster` | the cluster, as the user of a request sees it |
//! | `reads` | answers GET requests |
//! | `objects` | the JSON of a queue, an exchange, a binding, a connection and a consumer |
//! | `changes` | answers all other requests |
//! | `definitions` | the format of a definitions file, and its import |

mod changes;
mod cluster;
mod definitions;
mod objects;
mod reads;
mod request;

use std::sync::Arc;

use access::Peer;
use cluster::Cluster;
use request::{Error, Target};
pub use request::{Request, Response};

use crate::exception::Exception;
use crate::front_end::Amqp;

impl Amqp {
    /// Answers a request to the management API, with the permissions of a client of another protocol.
    pub async fn manage(self: Arc<Self>, peer: Peer, client_id: Option<String>, request: Request) -> Response {
        let answer = async {
            let target = Target::parse(&request.target)?;
            let (queues, _) = self.broker.queues.client_for_request(peer, client_id).await.map_err(Exception::from)?;
            let cluster = Cluster { amqp: self.clone(), queues: Arc::new(queues) };
            if request.method == "GET" {
                reads::answer(cluster, target).await
            } else {
                cluster.queues.check_enabled().map_err(Exception::from)?;
                changes::answer(&cluster, &request, &target).await
            }
        };
        answer.await.unwrap_or_else(|error: Error| error.into())
    }
}
