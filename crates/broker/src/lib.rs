//! A whole broker: its node, its services and its front ends.
//!
//! This crate only puts them together. The HTTP port is separate, because it is open before the broker has started.
//!
//! | module | job |
//! |---|---|
//! | `running` | starts and stops a broker |
//! | `management` | passes the management requests on the Kafka port to a front end or a service |

mod management;
mod running;

pub use access::QueueProtocol;
pub use broker_core::Broker;
pub use management::AfterReset;
pub use node::{
    Descriptors, Env, FORMAT, Finding, Incoming, LOCK_FILE, Memory, Meta, RestoreEvent, RestoreOptions, Restored,
    StableClock, StartError, bind_sockets, open_bucket, raise_descriptor_limit, repair, restore,
};
pub use running::Running;
