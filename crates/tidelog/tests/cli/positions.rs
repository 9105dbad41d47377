//! Numbers that may be an offset or a time.

use crate::support::{fail, finish, produce, run, start_broker};

const TIMESTAMP: &str = "1777638600001";

#[test]
fn a_number_of_the_wrong_kind_is_rejected_with_the_accepted_forms() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "t", "--partitions", "2"]);
    let records =
        format!(r#"{{"value":"a","timestamp":1777638600000}}{}{{"value":"b","timestamp":{TIMESTAMP}}}"#, '\n');
    produce(at, &["t", "--input", "json", "--partition", "0"], &records).success().unwrap();
    for command in [
        &["consume", "t", "--no-follow", "--offset", TIMESTAMP][..],
        &["consume", "t", "--no-follow", "--from", "1"],
        &["consume", "t", "-b", "--until", "1"],
        &["group", "reset-offsets", "g", "--topic", "t", "--to", TIMESTAMP, "--execute"],
        &["topic", "delete-records", "t", "--before", TIMESTAMP],
    ] {
        let reason = fail(at, command);
        assert!(reason.contains("is ambiguous") && reason.contains("2026-05-01T12:30"), "{command:?}: {reason}");
    }
    let in_seconds = finish(at, &["consume", "t", "--no-follow", "--from", "1777638600"]);
    assert!(!in_seconds.status.success() && in_seconds.stderr.contains("is ambiguous"), "{}", in_seconds.stderr);
    for (from, expected) in [(TIMESTAMP, "b\n"), (&format!("@{TIMESTAMP}"), "b\n"), ("@1", "a\nb\n"), ("0", "a\nb\n")] {
        assert_eq!(run(at, &["consume", "t", "--no-follow", "--from", from]), expected);
    }
}
