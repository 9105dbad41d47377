//! Links between pages, and the names in them.
//!
//! Pages write their links from the console's root, as in `/topics`. These become relative before they are sent, so
//! the console works under any path of a reverse proxy without knowing that path.

use admin::Queue;
use serde::{Deserialize, Deserializer};

/// A name in a URL path, as [`part`] writes it.
pub(crate) struct Name(pub(crate) String);

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let segment = String::deserialize(deserializer)?;
        Ok(Name(unescape(&segment).unwrap_or(segment)))
    }
}

/// Encodes a name as one segment of a URL path. Percent-encoding is not enough for some names: browsers resolve `.`
/// and `..`, and proxies decode slashes. These names are escaped.
pub(crate) fn part(name: &str) -> String {
    let is_special = matches!(name, "" | "." | "..") || name.contains(['/', '\\']) || unescape(name).is_some();
    if is_special { escape(name) } else { percent_encode(name) }
}

/// Writes a name between tildes, with tildes in place of percent signs. The result never collides with a route.
pub(crate) fn escape(name: &str) -> String {
    format!("~{}~", percent_encode(name).replace('%', "~"))
}

fn unescape(segment: &str) -> Option<String> {
    let encoded = segment.strip_prefix('~')?.strip_suffix('~')?.replace('~', "%");
    let (_, name) = serde_urlencoded::from_str::<Vec<(String, String)>>(&format!("name={encoded}")).ok()?.pop()?;
    (escape(&name) == segment).then_some(name)
}

fn percent_encode(text: &str) -> String {
    // Form encoding writes a space as a plus sign, but in a path a plus sign is literal.
    let encoded = serde_urlencoded::to_string([("", text)]).unwrap_or_default();
    encoded.trim_start_matches('=').replace('+', "%20")
}

/// Returns a path with the query parameters that are not empty.
pub(crate) fn with_query(path: &str, fields: &[(&str, &str)]) -> String {
    let fields: Vec<_> = fields.iter().filter(|(_, value)| !value.is_empty()).collect();
    format!("{path}?{}", serde_urlencoded::to_string(fields).unwrap_or_default())
}

/// Returns the URL of a record's page.
pub(crate) fn record_url(topic: &str, partition: i32, offset: i64) -> String {
    format!("/topics/{}/{partition}/{offset}", part(topic))
}

/// Returns the URL of a queue's page.
pub(crate) fn queue_url(queue: &Queue) -> String {
    match queue.vhost() {
        Some(vhost) => amqp_queue_url(vhost, queue.name()),
        None => format!("/queues/{}", part(queue.name())),
    }
}

pub(crate) fn amqp_queue_url(vhost: &str, name: &str) -> String {
    format!("/amqp/queues/{}/{}", part(vhost), part(name))
}

/// Converts `target`, which starts at the console's root, to a link that is relative to the page `current`.
pub(crate) fn relative(current: &str, target: &str) -> String {
    let depth = current.split('?').next().unwrap_or_default().matches('/').count().saturating_sub(1);
    format!(".{}{target}", "/..".repeat(depth))
}

/// Makes all links of the page `current` relative. Users' text can't match, because its quotes are escaped.
pub(crate) fn with_relative_links(current: &str, html: String) -> String {
    let root = relative(current, "/");
    let replace = |html: String, name: &&str| html.replace(&format!(" {name}=\"/"), &format!(" {name}=\"{root}"));
    ["href", "src", "action"].iter().fold(html, replace)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_is_one_path_segment() {
        assert_eq!(part("ab c+d?é\"<"), "ab%20c%2Bd%3F%C3%A9%22%3C");
        for name in ["", ".", "..", "a/b c+é~", "~x~"] {
            assert!(!part(name).contains(['/', '%']), "{name}");
            assert_eq!(unescape(&part(name)).as_deref(), Some(name));
        }
    }

    #[test]
    fn links_become_relative_and_text_stays() {
        let page = maud::html! { a href="/groups" { r#" href="/x""# } }.into_string();
        assert_eq!(
            with_relative_links("/topics/t?find=a/b", page),
            r#"<a href="./../groups"> href=&quot;/x&quot;</a>"#
        );
        assert_eq!(relative("/login", "/"), "./");
    }
}
