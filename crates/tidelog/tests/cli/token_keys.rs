//! A broker that gets the keys for OAUTHBEARER from an identity provider.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use testkit::process::{Broker, Launch};

use crate::support::{LIMIT, TIDELOG};

/// One usable key among entries that must be skipped, after a byte order mark.
const KEYS: &str = "\u{feff}{\"keys\":[{\"kid\":\"a\"},7,{\"kty\":\"RSA\",\"kid\":1},{\"kty\":\"RSA\",\"n\":\"AQAB\",\"e\":\"AQAB\"}]}";

/// Starts an HTTP server. `respond` gets the target of a request, and returns the status with headers, and the body.
fn serve(respond: impl Fn(&str) -> (&'static str, &'static str) + Send + 'static) -> String {
    let socket = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", socket.local_addr().unwrap());
    thread::spawn(move || {
        for mut stream in socket.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let Some(target) = head.first().and_then(|line| line.split(' ').nth(1)) else { continue };
            let (status, body) = respond(target);
            write!(stream, "HTTP/1.1 {status}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).ok();
        }
    });
    url
}

fn launch(keys_url: &str) -> Launch {
    Broker::launch()
        .binary(Path::new(TIDELOG))
        .http(Some("127.0.0.1:0"))
        .set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT")
        .set("sasl.enabled.mechanisms", "OAUTHBEARER")
        .set("sasl.oauthbearer.jwks.endpoint.url", keys_url)
        .set("sasl.oauthbearer.expected.issuer", "id")
        .set("sasl.oauthbearer.expected.audience", "kafka")
}

/// Returns the response of `/health/ready`.
fn readiness(broker: &mut Broker) -> String {
    let url = broker.url("http").unwrap();
    let mut stream = TcpStream::connect(url.trim_start_matches("http://").trim_end_matches('/')).unwrap();
    stream.write_all(b"GET /health/ready HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").unwrap();
    std::io::read_to_string(stream).unwrap()
}

/// Presents an invalid token. Returns the response, or `None` if the broker closes the connection.
fn log_in(broker: &Broker) -> Option<String> {
    let mut stream = TcpStream::connect(broker.address()).unwrap();
    let mut call = |message: &[u8]| {
        stream.write_all(&[&u32::try_from(message.len()).unwrap().to_be_bytes(), message].concat()).unwrap();
        let mut length = [0; 4];
        stream.read_exact(&mut length).ok()?;
        let mut response = vec![0; u32::from_be_bytes(length) as usize];
        stream.read_exact(&mut response).unwrap();
        Some(String::from_utf8_lossy(&response).into_owned())
    };
    // After SaslHandshake v0, the messages of the mechanism have no header.
    call(b"\0\x11\0\0\0\0\0\x01\xff\xff\0\x0bOAUTHBEARER").unwrap();
    call(&security::bearer_message("a.b.c", &[]))
}

#[test]
fn without_keys_a_broker_is_not_ready_and_rejects_no_token() {
    let is_up = Arc::new(AtomicBool::new(false));
    let state = is_up.clone();
    let url = serve(move |_| if state.load(Ordering::SeqCst) { ("200 OK", KEYS) } else { ("503 Unavailable", "") });
    let mut broker = launch(&url).env("TIDELOG_LOG", "info").start().unwrap();
    let response = readiness(&mut broker);
    assert!(response.starts_with("HTTP/1.1 503") && response.contains("no keys for OAUTHBEARER"), "{response}");
    assert_eq!(log_in(&broker), None);

    is_up.store(true, Ordering::SeqCst);
    broker.process().wait_for_lines("the keys for OAUTHBEARER are loaded", 1, LIMIT).unwrap();
    assert!(readiness(&mut broker).starts_with("HTTP/1.1 200"));
    assert!(log_in(&broker).unwrap().contains("invalid_token"));
}

#[test]
fn keys_are_fetched_through_a_proxy_and_a_limited_number_of_redirects() {
    let proxy = serve(|target| match target {
        "http://id.test/keys" => ("302 Found\r\nlocation: /v2/keys", ""),
        "http://id.test/v2/keys" => ("200 OK", KEYS),
        _ => ("307 Again\r\nlocation: /loop", ""),
    });
    for (url, expected) in [("http://id.test/keys", "HTTP/1.1 200"), ("http://id.test/loop", "more than 5 times")] {
        let mut broker = launch(url).env("HTTP_PROXY", &proxy).env("NO_PROXY", "other.test").start().unwrap();
        let response = readiness(&mut broker);
        assert!(response.contains(expected), "{response}");
    }
}
