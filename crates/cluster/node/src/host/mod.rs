//! The broker's access to the host machine. Simulations replace it.
//!
//! | module | job |
//! |---|---|
//! | `env` | the interfaces to clock, disk, network and threads |
//! | `stable_clock` | a wall clock that ignores short jumps |
//! | `authorities` | finds the certificates of public CAs |
//! | `bucket` | opens the bucket for old segments |
//! | `workers` | the threads of the Raft groups and of the journal |
//! | `descriptors` | divides the open files between segments and clients |
//! | `cgroup`, `memory` | find the memory limit, and divide it between buffers, caches and threads |
//! | `slow_disk` | detects a disk that is slow or does not respond |
//! | `process` | the memory and the CPU time of this process |
//! | `striped`, `log_limit` | counters for many threads; a limit on the log lines that clients cause |
//! | `sockets` | binds the sockets of a host name |

pub(crate) mod authorities;
pub(crate) mod bucket;
pub(crate) mod cgroup;
pub(crate) mod cores;
pub(crate) mod descriptors;
pub(crate) mod env;
pub(crate) mod log_limit;
pub(crate) mod memory;
pub(crate) mod process;
pub(crate) mod read_mostly;
pub(crate) mod slow_disk;
pub(crate) mod sockets;
pub(crate) mod stable_clock;
pub(crate) mod striped;
pub(crate) mod workers;
