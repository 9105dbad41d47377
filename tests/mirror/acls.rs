//! Copied ACLs, while patterns change, topics are promoted, and the source is locked.

use crate::common::*;

/// Creates a user for a mirror, and returns the file with its settings.
fn reader_of(source: &Secure) -> String {
    let settings = source.admin("user add reader --for java").run();
    source.admin("acl add reader --allow read,describe-configs --topic *").run();
    source.admin("acl add reader --allow describe --cluster").run();
    source.file("source.properties", &settings)
}

/// Returns the ACLs of the user `shop`, once the mirror has made a round that began after this call.
fn acls_of_shop(target: &Secure) -> Vec<String> {
    target.admin("mirror alter old").run();
    let lines = target.admin("acl list").run();
    lines.lines().filter(|line| line.contains("shop")).map(str::to_owned).collect()
}

#[test]
fn excluding_a_topic_never_opens_it_and_locking_the_source_never_locks_a_promoted_topic() {
    let (source, target) = (Secure::start(), Secure::start());
    source.admin("topic create orders salaries stock").run();
    let file = reader_of(&source);
    let add = |acl: &str| drop(source.admin(&format!("acl add shop {acl}")).run());
    ["--allow read --topic *", "--deny read --topic salaries", "--allow write --topic salaries"]
        .into_iter()
        .for_each(add);
    target.admin(&format!("mirror create old --source-config {file} --topics .* --acls")).run();
    let copied = acls_of_shop(&target);
    assert_eq!(copied.len(), 3, "{copied:?}");
    target.admin("mirror alter old --exclude salaries").run();
    assert_eq!(acls_of_shop(&target), copied);

    target.admin("acl remove shop --allow write --topic salaries").run();
    let kept = acls_of_shop(&target);
    assert_eq!(kept.len(), 2, "{kept:?}");

    target.admin("mirror promote old --topic orders --quiet-period 0s").run();
    ["--deny write --topic orders", "--deny write --topic *", "--deny read --group billing"].into_iter().for_each(add);
    source.admin("acl remove shop --allow read --topic *").run();
    assert_eq!(acls_of_shop(&target), kept);
    add("--deny write --topic stock");
    assert_eq!(acls_of_shop(&target).len(), 3);
    let promoted = target.admin("mirror promote old --topic stock --quiet-period 0s").finish();
    assert!(promoted.stderr.contains("'deny User:shop from * to write topic stock' was copied"), "{promoted:?}");
}

#[test]
fn acls_for_the_subject_of_a_certificate_need_the_same_names_here() {
    let source = Secure::start();
    source.admin("topic create orders").run();
    let file = reader_of(&source);
    source.admin("acl add User:CN=shop,O=Example --deny read --topic orders").run();
    let create = format!("mirror create old --source-config {file} --topics orders --acls");
    assert_fails(Secure::start().admin(&create), "set ssl.principal.mapping.rules as at the source");
    Secure::start_as(launch().set("ssl.principal.mapping.rules", "DEFAULT")).admin(&create).run();
}
