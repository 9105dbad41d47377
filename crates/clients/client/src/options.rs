//! Options of a client.

use std::sync::Arc;
use std::time::Duration;

use model::{BrokerId, Clock, Dialer, HostPort, SystemClock};

use crate::{Login, Tls, TokenSource};

/// The name, the time limits and the login of a client.
#[derive(Clone, Debug)]
pub struct Options {
    /// `client.id` in the broker's logs and quotas.
    pub client_id: String,
    /// The timeout of one operation, with all its retries.
    pub timeout: Duration,
    /// The timeout for opening a connection and asking for the served versions. Without it, a firewall that drops
    /// packets would delay the client for minutes, and a frozen broker forever.
    pub connect_timeout: Duration,
    /// The trusted CAs. `None` connects without encryption.
    pub tls: Option<Tls>,
    /// The user to log in as, if the broker wants a login.
    pub login: Option<Login>,
    /// The origin of tokens, for a login by OAUTHBEARER.
    pub tokens: Option<Arc<dyn TokenSource>>,
    /// A broker on this machine, and the address to use for it in place of the advertised one. The advertised address
    /// may work only from elsewhere, for example if it is a container's mapped port.
    pub own_broker: Option<(BrokerId, HostPort)>,
    /// A simulated network, in place of TCP and TLS.
    pub network: Option<Arc<dyn Dialer>>,
    /// The clock for records without a timestamp.
    pub clock: Arc<dyn Clock>,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            client_id: "tidelog".to_owned(),
            timeout: Duration::from_secs(30),
            connect_timeout: Duration::from_secs(5),
            tls: None,
            login: None,
            tokens: None,
            own_broker: None,
            network: None,
            clock: Arc::new(SystemClock),
        }
    }
}
