//! Loads the public keys (JWKS) for validating OAUTHBEARER tokens from a file or URL, and caches them.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use config::{JwksSource, TokenConfig};
use futures::future::join_all;
use model::Mutex;
use node::{Env, read_certificate};
use security::{Token, TokenError, TokenKeys};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::download::Download;
use crate::service::AccessControl;

/// The minimum time between two loads for logins. Clients can send tokens with unknown keys as often as they like.
const MIN_LOGIN_LOAD_INTERVAL: Duration = Duration::from_secs(2);

/// The delay after a failed load, and the minimum refresh interval.
const RETRY_DELAY: Duration = Duration::from_secs(2);

/// The timeout for fetching keys. Clients wait for the keys during their login, which times out after 30 s.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);

/// Checks the tokens of one listener's clients.
pub(crate) struct TokenChecker {
    env: Env,
    config: TokenConfig,
    loaded: Mutex<Loaded>,
    /// The start of the last load for a login. Locked during each load, so that loads can't overtake each other.
    last_login_load: tokio::sync::Mutex<Option<Instant>>,
}

#[derive(Clone, Default)]
struct Loaded {
    /// The keys of the last successful load.
    keys: Option<Arc<TokenKeys>>,
    /// The error of the last load, if it failed.
    error: Option<String>,
}

/// Refreshes the keys of all listeners until the broker stops.
pub async fn refresh_token_keys(service: Arc<AccessControl>) {
    let checkers = service.listeners.iter().filter_map(|listener| listener.tokens.as_ref());
    tokio::select! {
        biased;
        () = service.stop.requested() => {}
        _ = join_all(checkers.map(TokenChecker::refresh)) => {}
    }
}

impl TokenChecker {
    /// Tries to load the keys. If that fails, the broker starts, but is not ready until [`refresh_token_keys`] has loaded them.
    pub(crate) async fn new(env: &Env, config: TokenConfig) -> Self {
        let checker =
            TokenChecker { env: env.clone(), config, loaded: Mutex::default(), last_login_load: Default::default() };
        checker.load().await;
        checker
    }

    /// Checks a token. If no known key has signed it, waits for keys that were loaded after it arrived. A provider may
    /// also replace a key under the same id.
    pub(crate) async fn check(&self, token: &str) -> Result<Token, TokenError> {
        match self.check_with_loaded_keys(token) {
            Err(TokenError::UnknownKey(_) | TokenError::Signature | TokenError::KeysUnavailable) => {}
            checked => return checked,
        }
        let arrived = Instant::now();
        let mut last_load = self.last_login_load.lock().await;
        if last_load.is_none_or(|time| time < arrived) {
            sleep_until(last_load.map_or(arrived, |time| time + MIN_LOGIN_LOAD_INTERVAL)).await;
            *last_load = Some(Instant::now());
            self.load().await;
        }
        drop(last_load);
        self.check_with_loaded_keys(token)
    }

    /// Returns the reason why there are no keys, or `None` if there are some.
    pub(crate) fn missing_keys(&self) -> Option<String> {
        let loaded = self.loaded.lock();
        loaded.error.clone().filter(|_| loaded.keys.is_none())
    }

    fn check_with_loaded_keys(&self, token: &str) -> Result<Token, TokenError> {
        let Loaded { keys, error } = self.loaded.lock().clone();
        let keys = keys.ok_or(TokenError::KeysUnavailable)?;
        match self.config.rules.check(token, &keys, self.env.clock.now_ms()) {
            // The provider may have added the key since the last successful load.
            Err(TokenError::UnknownKey(_)) if error.is_some() => Err(TokenError::KeysUnavailable),
            checked => checked,
        }
    }

    async fn refresh(&self) {
        let interval = Duration::from_millis(self.config.refresh_ms);
        let mut last_load = Instant::now();
        loop {
            sleep(RETRY_DELAY).await;
            let has_failed = self.loaded.lock().error.is_some();
            if has_failed || last_load.elapsed() >= interval {
                let _loading = self.last_login_load.lock().await;
                self.load().await;
                last_load = Instant::now();
            }
        }
    }

    /// Loads the keys. If that fails, the old ones stay in use.
    async fn load(&self) {
        let result = self.read().await;
        let mut loaded = self.loaded.lock();
        match result {
            Ok(keys) => {
                if loaded.error.is_some() {
                    tracing::info!("the keys for OAUTHBEARER are loaded");
                }
                *loaded = Loaded { keys: Some(Arc::new(keys)), error: None };
            }
            Err(err) => {
                if loaded.error.as_ref() != Some(&err) {
                    tracing::error!(%err, "cannot load the keys for OAUTHBEARER; check sasl.oauthbearer.jwks.endpoint.url");
                }
                loaded.error = Some(err);
            }
        }
    }

    async fn read(&self) -> Result<TokenKeys, String> {
        let json = match &self.config.keys {
            JwksSource::File(path) => {
                let (disk, path) = (self.env.disk.clone(), path.clone());
                let read = move || read_certificate(&*disk, &path).map(|file| file.text).map_err(|err| err.to_string());
                self.env.blocking(read).await?
            }
            JwksSource::Url(url) => {
                let fetched = timeout(FETCH_TIMEOUT, fetch(&self.env, url, &self.config)).await;
                fetched.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())).map_err(|err| err.to_string())?
            }
        };
        TokenKeys::read(&json).map_err(|err| err.to_string())
    }
}

/// Fetches a document over HTTP.
async fn fetch(env: &Env, url: &str, config: &TokenConfig) -> io::Result<Vec<u8>> {
    let authorities = config.authorities.clone();
    let checks_host = config.checks_host;
    Download { authorities, checks_host, ..Download::new(url) }.fetch(env).await
}

#[cfg(test)]
mod tests {
    use config::{BrokerConfig, Sources};
    use rustls::ServerConfig;
    use security::{certified_key, tls_provider};
    use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    use super::*;

    /// Reads one request, and answers it.
    async fn serve(mut stream: impl AsyncRead + AsyncWrite + Unpin, answer: &str) -> String {
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") {
            request.push(stream.read_u8().await.unwrap());
        }
        stream.write_all(answer.as_bytes()).await.unwrap();
        stream.shutdown().await.unwrap();
        String::from_utf8(request).unwrap()
    }

    /// Returns the settings of a listener whose login module has these options.
    fn config(url: &str, options: &str) -> TokenConfig {
        let jaas = format!("sasl.jaas.config=org.apache.kafka.OAuthBearerLoginModule required {options};");
        let set = [
            "listeners=SASL_PLAINTEXT://localhost:1",
            "sasl.enabled.mechanisms=OAUTHBEARER",
            &format!("sasl.oauthbearer.jwks.endpoint.url={url}"),
            "sasl.oauthbearer.expected.issuer=x",
            "sasl.oauthbearer.expected.audience=x",
            &jaas,
        ];
        let sources = Sources { set: set.map(str::to_owned).to_vec(), ..Sources::default() };
        BrokerConfig::load(&sources).unwrap().listeners()[0].security.tokens.clone().unwrap()
    }

    /// Answers one request on a free port of this machine. Returns what the broker made of it.
    async fn fetched(answer: &'static str) -> (String, io::Result<Vec<u8>>) {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/keys?v=1", socket.local_addr().unwrap());
        let serve = async { serve(socket.accept().await.unwrap().0, answer).await };
        let (env, config) = (Env::real(), config(&url, ""));
        tokio::join!(serve, fetch(&env, &url, &config))
    }

    #[tokio::test]
    async fn the_server_with_the_keys_may_have_the_certificate_of_a_company() {
        let secret: peer::Secret = "of this company alone".parse().unwrap();
        let peer::Credentials { chain, key, trusted } = secret.credentials().unwrap();
        let own = certified_key(chain.certificates().unwrap(), key.private_key().unwrap()).unwrap();
        let server =
            ServerConfig::builder_with_provider(Arc::new(tls_provider())).with_safe_default_protocol_versions();
        let server = TlsAcceptor::from(Arc::new(server.unwrap().with_no_client_auth().with_cert_resolver(own)));
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}/keys", socket.local_addr().unwrap());
        let trusted = String::from_utf8(trusted.text).unwrap();
        let options = format!("ssl.truststore.certificates=\"{trusted}\" ssl.endpoint.identification.algorithm=\"\"");
        let env = Env::real();
        let serve = async {
            let (stream, _) = socket.accept().await.unwrap();
            serve(server.accept(stream).await.unwrap(), "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}").await
        };
        let company = config(&url, &options);
        let (_, keys) = tokio::join!(serve, fetch(&env, &url, &company));
        assert_eq!(keys.unwrap(), b"{}");
        let reject = async { server.accept(socket.accept().await.unwrap().0).await.map(drop) };
        let public = TokenConfig { authorities: None, ..company };
        let (_, rejected) = tokio::join!(reject, fetch(&env, &url, &public));
        assert!(rejected.is_err());
    }

    #[tokio::test]
    async fn keys_are_fetched_over_http() {
        let chunks =
            "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n3\r\n{\"a\r\n3\r\n\":1\r\n1\r\n}\r\n0\r\n\r\n";
        let (request, keys) = fetched(chunks).await;
        assert!(request.starts_with("GET /keys?v=1 HTTP/1.1\r\nhost: 127.0.0.1:"), "{request}");
        assert_eq!(keys.unwrap(), br#"{"a":1}"#);
        let (_, rejected) = fetched("HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n").await;
        assert!(rejected.unwrap_err().to_string().contains("status 404"));
    }
}
