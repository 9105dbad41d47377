//! The authentication of clients, by a SASL mechanism or by a plain password. A front end only carries the messages.
//!
//! A login may expire. Then the client logs in again on the same connection, as the same user (KIP-368).
//!
//! | module | job |
//! |---|---|
//! | `token_keys` | the keys that signed tokens are checked with |
//! | `access_keys` | signed requests |
//! | `delegation` | delegation tokens |
//! | `passwords` | checks passwords, and sets the administrator's |

pub(crate) mod access_keys;
pub(crate) mod delegation;
pub(crate) mod passwords;
pub(crate) mod token_keys;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::ListenerSecurity;
use security::{
    BEARER_GIVES_UP, Bearer, Credential, LoginError, Scram, ScramServer, TOKEN_REJECTED, Token, TokenError, read_plain,
    token_password,
};
use tokio::time::sleep;

use crate::peer::Peer;
use crate::service::AccessControl;

/// The SCRAM extension by which a client says that it logs in with a delegation token.
const TOKEN: &[u8] = b"tokenauth=true";

/// A mechanism that clients may log in with.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Mechanism {
    /// PLAIN.
    Plain,
    /// SCRAM-SHA-256 or SCRAM-SHA-512.
    Scram(Scram),
    /// OAUTHBEARER.
    Bearer,
}

impl Mechanism {
    /// Returns the mechanism with this SASL name.
    pub fn from_name(name: &str) -> Option<Mechanism> {
        match name {
            "PLAIN" => Some(Mechanism::Plain),
            "OAUTHBEARER" => Some(Mechanism::Bearer),
            _ => Scram::from_name(name).map(Mechanism::Scram),
        }
    }

    fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => "PLAIN",
            Mechanism::Bearer => "OAUTHBEARER",
            Mechanism::Scram(mechanism) => mechanism.name(),
        }
    }
}

/// The next step of a login.
pub enum Step<U = LoggedIn> {
    /// The client must respond to this message.
    Challenge(Bytes),
    /// The client has authenticated as this user. The bytes are the final message to the client.
    Done(U, Bytes),
}

/// A user who has logged in.
struct User {
    name: String,
    /// The time at which the user's token expires, in milliseconds since 1970.
    expires_ms: Option<i64>,
    /// True for a delegation token.
    is_by_token: bool,
}

impl User {
    /// Returns a user with a password, which does not expire.
    fn lasting(name: String) -> Self {
        User { name, expires_ms: None, is_by_token: false }
    }
}

/// The proof that a client has authenticated. [`Peer::log_in`] takes it.
pub struct LoggedIn {
    principal: Arc<str>,
    is_by_token: bool,
    /// The time after which the client must log in again.
    pub lifetime_ms: Option<u64>,
    renewal: Option<Arc<Renewal>>,
    access_key: Option<Arc<str>>,
}

/// The means to renew a login for a client whose protocol can't. So it stays connected exactly as long as a client that
/// logs in again with the same password.
pub(crate) struct Renewal {
    password: String,
    interval: Duration,
}

impl Peer {
    /// Gives the client the principal of its login.
    pub fn log_in(&mut self, login: LoggedIn) {
        self.set_principal(Some(login.principal));
        self.is_by_token = login.is_by_token;
        self.renewal = login.renewal;
        self.access_key = login.access_key;
    }
}

/// The login of one connection.
pub struct Login<'a> {
    access: &'a AccessControl,
    peer: &'a Peer,
    security: &'a ListenerSecurity,
    mechanism: Mechanism,
    /// The state of a SCRAM login whose client has a challenge to answer.
    challenged: Option<ScramServer>,
    /// The reason why the client's token was rejected. Set once the client has been sent the rejection.
    rejected: Option<TokenError>,
}

impl<'a> Login<'a> {
    /// Begins a login. `security` has the current settings of the client's listener.
    pub fn new(
        access: &'a AccessControl,
        peer: &'a Peer,
        security: &'a ListenerSecurity,
        mechanism: Mechanism,
    ) -> Self {
        Login { access, peer, security, mechanism, challenged: None, rejected: None }
    }

    /// Handles one message of the mechanism. A failure is returned only after the login delay.
    pub async fn step(&mut self, message: Bytes) -> Result<Step, LoginError> {
        match self.advance(message).await.and_then(|step| self.same_user(step)) {
            Ok(Step::Challenge(challenge)) => Ok(Step::Challenge(challenge)),
            Ok(Step::Done(user, last)) => {
                let lifetime_ms = self.lifetime_ms(&user);
                let principal = security::principal_of(&user.name).into();
                Ok(Step::Done(
                    LoggedIn { principal, is_by_token: user.is_by_token, lifetime_ms, renewal: None, access_key: None },
                    last,
                ))
            }
            // This says nothing about the client's credentials.
            Err(err @ LoginError::Token(TokenError::KeysUnavailable)) => Err(err),
            Err(err) => {
                self.access.delay_failed_login().await;
                Err(err)
            }
        }
    }

    /// Returns the reason why the client's token was rejected, for a client that has disconnected after the challenge.
    pub fn take_rejection(&mut self) -> Option<LoginError> {
        self.rejected.take().map(LoginError::from)
    }

    async fn advance(&mut self, message: Bytes) -> Result<Step<User>, LoginError> {
        let scram = match self.mechanism {
            Mechanism::Plain => return self.plain(&message).await,
            Mechanism::Bearer => return self.bearer(&message).await,
            Mechanism::Scram(mechanism) => mechanism,
        };
        if let Some(challenged) = self.challenged.take() {
            let is_by_token = challenged.is_by_token();
            let (user, proof) = challenged.finish(&message)?;
            let user = if is_by_token { self.owner_of(&user)? } else { User::lasting(user) };
            return Ok(Step::Done(user, proof.into()));
        }
        let (env, meta) = (&self.access.env, &self.access.meta);
        let image = self.access.image();
        let config = self.access.config();
        let now_ms = env.clock.now_ms();
        let secret = meta.directory_id;
        let salt = env.random.bytes();
        let nonce = env.random.bytes();
        let find = move |name: &str, is_token: bool| {
            let known =
                image.user(name).and_then(|credentials| credentials.get(&scram)).filter(|it| it.imported.is_none());
            let token = image.token(name).filter(|token| token.is_valid(now_ms) && !token.is_access_key());
            let credential = match token.zip(config.delegation_token_secret_key()).filter(|_| is_token) {
                Some((token, key)) => {
                    let password = token_password(key, &token.id);
                    Some(Credential::new(scram, &password, salt.to_vec(), Scram::MIN_ITERATIONS))
                }
                None => known.filter(|_| !is_token).cloned(),
            };
            // An unknown user is rejected only after its proof, so that a client can't find out which users exist.
            credential.unwrap_or_else(|| Credential::of_nobody(scram, name, secret.as_bytes()))
        };
        // The password of a token is hashed at each login, which takes milliseconds.
        let is_token = message.windows(TOKEN.len()).any(|part| part == TOKEN);
        let begin = move || ScramServer::begin(scram, &message, &nonce, find);
        let (server, challenge) = if is_token { env.blocking(begin).await? } else { begin()? };
        self.challenged = Some(server);
        Ok(Step::Challenge(challenge.into()))
    }

    /// Returns the owner of a delegation token, which is the user that the client logs in as.
    fn owner_of(&self, id: &str) -> Result<User, LoginError> {
        let image = self.access.image();
        let now_ms = self.access.env.clock.now_ms();
        let token = image.token(id).filter(|token| token.is_valid(now_ms));
        let token = token.ok_or_else(|| LoginError::Rejected(id.to_owned()))?;
        let name = security::user_of(&token.owner).unwrap_or(&token.owner).to_owned();
        Ok(User { name, expires_ms: Some(token.expires_ms), is_by_token: true })
    }

    /// Checks an OAUTHBEARER token. An invalid token gets an error challenge, and the login fails when the client
    /// acknowledges it.
    async fn bearer(&mut self, message: &[u8]) -> Result<Step<User>, LoginError> {
        if let Some(fault) = self.rejected.take().filter(|_| message == BEARER_GIVES_UP) {
            return Err(fault.into());
        }
        let Bearer { token, acts_as } = Bearer::read(message)?;
        let Some(tokens) = &self.peer.listener.tokens else { return Err(LoginError::Unsupported("OAUTHBEARER")) };
        match tokens.check(token).await {
            Ok(token) if !acts_as.is_empty() && acts_as != token.user => {
                Err(LoginError::Unsupported("a login on behalf of another user"))
            }
            Ok(Token { user, expires_ms }) => {
                Ok(Step::Done(User { name: user, expires_ms: Some(expires_ms), is_by_token: false }, Bytes::new()))
            }
            Err(fault @ TokenError::KeysUnavailable) => Err(fault.into()),
            Err(fault) => {
                self.rejected = Some(fault);
                Ok(Step::Challenge(Bytes::from_static(TOKEN_REJECTED)))
            }
        }
    }

    /// Rejects a re-authentication as a different user.
    fn same_user(&self, step: Step<User>) -> Result<Step<User>, LoginError> {
        let before = self.peer.user();
        match (before, &step) {
            (Some(before), Step::Done(user, _)) if before != user.name => {
                Err(LoginError::OtherUser { before: before.to_owned(), now: user.name.clone() })
            }
            _ => Ok(step),
        }
    }

    /// Returns the time after which the client must log in again: the mechanism's session lifetime or the token's
    /// remaining lifetime, whichever is shorter.
    fn lifetime_ms(&self, user: &User) -> Option<u64> {
        let now_ms = self.access.env.clock.now_ms();
        let of_token = user.expires_ms.map(|expires_ms| u64::try_from(expires_ms - now_ms).unwrap_or(0));
        let of_mechanism = self.security.login_ms.get(self.mechanism.name()).copied();
        of_token.into_iter().chain(of_mechanism).min()
    }

    async fn plain(&self, message: &[u8]) -> Result<Step<User>, LoginError> {
        let (user, password) = read_plain(message)?;
        if self.access.check_password(&self.security.plain_users, user, password).await {
            Ok(Step::Done(User::lasting(user.to_owned()), Bytes::new()))
        } else {
            Err(LoginError::Rejected(user.to_owned()))
        }
    }
}

impl AccessControl {
    /// Logs a client in with a password, for protocols that send nothing else. The listener's PLAIN or SCRAM users are
    /// accepted. A failure is returned only after the login delay.
    pub async fn log_in_with_password(&self, peer: &Peer, user: &str, password: &str) -> Option<LoggedIn> {
        if !self.is_password_of(peer, user, password).await {
            self.delay_failed_login().await;
            return None;
        }
        let lifetimes_ms = self.config().listener(&peer.listener.name)?.security.login_ms.clone();
        let lifetime_ms =
            lifetimes_ms.into_iter().filter(|(name, _)| *name != Mechanism::Bearer.name()).map(|it| it.1).min();
        let renewal =
            lifetime_ms.map(|ms| Renewal { password: password.to_owned(), interval: Duration::from_millis(ms) });
        let principal = security::principal_of(user).into();
        Some(LoggedIn { principal, is_by_token: false, lifetime_ms, renewal: renewal.map(Arc::new), access_key: None })
    }

    /// Returns when a login by [`log_in_with_password`](Self::log_in_with_password) has expired, and can't be renewed.
    pub async fn password_expired(&self, peer: &Peer) {
        let Some((user, renewal)) = peer.user().zip(peer.renewal.as_ref()) else { return std::future::pending().await };
        loop {
            sleep(renewal.interval).await;
            if !self.is_password_of(peer, user, &renewal.password).await {
                return;
            }
        }
    }

    /// Returns when the user of a client is deleted. It never returns for a user without a stored password.
    pub async fn user_deleted(&self, peer: &Peer) {
        let mut changes = self.users.subscribe();
        let exists = || peer.user().is_some_and(|user| self.image().user(user).is_some());
        if !exists() || changes.wait_for(|_| !exists()).await.is_err() {
            std::future::pending().await
        }
    }

    async fn is_password_of(&self, peer: &Peer, user: &str, password: &str) -> bool {
        let config = self.config();
        let Some(security) = config.listener(&peer.listener.name).map(|it| &it.security) else { return false };
        let has = |mechanism: &str| security.mechanisms.iter().any(|name| name.starts_with(mechanism));
        if has("PLAIN") && (!has("SCRAM") || security.plain_users.contains_key(user)) {
            self.check_password(&security.plain_users, user, password).await
        } else {
            has("SCRAM") && self.check_password(&BTreeMap::new(), user, password).await
        }
    }

    /// Makes it slow to guess passwords.
    async fn delay_failed_login(&self) {
        let delay_ms = self.config().connection_failed_authentication_delay_ms();
        sleep(Duration::from_millis(u64::try_from(delay_ms).unwrap_or(0))).await;
    }
}
