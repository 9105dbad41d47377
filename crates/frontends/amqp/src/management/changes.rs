//! Answers the requests that change queues, exchanges, bindings and connections. They run the methods of an AMQP connection, with
//! the same checks.

use amqp_routing::Name;
use security::Operation;
use serde::Deserialize;
use serde_json::json;

use crate::codec::DefinitionMethod;
use crate::management::bindings::{self, Ends};
use crate::management::cluster::Cluster;
use crate::management::declarations::{Binding, Declaration};
use crate::management::json::Arguments;
use crate::management::request::{Error, Request, Response, Target, exchange_name, existing_name, name, short};
use crate::reports::ReportRequest;

/// A binding whose ends are in the URL.
#[derive(Default, Deserialize)]
#[serde(default)]
struct NewBinding {
    routing_key: String,
    arguments: Arguments,
}

pub(crate) async fn answer(cluster: &Cluster, request: &Request, target: &Target) -> Result<Response, Error> {
    let (path, if_unused, if_empty) = (target.path(), target.query.if_unused, target.query.if_empty);
    let (Name { vhost, .. }, method) = match (request.method.as_str(), &path[..]) {
        ("DELETE", ["connections", name]) => return close(cluster, name).await,
        ("PUT", ["queues", vhost, queue]) => request
            .parse::<Declaration>()?
            .queue(name(vhost, queue)?, cluster.queues.vhost(vhost).has_quorum_default)?,
        ("PUT", ["exchanges", vhost, exchange]) => request.parse::<Declaration>()?.exchange(name(vhost, exchange)?)?,
        ("DELETE", ["bindings"]) => request.parse::<Binding>()?.removal()?, // for `tidelog apply --prune`
        ("POST", ["bindings", vhost, "e", source, kind, destination]) => {
            return bind(cluster, Ends::new(vhost, source, kind, destination)?, destination, request.parse()?).await;
        }
        ("DELETE", ["bindings", vhost, "e", source, kind, destination, key]) => {
            let (ends, topology) = (Ends::new(vhost, source, kind, destination)?, cluster.queues.topology());
            let binding = ends.find(cluster, &topology, key)?;
            (ends.source.clone(), ends.method(&binding.key, binding.arguments.clone(), true))
        }
        ("DELETE", ["queues", vhost, queue, "contents"]) => {
            (existing_name(vhost, queue)?, DefinitionMethod::PurgeQueue { name: (*queue).into() })
        }
        ("DELETE", ["queues", vhost, queue]) => {
            let name = existing_name(vhost, queue)?;
            cluster.queues.find(&name)?;
            (name, DefinitionMethod::DeleteQueue { name: (*queue).into(), if_unused, if_empty })
        }
        ("DELETE", ["exchanges", vhost, exchange]) => {
            let name = exchange_name(vhost, exchange)?;
            cluster.queues.find_exchange(&name)?;
            (name.clone(), DefinitionMethod::DeleteExchange { name: name.name, if_unused })
        }
        _ => return Err(Error::unsupported()),
    };
    cluster.execute(vhost, method).await?;
    Ok(Response::NO_CONTENT)
}

/// The response has the binding's URL, relative to that of the request.
async fn bind(cluster: &Cluster, ends: Ends, destination: &str, new: NewBinding) -> Result<Response, Error> {
    let (key, arguments) = (short(&new.routing_key)?, new.arguments.table()?.sorted());
    let location =
        [destination, &bindings::properties_key(key, &arguments)].map(bindings::escape).join("/").replace("%7E", "~");
    cluster.execute(ends.source.vhost.clone(), ends.method(key, arguments, false)).await?;
    Ok(Response { status: 201, body: json!({ "location": location }).to_string() })
}

async fn close(cluster: &Cluster, name: &str) -> Result<Response, Error> {
    cluster.require(Operation::Alter)?;
    let reports = cluster.ask_all(ReportRequest::Closed(name.to_owned())).await;
    if reports.iter().flatten().any(|report| !report.connections.is_empty()) {
        return Ok(Response::NO_CONTENT);
    }
    let failure = reports.into_iter().find_map(Result::err);
    Err(failure.map_or_else(|| Error::NotFound(format!("no connection '{name}'")), Error::Unavailable))
}
