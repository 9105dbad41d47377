//! Fetches a small document over HTTP or HTTPS.

use std::io;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bucket::ProxyConnection;
use config::TrustStore;
use hyper::body::{Body, Bytes, Incoming};
use hyper::client::conn::http1;
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, LOCATION, PROXY_AUTHORIZATION};
use hyper::{Method, Request, Uri};
use hyper_util::rt::TokioIo;
use node::{Env, public_authorities, read_certificate};
use rustls::ClientConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use security::{ServerVerifier, Trusted, tls_provider, validity_ms};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use url::{Position, Url};

/// The default size limit of a document. Tokens and sets of keys have a few KiB.
const DEFAULT_MAX_BYTES: usize = 1 << 20;

/// The maximum number of redirects that are followed.
const MAX_REDIRECTS: usize = 5;

/// The way to a server.
#[derive(Clone, Copy)]
pub enum Route {
    /// Without a proxy.
    Direct,
    /// Through the proxy that `HTTPS_PROXY` and related variables specify, if there is one.
    Proxy,
}

enum Response {
    Document(Vec<u8>),
    /// The value of the header `Location`.
    Redirect(String),
}

/// The URL of a JSON document, and the settings for fetching it.
pub struct Download<'a> {
    /// The URL.
    pub url: &'a str,
    /// The way to the server.
    pub route: Route,
    /// The CAs that may have signed the server's certificate. `None` for the public ones.
    pub authorities: Option<TrustStore>,
    /// True if the certificate must name the server's host.
    pub checks_host: bool,
    /// The value of the header `Authorization`. After a redirect, it is sent only to the same origin.
    pub authorization: Option<String>,
    /// A URL-encoded form, which makes the request a POST. Redirects are then not followed.
    pub form: Option<String>,
    /// The size limit of the document.
    pub max_bytes: usize,
}

impl<'a> Download<'a> {
    /// Returns the settings for a public server.
    pub fn new(url: &'a str) -> Self {
        Download {
            url,
            route: Route::Proxy,
            authorities: None,
            checks_host: true,
            authorization: None,
            form: None,
            max_bytes: DEFAULT_MAX_BYTES,
        }
    }

    /// Adds HTTP's basic authentication. `credentials` are a user and a password, separated by a colon.
    #[must_use]
    pub fn with_credentials(self, credentials: Option<&str>) -> Self {
        Download { authorization: credentials.map(|it| format!("Basic {}", STANDARD.encode(it))), ..self }
    }

    /// Fetches the document. The caller must set a timeout.
    pub async fn fetch(self, env: &Env) -> io::Result<Vec<u8>> {
        let first = Url::parse(self.url).map_err(io::Error::other)?;
        let mut url = first.clone();
        for _ in 0..=MAX_REDIRECTS {
            let authorization = self.authorization.as_deref().filter(|_| url.origin() == first.origin());
            match self.get(env, &url, authorization).await? {
                Response::Document(document) => return Ok(document),
                Response::Redirect(_) if self.form.is_some() => return Err(io::Error::other("the server redirects")),
                Response::Redirect(location) => url = redirect_target(&url, &location)?,
            }
        }
        Err(io::Error::other(format!("the server redirected more than {MAX_REDIRECTS} times")))
    }

    async fn get(&self, env: &Env, url: &Url, authorization: Option<&str>) -> io::Result<Response> {
        let uri: Uri = url.as_str().parse().map_err(io::Error::other)?;
        let host = uri.host().ok_or_else(|| io::Error::other("the URL has no host"))?.trim_matches(['[', ']']);
        let ProxyConnection { stream, is_forwarded, credentials } = match self.route {
            Route::Proxy => ProxyConnection::open(&uri).await?,
            Route::Direct => {
                let stream = TcpStream::connect((host, url.port_or_known_default().unwrap_or_default())).await?;
                ProxyConnection { stream, is_forwarded: false, credentials: None }
            }
        };
        let authority = &url[Position::BeforeHost..Position::AfterPort];
        let path = &url[Position::BeforePath..Position::AfterQuery];
        let target = if is_forwarded { format!("http://{authority}{path}") } else { path.to_owned() };
        let mut request = Request::get(target).header(HOST, authority).header(ACCEPT, "application/json");
        if let Some(authorization) = authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        if let Some(credentials) = credentials {
            request = request.header(PROXY_AUTHORIZATION, credentials);
        }
        if self.form.is_some() {
            request = request.method(Method::POST).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        }
        let request = request.body(self.form.clone().unwrap_or_default()).map_err(io::Error::other)?;
        if url.scheme() != "https" {
            return send(TokioIo::new(stream), request, self.max_bytes).await;
        }
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let tls = TlsConnector::from(tls(env, self.authorities.clone(), self.checks_host).await?);
        send(TokioIo::new(tls.connect(name, stream).await?), request, self.max_bytes).await
    }
}

/// Resolves the location of a redirect. A redirect must not remove the protection of TLS.
fn redirect_target(from: &Url, location: &str) -> io::Result<Url> {
    let to = from.join(location).map_err(|err| io::Error::other(format!("the server's redirect is invalid: {err}")))?;
    match (from.scheme(), to.scheme()) {
        (_, "https") | ("http", "http") => Ok(to),
        (from, to) => Err(io::Error::other(format!("the server redirected from {from} to {to}, which is not safe"))),
    }
}

async fn send<S>(stream: S, request: Request<String>, max_bytes: usize) -> io::Result<Response>
where
    S: hyper::rt::Read + hyper::rt::Write + Unpin,
{
    let (mut sender, connection) = http1::handshake(stream).await.map_err(io::Error::other)?;
    let answer = async {
        let response = sender.send_request(request).await.map_err(io::Error::other)?;
        match response.status().as_u16() {
            200 => read(response.into_body(), max_bytes).await.map(Response::Document),
            301 | 302 | 303 | 307 | 308 => {
                let location = response.headers().get(LOCATION).and_then(|location| location.to_str().ok());
                let location = location.ok_or_else(|| io::Error::other("the server's redirect has no location"))?;
                Ok(Response::Redirect(location.to_owned()))
            }
            status @ (401 | 403) => Err(io::Error::new(
                io::ErrorKind::PermissionDenied,
                format!("the server responded with status {status}"),
            )),
            404 => Err(io::Error::new(io::ErrorKind::NotFound, "the server responded with status 404")),
            other => Err(io::Error::other(format!("the server responded with status {other}"))),
        }
    };
    tokio::select! {
        biased;
        answer = answer => answer,
        // The end of the response may still be unread when the server has closed the connection.
        never = async { connection.await.ok(); std::future::pending().await } => never,
    }
}

async fn read(mut body: Incoming, max_bytes: usize) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    while let Some(frame) = std::future::poll_fn(|context| std::pin::Pin::new(&mut body).poll_frame(context)).await {
        let data: Bytes = frame.map_err(io::Error::other)?.into_data().unwrap_or_default();
        if text.len() + data.len() > max_bytes {
            return Err(io::Error::other("the response is too large"));
        }
        text.extend(data);
    }
    Ok(text)
}

/// Returns the TLS settings for the server.
async fn tls(env: &Env, authorities: Option<TrustStore>, checks_host: bool) -> io::Result<Arc<ClientConfig>> {
    let disk = env.disk.clone();
    let read = move || match authorities {
        Some(store) => store.open(&|path| Ok(read_certificate(&*disk, path).map_err(|err| err.to_string())?.text)),
        None => public_authorities(&*disk),
    };
    let authorities = env.blocking(read).await.map_err(io::Error::other)?;
    let certificates = CertificateDer::pem_slice_iter(&authorities).filter_map(Result::ok);
    let trusted = Trusted::new(certificates.filter(|one| validity_ms(one).is_some()).collect());
    let servers = ServerVerifier::new(trusted.map_err(io::Error::other)?, checks_host);
    let client = ClientConfig::builder_with_provider(Arc::new(tls_provider()));
    let client = client.with_safe_default_protocol_versions().map_err(io::Error::other)?;
    let client = client.dangerous().with_custom_certificate_verifier(Arc::new(servers));
    Ok(Arc::new(client.with_no_client_auth()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_keeps_tls() {
        let target = |from: &str, to| redirect_target(&from.parse().unwrap(), to).ok().map(String::from);
        assert_eq!(target("https://a.test/x/y", "keys?v=1").unwrap(), "https://a.test/x/keys?v=1");
        assert_eq!(target("https://a.test/", "//b.test/keys").unwrap(), "https://b.test/keys");
        assert_eq!(target("http://a.test/", "https://b.test/").unwrap(), "https://b.test/");
        assert_eq!(target("https://a.test/", "http://a.test/"), None);
        assert_eq!(target("http://a.test/", "file:///keys.json"), None);
    }
}
