//! Logging in and out.

use std::sync::Arc;

use axum::extract::{Query, State};
use axum::http::header::{LOCATION, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use client::ClientError;
use http_common::{
    Credentials, Failure, HttpResult, RequestContext, SessionKey, Site, cookie_name, is_wrong_password, secret,
    session_key,
};
use maud::html;
use serde::Deserialize;

use crate::web::form::{Change, NoFields};
use crate::web::layout::{bare, sentence, token};

/// The page to redirect to after the login.
#[derive(Deserialize)]
pub(crate) struct Then {
    #[serde(default)]
    then: String,
}

#[derive(Deserialize)]
pub(crate) struct Login {
    user: String,
    password: String,
    #[serde(default)]
    then: String,
}

pub(crate) async fn form(context: RequestContext, Query(Then { then }): Query<Then>) -> Response {
    page(&context, &then, "", None)
}

pub(crate) async fn log_in(
    State(site): State<Arc<Site>>,
    headers: HeaderMap,
    Change(context, Login { user, password, then }): Change<Login>,
) -> HttpResult {
    site.access.check_private(&headers)?;
    let (key, credentials) = (secret(), Credentials { user: user.trim().to_owned(), password });
    match site.sessions.log_in(SessionKey::Cookie(key.clone()), credentials, site.metadata_version()).await {
        Ok(_) => {}
        Err(Failure::Cluster(err)) if is_wrong_password(&err) => return Ok(page(&context, &then, &user, Some(&err))),
        Err(err) => return Err(err),
    }
    // With `Lax`, a link from a chat or a mail opens the page and not the login. Other sites' forms get no cookie.
    // Without `Path`, the cookie applies to the directory of the login page, also under the sub-path of a proxy.
    let cookie = format!(
        "{}={key}; HttpOnly; SameSite=Lax{}",
        cookie_name(&headers),
        if site.access.is_https(&headers) { "; Secure" } else { "" }
    );
    Ok((StatusCode::SEE_OTHER, [(LOCATION, own_page(&then)), (SET_COOKIE, &cookie)]).into_response())
}

pub(crate) async fn log_out(State(site): State<Arc<Site>>, headers: HeaderMap, _: Change<NoFields>) -> HttpResult {
    if let Some(key) = session_key(&headers) {
        site.sessions.end(&key);
    }
    let cookie = format!("{}=; Max-Age=0", cookie_name(&headers));
    Ok((StatusCode::SEE_OTHER, [(LOCATION, "/login"), (SET_COOKIE, &cookie)]).into_response())
}

/// Returns `then` if it is a path within the console, and otherwise `/`. This prevents open redirects.
fn own_page(then: &str) -> &str {
    match then.as_bytes() {
        [b'/', b'/' | b'\\', ..] => "/",
        [b'/', ..] if !then.chars().any(char::is_control) => then,
        _ => "/",
    }
}

fn page(context: &RequestContext, then: &str, user: &str, failed: Option<&ClientError>) -> Response {
    let content = html! {
        h1 { "Log in" }
        p { "This cluster requires authentication. Use the same user name and password as a Kafka client would." }
        form.fields method="post" action="/login" data-native {
            (token(context))
            input type="hidden" name="then" value=(then);
            label { "Name" input name="user" value=(user) autocomplete="username" required autofocus; }
            label { "Password" input type="password" name="password" autocomplete="current-password" required; }
            @if let Some(error) = failed { span.error role="alert" { (sentence(&error.to_string())) } }
            button.main { "Log in" }
        }
    };
    let status = if failed.is_some() { StatusCode::UNAUTHORIZED } else { StatusCode::OK };
    (status, Html(bare(&context.url, "Log in", &content))).into_response()
}

#[cfg(test)]
mod tests {
    use super::own_page;

    #[test]
    fn the_login_is_not_an_open_redirect() {
        assert_eq!(own_page("/topics/a?find=b"), "/topics/a?find=b");
        for elsewhere in ["//evil.example", "/\\evil.example", "https://evil.example", "", "/a\r\nb: c"] {
            assert_eq!(own_page(elsewhere), "/", "{elsewhere}");
        }
    }
}
