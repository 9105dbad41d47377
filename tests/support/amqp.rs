//! A plain AMQP client for tests of failures.

use testkit::amqp::{AmqpClient, Event};
use testkit::process::Broker;
use tokio::net::TcpStream;

/// A connection with one channel.
pub type Client = AmqpClient<TcpStream>;

/// Connects to a broker, and enables confirms.
pub async fn connect(broker: &mut Broker) -> Client {
    let address = broker.amqp_address().expect("the broker serves AMQP");
    let stream = TcpStream::connect(address).await.expect("the port is open");
    stream.set_nodelay(true).expect("the socket is open");
    let mut client = AmqpClient::open(stream).await.expect("the handshake succeeds");
    client.enable_confirms().await.expect("the channel is open");
    client
}

/// Publishes a message. Returns true if the next event is its confirm.
pub async fn publish_confirmed(client: &mut Client, exchange: &str, key: &str, body: &[u8]) -> bool {
    client.publish(exchange, key, 0, body).await.expect("the connection is open");
    matches!(client.next().await.expect("the connection is open"), Event::Confirm { is_stored: true, .. })
}
