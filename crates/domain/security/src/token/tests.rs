//! Tests with valid and forged tokens from a test issuer.

use base64::engine::general_purpose::URL_SAFE;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::json;

use super::*;

const NOW_MS: i64 = 1_800_000_000_000;

/// An issuer of tokens, with one key.
struct Issuer {
    pair: EcdsaKeyPair,
    random: SystemRandom,
}

impl Issuer {
    fn new() -> Self {
        let random = SystemRandom::new();
        let key = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).unwrap();
        let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, key.as_ref(), &random).unwrap();
        Issuer { pair, random }
    }

    fn keys(&self) -> TokenKeys {
        let point = self.pair.public_key().as_ref();
        let [x, y] = [&point[1..33], &point[33..]].map(|half| URL_SAFE_NO_PAD.encode(half));
        let other = json!({ "kty": "RSA", "use": "enc", "n": "AQAB", "e": "AQAB" });
        let own = json!({ "kty": "EC", "kid": "one", "crv": "P-256", "x": x, "y": y });
        TokenKeys::read(json!({ "keys": [other, own] }).to_string().as_bytes()).unwrap()
    }

    fn sign(&self, header: &Value, claims: &Value) -> String {
        let signed = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = self.pair.sign(&self.random, signed.as_bytes()).unwrap();
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature.as_ref()))
    }
}

fn claims() -> Value {
    let now = NOW_MS / 1000;
    json!({ "iss": "https://id.example", "aud": ["web", "kafka"], "sub": "shop", "iat": now - 10, "exp": now + 60 })
}

fn rules() -> TokenRules {
    TokenRules {
        issuer: Some("https://id.example".into()),
        audiences: vec!["kafka".into()],
        clock_skew_ms: 30_000,
        name_claim: "sub".into(),
    }
}

#[test]
fn keys_are_read_as_issuers_write_them() {
    let issuer = Issuer::new();
    let point = issuer.pair.public_key().as_ref();
    // A leading zero byte and Base64 padding make no difference.
    let [x, y] = [&point[1..33], &point[33..]].map(|half| URL_SAFE.encode([&[0], half].concat()));
    let key = json!({ "keys": [{ "kty": "EC", "kid": "one", "crv": "P-256", "x": x, "y": y }] });
    let keys = TokenKeys::read(key.to_string().as_bytes()).unwrap();
    let token = issuer.sign(&json!({ "alg": "ES256", "kid": "one" }), &claims());
    assert!(rules().check(&token, &keys, NOW_MS).is_ok());
}

#[test]
fn a_signed_token_names_its_user_until_it_expires() {
    let issuer = Issuer::new();
    let header = json!({ "alg": "ES256", "kid": "one" });
    let (token, keys) = (issuer.sign(&header, &claims()), issuer.keys());
    let expected = Token { user: "shop".into(), expires_ms: NOW_MS + 60_000 };
    assert_eq!(rules().check(&token, &keys, NOW_MS), Ok(expected.clone()));
    assert_eq!(rules().check(&token, &keys, NOW_MS + 89_000), Ok(expected), "the clocks may differ by 30 s");
    assert_eq!(rules().check(&token, &keys, NOW_MS + 90_000), Err(TokenError::Time));
    let no_id = issuer.sign(&json!({ "alg": "ES256" }), &claims());
    assert!(rules().check(&no_id, &keys, NOW_MS).is_ok());
}

#[test]
fn a_token_must_be_signed_by_a_known_key_with_its_own_algorithm() {
    let (issuer, other) = (Issuer::new(), Issuer::new());
    let header = json!({ "alg": "ES256", "kid": "one" });
    let token = issuer.sign(&header, &claims());
    assert_eq!(rules().check(&token, &other.keys(), NOW_MS), Err(TokenError::Signature));
    for wrong in [json!({ "alg": "none" }), json!({ "alg": "HS256" }), json!({ "alg": "ES256", "kid": "two" })] {
        let rejected = rules().check(&issuer.sign(&wrong, &claims()), &issuer.keys(), NOW_MS);
        assert!(matches!(rejected, Err(TokenError::UnknownKey(_))), "{wrong} {rejected:?}");
    }
    let changed = json!({ "sub": "admin", "iat": 0, "exp": i64::MAX });
    let parts: Vec<&str> = token.split('.').collect();
    let forged = [parts[0], &URL_SAFE_NO_PAD.encode(changed.to_string()), parts[2]].join(".");
    assert_eq!(rules().check(&forged, &issuer.keys(), NOW_MS), Err(TokenError::Signature));
    for end in 0..token.len() {
        assert!(rules().check(&token[..end], &issuer.keys(), NOW_MS).is_err());
    }
}

#[test]
fn a_token_for_something_else_is_rejected() {
    let issuer = Issuer::new();
    let check = |claim: &str, value: Value, rules: &TokenRules| {
        let mut claims = claims();
        claims[claim] = value;
        rules.check(&issuer.sign(&json!({ "alg": "ES256" }), &claims), &issuer.keys(), NOW_MS).map(|token| token.user)
    };
    assert_eq!(check("aud", json!("web"), &rules()), Err(TokenError::Audience));
    assert_eq!(check("aud", json!("kafka"), &rules()), Ok("shop".into()));
    assert_eq!(
        check("iss", json!("https://other.example"), &rules()),
        Err(TokenError::Issuer("https://other.example".into()))
    );
    assert_eq!(check("nbf", json!(NOW_MS / 1000 + 40), &rules()), Err(TokenError::Time));
    assert_eq!(check("sub", json!(" "), &rules()), Err(TokenError::Missing("sub".into())));
    assert_eq!(check("exp", json!("soon"), &rules()), Err(TokenError::Missing("exp".into())));
    let by_mail = TokenRules { name_claim: "email".into(), ..rules() };
    assert_eq!(check("email", json!("shop@example.com"), &by_mail), Ok("shop@example.com".into()));
}

#[test]
fn keys_that_cannot_check_signatures_are_skipped() {
    assert!(matches!(TokenKeys::read(b"<html>"), Err(InvalidKeys::Format { line: 1, .. })));
    assert_eq!(TokenKeys::read(br#"{"keys":[{"kty":"oct","k":"c2VjcmV0"}]}"#).unwrap_err(), InvalidKeys::Empty);
}
