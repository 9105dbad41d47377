//! A source that forgets every producer after each batch. Kafka before 2.5 does that when a producer's records are old.

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;

use bytes::Bytes;
use model::ErrorCode;
use record::BatchView;
use testkit::process::{Broker, Launch};
use wire::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use wire::messages::{ProduceRequest, ProduceResponse};
use wire::{ApiKey, Incoming};

/// Starts a broker that advertises the address of a proxy, and returns that address too.
pub(crate) fn start(launch: Launch) -> (Broker, String) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let proxy = listener.local_addr().unwrap().to_string();
    let mut broker = launch.clone().start().unwrap();
    let address = broker.address();
    broker.restart_as(&launch.set("advertised.listeners", format!("PLAINTEXT://{proxy}"))).unwrap();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let broker = TcpStream::connect(&address);
            thread::spawn(move || serve(client, broker?));
        }
    });
    (broker, proxy)
}

fn serve(mut client: TcpStream, mut broker: TcpStream) -> io::Result<()> {
    loop {
        let request = read_frame(&mut client)?;
        let response = match rejection(request.slice(4..)) {
            Some(response) => response,
            None => broker.write_all(&request).and_then(|()| read_frame(&mut broker))?,
        };
        client.write_all(&response)?;
    }
}

/// Returns a frame with its length.
fn read_frame(stream: &mut TcpStream) -> io::Result<Bytes> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = length.to_vec();
    frame.resize(4 + u32::from_be_bytes(length) as usize, 0);
    stream.read_exact(&mut frame[4..])?;
    Ok(frame.into())
}

/// Returns the response to a batch that is not the first of its producer's epoch.
fn rejection(request: Bytes) -> Option<Bytes> {
    let Ok(Incoming::Request(header, body)) = wire::parse_request(request) else { return None };
    if header.api != ApiKey::Produce {
        return None;
    }
    let topic = wire::decode::<ProduceRequest>(header.version, body).unwrap().topic_data.pop()?;
    let partition = topic.partition_data.first()?;
    if BatchView::new(partition.records.as_ref()?).ok()?.base_sequence() <= 0 {
        return None;
    }
    let partition = PartitionProduceResponse::default()
        .with_index(partition.index)
        .with_error_code(ErrorCode::UnknownProducerId.code());
    let topic = TopicProduceResponse::default()
        .with_name(topic.name)
        .with_topic_id(topic.topic_id)
        .with_partition_responses(vec![partition]);
    let response = ProduceResponse::default().with_responses(vec![topic]);
    Some(wire::encode_response(header.version, header.correlation_id, response).unwrap().to_bytes())
}
