//! Authenticates single requests by their signatures.

use security::{SignedRequest, access_key_secret};

use super::LoggedIn;
use crate::service::AccessControl;

/// The reason why a signature was rejected.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub enum SignatureError {
    /// The key does not exist.
    #[error("the access key is unknown or revoked; create one with `tidelog user key add`")]
    UnknownKey,
    /// This broker can't derive the key's secret.
    #[error(
        "the access key was created with another access.key.secret; set the same on all brokers, or create a new key"
    )]
    OtherMasterSecret,
    /// The signature does not fit the request.
    #[error("the signature does not match; check the secret access key, and that no proxy changes the Host header")]
    Mismatch,
}

impl AccessControl {
    /// Logs a client in for one request. A failure is returned only after the login delay.
    pub async fn log_in_with_signature(
        &self,
        key_id: &str,
        request: &SignedRequest<'_>,
        signature: &str,
    ) -> Result<LoggedIn, SignatureError> {
        let result = self.check_signature(key_id, request, signature);
        if result.is_err() {
            self.delay_failed_login().await;
        }
        result
    }

    fn check_signature(
        &self,
        key_id: &str,
        request: &SignedRequest<'_>,
        signature: &str,
    ) -> Result<LoggedIn, SignatureError> {
        let image = self.image();
        let key = image.token(key_id).filter(|token| token.is_access_key()).ok_or(SignatureError::UnknownKey)?;
        let secret = self.config().access_key_secret().and_then(|master| access_key_secret(master, key_id));
        if !request.is_signed_with(&secret.ok_or(SignatureError::OtherMasterSecret)?, signature) {
            return Err(SignatureError::Mismatch);
        }
        Ok(LoggedIn {
            principal: key.owner.as_str().into(),
            is_by_token: true,
            lifetime_ms: None,
            renewal: None,
            access_key: Some(key_id.into()),
        })
    }
}
