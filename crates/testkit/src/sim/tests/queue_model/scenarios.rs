//! The cases that a plan can't express, most of them because they need several clients at once.

use std::time::Duration;

use bytes::Bytes;
use disk::Disk;
use futures::future::join_all;
use model::BrokerId;
use queue_spec::Name;
use security::{Operation, Permission, ResourceType};
use serde_json::json;
use tokio::time::{sleep, timeout};
use wire::messages::alter_configs_request::AlterConfigsResource;
use wire::messages::join_group_request::JoinGroupRequestProtocol;
use wire::messages::sync_group_request::SyncGroupRequestAssignment;
use wire::messages::{AlterConfigsRequest, GroupId, JoinGroupRequest, SyncGroupRequest};

use super::kafka::acl;
use super::plan::{Feature, Origin, Plan, Verdict, Via};
use super::player::Player;
use crate::sim::client::{Admin, Connection};
use crate::sim::fault::Down;
use crate::sim::run::{in_simulated_time, start_all};
use crate::sim::tests::operator::until;
use crate::sim::topics::Topic;
use crate::sqs::SqsClient;

/// The `client.id` of [`Protocols`](super::protocols::Protocols).
const CLIENT_ID: &str = "tidelog";

const SECOND: Duration = Duration::from_secs(1);

pub(super) fn with_queue(brokers: i32, features: &[Feature], test: impl AsyncFnOnce(Player<'_>)) {
    with_queue_of(Origin::Sqs, brokers, features, test);
}

pub(super) fn with_queue_of(origin: Origin, brokers: i32, features: &[Feature], test: impl AsyncFnOnce(Player<'_>)) {
    let plan = Plan { seed: 1, brokers, origin, features: features.into(), steps: Vec::new() };
    in_simulated_time(plan.seed, async { test(Player::start(&plan).await.unwrap()).await });
}

#[test]
fn a_receive_whose_reply_is_lost_between_brokers_uses_up_no_attempt() {
    with_queue(3, &[], async |player| {
        sleep(10 * SECOND).await; // leaders move
        let topic = player.at(0).client.topic("jobs").await.unwrap();
        let owner = topic.partitions[0].leader.unwrap().0;
        let (deaf, healthy) = (owner % 3 + 1, player.at(owner as usize - 1));
        let mut polls: Vec<SqsClient> = (0..3).map(|_| player.at(deaf as usize - 1).sqs().unwrap()).collect();
        let fault = async {
            sleep(SECOND).await;
            player.context.fleet.links().cut((1..=3).filter(|id| *id != deaf).map(|id| (id, deaf)));
            healthy.send(Via::Sqs, 1).await.unwrap();
            sleep(15 * SECOND).await;
        };
        let (answers, ()) = tokio::join!(join_all(polls.iter_mut().map(|poll| poll.receive(1, 1, 20))), fault);
        assert!(answers.iter().all(Result::is_err), "{answers:?}");
        assert_eq!(healthy.sqs().unwrap().receive(1, 30, 5).await.unwrap()[0].count, 1);
    });
}

#[test]
fn a_receive_is_not_confirmed_without_the_backup() {
    with_queue(1, &[Feature::Bucket], async |player| {
        let at = player.at(0);
        at.send(Via::Sqs, 1).await.unwrap();
        player.context.fleet.nodes()[0].set_store_unreachable(true);
        for _ in 0..3 {
            at.sqs().unwrap().receive(1, 1, 0).await.unwrap_err();
        }
        player.context.fleet.nodes()[0].set_store_unreachable(false);
        sleep(2 * SECOND).await; // for the next upload
        assert_eq!(at.sqs().unwrap().receive(1, 30, 5).await.unwrap()[0].count, 1);
    });
}

#[test]
fn a_receive_attempt_has_the_same_handle_at_each_broker() {
    with_queue(3, &[], async |player| {
        let at = |broker: usize| {
            let stream = player.context.fleet.nodes()[broker].connect_by(broker::QueueProtocol::Sqs);
            SqsClient::new(stream.unwrap(), "jobs.fifo")
        };
        at(0).create(json!({ "FifoQueue": "true", "ContentBasedDeduplication": "true" })).await.unwrap();
        at(0).call("SendMessage", json!({ "MessageBody": "1", "MessageGroupId": "a" })).await.unwrap();
        let mut handles = Vec::new();
        for broker in 0..3 {
            let answer = at(broker).call("ReceiveMessage", json!({ "ReceiveRequestAttemptId": "once" })).await.unwrap();
            handles.push(answer["Messages"][0]["ReceiptHandle"].as_str().unwrap().to_owned());
        }
        assert_eq!(handles, [&*handles[0]; 3]);
        at(2).call("DeleteMessage", json!({ "ReceiptHandle": handles[0] })).await.unwrap();
    });
}

#[test]
fn a_stop_answers_long_polls_as_empty() {
    for brokers in [1, 3] {
        with_queue(brokers, &[], async |player| {
            let mut polls: Vec<SqsClient> = (0..3).map(|_| player.at(0).sqs().unwrap()).collect();
            let stop = async {
                sleep(SECOND).await;
                player.context.fleet.nodes()[0].down(Down::Stop).await;
            };
            let (answers, ()) = tokio::join!(join_all(polls.iter_mut().map(|poll| poll.receive(1, 30, 20))), stop);
            assert!(answers.into_iter().all(|answer| answer.unwrap().is_empty()));
        });
    }
}

#[test]
fn idle_workers_of_all_protocols_get_equal_shares() {
    with_queue(1, &[], async |player| {
        let at = player.at(0);
        let work = async |via| {
            let mut count = 0;
            while at.receive(via, 5, Verdict::Accept).await.unwrap().is_some() {
                count += 1;
            }
            count
        };
        let send = async {
            for number in 1..=60 {
                sleep(SECOND).await;
                at.send(Via::Sqs, number).await.unwrap();
            }
        };
        assert_eq!(tokio::join!(join_all([Via::Sqs, Via::Redis, Via::Amqp].map(work)), send).0, [20; 3]);
    });
}

#[test]
fn a_deletion_returns_its_count_when_all_brokers_know_it() {
    with_queue(3, &[], async |player| {
        // The reply races with a task that runs every 100 ms.
        for round in 0..50 {
            let (at, other) = (player.at(round % 3), player.at((round + 1) % 3));
            at.send(Via::Sqs, 1).await.unwrap();
            sleep(Duration::from_millis(2 * round as u64)).await;
            assert_eq!(at.amqp().await.unwrap().delete("jobs").await.unwrap(), 1, "{round}");
            other.count(Via::Amqp).await.unwrap_err();
            at.create().await.unwrap();
        }
    });
}

#[test]
fn a_broker_that_is_cut_off_from_its_bucket_hands_out_no_messages() {
    with_queue(1, &[Feature::Bucket], async |player| {
        let (at, node) = (player.at(0), &player.context.fleet.nodes()[0]);
        at.send(Via::Sqs, 1).await.unwrap();
        node.set_store_unreachable(true);
        sleep(15 * SECOND).await; // a standby would take over now
        for via in [Via::Redis, Via::Amqp, Via::Http] {
            let error = at.receive(via, 0, Verdict::Accept).await.unwrap_err().to_string();
            assert!(error.contains("can't reach its bucket"), "{via:?}: {error}");
        }
        node.down(Down::Kill).await;
        assert!(start_all(&player.context, std::slice::from_ref(node), "without its bucket").await);
        at.receive(Via::Redis, 0, Verdict::Accept).await.unwrap_err();
        node.set_store_unreachable(false);
        sleep(2 * SECOND).await;
        assert_eq!(at.receive(Via::Redis, 0, Verdict::Accept).await.unwrap(), Some(1));
    });
}

#[test]
fn a_long_poll_at_a_thawed_broker_gets_no_message_after_a_denial() {
    for frozen in 0..3 {
        with_queue(3, &[], async |player| {
            let (admin, node) = (player.at((frozen + 1) % 3), &player.context.fleet.nodes()[frozen]);
            // Its lease ends during the freeze, so the message is ready at the thaw.
            admin.send(Via::Sqs, 1).await.unwrap();
            admin.sqs().unwrap().receive(1, 10, 0).await.unwrap();
            let mut poll = player.at(frozen).sqs().unwrap();
            let deny = async {
                sleep(SECOND).await;
                node.pause();
                admin.deny_all().await.unwrap();
                sleep(6 * SECOND).await;
                node.resume();
            };
            let (answer, ()) = tokio::join!(timeout(20 * SECOND, poll.receive(1, 30, 20)), deny);
            answer.unwrap().unwrap_err();
        });
    }
}

#[test]
fn a_repeated_receive_attempt_replaces_the_poll_that_still_waits() {
    with_queue(1, &[], async |player| {
        let stream = || player.context.fleet.nodes()[0].connect_by(broker::QueueProtocol::Sqs).unwrap();
        let call = async |after, action, members| {
            sleep(after * SECOND).await;
            SqsClient::new(stream(), "jobs.fifo").call(action, members).await.unwrap()
        };
        let fifo = json!({ "FifoQueue": "true", "ContentBasedDeduplication": "true" });
        SqsClient::new(stream(), "jobs.fifo").create(fifo).await.unwrap();
        let poll = json!({ "ReceiveRequestAttemptId": "once", "WaitTimeSeconds": 10 });
        let send = call(2, "SendMessage", json!({ "MessageBody": "1", "MessageGroupId": "a" }));
        let (_, repeated, _) =
            tokio::join!(call(0, "ReceiveMessage", poll.clone()), call(1, "ReceiveMessage", poll), send);
        assert_eq!(repeated["Messages"][0]["Body"], "1");
    });
}

#[test]
fn the_acknowledgement_of_a_lost_message_does_not_finish_a_new_one() {
    for (origin, broker) in [Origin::Share, Origin::Amqp].into_iter().flat_map(|it| [(it, 0), (it, 1), (it, 2)]) {
        with_queue_of(origin, 3, &[Feature::OneReplica], async |mut player| {
            let at = player.at(broker);
            at.send(Via::Amqp, 1).await.unwrap();
            let held = at.hold(Via::Amqp, 2).await.unwrap().unwrap();
            player.lose_disk().await.unwrap();
            at.send(Via::Kafka, 2).await.unwrap();
            held.settle(&at, Verdict::Accept).await.ok(); // its broker may be the lost one
            assert_eq!(at.receive(Via::Cli, 60, Verdict::Accept).await.unwrap(), Some(2), "{origin:?} {broker}");
        });
    }
}

#[test]
fn a_list_that_is_still_a_plain_topic_does_not_look_empty() {
    with_queue_of(Origin::List, 1, &[], async |player| {
        let at = player.at(0);
        at.send(Via::Kafka, 1).await.unwrap();
        for look in [at.count(Via::Redis).await, at.range().await] {
            assert!(look.unwrap_err().to_string().contains("no list yet"));
        }
        at.count(Via::Amqp).await.expect_err("a look has made the topic a queue");
        at.purge(Via::Redis).await.unwrap();
        assert_eq!(at.receive(Via::Redis, 0, Verdict::Accept).await.unwrap(), None);
    });
}

#[test]
fn retention_keeps_the_jobs_of_a_queue_whose_topic_for_workers_is_missing() {
    with_queue_of(Origin::Share, 1, &[], async |player| {
        let at = player.at(0);
        at.send(Via::Kafka, 1).await.unwrap();
        at.set_on_topic(&[("retention.ms", "1000")]).await.unwrap();
        at.client.delete_topic(at.name()).await.unwrap();
        sleep(10 * SECOND).await;
        at.create().await.unwrap();
        assert_eq!(at.count(Via::Cli).await.unwrap(), 1);
    });
}

#[test]
fn a_late_commit_for_a_lost_or_deleted_queue_finishes_no_prefetched_job() {
    for is_lost in [true, false] {
        with_queue_of(Origin::Share, 3, &[Feature::OneReplica], async |mut player| {
            let at = player.at(0);
            at.send(Via::Kafka, 1).await.unwrap();
            at.work_on_lane().await.unwrap().unwrap();
            at.send(Via::Kafka, 1).await.unwrap();
            let old = at.fetch_from_lane(1).await.unwrap().unwrap();
            if is_lost {
                player.lose_first_partition(&at.client.topic(at.name()).await.unwrap()).await.unwrap();
                at.purge(Via::Cli).await.unwrap();
            } else {
                at.delete().await.unwrap();
                at.create().await.unwrap();
            }
            at.send(Via::Kafka, 2).await.unwrap();
            assert_eq!(at.fetch_from_lane(old.offset + 1).await.unwrap().unwrap().number, 2);
            at.commit(&old).await.unwrap();
            assert_eq!(at.work_on_lane().await.unwrap(), Some(2));
            assert_eq!(at.receive(Via::Cli, 60, Verdict::Accept).await.unwrap(), None);
        });
    }
}

#[test]
fn a_partition_that_is_recreated_on_its_former_broker_keeps_its_records() {
    with_queue_of(Origin::Amqp, 3, &[Feature::OneReplica], async |mut player| {
        let at = player.at(0);
        let topic = async || at.client.topic(&at.topic()).await.unwrap();
        let home = topic().await.partitions[0].replicas[0];
        let node = player.context.fleet.nodes()[home.0 as usize - 1].clone();
        at.send(Via::Kafka, 1).await.unwrap();
        let (place, other) = (Topic::new(&at.topic(), topic().await.id, (1, 1), 0).place(0), BrokerId(home.0 % 3 + 1));
        Admin::new(&player.context, "admin").reassign(&place, Some(vec![other.0])).await;
        until("moved", async || topic().await.partitions[0].replicas == [other]).await;
        player.lose_first_partition(&topic().await).await.unwrap();
        assert_eq!(topic().await.partitions[0].replicas, [home]);
        at.send(Via::Kafka, 2).await.unwrap();
        sleep(90 * SECOND).await; // beyond `file.delete.delay.ms`
        let directories = node.disk().list("data/topics/jobs".as_ref()).unwrap();
        assert_eq!(directories.len(), 1, "the earlier one is gone, and only that");
        node.down(Down::Stop).await;
        assert!(start_all(&player.context, std::slice::from_ref(&node), "again").await);
        assert_eq!(at.receive(Via::Cli, 20, Verdict::Accept).await.unwrap(), Some(2));
    });
}

#[test]
fn redis_takes_no_jobs_from_the_own_topic_of_a_queue() {
    for lacks_workers_topic in [false, true] {
        with_queue_of(Origin::Share, 1, &[], async |player| {
            let at = player.at(0);
            at.send(Via::Kafka, 1).await.unwrap();
            if lacks_workers_topic {
                at.client.delete_topic(at.name()).await.unwrap();
            }
            let key = &*at.topic();
            for command in [&["DEL", key][..], &["RPOP", key], &["LLEN", key], &["RPUSH", key, "2"]] {
                assert!(at.redis(command).await.unwrap_err().to_string().starts_with("WRONGTYPE"), "{command:?}");
            }
            at.create().await.unwrap();
            assert_eq!(at.count(Via::Cli).await.unwrap(), 1);
        });
    }
}

#[test]
fn a_denial_of_a_queue_covers_its_group_and_changes_of_its_own_topic() {
    for name in ["jobs", "/%2F/jobs"] {
        with_queue_of(Origin::Share, 1, &[], async |player| {
            let at = player.at(0);
            at.send(Via::Kafka, 1).await.unwrap();
            let replace = AlterConfigsResource::default().with_resource_type(2).with_resource_name(at.topic().into());
            let mut connection =
                Connection::open(&player.context, &player.context.fleet.addresses()[0], "admin").unwrap();
            let replaced = connection.call(2, &AlterConfigsRequest::default().with_resources(vec![replace])).await;
            assert_eq!(replaced.unwrap().responses[0].error_code, 0, "the topic stays the queue's own");
            at.client.add_acls(&[acl(name, Permission::Deny)]).await.unwrap();
            for via in [Via::Kafka, Via::Amqp, Via::Http, Via::Cli] {
                assert!(at.send(via, 2).await.is_err(), "{name} {via:?}");
            }
            for via in [Via::Kafka, Via::ShareGroup, Via::Amqp, Via::Http, Via::Cli] {
                assert!(at.receive(via, 0, Verdict::Accept).await.is_err(), "{name} {via:?}");
            }
            at.purge(Via::Cli).await.unwrap_err();
            at.redis(&["LPUSH", &at.topic(), "2"]).await.unwrap_err();
            at.delete_records().await.unwrap_err();
            at.set_on_topic(&[("queue.owner", "")]).await.unwrap_err();
            at.client.delete_topic(&at.topic()).await.unwrap_err();
            at.read_topic().await.expect("a viewer may read the topic");
        });
    }
}

#[test]
fn a_denial_of_a_list_holds_for_any_key_and_while_the_list_is_missing() {
    let keys = [
        ("jobs", ["jobs", "/%2F/jobs", "/%2F/jo*"]),
        ("shop:jobs", ["shop:jobs", "shop:*", "/%2F/shop*"]),
        ("shop:a\tb", ["shop:a*", "shop:*", "/%2F/shop:*"]),
        ("_jobs", ["_jobs", "_j*", "/%2F/_jobs"]),
        ("amq.jobs", ["amq.jobs", "amq.*", "/%2F/amq.jobs"]),
    ];
    for (key, denials) in keys {
        let names = denials.iter().chain(&["shop:job", "shops:*", "/other/*"]);
        for (name, exists) in names.flat_map(|name| [(name, true), (name, false)]) {
            with_queue_of(Origin::List, 1, &[], async |player| {
                let (at, is_denied) = (player.at(0), denials.contains(name));
                if exists {
                    at.redis(&["LPUSH", key, "1"]).await.unwrap();
                }
                at.client.add_acls(&[acl(name, Permission::Deny)]).await.unwrap();
                let topic = Name::of_key("/".into(), key.as_bytes()).topic_name();
                assert_eq!(at.produce_to(topic.as_str(), "2").await.is_err(), is_denied, "{key} {name} {exists}");
                assert_eq!(at.redis(&["RPOP", key]).await.is_err(), is_denied, "{key} {name} {exists}");
                if is_denied && !exists && !key.starts_with('_') {
                    at.redis(&["LPUSH", topic.as_str(), "3"]).await.expect_err("it would take the name of the topic");
                }
            });
        }
    }
}

#[test]
fn a_denial_of_all_queues_covers_no_kafka_topic() {
    with_queue_of(Origin::List, 1, &[], async |player| {
        let at = player.at(0);
        at.client.add_acls(&[acl("/%2F/*", Permission::Deny)]).await.unwrap();
        at.produce_to("orders", "1").await.unwrap();
    });
}

#[test]
fn an_acl_allows_a_percent_encoded_key_by_its_own_name() {
    for name in ["shop:*", "shop-*"] {
        with_queue_of(Origin::List, 1, &[], async |player| {
            let at = player.at(0);
            at.client.add_acls(&[acl(name, Permission::Allow)]).await.unwrap();
            at.client.remove_acls(&admin::filter_of(acl("*", Permission::Allow))).await.unwrap();
            at.client
                .add_acls(&[admin::rule_of("other", ResourceType::Topic, "*", Operation::All, Permission::Allow)])
                .await
                .unwrap();
            at.redis(&["LPUSH", "shop:a\tb", "1"]).await.unwrap();
            at.redis(&["LPUSH", "shot:a\tb", "1"]).await.unwrap_err();
        });
    }
}

#[test]
fn the_command_line_manages_a_list_with_a_long_key() {
    with_queue_of(Origin::List, 1, &[], async |player| {
        let (at, key) = (player.at(0), "k".repeat(4096));
        at.redis(&["LPUSH", &key, "1"]).await.unwrap();
        let queue = admin::Queue::find(&at.client, None, &key).await.unwrap();
        queue.purge(&at.client).await.unwrap();
        assert_eq!(at.redis(&["LLEN", &key]).await.unwrap().as_deref(), Some("0"));
        queue.delete(&at.client).await.unwrap();
    });
}

/// Makes a client the only member of a classic group, with one lane of the queue, for ten seconds.
async fn join(player: &Player<'_>, client_id: &'static str, lane: u8) {
    player.at(0).client.committed("workers").await.unwrap(); // starts the coordinator
    let subscription = Bytes::from_static(b"\0\0\0\0\0\x01\0\x04jobs\0\0\0\0");
    let assignment = Bytes::from([&b"\0\0\0\0\0\x01\0\x04jobs\0\0\0\x01\0\0\0"[..], &[lane, 0, 0, 0, 0]].concat());
    let protocols = vec![JoinGroupRequestProtocol::default().with_name("range".into()).with_metadata(subscription)];
    let request = JoinGroupRequest::default()
        .with_group_id(GroupId("workers".into()))
        .with_group_instance_id(Some("static".into())) // it outlasts its connection
        .with_session_timeout_ms(10_000)
        .with_protocol_type("consumer".into())
        .with_protocols(protocols);
    for address in player.context.fleet.addresses() {
        let mut connection = Connection::open(&player.context, address, client_id).unwrap();
        let joined = connection.call(5, &request).await.unwrap();
        if joined.error_code == 0 {
            let own = SyncGroupRequestAssignment::default().with_member_id(joined.member_id.clone());
            let sync = SyncGroupRequest::default()
                .with_group_id(request.group_id)
                .with_generation_id(joined.generation_id)
                .with_member_id(joined.member_id)
                .with_assignments(vec![own.with_assignment(assignment)]);
            return assert_eq!(connection.call(3, &sync).await.unwrap().error_code, 0);
        }
    }
    panic!("no broker is the coordinator");
}

#[test]
fn the_job_of_a_kafka_worker_is_released_when_it_has_lost_both_its_connection_and_its_lane() {
    let members = [None, Some((CLIENT_ID, 0)), Some((CLIENT_ID, 1)), Some(("other", 0))];
    let cases = members.into_iter().flat_map(|member| [(member, true), (member, false)]);
    for (brokers, (member, is_connected)) in cases.flat_map(|case| [(1, case), (3, case)]) {
        with_queue_of(Origin::Share, brokers, &[], async |player| {
            sleep(10 * SECOND).await; // leaders move
            let (at, worker) = (player.at(0), player.at(0));
            at.send(Via::Kafka, 1).await.unwrap();
            if let Some((client_id, lane)) = member {
                join(&player, client_id, lane).await;
            }
            assert_eq!(worker.fetch_from_lane(0).await.unwrap().unwrap().number, 1);
            let _connection = is_connected.then_some(worker);
            let case = format!("{brokers} {member:?} {is_connected}");
            assert_eq!(at.receive(Via::Cli, 7, Verdict::Accept).await.unwrap(), None, "{case}");
            let has_left = member == Some((CLIENT_ID, 0)) && !is_connected;
            assert_eq!(at.receive(Via::Cli, 15, Verdict::Accept).await.unwrap(), has_left.then_some(1), "{case}");
        });
    }
}

#[test]
fn a_kafka_worker_is_recognized_as_a_member_although_the_first_answer_says_otherwise() {
    with_queue_of(Origin::Share, 1, &[], async |player| {
        let (at, worker) = (player.at(0), player.at(0));
        at.send(Via::Kafka, 1).await.unwrap();
        assert_eq!(worker.fetch_from_lane(0).await.unwrap().unwrap().number, 1);
        sleep(SECOND).await;
        join(&player, CLIENT_ID, 0).await;
        drop(worker);
        assert_eq!(at.receive(Via::Cli, 20, Verdict::Accept).await.unwrap(), Some(1));
    });
}
