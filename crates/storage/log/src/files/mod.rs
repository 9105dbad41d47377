//! The open files that all logs of a broker share.

pub(crate) mod cache;
pub(crate) mod open_files;
pub(crate) mod open_segment;
pub(crate) mod read_ahead;
pub(crate) mod trusted;
