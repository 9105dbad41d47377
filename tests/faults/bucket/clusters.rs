//! Clusters with a bucket.

use std::fs;
use std::thread;
use std::time::{SystemTime, UNIX_EPOCH};

use testkit::process::Cluster;

use super::*;

fn start(launch: &Launch) -> Cluster {
    Cluster::start_as(&[launch.clone(), launch.clone(), launch.clone()]).unwrap()
}

fn wait_for_backups(nas: &Nas) {
    wait_until("three backups", || nas.remote("verify", &[]).1.matches("can be restored").count() == 3);
}

#[test]
fn a_restored_broker_and_one_that_is_behind_wait_for_the_one_with_the_newest_data() {
    let nas = Nas::new();
    let mut cluster = start(&nas.restoring());
    wait_for_backups(&nas);
    cluster.broker(1).stop().unwrap();
    let old_backup = nas.path().join("old backup");
    Program::new("cp").arg("-r").arg(nas.path().join("brokers/1")).arg(&old_backup).run();
    cluster.broker(1).restart().unwrap();
    command(cluster.broker(1), "topic create orders --replication-factor 3").run();
    wait_until("a healthy cluster", || status(cluster.broker(1)).0);
    cluster.broker(3).stop().unwrap();
    command(cluster.broker(1), "topic create later --replication-factor 3").run();
    ["orders", "later"].into_iter().for_each(|topic| produce(cluster.broker(1), topic, 0..100));
    let [first, second, third] = cluster.brokers_mut() else { unreachable!("it has three brokers") };
    second.kill().unwrap();
    first.kill().unwrap();
    fs::remove_dir_all(first.data_dir()).and_then(|()| fs::remove_dir_all(nas.path().join("brokers/1"))).unwrap();
    fs::rename(old_backup, nas.path().join("brokers/1")).unwrap();

    thread::scope(|scope| {
        let (marker, restoring) = (first.data_dir().join("tidelog.meta"), scope.spawn(|| first.restart().unwrap()));
        wait_until("the restore", || marker.exists());
        let behind = scope.spawn(|| third.restart().unwrap());
        // Without the newest replica, the two have ample time to elect a leader.
        let begun = Instant::now();
        wait_until("an election or 5 s", || restoring.is_finished() || begun.elapsed().as_secs() >= 5);
        second.restart().unwrap();
        behind.join().unwrap();
    });
    wait_until("a healthy cluster", || status(first).0);
    for (broker, topic) in cluster.brokers().iter().flat_map(|broker| [(broker, "orders"), (broker, "later")]) {
        assert_eq!(consume(broker, topic), lines(0..100));
    }
    assert!(cluster.broker(1).printed().contains("waits for broker 2"), "{}", cluster.broker(1).printed());
}

#[test]
fn all_replicas_skip_a_segment_whose_loss_the_restore_of_one_broker_has_accepted() {
    let nas = Nas::new();
    let mut cluster = start(&nas.restoring().argument("--accept-loss"));
    create_tiered(cluster.broker(1), "tiered");
    produce(cluster.broker(1), "tiered", 0..200);
    cluster.brokers().iter().for_each(|broker| wait_until_released(broker, "tiered"));
    cluster.broker(1).stop().unwrap();
    fs::remove_dir_all(cluster.broker(1).data_dir()).unwrap();
    fs::remove_file(&nas.segments()[0]).unwrap();
    cluster.broker(1).restart().unwrap();
    assert!(cluster.broker(1).printed().contains("accepted the loss"), "{}", cluster.broker(1).printed());
    wait_until("a healthy cluster", || status(cluster.broker(1)).0);
    for stopped in 1..=3 {
        cluster.broker(stopped).stop().unwrap();
        let read = consume(cluster.broker(stopped % 3 + 1), "tiered");
        assert!(read.ends_with(&lines(80..200)) && lines(1..200).ends_with(&read), "{read}");
        cluster.broker(stopped).restart().unwrap();
        wait_until("a healthy cluster", || status(cluster.broker(1)).0);
    }
}

#[test]
fn a_whole_cluster_is_restored_from_backups_of_different_ages_after_a_drill() {
    let nas = Nas::new();
    let mut real = start(&nas.launch());
    create_tiered(real.broker(1), "tiered");
    produce(real.broker(1), "tiered", 0..200);
    // No more entries come, and still the followers release their files.
    real.brokers().iter().for_each(|broker| wait_until_released(broker, "tiered"));
    wait_for_backups(&nas);

    let error = nas.restoring().start().unwrap_err().to_string();
    assert!(error.contains("a cluster with the brokers 1, 2, 3"), "{error}");

    // Each copy knows the addresses of the real brokers, and has the identity of one.
    let mut drill = start(&nas.restoring().argument("--drill"));
    wait_until("a healthy drill", || status(drill.broker(1)).0);
    let copied = consume(drill.broker(1), "tiered");
    assert!(copied.len() >= lines(0..160).len() && lines(0..200).starts_with(&copied), "{copied}");
    produce(drill.broker(1), "tiered", 900..940);
    drop(drill);

    for (id, numbers) in [(3, 200..300), (1, 300..300), (2, 300..300)] {
        real.broker(id).stop().unwrap();
        produce(real.broker(2), "tiered", numbers);
    }
    let restored = start(&nas.restoring());
    wait_until("a healthy cluster", || status(&restored.brokers()[0]).0);
    assert_eq!(consume(&restored.brokers()[2], "tiered"), lines(0..300));
    let error = real.broker(1).restart().unwrap_err().to_string();
    assert!(error.contains("another broker was restored"), "{error}");
}

#[test]
fn a_restore_to_an_earlier_time_deletes_the_later_segments_and_no_others() {
    let nas = Nas::new();
    let mut real = start(&nas.launch().set("remote.sync.ms", 0));
    // Each broker has segments that the others don't know.
    let settings = "--set remote.storage.enable=true --set local.retention.ms=1 --set internal.segment.bytes=1024";
    let topics = ["first", "second", "third"];
    for topic in topics {
        command(real.broker(1), &format!("topic create {topic} --replication-factor 1 {settings}")).run();
        produce(real.broker(1), topic, 0..200);
    }
    for topic in topics {
        let has_topic = |broker: &&Broker| broker.data_dir().join("topics").join(topic).exists();
        wait_until_released(real.brokers().iter().find(has_topic).unwrap(), topic);
        produce(real.broker(1), topic, 200..201); // returns when the backup has the uploads
    }
    let (segments, now) = (nas.segments(), SystemTime::now().duration_since(UNIX_EPOCH).unwrap());
    create_tiered(real.broker(1), "later");
    produce(real.broker(1), "later", 0..200);
    wait_until_released(real.broker(1), "later");
    for broker in real.brokers_mut() {
        broker.stop().unwrap();
    }

    let until = nas.restoring().argument("--until").argument(&now.as_millis().to_string());
    let mut restored = start(&until.set("remote.history.ms", 0));
    wait_until("the deletion", || holding(&nas.path().join("topics/later"), ".segment").is_empty());
    for broker in restored.brokers() {
        let record = broker.data_dir().join("tidelog.bucket");
        wait_until("the end of the search", || !fs::read_to_string(&record).unwrap().contains("orphans_until_ms"));
    }
    assert!(segments.iter().all(|segment| segment.exists()));
    for topic in topics {
        assert_eq!(consume(restored.broker(1), topic), lines(0..201));
    }
}

#[test]
fn partitions_that_only_a_broker_without_a_backup_had_are_reported_as_lost() {
    let nas = Nas::new();
    let mut real = start(&nas.launch());
    command(real.broker(1), "topic create alone --partitions 3 --replication-factor 1").run();
    command(real.broker(1), "topic create safe --replication-factor 3").run();
    produce(real.broker(1), "safe", 0..40);
    wait_for_backups(&nas);
    for broker in real.brokers_mut() {
        broker.stop().unwrap();
    }
    fs::remove_dir_all(nas.path().join("brokers/3")).unwrap();

    let mut restored = start(&nas.restoring());
    wait_for_problem(restored.broker(1), "accept-loss");
    command(restored.broker(1), "cluster accept-loss --yes").run();
    wait_until("a healthy cluster", || status(restored.broker(1)).0);
    assert_eq!(consume(restored.broker(3), "safe"), lines(0..40));
    command(restored.broker(1), "topic describe alone").run();
}

#[test]
fn a_shard_deletes_its_objects_before_its_removal_and_an_old_backup_then_needs_none_of_them() {
    let nas = Nas::new();
    // The history is longer than the time for which an empty shard stays.
    let launch = nas.restoring().set("remote.history.ms", 8000).set("shards.per.broker", 1);
    let mut cluster = start(&launch.env("TIDELOG_LOG", "warn,node=info"));
    command(cluster.broker(1), "topic create alone --replication-factor 1").run();
    create_tiered(cluster.broker(1), "tiered");
    produce(cluster.broker(1), "tiered", 0..200);
    wait_until_released(cluster.broker(3), "tiered");
    cluster.broker(3).stop().unwrap();
    command(cluster.broker(1), "topic delete tiered --yes").run();
    wait_until("the deletion of the objects", || nas.segments().is_empty());
    // No topic has three replicas any more, so the shards with three are removed.
    for id in 1..=2 {
        wait_until("the removal", || cluster.broker(id).printed().matches("has removed a shard").count() >= 3);
    }
    for id in 1..=2 {
        cluster.broker(id).stop().unwrap();
    }

    let (is_restorable, printed) = nas.remote("verify", &[]);
    assert!(is_restorable, "{printed}");
    let mut restored = start(&nas.restoring());
    wait_until("a healthy cluster", || status(restored.broker(3)).0);
    assert!(!command(restored.broker(3), "topic list").run().contains("tiered"));
}

/// Fills a topic, waits for a problem, and checks that each broker can serve all records by itself.
fn assert_nothing_is_lost(launches: &[Launch], problem: &str) {
    let launches: Vec<Launch> = launches.iter().map(|launch| launch.clone().set("remote.sync.ms", -1)).collect();
    let mut cluster = Cluster::start_as(&launches).unwrap();
    create_tiered(cluster.broker(1), "tiered");
    produce(cluster.broker(1), "tiered", 0..200);
    wait_for_problem(cluster.broker(1), problem);
    wait_for_problem(cluster.broker(1), "old segments can't be moved");
    for id in 1..=3 {
        cluster.broker(id).stop().unwrap();
        assert_eq!(consume(cluster.broker(id % 3 + 1), "tiered"), lines(0..200), "without broker {id}");
        assert!(local_segments(cluster.broker(id), "tiered") >= 4);
        cluster.broker(id).restart().unwrap();
    }
}

#[test]
fn brokers_with_a_directory_each_keep_their_segments() {
    let machines = [Nas::new(), Nas::new(), Nas::new()];
    // The same URL leads to another directory on each.
    let on = |machine: &Nas| launch("file://bucket").under(["env", "-C", machine.path().to_str().unwrap()]);
    assert_nothing_is_lost(&machines.each_ref().map(on), "the brokers use different buckets");
}

#[test]
fn brokers_with_a_key_each_keep_their_segments() {
    let (nas, folder) = (Nas::new(), tempfile::tempdir().unwrap());
    let with_key = |id: usize| {
        let file = folder.path().join(id.to_string());
        fs::write(&file, format!("{KEY} {id}")).unwrap();
        nas.launch().set("remote.storage.key.file", file.display())
    };
    assert_nothing_is_lost(&[1, 2, 3].map(with_key), "which is missing on 2, 3");
}
