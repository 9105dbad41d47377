//! An HTTP proxy in front of one server. A rule decides on each request, and each connection carries one.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

/// The treatment of a request.
pub(super) enum Action {
    Forward,
    /// Forwards the request, and sends the response in pieces of 64 KiB with this pause between them.
    Throttle(Duration),
    /// Forwards the request, and closes the connection after so many bytes of the response.
    Cut(u64),
    /// Responds with a status and the code of an S3 error.
    Fail(u16, &'static str),
    /// Responds with a status and an empty body, as a load balancer does.
    Status(u16),
}

/// Gets the request line and the headers. It may block, to delay the request.
type Rule = Arc<dyn Fn(&str) -> Action + Send + Sync>;

pub(super) struct Proxy {
    address: SocketAddr,
    rule: Arc<Mutex<Rule>>,
    sent_bytes: Arc<AtomicU64>,
}

impl Proxy {
    pub(super) fn to(server: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let rule: Rule = Arc::new(|_| Action::Forward);
        let proxy = Proxy {
            address: listener.local_addr().unwrap(),
            rule: Arc::new(Mutex::new(rule)),
            sent_bytes: Arc::default(),
        };
        let (rule, sent_bytes) = (proxy.rule.clone(), proxy.sent_bytes.clone());
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let (rule, sent_bytes) = (rule.clone(), sent_bytes.clone());
                thread::spawn(move || serve(client, server, &rule, &sent_bytes));
            }
        });
        proxy
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub(super) fn set_rule(&self, rule: impl Fn(&str) -> Action + Send + Sync + 'static) {
        *self.rule.lock().unwrap() = Arc::new(rule);
    }

    /// Returns the bytes of all responses so far.
    pub(super) fn sent_bytes(&self) -> u64 {
        self.sent_bytes.load(Ordering::Relaxed)
    }
}

fn serve(mut client: TcpStream, server: SocketAddr, rule: &Mutex<Rule>, sent_bytes: &AtomicU64) -> io::Result<()> {
    let (mut request, mut head) = (BufReader::new(client.try_clone()?), String::new());
    while !head.ends_with("\r\n\r\n") {
        if request.read_line(&mut head)? == 0 {
            return Ok(());
        }
    }
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    request.read_exact(&mut body)?;
    let rule = rule.lock().unwrap().clone();
    let (pause, limit) = match rule(&head) {
        Action::Forward => (Duration::ZERO, u64::MAX),
        Action::Throttle(pause) => (pause, u64::MAX),
        Action::Cut(bytes) => (Duration::ZERO, bytes),
        Action::Status(status) => {
            return write!(client, "HTTP/1.1 {status} No\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
        }
        Action::Fail(status, code) => {
            let xml =
                format!("<Error><Code>{code}</Code><Message>No</Message><Token-0>a secret token</Token-0></Error>");
            return write!(
                client,
                "HTTP/1.1 {status} No\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{xml}",
                xml.len()
            );
        }
    };
    let mut server = TcpStream::connect(server)?;
    if head.starts_with("CONNECT ") {
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
        let mut server = server.try_clone()?;
        thread::spawn(move || io::copy(&mut request, &mut server).and_then(|_| server.shutdown(Shutdown::Both)));
    } else {
        server.write_all(&[head.replacen("\r\n", "\r\nconnection: close\r\n", 1).as_bytes(), &body].concat())?;
    }
    let (mut response, mut piece) = (server.take(limit), vec![0; 64 << 10]);
    loop {
        let bytes = response.read(&mut piece)?;
        if bytes == 0 {
            return client.shutdown(Shutdown::Both);
        }
        client.write_all(&piece[..bytes])?;
        sent_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        thread::sleep(pause);
    }
}
