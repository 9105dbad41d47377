//! Tests brokers that connect over a network in memory, on a simulated clock.
//!
//! | module | subject |
//! |---|---|
//! | `presence` | connections that are made, break, and are made again; processes that die |
//! | `membership` | rejections: other clusters, ids in use, wrong addresses |
//! | `relays` | broken links, a wrong MTU, and connections through other brokers |
//! | `secrecy` | strangers, wrong secrets, tampering |
//! | `calls` | replies, order, urgency, limits, timeouts |
//! | `channels` | further connections between two brokers |
//! | `random_faults` | random faults in all of that, from a seed |
//! | `support` | the network, and a service that does what a call's kind says |

mod calls;
mod channels;
mod membership;
mod presence;
mod random_faults;
mod relays;
mod resting;
mod secrecy;
mod support;
