//! Tests a Raft group through its public interface, on a simulated disk and a simulated clock.
#![allow(clippy::unwrap_used, reason = "a helper that fails fails its test")]

mod appends;
mod catch_up;
mod cluster;
mod crash;
mod elections;
mod fault;
mod flow_control;
mod heartbeats;
mod lost_majority;
mod members;
mod replication;
mod restart;
mod single_voter;
mod slow_apply;
mod support;
