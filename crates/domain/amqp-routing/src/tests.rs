use std::sync::Arc;

use model::BrokerId;
use push_queue::QueueId;

use crate::routing::topic_matches;
use crate::*;

fn name(name: &str) -> Name {
    Name { vhost: "/".into(), name: name.into() }
}

fn queue(id: u64) -> Change {
    Change::Declare(Definition::Queue(Arc::new(QueueDefinition {
        id: QueueId(id),
        is_durable: false,
        ..QueueDefinition::plain(name(&format!("q{id}")), Storage::Memory { broker: BrokerId(1), process: 1 })
    })))
}

fn exchange(called: &str, exchange: Exchange) -> Change {
    Change::Declare(Definition::Exchange(name(called), Arc::new(exchange)))
}

fn bind(source: &str, destination: Destination) -> Change {
    let binding = Binding { source: name(source), key: "".into(), destination, arguments: Table::EMPTY };
    Change::Declare(Definition::Binding(binding))
}

#[test]
fn patterns_match_like_a_recursive_definition() {
    fn by_definition(pattern: &[&str], key: &[&str]) -> bool {
        match (pattern, key) {
            ([], key) => key.is_empty(),
            (["#", rest @ ..], key) => (0..=key.len()).any(|taken| by_definition(rest, &key[taken..])),
            ([wanted, rest @ ..], [word, words @ ..]) => {
                (*wanted == "*" || wanted == word) && by_definition(rest, words)
            }
            (_, []) => false,
        }
    }
    let all = |words: &'static [&'static str]| {
        let longer = |lists: &Vec<Vec<&'static str>>| {
            Some(lists.iter().flat_map(|list| words.iter().map(|word| [&list[..], &[*word]].concat())).collect())
        };
        std::iter::successors(Some(vec![vec![]]), longer).take(5).flatten().collect::<Vec<_>>()
    };
    for pattern in all(&["a", "b", "*", "#"]) {
        for key in all(&["a", "b"]) {
            let matches = topic_matches(&pattern.join("."), &key.join("."));
            assert_eq!(matches, by_definition(&pattern, &key), "{pattern:?} {key:?}");
        }
    }
}

#[test]
fn a_cycle_of_exchanges_gives_each_queue_one_copy_and_auto_delete_cascades() {
    let mut topology = Topology::default();
    let auto_delete = Exchange { is_auto_delete: true, ..Exchange::plain(ExchangeKind::Fanout) };
    let to = |exchange: &str| Destination::Exchange(name(exchange));
    let changes = [
        exchange("a", auto_delete.clone()),
        exchange("b", auto_delete),
        queue(7),
        bind("a", to("b")),
        bind("b", to("amq.fanout")),
        bind("amq.fanout", to("a")),
        bind("a", Destination::Queue(QueueId(7))),
        bind("b", Destination::Queue(QueueId(7))),
    ];
    changes.into_iter().for_each(|change| drop(topology.apply(change).unwrap()));
    let targets = topology.route(&name("a"), &["any".into()], &crate::Properties::default());
    assert_eq!(targets, [Target { queue: QueueId(7), delay_ms: None }]);

    assert!(topology.sources_of(Destination::Queue(QueueId(7))).eq(&[name("a"), name("b")]));

    topology.apply(Change::DeleteQueues(vec![QueueId(7)])).unwrap();
    let effects = topology.apply(Change::DeleteExchange { name: name("b"), if_unused: false }).unwrap();
    assert_eq!(effects.changed.len(), 5, "two exchanges and three bindings");
    assert_eq!(topology, Topology::default());
}

#[test]
fn a_table_that_is_truncated_or_nested_too_deeply_is_rejected() {
    let nested = |levels: usize| {
        (1..levels)
            .fold(Table::EMPTY, |inner, _| TableBuilder::default().put("t", Value::Table(inner.fields())).build())
    };
    assert!(Fields::parse(nested(32).fields().encoded()).is_ok());
    assert_eq!(Fields::parse(nested(33).fields().encoded()), Err(MalformedTable));
    let table = TableBuilder::default().array("a", [Value::Int(1), Value::Text(b"two")]).build();
    let encoded = table.fields().encoded();
    assert!((1..encoded.len()).all(|length| Fields::parse(&encoded[..length]).is_err()));
}

#[test]
fn topic_names_never_change() {
    let topic = |vhost: &str, name: &str| Name { vhost: vhost.into(), name: name.into() }.topic_name().to_string();
    assert_eq!(topic("/", "orders.eu_1"), "orders.eu_1");
    assert_eq!(topic("/", "celery@host"), "celery-host-a6943283");
    assert_eq!(topic("shop", "orders"), "shop.orders-b5104232");
    assert_eq!(topic("/", "__consumer_offsets"), "__consumer_offsets-83e9a9be");
    assert_eq!(topic("/", &"ü".repeat(127)).len(), 136);
    assert_eq!(topic("/", &"x".repeat(255)).len(), 249);
}

#[test]
fn the_prefix_of_a_virtual_host_covers_no_other() {
    let (long, longer) = ("x".repeat(250), "x".repeat(251));
    let generated = topic_prefix("/tasks");
    let copy = generated.trim_end_matches('.');
    let vhosts =
        ["tasks", "/tasks", "//tasks", "tasks.prod", "team a", "team/a", "team-a", "ü", "ö", &long, &longer, copy];
    for vhost in vhosts {
        let topic = Name { vhost: vhost.into(), name: "prod.jobs".into() }.topic_name();
        let covering: Vec<&str> =
            vhosts.into_iter().filter(|it| topic.as_str().starts_with(&topic_prefix(it))).collect();
        assert_eq!(covering, [vhost]);
    }
    let former =
        |vhost: &str| Name { vhost: vhost.into(), name: "q".into() }.former_topic_name().map(|it| it.to_string());
    assert_eq!([former("/"), former("tasks")], [None, None]);
    assert!(former("/tasks").unwrap().starts_with("tasks.q-") && former("a.b c").unwrap().starts_with("a.b-c.q-"));
}

#[test]
fn a_consistent_hash_follows_the_weights_and_moves_only_the_keys_of_a_new_queue() {
    let (exchange, names) = (Exchange::plain(ExchangeKind::ConsistentHash), ["q1", "q2", "q3"].map(name));
    let binding = |weight: &str| Binding {
        source: name("x"),
        key: weight.into(),
        destination: Destination::Exchange(name("")),
        arguments: Table::EMPTY,
    };
    let bindings = ["1", "3", "4"].map(binding);
    let choose = |key: usize, count: usize| {
        let key = format!("order-{key}");
        let hashed = crate::consistent_hash::hashed(&exchange, &key, &crate::Properties::default());
        crate::consistent_hash::choose(&hashed, bindings.iter().zip(&names).take(count)).unwrap().key.clone()
    };
    let count = |weight: &str| (0..8000).filter(|key| *choose(*key, 3) == *weight).count();
    for (weight, expected) in [("1", 1000), ("3", 3000), ("4", 4000)] {
        assert!(count(weight).abs_diff(expected) < 150, "{weight}: {}", count(weight));
    }
    assert!((0..8000).all(|key| [choose(key, 2), "4".into()].contains(&choose(key, 3))));
}

#[test]
fn a_name_is_awaited_until_a_queue_takes_it_or_it_is_one_of_too_many_unused_ones() {
    let mut topology = Topology::default();
    let awaited = |called: &str| Change::Declare(Definition::Awaited(name(called)));
    let source = QueueDefinition { dead_letter_key: Some("used".into()), ..QueueDefinition::durable(name("source")) };
    let source = Change::Declare(Definition::Queue(source.into()));
    for change in [source, awaited("used"), awaited("unused"), awaited("q1"), queue(1), queue(2), awaited("q2")] {
        topology.apply(change).unwrap();
    }
    assert!(topology.awaited.iter().eq(&[name("unused"), name("used")]));

    for number in 2..crate::awaited::MAX_AWAITED {
        topology.apply(awaited(&number.to_string())).unwrap();
    }
    assert!(topology.is_awaited(&name("unused")));
    topology.apply(awaited("last")).unwrap();
    assert!(topology.awaited.iter().eq(&[name("last"), name("used")]));

    assert_eq!(topology.apply(Change::PruneAwaited).unwrap().changed, [Key::Awaited(name("last"))]);
}
