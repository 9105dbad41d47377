//! A subject of the schema registry: its versions, and the differences between two of them.

use std::time::Duration;

use admin::SchemaError;
use axum::extract::{Path, Query};
use http_common::{HttpResult, RequestContext};
use maud::{Html, html};
use schemas::{Format, Json, Reference, Registry, Selector, Shown, Version};
use serde::{Deserialize, Serialize};
use similar::algorithms::{Capture, Replace, myers};
use similar::{ChangeTag, group_diff_ops};
use tokio::time::Instant;

use super::subjects::{Rule, compatibility_form};
use crate::web::browse::row::format_label;
use crate::web::form::Change;
use crate::web::layout::{copy_button, notice};
use crate::web::respond::Respond;
use crate::web::urls::{Name, part, with_query};

/// The time after which a diff is no longer minimized.
const DIFF_TIMEOUT: Duration = Duration::from_millis(200);

/// The number of unchanged lines around each change in a diff.
const CONTEXT_LINES: usize = 4;

#[derive(Deserialize)]
pub(crate) struct Selection {
    /// The version to show. By default, the latest.
    version: Option<i32>,
    /// The version to compare it with. By default, the one before it.
    compare: Option<i32>,
}

#[derive(Serialize)]
struct Subject<'a> {
    subject: &'a str,
    compatibility: &'static str,
    /// All versions. Records may still use those that are soft-deleted.
    versions: Vec<i32>,
    deleted_versions: Vec<i32>,
    version: i32,
    id: i32,
    format: &'static str,
    schema: String,
    references: &'a [Reference],
    compared_with: Option<i32>,
    /// The changed lines with their context. Each starts with `+`, `-` or a space.
    diff: Vec<String>,
}

pub(crate) async fn show(
    context: RequestContext,
    Path(Name(name)): Path<Name>,
    Query(selection): Query<Selection>,
) -> HttpResult {
    let registry = context.site.schemas.now(&context.client).await?;
    let all = registry.versions(&name, Shown::All).map_err(SchemaError::from)?;
    let find = |number: i32| registry.version(&name, Selector::Number(number), Shown::All).map_err(SchemaError::from);
    let live = || all.iter().filter(|it| !it.is_deleted).map(|it| it.version);
    let shown = find(selection.version.or(live().max()).or(all.last().map(|it| it.version)).unwrap_or(1))?;
    let compared = selection.compare.or(live().filter(|it| *it < shown.version).max()).map(find).transpose()?;
    let subject = Subject {
        subject: &name,
        compatibility: registry.level(&name).name(),
        versions: all.iter().map(|it| it.version).collect(),
        deleted_versions: all.iter().filter(|it| it.is_deleted).map(|it| it.version).collect(),
        version: shown.version,
        id: shown.id,
        format: shown.format.name(),
        schema: formatted(&registry, shown),
        references: &shown.references,
        compared_with: compared.map(|it| it.version),
        diff: compared.map(|old| diff(&lines(&registry, old), &lines(&registry, shown))).unwrap_or_default(),
    };
    context.show(&name, &subject, |it| view(it, &compatibility_form(&context, &registry, &name)))
}

/// Returns a schema as indented text. A Protobuf schema may be stored as a binary descriptor.
pub(super) fn formatted(registry: &Registry, version: &Version) -> String {
    let text = match version.format {
        Format::Protobuf if version.schema.contains('\n') => None,
        Format::Protobuf => registry.parsed(version).ok().map(|schema| schema.canonical()),
        _ => Json::parse(&version.schema).ok().and_then(|json| serde_json::to_string_pretty(&json).ok()),
    };
    text.unwrap_or_else(|| version.schema.clone())
}

/// Returns everything in which two versions can differ.
fn lines(registry: &Registry, version: &Version) -> Vec<String> {
    let mut lines: Vec<String> = formatted(registry, version).lines().map(str::to_owned).collect();
    lines.extend(version.references.iter().map(|it| format!("reference {}: {} v{}", it.name, it.subject, it.version)));
    lines.extend(version.metadata.iter().map(|it| format!("metadata: {it}")));
    lines.extend(version.rule_set.iter().map(|it| format!("rules: {it}")));
    lines
}

fn diff(old: &[String], new: &[String]) -> Vec<String> {
    let (mut operations, deadline) = (Replace::new(Capture::new()), (Instant::now() + DIFF_TIMEOUT).into_std());
    let Ok(()) = myers::diff_deadline(&mut operations, old, 0..old.len(), new, 0..new.len(), Some(deadline));
    let mut lines = Vec::new();
    for hunk in group_diff_ops(operations.into_inner().into_ops(), CONTEXT_LINES) {
        if !lines.is_empty() {
            lines.push("  …".to_owned());
        }
        lines.extend(hunk.iter().flat_map(|it| it.iter_changes(old, new)).map(|change| match change.tag() {
            ChangeTag::Equal => format!("  {}", change.value()),
            ChangeTag::Delete => format!("- {}", change.value()),
            ChangeTag::Insert => format!("+ {}", change.value()),
        }));
    }
    lines
}

fn view(it: &Subject<'_>, compatibility: &Html) -> Html {
    let label =
        |version: &i32| html! { "Version " (version) @if it.deleted_versions.contains(version) { " (deleted)" } };
    // A reference without a context is in the context of its subject.
    let referenced = |name: &str| {
        if name.starts_with(":.") {
            part(name)
        } else {
            part(&schemas::subject::join(schemas::subject::split(it.subject).0, name))
        }
    };
    html! {
        header { h1 { (it.subject) } a.button href=(with_query("/new/schema", &[("subject", it.subject)])) { "New version" } }
        nav.tabs aria-label="Versions" { @for version in it.versions.iter().rev() {
            a href={ "?version=" (version) } aria-current=[(*version == it.version).then_some("page")] { (label(version)) }
        } }
        @if it.deleted_versions.contains(&it.version) { (notice("this version is soft-deleted; its records can still be read")) }
        dl.facts {
            div { dt { "Format" } dd { (format_label(it.format)) } }
            div { dt { "Schema id" } dd { (it.id) } }
            @for used in it.references { div {
                dt { "Reference" }
                dd { a href={ "/registry/" (referenced(&used.subject)) "?version=" (used.version) } { (used.name) } }
            } }
        }
        div.columns {
            section { h2 { "Schema" } (copy_button()) pre tabindex="0" { (it.schema) } }
            section {
                @if it.versions.len() > 1 {
                    h2 { "Changes" @if let Some(old) = it.compared_with { " from version " (old) " to " (it.version) } }
                    form.change {
                        input type="hidden" name="version" value=(it.version);
                        select name="compare" aria-label="Version to compare with" {
                            @for other in it.versions.iter().filter(|other| **other != it.version) {
                                option value=(other) selected[Some(*other) == it.compared_with] { (label(other)) }
                            }
                        }
                        button { "Compare" }
                    }
                    @if !it.diff.is_empty() { pre.diff tabindex="0" { @for line in &it.diff {
                        @if line.starts_with('+') { ins { (line) } }
                        @else if line.starts_with('-') { del { (line) } } @else { span { (line) } }
                    } } } @else if it.compared_with.is_some() { p.none { "These versions are the same." } }
                }
                h2 { "Compatibility" }
                (compatibility)
            }
        }
        p.danger {
            @let url = format!("/registry/{}/delete", part(it.subject));
            @if !it.deleted_versions.contains(&it.version) { a href={ (url) "?version=" (it.version) } { "Delete this version…" } " " }
            @if it.deleted_versions.len() < it.versions.len() { a href=(url) { "Delete all versions…" } }
        }
    }
}

pub(crate) async fn set_compatibility(Path(Name(name)): Path<Name>, Change(context, rule): Change<Rule>) -> HttpResult {
    rule.apply(&context, &name).await?;
    context.done(&format!("/registry/{}", part(&name)))
}
