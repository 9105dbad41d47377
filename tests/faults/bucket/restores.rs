//! Restores of a standalone broker from a directory.

use std::fs;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use support::{LIMIT, Program};
use testkit::process::{Broker, binary};

use super::*;
use crate::kit::files::Snapshot;

/// Returns a broker with 200 records in the topic `tiered`, most of them only in the bucket.
fn filled(launch: Launch) -> Broker {
    let broker = launch.start().unwrap();
    create_tiered(&broker, "tiered");
    produce(&broker, "tiered", 0..200);
    wait_until_released(&broker, "tiered");
    broker
}

#[track_caller]
fn assert_rejected(launch: Launch, parts: &[&str]) {
    let error = launch.start().unwrap_err().to_string();
    assert!(parts.iter().all(|part| error.contains(part)), "{error}");
}

#[test]
fn a_lost_segment_fails_the_verification_and_stops_a_restore_until_its_loss_is_accepted() {
    let nas = Nas::new();
    let mut broker = filled(nas.launch());
    broker.stop().unwrap();
    let (is_whole, printed) = nas.remote("verify", &[]);
    assert!(is_whole && printed.contains("broker 1 can be restored up to 20"), "{printed}");
    let first = nas.segments().remove(0);
    let name = first.file_name().unwrap().to_str().unwrap();
    fs::remove_file(&first).unwrap();
    assert!(matches!(nas.remote("verify", &[]), (false, printed) if printed.contains(name)));
    let before = Snapshot::of(nas.path());
    assert_rejected(nas.restoring(), &[name, "--accept-loss"]);
    before.assert_same(&Snapshot::of(nas.path()));

    let mut restored = nas.restoring().argument("--accept-loss").start().unwrap();
    assert!(restored.printed().contains("accepted the loss"), "{}", restored.printed());
    restored.process().wait_for_lines("consumers skip its offsets", 1, LIMIT).unwrap();
    let read = consume(&restored, "tiered");
    assert!(read.ends_with(&lines(80..200)) && lines(1..200).ends_with(&read), "{read}");
    wait_until("a healthy broker", || status(&restored).0);
}

#[test]
fn an_accepted_loss_of_segments_stops_neither_compaction_nor_a_later_restore() {
    let nas = Nas::new();
    let mut broker = nas.launch().start().unwrap();
    create_tiered(&broker, "tiered");
    let write = |broker: &Broker, round: usize| {
        let records: String = (0..40).map(|key| format!("{key}:round {round} of the test\n")).collect();
        command(broker, "produce tiered --key-separator :").input(records).run();
    };
    (0..6).for_each(|round| write(&broker, round));
    wait_until_released(&broker, "tiered");
    broker.stop().unwrap();
    let segments = nas.segments();
    fs::remove_file(&segments[0]).unwrap();
    fs::write(segments.last().unwrap(), "truncated").unwrap();
    nas.restoring().argument("--accept-loss").start().unwrap().stop().unwrap();
    assert!(matches!(nas.remote("verify", &[]), (true, _)), "{:?}", nas.remote("verify", &[]));

    let mut restored = nas.restoring().set("log.cleaner.backoff.ms", 100).start().unwrap();
    command(&restored, "config set topic tiered cleanup.policy=compact min.cleanable.dirty.ratio=0.01").run();
    (6..8).for_each(|round| write(&restored, round));
    wait_until("a compaction of all before the last two rounds", || {
        let (is_read, read) = outcome(command(&restored, "consume tiered -b --no-follow --timeout 1s"));
        let is_new = |line: &str| line.starts_with("round 6") || line.starts_with("round 7");
        is_read && read.lines().all(is_new) && read.matches("round 7").count() == 40
    });
    wait_until("a healthy broker", || status(&restored).0);
    restored.stop().unwrap();

    // Another loss needs another decision.
    fs::remove_file(nas.segments().last().unwrap()).unwrap();
    assert_rejected(nas.restoring(), &["--accept-loss"]);
}

#[test]
fn compaction_is_rejected_for_a_topic_with_tiered_segments_that_no_longer_uploads() {
    let nas = Nas::new();
    let mut broker = filled(nas.launch());
    let assert_rejected = |line: &str, reason: &str| {
        let (is_accepted, printed) = outcome(command(&broker, line));
        assert!(!is_accepted && printed.contains(reason), "{line}: {printed}");
    };
    for (stop, reason) in [
        ("remote.log.copy.disable=true", "can't stop using the bucket"),
        ("remote.storage.enable=false", "tiered would never be compacted"),
    ] {
        command(&broker, &format!("config set topic tiered {stop}")).run();
        assert_rejected("config set topic tiered cleanup.policy=compact", reason);
        assert_rejected("config set topic tiered cleanup.policy=compact,delete", reason);
        assert_rejected("config set broker all log.cleanup.policy=compact", reason);
    }
    command(&broker, "topic create local").run();
    command(&broker, "config set topic local cleanup.policy=compact").run();

    // A default at startup can't be rejected.
    broker.stop().unwrap();
    let broker = nas.restoring().set("log.cleanup.policy", "compact").start().unwrap();
    wait_for_problem(&broker, "their uploads are off: tiered");
    command(&broker, "config set topic tiered remote.storage.enable=true remote.log.copy.disable=false").run();
    wait_until("a healthy broker", || status(&broker).0);
}

#[test]
fn a_corrupt_batch_of_a_tiered_segment_is_not_served() {
    let nas = Nas::new();
    let mut broker = filled(nas.launch());
    broker.stop().unwrap();
    let first = nas.segments().remove(0);
    let mut bytes = fs::read(&first).unwrap();
    bytes[70] ^= 1; // in the first record
    fs::write(&first, bytes).unwrap();
    broker.restart().unwrap();
    assert!(!outcome(command(&broker, "consume tiered -b --no-follow --timeout 1s")).0);
    broker.process().wait_for_lines("a batch has a wrong checksum", 1, LIMIT).unwrap();
    assert_eq!(command(&broker, "consume tiered --offset 80 --no-follow").run(), lines(80..200));
}

#[test]
fn without_a_backup_the_verification_finds_a_gap_and_promises_no_more() {
    let nas = Nas::new();
    filled(nas.launch().set("remote.sync.ms", -1)).stop().unwrap();
    assert!(matches!(nas.remote("verify", &[]), (true, printed) if printed.contains("there is no backup")));
    fs::remove_file(&nas.segments()[1]).unwrap();
    assert!(matches!(nas.remote("verify", &[]), (false, printed) if printed.contains("no object for the offsets")));
}

#[test]
fn a_gap_in_a_backup_stops_a_restore_and_a_mistyped_url_is_no_success() {
    let nas = Nas::new();
    let mut broker = nas.launch().set("remote.sync.ms", 0).start().unwrap();
    command(&broker, "topic create local").run();
    produce(&broker, "local", 0..40);
    let gap = nas.backup_objects().len();
    produce(&broker, "local", 40..200);
    broker.kill().unwrap();
    fs::remove_file(&nas.backup_objects()[gap]).unwrap();
    assert!(matches!(nas.remote("verify", &[]), (false, printed) if printed.contains("is missing")));
    assert_rejected(nas.restoring().argument("--drill"), &["is missing", "--accept-loss"]);
    let restored = nas.restoring().argument("--drill").argument("--accept-loss").start().unwrap();
    assert_eq!(consume(&restored, "local"), lines(0..40));

    assert!(matches!(Nas::new().remote("verify", &[]), (false, printed) if printed.contains("has no backup")));
    let typo = nas.path().join("typo");
    let (has_succeeded, printed) =
        outcome(Program::new(binary()).args(["remote", "status"]).arg(format!("file://{}", typo.display())));
    assert!(!has_succeeded && printed.contains("does not exist") && !typo.exists(), "{printed}");
}

#[test]
fn whichever_object_is_lost_an_accepted_loss_gives_a_working_broker_or_a_drill_with_what_is_left() {
    let nas = Nas::new();
    let launch = nas.launch().set("remote.sync.ms", 0).set("remote.history.ms", 0).set("journal.file.bytes", 4 << 20);
    let mut broker = launch.set("journal.checkpoint.bytes", 1 << 20).start().unwrap();
    command(&broker, "topic create local").run();
    let filler: String = (0..1500).map(|number| format!("{number:0999}\n")).collect();
    for round in 0..4 {
        produce(&broker, "local", round * 40..round * 40 + 40);
        command(&broker, "produce filler").input(filler.clone()).run();
        // A stop uploads an object of its own. Checkpoints do too, but their number depends on the machine's speed.
        if round < 2 {
            broker.stop().unwrap();
            broker.restart().unwrap();
        }
    }
    broker.stop().unwrap();
    let mut restores = 0;
    for lost in nas.backup_objects() {
        let copy = Nas::new();
        Program::new("cp").arg("-rT").arg(nas.path()).arg(copy.path()).run();
        let object = lost.strip_prefix(nas.path()).unwrap();
        fs::remove_file(copy.path().join(object)).unwrap();
        if copy.remote("verify", &[]).0 {
            continue;
        }
        let (before, accepting) = (Snapshot::of(copy.path()), copy.restoring().argument("--accept-loss"));
        let started = accepting.clone().start();
        let is_drill = started.is_err();
        let restored = started.or_else(|error| {
            // Depending on when the broker stopped, the lost object may have had the only state.
            let only_state = format!("has no complete state: {} is missing", object.display());
            let error = error.to_string();
            assert!(error.contains("no complete state is left") || error.contains(&only_state), "{lost:?}: {error}");
            before.assert_same(&Snapshot::of(copy.path()));
            accepting.argument("--drill").start()
        });
        let Ok(restored) =
            restored.inspect_err(|error| assert!(error.to_string().contains("no complete state"), "{error}"))
        else {
            continue; // the object had the only state
        };
        assert!(restored.printed().contains("accepted the loss"), "{}", restored.printed());
        assert!(command(&restored, "topic list").run().contains("local"), "without {lost:?}");
        let (is_whole, records) = outcome(command(&restored, "consume local -b --no-follow --timeout 1s"));
        assert!(!is_whole || lines(0..160).starts_with(&records), "without {lost:?}: {records}");
        if !is_drill {
            produce(&restored, "new", 0..40);
            assert_eq!(consume(&restored, "new"), lines(0..40), "without {lost:?}");
        }
        restores += 1;
    }
    assert!(restores >= 2, "{restores}");
}

#[test]
fn a_standby_never_starts_empty_because_the_backup_has_disappeared() {
    let (nas, trash, data_dir) = (Nas::new(), Nas::new(), tempfile::tempdir().unwrap());
    let mut running = filled(nas.launch().set("remote.sync.ms", 500));
    let serve = ["serve", "--restore", &nas.url(), "--http", "off", "--listen", "127.0.0.1:0", "--data-dir"];
    let mut standby = Program::new(binary()).args(serve).arg(data_dir.path()).spawn();
    standby.wait_for_lines("may still run", 1, LIMIT).unwrap();
    fs::rename(nas.path().join("brokers"), trash.path().join("first")).unwrap();
    wait_until("the repair", || matches!(nas.remote("verify", &[]), (true, text) if text.contains("can be restored")));
    produce(&running, "tiered", 200..240);
    assert!(!data_dir.path().join("tidelog.meta").exists(), "{}", standby.printed());

    running.kill().unwrap();
    fs::rename(nas.path().join("brokers"), trash.path().join("second")).unwrap();
    let finished = standby.finish(LIMIT).unwrap();
    assert!(
        !finished.status.success() && finished.stderr.contains("deleted during the restore"),
        "{}",
        finished.stderr
    );
}

#[test]
fn a_running_broker_uploads_again_whatever_is_deleted_of_its_backup_and_its_local_segments() {
    let nas = Nas::new();
    let mut broker = filled(nas.launch());
    command(&broker, "topic create kept --set remote.storage.enable=true --set internal.segment.bytes=1024").run();
    produce(&broker, "kept", 0..200);
    let kept = nas.path().join("topics/kept");
    wait_until("the uploads", || holding(&kept, ".segment").len() >= 3);
    let lost = nas.path().join("lost segments");
    fs::rename(&kept, &lost).unwrap();
    fs::rename(nas.path().join("brokers"), nas.path().join("lost backup")).unwrap();
    // A backup from before these uploads is whole without them, so its verification does not wait for them.
    for segment in holding(&lost, ".segment").iter().filter(|path| path.extension().unwrap() == "segment") {
        wait_until("the repair of a segment", || kept.join(segment.strip_prefix(&lost).unwrap()).exists());
    }
    wait_until("the repair", || {
        matches!(nas.remote("verify", &[]), (true, printed) if printed.starts_with("all is well: "))
            && status(&broker).0
    });
    broker.stop().unwrap();
    let restored = nas.restoring().start().unwrap();
    assert_eq!([consume(&restored, "tiered"), consume(&restored, "kept")], [lines(0..200), lines(0..200)]);
}

#[test]
fn a_drill_runs_beside_the_real_broker_and_never_changes_the_bucket() {
    let nas = Nas::new();
    let mut real = filled(nas.launch().set("remote.sync.ms", 0));
    let mut drill = nas.restoring().argument("--drill").set("remote.sync.ms", 0).start().unwrap();
    assert_eq!(consume(&drill, "tiered"), lines(0..200));
    produce(&real, "tiered", 200..240);
    assert!(status(&real).0 && status(&drill).0);
    real.stop().unwrap();

    // It stays a drill without the flags, with the settings of the real broker.
    let before = Snapshot::of(nas.path());
    drill.restart_as(&nas.launch().set("remote.history.ms", 0)).unwrap();
    produce(&drill, "tiered", 500..700);
    command(&drill, "topic delete tiered --yes").run();
    wait_until("the topic's files go", || local_segments(&drill, "tiered") == 0);
    drill.stop().unwrap();
    before.assert_same(&Snapshot::of(nas.path()));
    assert_eq!(consume(&nas.restoring().start().unwrap(), "tiered"), lines(0..240));
    let error = real.restart_as(&nas.restoring().argument("--drill")).unwrap_err().to_string();
    assert!(error.contains("give the drill an empty --data-dir"), "{error}");
}

#[test]
fn one_command_serves_the_first_start_a_restart_and_a_new_machine() {
    let nas = Nas::new();
    let mut broker = filled(nas.restoring());
    assert!(broker.printed().contains("starting empty"), "{}", broker.printed());
    broker.restart().unwrap();
    broker.stop().unwrap();
    assert_rejected(nas.restoring().argument("--node-id").argument("2"), &["only of 1", "--node-id"]);

    fs::remove_dir_all(broker.data_dir()).unwrap();
    for folder in ["lost+found/#12", ".config/tidelog"] {
        fs::create_dir_all(broker.data_dir().join(folder)).unwrap();
    }
    broker.restart().unwrap();
    assert_eq!(consume(&broker, "tiered"), lines(0..200));
    assert!(broker.data_dir().join(".config/tidelog").exists());

    broker.restart_as(&nas.restoring().argument("--until").argument("1m")).unwrap();
    assert!(broker.printed().contains("--until has no effect"), "{}", broker.printed());
    broker.restart_as(&Broker::launch()).unwrap();
    wait_for_problem(&broker, &format!("set remote.storage.url={}", nas.url()));
}

#[test]
fn a_restore_to_an_earlier_time_deletes_the_later_segments() {
    let nas = Nas::new();
    let mut broker = filled(nas.launch().set("remote.sync.ms", 0));
    produce(&broker, "tiered", 200..201); // returns when the backup has the uploads
    let (segments, now) = (nas.segments(), SystemTime::now().duration_since(UNIX_EPOCH).unwrap());
    create_tiered(&broker, "later");
    for topic in ["tiered", "later"] {
        produce(&broker, topic, 201..400);
        wait_until_released(&broker, topic);
    }
    broker.stop().unwrap();
    let until = nas.restoring().argument("--until").argument(&now.as_millis().to_string());
    let restored = until.set("remote.history.ms", 0).start().unwrap();
    // The last closed segment may not have been uploaded at that time.
    wait_until("the deletion", || nas.segments().len() <= segments.len() + 1);
    assert_eq!(consume(&restored, "tiered"), lines(0..201));
    assert!(holding(&nas.path().join("topics/later"), ".segment").is_empty());
}

#[test]
fn nothing_is_written_to_a_mount_point_without_its_file_system() {
    let (nas, elsewhere) = (Nas::new(), Nas::new());
    let mut broker = filled(nas.launch());
    broker.stop().unwrap();
    fs::rename(nas.path(), elsewhere.path()).and_then(|()| fs::create_dir(nas.path())).unwrap();
    broker.restart().unwrap();
    produce(&broker, "tiered", 200..400);
    wait_for_problem(&broker, "old segments can't be moved");
    assert!(status(&broker).1.contains("mount"));
    assert_eq!(fs::read_dir(nas.path()).unwrap().count(), 0);
    fs::rename(elsewhere.path(), nas.path()).unwrap();
    wait_until_released(&broker, "tiered");
    assert_eq!(consume(&broker, "tiered"), lines(0..400));
    wait_until("a healthy status", || status(&broker).0);
}

#[test]
fn the_keys_in_use_are_listed_and_a_dropped_one_is_noticed() {
    let (nas, folder) = (Nas::new(), tempfile::tempdir().unwrap());
    let (file, new_key) = (folder.path().join("keys"), "a new key, which has enough characters");
    let (launch, key_file) = (nas.launch().set("remote.storage.key.file", file.display()), file.to_str().unwrap());
    fs::write(&file, KEY).unwrap();
    let mut broker = filled(launch);
    fs::write(&file, format!("{new_key}\n{KEY}")).unwrap();
    broker.restart().unwrap();
    produce(&broker, "tiered", 200..400);
    wait_until_released(&broker, "tiered");
    broker.stop().unwrap();
    fs::write(&file, new_key).unwrap();
    let (_, keys) = nas.remote("keys", &["--key-file", key_file]);
    let missing = keys.lines().find_map(|line| Some(line.split_once("\tmissing\t")?.0)).expect(&keys);
    assert!(keys.contains("\tkey 1\t"), "{keys}");
    broker.restart().unwrap();
    wait_for_problem(&broker, &format!("is encrypted with the key {missing}"));
}

/// `8482a37` wrote both samples. The broker of the plain one was killed, and the other one had `journal.dir`.
#[test]
fn the_backups_and_tiered_segments_of_format_1_are_restored_and_continued() {
    for kind in ["plain", "encrypted"] {
        let (nas, folder) = (Nas::new(), tempfile::tempdir().unwrap());
        let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("faults/formats/1-bucket-{kind}.tar.gz"));
        Program::new("tar").arg("-xzf").arg(archive).args(["--strip-components=1", "-C"]).arg(nas.path()).run();
        let key_file = folder.path().join("key").display().to_string();
        fs::write(&key_file, KEY).unwrap();
        let mut launch = nas.restoring().set("offsets.retention.minutes", i32::MAX);
        if kind == "encrypted" {
            launch = launch.set("remote.storage.key.file", &key_file);
        }
        for end in [200, 280] {
            let (is_whole, printed) = nas.remote("verify", &["--key-file", &key_file]);
            assert!(is_whole, "{printed}");
            let mut restored = launch.clone().start().unwrap();
            assert_eq!([consume(&restored, "tiered"), consume(&restored, "local")], [lines(0..end), lines(0..30)]);
            assert!(command(&restored, "group describe readers").run().contains("tiered\t0\t77\t"));
            assert!(command(&restored, "user list").run().contains("ada"));
            produce(&restored, "tiered", end..end + 80);
            wait_until_released(&restored, "tiered");
            assert!(restored.process().terminate(LIMIT).unwrap().success());
        }
    }
}
