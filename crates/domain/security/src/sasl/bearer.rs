//! OAUTHBEARER (RFC 7628): the client presents a token signed by an identity provider.

use super::LoginError;

/// The byte between the parts of a message.
const SEPARATOR: char = '\x01';

/// The client's response to [`TOKEN_REJECTED`], after which authentication fails.
pub const BEARER_GIVES_UP: &[u8] = b"\x01";

/// The broker's response to a rejected token.
pub const TOKEN_REJECTED: &[u8] = br#"{"status":"invalid_token"}"#;

/// The client's first message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bearer<'a> {
    /// The token.
    pub token: &'a str,
    /// The authorization identity (authzid), or an empty string. If set, it must match the token's user.
    pub acts_as: &'a str,
}

impl<'a> Bearer<'a> {
    /// Parses `n,a=user,` followed by `auth=Bearer token`, with separators between them. Other fields are extensions
    /// for plug-ins, and are skipped.
    pub fn read(message: &'a [u8]) -> Result<Bearer<'a>, LoginError> {
        let malformed = || LoginError::Malformed("message of OAUTHBEARER");
        let text = std::str::from_utf8(message).map_err(|_| malformed())?;
        let (header, fields) = text.split_once(SEPARATOR).ok_or_else(malformed)?;
        let acts_as = header.strip_prefix("n,").and_then(|rest| rest.strip_suffix(',')).ok_or_else(malformed)?;
        let acts_as = if acts_as.is_empty() { "" } else { acts_as.strip_prefix("a=").ok_or_else(malformed)? };
        let fields = fields.strip_suffix("\x01\x01").ok_or_else(malformed)?;
        let mut authorizations = fields.split(SEPARATOR).filter_map(|field| field.strip_prefix("auth="));
        let (Some(authorization), None) = (authorizations.next(), authorizations.next()) else {
            return Err(malformed());
        };
        let (scheme, token) = authorization.split_once(' ').ok_or_else(malformed)?;
        let token = token.trim_start_matches(' ');
        if !scheme.eq_ignore_ascii_case("bearer") || token.is_empty() {
            return Err(malformed());
        }
        Ok(Bearer { token, acts_as })
    }
}

/// Builds the client's first message. `extensions` are names and values for the broker's plug-ins (KIP-342).
pub fn bearer_message(token: &str, extensions: &[(String, String)]) -> Vec<u8> {
    let extensions: String = extensions.iter().map(|(name, value)| format!("{name}={value}{SEPARATOR}")).collect();
    format!("n,,{SEPARATOR}auth=Bearer {token}{SEPARATOR}{extensions}{SEPARATOR}").into_bytes()
}
