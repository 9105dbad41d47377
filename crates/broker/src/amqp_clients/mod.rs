//! Serves AMQP clients with the crate `amqp`.
//!
//! | module | job |
//! |---|---|
//! | `listener` | binds the port, and accepts connections |
//! | `backend` | the broker, as one connection sees it: authentication, ACLs and quotas |
//! | `storage` | chooses the storage of a new queue |
//! | `management_api`, `reports` | the cluster, as the management API sees it; this broker's part of its data |

mod backend;
mod listener;
pub(crate) mod management_api;
mod reports;
mod storage;

pub(crate) use listener::{AmqpPort, serve};
pub(crate) use reports::AmqpConnections;
