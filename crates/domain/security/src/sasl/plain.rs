//! PLAIN (RFC 4616): the client sends its password in cleartext, so the connection should be encrypted.

use super::LoginError;

/// Reads the client's only message. Returns the user and the password.
pub fn read_plain(message: &[u8]) -> Result<(&str, &str), LoginError> {
    let malformed = LoginError::Malformed("user and password of PLAIN");
    let text = std::str::from_utf8(message).map_err(|_| malformed.clone())?;
    let mut parts = text.split('\0');
    let (Some(acts_as), Some(user), Some(password), None) = (parts.next(), parts.next(), parts.next(), parts.next())
    else {
        return Err(malformed);
    };
    if user.is_empty() || password.is_empty() {
        return Err(malformed);
    }
    if !acts_as.is_empty() && acts_as != user {
        return Err(LoginError::Unsupported("a login on behalf of another user"));
    }
    Ok((user, password))
}

/// Builds the client's only message.
pub fn plain_message(user: &str, password: &str) -> Vec<u8> {
    format!("\0{user}\0{password}").into_bytes()
}
