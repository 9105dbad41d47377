//! The choices for a run, made from its seed: the brokers and their settings, the topics, the clients.
//!
//! The number and the order of the draws decide what a seed means. Each change of them gives all seeds other runs.

use std::time::Duration;

use config::{BrokerConfig, Sources};
use record::Compression;

use super::client::{AUTHORIZER_SETTINGS, CONSUMER_SETTINGS, LONG_TIMEOUT_MS, NewTopic, SHARE_SETTINGS, Style};
use super::fleet;
use super::network::cluster_address;
use super::rng::Rng;
use super::tampering::Tampering;

/// The settings of brokers with a bucket. They move segments and copy their data at once.
const BUCKET_SETTINGS: [&str; 3] = [
    "remote.storage.url=file:///simulated",
    "remote.log.manager.task.interval.ms=500",
    "remote.check.interval.ms=2000",
];

/// The content of the key file, in runs that have one.
pub(crate) const BUCKET_KEY: &str = "known to all simulated brokers, and long enough";

/// The trouble for backups in a run with a bucket. Any two of these together could rightly lose records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BackupTrial {
    /// One broker of a cluster loses its disk, and is restored.
    Restore,
    /// Standbys take over from a standalone broker with `remote.sync.ms=0`.
    Standby,
    /// Objects of the backups are deleted.
    LostObjects,
}

/// The choices for a run.
#[derive(Debug, Clone)]
pub(crate) struct Scenario {
    pub(crate) brokers: i32,
    /// True if the last broker is not there from the beginning, and joins during the faults.
    pub(crate) joins: bool,
    /// True if one broker loses its disk.
    pub(crate) wipes: bool,
    /// Settings for all brokers, as `key=value`.
    pub(crate) settings: Vec<String>,
    /// True with `durability=fsync`: an acknowledgement waits for the disk. With `durability=relaxed`, a power cut may
    /// destroy a broker's copy of acknowledged records.
    pub(crate) fsync: bool,
    /// Topics that exist during the whole run.
    pub(crate) topics: Vec<NewTopic>,
    /// The style of each producer, and the indexes of its topics.
    pub(crate) producers: Vec<(Style, Vec<usize>)>,
    /// The indexes of each reader's topics.
    pub(crate) readers: Vec<Vec<usize>>,
    /// The number of members of each classic group, and the indexes of its topics.
    pub(crate) groups: Vec<(usize, Vec<usize>)>,
    /// True if a temporary topic is created and deleted again and again.
    pub(crate) recreates_topic: bool,
    /// True if records are deleted.
    pub(crate) deletes_records: bool,
    /// True if partitions move between brokers.
    pub(crate) moves: bool,
    /// True if brokers are drained.
    pub(crate) drains: bool,
    /// The time during which clients work and faults occur.
    pub(crate) fault_time: Duration,
    /// The number of transactional producers. They write to all topics.
    pub(crate) transactors: usize,
    /// The number of members of the consumer group, which reads all topics.
    pub(crate) consumers: usize,
    /// The number of members of the share group, which reads the first topic.
    pub(crate) sharers: usize,
    /// The topic for the share group's dead letters.
    pub(crate) dead_letters: NewTopic,
    /// True if permissions are granted and revoked.
    pub(crate) rights: bool,
    /// The `cpu.cores` of each broker. With more than three, a broker has several replication threads and connections.
    pub(crate) cores: Vec<usize>,
    /// `None` without a bucket.
    pub(crate) backup_trial: Option<BackupTrial>,
}

impl Scenario {
    /// Makes all choices for a run.
    pub(crate) fn draw(rng: &mut Rng, brokers: i32, tampering: &Tampering) -> Scenario {
        let fsync = !rng.one_in(8) && !tampering.hides_power_cuts;
        let joins = brokers > 3 && rng.one_in(2); // at least three founders remain
        // With `durability=relaxed`, a power cut of another broker could destroy the last copy.
        let wipes = brokers > 1 && fsync && (rng.one_in(3) || tampering.bucket.is_some() && rng.one_in(2));
        let replication = Replication { brokers, is_required: wipes || !fsync || tampering.has_bad_disk };
        let topics: Vec<NewTopic> = (0..1 + rng.index(3)).map(|number| topic(rng, replication, number)).collect();
        let some_topics = |rng: &mut Rng| -> Vec<usize> {
            let all = 0..topics.len();
            let first = rng.index(topics.len());
            all.filter(|number| *number == first || rng.one_in(2)).collect()
        };
        let mut scenario = Scenario {
            brokers,
            joins,
            wipes,
            settings: settings(rng, brokers, fsync),
            fsync,
            producers: (0..1 + rng.index(3)).map(|_| (style(rng), some_topics(rng))).collect(),
            readers: (0..1 + rng.index(2)).map(|_| some_topics(rng)).collect(),
            groups: (0..rng.index(3)).map(|_| (1 + rng.index(3), some_topics(rng))).collect(),
            recreates_topic: rng.one_in(3),
            deletes_records: rng.one_in(3),
            fault_time: rng.millis(3_000..if brokers == 1 { 30_000 } else { 15_000 }),
            moves: brokers > 1 && rng.one_in(3),
            // After a drain of one of three brokers, two are left to vote in the controller's group. Neither may lose
            // its disk then.
            drains: brokers > 1 && !(brokers == 3 && wipes) && rng.one_in(4),
            transactors: 0,
            consumers: 0,
            sharers: 0,
            dead_letters: dead_letters(1),
            rights: false,
            cores: vec![2; brokers as usize],
            backup_trial: None,
            topics,
        };
        if tampering.bucket.is_some() {
            scenario.draw_bucket(rng);
        }
        if tampering.has_bad_disk {
            scenario.prepare_bad_disk(rng);
        }
        if tampering.has_sqs {
            scenario.settings.push("sqs=localhost".to_owned());
        }
        if tampering.has_amqp || tampering.has_sqs {
            let partitions = format!("share.coordinator.state.topic.num.partitions={}", 1 + rng.index(2));
            scenario.settings.extend(["amqp=localhost".to_owned(), partitions]);
        }
        if tampering.is_mirrored && rng.one_in(2) {
            scenario.draw_transactors(rng);
        }
        if !tampering.has_all_clients {
            return scenario;
        }
        if rng.one_in(3) {
            scenario.draw_transactors(rng);
        }
        if rng.one_in(4) {
            scenario.consumers = 2 + rng.index(2);
            scenario.settings.extend(CONSUMER_SETTINGS.map(str::to_owned));
        }
        if rng.one_in(4) {
            scenario.sharers = 2 + rng.index(3);
            scenario.dead_letters = dead_letters(replication.draw(rng));
            scenario.settings.extend(SHARE_SETTINGS.map(str::to_owned));
            scenario.settings.push(format!("share.coordinator.state.topic.num.partitions={}", 1 + rng.index(2)));
        }
        if rng.one_in(4) {
            scenario.rights = true;
            scenario.settings.extend(AUTHORIZER_SETTINGS.map(str::to_owned));
        }
        if rng.one_in(3) {
            scenario.cores.fill_with(|| *rng.pick(&[2, 4, 8, 8]));
        }
        scenario
    }

    /// Keeps the replicas where they are, so that the checks know which partitions have a majority. The producers are
    /// slow, because such a run is long, and because a replica that lags far behind is no part of a majority.
    fn prepare_bad_disk(&mut self, rng: &mut Rng) {
        (self.joins, self.moves, self.drains, self.recreates_topic) = (false, false, false, false);
        if !rng.one_in(4) {
            self.fault_time = Duration::ZERO;
        }
        for (style, _) in &mut self.producers {
            (style.pause_ms, style.padding) = (500, style.padding.min(2_000));
        }
    }

    fn draw_transactors(&mut self, rng: &mut Rng) {
        self.transactors = 1 + rng.index(2);
        self.settings.extend([
            format!("transaction.state.log.num.partitions={}", 1 + rng.index(2)),
            format!("transaction.max.timeout.ms={LONG_TIMEOUT_MS}"),
            "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000".to_owned(),
        ]);
    }

    fn draw_bucket(&mut self, rng: &mut Rng) {
        let trial = match (self.brokers, self.wipes) {
            (1, _) if self.fsync && rng.one_in(2) => BackupTrial::Standby,
            (3.., true) if !rng.one_in(6) => BackupTrial::Restore,
            _ => BackupTrial::LostObjects,
        };
        self.backup_trial = Some(trial);
        self.settings.extend(BUCKET_SETTINGS.map(str::to_owned));
        self.settings.push(format!("remote.sync.ms={}", if trial == BackupTrial::Standby { 0 } else { 500 }));
        self.settings.push(format!("remote.history.ms={}", rng.pick(&[0, 0, 5_000])));
        self.settings.extend(rng.one_in(3).then(|| "remote.storage.key.file=bucket.key".to_owned()));
        self.settings.extend(rng.one_in(3).then(|| "journal.dir=fast".to_owned()));
        let of_topics = [("remote.storage.enable", "true"), ("local.retention.ms", "1")];
        for topic in &mut self.topics {
            topic.configs.extend(of_topics.map(|(key, value)| (key.to_owned(), value.to_owned())));
        }
        if trial == BackupTrial::Standby {
            // Consumers may see records and offsets that were never acknowledged, and that a takeover loses.
            (self.readers, self.groups) = Default::default();
            (self.recreates_topic, self.deletes_records) = (false, false);
        }
    }

    /// Returns the rule for the number of replicas.
    pub(crate) fn replication(&self) -> Replication {
        Replication { brokers: self.brokers, is_required: self.wipes || !self.fsync }
    }

    /// Returns true if acknowledged records survive the loss of one broker's data: every topic has three replicas.
    pub(crate) fn survives_loss_of_one(&self) -> bool {
        self.brokers >= 3 && self.replication().is_required
    }

    /// Returns the number of brokers that found the cluster. Any other broker joins later.
    pub(crate) fn founders(&self) -> usize {
        self.brokers as usize - usize::from(self.joins)
    }

    /// Returns the configurations of all brokers.
    pub(crate) fn configs(&self) -> Vec<BrokerConfig> {
        let settings = |cores| [&self.settings[..], &[format!("cpu.cores={cores}")]].concat();
        (1..).zip(&self.cores).map(|(id, cores)| config(id, (self.brokers, self.founders()), settings(cores))).collect()
    }
}

/// Returns the configuration of one of `brokers`, of which the first ones found the cluster. `set` has further settings.
pub(super) fn config(id: i32, (brokers, founders): (i32, usize), mut set: Vec<String>) -> BrokerConfig {
    set.insert(0, "cpu.cores=2".to_owned()); // a seed must give the same run on any machine
    set.push(format!("node.id={id}"));
    set.push(format!("listeners=PLAINTEXT://{}", fleet::address(id)));
    if brokers > 1 {
        let key = if id as usize > founders { "cluster.join" } else { "cluster.nodes" };
        let nodes: Vec<String> = (1..=founders as i32).map(cluster_address).collect();
        set.push(format!("{key}={}", nodes.join(",")));
        set.push(format!("cluster.listen={}", cluster_address(id)));
        set.push("cluster.secret=known to all simulated brokers".to_owned());
    }
    let sources = Sources { set, host_name: format!("broker-{id}.sim"), ..Sources::default() };
    BrokerConfig::load(&sources).expect("a scenario's settings are good ones")
}

fn settings(rng: &mut Rng, brokers: i32, fsync: bool) -> Vec<String> {
    let durability = if fsync { "fsync" } else { "relaxed" };
    // In a cluster, one shard takes as much time to simulate as a whole single broker. And few shards find the same
    // errors as many.
    let max_shards = if brokers == 1 { 3 } else { 2 };
    vec![
        "data-dir=data".to_owned(),
        format!("durability={durability}"),
        format!("shards.per.broker={}", 1 + rng.index(max_shards)),
        format!("offsets.topic.num.partitions={}", 1 + rng.index(2)),
        // The next three are the smallest allowed values. So a short run has many files and checkpoints.
        "journal.file.bytes=1048576".to_owned(),
        "journal.checkpoint.bytes=1048576".to_owned(),
        "journal.cache.bytes=1048576".to_owned(),
        format!("disk.reserve.bytes={}", 4 << 20),
        format!("group.initial.rebalance.delay.ms={}", rng.pick(&[0, 100, 3_000])),
        format!("log.segment.delete.delay.ms={}", rng.pick(&[0, 1_000, 60_000])),
        "log.retention.check.interval.ms=5000".to_owned(),
        "log.scrub.interval.ms=0".to_owned(), // one scrub after the other
    ]
}

/// The rule for the number of replicas of topics.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Replication {
    brokers: i32,
    /// True if a broker may lose its data. Then each topic has as many replicas as possible.
    is_required: bool,
}

impl Replication {
    /// Chooses the number of replicas of one topic.
    pub(crate) fn draw(self, rng: &mut Rng) -> i16 {
        if self.brokers == 1 || !self.is_required && rng.one_in(6) { 1 } else { 3.min(self.brokers as i16) }
    }
}

fn topic(rng: &mut Rng, replication: Replication, number: usize) -> NewTopic {
    let segment_bytes = rng.pick(&[4_000, 50_000, 1 << 20]);
    let mut configs = vec![
        ("internal.segment.bytes".to_owned(), segment_bytes.to_string()),
        ("index.interval.bytes".to_owned(), rng.pick(&[0, 1_000, 4_096]).to_string()),
    ];
    if rng.one_in(3) {
        configs.push(("segment.ms".to_owned(), rng.within(500..5_000).to_string()));
    }
    if rng.one_in(4) {
        configs.push(("message.timestamp.type".to_owned(), "LogAppendTime".to_owned()));
    }
    let (partitions, replicas) = (1 + rng.index(3) as i32, replication.draw(rng));
    NewTopic { name: format!("topic-{number}"), partitions, replicas, configs, nth: 0 }
}

fn dead_letters(replicas: i16) -> NewTopic {
    let configs = vec![("errors.deadletterqueue.group.enable".to_owned(), "true".to_owned())];
    NewTopic { name: "dead-letters".to_owned(), partitions: 1, replicas, configs, nth: 0 }
}

/// Chooses the way in which a producer sends. A repeated value is chosen more often.
fn style(rng: &mut Rng) -> Style {
    use Compression::{Gzip, Lz4, None, Snappy, Zstd};
    Style {
        idempotent: !rng.one_in(4),
        by_id: false,
        acks: *rng.pick(&[-1, -1, 1]),
        compression: *rng.pick(&[None, None, None, Gzip, Snappy, Lz4, Zstd]),
        padding: *rng.pick(&[0, 100, 2_000, 20_000]),
        records: *rng.pick(&[1, 3, 10]),
        pause_ms: *rng.pick(&[5, 50, 500]),
    }
}
