//! A whole broker: its node, its services and its front ends for Kafka and AMQP.
//!
//! This crate only puts them together. The HTTP port is separate, because it is open before the broker has started.

mod running;

pub use broker_core::Broker;
pub use node::{
    Descriptors, Env, FORMAT, Finding, Incoming, Memory, Meta, RestoreEvent, RestoreOptions, Restored, StableClock,
    StartError, bind_sockets, open_bucket, raise_descriptor_limit, repair, restore,
};
pub use running::Running;
