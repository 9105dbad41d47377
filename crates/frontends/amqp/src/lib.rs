//! AMQP 0-9-1 with RabbitMQ's extensions and error codes: the server's side of a connection, and RabbitMQ's management API.
//!
//! The crate stores nothing. It uses queues through [`push_queue::Client`], and the rest of the broker through [`Backend`].
//! Only `connection` and `handshake` do I/O. A channel is a state machine that turns frames and notices into output,
//! and starts a *job* for each method that has to wait.
//!
//! | module | job |
//! |---|---|
//! | `connection`, `handshake` | reads and writes the socket; authentication and negotiation |
//! | `session` | passes frames and notices to channels, and closes the connection |
//! | `channel` | publishing, consuming, acknowledgements and transactions |
//! | `definitions` | the methods for exchanges, queues and bindings |
//! | `server` | the port, and the [`Backend`] of a real broker |
//! | `management` | RabbitMQ's management API |
//! | `record` | converts between AMQP's messages and Kafka's records |
//! | `dead_letter` | routes discarded and delayed messages |
//! | `codec` | frames, methods and properties |
//! | `backend`, `context` | the interface to the broker; the state that a connection shares with its jobs |
//! | `exception`, `limits` | errors; the limits of a connection |

mod backend;
mod channel;
mod codec;
mod connection;
mod context;
mod dead_letter;
mod definitions;
mod exception;
mod handshake;
mod limits;
mod management;
mod record;
mod server;
mod session;

pub use backend::{Backend, ClientInfo, ConsumerInfo, Permission, Traffic};
pub use codec::{Bind, DeclareExchange, DeclareQueue, DefinitionMethod};
pub use connection::serve;
pub use dead_letter::route_dead_letter;
pub use exception::{Code, Exception};
pub use limits::MAX_RECORD_BYTES;
pub use management::{Request as ManagementRequest, Response as ManagementResponse};
pub use record::to_json;
pub use server::front_end::Amqp;
pub use server::listener::AmqpPort;
