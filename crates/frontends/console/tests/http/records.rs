//! Records over HTTP.

use std::collections::BTreeSet;
use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use futures::StreamExt;
use serde_json::Value;

use crate::support::{LIMIT, Site};

/// Returns the values of all records of a topic.
async fn values(site: &Site, topic: &str) -> Vec<String> {
    let (status, lines) = site.request(&format!("GET /topics/{topic}/records"), "").await;
    assert_eq!(status, 200, "{lines}");
    let value = |line: &str| serde_json::from_str::<Value>(line).unwrap()["value"].as_str().unwrap().to_owned();
    lines.lines().map(value).collect()
}

#[tokio::test]
async fn a_body_is_a_record_as_it_came() {
    let site = Site::start().await;
    let body = "{\"a\": 1.10}\r\n";
    let (status, answer) = site.request("POST /topics/hooks/records\ncontent-type: application/json", body).await;
    assert_eq!((status, answer.as_str()), (200, r#"{"partition":0,"offset":0}"#));
    let head =
        "POST /topics/hooks/records?key=k&headers=x-event,cookie\nx-event: push\ncookie: secret\nauthorization: none";
    assert_eq!(site.request(head, "two").await.1, r#"{"partition":0,"offset":1}"#);
    let (_, lines) = site.request("GET /topics/hooks/records", "").await;
    let lines: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(lines[0]["value"], body);
    assert_eq!(
        (&lines[1]["key"], &lines[1]["headers"].to_string()),
        (&"k".into(), &r#"[{"key":"x-event","value":"push"}]"#.to_owned())
    );
}

#[tokio::test]
async fn many_records_come_as_lines() {
    let site = Site::start().await;
    site.request("POST /topics\ncontent-type: application/x-www-form-urlencoded", "name=t&partitions=3").await;
    let lines = "{\"value\":\"a\",\"partition\":2}\n\n{\"value\":{\"b\": 1},\"partition\":1}\n{\"value\":\"c\",\"partition\":2}";
    let (status, answer) = site.request("POST /topics/t/records\ncontent-type: application/x-ndjson", lines).await;
    let expected = r#"{"records":[{"partition":2,"offset":0},{"partition":1,"offset":0},{"partition":2,"offset":1}]}"#;
    assert_eq!((status, answer.as_str()), (200, expected));
    assert_eq!(
        values(&site, "t").await.into_iter().collect::<BTreeSet<_>>(),
        BTreeSet::from(["a", "{\"b\": 1}", "c"].map(str::to_owned))
    );
    for (lines, fault) in [("{\"value\":\"a\"}\n{", "line 2 is not a record"), (r#"{"partition":7}"#, "no partition 7")]
    {
        let (status, reason) = site.request("POST /topics/t/records\ncontent-type: application/x-ndjson", lines).await;
        assert!((400..500).contains(&status) && reason.contains(fault), "{status} {reason}");
    }
    assert_eq!(values(&site, "t").await.len(), 3, "nothing of a wrong request is written");
}

#[tokio::test]
async fn the_parameters_of_a_request_apply_to_its_lines() {
    let site = Site::start().await;
    let head = "POST /topics/t/records?key=k&headers=x-event\ncontent-type: Application/X-NDJSON\nx-event: push";
    assert_eq!(site.request(head, "\u{feff}{\"value\":\"a\"}\r\n{\"key\":\"own\"}\r\n").await.0, 200);
    let (_, lines) = site.request("GET /topics/t/records", "").await;
    let header = r#""headers":[{"key":"x-event","value":"push"}]"#;
    for record in [r#""key":"k","value":"a""#, r#""key":"own","value":null"#] {
        assert!(lines.contains(&format!("{record},{header}")), "{lines}");
    }
    assert_eq!(site.request("POST /topics/t/records?key=%FF", "a").await.0, 400);
}

#[tokio::test]
async fn a_gzip_body_is_decompressed_within_the_size_limit() {
    let site = Site::start().await;
    let gzip = |bytes: &[u8]| {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    };
    for (headers, body, expected) in [
        ("gzip", gzip(b"one"), 200),
        ("gzip\ncontent-type: application/x-ndjson", gzip(br#"{"value":"two"}"#), 200),
        ("gzip", gzip(b"truncated")[..20].to_vec(), 400),
        ("gzip", gzip(&vec![0; 17 << 20]), 413),
        ("br", b"three".to_vec(), 415),
    ] {
        let head = format!("POST /topics/t/records\ncontent-encoding: {headers}");
        assert_eq!(site.send(0, &head, body).await.status(), expected, "{headers}");
    }
    assert_eq!(values(&site, "t").await, ["one", "two"]);
}

#[tokio::test]
async fn an_idempotency_key_makes_a_retry_harmless() {
    let site = Site::start().await;
    site.request("POST /topics\ncontent-type: application/x-www-form-urlencoded", "name=t&partitions=5").await;
    let head = "POST /topics/t/records\nidempotency-key: order-17";
    let first = site.request(head, "a").await;
    assert_eq!(site.request_at(1, head, "a").await, first, "another broker knows the key, too");
    let by_other_name = "POST /topics/t/records?once=x-delivery";
    assert_eq!(site.request(&format!("{by_other_name}\nx-delivery: order-17"), "a").await, first);
    assert_eq!(site.request(by_other_name, "a").await.0, 400);
    assert_eq!(site.request("POST /topics/t/records\nidempotency-key: order-18", "a").await.0, 200);
    assert_eq!(values(&site, "t").await, ["a", "a"]);
    let proxy = "POST /topics/t?once=x-delivery\nx-delivery: 1\ncontent-type: application/vnd.kafka.json.v2+json";
    for _ in 0..2 {
        assert_eq!(site.request(proxy, r#"{"records": [{"value": 1}]}"#).await.0, 200);
    }
    assert_eq!(values(&site, "t").await.len(), 3);
}

#[tokio::test]
async fn an_idempotency_key_with_other_records_is_a_conflict() {
    let site = Site::start().await;
    site.create_topic("t", 2).await;
    let head = |query: &str| format!("POST /topics/t/records?partition=0{query}\nidempotency-key: order-17");
    let first = site.request(&head(""), "a").await;
    for (query, body) in [("", "b"), ("&key=k", "a")] {
        let (status, reason) = site.request(&head(query), body).await;
        assert!(status == 409 && reason.contains("already used with other records; choose a new"), "{status} {reason}");
    }
    assert_eq!(site.request(&head("&headers=all"), "a").await, first, "a proxy may add headers to a retry");
    let many = format!("{}\ncontent-type: application/x-ndjson", head(""));
    let (status, reason) = site.request(&many, "{\"value\":\"b\"}\n{\"value\":\"c\",\"partition\":1}").await;
    assert!(
        status == 409 && reason.contains("1 of 2 records were written; send only these with a new one: 1"),
        "{reason}"
    );
    let mut written = values(&site, "t").await;
    written.sort();
    assert_eq!(written, ["a", "c"]);
}

#[tokio::test]
async fn a_retry_is_recognized_if_an_earlier_version_got_the_first_attempt() {
    let site = Site::start().await;
    site.create_topic("t", 1).await;
    let mut batch = record::BatchBuilder::new().producer(7_834_918_336_100_052_275, 0, 0); // that of order-17
    batch.push(model::Clock::now_ms(&model::SystemClock), None, Some(b"a"), &[]);
    site.client.append(&site.client.topic("t").await.unwrap(), 0, batch.build().unwrap()).await.unwrap();
    assert_eq!(site.request("POST /topics/t/records\nidempotency-key: order-17", "a").await.0, 200);
    assert_eq!(values(&site, "t").await, ["a"]);
}

#[tokio::test]
async fn a_browser_resumes_after_its_last_event() {
    let site = Site::start().await;
    for value in ["a", "b", "c"] {
        site.request("POST /topics/t/records", value).await;
    }
    let follow = |more: &str| format!("GET /topics/t/records\naccept: text/event-stream{more}");
    let mut events = site.send(0, &follow(""), "").await.into_body().into_data_stream();
    let mut text = String::new();
    while text.matches("\n\n").count() < 4 {
        text +=
            std::str::from_utf8(&tokio::time::timeout(LIMIT, events.next()).await.unwrap().unwrap().unwrap()).unwrap();
    }
    let topic = text.lines().next().unwrap().strip_prefix("id: 0:0").unwrap();
    assert!(text.starts_with(&format!("id: 0:0{topic}\n\nid: 0:1{topic}\ndata: {{")), "{text}");
    let mut events = site.send(1, &follow("\nlast-event-id: 0:2"), "").await.into_body().into_data_stream().skip(1);
    let next = tokio::time::timeout(LIMIT, events.next()).await.unwrap().unwrap().unwrap();
    let next = std::str::from_utf8(&next).unwrap();
    assert!(next.starts_with(&format!("id: 0:3{topic}\ndata: {{")) && next.contains(r#""value":"c""#), "{next}");
    // It waits for new records.
    site.request("POST /topics/t/records", "d").await;
    let next = tokio::time::timeout(LIMIT, events.next()).await.unwrap().unwrap().unwrap();
    assert!(std::str::from_utf8(&next).unwrap().contains(r#""value":"d""#));
}

#[tokio::test]
async fn a_part_of_a_topic_can_be_read() {
    let site = Site::start().await;
    for value in ["a", "b", "c"] {
        site.request("POST /topics/t/records", value).await;
    }
    let count =
        async |question: &str| site.request(&format!("GET /topics/t/records?{question}"), "").await.1.lines().count();
    assert_eq!(count("from=1").await, 2);
    assert_eq!(count("from=end").await, 0);
    assert_eq!(count("from=1h").await, 3);
    assert_eq!(count("limit=1").await, 1);
    assert_eq!(count("from=0:2").await, 1);
    for (address, expected) in
        [("/topics/t/records?from=x", 400), ("/topics/u/records", 404), ("/topics/t/records?form=1", 400)]
    {
        assert_eq!(site.request(&format!("GET {address}"), "").await.0, expected, "{address}");
    }
}

#[tokio::test]
async fn clients_of_a_rest_proxy_can_write() {
    let site = Site::start().await;
    let head = |kind: &str| format!("POST /topics/t\ncontent-type: application/vnd.kafka.{kind}.v2+json");
    let written = site
        .request(&head("json"), r#"{"records":[{"key":"k","value":{"a": 1.0}},{"value":null,"partition":0}]}"#)
        .await;
    let offset = |offset: i64| format!(r#"{{"partition":0,"offset":{offset},"error_code":null,"error":null}}"#);
    let expected =
        format!(r#"{{"offsets":[{},{}],"key_schema_id":null,"value_schema_id":null}}"#, offset(0), offset(1));
    assert_eq!(written, (200, expected));
    assert_eq!(site.request(&head("binary"), r#"{"records":[{"value":"YWI="}]}"#).await.0, 200);
    let (_, lines) = site.request("GET /topics/t/records", "").await;
    let lines: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!((&lines[0]["key"], &lines[0]["value"]), (&r#""k""#.into(), &r#"{"a": 1.0}"#.into()));
    assert_eq!((&lines[1]["value"], &lines[2]["value"]), (&Value::Null, &"ab".into()));
    for wrong in [r#"{"records":[["a","b"]]}"#, r#"{"records":[{"vlaue":1}]}"#] {
        assert_eq!(site.request(&head("json"), wrong).await.0, 400, "{wrong}");
    }
    let (status, reason) = site.request(&head("avro"), "{}").await;
    assert!(
        status == 400 && reason.starts_with(r#"{"error_code":400,"message":"the Content-Type must be"#),
        "{reason}"
    );
}

#[tokio::test]
async fn clients_of_version_3_of_a_rest_proxy_can_write() {
    let site = Site::start().await;
    let head = "POST /v3/clusters/any/topics/t/records\ncontent-type: application/json";
    let first = r#"{"key": {"type": "BINARY", "data": "YWI="}, "value": {"type": "JSON", "data": {"a":1.0}},
        "headers": [{"name": "h", "value": "Yw=="}], "timestamp": "2021-02-05T19:14:42Z", "partition_id": 0}"#;
    let (status, reports) =
        site.request(head, &format!(r#"{first} {{"value": {{"type": "STRING", "data": "two"}}}}"#)).await;
    let reports: Vec<Value> = reports.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let expected = serde_json::json!({
        "error_code": 200, "cluster_id": "any", "topic_name": "t", "partition_id": 0, "offset": 0,
        "timestamp": "2021-02-05T19:14:42.000Z", "key": {"type": "BINARY", "size": 2}, "value": {"type": "JSON", "size": 9},
    });
    assert_eq!((status, &reports[0], &reports[1]["offset"]), (200, &expected, &1.into()));
    for wrong in [r#"{"value": {"type": "AVRO", "data": 1}}"#, r#"{"value": {"type": "JSON", "schema_id": 1}}"#, "{"] {
        let (status, reason) = site.request(head, &format!("{first}{wrong}")).await;
        assert!(status == 400 && reason.starts_with(r#"{"error_code":400,"message":"record 2 is invalid"#), "{reason}");
    }
    assert_eq!(values(&site, "t").await, [r#"{"a":1.0}"#, "two"]);
    let (_, line) = site.request("GET /topics/t/records?limit=1", "").await;
    assert!(line.contains(r#""timestamp":1612552482000,"key":"ab""#) && line.contains(r#""value":"c""#), "{line}");
}

#[tokio::test]
async fn a_partial_write_names_the_records_to_send_again() {
    let site = Site::start().await;
    site.request("POST /topics/t/records", "a").await;
    site.client.add_partitions("t", 2).await.unwrap();
    let line = |partition| format!("{{\"partition\":{partition},\"value\":\"{}\"}}\n", "x".repeat(400_000));
    let lines = [1, 0, 1, 1].map(line).concat();
    let (status, reason) = site.request("POST /topics/t/records\ncontent-type: application/x-ndjson", &lines).await;
    assert_eq!(status, 413);
    assert!(reason.ends_with("1 of 4 records were written; send only these records again: 1, 3-4\n"), "{reason}");
    let head = "POST /topics/t/records\ncontent-type: application/x-ndjson\nidempotency-key: k";
    let (_, reason) = site.request(head, &lines).await;
    assert!(reason.contains("only these records again, with a new Idempotency-Key"), "{reason}");
}

#[tokio::test]
async fn a_page_behind_a_proxy_may_write_if_its_host_is_allowed() {
    let site =
        Site::start_with("PLAINTEXT", console::Access { hosts: vec!["a.example".to_owned()], ..<_>::default() }).await;
    for (host, site_header, status) in
        [("a.example", "same-origin", 200), ("a.example", "same-site", 403), ("b.example", "same-origin", 403)]
    {
        let head = format!("POST /topics/t/records\norigin: https://{host}:8443\nsec-fetch-site: {site_header}");
        assert_eq!(site.request(&head, "a").await.0, status, "{head}");
    }
    // Over plain HTTP, browsers send no Sec-Fetch-Site.
    for (host, status) in
        [("a.example", 200), ("a.example:3000", 403), ("b.example", 403), ("localhost:3000", 403), ("10.0.0.1", 403)]
    {
        assert_eq!(
            site.request(&format!("POST /topics/t/records\norigin: http://{host}"), "a").await.0,
            status,
            "{host}"
        );
    }
}

#[tokio::test]
async fn a_wrong_method_is_explained() {
    let site = Site::start().await;
    let response = site.send(0, "PUT /topics/t/records", "a").await;
    assert_eq!((response.status().as_u16(), response.headers()["allow"].to_str().unwrap()), (405, "GET,HEAD,POST"));
    assert!(site.request("PUT /topics/t/records", "a").await.1.contains("Allow"));
}
