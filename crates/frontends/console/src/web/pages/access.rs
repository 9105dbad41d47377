//! Adding and removing ACLs.

use admin::{filter_of, rule_of};
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use security::{Acl, Operation, Pattern, Permission, ResourceType};
use serde::Deserialize;

use crate::web::form::Change;
use crate::web::layout::token;
use crate::web::respond::Respond;

/// The resource types that the form offers for an ACL.
const KINDS: [ResourceType; 4] =
    [ResourceType::Topic, ResourceType::Group, ResourceType::TransactionalId, ResourceType::Cluster];

/// An ACL, as the fields of a form.
#[derive(Deserialize)]
pub(crate) struct Fields {
    user: String,
    permission: String,
    operation: String,
    kind: String,
    #[serde(default)]
    name: String,
    #[serde(default)]
    host: String,
}

impl Fields {
    fn rule(&self) -> Result<Acl, Failure> {
        let unknown = |what: &str, text: &str| Failure::Invalid(format!("there is no {what} '{text}'"));
        let operation = Operation::from_name(&self.operation).ok_or_else(|| unknown("operation", &self.operation))?;
        let kind =
            KINDS.into_iter().find(|kind| kind.name() == self.kind).ok_or_else(|| unknown("kind", &self.kind))?;
        let permissions = [Permission::Allow, Permission::Deny];
        let permission = permissions.into_iter().find(|permission| permission.name() == self.permission);
        let permission = permission.ok_or_else(|| unknown("permission", &self.permission))?;
        let name = if kind == ResourceType::Cluster { security::CLUSTER } else { self.name.trim() };
        if name.is_empty() {
            return Err(Failure::Field("name", "enter a resource name, or * for all".to_owned()));
        }
        let rule = rule_of(&self.user, kind, name, operation, permission);
        Ok(if self.host.is_empty() { rule } else { Acl { host: self.host.clone(), ..rule } })
    }
}

/// Returns the form that adds an ACL for a user.
pub(super) fn add_form(context: &RequestContext, user: &str) -> Html {
    html! {
        form.change method="post" action="/users/access" {
            (token(context))
            input type="hidden" name="user" value=(user);
            select name="permission" aria-label="Allow or deny" { option value="allow" { "allow" } option value="deny" { "deny" } }
            select name="operation" aria-label="Operation" { @for operation in Operation::ALL { option selected[*operation == Operation::Read] { (operation.name()) } } }
            select name="kind" aria-label="Kind" { @for kind in KINDS { option { (kind.name()) } } }
            input name="name" placeholder="name, or name*" aria-label="Name" autocomplete="off";
            button { "Add" }
        }
    }
}

/// Returns the button that removes an ACL.
pub(super) fn remove_form(context: &RequestContext, rule: &Acl) -> Html {
    let star = if rule.pattern == Pattern::Prefixed { "*" } else { "" };
    html! {
        form.inline method="post" action="/users/access/remove" {
            (token(context))
            input type="hidden" name="user" value=(rule.principal);
            input type="hidden" name="permission" value=(rule.permission.name());
            input type="hidden" name="operation" value=(rule.operation.name());
            input type="hidden" name="kind" value=(rule.resource.name());
            input type="hidden" name="name" value={ (rule.name) (star) };
            input type="hidden" name="host" value=(rule.host);
            button.quiet { "Remove" }
        }
    }
}

pub(crate) async fn add(Change(context, fields): Change<Fields>) -> HttpResult {
    context.client.add_acls(&[fields.rule()?]).await?;
    context.done("/users")
}

pub(crate) async fn remove(Change(context, fields): Change<Fields>) -> HttpResult {
    context.client.remove_acls(&filter_of(fields.rule()?)).await?;
    context.done("/users")
}
