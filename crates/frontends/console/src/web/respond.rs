//! The responses of pages: HTML for a browser, or the same data as JSON for a script.

use axum::Json;
use axum::http::StatusCode;
use axum::http::header::LOCATION;
use axum::response::IntoResponse;
use http_common::{Failure, HttpResult, RequestContext};
use maud::Html;
use serde::Serialize;
use serde_json::json;

use crate::web::layout::render;

/// The ways in which a page responds to a request.
pub(crate) trait Respond {
    /// Answers with JSON, or with a page that `view` makes.
    fn show<T: Serialize>(&self, title: &str, data: &T, view: impl FnOnce(&T) -> Html) -> HttpResult;

    /// Responds to a failed GET form. If one of its fields is wrong, a browser gets the form again, from `view`.
    fn show_invalid(&self, title: &str, failure: Failure, view: &dyn Fn(&Failure) -> Html) -> HttpResult;

    /// Responds to a successful change: redirects a browser to `next`, or returns that URL as JSON.
    fn done(&self, next: &str) -> HttpResult;
}

impl Respond for RequestContext {
    fn show<T: Serialize>(&self, title: &str, data: &T, view: impl FnOnce(&T) -> Html) -> HttpResult {
        Ok(if self.wants_json() {
            Json(data).into_response()
        } else {
            axum::response::Html(render(self, title, &view(data))).into_response()
        })
    }

    fn show_invalid(&self, title: &str, failure: Failure, view: &dyn Fn(&Failure) -> Html) -> HttpResult {
        if !self.is_browser || failure.field().is_none() {
            return Err(failure);
        }
        Ok((failure.status(), axum::response::Html(render(self, title, &view(&failure)))).into_response())
    }

    fn done(&self, next: &str) -> HttpResult {
        Ok(if self.wants_json() {
            Json(json!({ "done": true, "see": next })).into_response()
        } else {
            (StatusCode::SEE_OTHER, [(LOCATION, next)]).into_response()
        })
    }
}
