//! A problem of a broker or of its cluster, with its fix. The crate `health` collects them.

use serde::{Deserialize, Serialize};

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
    /// Creates a problem.
    pub fn new(effect: Effect, what: impl Into<String>, hint: impl Into<String>) -> Self {
        Problem { what: what.into(), hint: hint.into(), effect }
    }

    /// Creates a problem that keeps clients from using the broker.
    pub fn down(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Problem::new(Effect::Down, what, hint)
    }

    /// Creates a problem that makes some requests fail.
    pub fn limited(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Problem::new(Effect::Limited, what, hint)
    }
}
