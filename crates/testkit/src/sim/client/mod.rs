//! Simulated clients. They send the same bytes as real clients, keep to Kafka's rules for retries, and record all
//! events in the history. A client checks each response against the promises.
//!
//! | module | job |
//! |---|---|
//! | `connection`, `contacts` | one connection; the known brokers, leaders and coordinators |
//! | `producer` | sending batches |
//! | `transactor` | a producer with transactions |
//! | `fetcher`, `reader` | fetching records, and a consumer without a group |
//! | `group`, `member` | requests to coordinators, and a member of a classic group |
//! | `consumer`, `share_consumer` | members of a consumer group and of a share group |
//! | `admin`, `reassignment` | topics and records; moving partitions and draining brokers |
//! | `permissions` | granting and revoking a permission |

mod admin;
mod connection;
mod consumer;
mod contacts;
mod fetcher;
mod group;
mod member;
mod permissions;
mod producer;
mod reader;
mod reassignment;
mod share_consumer;
mod transactor;

use std::sync::Arc;

pub(crate) use admin::{Admin, NewTopic};
#[cfg(test)]
pub(crate) use connection::Connection;
pub(crate) use connection::{NoResponse, REQUEST_TIMEOUT};
pub(crate) use consumer::{CONSUMER_SETTINGS, CONSUMERS, Consumer};
pub(crate) use contacts::Contacts;
pub(crate) use fetcher::Fetcher;
pub(crate) use group::committed;
pub(crate) use member::Member;
use model::ErrorCode;
pub(crate) use permissions::{AUTHORIZER_SETTINGS, AclAdmin};
pub(crate) use producer::{Producer, Style};
pub(crate) use reader::Reader;
pub(crate) use share_consumer::{SHARE_CONSUMERS, SHARE_SETTINGS, ShareConsumer};
pub(crate) use transactor::{LONG_TIMEOUT_MS, Transactor};
use wire::ApiKey;

use super::fleet::Fleet;
use super::promises::Rule;
use super::topics::Topics;
use super::world::World;

/// The parts of a run that clients, faults and checks share.
#[derive(Clone)]
pub(crate) struct Context {
    pub(crate) world: Arc<World>,
    pub(crate) fleet: Arc<Fleet>,
    pub(crate) topics: Arc<Topics>,
}

impl Context {
    /// Returns true if a partition that was created with `wanted` replicas may have `found` now. Ending the drain of one
    /// of three brokers grows the cluster to three again, which gives all topics three replicas.
    pub(crate) fn may_have_replicas(&self, wanted: i16, found: usize) -> bool {
        let may_have_grown = self.fleet.nodes().len() == 3 && self.world.counts().contains_key("drains of brokers");
        found == wanted as usize || (found == 3 && may_have_grown)
    }

    /// Returns the error in a response, if there is one. Reports a finding if clients neither retry this error nor
    /// expect it.
    pub(crate) fn check_error(
        &self,
        client: &str,
        api: ApiKey,
        code: i16,
        expected: &[ErrorCode],
    ) -> Result<(), ErrorCode> {
        let error = ErrorCode::from_code(code);
        if error == ErrorCode::None {
            return Ok(());
        }
        tracing::debug!(client, %api, %error, "told");
        if !error.is_retriable() && !expected.contains(&error) {
            self.world.report(Rule::UnexpectedAnswer, format!("{client}: {api} was answered with {error}"));
        }
        self.world.count("errors answered");
        Err(error)
    }
}
