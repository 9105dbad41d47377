//! Checks the settings that go into requests, because object_store panics on invalid ones. No error quotes a value: it
//! may contain a secret.

use http::{HeaderValue, Uri};
use url::Url;

pub(super) fn is_true(value: Option<String>) -> bool {
    value.is_some_and(|value| ["1", "true", "on", "yes", "y"].contains(&&*value.to_lowercase()))
}

pub(super) fn header(name: &str, value: Option<String>) -> Result<(), String> {
    match value.as_deref().map(HeaderValue::from_str) {
        Some(Err(_)) => Err(format!("{name} has a line break or another character that is not printable ASCII")),
        _ => Ok(()),
    }
}

pub(super) fn path_segment(name: &str, value: Option<String>) -> Result<(), String> {
    match value.map(|value| format!("/{value}").parse::<Uri>()) {
        Some(Err(_)) => Err(format!("{name} has a space or another character that a URL can't contain")),
        _ => Ok(()),
    }
}

pub(super) fn endpoint(name: &str, url: Option<String>) -> Result<(), String> {
    match url {
        Some(url) if !is_endpoint(&url) => Err(format!(
            "{name} must be a URL such as https://host:9000, without spaces; write an international host name in its \
             xn-- form"
        )),
        _ => Ok(()),
    }
}

/// Returns true for an HTTP(S) URL that both of object_store's URL parsers accept. Each parser accepts some URLs that
/// the other rejects.
pub(super) fn is_endpoint(url: &str) -> bool {
    url.parse::<Uri>().is_ok() && Url::parse(url).is_ok_and(|url| matches!(url.scheme(), "http" | "https"))
}
