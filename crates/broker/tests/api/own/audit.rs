//! The audit log: a line for each client that was rejected something, with what it was.

use std::io::Write;
use std::rc::Rc;
use std::sync::{Arc, OnceLock};

use broker::{Env, Running};
use config::{BrokerConfig, Sources};
use disk::SimDisk;
use model::Mutex;
use tokio::net::TcpStream;
use tracing::subscriber::DefaultGuard;
use wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use wire::messages::describe_producers_request::TopicRequest;
use wire::messages::{AlterClientQuotasRequest, DescribeProducersRequest, InitProducerIdRequest};

use crate::own::{start, target};
use crate::support::requests::{list_offsets, str_bytes, topic_name};
use crate::support::{Connection, Transcript, a_moment};

/// The log of this thread.
#[derive(Clone, Default)]
pub(crate) struct Log(Arc<Mutex<Vec<u8>>>);

impl Write for Log {
    fn write(&mut self, line: &[u8]) -> std::io::Result<usize> {
        self.0.lock().extend_from_slice(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl Log {
    /// Records the log of this thread from now on, until the guard is dropped.
    pub(crate) fn record() -> (Log, DefaultGuard) {
        // With one subscriber alone, tracing asks the thread that first reaches a message if it is wanted. That thread may
        // belong to another test.
        static SECOND: OnceLock<tracing::Dispatch> = OnceLock::new();
        SECOND.get_or_init(|| tracing::Dispatch::new(tracing_subscriber::registry()));
        let log = Log::default();
        let writer = log.clone();
        let subscriber = tracing_subscriber::fmt().with_ansi(false).with_max_level(tracing::Level::INFO);
        let subscriber = subscriber.with_writer(move || writer.clone()).finish();
        (log, tracing::subscriber::set_default(subscriber))
    }

    /// Waits for a line of the audit log that contains these words.
    pub(crate) async fn wait_for(&self, words: &str) {
        let is_logged = || {
            let log = String::from_utf8(self.0.lock().clone()).unwrap();
            log.lines().any(|line| line.contains(" audit: ") && line.contains(words))
        };
        let logged = async {
            while !is_logged() {
                a_moment().await;
            }
        };
        tokio::time::timeout(std::time::Duration::from_secs(120), logged).await.expect(words);
    }
}

#[tokio::test(start_paused = true)]
async fn a_producer_that_may_write_to_no_topic_is_rejected_for_all_of_them() {
    let (log, _guard) = Log::record();
    let target = target("audit::producer", &Rc::new(start(&SimDisk::new(0), &[]).await));
    let request = InitProducerIdRequest::default().with_transactional_id(None).with_transaction_timeout_ms(60_000);
    target.connect_as("shop").await.call_unrecorded(5, &request).await;
    log.wait_for(r#"operation="write" resource="topic" name="*""#).await;
}

#[tokio::test(start_paused = true)]
async fn a_client_that_asks_for_offsets_of_a_hidden_topic_is_logged() {
    let (log, _guard) = Log::record();
    let target = target("audit::offsets", &Rc::new(start(&SimDisk::new(0), &[]).await));
    let topic = target.topic("hidden").await;
    let mut shop = target.connect_as("shop").await;
    shop.call_unrecorded(7, &list_offsets(&topic.name, 0, -1)).await;
    log.wait_for(&format!(r#"operation="describe" resource="topic" name="{}""#, topic.name)).await;
    let producers = TopicRequest::default().with_name(topic_name(&topic.name)).with_partition_indexes(vec![0]);
    shop.call_unrecorded(0, &DescribeProducersRequest::default().with_topics(vec![producers])).await;
    log.wait_for(&format!(r#"operation="read" resource="topic" name="{}""#, topic.name)).await;
}

#[tokio::test]
async fn an_address_that_connects_too_often_is_logged() {
    let (log, _guard) = Log::record();
    let set = ["listeners=PLAINTEXT://127.0.0.1:0", "http=off"].map(str::to_owned).to_vec();
    let config = BrokerConfig::load(&Sources { set, ..Sources::default() }).unwrap();
    let env = Env { disk: Arc::new(SimDisk::new(0)), ..Env::real() };
    let running = Running::start(Arc::new(config), env).await.unwrap();
    let address = running.broker.listeners()[0].bound[0];
    let connect = async || TcpStream::connect(address).await.unwrap();

    let ip = EntityData::default().with_entity_type(str_bytes("ip")).with_entity_name(Some(str_bytes("127.0.0.1")));
    let rate = OpData::default().with_key(str_bytes("connection_creation_rate")).with_value(1.0);
    let quota = EntryData::default().with_entity(vec![ip]).with_ops(vec![rate]);
    let mut connection = Connection::new(Box::new(connect().await), Transcript::without("x"));
    connection.call_unrecorded(1, &AlterClientQuotasRequest::default().with_entries(vec![quota])).await;
    let connections = async {
        let mut open = Vec::new();
        loop {
            open.push(connect().await);
            a_moment().await;
        }
    };
    tokio::select! {
        () = log.wait_for("exceeds its connection_creation_rate quota") => {}
        () = connections => {}
    }
}
