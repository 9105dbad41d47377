//! Three HTTP products for any Kafka cluster: a web console, a schema registry, and an API for records.
//!
//! This crate is only a Kafka client. Each request goes to the cluster through [`client::Client`], as the authenticated
//! user, so the cluster's ACLs, quotas and audit log apply.
//!
//! ```no_run
//! # async fn run() -> std::io::Result<()> {
//! let client = client::Client::new(vec!["localhost:9092".parse().expect("an address")], Default::default());
//! let console = console::Console::new(client, console::Access::default(), None);
//! let socket = tokio::net::TcpListener::bind("localhost:9645").await?;
//! axum::serve(socket, console.router()).await
//! # }
//! ```
//!
//! | module | job |
//! |---|---|
//! | `web` | the web console |
//! | `registry` | the schema registry's API |
//! | `records` | producing and consuming records over HTTP |
//! | `management` | passes RabbitMQ's management API on to the brokers |
//! | `shared` | authentication, limits and errors for all of these; it imports none of them |
//! | `router`, `guard` | the table of all URLs; the middleware that all requests pass through |

mod guard;
mod management;
mod records;
mod registry;
mod router;
mod shared;
mod web;

pub use router::{Console, HostingBroker};
pub use shared::access::{Access, ClusterCa};
pub use shared::site::MetadataVersion;
pub use web::broker_history::{BrokerHistory, BrokerSample, GroupLag, INTERVAL};
