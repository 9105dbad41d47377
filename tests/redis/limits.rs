//! Stacks, bad requests, and lists that nobody uses.

use serde_json::json;
use support::redis::encode;
use support::{Program, amqp};
use testkit::process::binary;
use testkit::sqs::SqsClient;

use crate::{connect, launch, tidelog, wait_until};

#[test]
fn a_stack_gets_an_error_also_after_a_restart_and_while_it_waits() {
    let mut broker = launch().start().unwrap();
    assert_eq!(connect(&mut broker).ask("LPUSH jobs a b"), ":2");
    for command in ["LPOP jobs", "RPUSH jobs c", "BLPOP jobs 0", "LMOVE jobs jobs RIGHT RIGHT"] {
        broker.kill().unwrap();
        broker.restart().unwrap();
        let mut client = connect(&mut broker);
        assert!(client.ask(command).contains("add to it with LPUSH and take from it with RPOP"), "{command}");
        assert_eq!(client.ask("LRANGE jobs 0 -1"), "b a");
    }
    let mut worker = connect(&mut broker);
    assert_eq!(worker.ask("PING\r\nBLPOP new 0\r\nLRANGE new 0 -1"), "+PONG");
    assert_eq!(connect(&mut broker).ask("LPUSH new a b"), ":2");
    assert!(worker.text().contains("can't be used as a stack"));
    assert_eq!(worker.text(), "b a");
}

#[test]
fn bad_requests_get_an_error_and_nothing_behind_them_runs() {
    let mut broker = launch().start().unwrap();
    let too_many = encode(&["RPUSH", "jobs", &"x".repeat(16 << 20), &"x".repeat(1 << 20)]);
    let cases: [(&[u8], &str); 8] = [
        (b"POST / HTTP/1.1\r\nHost: localhost\r\n\r\n", "and not HTTP"),
        (b"\x16\x03\x01\x02\x00", "has no TLS"),
        (b"*3\r\n$5\r\nRPUSH\r\n$4\r\njobs\r\n$16777217\r\n", "at most 16 MiB"),
        (b"*9999999999\r\n", "send fewer values"),
        (&too_many, "send fewer values"),
        (b"*1\r\n$2\r\nPING\r\n", "longer than its length"),
        (b"RPUSH jobs \"a\r\n", "unbalanced quotes"),
        (&[b'x'; 70_000], "too big inline request"),
    ];
    for (request, error) in cases {
        let mut client = connect(&mut broker);
        client.write(&[request, b"RPUSH jobs a\r\n"].concat()).unwrap();
        let reply = client.text();
        assert!(reply.starts_with("-ERR Protocol error") && reply.contains(error), "{reply}");
        client.reply().unwrap_err();
    }
    let mut client = connect(&mut broker);
    assert_eq!(client.ask("LLEN jobs"), ":0");
    assert!(client.ask("SET a secret").ends_with("anything else needs a real Redis"));
    tidelog(&broker, "queue create shared");
    assert!(client.ask("DEL shared").starts_with("-WRONGTYPE"));
    let create = Program::new(binary()).args(["queue", "create", "shared", "--list", "--bootstrap", &broker.address()]);
    assert!(create.finish().stderr.contains("is no list"));
    assert_eq!(client.ask("MULTI\r\nLPUSH a 1\r\nLPUSH b 2\r\nEXEC\r\nEXISTS a b"), "+OK");
    let replies = [(); 4].map(|()| client.text().split(' ').next().unwrap().to_owned());
    assert_eq!(replies, ["+QUEUED", "-ERR", "-EXECABORT", ":0"]);
}

#[test]
fn the_largest_requests_are_stored() {
    let mut broker = launch().start().unwrap();
    let mut client = connect(&mut broker);
    let large = "x".repeat(16 << 20);
    client.call(&["RPUSH", "jobs", &large]).unwrap();
    let many = [&["RPUSH", "jobs"][..], &vec!["y"; 360_000]].concat();
    assert_eq!(client.call(&many).unwrap().texts(), [":360001"]);
    assert!(client.ask("LPOP jobs") == large);
    assert_eq!(client.ask("LINDEX jobs -1"), "y");
}

#[tokio::test]
async fn an_empty_list_goes_away_unless_it_is_awaited_or_declared() {
    const KEPT: [&str; 6] = ["filled", "awaited", "by-amqp", "by-sqs", "by-command", "letters"];
    let mut broker = launch().set("redis.empty.list.ms", 2000).start().unwrap();
    let mut client = connect(&mut broker);
    // It is the first to be used and the last to be emptied, so its deletion would be the last one.
    ["unused"].iter().chain(&KEPT).for_each(|key| assert_eq!(client.ask(&format!("LPUSH {key} a")), ":1"));
    amqp::connect(&mut broker).await.declare("by-amqp", &[]).await.unwrap();
    SqsClient::connect(&broker.sqs_address().unwrap(), "by-sqs").await.unwrap().create(json!({})).await.unwrap();
    let policy = json!({ "deadLetterTargetArn": "arn:aws:sqs:::letters", "maxReceiveCount": 1 }).to_string();
    let mut source = SqsClient::connect(&broker.sqs_address().unwrap(), "source").await.unwrap();
    source.create(json!({ "RedrivePolicy": policy })).await.unwrap();
    let expires = || tidelog(&broker, "queue describe by-command").contains("deleted when empty");
    assert!(expires());
    tidelog(&broker, "queue create by-command --list --database 0");
    assert!(!expires());
    let mut worker = connect(&mut broker);
    assert_eq!(worker.ask("RPOP awaited\r\nBRPOP awaited 0"), "a");
    assert_eq!(client.ask("DEL by-amqp by-sqs by-command letters"), ":4");
    assert_eq!(client.ask("RPOP unused"), "a");
    wait_until("the deletion", || {
        client.ask("LLEN unused") == ":0" && !tidelog(&broker, "topic list").contains("unused")
    });
    let topics = tidelog(&broker, "topic list");
    assert!(KEPT.iter().all(|topic| topics.contains(topic)), "{topics}");
}

#[test]
fn no_push_is_lost_to_the_deletion_of_its_empty_list() {
    let mut broker = launch().set("redis.empty.list.ms", 0).start().unwrap();
    let mut client = connect(&mut broker);
    for number in 0..300 {
        let key = number % 10;
        assert_eq!(client.ask(&format!("LPUSH {key} {number}")), ":1");
        assert_eq!(client.ask(&format!("RPOP {key}")), number.to_string());
    }
}
