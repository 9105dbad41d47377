//! The layout that all pages share: the HTML head, the navigation, and the area for the page's content.

use std::sync::LazyLock;

use http_common::{Failure, RequestContext, Session};
use maud::{DOCTYPE, Html, html};

use crate::web::urls::with_relative_links;

pub(crate) const STYLES: &str = include_str!("assets/console.css");
pub(crate) const SCRIPT: &str = concat!(
    include_str!("assets/page.js"),
    include_str!("assets/live.js"),
    include_str!("assets/forms.js"),
    include_str!("assets/records.js"),
);

/// A checksum in the URLs of the assets, so that browsers load them again after an upgrade.
static ASSET_VERSION: LazyLock<u32> = LazyLock::new(|| crc32fast::hash([STYLES, SCRIPT].concat().as_bytes()));

/// The entries of the navigation: the first path segment of a page, and its label.
const NAVIGATION: [(&str, &str); 11] = [
    ("", "Overview"),
    ("topics", "Topics"),
    ("groups", "Groups"),
    ("queues", "Queues"),
    ("registry", "Schemas"),
    ("transactions", "Transactions"),
    ("mirrors", "Mirrors"),
    ("clients", "Clients"),
    ("users", "Users"),
    ("cluster", "Cluster"),
    ("settings", "Settings"),
];

/// Returns a whole page.
pub(crate) fn render(context: &RequestContext, title: &str, content: &Html) -> String {
    let login = context.user.as_deref().map(|user| (user, context.token.as_str()));
    page(&context.url, title, &html! { (navigation(&context.url, login)) main #main { (content) } })
}

/// Returns the navigation of the page at `url`. `login` is the user's name and CSRF token.
fn navigation(url: &str, login: Option<(&str, &str)>) -> Html {
    let current = match url {
        "/new/topic" => "topics",
        "/new/queue" => "queues",
        _ if url.starts_with("/new/schema") => "registry",
        _ if url.starts_with("/amqp") => "queues",
        _ => url.split(['/', '?']).nth(1).unwrap_or_default(),
    };
    html! {
        nav aria-label="Pages" {
            a.brand href="/" { "Tidelog" }
            ul { @for (path, label) in NAVIGATION {
                li { a href={ "/" (path) } aria-current=[(path == current).then_some("page")] { (label) } }
            } }
            a.quiet href="/api" { "HTTP API" }
            @if let Some((user, token)) = login {
                form.person method="post" action="/logout" data-native {
                    input type="hidden" name="token" value=(token);
                    span title="You are logged in as this user" { (user) }
                    button.quiet { "Log out" }
                }
            }
        }
    }
}

/// Returns a box with a warning, such as that a part of the page's data is missing.
pub(crate) fn notice(message: &str) -> Html {
    html! { div.problem.notice role="status" { p { (sentence(message)) } } }
}

/// Says that a page is limited by the user's permissions. Brokers omit other resources without an error.
pub(crate) fn scope(context: &RequestContext) -> Html {
    html! { @if let Some(login) = &context.client.options().login {
        p.none { "This page covers only what the user " (login.user) " may describe." }
    } }
}

/// Returns a button that copies the text of the element after it. The script makes it visible.
pub(crate) fn copy_button() -> Html {
    html! { button.quiet.copy type="button" hidden { "Copy" } }
}

/// Returns the hidden field with the CSRF token, which each form must include.
pub(crate) fn token(context: &RequestContext) -> Html {
    html! { input type="hidden" name="token" value=(context.token); }
}

/// Returns the error page for a failed request. After a form, the script shows its message beside the field instead.
pub(crate) fn error_page(failure: &Failure, url: &str, session: Option<&Session>) -> String {
    let heading = match failure.status().as_u16() {
        404 => "Not found",
        403 => "Not allowed",
        400..500 => "The request failed",
        _ => "The cluster could not serve this request",
    };
    let content = html! {
        (navigation(url, session.map(|it| (it.credentials.user.as_str(), it.token.as_str()))))
        main #main {
            h1 { (heading) }
            p.message #failure data-field=[failure.field()] { (sentence(&failure.message())) }
            p { a href="/" { "Go to the overview" } }
        }
    };
    page(url, heading, &content)
}

/// Returns a page without navigation, such as the login page.
pub(crate) fn bare(url: &str, title: &str, content: &Html) -> String {
    page(url, title, &html! { main.bare #main { (content) } })
}

fn page(url: &str, title: &str, content: &Html) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " · Tidelog" }
                link rel="icon" href="/assets/icon.svg" type="image/svg+xml";
                link rel="stylesheet" href={ "/assets/console.css?" (*ASSET_VERSION) };
                script src={ "/assets/console.js?" (*ASSET_VERSION) } defer {}
            }
            body {
                a.skip href="#main" { "Skip to content" }
                (content)
            }
        }
    };
    with_relative_links(url, page.into_string())
}

/// Returns a message as a sentence: with a capital letter and a full stop.
pub(crate) fn sentence(message: &str) -> String {
    let mut chars = message.chars();
    let first = chars.next().map(|first| first.to_uppercase().collect::<String>()).unwrap_or_default();
    let rest = chars.as_str();
    let end = if message.ends_with(['.', '?', '!', '`']) { "" } else { "." };
    format!("{first}{rest}{end}")
}
