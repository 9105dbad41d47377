//! Users, and what stays of them when they are removed.

use std::rc::Rc;

use bytes::Bytes;
use disk::SimDisk;
use model::ErrorCode;
use security::{ENDS_TOKENS, Scram, plain_message};
use wire::messages::alter_user_scram_credentials_request::{ScramCredentialDeletion, ScramCredentialUpsertion};
use wire::messages::{AlterUserScramCredentialsRequest, SaslAuthenticateRequest, SaslHandshakeRequest};

use crate::delegation_tokens::{create, log_in};
use crate::own::{start, target};
use crate::support::requests::str_bytes;
use crate::support::{Target, error};

/// Removes a user's password, and returns the error.
async fn remove(target: &Target, user: &str, ends_tokens: bool) -> ErrorCode {
    let deletion = ScramCredentialDeletion::default().with_name(str_bytes(user)).with_mechanism(Scram::Sha512.code());
    let mut request = AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion]);
    if ends_tokens {
        request = request.with_unknown_tagged_field(ENDS_TOKENS, Bytes::new());
    }
    error(target.connect().await.call_unrecorded(0, &request).await.results[0].error_code)
}

#[tokio::test(start_paused = true)]
async fn a_removed_user_loses_its_delegation_tokens_if_the_request_says_so() {
    let target = target("users::tokens", &Rc::new(start(&SimDisk::new(0), &[]).await));
    let token = target.connect_as("jobs").await.call_unrecorded(3, &create()).await;
    let of_other = target.connect_as("shop").await.call_unrecorded(3, &create()).await;
    assert_eq!(remove(&target, "jobs", false).await, ErrorCode::None);
    assert!(log_in(&target, &token.token_id, &token.hmac).await.is_some(), "as in Kafka");

    drop(target.connect_as("jobs").await);
    assert_eq!(remove(&target, "jobs", true).await, ErrorCode::None);
    assert!(log_in(&target, &token.token_id, &token.hmac).await.is_none());
    drop(target.connect_as("jobs").await);
    assert!(
        log_in(&target, &token.token_id, &token.hmac).await.is_none(),
        "a new user of the same name is another one"
    );
    assert!(log_in(&target, &of_other.token_id, &of_other.hmac).await.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_configuration_that_names_the_users_of_plain_names_all_of_them() {
    const PLAIN: &str = "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512";
    const USERS: &str = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
                         user_cook=\"of cook\";";
    let log_in = async |target: &Target, user: &str, password: &str| {
        let mut connection = target.connect_to_log_in().await;
        connection.call_unrecorded(1, &SaslHandshakeRequest::default().with_mechanism(str_bytes("PLAIN"))).await;
        let message = SaslAuthenticateRequest::default().with_auth_bytes(plain_message(user, password).into());
        error(connection.call_unrecorded(2, &message).await.error_code)
    };
    let named = target("users::named", &Rc::new(start(&SimDisk::new(0), &[PLAIN, USERS]).await));
    drop(named.connect_as("shop").await);
    assert_eq!(log_in(&named, "cook", "of cook").await, ErrorCode::None);
    assert_eq!(log_in(&named, "shop", "secret").await, ErrorCode::SaslAuthenticationFailed);
    let not_named = target("users::others", &Rc::new(start(&SimDisk::new(0), &[PLAIN]).await));
    drop(not_named.connect_as("shop").await);
    assert_eq!(log_in(&not_named, "shop", "secret").await, ErrorCode::None);
}

#[tokio::test(start_paused = true)]
async fn no_user_can_be_named_like_all_of_them() {
    let target = target("users::all", &Rc::new(start(&SimDisk::new(0), &[]).await));
    let everybody = ScramCredentialUpsertion::default().with_name(str_bytes("*")).with_mechanism(2);
    let everybody = everybody.with_iterations(4096).with_salt("salt".into()).with_salted_password(vec![7; 64].into());
    let request = AlterUserScramCredentialsRequest::default().with_upsertions(vec![everybody]);
    let rejected = target.connect().await.call_unrecorded(0, &request).await;
    assert_eq!(error(rejected.results[0].error_code), ErrorCode::UnacceptableCredential);
    assert_eq!(remove(&target, "*", false).await, ErrorCode::ResourceNotFound, "one from before can be removed");
}
