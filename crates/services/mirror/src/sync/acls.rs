//! Copies ACLs.
//!
//! An ACL is added once, so one that an administrator removes here stays removed. It is removed only when the source has
//! revoked it, and never because the mirror's patterns have changed: an Allow for all topics is safe only together with
//! the Denies for single ones.

use std::collections::BTreeSet;

use client::ClientError;
use controller::{ClusterImage, MIRROR_VERSION, MirrorChange, MirrorImage};
use mirror_api::TopicState;
use model::ErrorCode;
use node::Node;
use security::{Acl, AclFilter, NameRules, Pattern, Permission, ResourceType, is_host};

use crate::link::Link;
use crate::source::explain;

/// The maximum number of ACLs that one round adds, and that it removes.
const MAX_CHANGES: usize = 10_000;

/// The setting that makes a principal of a certificate's subject.
const MAPPING_RULES: &str = "ssl.principal.mapping.rules";

/// Returns the source's ACLs, except those that no client can match.
pub(crate) async fn source_acls(link: &Link) -> Result<BTreeSet<Acl>, String> {
    let all = link.source.client.acls(&AclFilter::default()).await.map_err(|err: ClientError| match err.code() {
        Some(ErrorCode::SecurityDisabled) => "the source has no ACLs; mirror it without --acls".to_owned(),
        _ => explain(err),
    })?;
    Ok(all.into_iter().filter(|acl| is_host(&acl.host)).collect())
}

/// Fails if an ACL names the subject of a certificate that has another principal in this cluster. Translating it could
/// merge several users.
pub(crate) fn check_principals(node: &Node, acls: &BTreeSet<Acl>) -> Result<(), String> {
    let config = node.config();
    let listeners = config.listeners().iter();
    let mut rules: Vec<NameRules> =
        listeners.filter_map(|it| Some(it.security.clients.as_ref()?.names.clone())).collect();
    if rules.is_empty() {
        rules.extend(config.value(MAPPING_RULES).and_then(|rules| NameRules::parse(rules).ok()));
    }
    let mut subjects =
        acls.iter().filter_map(|acl| security::user_of(&acl.principal)).filter(|name| name.contains("CN="));
    let is_renamed = |subject: &&str| rules.iter().any(|rules| rules.apply(subject).as_deref() != Some(subject));
    match subjects.find(is_renamed) {
        Some(subject) => Err(format!(
            "the source's ACLs for User:{subject} match nobody here, because this cluster gives that certificate another \
             name; set {MAPPING_RULES} as at the source, where the default is DEFAULT"
        )),
        None => Ok(()),
    }
}

/// Adds the source's ACLs, and removes those that the mirror has added and the source has revoked.
pub(super) async fn copy_acls(node: &Node, link: &Link) -> Result<(), String> {
    let (source, image) = (source_acls(link).await?, node.image());
    let Some(mirror) = image.mirror(&link.definition.name) else { return Ok(()) };
    let promoted = promoted_topics(&image, mirror);
    let mut known: BTreeSet<Acl> = mirror.copied_acls.union(&mirror.local_acls).cloned().collect();
    // Locking clients out of the source must not lock them out of this cluster.
    let revoked = known.difference(&source).filter(|_| promoted.is_empty());
    let remove = revoked.take(MAX_CHANGES).cloned().collect();
    if image.features().level(MIRROR_VERSION) < 2 {
        known.extend(image.acls().iter()); // the mirror can't record them
    }
    let new = source.difference(&known).filter(|acl| is_selected(&image, link, acl) && !may_affect(acl, &promoted));
    change(node, link, new.take(MAX_CHANGES).cloned().collect(), remove).await?;
    check_principals(node, &source)
}

/// Returns the names of the topics whose clients have moved to this cluster.
fn promoted_topics<'a>(image: &'a ClusterImage, mirror: &'a MirrorImage) -> BTreeSet<&'a str> {
    let topics = image.mirrored_topics(&mirror.definition.name);
    let promoted = topics.filter(|(_, it)| matches!(it.state, TopicState::Promoted | TopicState::RollingBack));
    promoted.map(|(topic, _)| topic.name.as_str()).chain(mirror.released.iter().map(String::as_str)).collect()
}

/// Returns false for an Allow for a single topic or group that the mirror does not copy.
fn is_selected(image: &ClusterImage, link: &Link, acl: &Acl) -> bool {
    let is_copy =
        || image.topic(&acl.name).and_then(|it| it.mirrored()).is_some_and(|it| it.mirror == link.definition.name);
    match acl.resource {
        _ if acl.permission == Permission::Deny || acl.pattern != Pattern::Literal || acl.name == "*" => true,
        ResourceType::Topic => link.selection.has_topic(&acl.name) || is_copy(),
        ResourceType::Group => link.selection.has_group(&acl.name),
        _ => true,
    }
}

/// Returns true if an ACL may affect the clients of one of these topics. They also use groups and transactional ids.
fn may_affect(acl: &Acl, topics: &BTreeSet<&str>) -> bool {
    topics.iter().any(|topic| acl.resource != ResourceType::Topic || acl.covers(topic))
}

async fn change(node: &Node, link: &Link, add: Vec<Acl>, remove: Vec<Acl>) -> Result<(), String> {
    if add.is_empty() && remove.is_empty() {
        return Ok(());
    }
    let (added, removed) = (add.len(), remove.len());
    let copied = node.controller.change_mirror(&link.definition, MirrorChange::CopyAcls { add, remove }).await;
    copied.map_err(|err| format!("ACLs can't be changed: {err}"))?;
    tracing::info!(target: "audit", mirror = link.definition.name, added, removed, "copied ACLs");
    Ok(())
}
