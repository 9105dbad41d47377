//! The part of RabbitMQ's management API that Tidelog has: queues, exchanges, bindings, connections, consumers and
//! definitions, as JSON with RabbitMQ's keys.
//!
//! A broker answers these requests on its Kafka port, with the permissions of the connection's user. The console
//! forwards HTTP requests to it, and `tidelog queue` sends its own.
//!
//! | module | job |
//! |---|---|
//! | `request` | requests, responses and errors |
//! | `cluster` | the interface to the broker, and the reports of all brokers |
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

use request::Target;

pub(crate) use cluster::{Cluster, ConnectionReport, QueueReport, Report, ReportRequest};
pub use request::{Request, Response};

/// Answers a request.
pub(crate) async fn answer(cluster: Arc<dyn Cluster>, request: Request) -> Response {
    let result = match Target::parse(&request.target) {
        Ok(target) if request.method == "GET" => reads::answer(cluster, target).await,
        Ok(target) => changes::answer(cluster, &request, &target).await,
        Err(error) => Err(error),
    };
    result.unwrap_or_else(Response::from)
}
