//! Users and their ACLs.

use admin::{find_user, remove_user};
use axum::extract::{Path, Query};
use client::{Client, ClientError};
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use model::ErrorCode;
use security::{Acl, AclFilter, Pattern};
use serde::Serialize;

use super::access::{add_form, remove_form};
use super::topic::{Confirmed, confirm};
use crate::web::form::Change;
use crate::web::format::count;
use crate::web::listed::Listed;
use crate::web::respond::Respond;
use crate::web::urls::{Name, escape, part};

#[derive(Serialize)]
struct Users {
    count: usize,
    users: Vec<User>,
    /// The ACLs of all other principals, such as users who authenticate with a certificate. `None` if the cluster has
    /// no authorizer.
    others: Option<Vec<Rule>>,
}

#[derive(Clone, Serialize)]
struct User {
    name: String,
    mechanisms: Vec<&'static str>,
    rules: Vec<Rule>,
}

#[derive(Clone, Serialize)]
struct Rule {
    /// The ACL in words.
    rule: String,
    #[serde(skip)]
    acl: Acl,
}

pub(crate) async fn show(context: RequestContext, Query(listed): Query<Listed>) -> HttpResult {
    let everybody = AclFilter::default();
    let (users, rules) = tokio::join!(context.client.users(), rules(&context.client, &everybody));
    let rules = rules?;
    let rules_of = |principal: &str| -> Vec<Rule> {
        rules.iter().flatten().filter(|rule| rule.acl.principal == principal).cloned().collect()
    };
    let user = |user: client::User| User {
        rules: rules_of(&security::principal_of(&user.name)),
        mechanisms: user.mechanisms.iter().map(|mechanism| mechanism.name()).collect(),
        name: user.name,
    };
    let all: Vec<User> = users?.into_iter().map(user).collect();
    let is_of_user = |rule: &&Rule| all.iter().any(|user| rule.acl.principal == security::principal_of(&user.name));
    let others = rules.as_ref().map(|rules| rules.iter().filter(|rule| !is_of_user(rule)).cloned().collect());
    let chosen: Vec<User> = all.iter().filter(|user| listed.matches(&user.name)).cloned().collect();
    let users = Users { count: chosen.len(), users: listed.cut(&chosen)?, others };
    context.show("Users", &users, |users| view(&context, users, &listed))
}

/// Returns the ACLs that match a filter, or `None` if the cluster has no authorizer.
async fn rules(client: &Client, filter: &AclFilter) -> Result<Option<Vec<Rule>>, ClientError> {
    match client.acls(filter).await {
        Ok(rules) => Ok(Some(rules.into_iter().map(|acl| Rule { rule: describe(&acl), acl }).collect())),
        Err(err) if err.code() == Some(ErrorCode::SecurityDisabled) => Ok(None),
        Err(err) => Err(err),
    }
}

/// Describes an ACL in words, without the principal.
fn describe(rule: &Acl) -> String {
    let all = if rule.pattern == Pattern::Prefixed { "…" } else { "" };
    let from = if rule.host == "*" { String::new() } else { format!(" from {}", rule.host) };
    format!("{} {} {} {}{all}{from}", rule.permission.name(), rule.operation.name(), rule.resource.name(), rule.name)
}

fn view(context: &RequestContext, it: &Users, listed: &Listed) -> Html {
    html! {
        header { h1 { "Users" } a.button href="/users/new" { "New user" } }
        @if it.others.is_none() {
            p.message { "Authorization is off, so every client has full access. " code { "tidelog serve --secure" } " enables users and ACLs." }
        }
        (listed.form("a user"))
        @if it.users.is_empty() { p.none { @if listed.find.is_empty() { "There are no users with a password." } @else { "No user matches this filter." } } }
        @for user in &it.users {
            section.user {
                header { h2 { (user.name) } span.none { (user.mechanisms.join(", ")) } }
                (rule_list(context, &user.rules))
                details { summary { "Add an ACL" } (add_form(context, &user.name)) }
                // `/users/access/remove` removes an ACL.
                @let name = if user.name == "access" { escape(&user.name) } else { part(&user.name) };
                p.danger { a href={ "/users/" (name) "/remove" } { "Remove the user…" } }
            }
        }
        (listed.pages(it.count))
        @if let Some(others) = it.others.as_ref().filter(|others| !others.is_empty()) {
            h2 { "ACLs of other principals" }
            ul.rules { @for rule in others { li { strong { (rule.acl.principal) } " " (rule.rule) " " (remove_form(context, &rule.acl)) } } }
        }
    }
}

fn rule_list(context: &RequestContext, rules: &[Rule]) -> Html {
    html! {
        @if rules.is_empty() { p.none { "No ACLs: this user is a super user, or has no permissions." } } @else {
            ul.rules { @for rule in rules { li { (rule.rule) " " (remove_form(context, &rule.acl)) } } }
        }
    }
}

pub(crate) async fn removal_form(context: RequestContext, Path(Name(name)): Path<Name>) -> HttpResult {
    let rules = rules(&context.client, &admin::rules_of(&name)).await?.map_or(0, |rules| rules.len());
    context.show("Remove a user", &rules, |rules| {
        let about = html! { p { "Clients can no longer authenticate as this user. " (count(*rules, "ACL")) " will be deleted too." } };
        confirm(&context, &name, &format!("Remove the user {name}?"), about, "Remove the user")
    })
}

pub(crate) async fn remove(Path(Name(name)): Path<Name>, Change(context, confirmed): Change<Confirmed>) -> HttpResult {
    confirmed.check(&name)?;
    let user = find_user(&context.client, &name).await?;
    let user = user.ok_or_else(|| Failure::Missing(format!("there is no user '{name}'")))?;
    remove_user(&context.client, &user).await?;
    context.done("/users")
}
