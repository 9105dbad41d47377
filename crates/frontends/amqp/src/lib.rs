//! AMQP 0-9-1 with RabbitMQ's extensions and error codes: the server's side of a connection, and RabbitMQ's management API.
//!
//! The crate stores nothing, and checks no ACL of a queue or an exchange. It does everything through a
//! [`queues::QueueClient`]. A channel is a state machine that turns frames and notices into output, and starts a *job* for
//! each method that has to wait.
//!
//! | module | job |
//! |---|---|
//! | `front_end`, `listener` | the state of all connections; serves connections |
//! | `connection`, `handshake` | reads and writes the socket; authentication and negotiation |
//! | `session` | passes frames and notices to channels, and closes the connection |
//! | `channel` | publishing, consuming, acknowledgements and transactions |
//! | `definitions` | the methods for exchanges, queues and bindings |
//! | `management`, `reports` | RabbitMQ's management API; the data that it collects from all brokers |
//! | `codec` | frames and methods |
//! | `context` | the state that a connection shares with its jobs |
//! | `exception`, `limits` | errors; the limits of a connection |

mod channel;
mod codec;
mod connection;
mod context;
mod definitions;
mod exception;
mod front_end;
mod handshake;
mod limits;
mod listener;
mod management;
mod reports;
mod session;

pub use front_end::Amqp;
pub use management::{Request as ManagementRequest, Response as ManagementResponse};
