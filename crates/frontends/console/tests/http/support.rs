//! A broker with two consoles, as if two brokers of a cluster had one each.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{Request, Response};
use broker::{Env, Running};
use client::{Client, NewTopic, Options, Topic};
use config::{BrokerConfig, Flags, Sources};
use console::{Access, BrokerHistory, Console, HostingBroker};
use serde_json::Value;
use tempfile::TempDir;
use tower::ServiceExt;

/// The timeout of each step, with room for a busy machine.
pub(crate) const LIMIT: Duration = Duration::from_secs(60);

pub(crate) struct Site {
    pub(crate) consoles: [Router; 2],
    /// A Kafka client that needs no login.
    pub(crate) client: Client,
    pub(crate) history: BrokerHistory,
    _running: Running,
    _directory: TempDir,
}

impl Site {
    pub(crate) async fn start() -> Self {
        Site::start_with("PLAINTEXT", Access::default()).await
    }

    /// Starts a broker whose consoles use a listener with this security protocol.
    pub(crate) async fn start_with(protocol: &str, access: Access) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let flags =
            Flags { data_dir: Some(directory.path().join("data").to_str().unwrap().to_owned()), ..Flags::default() };
        let mut set = vec![
            "listeners=OPEN://127.0.0.1:0,CONSOLE://127.0.0.1:0".to_owned(),
            format!("listener.security.protocol.map=OPEN:PLAINTEXT,CONSOLE:{protocol}"),
            "sasl.enabled.mechanisms=SCRAM-SHA-512".to_owned(),
        ];
        if protocol.starts_with("SASL") {
            set.push("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer".to_owned());
            set.push("allow.everyone.if.no.acl.found=true".to_owned());
        }
        let config = Arc::new(BrokerConfig::load(&Sources { flags, set, ..Sources::default() }).unwrap());
        let running = Running::start(config, Env::real()).await.unwrap();
        let client = |listener: usize| {
            let address = running.broker.listeners()[listener].bound[0].to_string().parse().unwrap();
            Client::new(vec![address], Options { timeout: LIMIT, ..Options::default() })
        };
        let history = BrokerHistory::default();
        let console = || {
            let broker = running.broker.clone();
            let metadata_version = Box::new(move || broker.image().version());
            let host = HostingBroker {
                prepare_login: None,
                history: history.clone(),
                metadata_version,
                body_bytes: 128 << 20,
            };
            Console::new(client(1), access.clone(), Some(host)).router()
        };
        Site { consoles: [console(), console()], client: client(0), history, _running: running, _directory: directory }
    }

    /// Sends a request to one of the consoles. `head` is the method, the address, and headers as `name: value`, in lines.
    pub(crate) async fn send(&self, console: usize, head: &str, body: impl Into<Body>) -> Response<Body> {
        let mut lines = head.lines().map(str::trim);
        let (method, address) = lines.next().unwrap().split_once(' ').unwrap();
        let mut request = Request::builder().method(method).uri(address);
        if !head.contains("\nhost: ") {
            request = request.header("host", "localhost:9644");
        }
        for (name, value) in lines.map(|line| line.split_once(": ").unwrap()) {
            request = request.header(name, value);
        }
        self.consoles[console].clone().oneshot(request.body(body.into()).unwrap()).await.unwrap()
    }

    /// Sends a request, and returns the status and the response.
    pub(crate) async fn request_at(&self, console: usize, head: &str, body: &str) -> (u16, String) {
        let response = self.send(console, head, body.to_owned()).await;
        let status = response.status().as_u16();
        let answer = tokio::time::timeout(LIMIT, to_bytes(response.into_body(), usize::MAX)).await.unwrap().unwrap();
        (status, String::from_utf8(answer.to_vec()).unwrap())
    }

    pub(crate) async fn request(&self, head: &str, body: &str) -> (u16, String) {
        self.request_at(0, head, body).await
    }

    /// Returns a page as JSON.
    pub(crate) async fn json(&self, url: &str) -> Value {
        let (status, body) = self.request(&format!("GET {url}\naccept: application/json"), "").await;
        assert_eq!(status, 200, "{url}: {body}");
        serde_json::from_str(&body).unwrap()
    }

    /// Submits a form as a script does.
    pub(crate) async fn submit(&self, url: &str, fields: &[(&str, &str)]) -> (u16, String) {
        self.request(&format!("POST {url}\naccept: application/json"), &serde_urlencoded::to_string(fields).unwrap())
            .await
    }

    /// Submits a form that must succeed.
    pub(crate) async fn change(&self, url: &str, fields: &[(&str, &str)]) {
        let (status, body) = self.submit(url, fields).await;
        assert_eq!(status, 200, "{url}: {body}");
    }

    pub(crate) async fn create_topic(&self, name: &str, partitions: i32) -> Topic {
        let new = NewTopic { name: name.to_owned(), partitions: Some(partitions), ..NewTopic::default() };
        self.client.create_topic(&new).await.unwrap();
        self.client.topic(name).await.unwrap()
    }

    pub(crate) async fn add_schema(&self, subject: &str, format: &str, schema: &str) {
        let body = serde_json::json!({ "schemaType": format, "schema": schema }).to_string();
        let (status, body) = self.request(&format!("POST /subjects/{subject}/versions"), &body).await;
        assert_eq!(status, 200, "{body}");
    }
}
