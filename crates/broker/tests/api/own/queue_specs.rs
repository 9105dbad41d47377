//! One definition declares, describes and alters the queues of both engines.

use std::time::Duration;

use amqp_routing::Properties;
use broker_core::Broker;
use controller::{ClusterImage, Resource};
use disk::SimDisk;
use model::{TopicName, Verdict};
use push_queue::{Notice, Overflow};
use queue_spec::{DeadLetterRoute, Kind, Order, PushSpec, QueueSpec, ShareSpec, Source};
use queues::{ClientError, DeleteIf, QueueClient};
use security::{Acl, Operation, ResourceType};
use settings::{ConfigChange, resource_type};

use super::services::{message, name, peer, read_acl, share_queue, share_rules, spec, stranger};
use crate::own::start;

async fn wait_for_ready(client: &QueueClient, queue: &str, count: u64) {
    let is_reached = async {
        while client.describe(&client.find(&name(queue)).unwrap()).await.unwrap().ready != count {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), is_reached).await.expect(queue);
}

#[tokio::test(start_paused = true)]
async fn both_engines_apply_an_altered_limit_of_attempts_and_route_dead_letters_to_a_queue() {
    let running = start(&SimDisk::new(0), &[]).await;
    let (client, mut notices) = running.broker.queues.connect(peer(&running.broker, 0), None).await.unwrap();
    let pairs = [
        (QueueSpec::durable(name("pushed")), QueueSpec::durable(name("a"))),
        (share_queue("shared"), QueueSpec::durable(name("b"))),
        (share_queue("other"), share_queue("c")),
        (QueueSpec::durable(name("last")), share_queue("d")),
    ];
    for (plain, dead) in pairs {
        client.declare(&dead).await.unwrap();
        client.declare(&plain).await.unwrap();
        let queue = plain.name.name.clone();
        client.send(client.route(&name(""), std::slice::from_ref(&queue), &Properties::default(), message).unwrap(), 0);
        assert!(matches!(notices.recv().await, Some(Notice::Published(_, Ok(_)))));
        let dead_letters = Some(DeadLetterRoute::Queue(dead.name.name.clone()));
        let limited = QueueSpec { max_attempts: Some(3), dead_letters, ..plain };
        client.alter(&limited).await.unwrap();
        let readable = client.find_readable(&name(&queue)).unwrap();
        assert_eq!(client.spec(readable.queue()).unwrap(), limited);
        for attempt in 1..=3 {
            let taken = client.take(&readable).await.unwrap().delivery;
            let offset = taken.unwrap_or_else(|| panic!("attempt {attempt} in {queue}")).offset;
            client.settle(&readable, vec![offset], Verdict::Release).unwrap();
            client.flush(readable.queue().id()).await.unwrap();
        }
        wait_for_ready(&client, &dead.name.name, 1).await;
        assert!(client.take(&readable).await.unwrap().delivery.is_none(), "{queue}");
    }
    let always = DeleteIf { unused: false, empty: false };
    client.delete(&name("b"), always).await.unwrap();
    assert!(running.broker.image().topic("b").is_some(), "`shared` still writes its dead letters there");
    assert!(client.delete(&name("c"), always).await.is_err(), "and `other` does here");
}

#[tokio::test(start_paused = true)]
async fn a_dead_letter_waits_instead_of_reaching_the_existing_topic_that_a_queue_reads() {
    let disk = SimDisk::new(0);
    let running = start(&disk, &[]).await;
    running.broker.create(vec![spec("orders")]).await.unwrap();
    let (client, mut notices) = running.broker.queues.connect(peer(&running.broker, 0), None).await.unwrap();
    let source = Source::Topic { name: "orders".to_owned(), from_beginning: true };
    client.declare(&QueueSpec::new(name("work"), Kind::Share(ShareSpec { source, ..share_rules() }))).await.unwrap();
    let routed = |plain| QueueSpec { dead_letters: Some(DeadLetterRoute::Queue("work".into())), ..plain };
    assert!(client.declare(&routed(share_queue("shared"))).await.is_err());
    client.declare(&routed(QueueSpec::durable(name("pushed")))).await.unwrap();
    client.send(client.route(&name(""), &["pushed".into()], &Properties::default(), message).unwrap(), 0);
    assert!(matches!(notices.recv().await, Some(Notice::Published(_, Ok(_)))));
    let reject_in_vain = async |broker: &Broker, client: &QueueClient| {
        let pushed = client.find_readable(&name("pushed")).unwrap();
        let offset = client.take(&pushed).await.unwrap().delivery.unwrap().offset;
        client.settle(&pushed, vec![offset], Verdict::Reject).unwrap();
        tokio::time::sleep(Duration::from_secs(30)).await; // several retries, on the paused clock
        let id = broker.image().topic("pushed").unwrap().ids().next().unwrap();
        assert_eq!(broker.queues.finished_in(id).await.unwrap().end, 0);
        client.dead_letter_problem(client.find(&name("pushed")).unwrap().definition().unwrap()).unwrap().to_string()
    };
    assert!(reject_in_vain(&running.broker, &client).await.contains("create it again without --topic"));
    assert_eq!(client.describe(&client.find(&name("work")).unwrap()).await.unwrap().ready, 0);

    // The operator follows this advice, and the broker restarts in between. The unfinished message returns.
    client.delete(&name("work"), DeleteIf { unused: false, empty: false }).await.unwrap();
    drop(client);
    running.stop().await;
    let running = start(&disk, &[]).await;
    let (client, _) = running.broker.queues.connect(peer(&running.broker, 0), None).await.unwrap();
    assert!(reject_in_vain(&running.broker, &client).await.contains("does not exist"));
    client.declare(&share_queue("work")).await.unwrap();
    wait_for_ready(&client, "work", 1).await;
}

#[tokio::test(start_paused = true)]
async fn waiting_dead_letters_outlast_a_mistyped_route_and_count_as_dropped_with_their_queue() {
    let running = start(&SimDisk::new(0), &[]).await;
    let (client, mut notices) = running.broker.queues.connect(peer(&running.broker, 0), None).await.unwrap();
    let always = DeleteIf { unused: false, empty: false };
    client.declare(&share_queue("work")).await.unwrap();
    client.delete(&name("work"), always).await.unwrap();
    let routed = |from: &str, to: &str| QueueSpec {
        dead_letters: Some(DeadLetterRoute::Queue(to.into())),
        ..QueueSpec::durable(name(from))
    };
    for from in ["altered", "deleted"] {
        client.declare(&routed(from, "work")).await.unwrap();
        client.send(client.route(&name(""), &[from.into()], &Properties::default(), message).unwrap(), 0);
        assert!(matches!(notices.recv().await, Some(Notice::Published(_, Ok(_)))));
        let queue = client.find_readable(&name(from)).unwrap();
        let offset = client.take(&queue).await.unwrap().delivery.unwrap().offset;
        client.settle(&queue, vec![offset], Verdict::Reject).unwrap();
    }
    let retries = || tokio::time::sleep(Duration::from_secs(60)); // on the paused clock
    retries().await;
    client.alter(&routed("altered", "mistyped")).await.unwrap();
    client.delete(&name("deleted"), always).await.unwrap();
    // No route names this queue any more, so its creator needs no ACL to write to it, and it must get neither letter.
    client.declare(&share_queue("work")).await.unwrap();
    retries().await;
    let mut drops = running.broker.queues.push.dropped();
    drops.retain(|(_, count)| *count > 0);
    assert_eq!(drops, [("deleted", 1)]);

    client.declare(&QueueSpec::durable(name("other"))).await.unwrap();
    client.alter(&routed("altered", "other")).await.unwrap();
    retries().await;
    wait_for_ready(&client, "other", 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_definition_comes_back_as_it_was_declared_and_altered_even_after_a_restart() {
    let disk = SimDisk::new(0);
    let running = start(&disk, &[]).await;
    running.broker.create(vec![spec("orders")]).await.unwrap();
    let (client, _) = running.broker.queues.connect(peer(&running.broker, 0), None).await.unwrap();
    let push = PushSpec {
        is_durable: true,
        is_auto_delete: true,
        idle_timeout_ms: Some(1 << 40),
        ttl_ms: Some(2),
        max_messages: Some(3),
        max_bytes: Some(4),
        overflow: Overflow::Reject,
        has_single_active_consumer: true,
        ..PushSpec::default()
    };
    let source = Source::Topic { name: "orders".to_owned(), from_beginning: false };
    let on_topic = ShareSpec { source, ..share_rules() };
    let lock = Some(Duration::from_secs(20));
    let share = ShareSpec { prefetch: 7, backoff: Duration::from_millis(8), lock, ..on_topic.clone() };
    let exchange = DeadLetterRoute::Exchange { name: "amq.topic".into(), key: Some("key".into()) };
    let topic = || DeadLetterRoute::Topic("letters".to_owned());
    let full = |plain: QueueSpec, order, route, kind| {
        (plain.clone(), QueueSpec { order, max_attempts: Some(9), dead_letters: Some(route), kind, ..plain })
    };
    let all = [
        full(QueueSpec::durable(name("pushed")), Order::Priority(5), exchange, Kind::Push(push)),
        full(QueueSpec::new(name("work"), Kind::Share(on_topic)), Order::Key, topic(), Kind::Share(share)),
        full(share_queue("own"), Order::SHARE_PRIORITY, topic(), Kind::Share(share_rules())),
    ];
    let read = |client: &QueueClient, spec: &QueueSpec| client.spec(&client.find(&spec.name).unwrap()).unwrap();
    for (plain, full) in &all {
        client.declare(full).await.unwrap();
        assert_eq!(read(&client, full), *full);
        for wanted in [plain, full] {
            client.alter(wanted).await.unwrap();
            assert_eq!(read(&client, wanted), *wanted);
        }
    }
    drop(client);
    running.stop().await;
    let running = start(&disk, &[]).await;
    let (client, _) = running.broker.queues.connect(peer(&running.broker, 0), None).await.unwrap();
    all.iter().for_each(|(_, full)| assert_eq!(read(&client, full), *full));
}

#[tokio::test(start_paused = true)]
async fn altering_a_share_queue_keeps_the_settings_that_its_definition_does_not_have() {
    let running = start(&SimDisk::new(0), &[]).await;
    let broker = &running.broker;
    let (client, _) = broker.queues.connect(peer(broker, 0), None).await.unwrap();
    client.declare(&share_queue("jobs")).await.unwrap();
    let own = [("share.isolation.level", "read_committed"), ("queue.delay.enable", "false")];
    let settings = own.map(|(name, value)| (name.to_owned(), settings::Operation::Set(Some(value.to_owned())))).into();
    let change = ConfigChange { kind: resource_type::GROUP, name: "jobs".to_owned(), replace: false, settings };
    broker.settings.alter(client.client(), &[change], false).await.unwrap();
    client.alter(&QueueSpec { order: Order::Key, ..share_queue("jobs") }).await.unwrap();
    let stored = broker.image().settings(&Resource::Group("jobs".to_owned())).cloned().unwrap();
    for (name, value) in own.into_iter().chain([("queue.order", "key")]) {
        assert_eq!(stored[name], value);
    }
}

#[tokio::test(start_paused = true)]
async fn a_rule_that_the_engine_does_not_have_is_rejected_and_changes_nothing() {
    let running = start(&SimDisk::new(0), &[]).await;
    let (client, _) = running.broker.queues.connect(peer(&running.broker, 0), None).await.unwrap();
    let (pushed, shared) = (QueueSpec::durable(name("pushed")), share_queue("shared"));
    for existing in [&pushed, &shared] {
        client.declare(existing).await.unwrap();
    }
    let letters = Some(DeadLetterRoute::Topic("letters".to_owned()));
    let with = |rules| QueueSpec { kind: Kind::Share(rules), dead_letters: letters.clone(), ..shared.clone() };
    let routed = |route| QueueSpec { dead_letters: Some(route), ..shared.clone() };
    let version = running.broker.image().version();
    for (wrong, reason) in [
        (QueueSpec { max_attempts: Some(0), ..pushed.clone() }, "needs an attempt"),
        (QueueSpec { dead_letters: letters.clone(), ..pushed.clone() }, "to a queue or an exchange"),
        (QueueSpec { order: Order::Priority(3), ..shared.clone() }, "from 0 to 9"),
        (QueueSpec { max_attempts: Some(1), ..with(share_rules()) }, "share.delivery.count.limit"),
        (with(ShareSpec { prefetch: 0, ..share_rules() }), "queue.prefetch"),
        (with(ShareSpec { workers: 0, ..share_rules() }), "umber of"),
        (routed(DeadLetterRoute::Topic(String::new())), "empty"),
        (routed(DeadLetterRoute::Topic("__letters".to_owned())), "__"),
        (routed(DeadLetterRoute::through("amq.topic".into(), None)), "go to a topic"),
        (routed(DeadLetterRoute::Queue("missing".into())), "a topic of its own"),
    ] {
        let altered = client.alter(&wrong).await;
        let declared = client.declare(&QueueSpec { name: name("new"), ..wrong }).await.map(drop);
        for result in [altered, declared] {
            assert!(result.as_ref().is_err_and(|error| error.to_string().contains(reason)), "{reason}: {result:?}");
        }
    }
    for (queue, kind) in [(&pushed, &shared.kind), (&shared, &pushed.kind)] {
        let other_kind = client.alter(&QueueSpec { kind: kind.clone(), ..queue.clone() }).await;
        assert!(matches!(other_kind, Err(ClientError::Rejected(..))), "{other_kind:?}");
    }
    assert_eq!(running.broker.image().version(), version);
}

#[tokio::test(start_paused = true)]
async fn a_creation_that_lacks_one_acl_names_it_and_leaves_nothing_behind() {
    use Operation::{AlterConfigs, Create, Read};
    use ResourceType::{Group, Topic};
    let running = start(&SimDisk::new(0), &[]).await;
    let broker = &running.broker;
    broker.create(vec![spec("letters")]).await.unwrap();
    broker.ensure_internal(TopicName::CONSUMER_OFFSETS).await;
    let needed = [
        (Create, Topic, "jobs"),
        (Create, Topic, "jobs-messages"),
        (Read, Topic, "jobs-messages"),
        (Create, Topic, "letters"),
        (AlterConfigs, Topic, "letters"),
        (AlterConfigs, Group, "jobs"),
        (Read, Group, "jobs"),
    ];
    let needed = needed.map(|(operation, resource, name)| Acl { operation, resource, ..read_acl(name) });
    broker.controller.change_acls(needed.to_vec(), Vec::new()).await.unwrap();
    let (client, _) = broker.queues.connect(stranger(broker).await, None).await.unwrap();
    let jobs = QueueSpec { dead_letters: Some(DeadLetterRoute::Topic("letters".to_owned())), ..share_queue("jobs") };
    for acl in needed {
        broker.controller.change_acls(Vec::new(), vec![acl.clone()]).await.unwrap();
        let version = broker.image().version();
        let error = client.declare(&jobs).await.err().unwrap_or_else(|| panic!("created without {acl:?}")).to_string();
        let kind = if acl.resource == Topic { "topic" } else { "group" };
        assert!(error.ends_with(&format!(" on the {kind} {}", acl.name)), "{acl:?}: {error}");
        assert_eq!(broker.image().version(), version, "{acl:?}");
        broker.controller.change_acls(vec![acl], Vec::new()).await.unwrap();
    }
    client.declare(&jobs).await.unwrap();
}

/// Runs a change until the cluster image meets a condition. It continues when it is polled again.
async fn interrupt<F: Future + Unpin>(broker: &Broker, change: &mut F, when: impl Fn(&ClusterImage) -> bool) {
    let mut images = broker.controller.watch();
    tokio::select! {
        biased;
        _ = images.wait_for(|image| when(image)) => {}
        _ = change => panic!("it was to be interrupted"),
    }
}

/// Lets time pass in which no task runs, so that all locks expire. Then their holders can notice.
async fn freeze() {
    tokio::time::advance(Duration::from_secs(6)).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
}

/// Returns true if a change still waits after it would have finished alone.
async fn waits<F: Future + Unpin>(change: &mut F) -> bool {
    tokio::time::timeout(Duration::from_secs(10), change).await.is_err()
}

fn jobs(max_attempts: u64) -> QueueSpec {
    QueueSpec { max_attempts: Some(max_attempts), ..share_queue("jobs") }
}

#[tokio::test(start_paused = true)]
async fn of_two_creations_the_later_one_waits_unless_the_first_was_frozen_and_the_loser_changes_nothing() {
    for is_frozen in [false, true] {
        let running = start(&SimDisk::new(0), &[]).await;
        let broker = &running.broker;
        let (client, _) = broker.queues.connect(peer(broker, 0), None).await.unwrap();
        let specs = [jobs(3), jobs(9)];
        let [mut first, mut second] = specs.each_ref().map(|spec| Box::pin(client.declare(spec)));
        interrupt(broker, &mut first, |image| image.topic("jobs-messages").is_some()).await;
        let queue = if is_frozen {
            freeze().await;
            let queue = second.await.unwrap();
            assert!(first.await.is_err());
            queue
        } else {
            assert!(waits(&mut second).await);
            tokio::try_join!(first, second).unwrap().1
        };
        assert_eq!(client.spec(&queue).unwrap(), specs[usize::from(is_frozen)]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_creation_waits_for_a_deletion_unless_that_was_frozen_and_its_queue_stays_whole() {
    for is_frozen in [false, true] {
        let running = start(&SimDisk::new(0), &[]).await;
        let broker = &running.broker;
        let (client, _) = broker.queues.connect(peer(broker, 0), None).await.unwrap();
        let jobs = jobs(3);
        client.declare(&jobs).await.unwrap();
        let mut deletion = Box::pin(client.delete(&jobs.name, DeleteIf { unused: false, empty: false }));
        interrupt(broker, &mut deletion, |image| image.topic("jobs").is_none()).await;
        let mut creation = Box::pin(client.declare(&jobs));
        let queue = if is_frozen {
            freeze().await;
            let queue = creation.await.unwrap();
            deletion.await.unwrap();
            queue
        } else {
            assert!(waits(&mut creation).await);
            tokio::try_join!(deletion, creation).unwrap().1
        };
        assert_eq!(client.spec(&queue).unwrap(), jobs);
    }
}
