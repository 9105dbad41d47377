//! Tests of quota precedence and throttle times.

use std::collections::BTreeMap;

use super::*;

/// Kafka's defaults: `quota.window.num=11`, `quota.window.size.seconds=1`.
const WINDOW: Window = Window { samples: 11, sample_ms: 1000 };

fn entity(user: Option<&str>, client_id: Option<&str>) -> QuotaEntity {
    let named = |name: &str| if name == "*" { Named::Default } else { Named::One(name.to_owned()) };
    QuotaEntity { user: user.map(named), client_id: client_id.map(named), ip: None }
}

fn limits(quotas: &[(QuotaEntity, QuotaKind, f64)]) -> Limits {
    let quotas: Vec<_> =
        quotas.iter().map(|(entity, kind, rate)| (entity, BTreeMap::from([(kind.name().to_owned(), *rate)]))).collect();
    Limits::new(quotas.iter().map(|(entity, rates)| (*entity, rates)))
}

#[test]
fn the_most_exact_of_eight_quotas_counts() {
    let mut quotas = vec![
        (entity(Some("shop"), Some("web")), Holder::Both),
        (entity(Some("shop"), Some("*")), Holder::Both),
        (entity(Some("shop"), None), Holder::User),
        (entity(Some("*"), Some("web")), Holder::Both),
        (entity(Some("*"), Some("*")), Holder::Both),
        (entity(Some("*"), None), Holder::User),
        (entity(None, Some("web")), Holder::ClientId),
        (entity(None, Some("*")), Holder::ClientId),
    ];
    while !quotas.is_empty() {
        let numbered = quotas.iter().zip(1_u32..);
        let all = numbered.map(|((entity, _), rate)| (entity.clone(), QuotaKind::Fetched, f64::from(rate)));
        let limits = limits(&all.collect::<Vec<_>>());
        let (exact, holder) = quotas.remove(0);
        assert_eq!(
            limits.of_client(QuotaKind::Fetched, "shop", "web"),
            Some(Limit { rate: 1.0, holder }),
            "{exact:?} before {quotas:?}"
        );
        assert_eq!(limits.of_client(QuotaKind::Produced, "shop", "web"), None);
    }
}

#[test]
fn a_quota_is_for_nobody_else() {
    let limits = limits(&[
        (entity(Some("shop"), Some("web")), QuotaKind::Produced, 1.0),
        (entity(None, Some("web")), QuotaKind::Produced, 2.0),
    ]);
    assert_eq!(limits.of_client(QuotaKind::Produced, "shop", "other"), None);
    let rate = |user| limits.of_client(QuotaKind::Produced, user, "web").map(|limit| limit.rate);
    assert_eq!((rate("shop"), rate("other")), (Some(1.0), Some(2.0)));
}

#[test]
fn an_address_has_its_own_quota_or_that_of_all() {
    let ip = |name| QuotaEntity { ip: Some(name), ..QuotaEntity::default() };
    let limits = limits(&[
        (ip(Named::Default), QuotaKind::Connections, 5.0),
        (ip(Named::One("10.0.0.1".into())), QuotaKind::Connections, 9.0),
    ]);
    let of = |address: &str| limits.of_address(address.parse().unwrap());
    assert_eq!((of("10.0.0.1"), of("::ffff:10.0.0.1"), of("10.0.0.2")), (Some(9.0), Some(9.0), Some(5.0)));
    assert!(!limits.is_empty() && Limits::default().is_empty());
}

#[test]
fn a_client_waits_until_its_average_is_down_to_its_quota() {
    let mut rate = Rate::default();
    rate.add(WINDOW, 0, 10_000.0);
    assert_eq!(rate.wait_ms(WINDOW, 0, 1000.0), 0, "ten seconds' worth may come at once");
    rate.add(WINDOW, 0, 5000.0);
    assert_eq!(rate.wait_ms(WINDOW, 0, 1000.0), 5000);
    assert_eq!(rate.wait_ms(WINDOW, 500, 1000.0), 4500);
    rate.add(WINDOW, 500, -5000.0);
    assert_eq!(rate.wait_ms(WINDOW, 500, 1000.0), 0, "what was taken back does not count");
    assert!(!rate.is_over(WINDOW, 11_000) && rate.is_over(WINDOW, 11_500));
}

#[test]
fn nothing_counts_of_an_amount_beyond_the_quota_unless_it_is_the_only_one() {
    let mut rate = Rate::default();
    let mut add = |now_ms, amount| rate.add_within(WINDOW, now_ms, 1000.0, amount);
    assert_eq!(add(0, 8000.0), Ok(()));
    assert_eq!(add(0, 3000.0), Err(1000));
    assert_eq!(add(0, 2000.0), Ok(()), "the refused amount does not count");
    assert_eq!(add(20_000, 50_000.0), Ok(()), "no wait would make it fit");
    assert_eq!(add(20_000, 0.0), Err(40_000));
}

#[test]
fn what_is_left_of_a_quota_can_be_used_without_a_wait() {
    let (mut rate, window) = (Rate::default(), Window { samples: 11, sample_ms: 1000 });
    assert_eq!(rate.remaining(window, 0, 100.0), 1000.0);
    rate.add(window, 0, 700.0);
    let remaining = rate.remaining(window, 500, 100.0);
    assert!((300.0..400.0).contains(&remaining), "{remaining}");
    assert_eq!(rate.add_within(window, 500, 100.0, remaining), Ok(()));
    assert!(rate.add_within(window, 500, 100.0, 60.0).is_err());
    assert_eq!(rate.remaining(window, 500, 10.0), 0.0);
}

#[test]
fn steady_use_within_the_quota_never_waits_and_beyond_it_comes_down_to_it() {
    for (each, expected) in [(99.0, 990.0), (300.0, 1000.0)] {
        let (mut rate, mut now_ms, mut used) = (Rate::default(), 0, 0.0);
        while now_ms < 600_000 {
            rate.add(WINDOW, now_ms, each);
            used += each;
            now_ms += rate.wait_ms(WINDOW, now_ms, 1000.0).max(100);
        }
        let average = used / 600.0;
        assert!((average - expected).abs() < expected * 0.03, "{each} bytes each time give {average} a second");
    }
}

#[test]
fn a_bucket_gives_more_than_it_has_once_and_then_fills() {
    let mut tokens = Tokens::full(WINDOW, 0, 2.0);
    tokens.take(20.0);
    assert_eq!(tokens.wait_ms(WINDOW, 0, 2.0), 0, "two are left");
    tokens.take(10.0);
    assert_eq!(tokens.wait_ms(WINDOW, 0, 2.0), 4000);
    assert_eq!(tokens.wait_ms(WINDOW, 3000, 2.0), 1000);
    assert_eq!(tokens.wait_ms(WINDOW, 4000, 2.0), 0);
    assert_eq!(tokens.wait_ms(WINDOW, 1_000_000, 2.0), 0);
    tokens.take(23.0);
    assert_eq!(tokens.wait_ms(WINDOW, 1_000_000, 2.0), 500, "no more than 22 gather");
}

#[test]
fn entities_and_limits_are_checked_like_in_kafka() {
    let parts = |parts: &[(&str, &str)]| {
        let named = |name: &str| if name == "*" { Named::Default } else { Named::One(name.to_owned()) };
        QuotaEntity::from_parts(parts.iter().map(|(kind, name)| ((*kind).to_owned(), named(name))))
    };
    assert_eq!(parts(&[("user", "shop"), ("client-id", "*")]), Ok(entity(Some("shop"), Some("*"))));
    let wrong: [&[(&str, &str)]; 6] = [
        &[],
        &[("group", "g")],
        &[("user", "")],
        &[("user", "a"), ("user", "b")],
        &[("ip", "10.0.0.1"), ("user", "shop")],
        &[("ip", "10.0.0.300")],
    ];
    wrong.iter().for_each(|wrong| assert!(parts(wrong).is_err(), "{wrong:?}"));
    for (kind, limit, is_right) in [
        (QuotaKind::Produced, 1024.0, true),
        (QuotaKind::Produced, 0.5, false),
        (QuotaKind::Produced, f64::INFINITY, false),
        (QuotaKind::Produced, f64::NAN, false),
        (QuotaKind::ProcessorTime, 0.5, true),
        (QuotaKind::Mutations, 0.0, false),
        (QuotaKind::Connections, 3e9, false),
    ] {
        assert_eq!(kind.check(limit).is_ok(), is_right, "{kind:?} {limit}");
    }
    let address = parts(&[("ip", "*")]).unwrap();
    assert!(address.has(QuotaKind::Connections) && !address.has(QuotaKind::Produced));
}
