//! The part of RabbitMQ's management API that Tidelog has, as JSON with RabbitMQ's keys.
//!
//! A broker answers these requests on its Kafka port, with the permissions of the connection's user. The console
//! forwards HTTP requests to it, and `tidelog queue` sends its own.
//!
//! | module | job |
//! |---|---|
//! | `request`, `json` | requests, responses and errors; flags, numbers and arguments in JSON |
//! | `cluster` | the cluster, as the user of a request sees it |
//! | `reads`, `changes` | GET and all other requests for queues, exchanges, bindings, connections and consumers |
//! | `objects`, `declarations` | the JSON of these in responses, and in requests |
//! | `bindings` | the URL of a binding |
//! | `messages` | publishes and gets messages |
//! | `policies`, `vhosts` | policies; virtual hosts |
//! | `users`, `permissions`, `permission_patterns` | users and their tags; RabbitMQ's permissions as ACLs |
//! | `status` | health checks and nodes |
//! | `definitions` | imports a definitions file |

mod bindings;
mod changes;
mod cluster;
mod declarations;
mod definitions;
mod json;
mod messages;
mod objects;
mod permission_patterns;
mod permissions;
mod policies;
mod reads;
mod request;
mod status;
mod users;
mod vhosts;

use std::sync::Arc;

use access::Peer;
use cluster::Cluster;
use request::{Error, Target};
pub use request::{Request, Response};
use serde_json::json;

use crate::front_end::Amqp;

impl Amqp {
    /// Answers a request to the management API, with the permissions of a client of another protocol.
    pub async fn manage(self: Arc<Self>, peer: Peer, client_id: Option<String>, request: Request) -> Response {
        Box::pin(self.answer(peer, client_id, request)).await.unwrap_or_else(Response::from)
    }

    async fn answer(
        self: Arc<Self>,
        peer: Peer,
        client_id: Option<String>,
        request: Request,
    ) -> Result<Response, Error> {
        let target = Target::parse(&request.target)?;
        if let Some(response) = status::fail_if_down(&self, &target.path()).await {
            return Ok(response);
        }
        let (mut queues, mut notices) = self.broker.queues.client_for_request(peer, client_id).await?;
        let (method, path) = (request.method.as_str(), target.path());
        if let ("POST", ["definitions", ..]) = (method, &path[..]) {
            queues.act_as_administrator(); // the file may take the importer's permissions
        }
        let cluster = Cluster { amqp: self, queues: Arc::new(queues) };
        if method != "GET" {
            cluster.queues.check_enabled()?;
        }
        if let [
            "aliveness-test" | "bindings" | "consumers" | "definitions" | "exchanges" | "policies" | "queues",
            vhost,
            ..,
        ] = path[..]
        {
            cluster.queues.check_vhost(vhost)?;
        }
        match (method, &path[..]) {
            ("POST", ["definitions"] | ["definitions", _]) => {
                definitions::import(&cluster, &request, path.get(1).copied()).await
            }
            ("POST", ["exchanges", vhost, exchange, "publish"]) => {
                messages::publish(&cluster, &mut notices, vhost, exchange, &request).await
            }
            ("POST", ["queues", vhost, queue, "get"]) => {
                messages::get(&cluster, request::existing_name(vhost, queue)?, &request).await
            }
            ("GET", ["overview"]) if target.query.columns == "listeners" => {
                Ok(Response::ok(&json!({ "listeners": status::listeners(&cluster.amqp) })))
            }
            ("GET", ["aliveness-test" | "cluster-name" | "health" | "healthchecks" | "nodes", ..]) => {
                status::answer(&cluster, &path).await
            }
            (_, ["policies", rest @ ..]) => policies::answer(&cluster, &request, rest).await,
            (_, ["permissions", ..] | ["users" | "vhosts", _, "permissions"]) => {
                permissions::answer(&cluster, &request, &path).await
            }
            (_, ["users" | "whoami", ..]) => users::answer(&cluster, &request, &path).await,
            (_, ["vhosts", rest @ ..]) => vhosts::answer(&cluster, &request, rest).await,
            ("GET", _) => reads::answer(cluster, target).await,
            _ => changes::answer(&cluster, &request, &target).await,
        }
    }
}
