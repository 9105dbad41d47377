//! The clients' connections, from the listener to whole requests.
//!
//! | module | job |
//! |---|---|
//! | `listener`, `accept` | the addresses for clients; accepts connections |
//! | `connections`, `accept_rate` | limit connections: their number, and the rate of new ones |
//! | `tls`, `https` | encryption, and the certificates of listeners; the same for the HTTP port |
//! | `closed` | logs why the broker has closed a connection |
//! | `threads` | the threads that serve connections |
//! | `connection`, `request_reader` | one connection: reads requests, and writes the responses |
//! | `client_stream` | writes responses to plain sockets (with `sendfile` for records) and to TLS streams |
//! | `client_peer` | the client of a connection, as handlers know it |
//! | `stats` | the identity and traffic of each open connection |
//! | `redirects` | detects a client that mistakes this broker for another one |
//! | `budget` | the memory that all requests share |

pub(crate) mod accept;
pub(crate) mod accept_rate;
pub(crate) mod budget;
pub(crate) mod client_peer;
mod client_stream;
pub(crate) mod closed;
pub(crate) mod connection;
pub(crate) mod connections;
pub(crate) mod https;
pub(crate) mod listener;
pub(crate) mod redirects;
pub(crate) mod request_reader;
pub(crate) mod stats;
pub(crate) mod threads;
pub(crate) mod tls;
