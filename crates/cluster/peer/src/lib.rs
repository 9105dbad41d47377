//! One authenticated main connection between each pair of brokers. It carries calls in both directions, with small urgent
//! calls ahead of bulk, and gossip, such as the leaders of shards. It also tells which brokers are
//! connected, and which processes are dead. If two brokers can't reach each other, others relay their connection.
//!
//! The crate does not know what brokers say to each other: a call is a kind and bytes, and [`Service`] interprets them.
//! Nor does it depend on TCP: a simulation uses another [`Dialer`], and [`TlsDialer`] adds TLS.
//!
//! ```
//! use std::sync::Arc;
//! use bytes::Bytes;
//! use model::{BrokerId, SystemRandom};
//! use peer::{BoxFuture, Identity, Message, Options, PeerState, Peers, Secret, Service, TcpDialer, Urgency};
//! use tokio::net::TcpListener;
//! use uuid::Uuid;
//!
//! /// Replies with its own name and what it was sent.
//! struct Parrot(&'static str);
//!
//! impl Service for Parrot {
//!     fn serve(&self, _from: &Identity, _kind: u8, body: Bytes) -> BoxFuture<Result<Message, String>> {
//!         let head = Bytes::from(self.0);
//!         Box::pin(async move { Ok(Message { head, parts: vec![body] }) })
//!     }
//!     fn gossip(&self) -> Bytes { Bytes::new() }
//!     fn on_gossip(&self, _from: &Identity, _gossip: Bytes) {}
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let secret: Secret = "known to all brokers".parse()?;
//! let mut brokers = Vec::new();
//! for (id, name) in [(1, "anna"), (2, "bert")] {
//!     let socket = TcpListener::bind("127.0.0.1:0").await?;
//!     let address = format!("127.0.0.1:{}", socket.local_addr()?.port()).parse()?;
//!     let me = Identity::new(BrokerId(id), Uuid::from_u128(id as u128), address, None, &SystemRandom);
//!     let dependencies = (Arc::new(TcpDialer), Arc::new(Parrot(name)), Arc::new(SystemRandom));
//!     let peers = Peers::new(me, secret.clone(), Options::default(), dependencies.0, dependencies.1, dependencies.2);
//!     peers.listen(socket);
//!     brokers.push(peers);
//! }
//! let (anna, bert) = (&brokers[0], brokers[1].me());
//! anna.set_addresses([(bert.broker, bert.address.clone())].into());
//! anna.states().wait_for(|states| states.get(&bert.broker).is_some_and(PeerState::is_up)).await?;
//!
//! let message = Message::new(": ", vec![Bytes::from("hello")]);
//! assert_eq!(anna.call(bert.broker, 1, Urgency::Urgent, message).await?, "bert: hello");
//! # Ok(())
//! # }
//! ```
//!
//! | module | job |
//! |---|---|
//! | `peers` | all connections of a broker; start with `peers/table.rs`, which decides which connections exist |
//! | `connection`, `link` | one connection: its task, and the state that callers share with it |
//! | `handshake`, `secret` | proving the cluster's secret, and introductions |
//! | `frame`, `message`, `call` | the protocol after the handshake (`docs/architecture/peer-protocol.md`); calls |
//! | `service` | the trait that answers calls |
//! | `identity`, `state` | a broker's process, and the state of the connection with it |
//! | `stream`, `tls` | TCP, and TLS on top of it |
//! | `options`, `error` | limits; errors |

mod call;
mod connection;
mod error;
mod frame;
#[cfg(test)]
mod golden;
mod handshake;
mod identity;
mod link;
mod message;
mod options;
mod peers;
mod secret;
mod service;
mod state;
mod stream;
mod tls;

pub use call::Call;
pub use connection::{HEARTBEAT_INTERVAL, MAX_SILENCE};
pub use error::CallError;
pub use identity::Identity;
pub use link::CALL_TIMEOUT;
pub use message::{MAX_MESSAGE_BYTES, MAX_URGENT_BYTES, Message, Urgency};
pub use model::{BoxFuture, Dialer, Stream};
pub use options::Options;
pub use peers::Peers;
pub use secret::{MIN_SECRET_BYTES, Secret, SecretError};
pub use service::{MAX_GOSSIP_BYTES, Service};
pub use state::{LinkFault, PeerState};
pub use stream::TcpDialer;
pub use tls::{Credentials, PemFile, ReadCredentials, Renewed, TlsDialer, TlsError};
