//! Reading: by offset, by timestamp, and with the help of the page cache.

pub(crate) mod fetch;
pub(crate) mod look_up;
pub(crate) mod page_cache;
pub(crate) mod range;
pub(crate) mod timestamps;
pub(crate) mod verify;
pub(crate) mod warm_offsets;
