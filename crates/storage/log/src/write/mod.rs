//! Writing: appends, the write buffer, and checkpoints.

pub(crate) mod append;
pub(crate) mod checkpoint;
pub(crate) mod flush;
pub(crate) mod write_back;
pub(crate) mod write_behind;
pub(crate) mod write_buffer;
