//! `/api/vhosts`.

use std::collections::BTreeSet;
use std::sync::Arc;

use amqp_routing::{DEFAULT_EXCHANGE, Name, Topology, Vhost};
use security::Operation;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::management::cluster::Cluster;
use crate::management::permissions;
use crate::management::request::{Error, Request, Response, name};
use crate::reports::ReportRequest;

const MAX_DESCRIPTION_BYTES: usize = 1024;

/// A virtual host in a request. A definitions file has its name, and may have the settings under `metadata`.
#[derive(Deserialize)]
pub(super) struct NewVhost {
    #[serde(default)]
    pub(super) name: String,
    default_queue_type: Option<String>,
    description: Option<String>,
    protected_from_deletion: Option<bool>,
    metadata: Option<Box<NewVhost>>,
}

pub(super) async fn answer(cluster: &Cluster, request: &Request, path: &[&str]) -> Result<Response, Error> {
    let topology = cluster.queues.topology();
    match (request.method.as_str(), path) {
        ("GET", []) => Ok(Response::ok(&names(cluster).iter().map(|vhost| object(&topology, vhost)).collect())),
        ("GET", [vhost]) => {
            cluster.queues.check_vhost(vhost)?;
            let is_visible = may_see(cluster, &name(vhost, DEFAULT_EXCHANGE)?.vhost);
            Ok(Response::ok(&if is_visible { object(&topology, vhost) } else { json!({ "name": vhost }) }))
        }
        ("PUT", [vhost]) => put(cluster, vhost, request.parse()?).await.map(|()| Response::NO_CONTENT),
        ("DELETE", [vhost]) => {
            cluster.require(Operation::Alter)?;
            if !topology.has_vhost(vhost) {
                return Err(Error::NotFound(format!("no vhost '{vhost}'")));
            }
            cluster.queues.check_administrator()?;
            permissions::remove_all(cluster, vhost).await?;
            // Its clients would declare their queues again, and may reconnect until it is gone.
            let close = || cluster.ask_all(ReportRequest::ClosedVhost((*vhost).into()));
            close().await;
            cluster.queues.delete_vhost((*vhost).into()).await?;
            close().await;
            Ok(Response::NO_CONTENT)
        }
        _ => Err(Error::unsupported()),
    }
}

async fn put(cluster: &Cluster, vhost: &str, new: NewVhost) -> Result<(), Error> {
    if !cluster.may_administer() && !new.has_other_default() && cluster.queues.check_vhost(vhost).is_ok() {
        return Ok(()); // it can be used as it is
    }
    new.check(cluster, vhost)?.await
}

/// Returns the virtual hosts that were declared, or in which something is, as far as the user may see them.
pub(super) fn names(cluster: &Cluster) -> BTreeSet<Arc<str>> {
    let topology = cluster.queues.topology();
    let declared = topology.vhosts().keys().filter(|vhost| may_see(cluster, vhost));
    declared.chain(with_visible_content(cluster, &topology)).cloned().chain(["/".into()]).collect()
}

/// Fails unless the user may see a virtual host, or something in it.
pub(super) fn check_access(cluster: &Cluster, vhost: &str) -> Result<(), Error> {
    if may_see(cluster, vhost) || with_visible_content(cluster, &cluster.queues.topology()).any(|it| **it == *vhost) {
        return Ok(());
    }
    Err(Error::Forbidden(format!("the user has no permission in vhost '{vhost}'")))
}

fn may_see(cluster: &Cluster, vhost: &str) -> bool {
    cluster.may_see_setting(&Name { vhost: vhost.into(), name: DEFAULT_EXCHANGE.into() })
}

fn with_visible_content<'a>(cluster: &'a Cluster, topology: &'a Topology) -> impl Iterator<Item = &'a Arc<str>> {
    let names = topology.queues().map(|it| &it.name).chain(topology.exchanges().map(|(name, _)| name));
    names.filter(|name| cluster.queues.may_see(name)).map(|name| &name.vhost)
}

pub(super) fn object(topology: &Topology, name: &str) -> Value {
    let Some(vhost) = topology.vhosts().get(name) else { return json!({ "name": name }) };
    let kind = if vhost.has_quorum_default { "quorum" } else { "classic" };
    json!({ "name": name, "description": vhost.description, "default_queue_type": kind })
}

impl NewVhost {
    /// Checks it, and returns the work that stores it. A missing setting stays as it is. As in RabbitMQ, the user who
    /// creates a virtual host gets all permissions in it.
    pub(super) fn check<'a>(
        &self,
        cluster: &'a Cluster,
        vhost: &str,
    ) -> Result<impl Future<Output = Result<(), Error>> + use<'a>, Error> {
        let Name { vhost, .. } = name(vhost, DEFAULT_EXCHANGE)?;
        let invalid = |reason: &str| Error::Invalid(format!("the vhost '{vhost}' {reason}"));
        if [Some(self), self.metadata.as_deref()]
            .into_iter()
            .flatten()
            .any(|it| it.protected_from_deletion == Some(true))
        {
            return Err(invalid("is protected from deletion, which Tidelog lacks; remove that"));
        }
        let old = cluster.queues.vhost(&vhost);
        let has_quorum_default = match self.setting(|it| &it.default_queue_type) {
            None | Some("undefined") => old.has_quorum_default,
            Some("quorum") => true,
            Some("classic") => false,
            Some(_) => return Err(invalid("needs the default queue type classic or quorum")),
        };
        let description = self.setting(|it| &it.description).map_or(old.description, str::to_owned);
        if description.len() > MAX_DESCRIPTION_BYTES {
            return Err(invalid(&format!("has a description of more than {MAX_DESCRIPTION_BYTES} bytes")));
        }
        Ok(async move {
            let is_new = !cluster.queues.topology().has_vhost(&vhost);
            cluster.queues.set_vhost(vhost.clone(), Vhost { has_quorum_default, description }).await?;
            if is_new { permissions::grant_to_creator(cluster, &vhost).await } else { Ok(()) }
        })
    }

    pub(super) fn has_other_default(&self) -> bool {
        matches!(self.setting(|it| &it.default_queue_type), Some("quorum" | "stream"))
    }

    fn setting(&self, field: fn(&Self) -> &Option<String>) -> Option<&str> {
        field(self).as_deref().or_else(|| field(self.metadata.as_ref()?).as_deref())
    }
}
