//! The settings of topics and brokers, with the source of each value.

use admin::plain_value;
use axum::extract::{Path, Query};
use client::{Resource, Setting, SettingChange, SettingSource};
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use model::BrokerId;
use serde::{Deserialize, Serialize};

use super::topic::{heading, tabs};
use crate::web::form::Change;
use crate::web::format::readable_setting;
use crate::web::layout::token;
use crate::web::listed::Listed;
use crate::web::respond::Respond;
use crate::web::urls::part;

#[derive(Serialize)]
struct Row {
    name: String,
    value: Option<String>,
    origin: &'static str,
    is_default: bool,
    is_read_only: bool,
    is_secret: bool,
    #[serde(rename = "type")]
    kind: &'static str,
    about: Option<String>,
}

pub(crate) async fn of_topic(
    context: RequestContext,
    Path(name): Path<String>,
    Query(listed): Query<Listed>,
) -> HttpResult {
    let topic = context.client.topic(&name).await?;
    let rows = rows(&context, &Resource::Topic(name.clone()), &listed).await?;
    context.show(&name, &rows, |rows| {
        html! {
            (heading(&topic, html! {}))
            (tabs(&topic, "/settings"))
            (table(&context, rows, &listed))
        }
    })
}

pub(crate) async fn of_brokers(context: RequestContext, Query(listed): Query<Listed>) -> HttpResult {
    let brokers = context.client.describe_cluster().await?.brokers;
    let rows = rows(&context, &Resource::AllBrokers, &listed).await?;
    context.show("Settings", &rows, |rows| {
        html! {
            h1 { "Settings of all brokers" }
            p { "Cluster-wide dynamic settings. They apply to every broker that does not override them. Settings of \
                 one broker: "
                @for broker in &brokers { a href={ "/settings/" (broker.id) } { "broker " (broker.id) } " " } }
            (table(&context, rows, &listed))
            h2 { "Add a setting" }
            (change(&context, None))
        }
    })
}

pub(crate) async fn of_broker(
    context: RequestContext,
    Path(id): Path<i32>,
    Query(listed): Query<Listed>,
) -> HttpResult {
    let rows = rows(&context, &Resource::Broker(BrokerId(id)), &listed).await?;
    context.show(&format!("Broker {id}"), &rows, |rows| {
        html! {
            h1 { "Settings of broker " (id) }
            p { a href="/settings" { "Settings of all brokers" } }
            (table(&context, rows, &listed))
        }
    })
}

async fn rows(context: &RequestContext, resource: &Resource, listed: &Listed) -> Result<Vec<Row>, Failure> {
    let row = |it: Setting| Row {
        origin: it.source.name(),
        is_default: it.source == SettingSource::Default,
        name: it.name,
        value: it.value,
        is_read_only: it.is_read_only,
        is_secret: it.is_secret,
        kind: it.kind,
        about: it.about,
    };
    let mut rows: Vec<Row> = context.client.settings(resource).await?.into_iter().map(row).collect();
    rows.retain(|row| listed.matches(&row.name) || row.about.as_ref().is_some_and(|about| listed.matches(about)));
    rows.sort_by_key(|row| row.is_default);
    Ok(rows)
}

fn table(context: &RequestContext, rows: &[Row], listed: &Listed) -> Html {
    html! {
        (listed.form("a setting"))
        @if rows.is_empty() { p.none { @if listed.find.is_empty() { "No setting is overridden." } @else { "No setting matches this filter." } } }
        div.settings { @for row in rows {
            details name="setting" {
                summary {
                    span.name { (row.name) }
                    @let value = if row.is_secret { "secret" } else { row.value.as_deref().unwrap_or_default() };
                    span.value { @match readable_setting(&row.name, value) {
                        Some(readable) => { (readable) " " span.none { "(" (value) ")" } }
                        None => (value),
                    } }
                    span.origin.changed[!row.is_default] { (row.origin) }
                }
                @if let Some(about) = &row.about { p { (about) } }
                @if row.is_read_only { p.none { "Set it in the broker's configuration, and restart the broker." } } @else { (change(context, Some(row))) }
            }
        } }
    }
}

/// Returns the form that changes one setting.
fn change(context: &RequestContext, row: Option<&Row>) -> Html {
    html! {
        form.change method="post" {
            (token(context))
            @match row {
                Some(row) => {
                    input type="hidden" name="name" value=(row.name);
                    @if row.kind == "boolean" {
                        select name="value" aria-label="Value" { @for value in ["true", "false"] { option selected[row.value.as_deref() == Some(value)] { (value) } } }
                    } @else {
                        input name="value" value=[row.value.as_deref().filter(|_| !row.is_secret)] aria-label="Value" autocomplete="off";
                    }
                }
                None => { input name="name" placeholder="name" aria-label="Name" required; input name="value" placeholder="value" aria-label="Value"; }
            }
            button { "Change" }
            @if row.is_some_and(|row| !row.is_default) { button.quiet name="remove" value="true" { "Reset to default" } }
        }
    }
}

#[derive(Deserialize)]
pub(crate) struct SettingsQuery {
    name: String,
    #[serde(default)]
    value: String,
    #[serde(default)]
    remove: Option<String>,
}

async fn change_one(
    context: &RequestContext,
    resource: &Resource,
    params: SettingsQuery,
    base_url: &str,
) -> HttpResult {
    let value = plain_value(&params.name, &params.value);
    let change = SettingChange { name: params.name, value: params.remove.is_none().then_some(value) };
    context.client.change_settings(resource, &[change], false).await?;
    context.done(base_url)
}

pub(crate) async fn change_topic(
    Path(name): Path<String>,
    Change(context, params): Change<SettingsQuery>,
) -> HttpResult {
    let base_url = format!("/topics/{}/settings", part(&name));
    change_one(&context, &Resource::Topic(name), params, &base_url).await
}

pub(crate) async fn change_brokers(Change(context, params): Change<SettingsQuery>) -> HttpResult {
    change_one(&context, &Resource::AllBrokers, params, "/settings").await
}

pub(crate) async fn change_broker(Path(id): Path<i32>, Change(context, params): Change<SettingsQuery>) -> HttpResult {
    change_one(&context, &Resource::Broker(BrokerId(id)), params, &format!("/settings/{id}")).await
}
