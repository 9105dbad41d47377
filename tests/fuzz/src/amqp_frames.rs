//! The bytes of an AMQP client, on a whole connection. The broker has the queues `a` and `b` in memory. If the first
//! byte is odd, a valid handshake and `channel.open` precede the others.

use std::io::Cursor;
use std::sync::{Arc, Weak};
use std::time::Duration;

use amqp::{Backend, ClientInfo, ConsumerInfo, Exception, Permission, Traffic};
use amqp_routing::{Change, Definition, Name, QueueDefinition, Storage, Topology};
use futures::FutureExt;
use futures::future::{BoxFuture, pending, ready};
use model::{BrokerId, Mutex};
use push_queue::{Client, Command, ConsumerId, Envelope, Options, Queue, QueueError, QueueId, Transport};
use tokio::sync::mpsc;

const OPENING: &[u8] = b"AMQP\0\0\x09\x01\
    \x01\0\0\0\0\0\x17\0\x0a\0\x0b\0\0\0\0\x05PLAIN\0\0\0\x04\0a\0b\0\xce\
    \x01\0\0\0\0\0\x0c\0\x0a\0\x1f\0\0\0\0\0\0\0\0\xce\
    \x01\0\0\0\0\0\x08\0\x0a\0\x28\x01/\0\0\xce\
    \x01\0\x01\0\0\0\x05\0\x14\0\x0a\0\xce";

const ID: BrokerId = BrokerId(1);

pub(crate) fn run(input: &[u8]) {
    let Some((first, rest)) = input.split_first() else { return };
    let input = Cursor::new([if first % 2 == 1 { OPENING } else { &[] }, rest].concat());
    let (commands, received) = mpsc::unbounded_channel();
    let broker = Arc::new(Broker { client: Client::new(Box::new(Mailbox(commands)), 0), topology: Mutex::default() });
    for (id, name) in (0..).zip(["a", "b"]) {
        Arc::make_mut(&mut broker.topology.lock()).insert(Definition::Queue(Arc::new(queue(id, name))));
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    runtime.expect("a runtime without I/O").block_on(async {
        tokio::spawn(run_queues(Arc::downgrade(&broker), received));
        let connection = amqp::serve(Box::new(tokio::io::join(input, tokio::io::sink())), broker.clone());
        tokio::time::timeout(Duration::from_secs(600), connection).await.expect("a connection ends after its input");
    });
}

fn queue(id: u64, name: &str) -> QueueDefinition {
    let plain = QueueDefinition::plain(
        Name { vhost: "/".into(), name: name.into() },
        Storage::Memory { broker: ID, process: 0 },
    );
    QueueDefinition { id: QueueId(id), is_durable: false, ..plain }
}

async fn run_queues(broker: Weak<Broker>, mut commands: mpsc::UnboundedReceiver<(QueueId, u64, Command)>) {
    let new = || Queue::in_memory(Options::default(), 0);
    let mut queues = [new(), new()];
    while let (Some((id, session, command)), Some(broker)) = (commands.recv().await, broker.upgrade()) {
        let queue = &mut queues[id.0 as usize];
        queue.handle(ID, session, command, 0);
        while let Some(batch) = queue.take_batch(usize::MAX) {
            queue.appended(batch, Ok(queue.log_end()), 0);
        }
        queue.step(0);
        if queue.must_be_deleted() {
            queue.close(true);
        }
        queue.take_events().for_each(|(_, session, event)| broker.client.receive(ID, id, session, event));
        if queue.must_be_deleted() {
            *queue = new();
        }
    }
}

struct Mailbox(mpsc::UnboundedSender<(QueueId, u64, Command)>);

impl Transport for Mailbox {
    fn owner_of(&self, _: QueueId) -> Result<BrokerId, QueueError> {
        Ok(ID)
    }

    fn send(&self, _: BrokerId, envelope: Envelope) -> bool {
        let Envelope::Command(queue, session, command) = envelope else { return true };
        self.0.send((queue, session, command)).is_ok()
    }

    fn check_change(&self) -> Result<(), QueueError> {
        Ok(())
    }

    fn confirm_change(&self) -> BoxFuture<'static, Result<(), QueueError>> {
        ready(Ok(())).boxed()
    }

    fn steady_ms(&self) -> i64 {
        0
    }
}

/// A broker that allows everything, but creates no queue.
struct Broker {
    client: Client,
    topology: Mutex<Arc<Topology>>,
}

impl Backend for Broker {
    fn queues(&self) -> &Client {
        &self.client
    }

    fn topology(&self) -> Arc<Topology> {
        self.topology.lock().clone()
    }

    fn kafka_queue(&self, _: &Name) -> Option<(QueueId, String)> {
        None
    }

    fn broker_id(&self) -> BrokerId {
        ID
    }

    fn connection_number(&self) -> u64 {
        0
    }

    fn now_ms(&self) -> i64 {
        0
    }

    fn random_number(&self) -> u64 {
        self.client.unique_number()
    }

    fn certificate_user(&self) -> Option<String> {
        None
    }

    fn authenticate<'a>(&'a self, _: &'a str, _: Option<&'a str>) -> BoxFuture<'a, bool> {
        ready(true).boxed()
    }

    fn open(&self, _: ClientInfo) -> BoxFuture<'_, Result<(), Exception>> {
        ready(Ok(())).boxed()
    }

    fn note_consumer(&self, _: ConsumerId, _: Option<ConsumerInfo>) {}

    fn allows(&self, _: Permission, _: &Name) -> bool {
        true
    }

    fn may_read_topic(&self, _: &str) -> bool {
        true
    }

    fn may_use_any_topic(&self) -> bool {
        true
    }

    fn check_lease(&self) -> Result<(), Exception> {
        Ok(())
    }

    fn create_queue(&self, _: QueueDefinition, _: bool) -> BoxFuture<'_, Result<(), Exception>> {
        ready(Ok(())).boxed()
    }

    fn change(&self, change: Change) -> BoxFuture<'_, Result<(), Exception>> {
        ready(Arc::make_mut(&mut self.topology.lock()).apply(change).map(drop).map_err(Exception::from)).boxed()
    }

    fn log_change(&self, _: &dyn Fn() -> String) {}

    fn spread(&self) -> BoxFuture<'_, ()> {
        ready(()).boxed()
    }

    fn charge(&self, _: Traffic, _: usize) -> Duration {
        Duration::ZERO
    }

    fn delete_exclusive_queues(&self) -> BoxFuture<'_, ()> {
        ready(()).boxed()
    }

    fn closing(&self) -> BoxFuture<'_, Exception> {
        pending().boxed()
    }
}
