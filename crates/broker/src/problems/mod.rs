//! The problems of this broker and of its cluster, each with its fix.
//!
//! All health reports come from here: `/health/ready`, and `tidelog cluster status` through DescribeQuorum. So they
//! can't contradict each other.
//!
//! | module | job |
//! |---|---|
//! | `own` | the problems of this broker |
//! | `bucket` | the problems with tiered storage and the backup |
//! | `catch_up` | reports a restarted broker as not ready until its replicas have caught up |
//! | `cluster` | the problems of all brokers, and differences between them |
//! | `links` | the faults of the network between brokers |
//! | `failed_reads` | remembers the partitions that can't be read here |
//! | `hung_disk` | a disk that does not respond |
//! | `open_access` | users and ACLs that are no longer enforced |
//! | `crashes` | the background tasks that have panicked |

mod bucket;
mod catch_up;
mod cluster;
mod crashes;
mod failed_reads;
mod hung_disk;
mod links;
mod open_access;
mod own;

use serde::{Deserialize, Serialize};

pub(crate) use catch_up::CatchUp;
pub(crate) use cluster::{Describe, Description};
pub(crate) use crashes::Crashes;
pub(crate) use failed_reads::FailedReads;
pub(crate) use open_access::ignored_access_control;

/// A problem and its fix.
///
/// Brokers send this type to each other. So the fields must keep their names and types, and a new field needs a
/// default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// The problem, as a sentence without a full stop.
    pub what: String,
    /// The steps that solve it.
    #[serde(rename = "remedy")]
    pub hint: String,
    /// The effect on clients.
    pub effect: Effect,
}

/// The effect of a problem on clients. The names are part of the format between brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Effect {
    /// Clients can't use the broker.
    Down,
    /// Some requests fail, or are not protected.
    Limited,
    /// Nothing fails, but something is not as it should be.
    Notice,
}

impl Problem {
    fn new(effect: Effect, what: impl Into<String>, hint: impl Into<String>) -> Self {
        Problem { what: what.into(), hint: hint.into(), effect }
    }

    fn down(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Problem::new(Effect::Down, what, hint)
    }

    pub(crate) fn limited(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Problem::new(Effect::Limited, what, hint)
    }
}
