//! Messages of clients that nobody knows yet: SASL, signed tokens, certificates, key stores, and rules for names. The
//! first byte chooses the format.

use security::{
    Bearer, Credential, NameRules, Scram, ScramServer, StorePasswords, TokenKeys, TokenRules, read_key_store,
    read_plain, read_trust_store, subject,
};

/// A public key, so that tokens reach the check of their signature.
const KEYS: &[u8] = br#"{"keys":[{"kty":"EC","crv":"P-256","x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU","y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"}]}"#;

pub(crate) fn run(input: &[u8]) {
    let Some((format, message)) = input.split_first() else { return };
    let passwords = StorePasswords::default();
    match format % 8 {
        0 => drop(read_plain(message)),
        1 => scram(message),
        2 => drop(Bearer::read(message)),
        3 => {
            let keys = TokenKeys::read(KEYS).expect("the keys are well-formed");
            let token = String::from_utf8_lossy(message);
            let rules = TokenRules { name_claim: "sub".into(), ..TokenRules::default() };
            assert!(rules.check(&token, &keys, 0).is_err(), "nobody has signed this token");
        }
        4 => drop(TokenKeys::read(message)),
        5 => drop(subject(message)),
        6 => drop((read_key_store(message, &passwords), read_trust_store(message, &passwords))),
        _ => {
            if let Ok(rules) = NameRules::parse(&String::from_utf8_lossy(message)) {
                rules.apply("CN=shop,O=Example");
            }
        }
    }
}

/// Plays both messages of a login, which a zero byte separates. Nobody knows the password.
fn scram(messages: &[u8]) {
    let (first, last) = messages.split_at(messages.iter().position(|byte| *byte == 0).unwrap_or(messages.len()));
    let nobody = |user: &str, _| Credential::of_nobody(Scram::Sha256, user, b"secret");
    if let Ok((server, _)) = ScramServer::begin(Scram::Sha256, first, b"nonce", nobody) {
        assert!(server.finish(last.get(1..).unwrap_or_default()).is_err(), "nobody can log in");
    }
}
