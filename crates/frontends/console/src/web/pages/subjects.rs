//! The list of the schema registry's subjects, and the form for a compatibility rule.

use axum::extract::Query;
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use schemas::{Change as SchemaChange, Json, Level, Registry, Shown};
use serde::{Deserialize, Serialize};

use crate::web::browse::row::format_label;
use crate::web::form::Change;
use crate::web::format::count;
use crate::web::layout::token;
use crate::web::listed::Listed;
use crate::web::respond::Respond;
use crate::web::urls::part;

#[derive(Serialize)]
struct Subjects {
    /// The number of all subjects that match.
    count: usize,
    subjects: Vec<Row>,
    /// The rule for subjects that have none of their own.
    compatibility: &'static str,
}

#[derive(Serialize)]
struct Row {
    subject: String,
    format: &'static str,
    /// The latest version, and its schema id.
    version: i32,
    id: i32,
    compatibility: &'static str,
}

pub(crate) async fn show(context: RequestContext, Query(listed): Query<Listed>) -> HttpResult {
    let registry = context.site.schemas.now(&context.client).await?;
    let mut names = registry.subjects("", Shown::Live);
    names.retain(|name| listed.matches(name));
    let row = |name: &str| {
        let latest = registry.versions(name, Shown::Live).ok()?.pop()?;
        let (format, compatibility) = (latest.format.name(), registry.level(name).name());
        Some(Row { subject: name.to_owned(), format, version: latest.version, id: latest.id, compatibility })
    };
    let subjects = listed.arrange(listed.needed(&names)?.iter().copied().filter_map(row).collect())?;
    let subjects = Subjects { count: names.len(), subjects, compatibility: registry.level("").name() };
    context.show("Schemas", &subjects, |it| html! {
        header { h1 { "Schemas" } a.button href="/new/schema" { "New schema" } }
        p.none { "A subject holds the versions of a schema. Serializers register them, by default as TOPIC-value." }
        (listed.form("a subject"))
        @if it.count > 0 { table {
            thead { tr {
                (listed.text("Subject", "subject")) (listed.text("Format", "format")) (listed.text("Compatibility", "compatibility"))
                (listed.number("Latest version", "version")) (listed.number("Schema id", "id"))
            } }
            tbody { @for row in &it.subjects { tr {
                td { a href={ "/registry/" (part(&row.subject)) } { (row.subject) } }
                td { (format_label(row.format)) }
                td { (row.compatibility) }
                td.number { (row.version) }
                td.number { (row.id) }
            } } }
        } }
        (listed.pages(it.count))
        p.none { (count(it.count, "subject")) "." }
        h2 { "Default compatibility" }
        (compatibility_form(&context, &registry, ""))
    })
}

/// Explains the rule of a subject, or the default rule if `subject` is empty, and offers to change it.
pub(super) fn compatibility_form(context: &RequestContext, registry: &Registry, subject: &str) -> Html {
    let current = registry.level(subject).name();
    let is_inherited = !subject.is_empty() && registry.settings(subject, false).is_err();
    let earlier = if current.ends_with("_TRANSITIVE") { "all earlier versions" } else { "the previous version" };
    html! {
        p {
            strong { (current) } @if is_inherited { " (inherited)" } ": "
            @match current.trim_end_matches("_TRANSITIVE") {
                "BACKWARD" => { "a new version must be able to read the data of " (earlier) "." }
                "FORWARD" => { (earlier) " must be able to read the data of a new version." }
                "FULL" => { "a new version and " (earlier) " must be able to read each other's data." }
                _ => "new versions are not checked.",
            }
        }
        form.change method="post" {
            (token(context))
            select name="compatibility" aria-label="Compatibility" {
                @if !subject.is_empty() { option value="" { "inherit the registry's settings" } }
                @for name in Level::ALL.map(Level::name) { option selected[name == current && !is_inherited] { (name) } }
            }
            button { "Change" }
        }
    }
}

/// A compatibility rule. Empty to remove the subject's own settings.
#[derive(Deserialize)]
pub(crate) struct Rule {
    compatibility: String,
}

impl Rule {
    pub(super) async fn apply(&self, context: &RequestContext, subject: &str) -> Result<(), Failure> {
        let change = |registry: &Registry| match self.compatibility.as_str() {
            "" if registry.settings(subject, false).is_err() => {
                Ok(SchemaChange { records: vec![], answer: Json::Null })
            }
            "" => registry.remove_settings(subject),
            level => registry.change_settings(subject, &Json::Object(vec![("compatibility".to_owned(), level.into())])),
        };
        context.site.schemas.change(&context.client, change).await?;
        Ok(())
    }
}

pub(crate) async fn set_default_compatibility(Change(context, rule): Change<Rule>) -> HttpResult {
    rule.apply(&context, "").await?;
    context.done("/registry")
}
