//! Kafka's protocol: one handler for each API, on top of a broker's services.
//!
//! A handler decodes its request with `wire`, calls a service, and encodes the result. It stores nothing.
//!
//! | module | job |
//! |---|---|
//! | `front_end` | the state that all connections share |
//! | `connection` | reads requests and writes responses; the login; the threads that serve connections |
//! | `request` | dispatches a request to its handler; helpers that many handlers share |
//! | `guards` | checks the ACLs that each API needs |
//! | `api` | one file for each API key |
//! | `produce`, `fetch_sessions` | the parts of Produce and Fetch that outlive a request |

mod api;
mod connection;
mod fetch_sessions;
mod front_end;
mod guards;
mod produce;
mod request;

pub use connection::threads::ClientThreads;
pub use front_end::{Kafka, Management};
