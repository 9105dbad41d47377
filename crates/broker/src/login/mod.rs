//! The login of a client on a listener with SASL.
//!
//! Until the client has authenticated, it may only send ApiVersions and SASL requests. These are limited in size
//! (`sasl.server.max.receive.size`), and the login has a timeout.
//!
//! A login may expire. Then the client logs in again on the same connection, as the same user (KIP-368).
//!
//! | module | job |
//! |---|---|
//! | `token_keys` | the keys that signed tokens are checked with |
//! | `delegation` | delegation tokens |
//! | `passwords` | checks passwords, and sets the administrator's |

pub(crate) mod delegation;
pub(crate) mod passwords;
pub(crate) mod token_keys;

use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use config::ListenerSecurity;
use model::ErrorCode;
use security::{
    BEARER_GIVES_UP, Bearer, Credential, LoginError, Scram, ScramServer, TOKEN_REJECTED, Token, TokenError, read_plain,
    token_password,
};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout};
use wire::messages::{
    Response, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use wire::{ApiKey, Incoming, RequestHeader};

use crate::broker::Broker;
use crate::clients::client_peer::Peer;
use crate::clients::request_reader::RequestReader;
use crate::request::dispatch;
use crate::request::error::Close;
use crate::request::text::text;

/// The timeout for a login. Clients normally log in right after they connect.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);

/// The SCRAM extension by which a client says that it logs in with a delegation token.
const TOKEN: &[u8] = b"tokenauth=true";

/// A mechanism that clients may log in with.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mechanism {
    Plain,
    Scram(Scram),
    Bearer,
}

impl Mechanism {
    fn from_name(name: &str) -> Option<Mechanism> {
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
pub(crate) enum Step {
    Challenge(Bytes),
    /// The client has authenticated as this user. The bytes are the final message to the client.
    Done(User, Bytes),
}

/// A user who has logged in.
pub(crate) struct User {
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

/// The result of a login.
pub(crate) struct LoggedIn {
    pub(crate) principal: Arc<str>,
    /// The time after which the client must log in again.
    pub(crate) expires: Option<Instant>,
    /// True if the client has logged in with a delegation token.
    pub(crate) is_by_token: bool,
}

/// The login of one connection.
pub(crate) struct Login<'a> {
    broker: &'a Arc<Broker>,
    peer: &'a Peer,
    security: &'a ListenerSecurity,
    mechanism: Mechanism,
    /// The state of a SCRAM login whose client has a challenge to answer.
    challenged: Option<ScramServer>,
    /// The reason why the client's token was rejected. Set once the client has been sent the rejection.
    rejected: Option<TokenError>,
}

/// Lets a client log in. `first` is its first request, if it was read already.
pub(crate) async fn log_in<S>(
    broker: &Arc<Broker>,
    peer: &Arc<Peer>,
    inbox: &mut RequestReader,
    stream: &mut S,
    first: Option<Bytes>,
) -> Result<LoggedIn, Close>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let config = broker.config();
    let security = config.listener(&peer.listener.name).map(|listener| &listener.security);
    inbox.limit(config.sasl_server_max_receive_size());
    let none = ListenerSecurity::NONE;
    let security = security.unwrap_or(&none);
    let done = timeout(LOGIN_TIMEOUT, converse(broker, peer, security, inbox, stream, first)).await;
    inbox.limit(config.socket_request_max_bytes());
    done.unwrap_or(Err(Close::LoginTooSlow))
}

/// Runs the handshake and the messages of the mechanism, until the client is logged in or rejected.
async fn converse<S>(
    broker: &Arc<Broker>,
    peer: &Arc<Peer>,
    security: &ListenerSecurity,
    inbox: &mut RequestReader,
    stream: &mut S,
    first: Option<Bytes>,
) -> Result<LoggedIn, Close>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let (mechanism, wraps) = choose(broker, peer, security, inbox, stream, first).await?;
    let mut login = Login { broker, peer, security, mechanism, challenged: None, rejected: None };
    loop {
        // Some clients hang up as soon as they learn that their token is rejected.
        let frame = inbox.next(stream, false).await;
        let (frame, _share) =
            frame.map_err(|err| login.rejected.take().map_or(err, |fault| Close::Login(fault.into())))?;
        let (header, message) = if wraps {
            let (header, body) = request(frame, ApiKey::SaslAuthenticate)?;
            let request: SaslAuthenticateRequest = wire::decode(header.version, body)?;
            (Some(header), request.auth_bytes)
        } else {
            (None, frame)
        };
        match login.step(message).await.and_then(|step| login.same_user(step)) {
            Ok(Step::Challenge(challenge)) => write(stream, answer(header.as_ref(), challenge, 0)?).await?,
            Ok(Step::Done(user, last)) => {
                let lifetime_ms = login.lifetime_ms(&user);
                let told_ms = lifetime_ms.map_or(0, |lifetime_ms| i64::try_from(lifetime_ms).unwrap_or(i64::MAX));
                write(stream, answer(header.as_ref(), last, told_ms)?).await?;
                let expires = lifetime_ms.and_then(|ms| Instant::now().checked_add(Duration::from_millis(ms)));
                let User { name, is_by_token, .. } = user;
                return Ok(LoggedIn { principal: format!("User:{name}").into(), expires, is_by_token });
            }
            // Clients reconnect after a closed connection, but give up after a failed authentication.
            Err(err @ LoginError::Token(TokenError::KeysUnavailable)) => return Err(Close::Login(err)),
            Err(err) => {
                // Guessing passwords must be slow.
                let delay_ms = broker.config().connection_failed_authentication_delay_ms();
                sleep(Duration::from_millis(u64::try_from(delay_ms).unwrap_or(0))).await;
                if let Some(header) = header {
                    let rejected = SaslAuthenticateResponse::default()
                        .with_error_code(ErrorCode::SaslAuthenticationFailed.code())
                        .with_error_message(Some(text(rejection(mechanism, &err))));
                    write(stream, encode(&header, rejected)?).await?;
                }
                return Err(Close::Login(err));
            }
        }
    }
}

/// Returns Kafka's error message for a failed login.
fn rejection(mechanism: Mechanism, reason: &LoginError) -> String {
    if let LoginError::OtherUser { .. } = reason {
        return "Cannot change principals during re-authentication".to_owned();
    }
    match mechanism {
        Mechanism::Bearer => String::from_utf8_lossy(TOKEN_REJECTED).into_owned(),
        Mechanism::Plain => "Authentication failed: Invalid username or password".to_owned(),
        Mechanism::Scram(mechanism) => format!(
            "Authentication failed during authentication due to invalid credentials with SASL mechanism {}",
            mechanism.name()
        ),
    }
}

/// Handles the SaslHandshake, in which the client chooses a mechanism. Also returns true if the client's next messages
/// are wrapped in SaslAuthenticate requests. After a SaslHandshake of version 0, they are the mechanism's raw bytes.
async fn choose<S>(
    broker: &Arc<Broker>,
    peer: &Arc<Peer>,
    security: &ListenerSecurity,
    inbox: &mut RequestReader,
    stream: &mut S,
    mut first: Option<Bytes>,
) -> Result<(Mechanism, bool), Close>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    loop {
        let frame = match first.take() {
            Some(frame) => frame,
            None => inbox.next(stream, false).await?.0,
        };
        let asks_for_versions = match wire::parse_request(frame.clone())? {
            Incoming::Request(header, _) => header.api == ApiKey::ApiVersions,
            Incoming::UnsupportedApiVersions { .. } => true,
        };
        if asks_for_versions {
            write(stream, dispatch::begin(broker, peer, frame).await?.response.await?.frame).await?;
            continue;
        }
        let (header, body) = request(frame, ApiKey::SaslHandshake)?;
        let wanted: SaslHandshakeRequest = wire::decode(header.version, body)?;
        let known = security.mechanisms.iter().find(|name| **name == wanted.mechanism.as_str());
        let chosen = known.and_then(|name| Mechanism::from_name(name));
        let error = if chosen.is_some() { ErrorCode::None } else { ErrorCode::UnsupportedSaslMechanism };
        let mechanisms = security.mechanisms.iter().map(|name| text(*name)).collect();
        let response = SaslHandshakeResponse::default().with_error_code(error.code()).with_mechanisms(mechanisms);
        write(stream, encode(&header, response)?).await?;
        let chosen = chosen.ok_or(Close::Login(LoginError::Unsupported("the client's mechanism")))?;
        return Ok((chosen, header.version > 0));
    }
}

/// Returns the header and body of a request for `api`. A request for any other API is an error: the client does not
/// know that it must log in.
fn request(frame: Bytes, api: ApiKey) -> Result<(RequestHeader, Bytes), Close> {
    match wire::parse_request(frame)? {
        Incoming::Request(header, body) if header.api == api => Ok((header, body)),
        Incoming::Request(header, _) => Err(Close::NotLoggedIn(header.api)),
        Incoming::UnsupportedApiVersions { .. } => Err(Close::NotLoggedIn(ApiKey::ApiVersions)),
    }
}

fn encode<R: Response>(header: &RequestHeader, response: R) -> Result<Bytes, Close> {
    Ok(wire::encode_response(header.version, header.correlation_id, response)?.to_bytes())
}

/// Wraps a message of the mechanism in a SaslAuthenticate response. Without `header` the client uses raw messages, and
/// only a length prefix is added. `lifetime_ms` is the time after which the client must log in again, or 0.
fn answer(header: Option<&RequestHeader>, message: Bytes, lifetime_ms: i64) -> Result<Bytes, Close> {
    if let Some(header) = header {
        let response = SaslAuthenticateResponse::default().with_auth_bytes(message);
        return encode(header, response.with_session_lifetime_ms(lifetime_ms));
    }
    let mut bare = BytesMut::with_capacity(4 + message.len());
    bare.put_u32(u32::try_from(message.len()).unwrap_or(0));
    bare.put(message);
    Ok(bare.freeze())
}

async fn write<S: AsyncWrite + Unpin>(stream: &mut S, mut response: impl Buf) -> Result<(), Close> {
    stream.write_all_buf(&mut response).await?;
    Ok(stream.flush().await?)
}

impl Login<'_> {
    /// Handles one message of the mechanism.
    async fn step(&mut self, message: Bytes) -> Result<Step, LoginError> {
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
        let (env, meta) = (&self.broker.env, &self.broker.meta);
        let image = self.broker.image();
        let config = self.broker.config();
        let now_ms = env.clock.now_ms();
        let secret = meta.directory_id;
        let salt = env.random.bytes();
        let nonce = env.random.bytes();
        let find = move |name: &str, is_token: bool| {
            let known = image.user(name).and_then(|credentials| credentials.get(&scram));
            let token = image.token(name).filter(|token| token.is_valid(now_ms));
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
        let image = self.broker.image();
        let now_ms = self.broker.env.clock.now_ms();
        let token = image.token(id).filter(|token| token.is_valid(now_ms));
        let token = token.ok_or_else(|| LoginError::Rejected(id.to_owned()))?;
        let name = token.owner.strip_prefix("User:").unwrap_or(&token.owner).to_owned();
        Ok(User { name, expires_ms: Some(token.expires_ms), is_by_token: true })
    }

    /// Checks an OAUTHBEARER token. An invalid token gets an error challenge, and the login fails when the client
    /// acknowledges it.
    async fn bearer(&mut self, message: &[u8]) -> Result<Step, LoginError> {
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
    fn same_user(&self, step: Step) -> Result<Step, LoginError> {
        let before = self.peer.principal.as_deref().and_then(|principal| principal.strip_prefix("User:"));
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
        let now_ms = self.broker.env.clock.now_ms();
        let of_token = user.expires_ms.map(|expires_ms| u64::try_from(expires_ms - now_ms).unwrap_or(0));
        let of_mechanism = self.security.login_ms.get(self.mechanism.name()).copied();
        of_token.into_iter().chain(of_mechanism).min()
    }

    async fn plain(&self, message: &[u8]) -> Result<Step, LoginError> {
        let (user, password) = read_plain(message)?;
        if self.broker.check_password(&self.security.plain_users, user, password).await {
            Ok(Step::Done(User::lasting(user.to_owned()), Bytes::new()))
        } else {
            Err(LoginError::Rejected(user.to_owned()))
        }
    }
}
