//! Registering and deleting schemas, changing settings, and lookups that have a schema in the body.

use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use http_common::RequestContext;
use schemas::{Format, Json, NewSchema, Registry, Rejection, Selector, subject};

use crate::query::RegistryQuery;
use crate::reads::{mode, scope, shown};
use crate::responses::{Comparison, RegisterResponse, VersionResponse};
use crate::{Result, json, not_found, unsupported};

/// Reads the schema in a request.
fn new_schema(content: &Json) -> std::result::Result<NewSchema, Rejection> {
    let text = |name: &str| content.get(name).and_then(Json::as_str);
    let number = |name: &str| content.get(name).and_then(Json::as_i64).and_then(|number| i32::try_from(number).ok());
    let given = |name: &str| content.get(name).filter(|value| **value != Json::Null).cloned();
    let format = match text("schemaType") {
        None | Some("") => Format::Avro,
        Some(name) => Format::parse(name).ok_or_else(|| {
            Rejection::new(
                42201,
                format!("Invalid schema: there is no schemaType {name}; there are AVRO, JSON and PROTOBUF"),
            )
        })?,
    };
    let references = match given("references") {
        None => Vec::new(),
        Some(all) => serde_json::from_str(&all.to_string())
            .map_err(|err| Rejection::new(42201, format!("Invalid schema: the references are wrong: {err}")))?,
    };
    let is_used = |name: &&str| content.get(name).is_some_and(|it| *it == Json::Bool(true) || !it.items().is_empty());
    if let Some(option) = ["schemaTagsToAdd", "schemaTagsToRemove", "propagateSchemaTags"].into_iter().find(is_used) {
        return Err(unsupported(option));
    }
    // A request that changes only the metadata or the rules needs no schema.
    let schema = text("schema").or_else(|| given("metadata").or_else(|| given("ruleSet")).map(|_| ""));
    let schema = schema.ok_or_else(|| Rejection::new(42201, "Invalid schema: the field schema is missing"))?;
    Ok(NewSchema {
        format,
        schema: schema.to_owned(),
        references,
        id: number("id"),
        version: number("version"),
        metadata: given("metadata"),
        rule_set: given("ruleSet"),
        force: false,
    })
}

pub(crate) async fn handle(
    request: &RequestContext,
    query: &RegistryQuery,
    method: &Method,
    content: &Json,
) -> Result<Response> {
    let path: Vec<&str> = query.path.iter().map(String::as_str).collect();
    let (schemas, client) = (&request.site.schemas, &request.client);
    let normalize = query.is_set("normalize");
    let permanent = query.is_set("permanent");
    Ok(match (method.as_str(), &path[..]) {
        ("POST", ["subjects", name]) => {
            let registry = schemas.now(client).await?;
            let new = new_schema(content)?;
            let find = |subject: &str| registry.find(subject, &new, normalize, shown(query));
            let version = registry.in_any_context(&query.subject(name), find)?;
            json(&VersionResponse::new(version, version.schema.clone()))
        }
        ("POST", ["subjects", name, "versions"]) => {
            let subject = query.subject(name);
            let new = NewSchema { force: query.is_set("force"), ..new_schema(content)? };
            let registered = schemas.change(client, |registry| registry.register(&subject, &new, normalize)).await?;
            json(&RegisterResponse::new(&registered.stored))
        }
        ("POST", ["compatibility", "subjects", name, "versions", rest @ ..]) if rest.len() <= 1 => {
            let against = rest.first().map(|number| Selector::parse(number)).transpose()?;
            let registry = schemas.now(client).await?;
            let verdict = registry.check(&query.subject(name), against, &new_schema(content)?, normalize)?;
            let messages = query.is_set("verbose").then(|| verdict.messages());
            json(&Comparison { is_compatible: verdict.is_compatible(), messages })
        }
        ("DELETE", ["subjects", name]) => {
            let subject = query.subject(name);
            json(&schemas.change(client, |registry| registry.delete_subject(&subject, permanent)).await?)
        }
        ("DELETE", ["subjects", name, "versions", number]) => {
            let subject = query.subject(name);
            let requested = Selector::parse(number)?;
            json(&schemas.change(client, |registry| registry.delete_version(&subject, requested, permanent)).await?)
        }
        ("PUT", ["config", rest @ ..]) if rest.len() <= 1 => {
            let scope = scope(query, rest.first().copied().unwrap_or_default());
            json(&schemas.change(client, |registry| registry.change_settings(&scope, content)).await?)
        }
        ("DELETE", ["config", rest @ ..]) if rest.len() <= 1 => {
            let scope = scope(query, rest.first().copied().unwrap_or_default());
            json(&schemas.change(client, |registry| registry.remove_settings(&scope)).await?)
        }
        ("PUT", ["mode", rest @ ..]) if rest.len() <= 1 => {
            let scope = scope(query, rest.first().copied().unwrap_or_default());
            if content.get("mode") == Some(&Json::Null) {
                if schemas.now(client).await?.own_mode(&scope, false).is_ok() {
                    schemas.change(client, |registry| registry.remove_mode(&scope)).await?;
                }
                return Ok(json(content));
            }
            let requested = content.get("mode").and_then(Json::as_str).unwrap_or_default();
            let force = query.is_set("force");
            schemas.change(client, |registry| registry.change_mode(&scope, requested, force)).await?;
            json(&mode(requested))
        }
        ("DELETE", ["mode", rest @ ..]) if rest.len() <= 1 => {
            let scope = scope(query, rest.first().copied().unwrap_or_default());
            let remove = if query.is_set("recursive") { Registry::remove_modes } else { Registry::remove_mode };
            json(&mode(schemas.change(client, |registry| remove(registry, &scope)).await?.name()))
        }
        ("DELETE", ["contexts", name]) => {
            let context = subject::context(name);
            schemas.change(client, |registry| registry.delete_context(&context)).await?;
            StatusCode::NO_CONTENT.into_response()
        }
        _ => return Err(not_found().into()),
    })
}
