//! Starts and stops a broker.
//!
//! Startup takes the same path for an empty directory and after a clean stop, a kill or a power cut. The broker reads
//! its identity and opens the journal. It then restores each Raft group from its manifest, and replays the journal.
//! Clients are accepted when all groups are ready, except that a broker in a cluster does not wait for the shards.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use access::{Accepted, Bound, Listener, ProtocolPort, QueueProtocol, bind_listener, unbound_listener};
use amqp::Amqp;
use broker_core::Broker;
use config::BrokerConfig;
use kafka::{ClientThreads, Kafka};
use model::{BoxFuture, Mutex, Stream};
use node::{AnswerCall, Env, Incoming, Lock, Node, Port, StartError, Workers, kinds};
use sqs::Sqs;

use crate::management::{AfterReset, Management};

/// A running broker with the lock on its data directory.
pub struct Running {
    /// The broker's services.
    pub broker: Arc<Broker>,
    kafka: Arc<Kafka>,
    amqp: Arc<Amqp>,
    sqs: Arc<Sqs>,
    management: Arc<Management>,
    urls: BTreeMap<QueueProtocol, String>,
    /// The ports that are bound, and whose clients still wait.
    queue_ports: Mutex<Vec<ProtocolPort>>,
    /// No other broker may open the directory while this one runs.
    _lock: Lock,
}

impl Running {
    /// Starts a broker. It serves clients when this returns.
    pub async fn start(config: Arc<BrokerConfig>, env: Env) -> Result<Running, StartError> {
        Running::start_for_kafka(config, env).await.inspect(Running::serve_queue_ports)
    }

    /// Like [`start`](Self::start), but the clients of other protocols wait for [`serve_queue_ports`](Self::serve_queue_ports).
    pub async fn start_for_kafka(config: Arc<BrokerConfig>, env: Env) -> Result<Running, StartError> {
        let backlog = u32::try_from(config.socket_listen_backlog_size()).unwrap_or(1);
        let mut bound = Vec::new();
        for listener in config.listeners() {
            bound.push(bind_listener(listener, backlog, &env).await?);
        }
        let mut queue_ports = Vec::new();
        for protocol in QueueProtocol::ALL {
            queue_ports.extend(ProtocolPort::bind(&config, protocol).await?);
        }
        let listeners = bound.iter().map(|bound| bound.listener.clone()).collect();
        let port = match config.cluster_config() {
            Some(cluster) => Some(Port::bind(cluster).await?),
            None => None,
        };
        let workers = match port {
            None => Workers::together(env.executor.clone(), &config).await,
            Some(_) => Workers::in_cluster(&env, &config).await,
        };
        let mut running = Running::open(config, env, workers, listeners, port).await?;
        let threads = ClientThreads::start(&running.broker).await;
        for Bound { listener, sockets } in bound {
            for socket in sockets {
                running.kafka.listen(listener.clone(), socket, threads.clone());
            }
        }
        running.urls = queue_ports.iter().map(|port| (port.protocol, port.url.clone())).collect();
        running.queue_ports = Mutex::new(queue_ports);
        Ok(running)
    }

    /// Accepts the clients of other protocols than Kafka's from now on.
    pub fn serve_queue_ports(&self) {
        for port in std::mem::take(&mut *self.queue_ports.lock()) {
            if port.protocol.is_amqp() {
                self.amqp.add_url(port.url.clone());
            }
            let serve = self.front_end(port.protocol);
            self.broker.queues.spawn_for_queues(port.accept(self.broker.access.clone(), serve));
        }
    }

    /// Starts a broker that opens no socket. Clients connect only through [`Running::attach`], and other brokers
    /// through `incoming`. The configured addresses are still advertised.
    pub async fn start_detached(
        config: Arc<BrokerConfig>,
        env: Env,
        incoming: Option<Incoming>,
    ) -> Result<Running, StartError> {
        let mut listeners = Vec::new();
        for listener in config.listeners() {
            listeners.push(unbound_listener(listener, &env).await?);
        }
        let cluster = config.cluster_config().zip(incoming);
        let port = cluster.map(|(cluster, incoming)| Port::from_channel(cluster, incoming));
        let workers = match port {
            None => Workers::apart(env.executor.clone()),
            Some(_) => Workers::in_cluster(&env, &config).await,
        };
        Running::open(config, env, workers, listeners, port).await
    }

    /// Opens the data directory, and starts everything but the listeners.
    async fn open(
        config: Arc<BrokerConfig>,
        env: Env,
        workers: Arc<Workers>,
        listeners: Vec<Arc<Listener>>,
        port: Option<Port>,
    ) -> Result<Running, StartError> {
        let advertised =
            listeners.iter().map(|listener| (listener.name.clone(), listener.advertised.clone())).collect();
        stateful_set::wait_for_service(&config, &env).await;
        let other_pods = stateful_set::other_pods(&config, &env);
        let (node, _lock) = Node::open(config, env, workers, advertised, port, other_pods).await?;
        let broker = Broker::new(node.clone(), listeners);
        let amqp = Amqp::new(broker.clone());
        let sqs = Sqs::new(broker.clone());
        let management = Management::new(broker.clone(), amqp.clone(), sqs.clone());
        let kafka = Kafka::new(broker.clone(), management.clone().for_kafka_port());
        node.set_clients(answer_calls(&broker, &kafka, &amqp));
        node.start_shards().await?;
        broker.start_tasks();
        Ok(Running {
            broker,
            kafka,
            amqp,
            sqs,
            management,
            urls: BTreeMap::new(),
            queue_ports: Mutex::default(),
            _lock,
        })
    }

    fn front_end(&self, protocol: QueueProtocol) -> access::Serve {
        let (broker, amqp, sqs) = (self.broker.clone(), self.amqp.clone(), self.sqs.clone());
        Arc::new(move |accepted: Accepted, stream| -> BoxFuture {
            match protocol {
                QueueProtocol::Amqp | QueueProtocol::AmqpPlaintext => Box::pin(amqp.clone().serve(accepted, stream)),
                QueueProtocol::Sqs => Box::pin(sqs.clone().serve(accepted, stream)),
                QueueProtocol::Redis => Box::pin(redis::serve(broker.clone(), accepted, stream)),
            }
        })
    }

    /// Sets the work that completes each reset of an ephemeral broker. Only the first call counts.
    pub fn after_reset(&self, work: AfterReset) {
        self.management.after_reset.get_or_init(|| work);
    }

    /// Returns the URL for the clients of a protocol, or `None` if they are not served.
    pub fn url(&self, protocol: QueueProtocol) -> Option<&str> {
        self.urls.get(&protocol).map(String::as_str)
    }

    /// Serves a client that connects by `stream`, as if it came from `address` to the first listener. Returns at once;
    /// the client is served until it leaves or the broker stops.
    pub fn attach(&self, stream: impl Stream, address: SocketAddr) {
        if let Some(listener) = self.broker.listeners().first() {
            self.attach_to(&listener.name, stream, address);
        }
    }

    /// Serves a client like [`attach`](Self::attach), by the listener with this name. Does nothing if there is none.
    pub fn attach_to(&self, listener: &str, stream: impl Stream, address: SocketAddr) {
        if let Some(listener) = self.broker.listeners().iter().find(|it| it.name == listener) {
            self.kafka.attach(listener, address, Box::new(stream));
        }
    }

    /// Serves the client of another protocol like [`attach`](Self::attach). Does nothing if that protocol is off.
    pub fn attach_by(&self, protocol: QueueProtocol, stream: impl Stream, address: SocketAddr) {
        if let Some(accepted) = self.broker.access.admit_to(protocol, address) {
            model::spawn(self.front_end(protocol)(accepted, Box::new(stream)));
        }
    }

    /// Stops the broker, and releases its data directory.
    pub async fn stop(self) {
        self.broker.stop_services().await;
    }
}

/// Passes the calls of other brokers to a front end or to the services. The references are weak, because these own the
/// node that gets them.
fn answer_calls(broker: &Arc<Broker>, kafka: &Arc<Kafka>, amqp: &Arc<Amqp>) -> AnswerCall {
    let (broker, kafka, amqp) = (Arc::downgrade(broker), Arc::downgrade(kafka), Arc::downgrade(amqp));
    Box::new(move |kind, body| {
        let parts = (broker.upgrade(), kafka.upgrade(), amqp.upgrade());
        Box::pin(async move {
            let (Some(broker), Some(kafka), Some(amqp)) = parts else {
                return Err("this broker has stopped".to_owned());
            };
            match kind {
                kinds::OFFSETS => kafka.serve_offsets(body),
                kinds::AMQP_REPORT => amqp.serve_report(body).await,
                _ => broker.answer_call(kind, body).await,
            }
        })
    })
}
