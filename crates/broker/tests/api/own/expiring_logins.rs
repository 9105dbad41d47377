//! Logins that expire (KIP-368), and logins by signed tokens (OAUTHBEARER).

use std::io::IoSlice;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use disk::{Disk, Open, SimDisk};
use model::{Clock, ErrorCode};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use security::{Scram, ScramClient, bearer_message};
use wire::messages::{MetadataRequest, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest};

use crate::audit::Log;
use crate::own::in_process::SimulatedClock;
use crate::own::{start, target};
use crate::support::requests::str_bytes;
use crate::support::{Connection, Target, error};

async fn handshake(connection: &mut Connection, mechanism: &str) {
    let answer =
        connection.call_unrecorded(1, &SaslHandshakeRequest::default().with_mechanism(str_bytes(mechanism))).await;
    assert_eq!(error(answer.error_code), ErrorCode::None);
}

/// Sends one message of the login.
async fn say(connection: &mut Connection, message: Vec<u8>) -> SaslAuthenticateResponse {
    connection.call_unrecorded(2, &SaslAuthenticateRequest::default().with_auth_bytes(message.into())).await
}

/// Logs in again on the same connection, with the password of the tests.
async fn log_in_again(connection: &mut Connection, user: &str) -> SaslAuthenticateResponse {
    handshake(connection, "SCRAM-SHA-512").await;
    let (mut client, first) = ScramClient::begin(Scram::Sha512, user, b"nonce");
    let challenge = say(connection, first).await;
    let proof = client.answer("secret", &challenge.auth_bytes).unwrap();
    say(connection, proof).await
}

#[tokio::test(start_paused = true)]
async fn a_client_logs_in_again_before_its_login_expires_or_is_cut_off() {
    let limit = ["connections.max.reauth.ms=5000"];
    let target = target("logins::again", &Rc::new(start(&SimDisk::new(0), &limit).await));
    let mut connection = target.connect_as("shop").await;
    for _ in 0..3 {
        tokio::time::sleep(Duration::from_secs(4)).await;
        assert_eq!(log_in_again(&mut connection, "shop").await.session_lifetime_ms, 5000);
        connection.call_unrecorded(12, &MetadataRequest::default()).await;
    }
    drop(target.connect_as("other").await);
    tokio::time::sleep(Duration::from_secs(2)).await;
    let rejected = log_in_again(&mut connection, "other").await;
    assert_eq!(error(rejected.error_code), ErrorCode::SaslAuthenticationFailed);
    connection.expect_close().await;

    let mut late = target.connect_as("shop").await;
    tokio::time::sleep(Duration::from_millis(5001)).await;
    late.send(12, &MetadataRequest::default()).await;
    late.expect_close().await;
}

#[tokio::test(start_paused = true)]
async fn the_first_reauthentication_may_follow_the_login_at_once_but_the_second_may_not() {
    let target = target("logins::often", &Rc::new(start(&SimDisk::new(0), &["connections.max.reauth.ms=5000"]).await));
    let mut connection = target.connect_as("shop").await;
    assert_eq!(log_in_again(&mut connection, "shop").await.session_lifetime_ms, 5000);
    let again = SaslHandshakeRequest::default().with_mechanism(str_bytes("SCRAM-SHA-512"));
    assert_eq!(error(connection.call_unrecorded(1, &again).await.error_code), ErrorCode::IllegalSaslState);
}

/// An issuer of tokens, whose public key is in a file.
struct Issuer(EcdsaKeyPair, SystemRandom);

impl Issuer {
    fn new(disk: &SimDisk) -> Self {
        let random = SystemRandom::new();
        let key = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).unwrap();
        let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, key.as_ref(), &random).unwrap();
        let point = pair.public_key().as_ref();
        let [x, y] = [&point[1..33], &point[33..]].map(|half| URL_SAFE_NO_PAD.encode(half));
        let keys = format!(r#"{{"keys":[{{"kty":"EC","kid":"one","crv":"P-256","x":"{x}","y":"{y}"}}]}}"#);
        disk.create_dir_all(Path::new("/keys")).unwrap();
        let file = disk.open(Path::new("/keys/jwks.json"), Open::Create).unwrap();
        file.write_all_at(&[IoSlice::new(keys.as_bytes())], 0).unwrap();
        Issuer(pair, random)
    }

    fn token(&self, user: &str, audience: &str, lasts_s: u64) -> String {
        let now = SimulatedClock.now_ms().unsigned_abs() / 1000;
        let expires = now + lasts_s;
        let header = r#"{"alg":"ES256","kid":"one"}"#.to_owned();
        let claims = format!(r#"{{"iss":"id","aud":"{audience}","sub":"{user}","iat":{now},"exp":{expires}}}"#);
        let signed = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
        let signature = self.0.sign(&self.1, signed.as_bytes()).unwrap();
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature.as_ref()))
    }
}

/// Logs in with a token.
async fn log_in_with(target: &Target, token: &str) -> (Connection, SaslAuthenticateResponse) {
    let mut connection = target.connect_to_log_in().await;
    handshake(&mut connection, "OAUTHBEARER").await;
    let answer = say(&mut connection, bearer_message(token, &[])).await;
    (connection, answer)
}

#[tokio::test(start_paused = true)]
async fn a_client_with_a_signed_token_is_the_user_that_it_names() {
    let disk = SimDisk::new(0);
    let issuer = Issuer::new(&disk);
    let settings = [
        "sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url=file:///keys/jwks.json",
        "sasl.oauthbearer.expected.issuer=id",
        "sasl.oauthbearer.expected.audience=kafka",
    ];
    let target = target("logins::token", &Rc::new(start(&disk, &settings).await));
    let (mut connection, answer) = log_in_with(&target, &issuer.token("shop", "kafka", 60)).await;
    assert_eq!((error(answer.error_code), answer.auth_bytes.len()), (ErrorCode::None, 0));
    assert!((1..=60_000).contains(&answer.session_lifetime_ms), "{}", answer.session_lifetime_ms);
    connection.call_unrecorded(12, &MetadataRequest::default()).await;

    let (connection, answer) = log_in_with(&target, &issuer.token("shop", "web", 60)).await;
    assert_eq!(answer.auth_bytes, r#"{"status":"invalid_token"}"#);
    // kafkajs hangs up now, without the response that the broker waits for.
    let (log, _guard) = Log::record();
    drop(connection);
    log.wait_for("connection rejected").await;

    let (mut connection, _) = log_in_with(&target, &issuer.token("shop", "web", 60)).await;
    let rejected = say(&mut connection, vec![1]).await;
    assert_eq!(error(rejected.error_code), ErrorCode::SaslAuthenticationFailed);
    connection.expect_close().await;
}
