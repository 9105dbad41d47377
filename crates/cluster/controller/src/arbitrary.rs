//! Random commands for property tests. There are so few ids and names that the commands often affect the same things.

use amqp_routing::{
    Binding, Change, Definition, Destination, Exchange, ExchangeKind, Name, QueueDefinition, Storage, Table,
};
use model::{BrokerId, HostPort, PartitionId, RaftGroupId, TopicId, TopicName};
use proptest::prelude::*;
use push_queue::QueueId;
use security::{
    Acl, Credential, DelegationToken, Named, Operation, Pattern, Permission, QuotaEntity, ResourceType, Scram,
};
use uuid::Uuid;

use crate::command::*;
use crate::image::{PartitionImage, Resource, Settings};

/// Generates a bootstrap command, followed by any commands.
pub(crate) fn history() -> impl Strategy<Value = Vec<Command>> {
    (bootstrap(), prop::collection::vec(command(), 0..60)).prop_map(|(first, mut rest)| {
        rest.insert(0, Command::Bootstrap(first));
        rest
    })
}

pub(crate) fn command() -> impl Strategy<Value = Command> {
    prop_oneof![
        1 => bootstrap().prop_map(Command::Bootstrap),
        3 => registration().prop_map(Command::RegisterBroker),
        3 => (broker(), 0..20_u64, any::<bool>(), prop::option::of(0..9_i64))
            .prop_map(|(id, epoch, fenced, at_ms)| Command::FenceBroker(FenceBroker { id, epoch, fenced, at_ms })),
        1 => broker().prop_map(|id| Command::UnregisterBroker(UnregisterBroker { id })),
        1 => (broker(), any::<bool>()).prop_map(|(id, drained)| Command::DrainBroker(DrainBroker { id, drained })),
        3 => several(members_change()).prop_map(|shards| Command::ChangeShardMembers(ChangeShardMembers { shards })),
        2 => (some_brokers(), some_brokers())
            .prop_map(|(from, to)| Command::SetControllers(SetControllers { from, to })),
        3 => several(partition_move()).prop_map(|moves| Command::MovePartitions(MovePartitions { moves })),
        2 => several(arrival()).prop_map(|arrivals| Command::FinishMoves(FinishMoves { arrivals })),
        3 => several(wish()).prop_map(|wishes| Command::CreateShards(CreateShards { wishes })),
        2 => several(shard()).prop_map(|shards| Command::RemoveShards(RemoveShards { shards })),
        6 => several(new_topic()).prop_map(|topics| Command::CreateTopics(CreateTopics { planned_at: None, topics })),
        3 => several(topic_id()).prop_map(|topics| Command::DeleteTopics(DeleteTopics { topics })),
        3 => several(new_partitions()).prop_map(|topics| Command::CreatePartitions(CreatePartitions { topics })),
        3 => several(settings_change()).prop_map(|resources| Command::SetSettings(SetSettings { resources })),
        1 => (broker(), prop_oneof![0..3_u32, Just(u32::MAX)])
            .prop_map(|(broker, count)| Command::AllocateProducerIds(AllocateProducerIds { broker, count })),
        2 => several(user_change()).prop_map(|changes| Command::ChangeUsers(ChangeUsers { changes })),
        2 => (several(acl()), several(acl())).prop_map(|(add, remove)| Command::ChangeAcls(ChangeAcls { add, remove })),
        2 => several(quota_change()).prop_map(|changes| Command::ChangeQuotas(ChangeQuotas { changes })),
        2 => (several(token()), several("[st]"))
            .prop_map(|(put, remove)| Command::ChangeTokens(ChangeTokens { put, remove })),
        6 => change_topology().prop_map(Command::ChangeTopology),
        8 => change_mirror().prop_map(Command::ChangeMirror),
        1 => Just(Command::AllocateBrokerId(AllocateBrokerId {})),
        1 => levels().prop_map(|levels| Command::SetFeatures(SetFeatures { levels })),
    ]
}

fn change_mirror() -> impl Strategy<Value = ChangeMirror> {
    let stop = any::<bool>().prop_map(|is_loss| mirror_api::Stop { reason: "why".to_owned(), is_loss });
    let create = |reversed| MirrorChange::Create { source: Default::default(), options: Default::default(), reversed };
    let change = prop_oneof![
        prop::collection::vec((topic_id(), topic_id()), 0..2).prop_map(create),
        any::<bool>().prop_map(|delete_topics| MirrorChange::Delete { delete_topics }),
        several((new_topic(), topic_id())).prop_map(MirrorChange::AddTopics),
        several(topic_id()).prop_map(MirrorChange::Pause),
        several(topic_id())
            .prop_map(|ids| MirrorChange::Promote(ids.into_iter().map(|id| (id, [(0, 1)].into())).collect())),
        several((partition(), stop)).prop_map(MirrorChange::Stop),
        several((partition(), 0..9_i32)).prop_map(MirrorChange::RaiseEpochs),
        (several(acl()), several(acl())).prop_map(|(add, remove)| MirrorChange::CopyAcls { add, remove }),
        several(topic_id()).prop_map(|copies| MirrorChange::Resync { copies, released: Vec::new(), force: false }),
        topic_id().prop_map(|topic| MirrorChange::BeginRollback { topic, producer: 7 }),
        (topic_id(), any::<bool>())
            .prop_map(|(topic, keeps_records)| MirrorChange::FinishRollback { topic, keeps_records }),
    ];
    ("[mn]", change).prop_map(|(name, change)| ChangeMirror { name, cluster_id: "source".to_owned(), change })
}

fn change_topology() -> impl Strategy<Value = ChangeTopology> {
    let name = || "[pq]".prop_map(|name| Name { vhost: "/".into(), name: name.into() });
    let queue_id = || (0..60_u64).prop_map(QueueId);
    let destination = || prop_oneof![name().prop_map(Destination::Exchange), queue_id().prop_map(Destination::Queue)];
    let binding = || {
        (name(), "[k#]", destination()).prop_map(|(source, key, destination)| Binding {
            source,
            key: key.into(),
            destination,
            arguments: Table::EMPTY,
        })
    };
    let change = prop_oneof![
        (name(), any::<bool>()).prop_map(|(name, is_auto_delete)| {
            let exchange = Exchange { is_auto_delete, ..Exchange::plain(ExchangeKind::Topic) };
            Change::Declare(Definition::Exchange(name, exchange.into()))
        }),
        (name(), topic_id()).prop_map(|(name, id)| {
            let queue = QueueDefinition::plain(name, Storage::Topic { id, is_owned: false });
            Change::Declare(Definition::Queue(queue.into()))
        }),
        binding().prop_map(|binding| Change::Declare(Definition::Binding(binding))),
        binding().prop_map(Change::Unbind),
        queue_id().prop_map(Change::KeepTopic),
        (name(), 0..2_i64, any::<bool>()).prop_map(|(name, priority, is_of_vhost)| {
            let (pattern, apply_to) = (amqp_routing::Pattern::new("^p").unwrap(), amqp_routing::ApplyTo::Queues);
            let policy = amqp_routing::Policy { pattern, apply_to, priority, settings: Table::EMPTY };
            let vhost = Definition::Vhost(name.name.clone(), amqp_routing::Vhost::default());
            Change::Declare(if is_of_vhost { vhost } else { Definition::Policy(name, policy.into()) })
        }),
        (name(), queue_id()).prop_map(|(name, id)| {
            let dead_letter_exchange = Some(name.name.clone());
            Change::AlterQueue(QueueDefinition { id, dead_letter_exchange, ..QueueDefinition::durable(name) }.into())
        }),
        (name(), any::<bool>()).prop_map(|(name, if_unused)| Change::DeleteExchange { name, if_unused }),
        prop::collection::vec(queue_id(), 0..30).prop_map(Change::DeleteQueues),
    ];
    (change, prop::option::of(new_topic())).prop_map(|(change, topic)| ChangeTopology { change, topic })
}

fn user_change() -> impl Strategy<Value = UserChange> {
    let credential = any::<u8>().prop_map(|key| {
        let key = vec![key];
        Credential { salt: key.clone(), stored_key: key.clone(), server_key: key, iterations: 4096, imported: None }
    });
    let mechanism = prop::sample::select(Scram::ALL.to_vec());
    (mechanism, "[uv]", prop::option::of(credential), any::<bool>()).prop_map(
        |(mechanism, user, credential, only_new)| UserChange { user, mechanism, credential, only_new, only_with: None },
    )
}

fn acl() -> impl Strategy<Value = Acl> {
    let kinds = prop::sample::select(vec![ResourceType::Topic, ResourceType::Group]);
    (kinds, "[ab*]", prop::sample::select(Pattern::ALL), "User:[uv]", prop::sample::select(Permission::ALL)).prop_map(
        |(resource, name, pattern, principal, permission)| {
            let (host, operation) = ("*".to_owned(), Operation::Read);
            Acl { resource, name, pattern, principal, host, operation, permission }
        },
    )
}

fn quota_change() -> impl Strategy<Value = QuotaChange> {
    let named = || prop::option::of(prop_oneof![Just(Named::Default), "[a:]{1,2}".prop_map(Named::One)]);
    let rate = prop::option::of((1..9_u32).prop_map(f64::from));
    (named(), named(), named(), "[x-z]", rate).prop_map(|(user, client_id, ip, name, rate)| QuotaChange {
        entity: QuotaEntity { user, client_id, ip },
        name,
        rate,
    })
}

fn token() -> impl Strategy<Value = DelegationToken> {
    ("[st]", several("User:[uv]"), 0..9_i64).prop_map(|(id, renewers, expires_ms)| DelegationToken {
        id,
        owner: "User:u".into(),
        requester: "User:v".into(),
        renewers,
        issued_ms: 0,
        expires_ms,
        ends_ms: 9,
    })
}

fn several<T: std::fmt::Debug>(item: impl Strategy<Value = T>) -> impl Strategy<Value = Vec<T>> {
    prop::collection::vec(item, 0..4)
}

fn bootstrap() -> impl Strategy<Value = Bootstrap> {
    let levels = levels().prop_filter("no level to reject", |levels| levels.values().all(|it| *it > 0));
    (registration(), 1..4_u32, levels, several(registration())).prop_map(|(broker, shards, features, founders)| {
        let id = broker.id;
        let mut others: std::collections::BTreeMap<_, _> = founders.into_iter().map(|it| (it.id, it)).collect();
        others.remove(&id);
        Bootstrap { cluster_id: "c".into(), broker, shards, features, founders: others.into_values().collect() }
    })
}

fn registration() -> impl Strategy<Value = Registration> {
    let listeners = prop::collection::btree_map("[A-Z]{1,3}", ("[a-z]{1,5}", any::<u16>()), 0..3);
    (broker(), 0..3_u128, prop::option::of("[a-c]"), listeners).prop_map(|(id, directory, rack, listeners)| {
        let endpoint = |(name, (host, port))| (name, HostPort { host, port });
        let listeners: std::collections::BTreeMap<_, _> = listeners.into_iter().map(endpoint).collect();
        let cluster = listeners.values().next().cloned();
        let shards = cluster.as_ref().map(|_| 2);
        Registration { id, directory: Uuid::from_u128(directory), rack, listeners, cluster, shards }
    })
}

fn members_change() -> impl Strategy<Value = MembersChange> {
    (shard(), some_brokers(), some_brokers()).prop_map(|(shard, from, to)| MembersChange { shard, from, to })
}

fn partition_move() -> impl Strategy<Value = PartitionMove> {
    (partition(), shard(), prop::option::weighted(0.8, shard())).prop_map(|(partition, from, to)| PartitionMove {
        partition,
        from,
        to,
    })
}

fn arrival() -> impl Strategy<Value = Arrival> {
    (partition(), 0..40_u64, -2..3_i32).prop_map(|(partition, id, base_epoch)| Arrival { partition, id, base_epoch })
}

fn partition() -> impl Strategy<Value = PartitionId> {
    (topic_id(), -1..5_i32).prop_map(|(topic, index)| PartitionId { topic, index })
}

/// Generates short lists of brokers, so that a precondition sometimes holds by chance.
fn some_brokers() -> impl Strategy<Value = Vec<BrokerId>> {
    prop_oneof![3 => broker().prop_map(|id| vec![id]), 1 => prop::collection::vec(broker(), 0..4)]
}

fn wish() -> impl Strategy<Value = ShardRequest> {
    let pinned = prop::bool::weighted(0.2);
    (prop::collection::vec(broker(), 0..4), 0..3_u32, pinned).prop_map(|(members, at_least, pinned)| ShardRequest {
        members,
        at_least,
        pinned,
    })
}

fn new_topic() -> impl Strategy<Value = NewTopic> {
    let partition =
        (shard(), 0..3_i32, prop::bool::ANY, prop::bool::ANY).prop_map(|(shard, base_epoch, has_moved, is_pinned)| {
            PartitionImage { shard, base_epoch, has_moved, is_pinned }
        });
    (topic_id(), topic_name(), prop::collection::vec(partition, 0..5), settings())
        .prop_map(|(id, name, partitions, configs)| NewTopic { id, name, partitions, configs })
}

fn new_partitions() -> impl Strategy<Value = NewPartitions> {
    (topic_id(), 0..6_u32, prop::collection::vec(shard(), 0..3)).prop_map(|(topic, current, shards)| NewPartitions {
        topic,
        current,
        shards,
    })
}

fn settings_change() -> impl Strategy<Value = SettingsChange> {
    let resource = prop_oneof![
        topic_name().prop_map(Resource::Topic),
        Just(Resource::ClusterDefault),
        broker().prop_map(Resource::Broker),
        "[a-b:]{1,2}".prop_map(Resource::Group),
        "[a-b:]{1,2}".prop_map(Resource::ClientMetrics),
    ];
    let value = || prop::option::of("[0-1]");
    let expected = prop::option::weighted(0.2, value().prop_map(|value| Precondition { value }));
    let change =
        ("[x-z]", value(), expected).prop_map(|(name, value, expected)| SettingChange { name, value, expected });
    (resource, any::<bool>(), prop::collection::vec(change, 0..3))
        .prop_map(|(resource, replace, changes)| SettingsChange { resource, replace, changes })
}

fn settings() -> impl Strategy<Value = Settings> {
    prop::collection::btree_map("[x-z]", "[0-1]", 0..3)
}

fn levels() -> impl Strategy<Value = std::collections::BTreeMap<String, i16>> {
    let name = prop_oneof![Just("metadata.version".to_owned()), Just("mirror.version".to_owned())];
    prop::collection::btree_map(name, -1..3_i16, 0..2)
}

fn broker() -> impl Strategy<Value = BrokerId> {
    (1..5_i32).prop_map(BrokerId)
}

fn shard() -> impl Strategy<Value = RaftGroupId> {
    prop_oneof![10 => Just(RaftGroupId(1)), 5 => (1..5_u32).prop_map(RaftGroupId)]
}

fn topic_id() -> impl Strategy<Value = TopicId> {
    (0..8_u128).prop_map(|number| TopicId(Uuid::from_u128(number)))
}

fn topic_name() -> impl Strategy<Value = TopicName> {
    prop::sample::select(vec!["a", "b", "a.b", "a_b", "a.b_c", "a_b.c", "__consumer_offsets"])
        .prop_map(|name| TopicName::parse(name).unwrap())
}
