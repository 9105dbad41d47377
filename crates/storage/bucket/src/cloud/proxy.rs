//! TCP connections to an object store, directly or through the proxy that `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and
//! `NO_PROXY` specify.

use std::error::Error;
use std::io::{self, IoSlice};
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use http::uri::Scheme;
use http::{HeaderValue, Uri};
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use object_store::{ClientConfigKey, ClientOptions};
use tokio::net::TcpStream;
use tower::Service;

use super::variable;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Short, because a cloud's metadata service is either on the same host or absent.
const METADATA_CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Checks the proxy variables. hyper-util would silently ignore an invalid one.
pub(super) fn check_variables() -> Result<(), String> {
    let names = ["HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy", "AWS_PROXY_URL"];
    let any_server = Uri::from_static("https://example.com");
    let is_invalid = |proxy: String| Matcher::builder().all(proxy).build_lossy().intercept(&any_server).is_none();
    match names.into_iter().find(|name| variable(name).is_some_and(is_invalid)) {
        Some(name) => Err(format!("{name} must be a URL such as http://proxy:3128")),
        None => Ok(()),
    }
}

/// Rewrites the common forms in `NO_PROXY` that hyper-util does not match: `*.corp`, `host:9000`, and `*` for an IP address.
fn exclusions(list: &str) -> String {
    let entry = |entry: &str| match entry.split_once(':') {
        _ if entry == "*" => "*,0.0.0.0/0,::/0".to_owned(),
        Some((host, port)) if port.parse::<u16>().is_ok() => host.trim_start_matches('*').to_owned(),
        _ => entry.trim_start_matches('*').to_owned(),
    };
    list.split([',', ' ']).filter(|entry| !entry.is_empty()).map(entry).collect::<Vec<_>>().join(",")
}

/// A connection for one HTTP request of another crate, which then uses the same proxy as the object stores.
#[derive(Debug)]
pub struct ProxyConnection {
    /// The connection: direct, a tunnel through the proxy, or to a proxy that forwards plain HTTP.
    pub stream: TcpStream,
    /// True if a proxy forwards the request, which must then have an absolute URL.
    pub is_forwarded: bool,
    /// The `Proxy-Authorization` header of a forwarded request.
    pub credentials: Option<HeaderValue>,
}

impl ProxyConnection {
    /// Connects to the server of a URL.
    ///
    /// # Errors
    /// Fails if a proxy variable is invalid, or if the server or the proxy can't be reached.
    pub async fn open(url: &Uri) -> io::Result<Self> {
        check_variables().map_err(io::Error::other)?;
        let mut dialer = Dialer::new(&ClientOptions::new());
        let Socket { io, is_forwarded } = dialer.call(url.clone()).await.map_err(|error| {
            let causes = std::iter::successors(Some(&*error as &dyn Error), |error| (*error).source());
            let cause = causes.last().map(ToString::to_string).unwrap_or_default();
            io::Error::other(format!("can't connect to {}: {cause}", dialer.describe(url)))
        })?;
        Ok(ProxyConnection { stream: io.into_inner(), is_forwarded, credentials: dialer.forwarding_credentials(url) })
    }
}

/// Opens connections.
#[derive(Clone, Debug)]
pub(super) struct Dialer(Arc<Matcher>);

impl Dialer {
    /// object_store's own setting for a proxy, such as `AWS_PROXY_URL`, overrides the general variables.
    pub(super) fn new(options: &ClientOptions) -> Self {
        let either = |name: &str| variable(name).or_else(|| variable(&name.to_lowercase())).unwrap_or_default();
        let (proxies, excluded) = match options.get_config_value(&ClientConfigKey::ProxyUrl) {
            Some(proxy) => (
                Matcher::builder().all(proxy),
                options.get_config_value(&ClientConfigKey::ProxyExcludes).unwrap_or_default(),
            ),
            None => {
                let proxies = Matcher::builder().all(either("ALL_PROXY")).http(either("HTTP_PROXY"));
                (proxies.https(either("HTTPS_PROXY")), either("NO_PROXY"))
            }
        };
        Dialer(Arc::new(proxies.no(exclusions(&excluded)).build_lossy()))
    }

    /// Returns the server of a URL, for error messages.
    pub(super) fn describe(&self, url: &Uri) -> String {
        match self.proxy(url) {
            Some(proxy) => format!("{} through the proxy {}", host_and_port(url), host_and_port(proxy.uri())),
            None if is_metadata_service(url) => {
                format!("the metadata service {} (no other credentials are configured)", host_and_port(url))
            }
            None => host_and_port(url),
        }
    }

    /// Returns the `Proxy-Authorization` header for a proxy that forwards plain HTTP. With HTTPS, the header is sent
    /// when the tunnel is opened.
    pub(super) fn forwarding_credentials(&self, url: &Uri) -> Option<HeaderValue> {
        self.proxy(url).filter(|_| url.scheme() == Some(&Scheme::HTTP))?.basic_auth().cloned()
    }

    /// Returns the proxy for a URL. Loopback addresses and the metadata service get none, because a proxy can't reach
    /// them.
    fn proxy(&self, url: &Uri) -> Option<Intercept> {
        let is_loopback = url.host() == Some("localhost") || ip(url).is_some_and(|ip| ip.is_loopback());
        self.0.intercept(url).filter(|_| !is_loopback && !is_metadata_service(url))
    }
}

impl Service<Uri> for Dialer {
    type Response = Socket;
    type Error = Box<dyn Error + Send + Sync>;
    type Future = BoxFuture<'static, Result<Socket, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, url: Uri) -> Self::Future {
        let (proxy, mut tcp) = (self.proxy(&url), HttpConnector::new());
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(if is_metadata_service(&url) {
            METADATA_CONNECT_TIMEOUT
        } else {
            CONNECT_TIMEOUT
        }));
        Box::pin(async move {
            let Some(proxy) = proxy else { return Ok(Socket { io: tcp.call(url).await?, is_forwarded: false }) };
            if proxy.uri().scheme() != Some(&Scheme::HTTP) {
                return Err("only http:// proxies are supported; to connect directly, add the host to NO_PROXY".into());
            }
            if url.scheme() == Some(&Scheme::HTTP) {
                return Ok(Socket { io: tcp.call(proxy.uri().clone()).await?, is_forwarded: true });
            }
            let mut tunnel = Tunnel::new(proxy.uri().clone(), tcp);
            if let Some(credentials) = proxy.basic_auth() {
                tunnel = tunnel.with_auth(credentials.clone());
            }
            Ok(Socket { io: tunnel.call(url).await?, is_forwarded: false })
        })
    }
}

fn host_and_port(url: &Uri) -> String {
    let host = url.host().unwrap_or_default();
    url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"))
}

fn ip(url: &Uri) -> Option<IpAddr> {
    url.host()?.trim_matches(['[', ']']).parse().ok()
}

fn is_metadata_service(url: &Uri) -> bool {
    match ip(url) {
        Some(IpAddr::V4(ip)) => ip.is_link_local(),
        Some(IpAddr::V6(ip)) => ip.segments().starts_with(&[0xfd00, 0xec2]), // EC2's addresses
        None => url.host() == Some("metadata.google.internal"),
    }
}

/// A connection. It tells hyper to send absolute URLs if a proxy forwards the requests.
pub(super) struct Socket {
    io: TokioIo<TcpStream>,
    is_forwarded: bool,
}

impl Connection for Socket {
    fn connected(&self) -> Connected {
        self.io.connected().proxy(self.is_forwarded)
    }
}

impl Read for Socket {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buf: ReadBufCursor<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(context, buf)
    }
}

impl Write for Socket {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(context, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(context, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_forms_of_no_proxy_exclude_their_hosts() {
        let is_direct = |list, url: &str| {
            let matcher = Matcher::builder().all("http://proxy:3128").no(exclusions(list)).build_lossy();
            matcher.intercept(&url.parse().unwrap()).is_none()
        };
        assert!(is_direct("a, *.corp", "https://s3.corp"));
        assert!(is_direct("minio:9000", "http://minio:9000"));
        assert!(is_direct("*", "http://10.1.2.3:9000") && is_direct("*", "http://minio"));
        assert!(is_direct("fd00::1", "http://[fd00::1]:9000"));
        assert!(!is_direct("*.corp,minio:9000", "https://s3.example"));
    }
}
