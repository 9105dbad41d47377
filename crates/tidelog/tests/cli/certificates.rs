//! The certificates that a broker and the command line accept from each other. OpenSSL creates them, as for most users.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{ClientConfig, ClientConnection, HandshakeKind, StreamOwned};
use security::{ServerVerifier, Trusted, tls_provider};
use tempfile::TempDir;
use testkit::process::{Broker, Child, require};

use crate::support::{LIMIT, TIDELOG, command};

const CA: &str = "basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign";
const LEAF: &str = "basicConstraints=CA:FALSE";
const VERSION_1: &str = "";
const PARTNER: &str = "nameConstraints=critical,permitted;DNS:.partner.test,excluded;DNS:secret.partner.test";

/// A folder with a file for each certificate, which holds the certificate, its intermediate CAs and its key.
struct Certificates(TempDir);

impl Certificates {
    fn new() -> Self {
        require::program("openssl");
        let all = Certificates(tempfile::tempdir().unwrap());
        all.issue("broker", "broker", "broker", LEAF);
        all
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    /// Creates a certificate, which is self-signed if `issuer` is its own name.
    fn issue(&self, name: &str, common_name: &str, issuer: &str, extensions: &str) {
        std::fs::write(self.path("extensions"), extensions).unwrap();
        let signer = if issuer == name { "-signkey key".to_owned() } else { format!("-CA {issuer} -CAcreateserial") };
        let extensions = if extensions.is_empty() { "" } else { "-extfile extensions" };
        let script = format!(
            "openssl ecparam -name prime256v1 -genkey -noout -out key
             openssl req -new -key key -subj '/CN={common_name}' | openssl x509 -req {signer} {extensions} -out {name}.crt
             cat {name}.crt > {name}
             [ {name} = {issuer} ] || cat {issuer}.crt >> {name}
             cat key >> {name}"
        );
        let mut shell = Command::new("sh");
        shell.args(["-ec", &script]).current_dir(self.0.path());
        Child::spawn(&mut shell).unwrap().finish(LIMIT).unwrap().success().unwrap();
    }

    /// Starts a broker that requires a client certificate.
    fn broker(&self, trusted: &[&str]) -> Broker {
        let pems = trusted.iter().map(|name| std::fs::read_to_string(self.path(&format!("{name}.crt"))).unwrap());
        std::fs::write(self.path("truststore"), pems.collect::<String>()).unwrap();
        let launch = Broker::launch().binary(Path::new(TIDELOG)).set("listener.security.protocol.map", "PLAINTEXT:SSL");
        let launch = launch.set("ssl.client.auth", "required").set("ssl.keystore.location", self.path("broker"));
        launch.set("ssl.truststore.location", self.path("truststore")).start().unwrap()
    }

    /// Returns true if the broker accepts this client certificate.
    fn accepts(&self, broker: &Broker, name: &str) -> bool {
        let settings = self.path("client.properties");
        std::fs::write(&settings, "security.protocol=SSL\nssl.endpoint.identification.algorithm=\n").unwrap();
        let mut list = command(&broker.address(), &["topic", "list", "--command-config", &settings]);
        list.args(["--ca", &self.path("broker.crt"), "--certificate", &self.path(name)]);
        let finished = Child::spawn(&mut list).unwrap().finish(LIMIT).unwrap();
        assert!(finished.status.success() || finished.stderr.contains("certificate"), "{}", finished.stderr);
        finished.status.success()
    }

    /// Issues client certificates by common name, issuer and extensions, and checks whether the broker accepts each.
    #[track_caller]
    fn check_clients(&self, broker: &Broker, cases: &[(&str, &str, &str, bool)]) {
        let is_wrong = |(common_name, issuer, extensions, expected): &&(&str, &str, &str, bool)| {
            self.issue("client", common_name, issuer, extensions);
            self.accepts(broker, "client") != *expected
        };
        let wrong: Vec<_> = cases.iter().filter(is_wrong).collect();
        assert!(wrong.is_empty(), "{wrong:#?}");
    }

    fn chain(&self, name: &str) -> Vec<CertificateDer<'static>> {
        CertificateDer::pem_file_iter(self.path(name)).unwrap().map(Result::unwrap).collect()
    }

    fn verifier(&self, trusted: &str, checks_names: bool) -> ServerVerifier {
        ServerVerifier::new(Trusted::new(self.chain(trusted)).unwrap(), checks_names)
    }
}

#[test]
fn name_constraints_apply_to_roots_intermediates_and_common_names() {
    let all = Certificates::new();
    all.issue("root", "root", "root", CA);
    all.issue("partner", "partner", "partner", &format!("{CA}\n{PARTNER}"));
    all.issue("below", "below", "root", &format!("{CA}\n{PARTNER}"));
    all.issue(
        "office",
        "office",
        "office",
        &format!("{CA}\nnameConstraints=permitted;dirName:name\n[name]\nO=Partner"),
    );
    let broker = all.broker(&["root", "partner", "office"]);
    for ca in ["partner", "below"] {
        let cases = [
            ("shop.partner.test", ca, "subjectAltName=DNS:shop.partner.test", true),
            ("shop.partner.test", ca, LEAF, true),
            ("shop.partner.test", ca, "subjectAltName=DNS:other.test", false),
            ("secret.partner.test", ca, LEAF, false),
            ("admin", ca, LEAF, false),
            ("admin", ca, "subjectAltName=DNS:shop.partner.test", false),
            ("admin", ca, VERSION_1, false),
            ("admin", "office", LEAF, false),
            ("admin", "office", VERSION_1, false),
        ];
        all.check_clients(&broker, &cases);
    }
}

#[test]
fn a_client_certificate_in_the_truststore_signs_no_others_or_causes_a_warning() {
    let all = Certificates::new();
    all.issue("root", "root", "root", CA);
    all.issue("other", "other", "other", CA);
    all.issue("old", "old", "other", VERSION_1);
    all.issue("plain", "plain", "plain", LEAF);
    all.issue("flagged", "flagged", "flagged", "basicConstraints=CA:TRUE\nextendedKeyUsage=clientAuth");
    all.issue("unclear", "unclear", "unclear", "basicConstraints=CA:TRUE");
    all.issue("ancient", "ancient", "ancient", VERSION_1);
    let mut broker = all.broker(&["root", "old", "plain", "flagged", "unclear", "ancient"]);
    for (name, signs) in [("old", false), ("plain", false), ("flagged", false), ("unclear", true), ("ancient", true)] {
        assert!(all.accepts(&broker, name), "{name}");
        all.check_clients(&broker, &[("admin", name, LEAF, signs), ("admin", name, VERSION_1, signs)]);
    }
    let warnings = broker.process().wait_for_lines("can sign certificates for any user", 1, LIMIT).unwrap();
    assert!(warnings[0].contains(r#"["CN=unclear", "CN=ancient"]"#), "{warnings:?}");
}

#[test]
fn key_usage_is_checked_in_the_whole_chain() {
    let all = Certificates::new();
    all.issue("root", "root", "root", CA);
    all.issue("good", "good", "root", CA);
    all.issue("signless", "signless", "root", "basicConstraints=CA:TRUE\nkeyUsage=digitalSignature");
    all.issue("servers", "servers", "root", &format!("{CA}\nextendedKeyUsage=serverAuth"));
    let cases = [
        ("shop", "root", "keyUsage=digitalSignature\nextendedKeyUsage=clientAuth", true),
        ("shop", "root", "extendedKeyUsage=anyExtendedKeyUsage", true),
        ("shop", "root", "extendedKeyUsage=serverAuth", false),
        ("shop", "root", "keyUsage=keyEncipherment", false),
        ("shop", "root", "nsCertType=server", false),
        ("shop", "good", LEAF, true),
        ("shop", "good", VERSION_1, true),
        ("shop", "signless", LEAF, false),
        ("shop", "signless", VERSION_1, false),
        ("shop", "servers", LEAF, false),
        ("shop", "servers", VERSION_1, false),
    ];
    all.check_clients(&all.broker(&["root"]), &cases);
}

#[test]
fn a_server_without_dns_names_may_have_its_host_in_the_common_name() {
    let all = Certificates::new();
    all.issue("root", "root", "root", CA);
    all.issue("partner", "partner", "partner", &format!("{CA}\n{PARTNER}"));
    for (host, common_name, issuer, extensions, expected) in [
        ("a.example.test", "A.example.test", "root", LEAF, true),
        ("a.example.test", "a.example.test", "root", VERSION_1, true),
        ("a.example.test", "a.example.test", "root", "subjectAltName=IP:127.0.0.1", true),
        ("a.example.test", "*.example.test", "root", LEAF, true),
        ("a.b.example.test", "*.example.test", "root", LEAF, false),
        ("example.test", "*.test", "root", LEAF, false),
        ("a.example.test", "b.example.test", "root", LEAF, false),
        ("a.example.test", "a.example.test", "root", "subjectAltName=DNS:b.example.test", false),
        ("127.0.0.1", "127.0.0.1", "root", LEAF, false),
        ("a.partner.test", "a.partner.test", "partner", LEAF, true),
        ("a.partner.test", "Broker", "partner", "subjectAltName=DNS:a.partner.test", true),
        ("a.example.test", "a.example.test", "partner", LEAF, false),
        ("a.example.test", "a.example.test", "partner", VERSION_1, false),
        ("a.example.test", "Broker", "partner", "subjectAltName=DNS:a.example.test", false),
        ("secret.partner.test", "*.partner.test", "partner", LEAF, false),
    ] {
        all.issue("server", common_name, issuer, extensions);
        let name = ServerName::try_from(host).unwrap();
        let verifier = all.verifier(issuer, true);
        let checked = verifier.verify_server_cert(&all.chain("server")[0], &[], &name, &[], UnixTime::now());
        assert_eq!(checked.is_ok(), expected, "{host}, {common_name}, {issuer}, {extensions}: {checked:?}");
    }
}

#[test]
fn a_session_with_a_client_certificate_is_never_resumed() {
    /// ApiVersions v0, without a client id.
    const REQUEST: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff];
    let all = Certificates::new();
    all.issue("shop", "shop", "shop", LEAF);
    let broker = all.broker(&["shop"]);
    for version in rustls::ALL_VERSIONS {
        let config = ClientConfig::builder_with_provider(Arc::new(tls_provider()));
        let config = config.with_protocol_versions(&[version]).unwrap().dangerous();
        let config = config.with_custom_certificate_verifier(Arc::new(all.verifier("broker", false)));
        let key = PrivateKeyDer::from_pem_file(all.path("shop")).unwrap();
        let config = Arc::new(config.with_client_auth_cert(all.chain("shop"), key).unwrap());
        for _ in 0..2 {
            let tls = ClientConnection::new(config.clone(), "broker".try_into().unwrap()).unwrap();
            let mut stream = StreamOwned::new(tls, TcpStream::connect(broker.address()).unwrap());
            stream.write_all(&REQUEST).unwrap();
            stream.read_exact(&mut [0; 4]).unwrap();
            assert_eq!(stream.conn.handshake_kind(), Some(HandshakeKind::Full), "{version:?}");
        }
    }
}

#[test]
fn a_client_file_may_have_its_key_and_certificates_inline() {
    let all = Certificates::new();
    all.issue("client", "client", "client", LEAF);
    let broker = all.broker(&["client"]);
    let settings = all.path("client.properties");
    let java = ["ssl.keystore.key", "ssl.keystore.certificate.chain", "ssl.truststore.certificates"];
    let librdkafka = ["ssl.key.pem", "ssl.certificate.pem", "ssl.ca.pem"];
    for ([key_name, chain_name, trusted_name], line_end) in [(java, " \\\n  "), (java, "\\n"), (librdkafka, "\\n")] {
        let inline = |name: &str| std::fs::read_to_string(all.path(name)).unwrap().trim().replace('\n', line_end);
        let [key, chain, trusted] = ["key", "client.crt", "broker.crt"].map(inline);
        let text = format!(
            "security.protocol=SSL\nssl.endpoint.identification.algorithm=\nssl.keystore.type=PEM\nssl.truststore.type=PEM\n\
             {key_name}={key}\n{chain_name}={chain}\n{trusted_name}={trusted}\n"
        );
        std::fs::write(&settings, text).unwrap();
        let mut list = command(&broker.address(), &["topic", "list", "--command-config", &settings]);
        Child::spawn(&mut list).unwrap().finish(LIMIT).unwrap().success().unwrap();
    }
}
