//! Carries the messages of a SASL login in Kafka's requests.
//!
//! Until the client has authenticated, it may only send ApiVersions and SASL requests. These are limited in size
//! (`sasl.server.max.receive.size`), and the login has a timeout.

use std::sync::Arc;
use std::time::Duration;

use access::{LoggedIn, Login, Mechanism, Step};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use config::ListenerSecurity;
use model::ErrorCode;
use security::{LoginError, TOKEN_REJECTED, TokenError};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;
use wire::messages::{
    Response, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use wire::{ApiKey, Incoming, RequestHeader};

use crate::connection::request_reader::RequestReader;
use crate::connection::state::KafkaPeer;
use crate::request::dispatch;
use crate::request::error::Close;
use crate::request::text::text;

/// The timeout for a login. Clients normally log in right after they connect.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);

/// Lets a client log in. `first` is its first request, if it was read already.
pub(crate) async fn log_in<S>(
    peer: &Arc<KafkaPeer>,
    inbox: &mut RequestReader,
    stream: &mut S,
    first: Option<Bytes>,
) -> Result<LoggedIn, Close>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let config = peer.kafka.broker.config();
    let security = config.listener(&peer.listener.name).map(|listener| &listener.security);
    inbox.limit(config.sasl_server_max_receive_size());
    let none = ListenerSecurity::NONE;
    let security = security.unwrap_or(&none);
    let done = timeout(LOGIN_TIMEOUT, converse(peer, security, inbox, stream, first)).await;
    inbox.limit(config.socket_request_max_bytes());
    done.unwrap_or(Err(Close::LoginTooSlow))
}

/// Runs the handshake and the messages of the mechanism, until the client is logged in or rejected.
async fn converse<S>(
    peer: &Arc<KafkaPeer>,
    security: &ListenerSecurity,
    inbox: &mut RequestReader,
    stream: &mut S,
    first: Option<Bytes>,
) -> Result<LoggedIn, Close>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let (mechanism, wraps) = choose(peer, security, inbox, stream, first).await?;
    let mut login = Login::new(&peer.kafka.broker.access, peer, security, mechanism);
    loop {
        // Some clients hang up as soon as they learn that their token is rejected.
        let frame = inbox.next(stream, false).await;
        let (frame, _share) = frame.map_err(|err| login.take_rejection().map_or(err, Close::Login))?;
        let (header, message) = if wraps {
            let (header, body) = request(frame, ApiKey::SaslAuthenticate)?;
            let request: SaslAuthenticateRequest = wire::decode(header.version, body)?;
            (Some(header), request.auth_bytes)
        } else {
            (None, frame)
        };
        match login.step(message).await {
            Ok(Step::Challenge(challenge)) => write(stream, answer(header.as_ref(), challenge, 0)?).await?,
            Ok(Step::Done(logged_in, last)) => {
                let lifetime_ms = logged_in.lifetime_ms.map_or(0, |ms| i64::try_from(ms).unwrap_or(i64::MAX));
                write(stream, answer(header.as_ref(), last, lifetime_ms)?).await?;
                return Ok(logged_in);
            }
            // Clients reconnect after a closed connection, but give up after a failed authentication.
            Err(err @ LoginError::Token(TokenError::KeysUnavailable)) => return Err(Close::Login(err)),
            Err(err) => {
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
    peer: &Arc<KafkaPeer>,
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
            write(stream, dispatch::begin(peer, frame).await?.response.await?.frame).await?;
            continue;
        }
        let (header, body) = request(frame, ApiKey::SaslHandshake)?;
        let requested: SaslHandshakeRequest = wire::decode(header.version, body)?;
        let known = security.mechanisms.iter().find(|name| **name == requested.mechanism.as_str());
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
