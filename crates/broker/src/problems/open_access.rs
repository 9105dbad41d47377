//! A broker that was secured, and was started again without `--secure`.

use config::{BrokerConfig, Origin};
use controller::ClusterImage;

use super::Problem;
use crate::broker::Broker;

/// Returns true if the cluster has users or ACLs that this broker does not enforce, and its operator has not asked for that
/// with `secure=false`.
pub(crate) fn ignores_stored_access(image: &ClusterImage, config: &BrokerConfig) -> bool {
    let has_login = config.listeners().iter().any(|listener| listener.security.protocol.has_login());
    let ignores_users = image.users().next().is_some() && !has_login;
    let is_deliberate = !config.is_secure() && config.origin("secure") != Origin::Default;
    config.authorizer().is_none() && (ignores_users || !image.acls().is_empty()) && !is_deliberate
}

impl Broker {
    /// Returns a problem if this broker has ignored stored users or ACLs since its start. Users that are added to an open
    /// broker, in order to secure it next, are no problem.
    pub(crate) fn open_access(&self) -> Option<Problem> {
        (self.was_secured && ignores_stored_access(&self.image(), &self.config())).then(|| {
            Problem::limited(
                "any client that reaches this broker has full access: the users and ACLs in its data directory are not \
                 enforced",
                "start it with --secure, as before, or with --set secure=false if it is meant to be open",
            )
        })
    }
}
