//! An administrator who grants a right and revokes it, and asks brokers whether it holds.
//!
//! A change of permissions reaches brokers with the cluster image. A broker that is cut off, or was frozen, may lag
//! behind for a while, as in Kafka. But once it has denied an operation, it must not allow it again without a new
//! grant, even after a restart.

use std::collections::BTreeSet;
use std::time::Duration;

use model::ErrorCode;
use tokio::time::{Instant, sleep};
use wire::messages::create_acls_request::AclCreation;
use wire::messages::delete_acls_request::DeleteAclsFilter;
use wire::messages::{CreateAclsRequest, DeleteAclsRequest};
use wire::{ApiKey, StrBytes};

use super::Context;
use super::connection::REQUEST_TIMEOUT;
use super::contacts::{Contacts, metadata_request};
use crate::sim::promises::Rule;
use crate::sim::rng::Rng;
use crate::sim::world::Phase;

/// Settings of all brokers, as `key=value`. With them, clients have all permissions to a topic without ACLs. Only the
/// guarded topic has rules.
pub(crate) const AUTHORIZER_SETTINGS: [&str; 2] = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found=true",
];

/// After the faults, each broker that answers must know of the revocation within this time.
const REVOCATION_TIMEOUT: Duration = Duration::from_secs(20);

/// The name of the guarded topic. It need not exist.
const GUARDED: &str = "guarded";

/// The simulated clients, which do not log in, and somebody else.
const CLIENTS: &str = "User:ANONYMOUS";
const SOMEBODY: &str = "User:somebody";

/// The first version of Metadata that can ask for a topic without creating it.
const FIRST_THAT_CREATES_NOTHING: i16 = 4;

/// Numbers in ACLs.
const TOPIC: i8 = 2;
const LITERAL: i8 = 3;
const DESCRIBE: i8 = 8;
const ALLOW: i8 = 3;

/// An administrator of ACLs.
pub(crate) struct AclAdmin {
    context: Context,
    contacts: Contacts,
    rng: Rng,
    /// The brokers that have allowed since the right was last granted. Another broker may reject because it does not
    /// know of the grant yet, and learn of it only after the revocation.
    know_of_grant: BTreeSet<String>,
    /// Those of them that have rejected since then.
    rejected: BTreeSet<String>,
    /// True once a request to grant the right has failed. A frozen broker may still carry it out much later.
    may_be_granted_late: bool,
}

impl AclAdmin {
    pub(crate) fn new(context: &Context) -> AclAdmin {
        AclAdmin {
            context: context.clone(),
            contacts: Contacts::new(context, "warden"),
            rng: context.world.rng(),
            know_of_grant: BTreeSet::new(),
            rejected: BTreeSet::new(),
            may_be_granted_late: false,
        }
    }

    /// Grants and revokes the right until the faults end. Then it is revoked, and all brokers must reject.
    pub(crate) async fn run(mut self) {
        // Without any rule, everybody would have all permissions to the topic.
        self.grant(SOMEBODY).await;
        while self.context.world.phase() == Phase::Faults {
            self.grant(CLIENTS).await;
            self.know_of_grant.clear();
            self.rejected.clear();
            sleep(self.rng.millis(100..2_000)).await;
            for address in self.context.fleet.addresses().to_vec() {
                self.is_allowed(&address).await;
            }
            self.revoke().await;
            self.context.world.count("rights revoked");
            for _ in 0..self.rng.index(30) {
                let address = self.rng.pick(self.context.fleet.addresses()).clone();
                self.is_allowed(&address).await;
                sleep(self.rng.millis(10..200)).await;
            }
        }
        for address in self.context.fleet.addresses().to_vec() {
            let mut end = Instant::now() + REVOCATION_TIMEOUT;
            loop {
                match self.is_allowed(&address).await {
                    Some(false) => break,
                    Some(true) if Instant::now() >= end => {
                        let what = format!("{address} still allows what was revoked {REVOCATION_TIMEOUT:?} ago");
                        return self.context.world.report(Rule::RightNotRevoked, what);
                    }
                    Some(true) => {}
                    None => end = Instant::now() + REVOCATION_TIMEOUT, // the broker may still be starting
                }
                sleep(Duration::from_millis(100)).await;
                if self.may_be_granted_late {
                    self.revoke().await;
                }
            }
        }
    }

    /// Asks a broker once if the clients have the right. Returns `None` without a clear answer. Reports a broker that
    /// allows again what it has rejected.
    async fn is_allowed(&mut self, address: &str) -> Option<bool> {
        let versions = (FIRST_THAT_CREATES_NOTHING, i16::MAX);
        let response = self.contacts.call(address, versions, |_| metadata_request(GUARDED), REQUEST_TIMEOUT).await;
        let (_, response) = response.ok()?;
        let is_allowed = match ErrorCode::from_code(response.topics.first()?.error_code) {
            ErrorCode::TopicAuthorizationFailed => false,
            ErrorCode::UnknownTopicOrPartition => true,
            _ => return None,
        };
        if is_allowed && self.rejected.contains(address) && !self.may_be_granted_late {
            let what = format!("{address} allows again what it has refused, and nobody has granted");
            self.context.world.report(Rule::RightNotRevoked, what);
        }
        if is_allowed {
            self.know_of_grant.insert(address.to_owned());
        } else if self.know_of_grant.contains(address) {
            self.rejected.insert(address.to_owned());
        }
        Some(is_allowed)
    }

    async fn grant(&mut self, principal: &str) {
        let rule = AclCreation::default()
            .with_resource_type(TOPIC)
            .with_resource_name(text(GUARDED))
            .with_resource_pattern_type(LITERAL)
            .with_principal(text(principal))
            .with_host(text("*"))
            .with_operation(DESCRIBE)
            .with_permission_type(ALLOW);
        let request = CreateAclsRequest::default().with_creations(vec![rule]);
        loop {
            let address = self.contacts.any_broker().await;
            let response = self.contacts.call(&address, (1, i16::MAX), |_| request.clone(), REQUEST_TIMEOUT).await;
            if let Ok((_, response)) = response
                && self.is_done(ApiKey::CreateAcls, response.results.first().map(|result| result.error_code))
            {
                return;
            }
            self.may_be_granted_late = true;
            sleep(self.rng.millis(20..200)).await;
        }
    }

    async fn revoke(&mut self) {
        let filter = DeleteAclsFilter::default()
            .with_resource_type_filter(TOPIC)
            .with_resource_name_filter(Some(text(GUARDED)))
            .with_pattern_type_filter(LITERAL)
            .with_principal_filter(Some(text(CLIENTS)))
            .with_host_filter(None)
            .with_operation(DESCRIBE)
            .with_permission_type(ALLOW);
        let request = DeleteAclsRequest::default().with_filters(vec![filter]);
        loop {
            let address = self.contacts.any_broker().await;
            let response = self.contacts.call(&address, (1, i16::MAX), |_| request.clone(), REQUEST_TIMEOUT).await;
            if let Ok((_, response)) = response
                && self.is_done(ApiKey::DeleteAcls, response.filter_results.first().map(|result| result.error_code))
            {
                return;
            }
            sleep(self.rng.millis(20..200)).await;
        }
    }

    fn is_done(&self, api: ApiKey, code: Option<i16>) -> bool {
        let code = code.unwrap_or(ErrorCode::UnknownServerError.code());
        self.context.check_error("warden", api, code, &[]).is_ok()
    }
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
