//! A small client of SQS's JSON protocol on one connection, for faults, the simulation and benchmarks.

use std::io;

use model::{Clock, Stream, SystemClock};
use security::{SIGV4, SignedRequest};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

/// A connection for the requests about one queue.
pub struct SqsClient {
    stream: BufReader<Box<dyn Stream>>,
    queue: String,
    /// The id and the secret of the access key that signs the requests.
    pub key: Option<(String, String)>,
}

/// A received message.
#[derive(Clone, Debug)]
pub struct Received {
    /// The body.
    pub body: String,
    /// The receipt handle.
    pub handle: String,
    /// The `ApproximateReceiveCount`.
    pub count: u32,
}

impl SqsClient {
    /// Uses an open connection.
    pub fn new(stream: impl Stream, queue: &str) -> Self {
        SqsClient { stream: BufReader::new(Box::new(stream)), queue: queue.to_owned(), key: None }
    }

    /// Connects to `host:port`.
    pub async fn connect(address: &str, queue: &str) -> io::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(SqsClient::new(stream, queue))
    }

    /// Creates the queue.
    pub async fn create(&mut self, attributes: Value) -> io::Result<()> {
        self.call("CreateQueue", json!({ "QueueName": self.queue, "Attributes": attributes })).await.map(drop)
    }

    /// Receives up to `count` messages. Both times are in seconds.
    pub async fn receive(&mut self, count: usize, visibility: u64, wait: u64) -> io::Result<Vec<Received>> {
        let poll = json!({
            "MaxNumberOfMessages": count, "VisibilityTimeout": visibility, "WaitTimeSeconds": wait,
            "AttributeNames": ["ApproximateReceiveCount"],
        });
        let result = self.call("ReceiveMessage", poll).await?;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let messages = result["Messages"].as_array().into_iter().flatten().map(|message| Received {
            body: text(&message["Body"]),
            handle: text(&message["ReceiptHandle"]),
            count: text(&message["Attributes"]["ApproximateReceiveCount"]).parse().unwrap_or(0),
        });
        Ok(messages.collect())
    }

    /// Deletes a message.
    pub async fn delete(&mut self, message: &Received) -> io::Result<()> {
        self.call("DeleteMessage", json!({ "ReceiptHandle": message.handle })).await.map(drop)
    }

    /// Runs an action. An error response has the kind [`io::ErrorKind::Other`].
    pub async fn call(&mut self, action: &str, members: Value) -> io::Result<Value> {
        self.request(action, members).await?;
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if self.stream.read_line(&mut head).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        head.make_ascii_lowercase();
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut body = vec![0; length.unwrap_or(0)];
        self.stream.read_exact(&mut body).await?;
        if !head.starts_with("http/1.1 200") {
            return Err(io::Error::other(String::from_utf8_lossy(&body)));
        }
        Ok(if body.is_empty() { Value::Null } else { serde_json::from_slice(&body)? })
    }

    /// Sends a request, and does not read the response.
    pub async fn request(&mut self, action: &str, mut members: Value) -> io::Result<()> {
        members["QueueUrl"] = format!("http://localhost/000000000000/{}", self.queue).into();
        let body = serde_json::to_string(&members)?;
        let mut headers = format!("host:localhost\nx-amz-target:AmazonSQS.{action}\n");
        if let Some((id, secret)) = &self.key {
            let now = jiff::Timestamp::from_millisecond(SystemClock.now_ms()).unwrap_or_default();
            let [time, scope] =
                &["%Y%m%dT%H%M%SZ", "%Y%m%d/us-east-1/sqs/aws4_request"].map(|it| now.strftime(it).to_string());
            let names = "host;x-amz-target";
            let head = &format!("POST\n/\n\n{headers}\n{names}");
            let signature = SignedRequest { time, scope, head, body: body.as_bytes() }.signature(secret);
            headers += &format!("x-amz-date:{time}\n");
            headers +=
                &format!("authorization:{SIGV4} Credential={id}/{scope},SignedHeaders={names},Signature={signature}\n");
        }
        let head = format!(
            "POST / HTTP/1.1\n{headers}content-type:application/x-amz-json-1.0\ncontent-length:{}\n\n",
            body.len()
        );
        self.stream.write_all((head.replace('\n', "\r\n") + &body).as_bytes()).await
    }
}
