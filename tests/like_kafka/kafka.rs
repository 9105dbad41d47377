//! Apache Kafka, for comparison.

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;

use tokio::net::TcpStream;

use crate::own::SETTINGS;
use crate::support::{Stream, Target};

/// A running Kafka. Dropping it stops Kafka, unless `KAFKA` names one that runs already.
pub(crate) struct Kafka {
    address: String,
    /// The listener where clients log in.
    with_login: String,
    _process: Option<::support::Kafka>,
}

impl Kafka {
    pub(crate) fn start() -> Self {
        if let Ok(address) = std::env::var("KAFKA") {
            let with_login = std::env::var("KAFKA_WITH_LOGIN").unwrap_or_default();
            return Kafka { address, with_login, _process: None };
        }
        const PROTOCOLS: &str = "listener.security.protocol.map=\
                                 CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT";
        const SCRAM: &str = "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=\
                             org.apache.kafka.common.security.scram.ScramLoginModule required;";
        // The scenarios' records are from 1970, so Kafka's first retention check would delete those of a running one.
        const NO_RETENTION_CHECK: &str = "log.initial.task.delay.ms=3600000";
        let mut with_login = String::new();
        let process = ::support::Kafka::start(|port| {
            let (controller, login) = (port + 1, port + 2);
            with_login = format!("127.0.0.1:{login}");
            let listeners = format!(
                "listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller},\
                 SASL_PLAINTEXT://{with_login}"
            );
            let own = SETTINGS.iter().map(|setting| setting.to_string());
            [listeners, PROTOCOLS.to_owned(), SCRAM.to_owned(), NO_RETENTION_CHECK.to_owned()]
                .into_iter()
                .chain(own)
                .collect()
        });
        Kafka { address: process.address(), with_login, _process: Some(process) }
    }

    pub(crate) async fn target(&self, scenario: &str) -> Target {
        let dial = |address: &String| {
            let address = address.clone();
            move || {
                let address = address.clone();
                let connect = async move { Box::new(TcpStream::connect(address).await.unwrap()) as Box<dyn Stream> };
                Box::pin(connect) as Pin<Box<dyn Future<Output = _>>>
            }
        };
        let (plain, with_login) = (dial(&self.address), dial(&self.with_login));
        Target::new(scenario, std::process::id() % 1_000_000, Rc::new(plain), Rc::new(with_login))
    }
}
