//! Quotas: how much each client may use, and how long it is throttled after exceeding that.
//!
//! A quota applies to a user, a client id, a combination of both, or an IP address. Each can also be a default for
//! entities without their own quota. Each broker enforces quotas independently, so a client may use its full quota on
//! each broker.

mod kinds;
mod limits;
#[cfg(test)]
mod tests;
mod usage;

pub use kinds::{InvalidQuota, Named, QuotaEntity, QuotaKind};
pub use limits::{Holder, Limit, Limits};
pub use usage::{Rate, Tokens, Window};
