//! A read that ends cleanly is complete.

use std::time::Duration;

use axum::body::BodyDataStream;
use futures::StreamExt;
use tokio::time::{advance, pause, resume, timeout};

use crate::support::{LIMIT, Site};

/// The number of records in a topic that takes several fetches to read.
const RECORDS: usize = 8;

async fn site_with_large_topic() -> Site {
    let site = Site::start().await;
    for _ in 0..RECORDS {
        assert_eq!(site.request("POST /topics/t/records", &"x".repeat(600_000)).await.0, 200);
    }
    site
}

async fn open(site: &Site, head: &str) -> BodyDataStream {
    site.send(0, head, "").await.into_body().into_data_stream()
}

async fn next(body: &mut BodyDataStream) -> String {
    String::from_utf8(timeout(LIMIT, body.next()).await.unwrap().unwrap().unwrap().into()).unwrap()
}

/// Returns the remaining text, or the error that aborted the response.
async fn rest(mut body: BodyDataStream) -> Result<String, axum::Error> {
    let mut text = Vec::new();
    while let Some(part) = timeout(LIMIT, body.next()).await.unwrap() {
        text.extend_from_slice(&part?);
    }
    Ok(String::from_utf8(text).unwrap())
}

async fn let_pass(seconds: u64) {
    pause();
    advance(Duration::from_secs(seconds)).await;
    resume();
}

#[tokio::test]
async fn a_slow_reader_gets_every_record() {
    let site = site_with_large_topic().await;
    let mut body = open(&site, "GET /topics/t/records").await;
    let first = next(&mut body).await;
    let_pass(20).await;
    assert_eq!((first + &rest(body).await.unwrap()).lines().count(), RECORDS);
}

#[tokio::test]
async fn a_read_continues_after_records_that_are_deleted_meanwhile() {
    for path in ["records", "download"] {
        let site = site_with_large_topic().await;
        let mut body = open(&site, &format!("GET /topics/t/{path}")).await;
        next(&mut body).await;
        let topic = site.client.topic("t").await.unwrap();
        site.client.delete_records(&topic, &[(0, 7)].into()).await.unwrap();
        assert!(rest(body).await.unwrap().contains(r#""offset":7"#), "{path}");
    }
}

#[tokio::test]
async fn a_read_fails_if_its_topic_is_replaced() {
    for path in ["records", "download"] {
        let site = site_with_large_topic().await;
        let mut body = open(&site, &format!("GET /topics/t/{path}")).await;
        next(&mut body).await;
        site.client.delete_topic("t").await.unwrap();
        assert_eq!(site.request("POST /topics/t/records", "new").await.0, 200);
        assert!(rest(body).await.is_err(), "{path}");
    }
}

#[tokio::test]
async fn a_position_that_may_be_an_offset_or_a_time_is_rejected() {
    let site = Site::start().await;
    let lines = "{\"value\":\"a\",\"timestamp\":1777638600000}\n{\"value\":\"b\",\"timestamp\":1777638600001}";
    assert_eq!(site.request("POST /topics/t/records\ncontent-type: application/x-ndjson", lines).await.0, 200);
    for from in ["1777638600001", "1777638600", "20260501", "0:1777638600001", "-3", "00:01", "12:30", "12:30:00"] {
        let (status, reason) = site.request(&format!("GET /topics/t/records?from={from}"), "").await;
        assert!(status == 400 && reason.contains("2026-05-01T"), "{from}: {status} {reason}");
    }
    for field in ["from", "until"] {
        let (status, reason) =
            site.request(&format!("GET /topics/t?{field}=1777638600001\naccept: application/json"), "").await;
        assert!(status == 400 && reason.contains("is ambiguous"), "{field}: {status} {reason}");
    }
    let (_, found) = site.request("GET /topics/t/records?from=@1777638600001", "").await;
    assert!(found.lines().count() == 1 && found.contains(r#""value":"b""#), "{found}");
}

#[tokio::test]
async fn an_offset_beyond_the_end_of_a_partition_does_not_read_it_from_the_start() {
    let site = site_with_large_topic().await;
    site.client.add_partitions("t", 2).await.unwrap();
    assert_eq!(site.request("POST /topics/t/records?partition=1", "old").await.0, 200);
    for from in ["2", "0:2.1:2"] {
        let text = rest(open(&site, &format!("GET /topics/t/records?from={from}")).await).await.unwrap();
        assert_eq!(text.lines().count(), RECORDS - 2, "{from}");
    }
    for (offset, from) in [(1, "2"), (2, "0:9,1:9")] {
        let mut body = open(&site, &format!("GET /topics/t/records?from={from}&partition=1&follow=true")).await;
        site.request("POST /topics/t/records?partition=1", "new").await;
        assert!(next(&mut body).await.starts_with(&format!(r#"{{"topic":"t","partition":1,"offset":{offset}"#)));
    }
    assert_eq!(site.request("GET /topics/t/records?from=5:0", "").await.0, 404);
}

#[tokio::test]
async fn an_event_stream_has_an_id_before_its_first_record() {
    let site = Site::start().await;
    site.request("POST /topics/t/records", "old").await;
    let head = "GET /topics/t/records?from=end\naccept: text/event-stream";
    let event = next(&mut open(&site, head).await).await;
    let id = event.strip_prefix("id: ").and_then(|rest| rest.strip_suffix("\n\n")).unwrap();
    assert!(id.starts_with("0:1."), "{id}");
    site.request("POST /topics/t/records", "while disconnected").await;
    let mut resumed = open(&site, &format!("{head}\nlast-event-id: {id}")).await;
    assert_eq!(next(&mut resumed).await, event);
    assert!(next(&mut resumed).await.contains("while disconnected"));
}

#[tokio::test]
async fn an_event_id_of_a_replaced_topic_resumes_at_the_start() {
    let site = Site::start().await;
    site.request("POST /topics/t/records", "old").await;
    let head = "GET /topics/t/records?from=end\naccept: text/event-stream";
    let event = next(&mut open(&site, head).await).await;
    let id = event.trim_start_matches("id: ").trim_end();
    site.client.delete_topic("t").await.unwrap();
    assert_eq!(site.request(&format!("{head}\nlast-event-id: {id}"), "").await.0, 200, "a browser must try again");
    assert_eq!(site.request(head, "").await.0, 404);
    for value in ["first", "second"] {
        site.request("POST /topics/t/records", value).await;
    }
    let mut resumed = open(&site, &format!("{head}\nlast-event-id: {id}")).await;
    next(&mut resumed).await;
    assert!(next(&mut resumed).await.contains("first"));
    assert_eq!(site.request(&format!("GET /topics/t/records?from={id}"), "").await.1.lines().count(), 2);
}

#[tokio::test]
async fn a_follower_reads_partitions_that_are_added() {
    let site = Site::start().await;
    site.request("POST /topics/t/records", "old").await;
    let mut body = open(&site, "GET /topics/t/records?follow=true").await;
    next(&mut body).await;
    site.client.add_partitions("t", 2).await.unwrap();
    assert_eq!(site.request("POST /topics/t/records?partition=1", "new").await.0, 200);
    let_pass(16).await;
    assert!(next(&mut body).await.contains("new"));
}

#[tokio::test]
async fn a_follower_reads_a_replaced_topic_from_its_start() {
    let site = site_with_large_topic().await;
    let mut body = open(&site, "GET /topics/t/records?from=1&follow=true").await;
    next(&mut body).await;
    site.client.delete_topic("t").await.unwrap();
    let lines = "{\"value\":\"new\"}\n".repeat(2 * RECORDS);
    site.request("POST /topics/t/records\ncontent-type: application/x-ndjson", &lines).await;
    loop {
        let text = next(&mut body).await;
        if text.contains("new") {
            return assert_eq!(text.lines().count(), 2 * RECORDS);
        }
    }
}

#[tokio::test]
async fn long_event_ids_are_not_all_held_in_memory() {
    let site = Site::start().await;
    site.request("POST /topics/t/records\ncontent-type: application/x-ndjson", &"{}\n".repeat(5_000)).await;
    site.client.add_partitions("t", 100).await.unwrap();
    let mut body = open(&site, "GET /topics/t/records\naccept: text/event-stream").await;
    let mut events = 0;
    while events < 5_000 {
        let text = next(&mut body).await;
        assert!(text.len() < 300_000, "{}", text.len());
        events += text.matches("data: ").count();
    }
}
