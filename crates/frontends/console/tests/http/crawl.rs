//! Follows every link of the console, and compares the broker's state before and after.

use std::collections::BTreeMap;

use client::{Client, OffsetAt, Resource};
use record::{BatchBuilder, Header};

use crate::support::Site;

/// Legal group names that are special in a URL or in HTML.
const GROUPS: [&str; 5] = ["..", "a/b", "~x~", "50% é?#", "<i>\"x\""];

/// Returns everything that a request could change.
async fn state(client: &Client) -> Vec<String> {
    let mut topics = client.topics().await.unwrap();
    topics.retain(|topic| !topic.is_internal);
    let mut state = vec![format!("{:?}", client.users().await.unwrap())];
    for at in [OffsetAt::Start, OffsetAt::End] {
        state.push(format!("{:?}", client.known_offsets(&topics, at).await));
    }
    for topic in topics {
        state.push(format!("{:?}", client.settings(&Resource::Topic(topic.name)).await.unwrap()));
    }
    for group in client.groups().await.unwrap() {
        state.push(format!("{group:?} {:?}", client.committed(&group.id).await.ok()));
        for it in client.share_group(&group.id).await.unwrap_or_default() {
            let locks: Vec<_> = it.locks.iter().map(|lock| (lock.first, lock.last, lock.attempt)).collect();
            state.push(format!("{:?} {:?} {locks:?}", it.start, it.figures));
        }
    }
    state
}

/// Resolves a link as a browser does. Fails if it would leave the sub-path of a proxy.
fn resolve(page: &str, link: &str) -> String {
    let path = page.split('?').next().unwrap();
    if link.starts_with('?') {
        return format!("{path}{link}");
    }
    assert!(link.starts_with("./"), "{page} has the link {link}");
    let mut segments: Vec<&str> = path.split('/').skip(1).collect();
    segments.pop();
    for segment in link.split('/') {
        match segment {
            "." => {}
            ".." => assert!(segments.pop().is_some(), "{page} has the link {link}"),
            _ => segments.push(segment),
        }
    }
    format!("/{}", segments.join("/"))
}

/// Creates a queue named `new` with ten jobs, one of which a worker holds, and a dead letter. Also creates two AMQP
/// queues: the second takes the dead letters of the first.
async fn populate(site: &Site) {
    site.create_topic("jobs", 1).await;
    site.change("/queues", &[("name", "new"), ("topic", "jobs"), ("workers", "2"), ("lock", "1h")]).await;
    site.add_schema("jobs-value", "AVRO", r#""int""#).await;
    site.add_schema("jobs-value", "AVRO", r#""long""#).await;
    site.add_schema("a%2Fb.proto", "PROTOBUF", r#"syntax = "proto3"; message A {}"#).await;
    for _ in 0..10 {
        site.change("/topics/jobs/send", &[("value", "7"), ("value_format", "schema:latest:jobs-value")]).await;
    }
    let client = &site.client;
    for group in GROUPS {
        client.commit(group, &[(("jobs".to_owned(), 0), 3)].into()).await.unwrap();
    }
    client.commit("workers", &[(("new".to_owned(), 0), 0)].into()).await.unwrap();
    let mut worker =
        client::Reader::new(client.clone(), client.topic("new").await.unwrap(), [(0, 0)].into(), <_>::default());
    while worker.next().await.unwrap().is_empty() {}
    let headers = [("group", "new"), ("topic", "jobs"), ("partition", "0"), ("offset", "9")];
    let headers = headers.map(|(name, value)| (format!("__dlq.errors.{name}"), value));
    let mut letter = BatchBuilder::new();
    let headers = headers.each_ref().map(|(key, value)| Header { key: key.as_bytes(), value: Some(value.as_bytes()) });
    letter.push(1000, None, Some(b"failed"), &headers);
    client.append(&client.topic("new-dead").await.unwrap(), 0, letter.build().unwrap()).await.unwrap();
    let arguments = r#"{"x-dead-letter-exchange":"","x-dead-letter-routing-key":"failed"}"#;
    for (queue, arguments) in [("mails", arguments), ("failed", "{}")] {
        let declaration = format!(r#"{{"durable":true,"arguments":{arguments}}}"#);
        assert_eq!(site.request(&format!("PUT /api/queues/%2F/{queue}"), &declaration).await.0, 204);
        site.change(&format!("/topics/{queue}/send"), &[("value", "hello")]).await;
        while site.json(&format!("/amqp/queues/~~2F~/{queue}")).await["ready"] != 1 {}
    }
    for user in ["access", "new"] {
        client.set_password(user, "password").await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_link_leads_to_a_page_and_no_page_changes_anything() {
    let site = Site::start().await;
    populate(&site).await;
    let before = state(&site.client).await;

    let (mut pages, mut pending) = (BTreeMap::new(), vec!["/".to_owned(), "/groups/workers/move?to=end".to_owned()]);
    while let Some(url) = pending.pop() {
        // Internal topics have many pages, all of the same kinds.
        if pages.contains_key(&url) || url.starts_with("/topics/__") {
            continue;
        }
        let (status, page) = site.request(&format!("GET {url}\naccept: text/html"), "").await;
        assert_eq!(status, 200, "{url}: {page}");
        site.request(&format!("GET {url}\naccept: application/json"), "").await;
        let links = page.split(" href=\"").skip(1).map(|rest| rest.split('"').next().unwrap().replace("&amp;", "&"));
        pending.extend(links.filter(|link| !link.starts_with('#')).map(|link| resolve(&url, &link)));
        pages.insert(url, page);
    }
    for path in ["download", "records", "0/0", "1/0/value", "send?like=0:0"] {
        let (status, reason) = site.request(&format!("GET /topics/new/{path}"), "").await;
        assert!(status == 400 && reason.contains("is a queue"), "{path}: {status} {reason}");
    }
    assert_eq!(state(&site.client).await, before);
    assert_eq!(site.json("/amqp/queues/~~2F~/mails").await["queue"]["message_stats"]["deliver_get"], 0);

    let titles = GROUPS.map(|group| maud::html! { h1 { (group) } }.into_string());
    let others = [
        "This topic is a queue",
        "Redrive 1 dead letter",
        "Redrive the dead letters of mails?",
        "This topic holds all schemas",
        "This topic holds the messages of the queue",
        "Purge the queue new?",
        "Remove the user access?",
        "<h1>a/b.proto",
        "New topic</h1>",
    ];
    for expected in titles.iter().map(String::as_str).chain(others) {
        assert!(pages.values().any(|page| page.contains(expected)), "no page has {expected}");
    }
}
