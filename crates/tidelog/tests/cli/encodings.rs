//! Files as editors and shells on Windows save them.

use std::path::Path;

use rcgen::{CertificateParams, KeyPair};
use testkit::process::{Broker, Child};

use crate::support::{LIMIT, TIDELOG, command, fail, run};

/// Converts a text to the bytes of a file.
type Encode = fn(&str) -> Vec<u8>;

const ENCODINGS: [Encode; 3] = [
    |text| text.as_bytes().to_vec(),
    |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
    |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
];

/// Saves a text with a byte order mark and CRLF, and returns its path.
fn save(folder: &Path, encode: Encode, name: &str, text: &str) -> String {
    let path = folder.join(name);
    std::fs::write(&path, encode(&format!("\u{feff}{}", text.replace('\n', "\r\n")))).unwrap();
    path.display().to_string()
}

#[test]
fn records_schemas_and_definitions_are_read_in_every_encoding() {
    for encode in ENCODINGS {
        let folder = tempfile::tempdir().unwrap();
        let file = |name, text| save(folder.path(), encode, name, text);
        let launch = Broker::launch().binary(Path::new(TIDELOG)).set("amqp", "127.0.0.1:0");
        let broker = launch.argument("--config").argument(&file("a.toml", "num.partitions = 2\n")).start().unwrap();
        let at = &broker.address();
        let definitions = file("definitions.json", r#"{"queues":[{"name":"q","vhost":"/","durable":true}]}"#);
        assert!(run(at, &["queue", "import", &definitions]).contains("1 queue"));
        run(at, &["schema", "register", "s", &file("S.AVSC", "\"string\"\n")]);
        assert!(fail(at, &["schema", "register", "s", &file("empty.avsc", "\n")]).contains("is empty"));
        run(at, &["produce", "t", "-p", "1", &file("lines.txt", "ключ\n😀\n")]);
        run(at, &["produce", "t", "-p", "1", "--schema", "s", "--whole", &file("value.json", "\"ä\"\n")]);
        assert_eq!(run(at, &["consume", "t", "-b", "--no-follow"]), "ключ\n😀\n\"ä\"\n");
    }
}

#[test]
fn passwords_certificates_and_client_settings_are_read_in_every_encoding() {
    for encode in ENCODINGS {
        let folder = tempfile::tempdir().unwrap();
        let file = |name, text: &str| save(folder.path(), encode, name, text);
        let key = KeyPair::generate().unwrap();
        let certificate = CertificateParams::new(Vec::new()).unwrap().self_signed(&key).unwrap().pem();
        let jaas = file("jaas", "PlainLoginModule required\n user_shop=\"a$$b\";\n");
        let broker = Broker::launch()
            .binary(Path::new(TIDELOG))
            .env("XDG_CONFIG_HOME", &folder.path().display().to_string())
            .argument("--secure")
            .argument(&format!("--config={}", file("SERVER.PROPERTIES", "broker.rack=a\n")))
            .argument(&format!("--admin-password-file={}", file("password", "sécret\n")))
            .argument(&format!("--set-file=sasl.jaas.config={jaas}"))
            .set("sasl.enabled.mechanisms", "SCRAM-SHA-512,PLAIN")
            .set("ssl.keystore.location", file("broker.pem", &(key.serialize_pem() + &certificate)))
            .start()
            .unwrap();
        let tls = format!(
            "security.protocol=SASL_SSL\nssl.endpoint.identification.algorithm=\nssl.truststore.location={}\n",
            file("ca.pem", &certificate)
        );
        for (mechanism, user, password) in [("SCRAM-SHA-512", "admin", "sécret"), ("PLAIN", "shop", "a$$b")] {
            let login = format!("sasl.jaas.config=Module required username=\"{user}\" password=\"{password}\";");
            let settings = file("client.conf", &format!("{tls}sasl.mechanism={mechanism}\n{login}\n"));
            let mut list = command(&broker.address(), &["topic", "list", "--command-config", &settings]);
            Child::spawn(&mut list).unwrap().finish(LIMIT).unwrap().success().unwrap();
        }
    }
}
