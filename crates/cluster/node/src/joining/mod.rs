//! Connects a new or restarted broker to its cluster.
//!
//! | module | job |
//! |---|---|
//! | `enter` | the first part of a start: identity, port, cluster |
//! | `founding` | finds the cluster, or bootstraps it |
//! | `register`, `broker_addresses` | registers the broker with the controller; the addresses of all brokers |
//! | `port`, `certificates` | the cluster port, and its certificates |

pub(crate) mod broker_addresses;
pub(crate) mod certificates;
pub(crate) mod enter;
pub(crate) mod founding;
pub(crate) mod port;
pub(crate) mod register;
