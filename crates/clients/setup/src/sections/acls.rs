//! The section `acls`. An entry has the arguments of `tidelog acl add`.

use std::collections::{BTreeMap, BTreeSet};

use admin::{filter_of, rule_of};
use client::Client;
use model::ErrorCode;
use security::{Acl, AclFilter, Operation, Pattern, Permission, ResourceType, is_host};

use super::users;
use crate::Result;
use crate::plan::{Action, Names, Planner};
use crate::yaml::{Fields, Node};

/// The key for each type of resource that has names.
const RESOURCES: [(&str, ResourceType); 5] = [
    ("topic", ResourceType::Topic),
    ("group", ResourceType::Group),
    ("transactional-id", ResourceType::TransactionalId),
    ("delegation-token", ResourceType::DelegationToken),
    ("token-owner", ResourceType::User),
];

pub(crate) struct Entry {
    line: usize,
    acls: Vec<Acl>,
}

pub(crate) fn read(entry: &Node) -> Result<Entry> {
    let fields =
        entry.fields(&[&["user", "allow", "deny", "host", "cluster"][..], &RESOURCES.map(|it| it.0)].concat())?;
    let user = fields.required("user")?;
    let as_host = |text: &str| is_host(text).then(|| text.to_owned());
    let host = fields.parsed("host", "an IP address, a range such as 10.0.0.0/8, or '*'", as_host)?;
    let mut resources = Vec::new();
    for (key, resource) in RESOURCES {
        let names = fields.get(key).map(Node::texts).transpose()?;
        resources.extend(names.into_iter().flatten().map(|name| (resource, name)));
    }
    if fields.flag("cluster")? == Some(true) {
        resources.push((ResourceType::Cluster, security::CLUSTER));
    }
    let mut acls = Vec::new();
    for permission in [Permission::Allow, Permission::Deny] {
        for operation in operations(&fields, permission)? {
            let acls_of_user = resources.iter().map(|(kind, name)| rule_of(user, *kind, name, operation, permission));
            acls.extend(acls_of_user.map(|acl| Acl { host: host.clone().unwrap_or(acl.host), ..acl }));
        }
    }
    if acls.is_empty() {
        return Err(
            entry.error("this entry needs operations, such as `allow: read`, and a resource, such as `topic: orders`")
        );
    }
    Ok(Entry { line: entry.line, acls })
}

impl Entry {
    pub(crate) fn add_names(&self, names: &mut Names) {
        names.principals.extend(self.acls.iter().map(|acl| acl.principal.clone()));
    }
}

fn operations(fields: &Fields<'_>, permission: Permission) -> Result<Vec<Operation>> {
    let Some(node) = fields.get(permission.name()) else { return Ok(Vec::new()) };
    let all = || Operation::ALL.iter().map(|operation| operation.name()).collect::<Vec<_>>().join(", ");
    let names = node.texts()?.into_iter().flat_map(|text| text.split(','));
    let unknown = || node.error(format!("an operation must be one of {}", all()));
    names.map(|name| Operation::from_name(name.trim()).ok_or_else(unknown)).collect()
}

pub(crate) async fn plan(planner: &mut Planner<'_>, wanted: Option<&[Entry]>) -> Result<()> {
    let Some(wanted) = wanted else { return Ok(()) };
    let Some(existing) = fetch(planner.client).await? else {
        let warning = "the ACLs are skipped, because this cluster enforces none; start its brokers with --secure";
        planner.plan.warnings.push(warning.to_owned());
        return Ok(());
    };
    let mut listed = BTreeSet::new();
    let mut new: Vec<(usize, &Acl)> = wanted.iter().flat_map(|it| it.acls.iter().map(|acl| (it.line, acl))).collect();
    new.retain(|(_, acl)| listed.insert(*acl) && !existing.contains(*acl));
    // Nobody may get access for a moment that the file denies.
    new.sort_by_key(|(_, acl)| acl.permission != Permission::Deny);
    for (line, acl) in new {
        let acls = [acl.clone()];
        planner.add(
            line,
            Action::Create,
            format!("ACL: {acl}"),
            |client| async move { Ok(client.add_acls(&acls).await?) },
        );
    }
    if planner.prunes {
        let kept = users::administrators(planner.client).await?;
        let mut old: Vec<&Acl> =
            existing.iter().filter(|it| !listed.contains(it) && !kept.contains(&it.principal)).collect();
        // An ACL on the cluster may be the one that lets this client delete the others.
        old.sort_by_key(|acl| (acl.resource == ResourceType::Cluster, acl.permission == Permission::Deny));
        for acl in old {
            let filter = filter_of(acl.clone());
            planner
                .prune(format!("ACL: {acl}"), |client| async move { Ok(client.remove_acls(&filter).await.map(drop)?) });
        }
    }
    Ok(())
}

/// Returns `None` if the cluster has no authorizer.
async fn fetch(client: &Client) -> Result<Option<BTreeSet<Acl>>> {
    match client.acls(&AclFilter::default()).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Ok(None),
        acls => Ok(Some(acls?.into_iter().collect())),
    }
}

pub(crate) async fn export(client: &Client, omitted: &mut Vec<String>) -> Result<Vec<Node>> {
    let mut entries: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for acl in fetch(client).await?.unwrap_or_default() {
        let name = if acl.pattern == Pattern::Prefixed { format!("{}*", acl.name) } else { acl.name.clone() };
        let user = security::user_of(&acl.principal).filter(|user| !user.contains(':')).unwrap_or(&acl.principal);
        // In the file, a literal name that ends in `*` would match more.
        if rule_of(user, acl.resource, &name, acl.operation, acl.permission).pattern != acl.pattern {
            omitted.push(format!("the ACL `{acl}`, whose * is part of the name"));
            continue;
        }
        let key = (user.to_owned(), acl.resource, name, acl.host, acl.permission);
        entries.entry(key).or_default().push(acl.operation.name());
    }
    let entries = entries.into_iter().map(|((user, resource, name, host, permission), operations)| {
        let key = RESOURCES.iter().find(|(_, kind)| *kind == resource);
        Node::map([
            ("user", user.into()),
            key.map_or(("cluster", true.into()), |(key, _)| (key, name.into())),
            ("host", Some(host).filter(|host| host != "*").into()),
            (permission.name(), operations.into()),
        ])
    });
    Ok(entries.collect())
}
