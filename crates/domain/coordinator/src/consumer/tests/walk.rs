//! Long random runs of one group with clients of both protocols. Members come, go and vanish, writes are rejected,
//! leaders change, and the group changes its type again and again. No partition ever has two readers at once, and in
//! the end all are read. The environment variable `SEEDS` sets the number of runs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use internal_topic::RecordStore;
use model::ErrorCode;

use super::{Counter, Topics, id_of};
use crate::classic::Config;
use crate::consumer::ConsumerConfig;
use crate::effects::{Effects, Write};
use crate::schema::{decode_assignment, encode_assignment};
use crate::store::TopicPartition;
use crate::{
    CallerId, ConsumerHeartbeatRequest, Context, GroupStore, Groups, HeartbeatRequest, JoinReply, JoinRequest,
    LeaveRequest, LeavingMember, Protocol, Reply, Request, SyncRequest,
};

const PARTITIONS: i32 = 5;
const CLIENTS: usize = 4;

/// A client sends something at least this often, so that it is never removed for its silence.
const MAX_SILENCE_MS: i64 = 10_000;

/// A generator of reproducible numbers (xorshift).
struct Rng(u64);

impl Rng {
    fn below(&mut self, most: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % most
    }
}

#[derive(Debug, Clone, Default)]
struct Client {
    is_classic: bool,
    id: String,
    /// The epoch, or the generation.
    epoch: i32,
    /// For a classic client: the response to JoinGroup that it must answer by SyncGroup.
    joined: Option<JoinReply>,
    /// For a classic client: true once it has its assignment.
    is_stable: bool,
    /// The partitions that the client reads, which may be more than it should until it gives some back.
    reads: BTreeSet<TopicPartition>,
    /// For a client of the new protocol: the partitions of its last assignment.
    assigned: BTreeSet<TopicPartition>,
    /// The request without a reply.
    waits_for: Option<CallerId>,
    /// The time of the last request.
    heard_ms: i64,
}

struct World {
    rng: Rng,
    ids: Arc<Counter>,
    groups: Groups,
    store: GroupStore,
    topics: Topics,
    now_ms: i64,
    writes: VecDeque<Write>,
    clients: BTreeMap<usize, Client>,
    calls: u64,
    /// The numbers of changes of the group's type.
    upgrades: usize,
    downgrades: usize,
}

/// Creates a new leader's groups. All leaders share the counter, since ids are unique.
fn new_groups(ids: &Arc<Counter>) -> Groups {
    let classic = Config { initial_rebalance_delay_ms: 10, ..Config::default() };
    Groups::new(classic, ConsumerConfig::default(), ids.clone())
}

impl World {
    fn new(seed: u64) -> Self {
        let ids = Arc::new(Counter::default());
        World {
            rng: Rng(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1),
            groups: new_groups(&ids),
            ids,
            store: GroupStore::default(),
            topics: Topics::new(&[("t", PARTITIONS)]),
            now_ms: 1_000_000,
            writes: VecDeque::new(),
            clients: BTreeMap::new(),
            calls: 0,
            upgrades: 0,
            downgrades: 0,
        }
    }

    fn enter<R>(&mut self, step: impl FnOnce(&mut Groups, Context<'_>) -> R) -> R {
        step(&mut self.groups, Context { now_ms: self.now_ms, store: &self.store, cluster: &self.topics })
    }

    /// Keeps the writes for later steps, and passes the replies to the clients.
    fn execute(&mut self, effects: Effects) {
        self.writes.extend(effects.writes);
        for (caller, reply) in effects.replies {
            let waiting = self.clients.values_mut().find(|client| client.waits_for == Some(caller));
            if let Some(client) = waiting {
                client.waits_for = None;
                client.handle_reply(reply);
            }
        }
        self.check();
    }

    #[track_caller]
    fn check(&self) {
        let mut readers = BTreeSet::new();
        for partition in self.clients.values().flat_map(|client| &client.reads) {
            assert!(readers.insert(partition), "{partition:?} is read twice: {:#?} {:#?}", self.clients, self.store);
        }
    }

    /// Lets a client send its next request.
    fn send(&mut self, number: usize) {
        self.calls += 1;
        let caller = CallerId(self.calls);
        let now_ms = self.now_ms;
        let Some(client) = self.clients.get_mut(&number).filter(|client| client.waits_for.is_none()) else { return };
        client.heard_ms = now_ms;
        client.waits_for = Some(caller);
        let request = client.next_request(number);
        let effects = self.enter(|groups, context| groups.handle(context, caller, request));
        self.execute(effects);
    }

    /// Ends the first write in progress.
    fn finish_write(&mut self, result: Result<(), ErrorCode>) {
        let Some(write) = self.writes.pop_front() else { return };
        let before = (self.store.consumer("g").is_some(), self.store.group("g").is_some());
        if result.is_ok() {
            for (key, value) in &write.records {
                self.store.apply(0, key, value.as_deref()).unwrap();
            }
            assert!(self.store.consumer("g").is_none() || self.store.group("g").is_none(), "a group has one type");
            let after = (self.store.consumer("g").is_some(), self.store.group("g").is_some());
            self.upgrades += usize::from(before == (false, true) && after == (true, false));
            self.downgrades += usize::from(before == (true, false) && after == (false, true));
        }
        let effects = self.enter(|groups, context| groups.written(context, write.id, result));
        self.execute(effects);
    }

    /// Another broker leads from now on. Some of the last writes were not committed.
    fn change_leader(&mut self) {
        while self.rng.below(2) == 0 && !self.writes.is_empty() {
            self.finish_write(Ok(()));
        }
        self.writes.clear();
        let effects = self.groups.unload();
        self.groups = new_groups(&self.ids);
        self.enter(|groups, context| groups.load_all(context));
        self.execute(effects);
    }

    fn pass_time(&mut self, ms: i64) {
        let silent = |client: &Client, now_ms: i64| now_ms - client.heard_ms > MAX_SILENCE_MS;
        let silent: Vec<usize> =
            self.clients.iter().filter(|(_, client)| silent(client, self.now_ms)).map(|(&number, _)| number).collect();
        silent.into_iter().for_each(|number| self.send(number));
        self.now_ms += ms;
        let effects = self.enter(|groups, context| groups.expire(context));
        self.execute(effects);
    }

    fn step(&mut self) {
        let number = self.rng.below(CLIENTS as u64) as usize;
        match self.rng.below(100) {
            0..40 => self.send(number),
            40..50 => {
                let is_classic = self.rng.below(2) == 0;
                self.calls += 1; // the number is part of the new member's id
                let id = if is_classic { String::new() } else { format!("member-{}", self.calls) };
                let new = Client { is_classic, id, heard_ms: self.now_ms, ..Client::default() };
                self.clients.entry(number).or_insert(new);
            }
            50..55 => self.leave(number),
            55 => drop(self.clients.remove(&number)),
            56..70 => self.revoke(number),
            70..90 => self.finish_write(Ok(())),
            90 => self.finish_write(Err(ErrorCode::NotEnoughReplicas)),
            91 => self.change_leader(),
            _ => {
                let ms = self.rng.below(500) as i64;
                self.pass_time(ms);
            }
        }
    }

    /// Lets a client of the new protocol stop reading the partitions that it must give back.
    fn revoke(&mut self, number: usize) {
        if let Some(client) = self.clients.get_mut(&number).filter(|client| !client.is_classic) {
            client.reads = client.assigned.clone();
        }
    }

    fn leave(&mut self, number: usize) {
        let Some(client) = self.clients.remove(&number) else { return };
        self.calls += 1;
        let caller = CallerId(self.calls);
        let member = LeavingMember { member_id: client.id.clone(), ..LeavingMember::default() };
        let request = if client.is_classic {
            Request::Leave(LeaveRequest { group: "g".into(), members: vec![member] })
        } else {
            Request::ConsumerHeartbeat(Box::new(ConsumerHeartbeatRequest {
                group: "g".into(),
                member_id: client.id,
                epoch: -1,
                ..ConsumerHeartbeatRequest::default()
            }))
        };
        let effects = self.enter(|groups, context| groups.handle(context, caller, request));
        self.execute(effects);
    }

    /// Lets everybody continue without new faults, and checks that all partitions are read.
    fn come_to_rest(&mut self) {
        // Two minutes: members that have vanished are removed after 45 s.
        for _ in 0..400 {
            for number in 0..CLIENTS {
                self.send(number);
                while !self.writes.is_empty() {
                    self.finish_write(Ok(()));
                }
                self.revoke(number);
            }
            self.pass_time(300);
        }
        let read: usize = self.clients.values().map(|client| client.reads.len()).sum();
        let expected = if self.clients.is_empty() { 0 } else { PARTITIONS as usize };
        assert_eq!(read, expected, "{:#?} {:#?}", self.clients, self.store);
    }
}

impl Client {
    fn next_request(&mut self, number: usize) -> Request {
        if !self.is_classic {
            return Request::ConsumerHeartbeat(Box::new(ConsumerHeartbeatRequest {
                group: "g".into(),
                member_id: self.id.clone(),
                epoch: self.epoch,
                rebalance_timeout_ms: Some(i32::MAX),
                topics: Some(vec!["t".into()]),
                owned: Some(self.reads.iter().copied().collect()),
                ..ConsumerHeartbeatRequest::default()
            }));
        }
        if let Some(joined) = self.joined.take() {
            return Request::Sync(SyncRequest {
                group: "g".into(),
                member_id: self.id.clone(),
                generation: self.epoch,
                assignments: if joined.leader == self.id { shares(&joined) } else { Vec::new() },
                ..SyncRequest::default()
            });
        }
        if self.is_stable {
            return Request::Heartbeat(HeartbeatRequest {
                group: "g".into(),
                member_id: self.id.clone(),
                instance_id: None,
                generation: self.epoch,
            });
        }
        // An eager member gives everything back before it joins.
        self.reads.clear();
        let metadata = Bytes::from_static(b"\0\x01\0\0\0\x01\0\x01t\xff\xff\xff\xff\0\0\0\0");
        Request::Join(JoinRequest {
            group: "g".into(),
            member_id: self.id.clone(),
            client_id: format!("client-{number}"),
            session_timeout_ms: 45_000,
            rebalance_timeout_ms: 60_000,
            protocol_type: "consumer".into(),
            protocols: vec![Protocol { name: "range".into(), metadata }],
            member_id_required: true,
            ..JoinRequest::default()
        })
    }

    fn handle_reply(&mut self, reply: Reply) {
        let error = match &reply {
            Reply::Join(join) => join.error,
            Reply::Sync(sync) => sync.error,
            Reply::Heartbeat(error) => *error,
            Reply::ConsumerHeartbeat(beat) => beat.error,
            other => panic!("{other:?}"),
        };
        match error {
            ErrorCode::None => {}
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable => return,
            ErrorCode::RebalanceInProgress => {
                self.reads.clear();
                self.is_stable = false;
                return;
            }
            ErrorCode::MemberIdRequired => {
                let Reply::Join(join) = reply else { panic!("only JoinGroup hands out ids") };
                self.id = join.member_id;
                return;
            }
            ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration | ErrorCode::FencedMemberEpoch => {
                let id = if self.is_classic { String::new() } else { self.id.clone() };
                *self = Client { is_classic: self.is_classic, id, heard_ms: self.heard_ms, ..Client::default() };
                return;
            }
            other => panic!("{other:?} {self:?}"),
        }
        match reply {
            Reply::Join(join) => {
                self.epoch = join.generation;
                self.joined = Some(join);
            }
            Reply::Sync(sync) => {
                let topics = decode_assignment(&sync.assignment).unwrap();
                let partitions = topics.into_iter().flat_map(|(topic, partitions)| {
                    partitions.into_iter().map(move |partition| (id_of(&topic), partition))
                });
                self.reads = partitions.collect();
                self.is_stable = true;
            }
            Reply::ConsumerHeartbeat(beat) => {
                self.epoch = beat.epoch;
                if let Some(assigned) = beat.assigned {
                    self.assigned = assigned.into_iter().collect();
                    self.reads.extend(self.assigned.iter().copied());
                }
            }
            _ => {}
        }
    }
}

/// Returns the assignments of a classic leader.
fn shares(joined: &JoinReply) -> Vec<(String, Bytes)> {
    let share = |(member, at): (&crate::JoinedMember, i32)| {
        let count = i32::try_from(joined.members.len()).unwrap();
        let partitions = (0..PARTITIONS).filter(|partition| partition % count == at).collect();
        (member.member_id.clone(), encode_assignment(1, &[("t".to_owned(), partitions)]))
    };
    joined.members.iter().zip(0..).map(share).collect()
}

#[test]
fn a_group_of_both_protocols_never_reads_twice_and_reads_all_in_the_end() {
    let (mut upgrades, mut downgrades) = (0, 0);
    let seeds = std::env::var("SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(60);
    for seed in 1..=seeds {
        let run = std::panic::catch_unwind(|| {
            let mut world = World::new(seed);
            (0..1_500).for_each(|_| world.step());
            world.come_to_rest();
            (world.upgrades, world.downgrades)
        });
        let (up, down) = run.unwrap_or_else(|_| panic!("seed {seed}"));
        upgrades += up;
        downgrades += down;
    }
    assert!(upgrades > 20 && downgrades > 20, "{upgrades} upgrades and {downgrades} downgrades");
}
