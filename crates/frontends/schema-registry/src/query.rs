//! The URL of a request to the registry.

use axum::http::Uri;
use schemas::subject;

/// A parsed request URL: its path segments and query parameters.
pub(crate) struct RegistryQuery {
    pub(crate) path: Vec<String>,
    fields: Vec<(String, String)>,
    /// The schema context in the client's base URL, as in `http://localhost:9644/contexts/.eu`.
    pub(crate) context: String,
}

impl RegistryQuery {
    pub(crate) fn new(uri: &Uri) -> Self {
        let mut path: Vec<String> = uri.path().split('/').filter(|part| !part.is_empty()).map(decoded).collect();
        let mut context = subject::DEFAULT_CONTEXT.to_owned();
        if path.len() > 2 && path[0] == "contexts" {
            context = subject::context(&path[1]);
            path.drain(..2);
        }
        let fields = serde_urlencoded::from_str(uri.query().unwrap_or_default()).unwrap_or_default();
        RegistryQuery { path, fields, context }
    }

    pub(crate) fn field(&self, name: &str) -> &str {
        self.fields.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }

    /// Returns all values of a repeated field.
    pub(crate) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.fields.iter().filter(move |(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.fields.iter().any(|(known, _)| known == name)
    }

    pub(crate) fn is_set(&self, name: &str) -> bool {
        self.field(name).eq_ignore_ascii_case("true")
    }

    /// Returns the full name of a subject in the path or in a field.
    pub(crate) fn subject(&self, name: &str) -> String {
        if name.starts_with(":.") { subject::normal(name) } else { subject::join(&self.context, name) }
    }

    /// Applies the query parameters `offset` and `limit` to a list.
    pub(crate) fn page<T>(&self, all: Vec<T>) -> Vec<T> {
        let number = |name: &str| self.field(name).parse::<usize>().ok();
        all.into_iter().skip(number("offset").unwrap_or(0)).take(number("limit").unwrap_or(usize::MAX)).collect()
    }
}

/// Percent-decodes a path segment. A subject may contain any character.
fn decoded(part: &str) -> String {
    let mut bytes = Vec::with_capacity(part.len());
    let mut rest = part.as_bytes();
    while let Some((byte, after)) = rest.split_first() {
        let code = (*byte == b'%').then(|| std::str::from_utf8(after.get(..2)?).ok()).flatten();
        match code.and_then(|code| u8::from_str_radix(code, 16).ok()) {
            Some(decoded) => {
                bytes.push(decoded);
                rest = &after[2..];
            }
            None => {
                bytes.push(*byte);
                rest = after;
            }
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::is_registry_path;

    fn query(uri: &str) -> RegistryQuery {
        RegistryQuery::new(&uri.parse().unwrap())
    }

    #[test]
    fn a_subject_may_have_any_character() {
        assert_eq!(query("/subjects/a%2Fb%20%C3%A9%/versions").path, ["subjects", "a/b é%", "versions"]);
        assert!(
            is_registry_path("/subjects/a")
                && is_registry_path("/config")
                && !is_registry_path("/topics")
                && !is_registry_path("/")
        );
    }

    #[test]
    fn the_url_may_have_a_context() {
        let query = query("/contexts/.eu/subjects/a?deleted=true");
        assert_eq!((query.path.len(), query.subject("a").as_str()), (2, ":.eu:a"));
        assert_eq!(query.subject(":.us:a"), ":.us:a");
        assert!(query.is_set("deleted") && !query.is_set("permanent"));
    }
}
