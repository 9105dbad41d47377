//! Tests of the client with a broker in the same process, and with servers that are not Kafka brokers.
#![expect(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

mod broker_status;
mod controller;
mod failures;
mod groups;
mod members;
mod producing;
mod proxy;
mod queue_viewers;
mod reading;
mod requests;
mod support;
mod topics;
mod transactions;
