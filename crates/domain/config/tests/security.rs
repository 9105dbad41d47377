//! Tests the security of listeners that is made from settings.

use config::{BrokerConfig, Certificate, Flags, ListenerSecurity, Pem, Protocol, Sources};

fn load(secure: bool, set: &[&str]) -> Result<BrokerConfig, String> {
    let flags = Flags { secure, ..Flags::default() };
    let set = set.iter().map(|text| (*text).to_owned()).collect();
    BrokerConfig::load(&Sources { flags, set, ..Sources::default() }).map_err(|err| err.to_string())
}

fn security(set: &[&str]) -> ListenerSecurity {
    load(false, set).unwrap_or_else(|err| panic!("{err}")).listeners()[0].security.clone()
}

#[test]
fn a_listener_has_its_own_settings_or_those_of_all() {
    let of_all = ["listeners=SASL_PLAINTEXT://localhost:1", "sasl.enabled.mechanisms=PLAIN"];
    assert_eq!(security(&of_all).mechanisms, ["PLAIN"]);
    let own = "listener.name.sasl_plaintext.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512";
    assert_eq!(security(&[of_all[0], of_all[1], own]).mechanisms, ["SCRAM-SHA-256", "SCRAM-SHA-512"]);
    let rejected = load(false, &["listener.name.plaintext.num.partitions=3"]).unwrap_err();
    assert!(rejected.contains("and settings that begin with ssl. or sasl."), "{rejected}");
}

#[test]
fn versions_and_cipher_suites_are_those_of_the_list_that_can_be_used() {
    let suites = |set: &[&str]| {
        let listener = ["listeners=SSL://localhost:1", "ssl.keystore.location=/a.pem"];
        load(false, &[&listener, set].concat()).map(|config| config.listeners()[0].security.suites.0.clone())
    };
    let all = suites(&[]).unwrap();
    assert_eq!(suites(&["ssl.enabled.protocols=TLSv1.3,TLSv1.2"]).unwrap(), all);
    assert_eq!(suites(&["ssl.enabled.protocols=TLSv1.3"]).unwrap(), all[..3]);
    assert_eq!(suites(&["ssl.enabled.protocols=TLSv1.1,TLSv1.2"]).unwrap(), all[3..]);
    let old_and_new = "ssl.cipher.suites=TLS_RSA_WITH_AES_128_CBC_SHA,TLS_AES_128_GCM_SHA256";
    assert_eq!(suites(&[old_and_new]).unwrap(), ["TLS_AES_128_GCM_SHA256"]);
    let rejected = suites(&["listener.name.ssl.ssl.enabled.protocols=TLSv1.1"]).unwrap_err();
    assert!(rejected.contains("listener.name.ssl.ssl.enabled.protocols = TLSv1.1"), "{rejected}");
    assert!(rejected.contains("at least one of these: TLSv1.2, TLSv1.3"), "{rejected}");
    let rejected = suites(&[old_and_new, "ssl.enabled.protocols=TLSv1.2"]).unwrap_err();
    assert!(rejected.contains("no suite for the versions in ssl.enabled.protocols"), "{rejected}");
}

#[test]
fn users_of_plain_stand_in_kafkas_file_as_for_kafka() {
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    let users = format!("listener.name.sasl_plaintext.plain.sasl.jaas.config={module} username=x user_shop=\"s3\";");
    let found = security(&["listeners=SASL_PLAINTEXT://localhost:1", "sasl.enabled.mechanisms=PLAIN", &users]);
    assert_eq!(found.plain_users, [("shop".to_owned(), "s3".to_owned())].into());
}

#[test]
fn a_certificate_is_a_file_or_a_text() {
    let file = |path: &str| Pem::File(path.into());
    let found = security(&["listeners=SSL://localhost:1", "ssl.keystore.location=/a.pem"]);
    let Certificate { chain, key, .. } = found.certificate.unwrap();
    assert_eq!((found.protocol, chain, key), (Protocol::Ssl, file("/a.pem"), file("/a.pem")));
    let found = security(&["listeners=SSL://localhost:1", "ssl.keystore.location=/a.pem", "ssl.keystore.key=hush"]);
    assert!(!format!("{found:?}").contains("hush"));
    assert_eq!(found.certificate.unwrap().key, Pem::Text("ssl.keystore.key", "hush".into()));
}

#[test]
fn clients_show_certificates_if_their_listener_asks_for_them() {
    let settings = ["ssl.keystore.location=/a.pem", "ssl.client.auth=required", "ssl.truststore.location=/b.pem"];
    let of = |more: &[&str]| security(&[&settings[..], more].concat()).clients;
    let asked = of(&["listeners=SSL://localhost:1"]).unwrap();
    assert_eq!((asked.are_required, asked.trusted), (true, Some(Pem::File("/b.pem".into()))));
    assert_eq!(asked.names.apply("CN=shop,O=Example").unwrap(), "CN=shop,O=Example");
    let with_login = ["listeners=SASL_SSL://localhost:1", "sasl.enabled.mechanisms=PLAIN"];
    assert_eq!(of(&with_login), None, "only the prefix of the listener asks those who log in");
    let own = "listener.name.sasl_ssl.ssl.client.auth=requested";
    assert!(!of(&[with_login[0], with_login[1], own]).unwrap().are_required);
    let rejected =
        |more: &str| load(false, &["listeners=SSL://localhost:1", settings[0], settings[1], more]).unwrap_err();
    assert!(rejected("num.partitions=1").contains("set ssl.truststore.location"));
    let rules = "ssl.principal.mapping.rules=RULE:a";
    let rejected = load(false, &["listeners=SSL://localhost:1", settings[0], settings[1], settings[2], rules]);
    assert!(rejected.unwrap_err().contains("ssl.principal.mapping.rules"));
    let secure = load(true, &["listeners=SSL://localhost:1", settings[1]]).unwrap();
    let names = &secure.listeners()[0].security.clients.as_ref().unwrap().names;
    assert_eq!(names.apply("CN=shop,O=Example").unwrap(), "shop");
}

#[test]
fn secure_changes_defaults_and_nothing_that_is_set() {
    let secure = load(true, &[]).unwrap();
    let listener = &secure.listeners()[0];
    assert_eq!((listener.name.as_str(), listener.security.protocol), ("SASL_SSL", Protocol::SaslSsl));
    assert_eq!(secure.authorizer().unwrap().super_users, ["User:admin"]);
    assert_eq!(load(false, &["secure=true"]).unwrap().listeners(), secure.listeners());
    let own = load(true, &["super.users=User:a; User:b", "listeners=PLAINTEXT://localhost:1"]).unwrap();
    assert_eq!(own.authorizer().unwrap().super_users, ["User:a", "User:b"]);
    assert_eq!(own.listeners()[0].security, ListenerSecurity::NONE);
    assert_eq!(load(false, &[]).unwrap().authorizer(), None);
    assert!(load(true, &["super.users=admin"]).unwrap_err().contains("such as User:admin"));
}

/// A list without a name would let in the tokens that were issued for anybody else.
#[test]
fn tokens_need_an_audience_unless_any_will_do() {
    let audience = |set: &str| {
        let listener = [
            "listeners=SASL_PLAINTEXT://localhost:1",
            "sasl.enabled.mechanisms=OAUTHBEARER",
            "sasl.oauthbearer.jwks.endpoint.url=file:///keys.json",
            "sasl.oauthbearer.expected.issuer=https://login.example",
        ];
        load(false, &[&listener[..], &[set]].concat())
    };
    assert!(audience("sasl.oauthbearer.expected.audience=,").is_err());
    let rejected = audience("sasl.oauthbearer.expected.audience=").unwrap_err();
    assert!(rejected.contains("would accept tokens that were issued for other services"), "{rejected}");
    assert!(audience("sasl.oauthbearer.expected.audience=tidelog").is_ok());
    assert!(audience("sasl.oauthbearer.allow.unverified.audience=true").is_ok());
}
