//! A simulation of up to nine brokers with their clients, disks, network and clocks, in one thread and from one seed.
//!
//! The seed decides the brokers' settings, the topics, the clients and the faults. Clients work while these faults
//! occur:
//!
//! * power cuts that lose and tear unsynced writes, kills, stops and pauses;
//! * a full disk, failed fsyncs and writes, unreadable files, flipped bits;
//! * a disk that stays slow, stalled, full, read-only or corrupt;
//! * broken connections, and wrong clocks;
//! * in a cluster also network partitions (of one broker, of two, in one direction), slow links, wiped disks, and the
//!   end of all brokers at once. Meanwhile partitions move and brokers are drained;
//! * with a bucket also its outages, late and duplicated writes, deleted objects, the restore of one broker among
//!   running ones, and takeovers by a standby.
//!
//! Then everything must work again, and all acknowledged records must be on each of their replicas. The same seed gives
//! the same run, to the byte. A change in the number or the order of random draws gives each seed another run.
//!
//! The simulation does not test speed, and cannot find errors that need two threads at once.
//!
//! ```
//! let report = testkit::sim::run(1);
//! assert_eq!(report.findings, []);
//! assert_eq!(report.digest, testkit::sim::run(1).digest);
//! ```
//!
//! | module | job |
//! |---|---|
//! | `run`, `scenario`, `report` | a run from start to end, the choices for it, and its result |
//! | `world`, `env`, `rng`, `trace` | shared by all parts: time, threads, random numbers, the fingerprint |
//! | `fleet`, `node`, `network` | the brokers and their connections |
//! | `client`, `topics` | producers, readers, group members, administrators |
//! | `amqp` | AMQP publishers and consumers, with their checks |
//! | `sqs` | the same for SQS |
//! | `mirror` | a second cluster that mirrors the first, with its checks |
//! | `admin_tasks` | topics created and deleted, records deleted, partitions moved, brokers drained |
//! | `backups` | the failures of an object store; the restore of all brokers at the end |
//! | `fault`, `nemesis` | the kinds of faults, and who causes them |
//! | `heal`, `handled`, `replicas` | the checks after the faults |
//! | `status` | checks the cluster's status against the faults |
//! | `promises` | checks in addition to the [history](crate::history) |
//! | `large_cluster` | hundreds of brokers without clients, and their traffic |
//! | `tampering` | deliberate errors, for tests of the checks |

#[cfg(not(tokio_unstable))]
compile_error!("a run cannot repeat itself unless tokio is seeded: build with the flags of .cargo/config.toml");

mod admin_tasks;
mod amqp;
mod backups;
mod client;
mod env;
mod fault;
mod fleet;
mod handled;
mod heal;
mod large_cluster;
mod log;
mod mirror;
mod nemesis;
mod network;
mod node;
mod promises;
mod replicas;
mod report;
mod rng;
mod run;
mod scenario;
mod sqs;
mod status;
mod tampering;
#[cfg(test)]
mod tests;
mod topics;
mod trace;
mod world;

pub use large_cluster::{Metadata, Step, run_large_cluster};
pub use log::print_log;
pub use promises::{Finding, Rule};
pub use report::{Report, Summary};
pub use run::{
    run, run_cluster, run_with_all_clients, run_with_amqp, run_with_bad_disk, run_with_bucket, run_with_mirror,
    run_with_sqs,
};
