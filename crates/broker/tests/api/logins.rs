//! Logins by SASL: SaslHandshake (key 17), SaslAuthenticate (key 36) and the users that they need (keys 50 and 51).
//!
//! These scenarios also run on Apache Kafka, which must answer alike (see `main.rs`). `call` records a response for
//! this comparison, and `call_unrecorded` omits one that may differ between two runs.

use model::ErrorCode;
use security::{Scram, ScramClient};
use wire::messages::alter_user_scram_credentials_request::{ScramCredentialDeletion, ScramCredentialUpsertion};
use wire::messages::describe_user_scram_credentials_request::UserName;
use wire::messages::{
    AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest, MetadataRequest, SaslAuthenticateRequest,
    SaslHandshakeRequest,
};

use crate::support::requests::str_bytes;
use crate::support::{Target, error};

fn handshake(mechanism: &str) -> SaslHandshakeRequest {
    SaslHandshakeRequest::default().with_mechanism(str_bytes(mechanism))
}

/// Builds a new password. `mechanism` is 1 for SCRAM-SHA-256, and 2 for SCRAM-SHA-512.
fn upsertion(user: &str, mechanism: i8, iterations: i32) -> ScramCredentialUpsertion {
    let salted = vec![7; if mechanism == 1 { 32 } else { 64 }];
    let new = ScramCredentialUpsertion::default().with_name(str_bytes(user)).with_mechanism(mechanism);
    new.with_iterations(iterations).with_salt("salt".into()).with_salted_password(salted.into())
}

pub(crate) async fn a_wrong_password_is_rejected_and_the_connection_closed(target: Target) {
    let user = target.name("shop");
    drop(target.connect_as(&user).await);
    let mut connection = target.connect_to_log_in().await;
    connection.call(1, &handshake("SCRAM-SHA-512")).await;
    let (mut client, first) = ScramClient::begin(Scram::Sha512, &user, b"nonce");
    let challenge =
        connection.call_unrecorded(2, &SaslAuthenticateRequest::default().with_auth_bytes(first.into())).await;
    let proof = client.answer("wrong", &challenge.auth_bytes).unwrap();
    let rejected = connection.call(2, &SaslAuthenticateRequest::default().with_auth_bytes(proof.into())).await;
    assert_eq!(error(rejected.error_code), ErrorCode::SaslAuthenticationFailed);
    connection.expect_close().await;
}

pub(crate) async fn before_the_login_nothing_else_is_answered(target: Target) {
    let mut connection = target.connect_to_log_in().await;
    connection.send(12, &MetadataRequest::default()).await;
    connection.expect_close().await;
    let mut connection = target.connect_to_log_in().await;
    let rejected = connection.call(1, &handshake("GSSAPI")).await;
    assert_eq!(error(rejected.error_code), ErrorCode::UnsupportedSaslMechanism);
    connection.expect_close().await;
}

pub(crate) async fn a_listener_without_logins_rejects_them(target: Target) {
    let mut connection = target.connect().await;
    connection.call(1, &handshake("SCRAM-SHA-512")).await;
    let rejected = connection.call(2, &SaslAuthenticateRequest::default()).await;
    assert_eq!(error(rejected.error_code), ErrorCode::IllegalSaslState);
}

pub(crate) async fn users_are_changed_and_described(target: Target) {
    let mut connection = target.connect().await;
    let user = target.name("shop");
    let deletion = |mechanism| ScramCredentialDeletion::default().with_name(str_bytes(&user)).with_mechanism(mechanism);
    for (upsertions, deletions) in [
        (vec![upsertion(&user, 1, 4095)], vec![]),
        (vec![upsertion(&user, 1, 16_385)], vec![]),
        (vec![upsertion(&user, 3, 4096)], vec![]),
        (vec![upsertion("", 1, 4096)], vec![]),
        (vec![upsertion(&user, 1, 4096), upsertion(&user, 1, 4096)], vec![]),
        (vec![], vec![deletion(1)]),
        (vec![upsertion(&user, 1, 4096), upsertion(&user, 2, 4096)], vec![]),
        (vec![upsertion(&user, 1, 4096)], vec![]),
        (vec![upsertion(&user, 2, 5000)], vec![]),
    ] {
        let request = AlterUserScramCredentialsRequest::default().with_upsertions(upsertions).with_deletions(deletions);
        connection.call(0, &request).await;
    }
    let named = |names: &[&str]| {
        let users = names.iter().map(|name| UserName::default().with_name(str_bytes(name))).collect();
        DescribeUserScramCredentialsRequest::default().with_users(Some(users))
    };
    while connection.call_unrecorded(0, &named(&[&user])).await.results[0].credential_infos.len() != 2 {
        crate::support::a_moment().await;
    }
    let mut described = connection.call_unrecorded(0, &named(&[&user])).await;
    described.results[0].credential_infos.sort_by_key(|info| info.mechanism); // Kafka has no order
    target.transcript.record(format!("{described:?}"));
    connection.call(0, &named(&[&user, &user])).await;
    connection.call(0, &named(&[&target.name("missing")])).await;
}

scenarios! {
    a_wrong_password_is_rejected_and_the_connection_closed
    before_the_login_nothing_else_is_answered
    a_listener_without_logins_rejects_them
    users_are_changed_and_described
}
