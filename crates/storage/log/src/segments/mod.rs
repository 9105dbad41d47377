//! One segment: its metadata, file names, indexes, and sequential reads.

pub(crate) mod header_sum;
pub(crate) mod index;
pub(crate) mod name;
pub(crate) mod reader;
pub(crate) mod scan;
pub(crate) mod segment;
