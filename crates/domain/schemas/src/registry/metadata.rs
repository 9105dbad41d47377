//! The metadata of versions. The registry interprets only its `properties`: versions can be looked up by them, and one
//! of them records the version number.

use super::{NewSchema, Registry, Shown, Version};
use crate::json::Json;
use crate::rejection::Rejection;

/// The property with the version number. It makes a schema distinct from the other versions with the same text.
const VERSION: &str = "confluent:version";

impl Registry {
    /// Returns the latest version whose metadata has all of these properties.
    ///
    /// # Errors
    /// Fails if there is no such subject, or if no version matches.
    pub fn latest_with(&self, subject: &str, properties: &[(&str, &str)], shown: Shown) -> Result<&Version, Rejection> {
        let has_all = |metadata: &Json| properties.iter().all(|(name, value)| property(metadata, name) == Some(value));
        let found = self.versions(subject, shown)?.into_iter().rfind(|it| it.metadata.as_ref().is_some_and(has_all));
        found.map(|version| &**version).ok_or_else(|| Rejection::no_schema(None))
    }
}

fn property<'a>(metadata: &'a Json, name: &str) -> Option<&'a str> {
    metadata.get("properties")?.get(name)?.as_str()
}

/// Returns the metadata to store for the version `number`. Omitted metadata is inherited from the latest version.
pub(super) fn for_version(new: &NewSchema, latest: Option<&Version>, number: i32) -> Option<Json> {
    let metadata = new.metadata.as_ref().or(latest.and_then(|latest| latest.metadata.as_ref()));
    let is_numbered =
        new.version.is_some_and(|it| it != 0) || metadata.is_some_and(|it| property(it, VERSION).is_some());
    if is_numbered { Some(with_version(metadata, Some(number))) } else { metadata.cloned() }
}

/// Sets or removes the version property.
fn with_version(metadata: Option<&Json>, number: Option<i32>) -> Json {
    let without = |object: Option<&Json>, name: &str| -> Vec<(String, Json)> {
        object.into_iter().flat_map(Json::fields).filter(|(other, _)| other != name).cloned().collect()
    };
    let mut properties = without(metadata.and_then(|it| it.get("properties")), VERSION);
    properties.extend(number.map(|number| (VERSION.to_owned(), number.to_string().into())));
    let mut fields = without(metadata, "properties");
    fields.push(("properties".to_owned(), Json::Object(properties)));
    Json::Object(fields)
}

/// Compares the metadata and rules of a stored version with those of a submitted schema. Returns `None` if they
/// conflict, else a distance: 0 if they are equal, and more if the submitted schema omits some of them.
pub(super) fn distance(version: &Version, new: &NewSchema) -> Option<u8> {
    let number = |metadata: &Option<Json>| Some(property(metadata.as_ref()?, VERSION)?.to_owned());
    let numbers = match (number(&new.metadata), number(&version.metadata)) {
        (sent, stored) if sent == stored => 0,
        (None, _) => 1,
        (Some(sent), None) if sent == version.version.to_string() => 1,
        _ => return None,
    };
    let compare = |sent: Option<&Json>, stored: Option<&Json>| match (sent, stored.and_then(essence)) {
        (sent, stored) if sent.and_then(essence) == stored => Some(0),
        (sent, _) => sent.is_none().then_some(2),
    };
    let [sent, stored] =
        [&new.metadata, &version.metadata].map(|it| it.as_ref().map(|it| with_version(Some(it), None)));
    Some(
        numbers + compare(sent.as_ref(), stored.as_ref())? + compare(new.rule_set.as_ref(), version.rule_set.as_ref())?,
    )
}

/// Sorts fields, and drops those that are null, false or empty. Clients differ in which of them they send.
fn essence(json: &Json) -> Option<Json> {
    match json {
        Json::Null | Json::Bool(false) => None,
        Json::Array(items) => (!items.is_empty()).then(|| Json::Array(items.iter().filter_map(essence).collect())),
        Json::Object(fields) => {
            let mut fields: Vec<_> =
                fields.iter().filter_map(|(name, it)| Some((name.clone(), essence(it)?))).collect();
            fields.sort_by(|one, other| one.0.cmp(&other.0));
            (!fields.is_empty()).then_some(Json::Object(fields))
        }
        other => Some(other.clone()),
    }
}
