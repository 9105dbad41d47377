//! The script language of the tests of classic groups and committed offsets. A script lists the requests of clients to the group `g`, line by
//! line. The replies follow, indented:
//!
//! ```text
//! a joins                         a's first JoinGroup; it waits
//! @3000                           until 3 s: the initial delay is over
//!     a: joined 1 range, leads a
//! a syncs a=x                     with what it assigns
//!     a: assigned x
//! ```
//!
//! [`check`] executes the lines that are not indented, and compares the output with the whole script. Commands:
//!
//! | command | meaning |
//! |---|---|
//! | `@5000`, `@+10` | time passes; each timer fires at its own time |
//! | `a joins` | sends the last id that `a` got, or none. Options: `static=i`, `session=` (10000), `rebalance=` (20000), `type=`, `protocols=range:meta,sticky`, `v4` (wants its id first), `v9` (can skip assigning) |
//! | `a syncs a=x b=y` | the leader's SyncGroup. Options: `type=`, `protocol=` |
//! | `a beats`, `a leaves` | |
//! | `admin removes a =i` | removes members by name, and by instance id |
//! | `a commits t-0=5` | Options: `meta=`, `retention=`, `of=` (the topic's id, a number), `v9` |
//! | `x deletes group`, `x deletes t-0` | |
//! | `writes wait`, `writes go on`, `writes fail NAME` | what happens to records from here on; at first they are applied at once |
//! | `records` | shows the records that were applied since the last time |
//! | `state` | shows the group |
//! | `unload`, `reload` | ends the leadership; starts it again from the store |
//! | `expire offsets` | removes the offsets whose retention is over |
//! | `delete topic t`, `delete topic t 7` | removes a topic's offsets: those committed without its id, or with id 7 |
//!
//! Requests also take `id=`, `generation=` and `static=` to send other values than the member knows. `a`, `a2`, `a3`
//! are the ids that `a` got, in this order.

mod requests;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use internal_topic::{KeyValue, RecordStore};
use model::{ErrorCode, Random};

use super::super::*;
use crate::consumer::ConsumerConfig;
use crate::consumer::tests::Topics;
use crate::context::Context;
use crate::effects::{Effects, Write};
use crate::groups::Groups;
use crate::request::*;
use crate::schema::{Key, decode_group, decode_offset};
use requests::{Args, commit, delete_offsets, heartbeat, join, leave, topic_id};

/// A counter in place of random bytes, so that ids are numbered in the order in which they are created.
#[derive(Default)]
struct Counter(AtomicU64);

impl Random for Counter {
    fn bytes(&self) -> [u8; 16] {
        let count = self.0.fetch_add(1, Ordering::Relaxed) + 1;
        u128::from(count).rotate_right(32).to_be_bytes()
    }
}

/// The fate of the records that a step wants to write.
enum Writes {
    Go,
    Wait,
    Fail(ErrorCode),
}

/// A client's knowledge of its membership, which its requests repeat.
#[derive(Clone)]
struct Membership {
    id: String,
    /// The number of ids that the client got so far.
    ids: usize,
    generation: i32,
    instance_id: Option<String>,
}

impl Default for Membership {
    fn default() -> Self {
        Membership { id: String::new(), ids: 0, generation: -1, instance_id: None }
    }
}

pub(crate) struct Scene {
    pub(crate) groups: Groups,
    topics: Topics,
    pub(crate) store: GroupStore,
    pub(crate) now_ms: i64,
    members: BTreeMap<String, Membership>,
    /// The names of member ids in the output.
    names: BTreeMap<String, String>,
    callers: BTreeMap<CallerId, String>,
    last_caller: u64,
    writes: Writes,
    waiting: Vec<Write>,
    applied: Vec<KeyValue>,
    offset: i64,
    out: String,
}

pub(crate) fn config() -> Config {
    Config { max_size: 4, offset_metadata_max_chars: 8, ..Config::default() }
}

/// Runs a script, as described at the top of this file, with the limits of [`config`].
#[track_caller]
pub(crate) fn check(script: &str) {
    check_with(config(), script);
}

#[track_caller]
pub(crate) fn check_with(config: Config, script: &str) {
    let lines: Vec<&str> = script.lines().map(str::trim_end).filter(|line| !line.is_empty()).collect();
    let indent = lines.iter().map(|line| line.len() - line.trim_start().len()).min().unwrap_or(0);
    let lines: Vec<&str> = lines.iter().map(|line| &line[indent..]).collect();
    let mut scene = Scene::new(config);
    for command in lines.iter().filter(|line| !line.starts_with(' ')) {
        scene.run(command);
    }
    let expected = lines.join("\n") + "\n";
    assert!(scene.out == expected, "\n-- expected --\n{expected}\n-- came --\n{}", scene.out);
}

/// Creates a coordinator without groups.
pub(crate) fn new_groups(config: Config, random: impl Random + 'static) -> Groups {
    Groups::new(config, ConsumerConfig::default(), Arc::new(random))
}

impl Scene {
    pub(crate) fn new(config: Config) -> Self {
        Scene {
            groups: new_groups(config, Counter::default()),
            topics: Topics::default(),
            store: GroupStore::default(),
            now_ms: 0,
            members: BTreeMap::new(),
            names: BTreeMap::new(),
            callers: BTreeMap::new(),
            last_caller: 0,
            writes: Writes::Go,
            waiting: Vec::new(),
            applied: Vec::new(),
            offset: 0,
            out: String::new(),
        }
    }

    pub(crate) fn consult<R>(&mut self, step: impl FnOnce(&mut Groups, Context<'_>) -> R) -> R {
        step(&mut self.groups, Context { now_ms: self.now_ms, store: &self.store, cluster: &self.topics })
    }

    pub(crate) fn run(&mut self, command: &str) {
        writeln!(self.out, "{command}").unwrap();
        let words: Vec<&str> = command.split_whitespace().collect();
        match &words[..] {
            [time] if time.starts_with('@') => self.pass(time),
            ["writes", "wait"] => self.writes = Writes::Wait,
            ["writes", "fail", name] => self.fail_writes(name),
            ["writes", "go", "on"] => {
                self.writes = Writes::Go;
                self.settle();
            }
            ["records"] => self.show_records(),
            ["state"] => self.show_state(),
            ["unload"] => {
                let effects = self.groups.unload();
                self.execute(effects);
            }
            ["reload"] => {
                assert!(self.groups.classic.is_empty());
                self.consult(|groups, context| groups.load_all(context));
            }
            ["expire", "offsets"] => {
                let (effects, next) = self.consult(|groups, context| groups.expire_offsets(context, None, 100));
                assert_eq!(next, None);
                self.execute(effects);
            }
            ["delete", "topic", topic, id @ ..] => {
                let gone = (*topic, topic_id(id.first().copied()));
                let effects =
                    self.consult(|groups, context| groups.forget_topics(context, |topic, id| (topic, id) == gone));
                self.execute(effects);
            }
            [client, verb, args @ ..] => self.request(client, verb, args),
            _ => panic!("not a command: {command}"),
        }
        self.groups.classic.check_invariants();
    }

    fn request(&mut self, client: &str, verb: &str, args: &[&str]) {
        let args = Args(args);
        let mut membership = self.members.get(client).cloned().unwrap_or_default();
        if let Some(instance) = args.get("static") {
            membership.instance_id = Some(instance.to_owned());
        }
        if let Some(id) = args.get("id") {
            membership.id = self.id_of(id);
        }
        if let Some(generation) = args.get("generation") {
            membership.generation = generation.parse().unwrap();
        }
        let request = match verb {
            "joins" => {
                self.members.entry(client.to_owned()).or_default().instance_id = membership.instance_id.clone();
                join(client, membership, &args)
            }
            "syncs" => self.sync(membership, &args),
            "beats" => heartbeat(membership),
            "leaves" => leave(vec![(membership.id, membership.instance_id)]),
            "removes" => leave(args.0.iter().map(|name| self.removed(name)).collect()),
            "commits" => commit(membership, &args),
            "deletes" if args.0 == ["group"] => Request::DeleteGroup { group: "g".into() },
            "deletes" => delete_offsets(&args),
            _ => panic!("{client} {verb}?"),
        };
        self.last_caller += 1;
        let caller = CallerId(self.last_caller);
        self.callers.insert(caller, client.to_owned());
        let effects = self.consult(|groups, context| groups.handle(context, caller, request));
        self.execute(effects);
    }

    fn id_of(&self, name: &str) -> String {
        let id = self.names.iter().find(|(_, known)| *known == name).map(|(id, _)| id.clone());
        id.unwrap_or_else(|| name.to_owned())
    }

    fn name_of<'a>(&'a self, id: &'a str) -> &'a str {
        // An id that no client has got yet is shown with the client's name.
        self.names.get(id).map_or_else(|| id.split('-').next().unwrap_or_default(), String::as_str)
    }

    fn removed(&self, name: &str) -> (String, Option<String>) {
        match name.split_once('=') {
            Some((id, instance)) => (self.id_of(id), Some(instance.to_owned())),
            None => (self.id_of(name), None),
        }
    }

    fn sync(&self, membership: Membership, args: &Args<'_>) -> Request {
        let given = args.0.iter().filter_map(|arg| arg.split_once('='));
        let given = given.filter(|(name, _)| !["id", "generation", "static", "type", "protocol"].contains(name));
        let current = |name: &str| self.members.get(name).map_or(name.to_owned(), |membership| membership.id.clone());
        Request::Sync(SyncRequest {
            group: "g".into(),
            member_id: membership.id,
            instance_id: membership.instance_id,
            generation: membership.generation,
            protocol_type: args.get("type").map(str::to_owned),
            protocol: args.get("protocol").map(str::to_owned),
            assignments: given.map(|(name, bytes)| (current(name), Bytes::copy_from_slice(bytes.as_bytes()))).collect(),
        })
    }

    fn pass(&mut self, time: &str) {
        let until = match time.strip_prefix("@+") {
            Some(by) => self.now_ms + by.parse::<i64>().unwrap(),
            None => time[1..].parse().unwrap(),
        };
        while let Some(due) = self.groups.next_deadline().filter(|&due| due <= until) {
            self.now_ms = self.now_ms.max(due);
            let effects = self.consult(|groups, context| groups.expire(context));
            self.execute(effects);
        }
        self.now_ms = until;
    }

    fn execute(&mut self, effects: Effects) {
        for (caller, reply) in &effects.replies {
            self.update_membership(*caller, reply);
        }
        for (caller, reply) in effects.replies {
            let who = self.callers.remove(&caller).expect("each caller is answered once");
            let line = format!("    {who}: {}", self.reply_text(&reply));
            writeln!(self.out, "{}", line.trim_end()).unwrap();
        }
        self.waiting.extend(effects.writes);
        match self.writes {
            Writes::Go => self.settle(),
            Writes::Wait => {}
            Writes::Fail(_) => self.fail_all(),
        }
    }

    fn settle(&mut self) {
        while !self.waiting.is_empty() {
            let write = self.waiting.remove(0);
            for (key, value) in &write.records {
                self.store.apply(self.offset, key, value.as_deref()).unwrap();
                self.offset += 1;
            }
            self.applied.extend(write.records);
            let effects = self.consult(|groups, context| groups.written(context, write.id, Ok(())));
            self.execute(effects);
        }
    }

    fn fail_writes(&mut self, name: &str) {
        let error = (0..130).map(ErrorCode::from_code).find(|error| error.name() == name);
        self.writes = Writes::Fail(error.expect("a Kafka error"));
        self.fail_all();
    }

    fn fail_all(&mut self) {
        let Writes::Fail(error) = self.writes else { return };
        for write in std::mem::take(&mut self.waiting) {
            let effects = self.consult(|groups, context| groups.written(context, write.id, Err(error)));
            self.execute(effects);
        }
    }

    /// Updates the client's state from a reply, as a real client does.
    fn update_membership(&mut self, caller: CallerId, reply: &Reply) {
        let who = self.callers[&caller].clone();
        let membership = self.members.entry(who.clone()).or_default();
        let Reply::Join(join) = reply else { return };
        match join.error {
            ErrorCode::None => membership.generation = join.generation,
            ErrorCode::MemberIdRequired => membership.generation = -1,
            // Java's consumer forgets its id too.
            ErrorCode::UnknownMemberId => return membership.id.clear(),
            _ => return,
        }
        membership.id.clone_from(&join.member_id);
        if !self.names.contains_key(&join.member_id) {
            membership.ids += 1;
            let name = if membership.ids == 1 { who } else { format!("{who}{}", membership.ids) };
            self.names.insert(join.member_id.clone(), name);
        }
    }

    fn reply_text(&self, reply: &Reply) -> String {
        match reply {
            Reply::Join(join) => self.join_text(join),
            Reply::Sync(SyncReply { error: ErrorCode::None, assignment, .. }) => {
                format!("assigned {}", text(assignment))
            }
            Reply::Sync(sync) => sync.error.name().to_owned(),
            Reply::Heartbeat(ErrorCode::None) => "ok".to_owned(),
            Reply::Heartbeat(error) | Reply::DeleteGroup(error) => error.name().to_owned(),
            Reply::Leave(leave) if leave.error != ErrorCode::None => leave.error.name().to_owned(),
            Reply::Leave(leave) => {
                let name = |left: &LeftMember| match &left.instance_id {
                    Some(instance) => format!("{}={instance}", self.name_of(&left.member_id)),
                    None => self.name_of(&left.member_id).to_owned(),
                };
                list(leave.members.iter().map(|left| (name(left), left.error)))
            }
            Reply::Commit(commit) => list(commit.topics.iter().flat_map(|topic| {
                topic.partitions.iter().map(|of| (format!("{}-{}", topic.name, of.partition), of.error))
            })),
            Reply::ConsumerHeartbeat(_) => panic!("nobody speaks the new protocol"),
            Reply::DeleteOffsets(deleted) if deleted.error != ErrorCode::None => deleted.error.name().to_owned(),
            Reply::DeleteOffsets(deleted) => list(deleted.topics.iter().flat_map(|(topic, partitions)| {
                partitions.iter().map(move |(partition, error)| (format!("{topic}-{partition}"), *error))
            })),
        }
    }

    fn join_text(&self, join: &JoinReply) -> String {
        if join.error != ErrorCode::None {
            let empty = JoinReply::error(join.error, &join.member_id);
            assert_eq!(*join, empty, "an error comes without the group's particulars");
            return join.error.name().to_owned();
        }
        let protocol = join.protocol.as_deref().unwrap_or("null");
        let leader = self.name_of(&join.leader);
        let mut line = format!("joined {} {protocol}, ", join.generation);
        if join.leader != join.member_id {
            assert!(join.members.is_empty(), "only a leader is told of the others");
            write!(line, "follows {leader}").unwrap();
            return line;
        }
        line.push_str("leads");
        for member in &join.members {
            write!(line, " {}", self.name_of(&member.member_id)).unwrap();
            if !member.metadata.is_empty() {
                write!(line, ":{}", text(&member.metadata)).unwrap();
            }
        }
        if join.skip_assignment {
            line.push_str(", skips");
        }
        line
    }

    fn show_state(&mut self) {
        let described = self.groups.describe(&self.store, "g");
        let mut line = described.as_ref().map_or(GroupState::Dead, |group| group.state).to_string();
        for member in described.iter().flat_map(|group| &group.members) {
            write!(line, " {}", self.name_of(&member.member_id)).unwrap();
            if !member.assignment.is_empty() {
                write!(line, "={}", text(&member.assignment)).unwrap();
            }
        }
        writeln!(self.out, "    {line}").unwrap();
    }

    fn show_records(&mut self) {
        for (key, value) in std::mem::take(&mut self.applied) {
            let (record, value) = match Key::decode(&key).unwrap() {
                Key::Group(group) => (group.to_owned(), value.map(|value| self.group_text(&value))),
                Key::Offset { group, topic, partition } => {
                    let value = value.map(|value| decode_offset(&value).unwrap());
                    (format!("{group} {topic}-{partition}"), value.map(|value| value.offset.to_string()))
                }
                other => panic!("{other:?}"),
            };
            writeln!(self.out, "    {record}: {}", value.as_deref().unwrap_or("deleted")).unwrap();
        }
    }

    fn group_text(&self, value: &[u8]) -> String {
        let group = decode_group(value).unwrap();
        let leader = group.leader.as_deref().map_or("none", |leader| self.name_of(leader));
        let mut line = format!("generation {} at {} led by {leader}", group.generation, group.state_timestamp.unwrap());
        for member in &group.members {
            write!(line, " {}={}", self.name_of(&member.member_id), text(&member.assignment)).unwrap();
        }
        line
    }
}

fn list(items: impl Iterator<Item = (String, ErrorCode)>) -> String {
    let result = |(name, error): (String, ErrorCode)| match error {
        ErrorCode::None => format!("{name} ok"),
        error => format!("{name} {error}"),
    };
    items.map(result).collect::<Vec<_>>().join(", ")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

impl Scene {
    pub(crate) fn output(&self) -> &str {
        &self.out
    }

    /// Commits an offset to any group, as a consumer without membership.
    pub(crate) fn commit_to(&mut self, group: &str) -> Effects {
        let Request::Commit(request) = commit(Membership::default(), &Args(&["t-0=1"])) else {
            unreachable!("it is a commit")
        };
        let request = Request::Commit(CommitRequest { group: group.into(), ..request });
        self.consult(|groups, context| groups.handle(context, CallerId(u64::MAX), request))
    }

    /// Sends a new member's first JoinGroup, and returns the error.
    pub(crate) fn ask_for_an_id(&mut self) -> ErrorCode {
        let request = join("client", Membership::default(), &Args(&["v4"]));
        let effects = self.consult(|groups, context| groups.handle(context, CallerId(u64::MAX), request));
        let [(_, Reply::Join(reply))] = &effects.replies[..] else { panic!("{effects:?}") };
        reply.error
    }

    /// Applies the writes, and ignores the replies.
    pub(crate) fn apply(&mut self, effects: Effects) {
        for write in effects.writes {
            for (key, value) in &write.records {
                self.store.apply(self.offset, key, value.as_deref()).unwrap();
            }
            self.consult(|groups, context| groups.written(context, write.id, Ok(())));
        }
    }
}
