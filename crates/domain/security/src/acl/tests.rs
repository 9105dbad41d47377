//! Decisions that must be the same as those of Kafka's StandardAuthorizer.

use std::net::IpAddr;

use proptest::prelude::*;

use super::*;
use Operation::{All, Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
use Pattern::{Literal, Prefixed};
use Permission::{Allow, Deny};
use ResourceType::{Group, Topic};

fn acl(pattern: Pattern, name: &str, permission: Permission, operation: Operation) -> Acl {
    let (principal, host) = ("User:shop".to_owned(), "*".to_owned());
    Acl { resource: Topic, name: name.to_owned(), pattern, principal, host, operation, permission }
}

fn rules(acls: &[Acl]) -> Rules {
    let mut rules = Rules::default();
    acls.iter().for_each(|acl| assert!(rules.insert(acl)));
    rules
}

fn shop() -> Requester<'static> {
    Requester { principal: "User:shop", host: [10, 1, 2, 3].into() }
}

#[track_caller]
fn check(acls: &[Acl], operation: Operation, name: &str, expected: Verdict) {
    assert_eq!(rules(acls).decide(&shop(), operation, Topic, name), expected, "{operation:?} {name}");
}

#[test]
fn names_count_whole_by_their_beginning_or_all() {
    let acls =
        [acl(Literal, "orders", Allow, Read), acl(Prefixed, "logs-", Allow, Read), acl(Prefixed, "lo", Allow, Write)];
    for (name, verdict) in [
        ("orders", Verdict::Allowed),
        ("orders2", Verdict::NoRules),
        ("logs-", Verdict::Allowed),
        ("logs-web", Verdict::Allowed),
        ("logs", Verdict::Denied),
        ("l", Verdict::NoRules),
    ] {
        check(&acls, Read, name, verdict);
    }
    check(&acls, Write, "logs-web", Verdict::Allowed);
    check(&[acl(Literal, "*", Allow, Read)], Read, "anything", Verdict::Allowed);
}

#[test]
fn a_rule_that_denies_wins_wherever_it_stands() {
    let allowed = acl(Literal, "orders", Allow, All);
    for denied in [acl(Literal, "orders", Deny, Read), acl(Literal, "*", Deny, All), acl(Prefixed, "ord", Deny, Read)] {
        check(&[allowed.clone(), denied], Read, "orders", Verdict::Denied);
    }
}

#[test]
fn who_may_do_more_may_describe_but_who_may_not_do_more_still_may() {
    for operation in [Read, Write, Delete, Alter, All] {
        check(&[acl(Literal, "t", Allow, operation)], Describe, "t", Verdict::Allowed);
    }
    check(&[acl(Literal, "t", Allow, AlterConfigs)], DescribeConfigs, "t", Verdict::Allowed);
    check(&[acl(Literal, "t", Allow, AlterConfigs)], Describe, "t", Verdict::Denied);
    check(&[acl(Literal, "t", Allow, Describe), acl(Literal, "t", Deny, Read)], Describe, "t", Verdict::Allowed);
}

#[test]
fn rules_are_for_principals_hosts_and_types() {
    let everybody = Acl { principal: "User:*".into(), ..acl(Literal, "t", Allow, Read) };
    check(&[everybody], Read, "t", Verdict::Allowed);
    let other = Acl { principal: "User:other".into(), ..acl(Literal, "t", Allow, Read) };
    check(&[other], Read, "t", Verdict::Denied);
    let from = |host: &str| rules(&[Acl { host: host.into(), ..acl(Literal, "t", Allow, Read) }]);
    for (host, verdict) in [
        ("10.1.2.3", Verdict::Allowed),
        ("10.1.2.4", Verdict::Denied),
        ("10.0.0.0/8", Verdict::Allowed),
        ("10.1.2.3/32", Verdict::Allowed),
        ("10.1.2.2/32", Verdict::Denied),
        ("0.0.0.0/0", Verdict::Allowed),
        ("::/0", Verdict::Denied),
    ] {
        assert_eq!(from(host).decide(&shop(), Read, Topic, "t"), verdict, "{host}");
    }
    assert_eq!(from("*").decide(&shop(), Read, Group, "t"), Verdict::NoRules);
    let local: IpAddr = "2001:db8::5".parse().unwrap();
    assert_eq!(from("2001:db8::/32").decide(&Requester { host: local, ..shop() }, Read, Topic, "t"), Verdict::Allowed);
    assert!(is_host("10.0.0.0/8") && is_host("a.name") && !is_host("10.0.0.0/33") && !is_host("x/8") && !is_host(""));
}

#[test]
fn a_producer_may_write_if_there_is_a_topic_left_for_it() {
    for (acls, expected) in [
        (vec![], false),
        (vec![acl(Literal, "a", Allow, Write)], true),
        (vec![acl(Literal, "a", Allow, Read)], false),
        (vec![acl(Literal, "a", Allow, Write), acl(Literal, "a", Deny, Write)], false),
        (vec![acl(Literal, "a", Allow, Write), acl(Prefixed, "a", Deny, All)], false),
        (vec![acl(Prefixed, "ab", Allow, Write), acl(Prefixed, "a", Deny, Write)], false),
        (vec![acl(Prefixed, "a", Allow, Write), acl(Prefixed, "ab", Deny, Write)], true),
        (vec![acl(Literal, "*", Allow, Write), acl(Literal, "a", Deny, Write)], true),
        (vec![acl(Literal, "*", Allow, Write), acl(Literal, "*", Deny, Write)], false),
    ] {
        assert_eq!(rules(&acls).allows_any(&shop(), Write, Topic), expected, "{acls:?}");
    }
}

#[test]
fn a_removed_rule_no_longer_counts_and_leaves_others_alone() {
    let (one, other) = (acl(Literal, "t", Allow, Read), acl(Literal, "t", Allow, Write));
    let mut changed = rules(&[one.clone(), other.clone()]);
    let before = changed.clone();
    assert!(changed.remove(&one) && !changed.remove(&one) && !changed.insert(&other));
    assert_eq!((before.len(), changed.iter().collect::<Vec<_>>()), (2, vec![other.clone()]));
    assert!(changed.remove(&other));
    assert_eq!(changed, Rules::default());
}

#[test]
fn a_filter_chooses_by_pattern() {
    let all = [acl(Literal, "ab", Allow, Read), acl(Prefixed, "a", Allow, Read), acl(Literal, "*", Allow, Read)];
    let chosen = |pattern, name: Option<&str>| {
        let filter = AclFilter { pattern, name: name.map(str::to_owned), ..AclFilter::default() };
        all.iter().filter(|acl| filter.matches(acl)).map(|acl| acl.name.as_str()).collect::<Vec<_>>()
    };
    assert_eq!(chosen(PatternFilter::Any, None), ["ab", "a", "*"]);
    assert_eq!(chosen(PatternFilter::Any, Some("a")), ["a"]);
    assert_eq!(chosen(PatternFilter::Match, Some("ab")), ["ab", "a", "*"]);
    assert_eq!(chosen(PatternFilter::Match, Some("b")), ["*"]);
    assert_eq!(chosen(PatternFilter::Only(Prefixed), None), ["a"]);
    assert_eq!(chosen(PatternFilter::Only(Literal), Some("a")), [""; 0]);
}

proptest! {
    /// Compares the index lookup with a brute-force search.
    #[test]
    fn prefixes_are_found_as_by_comparing_all(
        prefixes in prop::collection::btree_set("[abä]{1,4}", 0..12),
        name in "[abä]{1,6}",
    ) {
        let rules = rules(&prefixes.iter().map(|prefix| acl(Prefixed, prefix, Allow, Read)).collect::<Vec<_>>());
        let fits = prefixes.iter().any(|prefix| name.starts_with(prefix.as_str()));
        prop_assert_eq!(rules.decide(&shop(), Read, Topic, &name) == Verdict::Allowed, fits);
    }
}
