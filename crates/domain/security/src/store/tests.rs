//! The samples were generated with Java's keytool and OpenSSL, all with the same certificate. The passwords are
//! `storepass`, and `keypass` for the private keys in `key.jks` and `locked.pem`.

use x509_parser::pem::Pem;

use super::*;

const CERTIFICATE: &[u8] = include_bytes!("samples/certificate.der");

fn passwords(store: &str, key: Option<&str>) -> StorePasswords {
    StorePasswords { store: Some(store.to_owned()), key: key.map(str::to_owned) }
}

fn parts(pem: &[u8]) -> Vec<(String, Vec<u8>)> {
    Pem::iter_from_buffer(pem).map(Result::unwrap).map(|part| (part.label, part.contents)).collect()
}

#[test]
fn a_key_store_has_the_same_key_and_certificate_in_each_format() {
    let jks = read_key_store(include_bytes!("samples/key.jks"), &passwords("storepass", Some("keypass"))).unwrap();
    let p12 = read_key_store(include_bytes!("samples/key.p12"), &passwords("storepass", None)).unwrap();
    let locked = read_key_store(include_bytes!("samples/locked.pem"), &passwords("", Some("keypass"))).unwrap();
    let found = parts(&p12);
    assert_eq!(found[1], ("CERTIFICATE".to_owned(), CERTIFICATE.to_vec()));
    assert_eq!(found[0].0, "PRIVATE KEY");
    assert_eq!((parts(&jks), parts(&locked)), (found.clone(), found[..1].to_vec()));
    assert_eq!(read_key_store(&p12, &StorePasswords::default()), Ok(p12.clone()), "PEM stays as it is");
}

#[test]
fn a_key_may_have_the_encryption_of_javas_older_manuals() {
    let key = include_bytes!("samples/3des.pem");
    let locked = include_bytes!("samples/locked.pem");
    let read = |file, password| read_key_store(file, &passwords("", Some(password)));
    assert_eq!(parts(&read(key, "keypass").unwrap()), parts(&read(locked, "keypass").unwrap()));
    assert_eq!(read(key, "wrong"), Err(StoreError::KeyPassword));
    let old = b"-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nAAAA\n-----END RSA PRIVATE KEY-----\n";
    assert_eq!(read(old, "keypass"), Err(StoreError::OldKey));
}

#[test]
fn a_trust_store_has_the_trusted_certificates_alone() {
    for store in [
        &include_bytes!("samples/trust.jks")[..],
        include_bytes!("samples/trust.p12"),
        include_bytes!("samples/plain.p12"),
    ] {
        let trusted = read_trust_store(store, &passwords("storepass", None)).unwrap();
        assert_eq!(parts(&trusted), [("CERTIFICATE".to_owned(), CERTIFICATE.to_vec())]);
    }
    // As in Java, the certificate of a private key is trusted, and the key's password is not needed.
    for store in [&include_bytes!("samples/key.jks")[..], include_bytes!("samples/key.p12")] {
        let own = read_trust_store(store, &passwords("storepass", None)).unwrap();
        assert_eq!(parts(&own), [("CERTIFICATE".to_owned(), CERTIFICATE.to_vec())]);
    }
}

#[test]
fn a_trust_store_needs_its_password_only_if_it_is_encrypted() {
    let read = |store: &[u8]| read_trust_store(store, &StorePasswords::default()).map(|pem| parts(&pem));
    assert_eq!(read(include_bytes!("samples/trust.jks")), Ok(vec![("CERTIFICATE".to_owned(), CERTIFICATE.to_vec())]));
    assert_eq!(read(include_bytes!("samples/trust.p12")), Err(StoreError::NoPassword));
}

#[test]
fn a_wrong_password_is_an_error_and_so_is_a_corrupt_file() {
    let (jks, p12) = (include_bytes!("samples/key.jks"), include_bytes!("samples/key.p12"));
    assert_eq!(read_key_store(jks, &passwords("wrong", None)), Err(StoreError::Password));
    assert_eq!(read_key_store(jks, &passwords("storepass", None)), Err(StoreError::KeyPassword));
    assert_eq!(read_key_store(p12, &passwords("wrong", None)), Err(StoreError::Password));
    let locked = include_bytes!("samples/locked.pem");
    assert_eq!(read_key_store(locked, &passwords("wrong", None)), Err(StoreError::KeyPassword));
    assert_eq!(read_trust_store(b"text", &StorePasswords::default()), Err(StoreError::Unknown));
    for store in [&jks[..], p12] {
        for end in 0..store.len() {
            assert!(read_key_store(&store[..end], &passwords("storepass", Some("keypass"))).is_err(), "{end}");
        }
    }
}

#[test]
fn a_pem_file_may_have_lost_its_line_ends() {
    let passwords = passwords("storepass", Some("keypass"));
    let lines = read_key_store(include_bytes!("samples/key.p12"), &self::passwords("storepass", None)).unwrap();
    let text = String::from_utf8(lines.clone()).unwrap();
    let in_one_line = text.replace('\n', " ");
    let indented = text.replace('\n', "\r\n    ");
    let without_any = text.replace('\n', "");
    for changed in [&in_one_line, &indented, &without_any, &format!("\u{e4} comment {text}")] {
        assert_eq!(read_key_store(changed.as_bytes(), &passwords), Ok(lines.clone()), "{changed}");
        assert_eq!(read_trust_store(changed.as_bytes(), &passwords), Ok(lines.clone()), "{changed}");
    }
    let locked = include_bytes!("samples/locked.pem");
    let in_one_line = locked.map(|byte| if byte == b'\n' { b' ' } else { byte });
    assert_eq!(read_key_store(&in_one_line, &passwords), read_key_store(locked, &passwords));
}

#[test]
fn a_pem_section_that_is_no_base64_is_left_to_its_parser() {
    let old = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nAAAA\n-----END RSA PRIVATE KEY-----\n";
    assert_eq!(pem_lines(old.as_bytes()), old.as_bytes());
    let cut = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n-----BEGIN PRIVATE KEY----- AAAA";
    assert_eq!(pem_lines(cut.as_bytes()), cut.as_bytes());
    assert_eq!(pem_lines(b"{}"), b"{}");
}
