//! Connects the protocol to the services of a broker.
//!
//! | module | job |
//! |---|---|
//! | `front_end` | the state of all connections |
//! | `listener` | binds the port, and serves connections |
//! | `backend` | the broker, as one connection sees it |
//! | `management_api`, `reports` | the cluster, as the management API sees it; this broker's part of its data |

pub(crate) mod backend;
pub(crate) mod front_end;
pub(crate) mod listener;
pub(crate) mod management_api;
pub(crate) mod reports;
