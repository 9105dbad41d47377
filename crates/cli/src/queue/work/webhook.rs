//! Posts a message to a URL. No error quotes the URL's path or a header, which may be secrets.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use hyper::{Request, Response, Uri};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};

use super::{Job, JobError, MAX_RESPONSE_BYTES};
use crate::Failure;
use crate::login::known_authorities;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The longest key that a request gets. Servers limit the size of headers.
const MAX_KEY_BYTES: usize = 1024;

/// The receiver of messages.
pub(super) struct Webhook {
    client: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
    url: Uri,
    headers: HeaderMap,
}

impl Webhook {
    #[expect(deprecated, reason = "ring lacks post-quantum key exchange, but builds much faster than aws-lc")]
    pub(super) fn new(url: &str, headers: &[(String, String)]) -> Result<Self, Failure> {
        let is_http = |url: &Uri| matches!(url.scheme_str(), Some("http" | "https"));
        let url = url.parse().ok().filter(is_http).ok_or("--url must be a URL such as http://localhost:8080/jobs")?;
        if url.authority().is_some_and(|authority| authority.as_str().contains('@')) {
            return Err("--url can't have a password: use --header 'Authorization=...'".into());
        }
        let header =
            |(name, value): &(String, String)| Some((HeaderName::try_from(name).ok()?, value.try_into().ok()?));
        let headers = headers.iter().map(header).collect::<Option<_>>().ok_or("a --header is not valid in HTTP")?;

        let mut roots = RootCertStore::empty();
        if url.scheme_str() == Some("https") {
            roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&known_authorities()?).flatten());
        }
        let tls = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
        let tls = tls.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth();
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
        let connector =
            HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1().wrap_connector(tcp);
        // A server may close an idle connection just as a request is sent, which would use up an attempt.
        let client = Client::builder(TokioExecutor::new()).pool_max_idle_per_host(0).build(connector);
        Ok(Webhook { client, url, headers })
    }

    /// Succeeds for a status of 2xx.
    pub(super) async fn post(&self, queue: &str, job: Job<'_>) -> Result<Vec<u8>, JobError> {
        let message = job.message;
        let mut request = Request::new(Full::from(message.body.to_vec()));
        *request.method_mut() = hyper::Method::POST;
        *request.uri_mut() = self.url.clone();
        request.headers_mut().insert(CONTENT_LENGTH, message.body.len().into()); // also for an empty body
        let is_type = |name: &[u8]| name.eq_ignore_ascii_case(b"content-type") || name == b"amqp.content-type";
        let content_type = message.headers.iter().find(|(name, _)| is_type(name)).map(|(_, value)| &value[..]);
        let attempt = job.attempt.to_string();
        for (name, value) in [
            (CONTENT_TYPE, content_type.unwrap_or(b"application/octet-stream")),
            (HeaderName::from_static("queue-name"), queue.as_bytes()),
            (HeaderName::from_static("queue-attempt"), attempt.as_bytes()),
            (HeaderName::from_static("queue-key"), &message.key),
        ] {
            if let Some(value) =
                HeaderValue::from_bytes(value).ok().filter(|it| (1..=MAX_KEY_BYTES).contains(&it.len()))
            {
                request.headers_mut().insert(name, value);
            }
        }
        request.headers_mut().extend(self.headers.clone());

        let server = self.url.authority().map(ToString::to_string).unwrap_or_default();
        match self.client.request(request).await {
            Ok(response) if response.status().is_success() && job.has_response => lambda_result(response)
                .await
                .map_err(|problem| JobError::Failed(format!("the response of {server} {problem}"))),
            Ok(response) if response.status().is_success() => Ok(Vec::new()),
            Ok(response) => Err(JobError::Failed(format!("{server} has responded with {}", response.status()))),
            Err(error) if error.is_connect() => {
                Err(JobError::Unreachable(format!("cannot reach {server}: {}", cause(&error))))
            }
            Err(error) => Err(JobError::Failed(format!("{server} has not responded: {}", cause(&error)))),
        }
    }
}

/// Returns the result of a Lambda handler. Lambda reports failures with the status 200 too: its API with a header, and
/// its emulator, after a timeout, with a line of text.
async fn lambda_result(response: Response<Incoming>) -> Result<Vec<u8>, String> {
    if response.headers().contains_key("x-amz-function-error") {
        return Err("has the header X-Amz-Function-Error".to_owned());
    }
    let body = Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect().await;
    let body = body.map_err(|error| format!("can't be read: {error}"))?.to_bytes();
    if !body.trim_ascii().is_empty() && serde_json::from_slice::<serde_json::Value>(&body).is_err() {
        return Err("is neither empty nor JSON, as after a timeout of the handler".to_owned());
    }
    Ok(body.into())
}

fn cause(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), cause)
}
