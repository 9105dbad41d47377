//! Random requests from clients, while coordinators start and stop. After every turn, the invariants of `invariants.rs`
//! and those below must hold.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use internal_topic::RecordStore;
use model::{ErrorCode, Random, TopicId};

use super::super::*;
use super::script::new_groups;
use crate::consumer::tests::Topics;
use crate::context::Context;
use crate::effects::{Effects, Write};
use crate::groups::Groups;
use crate::request::*;
use crate::schema::Key;

/// The number of runs, and of steps in each.
const SEEDS: u64 = 300;
const STEPS: usize = 500;
const GROUPS: [&str; 2] = ["g", "h"];
/// The clients. Some share an instance id, like two processes with the same configuration.
const CLIENTS: [(&str, Option<&str>); 7] =
    [("a", None), ("b", None), ("c", None), ("d", Some("i")), ("e", Some("i")), ("f", Some("j")), ("simple", None)];

/// The generator SplitMix64. One seed determines the whole walk.
#[derive(Clone)]
struct Rng(Arc<AtomicU64>);

impl Rng {
    fn next(&self) -> u64 {
        let mut x = self.0.fetch_add(0x9e37_79b9_7f4a_7c15, Ordering::Relaxed);
        x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        x ^ (x >> 31)
    }

    fn below(&self, bound: usize) -> usize {
        (self.next() % bound as u64) as usize
    }

    fn one_in(&self, bound: usize) -> bool {
        self.below(bound) == 0
    }

    fn pick<'a, T>(&self, of: &'a [T]) -> &'a T {
        &of[self.below(of.len())]
    }
}

impl Random for Rng {
    fn bytes(&self) -> [u8; 16] {
        (u128::from(self.next()) << 64 | u128::from(self.next())).to_be_bytes()
    }
}

/// A client's knowledge of a group.
#[derive(Default, Clone)]
struct Memory {
    member_id: String,
    generation: i32,
    /// The members to assign partitions to, if the client is the leader.
    members: Vec<String>,
    /// The next request of a client that follows the protocol.
    next: Next,
}

#[derive(Default, Clone, Copy, PartialEq)]
enum Next {
    #[default]
    Join,
    Sync,
    Beat,
}

struct Walk {
    rng: Rng,
    now_ms: i64,
    groups: Groups,
    topics: Topics,
    store: GroupStore,
    memories: BTreeMap<(usize, &'static str), Memory>,
    /// The client of each request that has no reply yet.
    waiting: BTreeMap<CallerId, (usize, &'static str)>,
    /// The number of requests so far.
    callers: u64,
    writes: VecDeque<Write>,
    /// The number of records in the store, which is the offset of the next one.
    applied: i64,
    /// For each group, the newest generation that any client has joined in this leadership, and its leader.
    generations: BTreeMap<String, (i32, BTreeSet<String>)>,
}

#[test]
fn invariants_hold_for_random_requests() {
    let mut stable = 0;
    for seed in 0..SEEDS {
        let mut walk = Walk::new(seed);
        for _ in 0..STEPS {
            walk.step();
            stable += usize::from(walk.groups.classic.groups.values().any(|group| group.state == GroupState::Stable));
        }
        walk.end();
    }
    // A walk without any stable group would prove nothing.
    assert!(stable > SEEDS as usize * STEPS / 20, "only {stable} steps saw a stable group");
}

#[test]
fn one_seed_is_one_walk() {
    let run = |seed| {
        let mut walk = Walk::new(seed);
        (0..STEPS).for_each(|_| walk.step());
        (walk.callers, walk.applied, format!("{:?}", walk.store), walk.groups.next_deadline())
    };
    assert_eq!(run(7), run(7));
    assert_ne!(run(7), run(8));
}

impl Walk {
    fn new(seed: u64) -> Self {
        let rng = Rng(Arc::new(AtomicU64::new(seed)));
        Walk {
            now_ms: 0,
            groups: machine(&rng),
            topics: Topics::default(),
            rng,
            store: GroupStore::default(),
            memories: BTreeMap::new(),
            waiting: BTreeMap::new(),
            callers: 0,
            writes: VecDeque::new(),
            applied: 0,
            generations: BTreeMap::new(),
        }
    }

    fn consult<R>(&mut self, step: impl FnOnce(&mut Groups, Context<'_>) -> R) -> R {
        step(&mut self.groups, Context { now_ms: self.now_ms, store: &self.store, cluster: &self.topics })
    }

    fn step(&mut self) {
        let client = self.rng.below(CLIENTS.len());
        let group = *self.rng.pick(&GROUPS);
        let waits = self.waiting.values().any(|&who| who == (client, group));
        let effects = match self.rng.below(70) {
            // Half of the time clients follow the protocol. Otherwise no group would ever become stable.
            40.. if waits => {
                if self.rng.one_in(2) {
                    self.settle_one()
                } else {
                    self.pass_time()
                }
            }
            40.. => match self.memory(client, group).next {
                Next::Join => self.ask(client, group, Self::join),
                Next::Sync => self.ask(client, group, Self::sync),
                Next::Beat => self.ask(client, group, Self::heartbeat),
            },
            0..=4 => self.ask(client, group, Self::join),
            5..=8 => self.ask(client, group, Self::sync),
            9..=20 => self.ask(client, group, Self::heartbeat),
            21 => self.ask(client, group, Self::leave),
            22..=24 => self.ask(client, group, Self::commit),
            25 if self.rng.one_in(3) => {
                self.ask(client, group, |_, _, group| Request::DeleteGroup { group: group.into() })
            }
            26 => self.ask(client, group, |_, _, group| {
                let topics = vec![("t".into(), vec![0, 1]), ("u".into(), vec![0])];
                Request::DeleteOffsets(DeleteOffsetsRequest { group: group.into(), topics })
            }),
            27 => self.consult(|groups, context| groups.forget_topics(context, |topic, _| topic == "u")),
            28 => self.consult(|groups, context| groups.expire_offsets(context, None, 10).0),
            29 if self.rng.one_in(8) => return self.change_leader(),
            30..=33 => self.pass_time(),
            _ => self.settle_one(),
        };
        self.execute(effects);
    }

    fn ask(
        &mut self,
        client: usize,
        group: &'static str,
        request: impl Fn(&Self, usize, &'static str) -> Request,
    ) -> Effects {
        let request = request(self, client, group);
        self.callers += 1;
        let caller = CallerId(self.callers);
        self.waiting.insert(caller, (client, group));
        self.consult(|groups, context| groups.handle(context, caller, request))
    }

    fn memory(&self, client: usize, group: &'static str) -> Memory {
        self.memories.get(&(client, group)).cloned().unwrap_or(Memory { generation: -1, ..Memory::default() })
    }

    fn join(&self, client: usize, group: &'static str) -> Request {
        let (name, instance) = CLIENTS[client];
        let rng = &self.rng;
        let protocol =
            |name: &&str| Protocol { name: (*name).into(), metadata: Bytes::copy_from_slice(&[rng.below(2) as u8]) };
        let choices: [&[&str]; 5] = [&["range"], &["range", "sticky"], &["range"], &["sticky", "range"], &["sticky"]];
        let protocols = rng.pick(&choices).iter();
        let member_id = if rng.one_in(4) { String::new() } else { self.memory(client, group).member_id };
        Request::Join(JoinRequest {
            group: group.into(),
            member_id,
            instance_id: instance.map(Into::into),
            client_id: name.into(),
            client_host: "/host".into(),
            session_timeout_ms: *rng.pick(&[6_000, 10_000, 30_000]),
            rebalance_timeout_ms: *rng.pick(&[-1, 0, 5_000, 20_000, 60_000]),
            protocol_type: if rng.one_in(20) { "connect" } else { "consumer" }.into(),
            protocols: protocols.map(protocol).collect(),
            member_id_required: rng.one_in(2),
            can_skip_assignment: rng.one_in(2),
            reason: None,
        })
    }

    fn sync(&self, client: usize, group: &'static str) -> Request {
        let Memory { member_id, generation, members, .. } = self.memory(client, group);
        Request::Sync(SyncRequest {
            group: group.into(),
            member_id,
            instance_id: CLIENTS[client].1.map(Into::into),
            generation,
            protocol_type: None,
            protocol: None,
            assignments: members.into_iter().map(|id| (id, Bytes::from_static(b"some"))).collect(),
        })
    }

    fn heartbeat(&self, client: usize, group: &'static str) -> Request {
        let Memory { member_id, generation, .. } = self.memory(client, group);
        let instance_id = CLIENTS[client].1.map(Into::into);
        Request::Heartbeat(HeartbeatRequest { group: group.into(), member_id, instance_id, generation })
    }

    fn leave(&self, client: usize, group: &'static str) -> Request {
        let member_id = if self.rng.one_in(3) { String::new() } else { self.memory(client, group).member_id };
        let leaving = LeavingMember { member_id, instance_id: CLIENTS[client].1.map(Into::into), reason: None };
        Request::Leave(LeaveRequest { group: group.into(), members: vec![leaving] })
    }

    fn commit(&self, client: usize, group: &'static str) -> Request {
        let Memory { member_id, generation, .. } = self.memory(client, group);
        let offset = |partition| CommitPartition { partition, offset: self.now_ms, leader_epoch: 1, metadata: None };
        let topic = CommitTopic {
            name: (*self.rng.pick(&["t", "u"])).into(),
            id: TopicId::NIL,
            partitions: (0..self.rng.below(3) as i32).map(offset).collect(),
        };
        Request::Commit(CommitRequest {
            group: group.into(),
            member_id,
            instance_id: None,
            generation,
            retention_ms: None,
            knows_group_id_not_found: true,
            topics: vec![topic],
            transaction: None,
        })
    }

    fn pass_time(&mut self) -> Effects {
        match (self.rng.one_in(4), self.groups.next_deadline()) {
            (true, Some(due)) => self.now_ms = self.now_ms.max(due),
            _ => self.now_ms += self.rng.below(1_000) as i64,
        }
        self.consult(|groups, context| groups.expire(context))
    }

    /// Ends the first write in progress. One in ten fails.
    fn settle_one(&mut self) -> Effects {
        let Some(write) = self.writes.pop_front() else { return Effects::default() };
        if self.rng.one_in(10) {
            return self
                .consult(|groups, context| groups.written(context, write.id, Err(ErrorCode::NotEnoughReplicas)));
        }
        self.apply(&write);
        self.consult(|groups, context| groups.written(context, write.id, Ok(())))
    }

    fn apply(&mut self, write: &Write) {
        for (key, value) in &write.records {
            self.store.apply(self.applied, key, value.as_deref()).unwrap();
            self.applied += 1;
            if value.is_none() && *key == Key::Group(&write.group).encode() {
                // A deleted group may start again with an old generation.
                self.generations.remove(write.group.as_str());
            }
        }
    }

    /// Ends the leadership. All waiting requests get a reply, and only the first few writes in progress are applied.
    fn change_leader(&mut self) {
        let effects = self.groups.unload();
        assert!(effects.writes.is_empty());
        self.execute(effects);
        assert!(self.waiting.is_empty(), "nobody is left waiting: {:?}", self.waiting);
        assert_eq!((self.groups.classic.is_empty(), self.groups.next_deadline()), (true, None));
        let happen = self.rng.below(self.writes.len() + 1);
        for write in self.writes.drain(..).take(happen).collect::<Vec<_>>() {
            self.apply(&write);
            assert_eq!(self.consult(|groups, context| groups.written(context, write.id, Ok(()))), Effects::default());
        }
        self.groups = machine(&self.rng);
        self.consult(|groups, context| groups.load_all(context));
        self.groups.classic.check_invariants();
        self.generations.clear();
    }

    fn execute(&mut self, effects: Effects) {
        for (caller, reply) in effects.replies {
            let (client, group) = self.waiting.remove(&caller).expect("each caller is answered once");
            self.update_memory(client, group, reply);
        }
        self.writes.extend(effects.writes);
        self.groups.classic.check_invariants();
        for group in self.groups.classic.groups.values().filter(|group| group.state == GroupState::Stable) {
            assert!(
                group.members.values().all(|member| !member.assignment.is_empty()),
                "all of a stable group have some"
            );
        }
    }

    fn update_memory(&mut self, client: usize, group: &'static str, reply: Reply) {
        let memory = self.memories.entry((client, group)).or_default();
        let join = match reply {
            Reply::Join(join) => join,
            Reply::Sync(SyncReply { error, .. }) | Reply::Heartbeat(error) => {
                memory.next = if error == ErrorCode::None { Next::Beat } else { Next::Join };
                return;
            }
            _ => return,
        };
        memory.next = if join.error == ErrorCode::None { Next::Sync } else { Next::Join };
        if join.error == ErrorCode::UnknownMemberId || join.error == ErrorCode::FencedInstanceId {
            memory.member_id.clear();
        } else if !join.member_id.is_empty() {
            memory.member_id.clone_from(&join.member_id);
        }
        memory.generation = join.generation;
        memory.members = join.members.iter().map(|member| member.member_id.clone()).collect();
        if join.error == ErrorCode::None {
            self.check_generation(client, group, &join);
        }
    }

    fn check_generation(&mut self, client: usize, group: &'static str, join: &JoinReply) {
        let (generation, leaders) = self.generations.entry(group.to_owned()).or_default();
        assert!(join.generation >= *generation, "generations only grow");
        if join.generation > *generation {
            *generation = join.generation;
            leaders.clear();
        }
        if join.leader == join.member_id {
            // A static leader that comes back has a new id, but is the same member.
            leaders.insert(CLIENTS[client].1.map_or_else(|| join.member_id.clone(), str::to_owned));
            assert_eq!(
                leaders.len(),
                1,
                "one leads a generation: {leaders:?} {join:?} {:?}",
                self.groups.classic.groups[group].state
            );
            assert!(join.members.iter().any(|member| member.member_id == join.member_id));
        }
    }

    /// Completes all writes in progress, and lets all sessions end. Then no group may be in memory.
    fn end(&mut self) {
        while !self.groups.classic.is_empty() {
            while let Some(write) = self.writes.pop_front() {
                self.apply(&write);
                let effects = self.consult(|groups, context| groups.written(context, write.id, Ok(())));
                self.execute(effects);
            }
            let Some(due) = self.groups.next_deadline() else { break };
            self.now_ms = self.now_ms.max(due);
            let effects = self.consult(|groups, context| groups.expire(context));
            self.execute(effects);
        }
        // If a group's last write failed, the group stays in memory until it can be written.
        assert!(self.groups.classic.groups.values().all(|group| group.unsaved.is_some() && group.members.is_empty()));
        assert!(self.waiting.is_empty(), "nobody is left waiting: {:?}", self.waiting);
    }
}

fn machine(rng: &Rng) -> Groups {
    let config = Config { max_size: 5, offsets_retention_ms: 20_000, ..Config::default() };
    new_groups(config, rng.clone())
}
