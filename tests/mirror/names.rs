//! The names that a mirror keeps, and topics that are created or deleted while it runs.

use support::librdkafka::create_topic;

use crate::common::*;

const KEPT: &str = "keeps the name";

#[test]
fn a_deleted_copy_comes_back_and_a_deleted_promoted_topic_does_not() {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&source.address(), &target.address());
    for topic in ["t-copy", "t-moved"] {
        create_topic(source, topic, 1, &[]);
        write(source, topic, &["old"]);
    }
    mirror(target, source, "t-.*");
    promote(target, "t-moved");
    tidelog(target, "mirror pause old");
    tidelog(target, "topic delete t-copy t-moved --yes");
    assert_fails(command(target, "topic create t-copy"), KEPT);
    assert_fails(command(target, "produce t-copy").input("created automatically\n"), "t-copy");
    tidelog(target, "mirror resume old");
    wait_for_copy(target, "old");
    assert_eq!(values(target, "t-copy"), ["old"]);
    assert!(!tidelog(target, "topic list").contains("t-moved"));
    tidelog(target, "topic create t-moved");
    assert!(status(target)["warnings"].to_string().contains("t-moved was deleted after its promotion"));
    assert_fails(command(target, "mirror resync old --topic t-m.* --force"), "t-moved is not a copy, and loses all");
    tidelog(target, "mirror resync old --topic t-m.* --force --accept-loss");
    wait_for_copy(target, "old");
    promote(target, "t-moved");
    tidelog(target, "topic delete t-moved --yes");

    tidelog(target, "mirror resync old --topic t-moved");
    wait_for_copy(target, "old");
    assert_eq!(values(target, "t-moved"), ["old"]);
    promote(target, "t-.*");
    assert_fails(command(target, "mirror resync old --topic t-moved"), "may have records that the source lacks");
    tidelog(target, "topic create t-new");
    write(target, "t-moved", &["only here"]);
    let forced = command(target, "mirror resync old --topic t-moved --force --accept-loss").finish().success().unwrap();
    assert!(forced.stderr.contains("t-moved-0: discard offset 1, which the source may lack"), "{forced:?}");
    wait_for_copy(target, "old");
    assert_eq!(values(target, "t-moved"), ["old"]);
}

#[test]
fn no_topic_becomes_writable_on_both_sides_of_a_planned_switch() {
    let (a, b) = (launch().start().unwrap(), launch().start().unwrap());
    let (a, b) = (&a.address(), &b.address());
    create_topic(a, "t-one", 1, &[]);
    mirror(b, a, "t-.*");
    tidelog(b, "mirror pause old");
    create_topic(a, "t-two", 1, &[]);
    let reverse = || command(a, &format!("mirror create back --source {b} --topics t-.* --reverse"));
    assert_fails(reverse(), "the source has no copy of t-two");
    tidelog(b, "mirror resume old");
    wait_for_copy(b, "old");
    reverse().run();
    for address in [a, b] {
        assert_fails(command(address, "topic create t-three"), KEPT);
    }
    promote(b, ".*");
    tidelog(b, "topic create t-three");
    assert_fails(command(a, "produce t-three").input("no\n"), "t-three");

    assert_fails(command(b, "mirror rollback old --topic t-one"), "t-one is a read-only copy at the source");
    assert_fails(command(b, "mirror resync old --topic t-one --force"), "the source copies t-one from this cluster");
    let again = command(b, &format!("mirror create old --source {a} --topics t-.* --reverse"));
    assert!(!assert_fails(again, "is from an earlier switch").contains("delete"));
}
