//! Helpers for the tests.
//!
//! | module | job |
//! |---|---|
//! | `files` | finding, comparing and damaging files |
//! | `records` | records that must stay in the log |
//! | `mount` | small file systems |
//! | `strace` | system calls that fail or kill the process |
//! | `rejection` | brokers that must refuse to start |

pub(crate) mod files;
pub(crate) mod mount;
pub(crate) mod records;
pub(crate) mod rejection;
pub(crate) mod strace;
