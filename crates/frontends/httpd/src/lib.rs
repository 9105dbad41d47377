//! The broker's HTTP port: metrics for Prometheus, health checks, and the console.
//!
//! The metrics and health endpoints only read the broker's state, as a [`metrics::Snapshot`]. The console is a
//! router that the caller passes in, and it talks to the broker as an ordinary Kafka client.
//!
//! ```no_run
//! # async fn run(config: std::sync::Arc<config::BrokerConfig>) -> Result<(), broker::StartError> {
//! let port = httpd::HttpPort::open(&config, &broker::Env::real()).await?; // answers from now on
//! let running = broker::Running::start(config, broker::Env::real()).await?;
//! if let Some(port) = &port {
//!     port.show(&running.broker, None);
//!     println!("see http://{}", port.address());
//! }
//! # Ok(())
//! # }
//! ```
//!
//! | module | job |
//! |---|---|
//! | `server` | binds the port, and accepts connections |
//! | `connections` | limits the number of connections and requests |
//! | `serve` | serves the requests of one connection |
//! | `routes` | the response for each path |
//! | `scrape` | caches a snapshot, so that all requests within a second share it |
//! | `page` | the metrics response body, streamed in chunks as the client reads |
//! | `format`, `text`, `protobuf` | the formats of Prometheus and OpenMetrics |
//! | `samples` | the values of a metric, with their labels |
//! | `series` | the tables of all metrics |

mod connections;
mod format;
mod page;
mod protobuf;
mod routes;
mod samples;
mod scrape;
mod series;
mod serve;
mod server;
mod text;

pub use series::reference_page;
pub use server::HttpPort;
