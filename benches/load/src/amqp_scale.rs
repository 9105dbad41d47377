//! The cost of AMQP queues that are long, or many.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use testkit::amqp::{AmqpClient, Event};
use testkit::process::{Broker, Usage};
use tokio::net::TcpStream;

use crate::Failure;
use crate::contender::binary_or_own;
use crate::requests::{VALUE_BYTES, value};
use crate::table;

const BACKLOG: u64 = 1_000_000;
const QUEUES: usize = 10_000;

/// The number of messages that are published before their confirms are awaited.
const BURST: u64 = 1000;

/// The time for which an idle broker settles, and then the time for which it is measured.
const IDLE: Duration = Duration::from_secs(20);

/// Arguments of `load amqp-scale`.
#[derive(Args)]
pub(crate) struct AmqpScale {
    /// Executable of Tidelog [default: the one beside this program]
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
}

impl AmqpScale {
    pub(crate) async fn measure(&self) -> Result<(), Failure> {
        table::machine();
        let (mut broker, mut client) = self.start().await?;
        client.declare("backlog", &[]).await?;
        let (before, message) = (usage(&mut broker)?, value(0, VALUE_BYTES));
        for burst in 1..=BACKLOG / BURST {
            for _ in 0..BURST {
                client.publish("", "backlog", 0, &message).await?;
            }
            while !matches!(client.next().await?, Event::Confirm { tag, .. } if tag == burst * BURST) {}
        }
        let (ready, mib) = (client.count("backlog").await?, usage(&mut broker)?.memory_kib / 1024);
        println!("{ready} ready messages: {mib} MiB of memory, {} MiB before", before.memory_kib / 1024);

        let ((mut broker, mut client), begun) = (self.start().await?, Instant::now());
        for queue in 0..QUEUES {
            client.declare(&format!("idle-{queue}"), &[]).await?;
        }
        let declared = begun.elapsed();
        tokio::time::sleep(IDLE).await;
        let before = usage(&mut broker)?;
        tokio::time::sleep(IDLE).await;
        let idle = usage(&mut broker)? - before;
        let (percent, mib) = (100.0 * idle.cpu_seconds / IDLE.as_secs_f64(), idle.memory_kib / 1024);
        println!("{QUEUES} idle queues: {percent:.2} % of a core, {mib} MiB of memory, declared in {declared:.1?}");
        Ok(())
    }

    async fn start(&self) -> Result<(Broker, AmqpClient<TcpStream>), Failure> {
        let binary = binary_or_own(self.binary.as_deref())?;
        let mut broker = Broker::launch().binary(&binary).http(None).set("amqp", "127.0.0.1:0").start()?;
        let stream = TcpStream::connect(broker.amqp_address()?).await?;
        stream.set_nodelay(true)?;
        let mut client = AmqpClient::open(stream).await?;
        client.enable_confirms().await?;
        Ok((broker, client))
    }
}

fn usage(broker: &mut Broker) -> Result<Usage, Failure> {
    Ok(Usage::of(broker.process().id()).ok_or("the broker has ended")?)
}
