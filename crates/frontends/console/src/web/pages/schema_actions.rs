//! Registering, checking and deleting schemas.

use admin::SchemaError;
use axum::extract::{Path, Query};
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use schemas::{Format, NewSchema, Registry, Selector, Shown, Verdict};
use serde::Deserialize;
use serde_json::json;

use super::subject::formatted;
use super::topic::{Confirmed, confirm};
use crate::web::browse::row::format_label;
use crate::web::form::Change;
use crate::web::layout::{notice, token};
use crate::web::respond::Respond;
use crate::web::urls::{Name, part};

/// The fields of the form for a new schema.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Draft {
    subject: String,
    format: String,
    schema: String,
    /// One in each line, as `NAME=SUBJECT:VERSION`.
    references: String,
    /// True to check the schema without registering it.
    check: bool,
}

/// The version to delete. `None` for the whole subject.
#[derive(Deserialize)]
pub(crate) struct Deleted {
    version: Option<i32>,
}

/// Shows the form. That of an existing subject starts with its latest version.
pub(crate) async fn form(context: RequestContext, Query(mut draft): Query<Draft>) -> HttpResult {
    let registry = context.site.schemas.now(&context.client).await?;
    if let Ok(latest) = registry.version(&draft.subject, Selector::Latest, Shown::Live) {
        draft.format = latest.format.name().to_owned();
        draft.schema = formatted(&registry, latest);
        draft.references =
            latest.references.iter().map(|it| format!("{}={}:{}\n", it.name, it.subject, it.version)).collect();
    }
    context.show("New schema", &(), |()| view(&context, &draft, html! {}))
}

fn view(context: &RequestContext, draft: &Draft, result: Html) -> Html {
    html! {
        h1 { "New schema" }
        div #preview role="status" { (result) }
        form.fields.wide method="post" action="/new/schema" {
            (token(context))
            label {
                "Subject" input name="subject" value=(draft.subject) required autocomplete="off";
                small { "Serializers look for TOPIC-value and TOPIC-key. An existing subject gets a new version." }
            }
            label { "Format" select name="format" { @for name in [Format::Avro, Format::Json, Format::Protobuf].map(Format::name) {
                option value=(name) selected[name == draft.format] { (format_label(name)) }
            } } }
            label { "Schema" textarea name="schema" rows="18" required spellcheck="false" { (draft.schema) } }
            label {
                "References" textarea name="references" rows="2" spellcheck="false" { (draft.references) }
                small { "One per line, as NAME=SUBJECT:VERSION" }
            }
            div.actions { button name="check" value="true" { "Check" } button.main { "Register" } }
        }
    }
}

pub(crate) async fn register(Change(context, draft): Change<Draft>) -> HttpResult {
    let (subject, new) = (draft.subject.trim(), draft.parse()?);
    let schemas = &context.site.schemas;
    let registry = schemas.now(&context.client).await?;
    if let Ok(known) = registry.find(subject, &new, false, Shown::Live) {
        return Err(Failure::Field("schema", format!("this schema is already version {} of {subject}", known.version)));
    }
    let check = || registry.check(subject, None, &new, false).map_err(|rejection| of_schema(rejection.into()));
    if !draft.check {
        return match schemas.change(&context.client, |registry| registry.register(subject, &new, false)).await {
            Ok(done) => context.done(&format!("/registry/{}?version={}", part(subject), done.version)),
            // The registry's own message is written for programs.
            Err(SchemaError::Rejected(_))
                if let Ok(verdict) = check()
                    && !verdict.is_compatible() =>
            {
                Err(Failure::Field("schema", verdict.sentences().join("; ")))
            }
            Err(error) => Err(of_schema(error)),
        };
    }
    let verdict = check()?;
    let result = html! {
        @for reason in verdict.sentences() { (notice(&reason)) }
        p.message {
            @if matches!(verdict, Verdict::Invalid(_)) { "This schema is invalid" } @else {
                (subject) @if verdict.is_compatible() { " accepts" } @else { " rejects" } " this schema under the rule "
                (registry.level(subject).name())
            }
            ". Nothing was registered."
        }
    };
    let outcome = json!({ "is_compatible": verdict.is_compatible(), "messages": verdict.messages() });
    context.show("New schema", &outcome, |_| view(&context, &draft, result))
}

/// Shows a rejection beside the schema.
fn of_schema(error: SchemaError) -> Failure {
    match error.into() {
        Failure::Invalid(reason) => Failure::Field("schema", reason),
        other => other,
    }
}

impl Draft {
    fn parse(&self) -> Result<NewSchema, Failure> {
        // To the registry, an empty text means the schema of the latest version.
        for (field, text) in [("subject", &self.subject), ("schema", &self.schema)] {
            if text.trim().is_empty() {
                return Err(Failure::Field(field, format!("the {field} is empty")));
            }
        }
        let format = Format::parse(&self.format)
            .ok_or_else(|| Failure::Field("format", "use AVRO, JSON or PROTOBUF".to_owned()))?;
        let lines = self.references.lines().map(str::trim).filter(|line| !line.is_empty());
        let references: Result<_, &str> = lines.map(str::parse).collect();
        let references = references.map_err(|reason| Failure::Field("references", reason.to_owned()))?;
        Ok(NewSchema { format, schema: self.schema.replace("\r\n", "\n"), references, ..NewSchema::default() })
    }
}

pub(crate) async fn delete_form(
    context: RequestContext,
    Path(Name(name)): Path<Name>,
    Query(deleted): Query<Deleted>,
) -> HttpResult {
    let what =
        deleted.version.map_or(format!("all versions of {name}"), |version| format!("version {version} of {name}"));
    let about = html! { p {
        "Existing records can still be read, but serializers no longer find a deleted version. Only "
        code { "tidelog schema delete --permanent" } " removes it permanently."
    } };
    context.show("Delete a schema", &(), |()| confirm(&context, &name, &format!("Delete {what}?"), about, "Delete"))
}

pub(crate) async fn delete(
    Path(Name(name)): Path<Name>,
    Query(deleted): Query<Deleted>,
    Change(context, confirmed): Change<Confirmed>,
) -> HttpResult {
    confirmed.check(&name)?;
    let (schemas, client) = (&context.site.schemas, &context.client);
    let Some(version) = deleted.version else {
        schemas.change(client, |registry: &Registry| registry.delete_subject(&name, false)).await?;
        return context.done("/registry");
    };
    schemas.change(client, |registry| registry.delete_version(&name, Selector::Number(version), false)).await?;
    context.done(&format!("/registry/{}", part(&name)))
}
