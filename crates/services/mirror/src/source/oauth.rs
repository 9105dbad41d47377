//! Gets tokens from an OAuth server with a client's credentials (RFC 6749, section 4.4; KIP-768).

use std::fmt;
use std::time::Duration;

use access::Download;
use client::TokenSource;
use config::{Pem, TrustStore};
use futures::future::BoxFuture;
use mirror_api::Secret;
use node::Env;
use security::{StorePasswords, bearer_message};
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};
use url::form_urlencoded::byte_serialize;

/// The timeout of a request for a token.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum time for which a token is used for further connections. A rejected token is replaced after it.
const MAX_REUSE: Duration = Duration::from_secs(30);

/// An OAuth server, and its last token.
pub(super) struct OAuthTokens {
    pub(super) env: Env,
    pub(super) url: String,
    /// The client's id and secret, separated by a colon.
    pub(super) credentials: Secret,
    pub(super) scope: Option<String>,
    pub(super) audience: Option<String>,
    pub(super) ca: Option<String>,
    pub(super) extensions: Vec<(String, String)>,
    /// The token, and the end of its use. It is locked during a request, so that connections share one.
    pub(super) cached: Mutex<Option<(String, Instant)>>,
}

impl OAuthTokens {
    /// Returns a new token, and the time for which it can be reused.
    async fn request(&self) -> Result<(String, Duration), String> {
        let field = |name, value: &Option<String>| Some(format!("&{name}={}", form_encode(value.as_ref()?)));
        let fields = [field("scope", &self.scope), field("audience", &self.audience)].into_iter().flatten();
        let store = |ca| TrustStore { place: Pem::Text("sasl.jaas.config", ca), passwords: StorePasswords::default() };
        let download = Download {
            form: Some(format!("grant_type=client_credentials{}", fields.collect::<String>())),
            authorities: self.ca.clone().map(store),
            ..Download::new(&self.url).with_credentials(Some(&self.credentials.0))
        };
        let body = timeout(REQUEST_TIMEOUT, download.fetch(&self.env)).await.map_err(|_| "it does not respond")?;
        let response: Value = serde_json::from_slice(&body.map_err(|err| err.to_string())?).unwrap_or_default();
        let token = response["access_token"]
            .as_str()
            .or(response["id_token"].as_str())
            .ok_or("its response has no access_token")?;
        let lifetime = response["expires_in"].as_u64().map_or(Duration::ZERO, Duration::from_secs);
        Ok((token.to_owned(), (lifetime / 2).min(MAX_REUSE)))
    }
}

/// Encodes a value for a form.
pub(super) fn form_encode(text: &str) -> String {
    byte_serialize(text.as_bytes()).collect()
}

impl TokenSource for OAuthTokens {
    fn first_message(&self) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        Box::pin(async {
            let mut cached = self.cached.lock().await;
            let (token, _) = match cached.take().filter(|(_, until)| Instant::now() < *until) {
                Some(valid) => cached.insert(valid),
                None => {
                    let fix = "check sasl.oauthbearer.token.endpoint.url, and the client's id, secret and scope";
                    let failed = |err| format!("the OAuth server gives no token: {err}; {fix}");
                    let (token, reuse) = self.request().await.map_err(failed)?;
                    cached.insert((token, Instant::now() + reuse))
                }
            };
            Ok(bearer_message(token, &self.extensions))
        })
    }
}

impl fmt::Debug for OAuthTokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OAuthTokens")
    }
}
