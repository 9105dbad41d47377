//! A source behind a proxy that sees each write first.

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;

use bytes::Bytes;
use model::ErrorCode;
use record::BatchView;
use testkit::process::{Broker, Launch};
use wire::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use wire::messages::{OffsetCommitRequest, ProduceRequest, ProduceResponse};
use wire::{ApiKey, Incoming};

/// Takes the proxy's address and a write. Returns the error for it, or `None` to pass it on.
pub(crate) type OnWrite = fn(&str, BatchView<'_>) -> Option<ErrorCode>;

/// Starts a broker that advertises the address of a proxy, and returns that address too.
pub(crate) fn start(launch: Launch, on_write: OnWrite) -> (Broker, String) {
    start_with(launch, on_write, |_| {})
}

/// Like [`start`]. `on_commit` gets the proxy's address before each commit of offsets.
pub(crate) fn start_with(launch: Launch, on_write: OnWrite, on_commit: fn(&str)) -> (Broker, String) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let proxy = listener.local_addr().unwrap().to_string();
    let mut broker = launch.clone().start().unwrap();
    let address = broker.address();
    broker.restart_as(&launch.set("advertised.listeners", format!("PLAINTEXT://{proxy}"))).unwrap();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let broker = TcpStream::connect(&address);
            thread::spawn(move || serve(client, broker?, on_write, on_commit));
        }
    });
    (broker, proxy)
}

fn serve(mut client: TcpStream, mut broker: TcpStream, on_write: OnWrite, on_commit: fn(&str)) -> io::Result<()> {
    let proxy = client.local_addr()?.to_string();
    loop {
        let request = read_frame(&mut client)?;
        if let Ok(Incoming::Request(header, body)) = wire::parse_request(request.slice(4..))
            && header.api == ApiKey::OffsetCommit
            && !wire::decode::<OffsetCommitRequest>(header.version, body).unwrap().topics.is_empty()
        {
            on_commit(&proxy);
        }
        let response = match rejection(request.slice(4..), |batch| on_write(&proxy, batch)) {
            Some(response) => response,
            None => broker.write_all(&request).and_then(|()| read_frame(&mut broker))?,
        };
        client.write_all(&response)?;
    }
}

/// Returns a frame with its length.
pub(crate) fn read_frame(stream: &mut TcpStream) -> io::Result<Bytes> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = length.to_vec();
    frame.resize(4 + u32::from_be_bytes(length) as usize, 0);
    stream.read_exact(&mut frame[4..])?;
    Ok(frame.into())
}

/// Returns the response to a write for which `check` has an error.
fn rejection(request: Bytes, check: impl Fn(BatchView<'_>) -> Option<ErrorCode>) -> Option<Bytes> {
    let Ok(Incoming::Request(header, body)) = wire::parse_request(request) else { return None };
    if header.api != ApiKey::Produce {
        return None;
    }
    let topic = wire::decode::<ProduceRequest>(header.version, body).unwrap().topic_data.pop()?;
    let partition = topic.partition_data.first()?;
    let error = check(BatchView::new(partition.records.as_ref()?).ok()?)?;
    let partition = PartitionProduceResponse::default().with_index(partition.index).with_error_code(error.code());
    let topic = TopicProduceResponse::default()
        .with_name(topic.name)
        .with_topic_id(topic.topic_id)
        .with_partition_responses(vec![partition]);
    let response = ProduceResponse::default().with_responses(vec![topic]);
    Some(wire::encode_response(header.version, header.correlation_id, response).unwrap().to_bytes())
}
