//! A small Redis client, which keeps the types of replies.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use crate::LIMIT;

/// A reply in RESP2 or RESP3.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reply {
    /// A status, an error, an integer or a null, with its first character.
    Line(String),
    /// A bulk string. It is escaped if it is not UTF-8.
    Bulk(String),
    /// An array, or the keys and values of a map.
    Array(Vec<Reply>),
}

impl Reply {
    /// Returns the texts of all lines and bulk strings in it.
    pub fn texts(self) -> Vec<String> {
        match self {
            Reply::Line(text) | Reply::Bulk(text) => vec![text],
            Reply::Array(items) => items.into_iter().flat_map(Reply::texts).collect(),
        }
    }
}

/// A connection.
pub struct Client(BufReader<TcpStream>);

impl Client {
    /// Connects, without a handshake.
    pub fn connect(address: &str) -> io::Result<Self> {
        let client = Client(BufReader::new(TcpStream::connect(address)?));
        client.0.get_ref().set_nodelay(true)?;
        client.0.get_ref().set_write_timeout(Some(LIMIT))?;
        client.set_timeout(LIMIT).map(|()| client)
    }

    /// Limits each wait for a reply.
    pub fn set_timeout(&self, limit: Duration) -> io::Result<()> {
        self.0.get_ref().set_read_timeout(Some(limit))
    }

    /// Sends any bytes.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.get_mut().write_all(bytes)
    }

    /// Closes the connection for writing.
    pub fn end_requests(&self) -> io::Result<()> {
        self.0.get_ref().shutdown(Shutdown::Write)
    }

    /// Sends a command, and returns its reply. An error reply is an error.
    pub fn call(&mut self, words: &[&str]) -> io::Result<Reply> {
        self.write(&encode(words))?;
        match self.reply()? {
            Reply::Line(error) if error.starts_with('-') => Err(io::Error::other(error)),
            reply => Ok(reply),
        }
    }

    /// Sends an inline command, and returns the texts of its reply with spaces between them.
    #[track_caller]
    pub fn ask(&mut self, line: &str) -> String {
        self.write(format!("{line}\r\n").as_bytes()).expect("the connection is open");
        self.text()
    }

    /// Returns the texts of the next reply, with spaces between them.
    #[track_caller]
    pub fn text(&mut self) -> String {
        self.reply().expect("a reply").texts().join(" ")
    }

    /// Returns the next reply.
    pub fn reply(&mut self) -> io::Result<Reply> {
        let mut line = String::new();
        self.0.read_line(&mut line)?;
        let line = line.strip_suffix("\r\n").ok_or(io::ErrorKind::UnexpectedEof)?;
        let (kind, rest) = line.split_at(1);
        Ok(match (kind, rest.parse::<usize>()) {
            ("$", Ok(length)) => {
                let mut bytes = vec![0; length + 2];
                self.0.read_exact(&mut bytes)?;
                bytes.truncate(length);
                Reply::Bulk(
                    String::from_utf8(bytes).unwrap_or_else(|other| other.as_bytes().escape_ascii().to_string()),
                )
            }
            ("*", Ok(count)) => Reply::Array((0..count).map(|_| self.reply()).collect::<io::Result<_>>()?),
            ("%", Ok(count)) => Reply::Array((0..2 * count).map(|_| self.reply()).collect::<io::Result<_>>()?),
            _ => Reply::Line(line.to_owned()),
        })
    }
}

/// Returns a request.
pub fn encode(words: &[impl AsRef<[u8]>]) -> Vec<u8> {
    let mut request = format!("*{}\r\n", words.len()).into_bytes();
    for word in words.iter().map(AsRef::as_ref) {
        request.extend_from_slice(&[format!("${}\r\n", word.len()).as_bytes(), word, b"\r\n"].concat());
    }
    request
}
