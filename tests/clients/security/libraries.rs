//! Each client library writes and reads a record over TLS and SCRAM, with the settings that `tidelog user add` prints
//! or that `docs/security.md` gives.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use support::{Program, go, node, node_modules, python};

use super::SecureBroker;

/// Returns the blocks of code in a language in `docs/security.md`.
fn documented(language: &str) -> Vec<&'static str> {
    let blocks = include_str!("../../../docs/security.md").split("```").skip(1).step_by(2);
    blocks.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

/// Sets the variables that `tidelog user add --for shell` prints.
fn with_variables(program: Program, secure: &SecureBroker) -> Program {
    let printed = fs::read_to_string(secure.settings("shell", "shop.sh", "")).unwrap();
    let exported = printed.lines().filter_map(|line| line.strip_prefix("export "));
    let variables = exported.flat_map(|line| line.split(' ')).map(|word| word.split_once('=').unwrap());
    variables.fold(program, |program, (name, value)| program.env(name, value))
}

/// Writes a script beside the packages of a JavaScript library, where it finds them.
fn script_beside_packages(secure: &SecureBroker, library: &str, name: &str, text: &str) -> PathBuf {
    symlink(node_modules(library), secure.folder.path().join("node_modules")).unwrap();
    let script = secure.folder.path().join(name);
    fs::write(&script, text).unwrap();
    script
}

#[test]
fn franz_go_works_with_the_documented_settings() {
    let secure = SecureBroker::start();
    assert_eq!(with_variables(go("franz", "secure", &secure.elsewhere()), &secure).run(), "done\n");
}

#[test]
fn sarama_works_with_the_documented_settings() {
    let secure = SecureBroker::start();
    assert_eq!(with_variables(go("sarama", "secure", &secure.elsewhere()), &secure).run(), "done\n");
}

#[test]
fn the_programs_in_go_have_the_documented_settings() {
    let stripped = |code: &str| code.lines().map(str::trim).collect::<Vec<_>>().join("\n");
    let programs = [
        include_str!("../go/check/authority.go"),
        include_str!("../go/franz/secure.go"),
        include_str!("../go/sarama/secure.go"),
    ];
    let programs = stripped(&programs.concat());
    let documented = documented("go");
    assert_eq!(documented.len(), 3);
    for part in documented.iter().flat_map(|block| block.split("\n\n")) {
        assert!(programs.contains(&stripped(part)), "no program has these lines of docs/security.md:\n{part}");
    }
}

#[test]
fn platformatic_works_with_the_documented_settings() {
    let secure = SecureBroker::start();
    let text = documented("js").concat() + USE_OF_PLATFORMATIC;
    let script = script_beside_packages(&secure, "platformatic", "shop.mjs", &text);
    let run = with_variables(node("platformatic", &script.display().to_string(), &secure.elsewhere()), &secure);
    assert_eq!(run.run(), "two coffees\n");
}

const USE_OF_PLATFORMATIC: &str = "
await producer.send({ messages: [{ topic: 'orders', value: 'two coffees' }] })
await producer.close()
const stream = await consumer.consume({ topics: ['orders'], mode: 'earliest' })
for await (const message of stream) {
  console.log(message.value)
  break
}
await consumer.close(true)
";

#[test]
fn confluent_javascript_works_with_the_printed_settings() {
    let secure = SecureBroker::start();
    let settings = secure.settings("librdkafka", "shop.properties", "");
    let script = script_beside_packages(&secure, "confluent_javascript", "shop.js", USE_OF_CONFLUENT_JAVASCRIPT);
    let run = node("confluent_javascript", &script.display().to_string(), &secure.elsewhere()).arg(settings);
    assert_eq!(run.run(), "two coffees\n");
}

const USE_OF_CONFLUENT_JAVASCRIPT: &str = "
const { Kafka } = require('@confluentinc/kafka-javascript').KafkaJS
const lines = require('fs').readFileSync(process.argv[2], 'utf8').trim().split('\\n')
const { 'group.id': group, ...server } = Object.fromEntries(lines.map((line) => line.split(/=(.*)/)))
async function main() {
  const kafka = new Kafka({ ...server, log_level: 0 })
  const producer = kafka.producer({ 'linger.ms': 0 })
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: 'two coffees' }] })
  await producer.disconnect()
  const consumer = kafka.consumer({ 'group.id': group, 'auto.offset.reset': 'earliest' })
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders' })
  await new Promise((done) => consumer.run({ eachMessage: async ({ message }) => done(console.log(`${message.value}`)) }))
  await consumer.disconnect()
}
main()
";

/// Runs a script after the documented settings for libraries in pure Python.
fn python_prints(usage: &str) -> String {
    let secure = SecureBroker::start();
    let script = secure.folder.path().join("shop.py");
    fs::write(&script, documented("py").concat() + usage).unwrap();
    with_variables(python(&script.display().to_string(), &secure.elsewhere()), &secure).run()
}

#[test]
fn kafka_python_works_with_the_documented_settings() {
    let usage = "
from kafka import KafkaConsumer, KafkaProducer

with KafkaProducer(**server) as producer:
    producer.send('orders', b'two coffees').get(60)
consumer = KafkaConsumer('orders', **server, group_id='shop', auto_offset_reset='earliest')
print(next(consumer).value.decode())
consumer.close()
";
    assert_eq!(python_prints(usage), "two coffees\n");
}

#[test]
fn aiokafka_works_with_the_documented_settings() {
    let usage = "
import asyncio
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

async def main():
    async with AIOKafkaProducer(**server) as producer:
        await producer.send_and_wait('orders', b'two coffees')
    async with AIOKafkaConsumer('orders', **server, group_id='shop', auto_offset_reset='earliest') as consumer:
        print((await consumer.getone()).value.decode())

asyncio.run(main())
";
    assert_eq!(python_prints(usage), "two coffees\n");
}

#[test]
fn kcat_works_with_the_printed_settings() {
    let secure = SecureBroker::start();
    let file = secure.settings("librdkafka", "shop.properties", "").display().to_string();
    let kcat = |arguments: &[&str]| Program::new("kcat").args(["-F", &file, "-t", "orders"]).args(arguments);
    kcat(&["-P"]).input("two coffees\n").run();
    assert_eq!(kcat(&["-C", "-q", "-e", "-o", "beginning"]).run(), "two coffees\n");
}
