//! The drivers for the HTTP port: records, and RabbitMQ's management API.

use std::any::Any;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value;
use support::LIMIT;

use super::{FrontEnd, Target, Writer};

const RECORDS: &str = "/topics/http/records";
const QUEUES: &str = "/api/queues/%2F";

/// The start of the names of the queues that stand for values.
const PREFIX: &str = "management-";

pub(super) struct Records;

/// Declares a queue for each value.
pub(super) struct Management;

impl FrontEnd for Records {
    fn name(&self) -> &'static str {
        "http"
    }

    fn connect(&self, to: &Target) -> Result<Box<dyn Writer>, String> {
        let to = to.clone();
        Ok(Box::new(move |value: &str, limit| call(&to, &format!("POST {RECORDS}"), value, limit)))
    }

    fn read(&self, at: &Target, from: i64, values: &mut Vec<String>) -> Result<(), String> {
        let lines = call(at, &format!("GET {RECORDS}?from={from}"), "", LIMIT)?;
        let value = |line| serde_json::from_str::<Value>(line).unwrap()["value"].as_str().unwrap().to_owned();
        values.extend(lines.lines().map(value));
        Ok(())
    }

    fn begin_reading(&self, at: &Target) -> Box<dyn Any + Send> {
        begin_reading(at, RECORDS)
    }
}

impl FrontEnd for Management {
    fn name(&self) -> &'static str {
        "management"
    }

    fn has_records(&self) -> bool {
        false
    }

    fn connect(&self, to: &Target) -> Result<Box<dyn Writer>, String> {
        let to = to.clone();
        let declare = move |value: &str, limit| call(&to, &format!("PUT {QUEUES}/{PREFIX}{value}"), "{}", limit);
        Ok(Box::new(declare))
    }

    fn read(&self, at: &Target, _: i64, values: &mut Vec<String>) -> Result<(), String> {
        let queues: Vec<Value> = serde_json::from_str(&call(at, &format!("GET {QUEUES}"), "", LIMIT)?).unwrap();
        values.extend(queues.iter().filter_map(|queue| Some(queue["name"].as_str()?.strip_prefix(PREFIX)?.to_owned())));
        Ok(())
    }

    fn begin_reading(&self, at: &Target) -> Box<dyn Any + Send> {
        begin_reading(at, QUEUES)
    }
}

impl<F: FnMut(&str, Duration) -> Result<String, String> + Send> Writer for F {
    fn write(&mut self, value: &str, limit: Duration) -> Result<(), String> {
        self(value, limit).map(drop)
    }
}

fn begin_reading(at: &Target, path: &str) -> Box<dyn Any + Send> {
    let mut stream = send(at, &format!("GET {path}"), "", LIMIT).unwrap();
    stream.read_exact(&mut [0]).unwrap();
    Box::new(stream)
}

/// Returns the body of a complete response with a status of 2xx. `request` is a method and a path.
pub(super) fn call(to: &Target, request: &str, body: &str, limit: Duration) -> Result<String, String> {
    let response = send(to, request, body, limit).and_then(io::read_to_string).map_err(|error| error.to_string())?;
    match response.split_once("\r\n\r\n") {
        Some((head, body)) if head.starts_with("HTTP/1.0 2") => Ok(body.to_owned()),
        _ => Err(response),
    }
}

fn send(to: &Target, request: &str, body: &str, limit: Duration) -> io::Result<TcpStream> {
    let mut head = format!("{request} HTTP/1.0\r\nHost: {}\r\nContent-Length: {}\r\n", to.http, body.len());
    if let Some((user, password)) = to.login {
        head += &format!("Authorization: Basic {}\r\n", BASE64_STANDARD.encode(format!("{user}:{password}")));
    }
    let mut stream = TcpStream::connect(&to.http)?;
    stream.set_read_timeout(Some(limit))?;
    stream.write_all(format!("{head}\r\n{body}").as_bytes())?;
    Ok(stream)
}
