//! Clients of a secure broker: TLS and SCRAM, with the settings that `tidelog user add` prints, as they are.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};
use support::{LIMIT, Program, TestBroker, jvm_of_tools, kafka_tool, node, python};
use tempfile::TempDir;
use testkit::process::{Broker, binary};

mod libraries;
mod stores;

/// A secure broker with the topic `orders`.
struct SecureBroker {
    broker: Broker,
    folder: TempDir,
    password: String,
}

impl SecureBroker {
    fn start() -> Self {
        SecureBroker::start_with(&[])
    }

    fn start_with(settings: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let home = folder.path().display().to_string();
        let launch = Broker::launch().argument("--secure").env("XDG_CONFIG_HOME", &home);
        let launch = settings.iter().fold(launch, |launch, (name, value)| launch.set(name, value));
        let mut broker = launch.set("group.initial.rebalance.delay.ms", 0).start().unwrap();
        let is_password = |line: &str| line.split('-').count() == 5 && !line.contains(' ');
        let password = |line: &str| Some(line.trim().to_owned()).filter(|word| is_password(word));
        let password = broker.process().wait_for_line("show the password", LIMIT, password).unwrap();
        let secure = SecureBroker { broker, folder, password };
        secure.admin(&["topic", "create", "orders"]).run();
        secure
    }

    /// Returns a run of the program `tidelog` as the administrator.
    fn admin(&self, arguments: &[&str]) -> Program {
        let program = Program::new(binary()).args(arguments);
        let program = program.env("TIDELOG_USER", "admin").env("TIDELOG_PASSWORD", &self.password);
        let home = self.folder.path().display().to_string();
        program.env("XDG_CONFIG_HOME", &home).env("TIDELOG_BOOTSTRAP", &self.broker.address())
    }

    /// Creates the user `shop`, and writes the settings for its client into a file.
    fn settings(&self, client: &str, file: &str, more: &str) -> PathBuf {
        let rights = ["--produce", "orders", "--consume", "orders", "--group", "shop"];
        let printed = self.admin(&[&["user", "add", "shop"], &rights[..], &["--for", client]].concat()).run();
        let path = self.folder.path().join(file);
        fs::write(&path, printed + more).unwrap();
        path
    }

    /// Returns the broker for the functions that run client programs.
    fn elsewhere(&self) -> TestBroker {
        TestBroker::Elsewhere(self.broker.address())
    }
}

#[test]
fn kafkajs_works_with_the_printed_settings() {
    let secure = SecureBroker::start();
    let script = secure.settings("kafkajs", "shop.js", USE_OF_KAFKAJS);
    let run = node("kafkajs", &script.display().to_string(), &secure.elsewhere());
    assert!(run.run().contains("two coffees\n"));
}

pub(crate) const USE_OF_KAFKAJS: &str = "
async function main() {
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: 'two coffees' }] })
  await producer.disconnect()
  const consumer = kafka.consumer({ groupId: 'shop' })
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await new Promise((done) => consumer.run({ eachMessage: async ({ message }) => done(console.log(`${message.value}`)) }))
  await consumer.disconnect()
}
main()
";

#[test]
fn javas_console_tools_work_with_the_printed_settings() {
    let secure = SecureBroker::start();
    let file = secure.settings("java", "client.properties", "").display().to_string();
    let tool = |class: &str, more: &[&str]| {
        let tool = kafka_tool(class).args(["--bootstrap-server", &secure.broker.address(), "--topic", "orders"]);
        tool.args(["--command-config", &file]).args(more)
    };
    tool("ConsoleProducer", &[]).input("two coffees\n").run();
    let read = tool("consumer.ConsoleConsumer", &["--from-beginning", "--max-messages", "1", "--group", "shop"]).run();
    assert!(read.contains("two coffees\n"), "{read}");
}

#[test]
fn librdkafka_works_with_the_printed_settings() {
    let secure = SecureBroker::start();
    let file = secure.settings("librdkafka", "librdkafka.properties", "").display().to_string();
    let printed = python("secure.py", &secure.elsewhere()).arg(&file).run();
    assert_eq!(printed, "two coffees\n");
}

#[test]
fn kafkas_tools_make_users_and_rules() {
    let secure = SecureBroker::start();
    let file = secure.settings("java", "client.properties", "").display().to_string();
    secure.admin(&["acl", "add", "shop", "--allow", "all", "--cluster"]).run();
    let address = secure.broker.address();
    let run = |tool: Program, arguments: &str| {
        let tool = tool.args(["--bootstrap-server", &address, "--command-config", &file]);
        tool.args(arguments.split(' ')).run()
    };
    let rule = "--add --allow-principal User:cook --operation read --topic orders";
    assert!(run(kafka_tool("AclCommand"), rule).contains("User:cook"));
    assert!(secure.admin(&["acl", "list", "cook"]).run().starts_with("cook\tallow\tread\ttopic\torders\t*"));
    for (of, quota) in [
        ("--entity-type users --entity-name shop", "producer_byte_rate=1024.0"),
        ("--entity-type users --entity-name shop --entity-type clients --entity-default", "request_percentage=50.0"),
        ("--entity-type clients --entity-name web", "consumer_byte_rate=2048.0"),
        ("--entity-type ips --entity-default", "connection_creation_rate=100.0"),
    ] {
        let configs = || Program::from(jvm_of_tools()).arg("org.apache.kafka.tools.ConfigCommand");
        run(configs(), &format!("--alter {of} --add-config {quota}"));
        let described = run(configs(), &format!("--describe {of}"));
        assert!(described.contains(quota), "{described}");
    }
}

#[test]
fn a_java_client_is_known_by_its_certificate() {
    let folder = tempfile::tempdir().unwrap();
    let home = folder.path().display().to_string();
    let launch = Broker::launch().argument("--secure").env("XDG_CONFIG_HOME", &home);
    let launch = launch.set("listener.security.protocol.map", "SASL_SSL:SSL").set("ssl.client.auth", "required");
    let broker = launch.start().unwrap();
    let certificate = folder.path().join("admin.pem").display().to_string();
    let make = Program::new(binary()).args(["user", "certificate", "admin", "--out", &certificate]);
    make.env("XDG_CONFIG_HOME", &home).run();
    let file = folder.path().join("client.properties").display().to_string();
    let settings = format!(
        "security.protocol=SSL\nssl.keystore.type=PEM\nssl.keystore.location={certificate}\nssl.truststore.type=PEM\n\
         ssl.truststore.location={home}/tidelog/authority.pem\n"
    );
    fs::write(&file, settings).unwrap();
    let tool = kafka_tool("TopicCommand").args(["--bootstrap-server", &broker.address(), "--command-config", &file]);
    assert!(tool.args(["--create", "--topic", "orders"]).run().contains("Created topic orders"));
}

#[test]
fn kafkas_tool_makes_a_token_by_which_others_log_in() {
    let secure = SecureBroker::start_with(&[("delegation.token.secret.key", "of this test")]);
    let file = secure.settings("java", "client.properties", "").display().to_string();
    let address = secure.broker.address();
    let tool = kafka_tool("DelegationTokenCommand").args(["--bootstrap-server", &address, "--command-config", &file]);
    let printed = tool.args(["--create", "--max-life-time-period", "-1"]).run();
    let row = printed.lines().find(|line| line.contains("User:shop")).unwrap_or_else(|| panic!("{printed}"));
    let mut columns = row.split_whitespace();
    let (id, hmac) = (columns.next().unwrap(), columns.next().unwrap());
    let settings = fs::read_to_string(&file).unwrap();
    let jaas = settings.lines().find(|line| line.starts_with("sasl.jaas.config=")).unwrap();
    let module = "org.apache.kafka.common.security.scram.ScramLoginModule required";
    let by_token = format!("sasl.jaas.config={module} username=\"{id}\" password=\"{hmac}\" tokenauth=\"true\";");
    fs::write(&file, settings.replace(jaas, &by_token)).unwrap();
    let producer = kafka_tool("ConsoleProducer").args(["--bootstrap-server", &address, "--topic", "orders"]);
    producer.args(["--command-config", &file]).input("two coffees\n").run();
    assert!(secure.admin(&["consume", "orders", "--from-beginning", "--count", "1"]).run().contains("two coffees"));
    // The command line logs in by the same file.
    let list = Program::new(binary()).args(["topic", "list", "--command-config", &file]);
    assert!(list.run().starts_with("orders\t"));
}

/// Makes a key, writes its public part to a file as identity providers publish it, and returns a token that it has
/// signed.
fn signed_token(keys: &Path) -> String {
    let key = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
    let key = Ed25519KeyPair::from_pkcs8(key.as_ref()).unwrap();
    let public = URL_SAFE_NO_PAD.encode(key.public_key());
    let published = json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "kid": "one", "x": public }] });
    fs::write(keys, published.to_string()).unwrap();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    let header = json!({ "alg": "EdDSA", "kid": "one" });
    let claims = json!({ "iss": "test", "aud": "kafka", "sub": "shop", "iat": now, "exp": now + 60 });
    let part = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
    let signed = format!("{}.{}", part(&header), part(&claims));
    let signature = URL_SAFE_NO_PAD.encode(key.sign(signed.as_bytes()));
    format!("{signed}.{signature}")
}

#[test]
fn kafkajs_shows_a_signed_token() {
    let folder = tempfile::tempdir().unwrap();
    let keys = folder.path().join("keys.json");
    let token = signed_token(&keys);
    let launch = Broker::launch().set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT");
    let launch = launch.set("sasl.enabled.mechanisms", "OAUTHBEARER");
    let launch = launch.set("sasl.oauthbearer.jwks.endpoint.url", format!("file://{}", keys.display()));
    let launch =
        launch.set("sasl.oauthbearer.expected.issuer", "test").set("sasl.oauthbearer.expected.audience", "kafka");
    let broker = launch.start().unwrap();
    let script = folder.path().join("bearer.js");
    fs::write(&script, USE_OF_A_TOKEN).unwrap();
    let run = node("kafkajs", &script.display().to_string(), &TestBroker::Elsewhere(broker.address()));
    let run = run.env("TOKEN", &token);
    assert_eq!(run.run(), "[ 'orders' ]\n");
}

const USE_OF_A_TOKEN: &str = "
const { Kafka, logLevel } = require('kafkajs')
const kafka = new Kafka({
  brokers: [process.env.BOOTSTRAP],
  logLevel: logLevel.ERROR,
  sasl: { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: process.env.TOKEN }) },
})
async function main() {
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic: 'orders' }] })
  console.log(await admin.listTopics())
  await admin.disconnect()
}
main()
";
