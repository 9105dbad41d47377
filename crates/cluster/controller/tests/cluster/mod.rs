//! Tests a cluster of three controllers in one process, over a transport that passes messages in memory.

mod faults;
mod members;
mod submit;
mod support;
