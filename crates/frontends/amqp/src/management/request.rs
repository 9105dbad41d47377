//! Requests, responses and errors.

use amqp_routing::{DEFAULT_EXCHANGE, Name};
use backup_sync::Unconfirmed;
use controller::Rejection;
use percent_encoding::percent_decode_str;
use queues::ClientError;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::exception::{Code, Exception};

/// The maximum length of a name or a routing key in AMQP.
const MAX_NAME_BYTES: usize = 255;

/// A request, in HTTP's terms.
pub struct Request {
    /// The method, such as `GET`.
    pub method: String,
    /// The URL after `/api/`, with its query string.
    pub target: String,
    /// JSON, or nothing.
    pub body: Vec<u8>,
}

/// A response, in HTTP's terms.
pub struct Response {
    /// The status code.
    pub status: u16,
    /// JSON, or nothing.
    pub body: String,
}

impl Request {
    /// Reads the body. An empty one is an object without keys. That of `curl -F` has the object as its only part.
    pub(crate) fn parse<T: DeserializeOwned>(&self) -> Result<T, Error> {
        let body = match self.body.trim_ascii() {
            [] => b"{}",
            body @ [b'{', ..] => body,
            form @ [b'-', b'-', ..] => {
                let part = std::str::from_utf8(form)
                    .ok()
                    .and_then(|form| form.split_once("\r\n\r\n")?.1.rsplit_once("\r\n--"));
                part.map_or(form, |(content, _)| content.as_bytes())
            }
            _ => return Err(Error::Invalid("the content must be a JSON object".to_owned())),
        };
        serde_json::from_slice(body).map_err(|err| Error::Invalid(format!("the content is invalid: {err}")))
    }
}

impl Response {
    pub(crate) const NO_CONTENT: Response = Response { status: 204, body: String::new() };

    /// Returns the response to a PUT.
    pub(crate) fn stored(is_new: bool) -> Self {
        Response { status: if is_new { 201 } else { 204 }, body: String::new() }
    }

    pub(crate) fn ok(body: &Value) -> Self {
        Response { status: 200, body: body.to_string() }
    }
}

/// The decoded URL of a request.
pub(crate) struct Target {
    segments: Vec<String>,
    pub(crate) query: Query,
}

/// The supported query parameters. Others only shorten RabbitMQ's responses, and are ignored.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Query {
    pub(crate) page: Option<usize>,
    pub(crate) page_size: Option<usize>,
    pub(crate) name: String,
    pub(crate) use_regex: bool,
    pub(crate) columns: String,
    /// Limits a list of queues to the one on this topic. RabbitMQ has no such parameter.
    pub(crate) topic: Option<String>,
    #[serde(rename = "if-unused")]
    pub(crate) if_unused: bool,
    #[serde(rename = "if-empty")]
    pub(crate) if_empty: bool,
}

impl Target {
    pub(crate) fn parse(target: &str) -> Result<Self, Error> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let decode = |segment: &str| percent_decode_str(segment).decode_utf8().map(String::from);
        let segments: Result<Vec<String>, _> = path.trim_end_matches('/').split('/').map(decode).collect();
        Ok(Target {
            segments: segments.map_err(|_| Error::Invalid("the URL is not valid UTF-8".to_owned()))?,
            query: serde_urlencoded::from_str(query)
                .map_err(|err| Error::Invalid(format!("a query parameter is invalid: {err}")))?,
        })
    }

    pub(crate) fn path(&self) -> Vec<&str> {
        self.segments.iter().map(String::as_str).collect()
    }
}

/// The reason why a request has failed.
pub(crate) enum Error {
    Invalid(String),
    Forbidden(String),
    NotFound(String),
    Unavailable(String),
}

impl Error {
    pub(crate) fn unsupported() -> Self {
        Error::NotFound("Tidelog does not have this part of RabbitMQ's management API; see docs/amqp.md".to_owned())
    }

    pub(crate) fn into_reason(self) -> String {
        let (Error::Invalid(reason) | Error::Forbidden(reason) | Error::NotFound(reason) | Error::Unavailable(reason)) =
            self;
        reason
    }

    /// Adds to the reason.
    pub(crate) fn map(mut self, change: impl FnOnce(&str) -> String) -> Self {
        let (Error::Invalid(reason) | Error::Forbidden(reason) | Error::NotFound(reason) | Error::Unavailable(reason)) =
            &mut self;
        *reason = change(reason);
        self
    }
}

impl From<Exception> for Error {
    fn from(Exception { code, reason }: Exception) -> Self {
        match code {
            Code::AccessRefused => Error::Forbidden(reason),
            Code::NotFound => Error::NotFound(reason),
            Code::InternalError | Code::ConnectionForced => Error::Unavailable(reason),
            _ => Error::Invalid(reason),
        }
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        if let ClientError::NoVhost(_) = error {
            Error::NotFound(error.to_string())
        } else {
            Exception::from(error).into()
        }
    }
}

impl From<Rejection> for Error {
    fn from(Rejection { code, message, .. }: Rejection) -> Self {
        if code.is_retriable() { Error::Unavailable(message) } else { Error::Invalid(message) }
    }
}

impl From<Unconfirmed> for Error {
    fn from(reason: Unconfirmed) -> Self {
        Error::Unavailable(reason.to_string())
    }
}

impl From<Error> for Response {
    fn from(error: Error) -> Self {
        let (status, error, reason) = match error {
            Error::Invalid(reason) => (400, "bad_request", reason),
            Error::Forbidden(reason) => (403, "not_authorised", reason),
            Error::NotFound(reason) => (404, "Object Not Found", reason),
            Error::Unavailable(reason) => (503, "unavailable", reason),
        };
        Response { status, body: json!({ "error": error, "reason": reason }).to_string() }
    }
}

/// Checks the name of a queue or an exchange.
pub(crate) fn name(vhost: &str, name: &str) -> Result<Name, Error> {
    existing_name(vhost, short(name)?)
}

/// Like [`name`], for a queue that is only looked up. The name of a Redis list may be longer.
pub(crate) fn existing_name(vhost: &str, name: &str) -> Result<Name, Error> {
    if vhost.is_empty() || name.is_empty() {
        return Err(Error::Invalid("a name is empty; in a URL, the virtual host / is written %2F".to_owned()));
    }
    Ok(Name { vhost: short(vhost)?.into(), name: name.into() })
}

/// Like [`name`], for an exchange in a URL.
pub(crate) fn exchange_name(vhost: &str, exchange: &str) -> Result<Name, Error> {
    if ["", DEFAULT_EXCHANGE].contains(&exchange) {
        Ok(name(vhost, DEFAULT_EXCHANGE)?.sibling(""))
    } else {
        name(vhost, exchange)
    }
}

/// Checks that AMQP can carry a name or a routing key.
pub(crate) fn short(text: &str) -> Result<&str, Error> {
    let too_long = || Error::Invalid(format!("a name or a routing key has more than {MAX_NAME_BYTES} bytes"));
    Some(text).filter(|text| text.len() <= MAX_NAME_BYTES).ok_or_else(too_long)
}
