//! The registry's GET requests.

use std::sync::Arc;

use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use http_common::confluent::MEDIA_TYPE;
use http_common::{Recent, RequestContext};
use schemas::{Format, Json, Registry, Rejection, Selector, Shown, TOPIC, Version, subject};

use crate::query::RegistryQuery;
use crate::responses::{ContextId, SchemaResponse, Use, VersionResponse};
use crate::{Result, json, not_found, unsupported};

/// The versions to show, by the fields `deleted` and `deletedOnly`.
pub(crate) fn shown(query: &RegistryQuery) -> Shown {
    if query.is_set("deletedOnly") {
        Shown::Deleted
    } else if query.is_set("deleted") {
        Shown::All
    } else {
        Shown::Live
    }
}

fn id(text: &str) -> std::result::Result<i32, Rejection> {
    text.parse().map_err(|_| not_found())
}

/// Returns the text of a version in the form that the client wants, such as `serialized` for Protobuf.
fn text(registry: &Registry, version: &Version, query: &RegistryQuery) -> std::result::Result<String, Rejection> {
    match query.field("format") {
        "serialized" if version.format == Format::Protobuf => Ok(registry.parsed(version)?.in_form("serialized")),
        _ => Ok(version.schema.clone()),
    }
}

fn plain(text: String) -> Response {
    ([(CONTENT_TYPE, MEDIA_TYPE)], text).into_response()
}

/// Records that a user has just read the topic of the schemas, and so has permission to.
#[derive(Clone)]
struct MayRead;

/// Returns the current registry, or the one in memory if that has the schema whose id is asked for.
async fn registry_for(request: &RequestContext, query: &RegistryQuery, path: &[&str]) -> Result<Arc<Registry>> {
    let recent = request.user_state.get::<Recent<MayRead>>();
    let version = request.site.metadata_version();
    if let ["schemas", "ids", number] | ["schemas", "ids", number, "schema"] = path
        && !query.is_set("fetchMaxId")
        && recent.get(TOPIC, version).is_some()
        && let registry = request.site.schemas.cached()
        && let requested = query.subject(query.field("subject"))
        && let Some(found) = registry.by_id(id(number)?, &requested)
        // If the subject does not use the id, a newer version in another context may.
        && (found.subject == requested || subject::split(&requested).1.is_empty())
    {
        return Ok(registry);
    }
    let registry = request.site.schemas.now(&request.client).await?;
    // They differ if the topic does not exist, and so was not read.
    if Arc::ptr_eq(&registry, &request.site.schemas.cached()) {
        recent.insert(TOPIC, version, MayRead);
    }
    Ok(registry)
}

pub(crate) async fn handle(request: &RequestContext, query: &RegistryQuery) -> Result<Response> {
    let path: Vec<&str> = query.path.iter().map(String::as_str).collect();
    if let Some(option) = ["ruleType", "findTags"].into_iter().find(|option| !query.field(option).is_empty()) {
        return Err(unsupported(option).into());
    }
    let registry = registry_for(request, query, &path).await?;
    let registry = &*registry;
    let by_id = |number: &str| {
        let found = registry.by_id(id(number)?, &query.subject(query.field("subject")));
        found.ok_or_else(|| Rejection::no_schema(Some(number)))
    };
    let version = |name: &str, number: &str| {
        let requested = Selector::parse(number)?;
        registry.in_any_context(&query.subject(name), |subject| registry.version(subject, requested, shown(query)))
    };
    Ok(match path[..] {
        ["subjects"] => {
            // Without a `subjectPrefix`, the subjects of all contexts are listed. An empty prefix selects the default
            // context.
            let is_all = !query.has("subjectPrefix") && query.context == subject::DEFAULT_CONTEXT;
            let prefix = if is_all { String::new() } else { prefix(query) };
            json(&query.page(registry.subjects(&prefix, shown(query))))
        }
        ["subjects", name, "metadata"] => {
            let properties: Vec<_> = query.all("key").zip(query.all("value")).collect();
            let version = registry.latest_with(&query.subject(name), &properties, shown(query))?;
            json(&VersionResponse::new(version, text(registry, version, query)?))
        }
        ["subjects", name, "versions"] if query.is_set("deletedAsNegative") => {
            let versions = registry.versions(&query.subject(name), Shown::All)?.into_iter();
            json(&query.page(versions.map(|it| if it.is_deleted { -it.version } else { it.version }).collect()))
        }
        ["subjects", name, "versions"] => {
            let versions = registry.versions(&query.subject(name), shown(query))?;
            json(&query.page(versions.into_iter().map(|version| version.version).collect()))
        }
        ["subjects", name, "versions", number] => {
            let version = version(name, number)?;
            json(&VersionResponse::new(version, text(registry, version, query)?))
        }
        ["subjects", name, "versions", number, "schema"] => {
            let version = version(name, number)?;
            plain(text(registry, version, query)?)
        }
        ["subjects", name, "versions", number, "referencedby"] => {
            let version = version(name, number)?;
            let mut ids: Vec<i32> =
                registry.referring(&version.subject, version.version, shown(query)).iter().map(|it| it.id).collect();
            ids.sort_unstable();
            ids.dedup();
            json(&query.page(ids))
        }
        ["schemas"] => {
            let is_latest = query.is_set("latestOnly");
            let mut found = Vec::new();
            for name in registry.subjects(&prefix(query), shown(query)) {
                let versions = registry.versions(name, shown(query))?;
                found.extend(
                    versions.into_iter().skip_while(|it| is_latest && it.version != last(registry, name, query)),
                );
            }
            let found: Vec<_> = query.page(found);
            json(&found.into_iter().map(|it| VersionResponse::new(it, it.schema.clone())).collect::<Vec<_>>())
        }
        ["schemas", "types"] => json(&Format::ALL),
        ["schemas", "ids", number] => {
            let version = by_id(number)?;
            let context = subject::split(&version.subject).0;
            let max_id = query.is_set("fetchMaxId").then(|| registry.highest_id(context));
            json(&SchemaResponse::new(version, text(registry, version, query)?, max_id))
        }
        ["schemas", "ids", number, "schema"] => {
            let version = by_id(number)?;
            plain(text(registry, version, query)?)
        }
        ["schemas", "ids", number, what @ ("subjects" | "versions")] => {
            let uses = registry.uses(id(number)?, &query.subject(query.field("subject")), shown(query))?;
            if what == "versions" {
                let uses = uses.into_iter().map(|it| Use { subject: &it.subject, version: it.version });
                return Ok(json(&query.page(uses.collect())));
            }
            let mut names: Vec<&str> = uses.into_iter().map(|it| it.subject.as_str()).collect();
            names.dedup();
            json(&query.page(names))
        }
        ["schemas", "guids", guid] => {
            let version = registry.by_guid(guid).ok_or_else(|| Rejection::no_schema(Some(guid)))?;
            json(&SchemaResponse::new(version, text(registry, version, query)?, None))
        }
        ["schemas", "guids", guid, "ids"] => {
            let ids = registry.ids_of(guid).into_iter().map(|(context, id)| ContextId { context, id: *id });
            json(&ids.collect::<Vec<_>>())
        }
        ["config"] => json(&registry.settings(&scope(query, ""), true)?),
        ["config", name] => json(&registry.settings(&scope(query, name), query.is_set("defaultToGlobal"))?),
        ["mode"] => json(&mode(registry.own_mode(&scope(query, ""), true)?.name())),
        ["mode", name] => json(&mode(registry.own_mode(&scope(query, name), query.is_set("defaultToGlobal"))?.name())),
        ["contexts"] => {
            let contexts = registry.contexts().into_iter().filter(|it| it.starts_with(query.field("contextPrefix")));
            json(&query.page(contexts.collect()))
        }
        ["v1", "metadata", "version"] => json(&Json::Object(vec![
            ("version".into(), env!("CARGO_PKG_VERSION").into()),
            ("commitId".into(), "".into()),
        ])),
        _ => return Err(not_found().into()),
    })
}

/// Returns the requested `subjectPrefix`, qualified with its context.
fn prefix(query: &RegistryQuery) -> String {
    match query.field("subjectPrefix") {
        prefix if prefix.starts_with(":*:") || prefix.starts_with(":.") => prefix.to_owned(),
        prefix => format!(":{}:{prefix}", query.context),
    }
}

/// Returns the number of the last version to show.
fn last(registry: &Registry, name: &str, query: &RegistryQuery) -> i32 {
    registry.versions(name, shown(query)).ok().and_then(|all| all.last().map(|it| it.version)).unwrap_or(0)
}

/// Returns the scope of a setting: a subject, a context (`:.eu:`), or an empty name for the global scope.
pub(crate) fn scope(query: &RegistryQuery, name: &str) -> String {
    match (name, query.context.as_str()) {
        ("", subject::DEFAULT_CONTEXT) => String::new(),
        ("", context) => format!(":{context}:"),
        (name, _) if name.starts_with(":.") && !name[1..].contains(':') => subject::join(&subject::context(name), ""),
        (name, _) => query.subject(name),
    }
}

pub(crate) fn mode(name: &str) -> Json {
    Json::Object(vec![("mode".into(), name.into())])
}
