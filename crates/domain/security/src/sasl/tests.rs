//! Tests of each mechanism, with the examples from the RFCs and messages that must be rejected.

use proptest::prelude::*;

use super::*;

const SECRET: &[u8] = b"of the broker";

fn credential(password: &str) -> Credential {
    Credential::new(Scram::Sha256, password, b"salt".to_vec(), 10)
}

/// Authenticates as `user`, and returns the user name that the broker accepted.
fn log_in(user: &str, password: &str, known: &Credential) -> Result<String, LoginError> {
    let (mut client, first) = ScramClient::begin(Scram::Sha256, user, b"client");
    let (server, challenge) = ScramServer::begin(Scram::Sha256, &first, b"server", |_, _| known.clone())?;
    let (user, proof) = server.finish(&client.answer(password, &challenge)?)?;
    client.finish(&proof)?;
    Ok(user)
}

/// Returns the server of the example in RFC 7677, after its challenge.
fn server_of_rfc_7677() -> ScramServer {
    let salt = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, "W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
    let known = Credential::new(Scram::Sha256, "pencil", salt, 4096);
    ScramServer {
        mechanism: Scram::Sha256,
        user: "user".into(),
        credential: known,
        client_first: "n=user,r=rOprNGfwEbeRWgbNEkqO".into(),
        client_nonce: "rOprNGfwEbeRWgbNEkqO".into(),
        header: "n,,".into(),
        challenge: "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096".into(),
        nonce: "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0".into(),
        by_token: false,
    }
}

#[test]
fn the_messages_are_those_of_rfc_7677() {
    let answer = b"c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                   p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
    let (user, proof) = server_of_rfc_7677().finish(answer).unwrap();
    assert_eq!((&*user, &*proof), ("user", &b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="[..]));
}

#[test]
fn a_client_may_send_its_own_nonce_twice() {
    let answer = b"c=biws,r=rOprNGfwEbeRWgbNEkqOrOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                   p=1Y75+q7XaCGJj/r6vyQWwoNxSzV5ksS8xhp5Lqyriec=";
    assert_eq!(server_of_rfc_7677().finish(answer).unwrap().0, "user");
}

#[test]
fn only_the_right_password_logs_in() {
    let known = credential("right");
    assert_eq!(log_in("a,b=c", "right", &known), Ok("a,b=c".to_owned()));
    assert_eq!(log_in("shop", "wrong", &known), Err(LoginError::Rejected("shop".into())));
    assert!(known.fits(Scram::Sha256, "right") && !known.fits(Scram::Sha256, "wrong"));
}

#[test]
fn an_unknown_user_gets_a_challenge_like_any_other_and_never_logs_in() {
    let nobody = Credential::of_nobody(Scram::Sha256, "ghost", SECRET);
    assert_eq!(nobody.salt, Credential::of_nobody(Scram::Sha256, "ghost", SECRET).salt);
    assert_ne!(nobody.salt, Credential::of_nobody(Scram::Sha256, "other", SECRET).salt);
    assert_eq!(log_in("ghost", "", &nobody), Err(LoginError::Rejected("ghost".into())));
}

#[test]
fn a_recorded_response_is_rejected() {
    let known = credential("right");
    let (mut client, first) = ScramClient::begin(Scram::Sha256, "shop", b"client");
    let begin = |nonce| ScramServer::begin(Scram::Sha256, &first, nonce, |_, _| known.clone()).unwrap();
    let (_, challenge) = begin(b"one");
    let answer = client.answer("right", &challenge).unwrap();
    assert_eq!(begin(b"two").0.finish(&answer), Err(LoginError::OtherChallenge));
}

#[test]
fn a_client_notices_a_broker_that_does_not_know_the_password() {
    let (mut client, first) = ScramClient::begin(Scram::Sha512, "shop", b"client");
    let guessed = Credential::new(Scram::Sha512, "guess", b"salt".to_vec(), 4096);
    let (_, challenge) = ScramServer::begin(Scram::Sha512, &first, b"server", |_, _| guessed).unwrap();
    client.answer("right", &challenge).unwrap();
    assert_eq!(client.finish(b"v=AAAA"), Err(LoginError::Impostor("shop".into())));
}

#[test]
fn plain_has_a_user_and_a_password_and_nobody_else() {
    assert_eq!(read_plain(&plain_message("shop", "secret")), Ok(("shop", "secret")));
    assert_eq!(read_plain(b"shop\0shop\0secret"), Ok(("shop", "secret")));
    assert!(matches!(read_plain(b"admin\0shop\0secret"), Err(LoginError::Unsupported(_))));
    for message in [&b""[..], b"shop", b"\0shop\0", b"\0\0secret", b"\0shop\0secret\0more", b"\0\xff\0secret"] {
        assert!(matches!(read_plain(message), Err(LoginError::Malformed(_))), "{message:?}");
    }
}

proptest! {
    #[test]
    fn no_message_of_a_stranger_logs_in(first in "n,,n=.{0,9},r=.{0,9}", last in "c=biws,r=.{0,40},p=.{0,20}") {
        if let Ok((server, _)) = ScramServer::begin(Scram::Sha256, first.as_bytes(), b"nonce", |_, _| credential("right")) {
            prop_assert!(server.finish(last.as_bytes()).is_err());
        }
    }
}

#[test]
fn a_bearer_shows_a_token_and_says_who_it_is_at_most() {
    let message = bearer_message("a.b-c_d.e", &[]);
    assert_eq!(Bearer::read(&message), Ok(Bearer { token: "a.b-c_d.e", acts_as: "" }));
    let more = b"n,a=shop,\x01auth=bearer  t\x01trace=7\x01\x01";
    assert_eq!(Bearer::read(more), Ok(Bearer { token: "t", acts_as: "shop" }));
    for wrong in [
        &b""[..],
        b"n,,auth=Bearer t",
        b"n,,\x01\x01",
        b"n,,\x01auth=Basic t\x01\x01",
        b"n,,\x01auth=Bearer \x01\x01",
        b"n,,\x01auth=Bearer t\x01auth=Bearer u\x01\x01",
        b"y,,\x01auth=Bearer t\x01\x01",
        b"n,,\x01auth=Bearer t\x01",
    ] {
        assert!(Bearer::read(wrong).is_err(), "{}", wrong.escape_ascii());
    }
}
