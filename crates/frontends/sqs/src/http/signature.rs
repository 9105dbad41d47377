//! Checks Amazon's Signature Version 4 in the header `Authorization`.

use access::{LoggedIn, SignatureError};
use broker_core::Broker;
use hyper::http::request::Parts;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use percent_encoding::utf8_percent_encode;
use security::{SIGV4, SignedRequest};

use super::header;
use crate::error::{Kind, Result};
use crate::names::RESERVED;
use crate::protocol::query;

/// The maximum difference between the time of a signature and the broker's clock.
const MAX_SKEW_MS: u64 = 15 * 60 * 1000;

/// The length of a key's id. A longer one is not quoted, because it may be a secret.
const KEY_ID_LENGTH: usize = 20;

/// The fields of the header.
pub(super) struct Authorization<'a> {
    key_id: &'a str,
    scope: &'a str,
    pub(super) region: &'a str,
    pub(super) service: &'a str,
    signed_headers: &'a str,
    signature: &'a str,
}

impl<'a> Authorization<'a> {
    pub(super) fn of(request: &'a Parts) -> Option<Self> {
        let fields = header(request, "authorization")?.strip_prefix(SIGV4)?.split(',');
        let field = |name: &str| fields.clone().find_map(|field| field.trim().strip_prefix(name));
        let (key_id, scope) = field("Credential=")?.split_once('/')?;
        let mut parts = scope.split('/').skip(1);
        let authorization = Authorization {
            key_id,
            scope,
            region: parts.next()?,
            service: parts.next()?,
            signed_headers: field("SignedHeaders=")?,
            signature: field("Signature=")?,
        };
        parts.eq(["aws4_request"]).then_some(authorization)
    }
}

/// Returns the user who has signed a request.
pub(super) async fn check(broker: &Broker, request: &Parts, body: &[u8]) -> Result<LoggedIn> {
    let Some(Authorization { key_id, scope, signed_headers, signature, .. }) = Authorization::of(request) else {
        return Err(Kind::MissingAuthenticationToken.because(
            "The request needs an Authorization header with Signature Version 4. Create a key with `tidelog user key add`.",
        ));
    };
    let time = header(request, "x-amz-date").unwrap_or_default();
    let signed_at = DateTime::strptime("%Y%m%dT%H%M%SZ", time).and_then(|time| Offset::UTC.to_timestamp(time));
    let signed_at =
        signed_at.map_err(|_| Kind::IncompleteSignature.because("The request needs a valid X-Amz-Date."))?;
    let has_same_day = scope.split('/').next() == time.split('T').next();
    if signed_at.as_millisecond().abs_diff(broker.env.clock.now_ms()) > MAX_SKEW_MS || !has_same_day {
        let reason =
            "Signature expired: its time differs from the broker's by more than 15 minutes. Check both clocks.";
        return Err(Kind::SignatureDoesNotMatch.because(reason));
    }
    let head = canonical_head(request, signed_headers)?;
    let login =
        broker.access.log_in_with_signature(key_id, &SignedRequest { time, scope, head: &head, body }, signature).await;
    login.map_err(|error| {
        let kind = match error {
            SignatureError::Mismatch => Kind::SignatureDoesNotMatch,
            SignatureError::UnknownKey | SignatureError::OtherMasterSecret => Kind::InvalidClientTokenId,
        };
        kind.because(if key_id.len() <= KEY_ID_LENGTH { format!("'{key_id}': {error}") } else { error.to_string() })
    })
}

fn canonical_head(request: &Parts, signed_headers: &str) -> Result<String> {
    let names = signed_headers.split(';');
    // The second header has the action, so without it a signed receive could be turned into a purge.
    let is_covered = |name: &str| !request.headers.contains_key(name) || names.clone().any(|signed| signed == name);
    if !is_covered("host") || !is_covered("x-amz-target") || !names.clone().is_sorted_by(|one, next| one < next) {
        return Err(Kind::IncompleteSignature.because("SignedHeaders must be sorted, and have host and x-amz-target."));
    }
    let escape = |text: &str| utf8_percent_encode(text, RESERVED).to_string();
    let path: Vec<String> = request.uri.path().split('/').map(escape).collect(); // a second time, as SigV4 demands
    let mut parameters = Vec::new();
    for (name, value) in query::pairs(request.uri.query().unwrap_or_default().as_bytes()) {
        parameters.push([escape(&query::unescape(name)?), escape(&query::unescape(value)?)]);
    }
    parameters.sort();
    let parameters: Vec<String> = parameters.iter().map(|pair| pair.join("=")).collect();
    let mut head = format!("{}\n{}\n{}\n", request.method, path.join("/"), parameters.join("&"));
    for name in names {
        let trim = |value: &[u8]| String::from_utf8_lossy(value).split_ascii_whitespace().collect::<Vec<_>>().join(" ");
        let values: Vec<String> = request.headers.get_all(name).iter().map(|value| trim(value.as_bytes())).collect();
        head.extend([name, ":", &values.join(","), "\n"]);
    }
    Ok(format!("{head}\n{signed_headers}"))
}
