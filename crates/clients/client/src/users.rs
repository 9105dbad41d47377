//! Users and their passwords.

use model::{ErrorCode, Random, SystemRandom};
use security::{ENDS_TOKENS, Scram};
use wire::StrBytes;
use wire::messages::alter_user_scram_credentials_request::{ScramCredentialDeletion, ScramCredentialUpsertion};
use wire::messages::{AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest};

use crate::{Client, ClientError};

/// A user that can log in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// The user's name.
    pub name: String,
    /// The mechanisms for which the user has a password.
    pub mechanisms: Vec<Scram>,
}

impl Client {
    /// Returns all users, sorted by name.
    pub async fn users(&self) -> Result<Vec<User>, ClientError> {
        let answer = self.call_any(&DescribeUserScramCredentialsRequest::default().with_users(None)).await?;
        let what = || "listing users".to_owned();
        ClientError::check(answer.error_code, what, answer.error_message.as_ref())?;
        let users = answer.results.iter().map(|user| User {
            name: user.user.to_string(),
            mechanisms: user.credential_infos.iter().filter_map(|info| Scram::from_code(info.mechanism)).collect(),
        });
        Ok(users.collect())
    }

    /// Creates a user, or changes the user's password. The password does not leave this machine: the broker gets a
    /// salted hash for each mechanism, one after the other, since Kafka rejects several at once.
    pub async fn set_password(&self, user: &str, password: &str) -> Result<(), ClientError> {
        for mechanism in Scram::ALL {
            let salt = SystemRandom.bytes().to_vec();
            let salted = mechanism.salted(password, &salt, Scram::MIN_ITERATIONS);
            let upsertion = ScramCredentialUpsertion::default()
                .with_name(StrBytes::from_string(user.to_owned()))
                .with_mechanism(mechanism.code())
                .with_iterations(Scram::MIN_ITERATIONS.cast_signed())
                .with_salt(salt.into())
                .with_salted_password(salted.into());
            let request = AlterUserScramCredentialsRequest::default().with_upsertions(vec![upsertion]);
            self.alter_user(user, "setting the password of", request).await?;
        }
        Ok(())
    }

    /// Removes a user's passwords and delegation tokens, so that nobody can log in as this user any more.
    pub async fn remove_user(&self, user: &User) -> Result<(), ClientError> {
        // Until a hash from RabbitMQ is gone, a login may add a password for SCRAM-SHA-512.
        let may_be_added = (user.mechanisms == [security::ImportedHash::MECHANISM]).then_some(&Scram::Sha512);
        for mechanism in user.mechanisms.iter().chain(may_be_added) {
            let name = StrBytes::from_string(user.name.clone());
            let deletion = ScramCredentialDeletion::default().with_name(name).with_mechanism(mechanism.code());
            let request = AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion]);
            let request = request.with_unknown_tagged_field(ENDS_TOKENS, Default::default());
            match self.alter_user(&user.name, "removing", request).await {
                Err(error)
                    if error.code() == Some(model::ErrorCode::ResourceNotFound) && may_be_added == Some(mechanism) => {}
                removed => removed?,
            }
        }
        Ok(())
    }

    async fn alter_user(
        &self,
        user: &str,
        what: &str,
        request: AlterUserScramCredentialsRequest,
    ) -> Result<(), ClientError> {
        let answer = self.call_controller(&request).await?;
        let what = || format!("{what} user '{user}'");
        match answer.results.first() {
            Some(result) => ClientError::check(result.error_code, what, result.error_message.as_ref()),
            None => Err(ClientError::rejected(what(), ErrorCode::UnknownServerError, None)),
        }
    }
}
