//! Resolves host names in quotas for IP addresses.

use std::net::IpAddr;
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::time::timeout;
use wire::StrBytes;

use crate::request::text::text;

/// The timeout for resolving all names of a request.
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// Replaces host names by their IP addresses. A name that does not resolve stays as it is, and is rejected later.
pub(crate) async fn look_up_hosts(names: impl Iterator<Item = &mut StrBytes>) {
    let look_up = async {
        for name in names.filter(|name| !name.is_empty() && name.parse::<IpAddr>().is_err()) {
            if let Some(address) = lookup_host((name.as_str(), 0)).await.ok().and_then(|mut found| found.next()) {
                *name = text(address.ip().to_string());
            }
        }
    };
    timeout(LOOK_UP_TIMEOUT, look_up).await.ok(); // the names that are left are rejected
}
