//! A broker that was secured, and was started again without `--secure`.

use config::{BrokerConfig, Origin};
use controller::ClusterImage;
use node::{Effect, Problem};

use crate::service::Health;

/// The administrator that `--secure` creates by default.
const ADMINISTRATOR: &str = "admin";

/// Returns a problem if the cluster has users or ACLs that this broker does not enforce, unless its operator has asked for
/// that with `secure=false`.
pub(crate) fn ignored_access_control(image: &ClusterImage, config: &BrokerConfig) -> Option<Problem> {
    let mut listeners = config.listeners().iter().map(|listener| &listener.security);
    let authenticates = listeners.any(|security| security.protocol.has_login() || security.clients.is_some());
    let ignores_users = image.users().next().is_some() && !authenticates;
    let what = match config.authorizer() {
        _ if !config.is_secure() && config.origin("secure") != Origin::Default => return None,
        Some(_) if ignores_users => "clients connect without authentication, although the data directory has users",
        None if ignores_users || !image.acls().is_empty() => {
            "any client that reaches this broker has full access: the users and ACLs in its data directory are not enforced"
        }
        _ => return None,
    };
    // Other users may have been added to an open broker, in order to secure it later.
    let was_secured = !image.acls().is_empty() || image.user(ADMINISTRATOR).is_some() || config.authorizer().is_some();
    let fix = "start it with --secure, as before, or with --set secure=false if it is meant to be open";
    Some(Problem::new(if was_secured { Effect::Limited } else { Effect::Notice }, what, fix))
}

impl Health {
    /// Returns a problem if this broker has ignored stored users or ACLs since its start.
    pub fn open_access(&self) -> Option<Problem> {
        self.ignored_access_at_start.then(|| ignored_access_control(&self.image(), &self.config()))?
    }
}
