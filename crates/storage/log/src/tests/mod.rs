//! Tests of the log through its public methods. Tests of a single module are in the module's file.

mod checks;
mod common;
mod compaction;
mod concurrency;
mod corrupt_files;
mod crashes;
mod golden;
mod holes;
mod many_logs;
mod newest_batches;
mod reading;
mod repair;
mod retention;
mod timestamps;
