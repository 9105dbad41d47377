//! Tests of the command line with a broker. Both are the real binary. Scripts read the output, so the expected texts
//! change only on purpose.
#![expect(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

mod bench;
mod certificates;
mod cluster;
mod config;
mod consume;
mod encodings;
mod errors;
mod greeting;
mod group;
mod losses;
mod member;
mod positions;
mod problems;
mod produce;
mod queue;
mod queue_messages;
mod queue_safety;
mod schema;
mod security;
mod shell;
mod support;
mod terminal;
mod token_keys;
mod topic;
mod warnings;
