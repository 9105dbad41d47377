//! Golden tests of the wire format. The expected bytes can't change, since brokers of two versions talk to each other
//! during an upgrade. See `docs/architecture/peer-protocol.md`.

use bytes::Bytes;
use model::{BrokerId, HostPort};
use proptest::prelude::*;
use uuid::Uuid;

use crate::frame::{FrameType, Goodbye, HEAD_BYTES, Head};
use crate::handshake::greeting::{
    HandshakeResponse, Introduction, Opening, Purpose, Reason, Rejection, Windows, put_identity, take_identity,
};
use crate::{Identity, Secret, Urgency};

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn secret() -> Secret {
    "0123456789abcdef".parse().unwrap()
}

fn identity() -> Identity {
    Identity {
        broker: BrokerId(3),
        directory: Uuid::from_u128(0x0011_2233_4455_6677_8899_aabb_ccdd_eeff),
        incarnation: 0x0102_0304_0506_0708,
        address: HostPort { host: "b3".to_owned(), port: 9190 },
        cluster: Some("abc".to_owned()),
    }
}

const IDENTITY: &str = "0300000000112233445566778899aabbccddeeff0807060504030201e62302623303616263";
const WINDOWS: Windows = Windows { urgent: 0x0020_0000, bulk: 0x0200_0000 };

#[test]
fn a_knock_and_its_challenge() {
    let knock = Opening::knock(&secret(), (1, 1), [0xaa; 32]);
    let said = format!("5449444550454552{}{}", "01010000", "aa".repeat(32));
    assert_eq!(hex(&knock.0), said + "3f4a6e29a970a1c8545189ad28b0ce30a48d7318c28dc6924913ec11f9f5e287");
    let challenge = Opening::challenge(&secret(), (1, 1), &knock, [0xbb; 32]);
    let said = format!("5449444550454552{}{}", "01010100", "bb".repeat(32));
    assert_eq!(hex(&challenge.0), said + "7fc14ad0a6435a8e854b2281358ef58de9e93086e992a2672cf188e9d957c33a");
    assert!(knock.is_honest_knock(&secret()) && challenge.is_honest_challenge(&secret(), &knock));
    assert!(!challenge.is_honest_knock(&secret()), "no message can stand for another");
}

#[test]
fn an_introduction() {
    let introduction =
        |purpose, to| Introduction { purpose, to, windows: WINDOWS, identity: identity(), route: vec![], channels: 0 };
    let pair = introduction(Purpose::Pair, Some(BrokerId(5)));
    assert_eq!(hex(&pair.encode(1)), format!("01050000000000200000000002{IDENTITY}"));
    let ask = introduction(Purpose::Ask, None);
    assert_eq!(hex(&ask.encode(1)), format!("02ffffffff0000200000000002{IDENTITY}"));
    for introduction in [pair, ask] {
        let later_version = [introduction.encode(1), vec![1, 2, 3]].concat();
        assert_eq!(Introduction::decode(&later_version, 1), Some(introduction));
    }
    let relay = Introduction { route: vec![BrokerId(7)], ..introduction(Purpose::Relay, Some(BrokerId(5))) };
    assert_eq!(hex(&relay.encode(2)), format!("03050000000000200000000002{IDENTITY}0107000000"));
    assert_eq!(Introduction::decode(&relay.encode(2), 2), Some(relay.clone()));
    assert_eq!(Introduction::decode(&relay.encode(1), 1), None, "a relay needs the next broker");
    let channel = Introduction { channels: 7, ..introduction(Purpose::Channel(3), Some(BrokerId(5))) };
    assert_eq!(hex(&channel.encode(2)), format!("0403050000000000200000000002{IDENTITY}0007"));
    assert_eq!(Introduction::decode(&channel.encode(2), 2), Some(channel));
}

#[test]
fn an_answer() {
    let welcome = HandshakeResponse::Welcome { windows: WINDOWS, identity: identity(), channels: 0 };
    assert_eq!(hex(&welcome.encode()), format!("000000200000000002{IDENTITY}"));
    let with_channels = HandshakeResponse::Welcome { windows: WINDOWS, identity: identity(), channels: 7 };
    assert_eq!(hex(&with_channels.encode()), format!("000000200000000002{IDENTITY}07"));
    let rejection = |reason, words: &str| HandshakeResponse::Rejection(Rejection { reason, words: words.to_owned() });
    assert_eq!(hex(&rejection(Reason::Misplaced, "no").encode()), "016e6f");
    for answer in [
        welcome,
        with_channels,
        rejection(Reason::Misplaced, "no"),
        rejection(Reason::Myself, ""),
        rejection(Reason::Duplicate, "ü"),
        rejection(Reason::Later, "busy"),
    ] {
        assert_eq!(HandshakeResponse::decode(&answer.encode()), Some(answer));
    }
    assert_eq!(HandshakeResponse::decode(b"\x09?"), Some(rejection(Reason::Later, "?")), "a reason of a later version");
    assert_eq!(rejection(Reason::Later, &"ü".repeat(1000)).encode().len(), 401);
}

#[test]
fn frames() {
    let head =
        |frame_type, kind, lane, call, length, remaining| Head { frame_type, kind, lane, call, length, remaining };
    let (urgent, bulk) = (Urgency::Urgent, Urgency::Bulk);
    for (head, body, bytes) in [
        (
            head(FrameType::Request, 7, bulk, 0x0102_0304, 5, 0x1000),
            "hello",
            "6d40a7ba0500000000100000040302010000000001070100",
        ),
        (head(FrameType::Reply, 0, bulk, 9, 5, 0), "hello", "fcb2dd7a0500000000000000090000000000000002000100"),
        (head(FrameType::Failure, 0, urgent, 9, 2, 0), "no", "c96a900a0200000000000000090000000000000003000000"),
        (head(FrameType::Cancel, 0, urgent, 9, 0, 0), "", "8c64f4780000000000000000090000000000000004000000"),
        (head(FrameType::Heartbeat, 0, urgent, 0, 4, 0), "news", "1439fdfa0400000000000000000000000000000005000000"),
        (head(FrameType::Retire, 0, urgent, 0, 0, 0), "", "f4eec5a50000000000000000000000000000000007000000"),
        (
            head(FrameType::Goodbye, Goodbye::Stopping as u8, urgent, 0, 3, 0),
            "bye",
            "111efc740300000000000000000000000000000008010000",
        ),
    ] {
        let encoded = head.encode([body.as_bytes()]);
        assert_eq!(hex(&encoded), bytes, "{head:?}");
        assert_eq!(Head::decode(&encoded), Ok(head));
    }
    assert_eq!((FrameType::Identity as u8, Goodbye::Dropped as u8, Goodbye::OtherCluster as u8), (6, 2, 3));
    assert_eq!(FrameType::Neighbors as u8, 128);
}

proptest! {
    #[test]
    fn no_bytes_upset_the_handshake(bytes: Vec<u8>) {
        for body in [bytes.clone(), [vec![1, 255, 255, 255, 255], bytes.clone()].concat(), [vec![0], bytes].concat()] {
            if let Some(introduction) = Introduction::decode(&body, 2) {
                prop_assert!(introduction.encode(2).len() <= 512);
            }
            if let Some(answer) = HandshakeResponse::decode(&body) {
                prop_assert!(answer.encode().len() <= 512);
            }
        }
    }

    #[test]
    fn an_identity_survives(
        broker in 0..i32::MAX, directory: u128, incarnation: u64, port in 1..u16::MAX,
        host in "[a-z0-9.-]{1,255}", cluster in proptest::option::of("[!-~]{1,64}"),
    ) {
        let (directory, address) = (Uuid::from_u128(directory), HostPort { host, port });
        let identity = Identity { broker: BrokerId(broker), directory, incarnation, address, cluster };
        let mut body = Vec::new();
        put_identity(&mut body, &identity);
        prop_assert!(body.len() <= 360, "with the rest of an introduction: below 512 bytes");
        prop_assert_eq!(take_identity(&mut &body[..]), Some(identity));
        for length in 0..body.len() {
            prop_assert!(take_identity(&mut &body[..length]).is_none());
        }
    }

    #[test]
    fn no_bytes_upset_the_head_of_a_frame(bytes: [u8; HEAD_BYTES]) {
        if let Ok(head) = Head::decode(&bytes) && head.frame_type != FrameType::Unknown {
            let again = head.encode([&Bytes::new()[..]]);
            prop_assert_eq!(Head::decode(&again), Ok(head));
        }
    }
}
