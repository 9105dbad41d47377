//! The broker: listeners, connections, one handler for each API, and the background work.
//!
//! This crate serves client requests on top of a `node`, which holds the replicas and the connections to other brokers.
//! Requests are decoded by `wire`.
//!
//! | module | job |
//! |---|---|
//! | `start`, `broker` | start and stop; the state that all handlers share |
//! | `clients` | listeners, connections, and the threads that serve them |
//! | `login` | authenticates clients |
//! | `access` | authorizes requests, and logs denials |
//! | `quotas` | limit what each client uses |
//! | `request` | dispatches a request to its handler |
//! | `api` | one file for each API key |
//! | `produce` | checks and prepares batches before they are proposed |
//! | `fetch` | reads records, waits for new ones, and keeps fetch sessions |
//! | `groups`, `transactions` | the tasks of their coordinators |
//! | `shares` | share groups at the leaders of their partitions |
//! | `queues` | share groups for clients that do not support them |
//! | `mirrors` | connects mirrors to the broker |
//! | `messaging`, `amqp_clients` | runs the queues of AMQP; serves their clients |
//! | `cluster` | requests to other brokers, and records that the broker itself writes |
//! | `download` | fetches documents over HTTP |
//! | `settings` | settings that change while the broker runs |
//! | `metrics`, `telemetry` | the broker's metrics, and the metrics that clients push |
//! | `log_limit` | limits the log lines that clients can cause |
//! | `object_counts` | the numbers of objects in memory, to find leaks |
//! | `problems` | the broker's problems, each with its fix |
//! | `background` | reconciling, checkpoints, retention, compaction, free disk space |

mod access;
mod amqp_clients;
mod api;
mod background;
mod broker;
mod clients;
mod cluster;
mod download;
mod fetch;
mod groups;
mod log_limit;
mod login;
mod messaging;
pub mod metrics;
mod mirrors;
mod object_counts;
mod problems;
mod produce;
mod queues;
mod quotas;
mod request;
mod settings;
mod shares;
mod start;
mod telemetry;
mod transactions;

pub use broker::Broker;
pub use clients::https::Https;
pub use clients::listener::Listener;
pub use node::{
    Descriptors, Env, FORMAT, Finding, Incoming, Memory, Meta, RestoreEvent, RestoreOptions, Restored, StableClock,
    StartError, bind_sockets, open_bucket, raise_descriptor_limit, repair, restore,
};
pub use problems::{Effect, Problem};
pub use settings::{Loggers, ROOT as ROOT_LOGGER};
pub use start::Running;
pub use telemetry::PushedMetrics;
