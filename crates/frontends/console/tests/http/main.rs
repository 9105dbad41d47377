//! The addresses for programs, as they see them, with a broker in this process.
#![expect(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

mod crawl;
mod lists;
mod logins;
mod pages;
mod queues;
mod reads;
mod records;
mod registry;
mod support;
