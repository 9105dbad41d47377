//! Counts what one request costs the broker: memory allocations, system calls, and sleeps of its threads; its
//! broker-wide locks; and the syncs of a transaction. The budgets stand in `docs/contributing.md`. Counts hardly depend on what else the machine
//! does, so they show a change that a stopwatch would not.
#![allow(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

use std::alloc::System;

use tracking_allocator::Allocator;

#[path = "../../crates/broker/tests/in_process/mod.rs"]
#[allow(dead_code, reason = "other tests use the rest of it")]
mod in_process;
#[path = "../../crates/clients/wire/tests/measured/mod.rs"]
#[allow(dead_code, reason = "other tests use the rest of it")]
mod measured;

mod allocations;
mod budget;
mod calls;
mod locks;
mod requests;
mod transactions;

#[global_allocator]
static ALLOCATOR: Allocator<System> = Allocator::system();
