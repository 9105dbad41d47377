//! HTTP requests to an object store. A request times out only when it stops making progress; its total duration is not
//! limited.

use std::error::Error;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::{StreamExt, stream};
use http::header::PROXY_AUTHORIZATION;
use http_body_util::{BodyStream, StreamBody};
use hyper::body::{Body, Frame, SizeHint};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use model::Mutex;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse, HttpResponseBody,
    HttpService,
};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use tokio::time::{Instant, timeout, timeout_at};

use super::proxy::Dialer;

/// The maximum time without a byte of the response.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// The maximum time without progress of an upload. It is longer than `READ_TIMEOUT`, because the socket's buffer hides
/// some progress.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);

/// S3 closes idle connections after about 20 seconds, and NAT gateways drop them silently.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// The unit in which an upload's progress is measured.
const FRAME_BYTES: usize = 64 << 10;

/// Creates HTTP clients with hyper, which the broker already depends on.
#[derive(Clone, Debug)]
pub(super) struct Connector {
    crypto: Arc<CryptoProvider>,
    roots: RootCertStore,
}

impl Connector {
    pub(super) fn new(crypto: Arc<CryptoProvider>, ca_bundle: Vec<u8>) -> Result<Self, String> {
        super::proxy::check_variables()?;
        let mut connector = Connector { crypto, roots: RootCertStore::empty() };
        connector.trust(&ca_bundle);
        Ok(connector)
    }

    /// Adds the CA certificates of a PEM file, and returns their number.
    pub(super) fn trust(&mut self, pem: &[u8]) -> usize {
        let pem = text_file::to_utf8(pem);
        self.roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&pem).filter_map(Result::ok)).0
    }
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let tls = ClientConfig::builder_with_provider(self.crypto.clone()).with_safe_default_protocol_versions();
        let tls = tls.map_err(|error| object_store::Error::Generic { store: "TLS", source: error.into() })?;
        let tls = tls.with_root_certificates(self.roots.clone()).with_no_client_auth();
        let dialer = Dialer::new(options);
        let https = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1();
        let mut client = Client::builder(TokioExecutor::new());
        client.pool_idle_timeout(IDLE_TIMEOUT).pool_timer(TokioTimer::new());
        Ok(HttpClient::new(Connections { client: client.build(https.wrap_connector(dialer.clone())), dialer }))
    }
}

#[derive(Debug)]
struct Connections {
    client: Client<HttpsConnector<Dialer>, Upload>,
    dialer: Dialer,
}

#[async_trait]
impl HttpService for Connections {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let server = self.dialer.describe(request.uri());
        if let Some(credentials) = self.dialer.forwarding_credentials(request.uri()) {
            request.headers_mut().insert(PROXY_AUTHORIZATION, credentials);
        }
        let limit = if request.body().content_length() > 0 { WRITE_TIMEOUT } else { READ_TIMEOUT };
        let progress = Arc::new(Mutex::new(Instant::now()));
        let request = request.map(|body| Upload { body, rest: Bytes::new(), progress: progress.clone() });
        let mut pending = self.client.request(request);
        let response = loop {
            let last_progress = *progress.lock();
            match timeout_at(last_progress + limit, &mut pending).await {
                Ok(response) => break response.map_err(|error| failed(&server, error.is_connect(), &error))?,
                Err(_) if *progress.lock() == last_progress => return Err(stalled(&server, limit)),
                Err(_) => {}
            }
        };
        let region = response.headers().get("x-amz-bucket-region").and_then(|region| region.to_str().ok());
        if let Some(region) = region.filter(|_| response.status().is_redirection()) {
            let message = format!("the bucket is in another region; set AWS_REGION={region}");
            return Err(HttpError::new(HttpErrorKind::Unknown, io::Error::other(message)));
        }
        Ok(response.map(|body| {
            let frames = stream::unfold((BodyStream::new(body), server), async |(mut body, server)| {
                let frame = match timeout(READ_TIMEOUT, body.next()).await {
                    Ok(frame) => frame?.map_err(|error| failed(&server, false, &error)),
                    Err(_) => Err(stalled(&server, READ_TIMEOUT)),
                };
                Some((frame, (body, server)))
            });
            // The stream is fused, because an empty body is polled again after its end.
            HttpResponseBody::new(StreamBody::new(frames.fuse()))
        }))
    }
}

/// The body of a request. It records the time at which the connection last took a frame.
#[derive(Debug)]
struct Upload {
    body: HttpRequestBody,
    rest: Bytes,
    progress: Arc<Mutex<Instant>>,
}

impl Body for Upload {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        let Upload { body, rest, progress } = self.get_mut();
        while rest.is_empty() {
            let Some(frame) = ready!(Pin::new(&mut *body).poll_frame(context)) else { return Poll::Ready(None) };
            *rest = frame?.into_data().unwrap_or_default();
        }
        *progress.lock() = Instant::now();
        Poll::Ready(Some(Ok(Frame::data(rest.split_to(rest.len().min(FRAME_BYTES))))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.body.size_hint().lower() + self.rest.len() as u64)
    }
}

fn stalled(server: &str, limit: Duration) -> HttpError {
    let message = format!("{server} has not responded for {} s", limit.as_secs());
    HttpError::new(HttpErrorKind::Timeout, io::Error::other(message))
}

/// hyper's own messages, such as "client error (Connect)", omit the cause, which is the last error in the chain.
fn failed(server: &str, is_connect: bool, error: &(dyn Error + 'static)) -> HttpError {
    let cause = std::iter::successors(Some(error), |error| (*error).source()).last().unwrap_or(error).to_string();
    let (kind, message) = match is_connect {
        true if cause.contains("UnknownIssuer") => {
            let fix = "set SSL_CERT_FILE to a PEM file with its certificate";
            (HttpErrorKind::Unknown, format!("the TLS certificate of {server} is from an unknown CA; {fix}"))
        }
        true if cause.contains("certificate") => (HttpErrorKind::Unknown, format!("TLS with {server} failed: {cause}")),
        true => (HttpErrorKind::Connect, format!("can't connect to {server}: {cause}")),
        false => (HttpErrorKind::Interrupted, format!("the connection to {server} broke: {cause}")),
    };
    HttpError::new(kind, io::Error::other(message))
}
