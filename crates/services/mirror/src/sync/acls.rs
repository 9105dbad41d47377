//! Copies ACLs.

use std::collections::BTreeSet;

use client::ClientError;
use controller::MirrorChange;
use model::ErrorCode;
use node::Node;
use security::{Acl, AclFilter, Pattern, ResourceType, is_host};

use crate::link::Link;
use crate::source::explain;

/// The maximum number of ACLs that one round adds, and that it removes.
const MAX_CHANGES: usize = 10_000;

/// Returns the source's ACLs, except those that name a single topic or group that the mirror does not copy.
pub(crate) async fn source_acls(link: &Link) -> Result<BTreeSet<Acl>, String> {
    let all = link.source.client.acls(&AclFilter::default()).await.map_err(|err: ClientError| match err.code() {
        Some(ErrorCode::SecurityDisabled) => "the source has no ACLs; mirror it without --acls".to_owned(),
        _ => explain(err),
    })?;
    let is_copied = |acl: &Acl| match acl.resource {
        _ if !is_host(&acl.host) => false, // no client can match it
        _ if acl.pattern != Pattern::Literal || acl.name == "*" => true,
        ResourceType::Topic => link.selection.has_topic(&acl.name),
        ResourceType::Group => link.selection.has_group(&acl.name),
        _ => true,
    };
    Ok(all.into_iter().filter(is_copied).collect())
}

/// Adds the source's ACLs, and removes those that the mirror has added and the source has revoked. After the first
/// promotion nothing is removed: locking clients out of the source must not lock them out of this cluster.
pub(super) async fn copy_acls(node: &Node, link: &Link) -> Result<(), String> {
    let (source, image, name) = (source_acls(link).await?, node.image(), &link.definition.name);
    let Some(mirror) = image.mirror(name) else { return Ok(()) };
    let local: BTreeSet<Acl> = image.acls().iter().collect();
    let add: Vec<Acl> = source.difference(&local).take(MAX_CHANGES).cloned().collect();
    let has_promoted = image.mirrored_topics(name).any(|(topic, _)| topic.mirrored().is_none());
    let revoked = mirror.copied_acls.difference(&source).filter(|_| !has_promoted);
    let remove: Vec<Acl> = revoked.take(MAX_CHANGES).cloned().collect();
    if add.is_empty() && remove.is_empty() {
        return Ok(());
    }
    let (added, removed) = (add.len(), remove.len());
    let copied = node.controller.change_mirror(&link.definition, MirrorChange::CopyAcls { add, remove }).await;
    copied.map_err(|err| format!("ACLs can't be changed: {err}"))?;
    tracing::info!(target: "audit", mirror = name, added, removed, "copied ACLs");
    Ok(())
}
