//! Brokers that can no longer trust their data rejoin by themselves, under load.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use rdkafka::Offset;
use rdkafka::consumer::Consumer;
use rdkafka::producer::BaseRecord;
use support::librdkafka::{
    acknowledged, create_replicated_topic, create_topic_on, producer, read_messages, reader, text,
};
use support::{LIMIT, alone, unique};
use testkit::process::{Broker, Cluster, Launch};

use crate::catching_up::{CHECKPOINT_BYTES, entries, wait_until_alike, write};
use crate::cluster::{broker_output, status_until};
use support::load::{Load, PARTITIONS, assert_sound};

/// The number of records that must be acknowledged and read between two faults.
const STEP: usize = 200;

/// The value of a record. It stays in the journal until a checkpoint covers it.
const MARKER: &str = "a record to be damaged in the journal";

/// The log line of a broker whose shard has continued without it, and that rejoins.
const CAME_BACK: &str = "which rejoins as a new one";

fn launch() -> Launch {
    Broker::launch().set("group.initial.rebalance.delay.ms", 0).set("broker.session.timeout.ms", 2000)
}

/// Starts a cluster of three brokers, with a topic under load and another topic. Both have three replicas.
fn start_under_load(launches: &[Launch]) -> (Cluster, Load, String) {
    let cluster = Cluster::start_as(launches).unwrap();
    let (topic, other) = (unique("load"), unique("other"));
    create_replicated_topic(&cluster.addresses(), &topic, i32::try_from(PARTITIONS).unwrap(), 3);
    create_replicated_topic(&cluster.addresses(), &other, 2, 3);
    let load = Load::start(&cluster.addresses(), &topic);
    wait_for_progress(&cluster, &load, "before");
    (cluster, load, other)
}

#[track_caller]
fn wait_for_progress(cluster: &Cluster, load: &Load, when: &str) {
    load.wait_for_more(STEP, LIMIT).unwrap_or_else(|stuck| panic!("{when}: {stuck}\n{}", broker_output(cluster)));
}

#[test]
fn a_broker_with_corruption_in_its_journal_or_its_manifests_recovers_automatically_under_load() {
    let _alone = alone();
    // The third broker takes no checkpoint, so the marked record stays in its journal.
    let small = launch().set("journal.file.bytes", 1 << 20).set("journal.checkpoint.bytes", CHECKPOINT_BYTES);
    let (mut cluster, load, other) = start_under_load(&[small.clone(), small, launch()]);
    write(&cluster.addresses(), &other);
    write_marker(&cluster.addresses(), &other);
    wait_until_alike(&cluster, &other, [1, 3]);

    cluster.broker(3).kill().unwrap();
    let journal = files(&cluster.broker(3).data_dir().join("journal"));
    assert!(journal.iter().any(|file| flip_in(file, MARKER)), "the marker is in no file of {journal:?}");
    wait_for_progress(&cluster, &load, "without broker 3");
    cluster.broker(3).restart().unwrap();
    wait_for_log_line(&mut cluster, 3, CAME_BACK);
    wait_until_all_vote(&cluster);
    wait_for_progress(&cluster, &load, "with damage in the journal at broker 3");

    // The controller's manifest is corrupt too.
    cluster.broker(2).stop().unwrap();
    let groups: Vec<PathBuf> = entries(&cluster.broker(2).data_dir().join("groups")).collect();
    groups.iter().flat_map(|group| files(group)).for_each(|manifest| flip(&manifest, 8));
    cluster.broker(2).restart().unwrap();
    wait_for_log_line(&mut cluster, 2, CAME_BACK);
    wait_until_all_vote(&cluster);
    wait_for_progress(&cluster, &load, "with damaged manifests at broker 2");

    // The brokers that came back are a majority, and have all acknowledged records.
    cluster.broker(1).kill().unwrap();
    wait_for_progress(&cluster, &load, "without broker 1");
    assert_sound(load.finish());
    wait_until_alike(&cluster, "", [2, 3]);
}

#[test]
fn a_majority_of_corrupt_members_waits_and_says_so_until_one_is_whole_again() {
    let _alone = alone();
    let mut cluster = Cluster::start_as(&vec![launch(); 3]).unwrap();
    let topic = unique("waiting");
    create_replicated_topic(&cluster.addresses(), &topic, 1, 3);
    write_marker(&cluster.addresses(), &topic);
    let corrupt = |cluster: &mut Cluster, id: usize| {
        let journal = files(&cluster.broker(id).data_dir().join("journal"));
        let corrupt = journal.into_iter().find(|file| flip_in(file, MARKER));
        corrupt.unwrap_or_else(|| panic!("the marker is not in broker {id}'s journal"))
    };

    for id in [2, 3] {
        cluster.broker(id).kill().unwrap();
    }
    let file = corrupt(&mut cluster, 2);
    corrupt(&mut cluster, 3);
    // Both start at the same time: the controller's group is undamaged, and needs two members.
    let addresses = cluster.addresses();
    let [_, two, three] = cluster.brokers_mut() else { panic!("three brokers") };
    std::thread::scope(|scope| {
        scope.spawn(|| two.restart().unwrap());
        three.restart().unwrap();
    });
    for id in [2, 3] {
        wait_for_log_line(&mut cluster, id, "it is waiting for a leader that can remove it");
    }
    status_until(&addresses, |status| {
        status.contains("1 partition has no leader") && status.contains("can be trusted")
    });

    cluster.broker(2).kill().unwrap();
    assert!(flip_in(&file, &flipped(MARKER)), "it is where it was: nothing was given up");
    cluster.broker(2).restart().unwrap();
    wait_for_log_line(&mut cluster, 3, CAME_BACK);
    write_marker(&cluster.addresses(), &topic);
    wait_until_alike(&cluster, &topic, [2, 3]);
}

#[test]
fn a_relaxed_broker_that_lost_power_comes_back_as_a_new_one_and_after_a_power_cut_of_all_they_make_do() {
    let _alone = alone();
    let (mut cluster, load, other) = start_under_load(&vec![launch().set("durability", "relaxed"); 3]);

    // A killed process loses no data. The broker knows that if the kernel can identify a mount.
    cluster.broker(3).kill().unwrap();
    cluster.broker(3).restart().unwrap();
    wait_for_progress(&cluster, &load, "with broker 3 killed");
    let can_tell = fs::metadata(cluster.broker(3).data_dir().join("tidelog.boot")).unwrap().len() > 0;
    let is_trusted = !cluster.broker(3).printed().contains("did not stop cleanly");
    assert_eq!(is_trusted, can_tell, "{}", broker_output(&cluster));

    cluster.broker(3).kill().unwrap();
    pretend_power_cut(&cluster.broker(3).data_dir());
    cluster.broker(3).restart().unwrap();
    wait_for_log_line(&mut cluster, 3, CAME_BACK);
    wait_for_progress(&cluster, &load, "with broker 3 back");
    assert_sound(load.finish());
    wait_until_alike(&cluster, "", [1, 3]);

    for id in 1..=3 {
        cluster.broker(id).kill().unwrap();
        pretend_power_cut(&cluster.broker(id).data_dir());
    }
    std::thread::scope(|scope| {
        for broker in cluster.brokers_mut() {
            scope.spawn(|| broker.restart().unwrap());
        }
    });
    wait_for_log_line(&mut cluster, 1, "this replica continues with the records that it has");
    write_marker(&cluster.addresses(), &other);
    wait_until_alike(&cluster, &other, [1, 2]);
    wait_until_alike(&cluster, &other, [1, 3]);

    // After a clean stop, the broker can trust its data.
    cluster.broker(2).stop().unwrap();
    assert!(!cluster.broker(2).data_dir().join("tidelog.boot").exists());
}

/// Broker 4 gets an older copy of its directory, as if its volume had lost the page cache without a reboot. With broker 3,
/// which was down, it is a majority of the partition's replicas. Only broker 1 has the acknowledged records.
///
/// Broker 4 does not vote in the controller. The copy also lacks the controller's entries, which a real disk would keep.
fn records_survive_a_lost_page_cache(is_broker_1_in_doubt: bool) {
    let _alone = alone();
    let relaxed = launch().set("durability", "relaxed");
    let mut cluster = Cluster::start_as(&vec![relaxed.clone(); 3]).unwrap();
    cluster.join(&relaxed).unwrap();
    let topic = unique("cached");
    create_topic_on(&cluster.brokers()[3].address(), &topic, &[1, 3, 4]);
    write_marker(&cluster.addresses(), &topic);
    wait_until_alike(&cluster, &topic, [1, 3]);
    wait_until_alike(&cluster, &topic, [1, 4]);
    cluster.broker(3).stop().unwrap();

    let dir = cluster.broker(4).data_dir();
    let copy = dir.with_extension("copy");
    cluster.broker(4).kill().unwrap();
    assert!(Command::new("cp").arg("-a").args([&dir, &copy]).status().unwrap().success());
    cluster.broker(4).restart().unwrap();
    write_marker(&cluster.addresses(), &topic);
    cluster.broker(1).kill().unwrap();
    cluster.broker(4).kill().unwrap();
    fs::remove_dir_all(&dir).unwrap();
    fs::rename(&copy, &dir).unwrap();
    if is_broker_1_in_doubt {
        pretend_power_cut(&cluster.broker(1).data_dir());
    }

    cluster.broker(3).restart().unwrap();
    cluster.broker(4).restart().unwrap();
    wait_for_log_line(&mut cluster, 4, "waits for the replica of broker 1");
    cluster.broker(1).restart().unwrap();
    write_marker(&cluster.addresses(), &topic);
    let records = read_messages(&reader(&cluster.addresses(), &topic, 0, Offset::Beginning, &[]), 9);
    assert_eq!(records.iter().filter(|record| text(record) == MARKER).count(), 3);
}

#[test]
fn a_relaxed_broker_that_lost_its_page_cache_without_a_reboot_does_not_vote() {
    records_survive_a_lost_page_cache(false);
}

#[test]
fn the_newest_log_wins_if_two_relaxed_brokers_may_have_lost_records() {
    records_survive_a_lost_page_cache(true);
}

#[test]
fn corrupt_batches_of_a_segment_are_replaced_by_another_replicas_when_they_are_read() {
    const RECORDS: usize = 8;
    let _alone = alone();
    let mut cluster = Cluster::start_as(&vec![launch(); 3]).unwrap();
    let topic = unique("mended");
    create_replicated_topic(&cluster.addresses(), &topic, 1, 3);
    let producer = producer(&cluster.addresses(), &[("linger.ms", "0")]);
    for _ in 0..RECORDS {
        producer.send(BaseRecord::<(), _>::to(&topic).partition(0).payload("a batch of its own")).unwrap();
        acknowledged(&producer);
    }
    // Segments are written behind, so they can be equal before they are complete.
    wait_until(&cluster, "the segment is incomplete", || {
        let dir = cluster.brokers()[0].data_dir().join("topics").join(&topic);
        let files = entries(&dir).flat_map(|partition| files(&partition));
        files.map(|file| positions(&file, "a batch of its own").len()).sum::<usize>() == RECORDS
    });
    wait_until_alike(&cluster, &topic, [1, 2]);
    wait_until_alike(&cluster, &topic, [1, 3]);

    // Each broker has another corrupt batch. So every leader finds a corrupt one, which the others still have.
    let segments: Vec<PathBuf> = (1..=3).map(|id| segment(&cluster.broker(id).data_dir(), &topic)).collect();
    let good = fs::read(&segments[0]).unwrap();
    let batch_bytes = (good.len() / RECORDS) as u64;
    for (segment, batch) in segments.iter().zip([1, 3, 5]) {
        flip(segment, batch * batch_bytes + MAGIC_AT);
    }
    let consumer = reader(&cluster.addresses(), &topic, 0, Offset::Beginning, &[("check.crcs", "true")]);
    let (mut read, deadline) = (0, Instant::now() + LIMIT);
    while read < RECORDS {
        assert!(Instant::now() < deadline, "{read} were read\n{}", broker_output(&cluster));
        read += usize::from(consumer.poll(Duration::from_millis(100)).is_some_and(|polled| polled.is_ok()));
    }
    // A follower may have repaired its own batch too, if the leader's request has run into it.
    let leader = consumer.fetch_metadata(Some(&topic), LIMIT).unwrap().topics()[0].partitions()[0].leader();
    assert!(fs::read(&segments[leader as usize - 1]).unwrap() == good, "{}", broker_output(&cluster));
    wait_until(&cluster, "no repair is logged", || broker_output(&cluster).contains("corrupt batches were replaced"));
}

#[test]
fn a_flipped_bit_in_a_record_is_repaired_before_anybody_reads_it() {
    let _alone = alone();
    // Each record begins another segment, since its timestamp is a second later. The last one is not searched yet.
    let searches = launch().set("log.scrub.interval.ms", 0).set("log.roll.ms", 1);
    let mut cluster = Cluster::start_as(&vec![searches; 3]).unwrap();
    let topic = unique("searched");
    create_replicated_topic(&cluster.addresses(), &topic, 1, 3);
    let producer = producer(&cluster.addresses(), &[("linger.ms", "0")]);
    for second in 1..=3 {
        let record = BaseRecord::<(), _>::to(&topic).partition(0).payload("a segment of its own");
        producer.send(record.timestamp(second * 1000)).unwrap();
        acknowledged(&producer);
    }
    wait_until_alike(&cluster, &topic, [1, 2]);
    wait_until_alike(&cluster, &topic, [1, 3]);
    let first = |dir: &Path| segment(dir, &topic).with_file_name("00000000000000000000.log");
    let segments: Vec<PathBuf> = (1..=3).map(|id| first(&cluster.broker(id).data_dir())).collect();
    let good = fs::read(&segments[2]).unwrap();
    segments[..2].iter().for_each(|segment| flip(segment, good.len() as u64 - 5));
    wait_until(&cluster, "it is still corrupt", || segments.iter().all(|segment| fs::read(segment).unwrap() == good));
}

#[track_caller]
fn wait_until(cluster: &Cluster, failure: &str, is_met: impl Fn() -> bool) {
    let deadline = Instant::now() + LIMIT;
    while !is_met() {
        assert!(Instant::now() < deadline, "{failure}\n{}", broker_output(cluster));
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// The position of a batch's magic number.
const MAGIC_AT: u64 = 16;

/// Returns the only segment of a topic with one partition.
fn segment(data_dir: &Path, topic: &str) -> PathBuf {
    let partitions = entries(&data_dir.join("topics").join(topic));
    let mut segments = partitions.flat_map(|partition| files(&partition));
    segments.find(|file| file.extension().is_some_and(|kind| kind == "log")).unwrap()
}

/// Makes the broker think that the machine was restarted. No record is lost, but the broker must assume that the last
/// ones may be.
fn pretend_power_cut(data_dir: &Path) {
    fs::write(data_dir.join("tidelog.boot"), "another start of the machine").unwrap();
}

/// Writes a record with the value [`MARKER`], by which it can be found in the journal, and some records after it.
fn write_marker(addresses: &str, topic: &str) {
    let producer = producer(addresses, &[("linger.ms", "0"), ("message.timeout.ms", "0")]);
    for text in [MARKER, "behind it", "and the last"] {
        producer.send(BaseRecord::<(), _>::to(topic).partition(0).payload(text)).unwrap();
        acknowledged(&producer);
    }
}

/// Waits until a broker has printed a line with these words since its latest start.
#[track_caller]
fn wait_for_log_line(cluster: &mut Cluster, broker: usize, words: &str) {
    let found = cluster.broker(broker).process().wait_for_lines(words, 1, LIMIT).map(drop);
    found.unwrap_or_else(|error| panic!("broker {broker}: {error}\n{}", broker_output(cluster)));
}

/// Waits until each group with several voters has three.
#[track_caller]
fn wait_until_all_vote(cluster: &Cluster) {
    // The row of a shard has six columns, and its members are in the fourth.
    let voters = |line: &str| line.split('\t').nth(3).filter(|_| line.split('\t').count() == 6).map(str::to_owned);
    status_until(&cluster.addresses(), |status| {
        let shards: Vec<String> = status
            .lines()
            .filter_map(voters)
            .filter(|voters| voters != "1" && voters != "2" && voters != "3")
            .collect();
        status.contains("controller voters\t1,2,3")
            && !shards.is_empty()
            && shards.iter().all(|voters| voters == "1,2,3")
    });
}

/// Returns the files in a directory.
fn files(dir: &Path) -> Vec<PathBuf> {
    entries(dir).filter(|path| path.is_file()).collect()
}

fn flip(file: &Path, at: u64) {
    let file = fs::OpenOptions::new().read(true).write(true).open(file).unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ 1], at).unwrap();
}

/// Flips a bit in the first byte of each occurrence of a text. Returns true if there was one.
fn flip_in(file: &Path, text: &str) -> bool {
    positions(file, text).into_iter().map(|at| flip(file, at)).count() > 0
}

/// Returns the positions of a text in a file.
fn positions(file: &Path, text: &str) -> Vec<u64> {
    let bytes = fs::read(file).unwrap();
    let places = bytes.windows(text.len()).enumerate().filter(|(_, window)| *window == text.as_bytes());
    places.map(|(at, _)| at as u64).collect()
}

/// Returns the text after [`flip_in`].
fn flipped(text: &str) -> String {
    let first = char::from(text.as_bytes()[0] ^ 1);
    format!("{first}{}", &text[1..])
}
