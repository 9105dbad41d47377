//! The bytes of an AMQP client, on a whole connection to a broker in this process. If the first byte is odd, a valid
//! handshake, `channel.open` and the declarations of the queues `a` and `b` precede the others.

use std::cell::RefCell;
use std::time::Duration;

use broker::Running;
use disk::SimDisk;
use tokio::io::{AsyncWriteExt, copy, duplex, sink, split};
use tokio::runtime::{Builder, Runtime};
use tokio::time::{sleep, timeout};

use crate::in_process;

const OPENING: &[u8] = b"AMQP\0\0\x09\x01\
    \x01\0\0\0\0\0\x17\0\x0a\0\x0b\0\0\0\0\x05PLAIN\0\0\0\x04\0a\0b\0\xce\
    \x01\0\0\0\0\0\x0c\0\x0a\0\x1f\0\0\0\0\0\0\0\0\xce\
    \x01\0\0\0\0\0\x08\0\x0a\0\x28\x01/\0\0\xce\
    \x01\0\x01\0\0\0\x05\0\x14\0\x0a\0\xce\
    \x01\0\x01\0\0\0\x0d\0\x32\0\x0a\0\0\x01a\0\0\0\0\0\xce\
    \x01\0\x01\0\0\0\x0d\0\x32\0\x0a\0\0\x01b\0\0\0\0\0\xce";

/// The number of inputs that share a broker. A start takes much longer than a connection, but what the inputs leave behind
/// must not grow without a limit.
const INPUTS_PER_BROKER: usize = 500;

/// The simulated time for which the client stays after its input, so that its consumers get their messages.
const CONNECTED_TIME: Duration = Duration::from_millis(50);

struct Broker {
    running: Running,
    runtime: Runtime,
    inputs: usize,
}

thread_local! {
    static BROKER: RefCell<Option<Broker>> = const { RefCell::new(None) };
}

pub(crate) fn run(input: &[u8]) {
    let Some((first, rest)) = input.split_first() else { return };
    let input = [if first % 2 == 1 { OPENING } else { &[] }, rest].concat();
    let Broker { running, runtime, inputs } = BROKER.take().unwrap_or_else(start);
    runtime.block_on(async {
        let (client, server) = duplex(1 << 20);
        running.attach_amqp(server, ([127, 0, 0, 1], 1).into());
        let (mut from_broker, mut to_broker) = split(client);
        let connection = async {
            to_broker.write_all(&input).await?;
            sleep(CONNECTED_TIME).await;
            to_broker.shutdown().await?;
            copy(&mut from_broker, &mut sink()).await
        };
        timeout(Duration::from_secs(600), connection).await.expect("a connection ends after its input").ok();
    });
    if inputs < INPUTS_PER_BROKER {
        BROKER.set(Some(Broker { running, runtime, inputs: inputs + 1 }));
    } else {
        runtime.block_on(running.stop());
    }
}

fn start() -> Broker {
    let mut builder = Builder::new_current_thread();
    // Under libFuzzer, any panic ends the process anyway.
    #[cfg(tokio_unstable)]
    builder.unhandled_panic(tokio::runtime::UnhandledPanic::ShutdownRuntime);
    let runtime = builder.enable_time().start_paused(true).build().expect("a runtime without I/O");
    let running = runtime.block_on(in_process::start(&SimDisk::new(1), &["amqp=localhost"]));
    Broker { running, runtime, inputs: 0 }
}
