//! The HTTP port, as programs that ask it see it.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::routing::get;
use broker::{Env, Running, StartError};
use config::{BrokerConfig, Flags, Sources};
use futures::{StreamExt, stream};
use httpd::HttpPort;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::time::timeout;

/// The timeout of each step, long enough for a machine under load.
const LIMIT: Duration = Duration::from_secs(60);

/// An HTTP port, with the settings of its broker.
struct Site {
    address: String,
    port: HttpPort,
    config: Arc<BrokerConfig>,
    _directory: TempDir,
}

fn config(directory: &TempDir, http: Option<&str>) -> Arc<BrokerConfig> {
    let flags = Flags {
        data_dir: Some(directory.path().join("data").display().to_string()),
        listen: vec!["127.0.0.1:0".to_owned()],
        http: http.map(str::to_owned),
        ..Flags::default()
    };
    Arc::new(BrokerConfig::load(&Sources { flags, ..Sources::default() }).unwrap())
}

/// Opens the port alone. Its broker has not started.
async fn site() -> Site {
    site_with(Env::real()).await
}

/// Opens a port that allows 64 connections, and 48 console requests at a time.
async fn small_site() -> Site {
    site_with(Env { descriptors: 300, ..Env::real() }).await
}

async fn site_with(env: Env) -> Site {
    let directory = tempfile::tempdir().unwrap();
    let config = config(&directory, Some("127.0.0.1:0"));
    let port = HttpPort::open(&config, &env).await.unwrap().unwrap();
    Site { address: port.address(), port, config, _directory: directory }
}

impl Site {
    /// Starts the broker, and attaches it to the port.
    async fn start(&self, console: Option<Router>) -> Running {
        let running = Running::start(self.config.clone(), Env::real()).await.unwrap();
        self.port.show(&running.broker, console);
        running
    }

    /// Sends a request on a new connection. `head` ends with the protocol version or the last header.
    async fn send(&self, head: &str) -> TcpStream {
        let mut stream = self.connect().await;
        stream.write_all(format!("{head}\r\nhost: test\r\n\r\n").as_bytes()).await.unwrap();
        stream
    }
    async fn connect(&self) -> TcpStream {
        TcpStream::connect(&self.address).await.unwrap()
    }

    /// Sends a request. Returns the status line and the rest of the response.
    async fn ask(&self, request: &str) -> (String, String) {
        response(&mut self.send(&format!("{request} HTTP/1.0")).await).await
    }
}

async fn response(stream: &mut TcpStream) -> (String, String) {
    let mut response = String::new();
    timeout(LIMIT, stream.read_to_string(&mut response)).await.unwrap().unwrap();
    let (status, rest) = response.split_once("\r\n").unwrap_or_default();
    (status.trim_start_matches("HTTP/1.0 ").trim_start_matches("HTTP/1.1 ").to_owned(), rest.to_owned())
}

/// Reads until the received text ends with `end`.
async fn read_until(stream: &mut TcpStream, end: &str) -> String {
    let mut text = Vec::new();
    while !text.ends_with(end.as_bytes()) {
        let count = timeout(LIMIT, stream.read_buf(&mut text)).await.unwrap().unwrap();
        assert_ne!(count, 0, "closed after {}", String::from_utf8_lossy(&text));
    }
    String::from_utf8(text).unwrap()
}

#[tokio::test]
async fn a_broker_that_starts_is_alive_and_not_ready() {
    let site = site().await;
    assert_eq!(site.ask("GET /health/live").await.0, "200 OK");
    let (status, reason) = site.ask("GET /health/ready").await;
    assert!(status.starts_with("503") && reason.contains("not ready\n- the broker is starting"), "{status} {reason}");
    for request in ["GET /metrics", "GET /schemas/ids/1", "POST /subjects/a/versions", "POST /topics/t/records"] {
        let (status, rest) = site.ask(request).await;
        assert!(status.starts_with("503") && rest.contains("retry-after: 1"), "{request}: {status} {rest}");
    }
    // An EventSource would give up after 503.
    let mut resuming = site.send("GET /topics/t/records HTTP/1.1\r\nlast-event-id: 0:7").await;
    assert!(timeout(LIMIT, resuming.read_u8()).await.unwrap().is_err());

    let running = site.start(None).await;
    let (status, body) = site.ask("GET /health/ready").await;
    assert!(status == "200 OK" && body.ends_with("\r\n\r\nready\n"), "{status} {body}");
    assert!(site.ask("GET /metrics").await.1.contains("\nkafka_brokers 1\n"));
    running.stop().await;
}

#[tokio::test]
async fn a_path_that_is_not_there_leads_to_those_that_are() {
    let site = site().await;
    let running = site.start(None).await;
    let (status, body) = site.ask("GET /metric").await;
    assert!(status.starts_with("404") && body.contains("\"/metric\"") && body.contains("/health/ready"), "{body}");
    assert!(site.ask("GET /").await.1.contains("/metrics "));
    let (status, body) = site.ask("POST /metrics").await;
    assert!(status.starts_with("405") && body.contains("allow: GET, HEAD"), "{status} {body}");
    assert!(site.ask("HEAD /").await.1.ends_with("\r\n\r\n"), "no body");
    running.stop().await;
}

#[tokio::test]
async fn slow_clients_keep_nobody_out() {
    let site = small_site().await;
    let mut slow = Vec::new();
    for _ in 0..200 {
        let mut stream = site.connect().await;
        stream.write_all(b"GET /metrics HTTP/1.1\r\nhost").await.unwrap();
        slow.push(stream);
    }
    assert_eq!(site.ask("GET /health/live").await.0, "200 OK");
    // The oldest had to make room.
    let mut byte = [0];
    let closed = timeout(LIMIT, slow[0].read(&mut byte)).await.unwrap();
    assert!(!matches!(closed, Ok(1..)), "{closed:?}");
}

#[tokio::test]
async fn a_request_that_is_answered_is_not_closed_for_others() {
    let site = small_site().await;
    let (begun, go) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
    let signals = (begun.clone(), go.clone());
    let page = get(async move || {
        signals.0.notify_one();
        signals.1.notified().await;
        "all of it"
    });
    let running = site.start(Some(Router::new().route("/topics", page))).await;
    let mut answered = site.connect().await;
    answered.write_all(b"GET /topics HTTP/1.0\r\nhost: test\r\n\r\n").await.unwrap();
    begun.notified().await;
    let mut others = Vec::new();
    for _ in 0..200 {
        others.push(site.connect().await);
    }
    assert_eq!(site.ask("GET /health/live").await.0, "200 OK");
    go.notify_one();
    assert!(response(&mut answered).await.1.ends_with("all of it"));
    running.stop().await;
}

#[tokio::test]
async fn a_thousand_connections_stay_open_between_requests() {
    broker::raise_descriptor_limit();
    let site = site().await;
    let running = site.start(Some(Router::new().route("/topics", get(async || "done")))).await;
    let mut streams = Vec::new();
    for _ in 0..1000 {
        streams.push(site.connect().await);
    }
    for _ in 0..2 {
        for stream in &mut streams {
            stream.write_all(b"GET /topics HTTP/1.1\r\nhost: test\r\n\r\n").await.unwrap();
        }
        for stream in &mut streams {
            assert!(read_until(stream, "done").await.starts_with("HTTP/1.1 200"));
        }
    }
    running.stop().await;
}

#[tokio::test]
async fn requests_beyond_the_limit_get_503_until_others_end() {
    let site = small_site().await;
    let endless = async || Body::from_stream(stream::iter([io::Result::Ok("begun")]).chain(stream::pending()));
    let console = Router::new().route("/follow", get(endless)).route("/topics", get(async || "done"));
    let running = site.start(Some(console)).await;
    let mut followers = Vec::new();
    for _ in 0..48 {
        let mut stream = site.send("GET /follow HTTP/1.0").await;
        read_until(&mut stream, "begun").await;
        followers.push(stream);
    }
    let (status, rest) = site.ask("GET /topics").await;
    assert!(status.starts_with("503") && rest.contains("retry-after: 1"), "{status} {rest}");
    assert_eq!(site.ask("GET /health/live").await.0, "200 OK");
    followers.pop();
    timeout(LIMIT, async { while site.ask("GET /topics").await.0 != "200 OK" {} }).await.unwrap();
    running.stop().await;
}

#[tokio::test]
async fn a_response_that_fails_halfway_does_not_end_cleanly_even_in_http_1_0() {
    let site = site().await;
    let failing = async || Body::from_stream(stream::iter([Ok("begun"), Err(io::Error::other("the leader is gone"))]));
    let running = site.start(Some(Router::new().route("/export", get(failing)))).await;
    let mut stream = site.send("GET /export HTTP/1.0").await;
    let read = timeout(LIMIT, stream.read_to_end(&mut Vec::new())).await.unwrap();
    assert_eq!(read.unwrap_err().kind(), io::ErrorKind::ConnectionReset);
    running.stop().await;
}

#[tokio::test]
async fn a_client_that_sends_its_whole_body_first_gets_the_rejection() {
    let site = site().await;
    let mut stream = site.send("POST /metrics HTTP/1.1\r\ncontent-length: 20000000").await;
    stream.write_all(&vec![0; 20_000_000]).await.unwrap();
    assert!(response(&mut stream).await.0.starts_with("405"));
}

#[tokio::test]
async fn a_head_without_an_end_is_rejected() {
    let site = site().await;
    let mut stream = site.connect().await;
    let head = format!("GET / HTTP/1.1\r\nhost: test\r\nlong: {}", "x".repeat(64 * 1024));
    // The server may close the connection before all is sent.
    drop(stream.write_all(head.as_bytes()).await);
    let mut answer = Vec::new();
    drop(timeout(LIMIT, stream.read_to_end(&mut answer)).await.unwrap());
    assert!(answer.is_empty() || answer.starts_with(b"HTTP/1.1 431"), "{}", String::from_utf8_lossy(&answer));
}

#[tokio::test]
async fn a_port_that_is_taken_matters_if_it_was_asked_for() {
    let directory = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").await.unwrap().into_std().unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let rejected = HttpPort::open(&config(&directory, Some(&address)), &Env::real()).await;
    let Err(err @ StartError::Listen { .. }) = rejected else { panic!("it was bound twice") };
    assert!(err.to_string().contains(&address) && err.to_string().contains("--http"), "{err}");

    assert!(HttpPort::open(&config(&directory, Some("off")), &Env::real()).await.unwrap().is_none());
    // Whoever has the default port, this test or another program: the second goes without.
    let by_default = config(&directory, None);
    let _first = HttpPort::open(&by_default, &Env::real()).await.unwrap();
    assert!(HttpPort::open(&by_default, &Env::real()).await.unwrap().is_none());
}
