//! The console's searches and forms. `tests/clients/console` has the tests that need a browser.

use axum::body::to_bytes;
use model::{Clock, SystemClock};
use record::{BatchBuilder, Header};
use serde_json::json;

use crate::support::Site;

const ORDER: &str = r#"{"type": "record", "name": "Order", "fields": [{"name": "amount", "type": "long"},
    {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "SHIPPED"]}}]}"#;

async fn stored_value(site: &Site, offset: i64) -> Vec<u8> {
    let response = site.send(0, &format!("GET /topics/t/0/{offset}/value"), "").await;
    to_bytes(response.into_body(), usize::MAX).await.unwrap().into()
}

#[tokio::test]
async fn a_search_and_its_download_match_records_as_they_are_shown() {
    let site = Site::start().await;
    site.create_topic("t", 1).await;
    site.add_schema("t-value", "AVRO", ORDER).await;
    for (key, value, format) in [
        ("7", r#"{"amount": 4711, "state": "SHIPPED"}"#, "schema:1:t-value"),
        ("77", r#"{"amount": 99, "state": "NEW"}"#, "schema:1:t-value"),
        ("", r#"{"amount": 100.5, "customer": {"id": 7, "city": "M\u00fcnchen"}}"#, "text"),
        ("", "Ärger", "text"),
    ] {
        site.change("/topics/t/send", &[("key", key), ("value", value), ("value_format", format)]).await;
    }
    assert_eq!(stored_value(&site, 0).await, [0, 0, 0, 0, 1, 0xce, 0x49, 2]);
    for (field, term, expected) in [
        ("find", "4711", &[0][..]),
        ("value", "shipped", &[0]),
        ("find", "München", &[2]),
        ("find", "ärger", &[3]),
        ("key", "7", &[0, 1]),
        ("exact_key", "7", &[0]),
        ("filter", "amount > 100", &[0, 2]),
        ("filter", "customer.id = 7", &[2]),
    ] {
        let query = serde_urlencoded::to_string([(field, term), ("order", "oldest")]).unwrap();
        let found = site.json(&format!("/topics/t?{query}")).await;
        let offsets: Vec<_> = found["records"].as_array().unwrap().iter().map(|it| &it["offset"]).collect();
        assert_eq!(json!(offsets), json!(expected), "{query}");
        assert_eq!(
            site.request(&format!("GET /topics/t/download?{query}"), "").await.1.lines().count(),
            expected.len()
        );
    }
    assert_eq!(site.request("GET /topics/t?filter=amount", "").await.0, 400);
}

#[tokio::test]
async fn a_time_range_finds_records_whose_timestamps_are_out_of_order() {
    let site = Site::start().await;
    let topic = site.create_topic("t", 1).await;
    let batch = [9, 12, 10, 8, 10, 11]
        .iter()
        .fold(BatchBuilder::new(), |batch, hour| batch.record(hour * 3_600_000, None, None));
    site.client.append(&topic, 0, batch.build().unwrap()).await.unwrap();
    let range = "from=1970-01-01T10:00Z&until=1970-01-01T11:00Z";
    let found = site.json(&format!("/topics/t?{range}")).await;
    assert_eq!(found["records"].as_array().unwrap().iter().map(|it| &it["offset"]).collect::<Vec<_>>(), [4, 2]);
    assert_eq!(site.request(&format!("GET /topics/t/download?{range}"), "").await.1.lines().count(), 2);
}

#[tokio::test]
async fn an_edited_copy_keeps_its_message_type_and_the_position_of_its_schema_id() {
    let site = Site::start().await;
    let topic = site.create_topic("t", 1).await;
    site.add_schema(
        "t-value",
        "PROTOBUF",
        r#"syntax = "proto3"; message A { int32 n = 1; } message B { int32 n = 2; }"#,
    )
    .await;
    let id_and_index = [0, 0, 0, 0, 1, 2, 2];
    let mut batch = BatchBuilder::new().record(1000, None, Some(&[&id_and_index[..], &[0x10, 1]].concat()));
    batch.push(1000, None, Some(&[0x10, 1]), &[Header { key: b"__value_schema_id", value: Some(&id_and_index) }]);
    site.client.append(&topic, 0, batch.build().unwrap()).await.unwrap();
    for (like, headers) in [("0:0", ""), ("0:1", "__value_schema_id: (binary 00 00 00 00 01 02 02)")] {
        let fields = [("like", like), ("headers", headers), ("value", r#"{"n": 5}"#), ("value_format", "original")];
        site.change("/topics/t/send", &fields).await;
    }
    assert_eq!(stored_value(&site, 2).await, [&id_and_index[..], &[0x10, 5]].concat());
    assert_eq!(stored_value(&site, 3).await, [0x10, 5]);
    assert_eq!(site.json("/topics/t/0/3").await["value"], r#"{"n":5}"#);
}

#[tokio::test]
async fn a_broken_record_can_be_repaired_and_its_binary_headers_edited() {
    let site = Site::start().await;
    let topic = site.create_topic("t", 1).await;
    site.add_schema("t-value", "AVRO", r#""long""#).await;
    let mut batch = BatchBuilder::new();
    batch.push(1000, None, Some(&[0xff]), &[Header { key: b"__value_schema_id", value: Some(&[0, 0, 0, 0, 1]) }]);
    site.client.append(&topic, 0, batch.build().unwrap()).await.unwrap();
    assert_eq!(site.submit("/topics/t/send", &[("like", "0:0")]).await.0, 400);
    let headers = "__value_schema_id: (binary 00 00 00 00 01)\nurn:retries: (binary 00 01)\nnote: (null)";
    let fields = [
        ("like", "0:0"),
        ("key", "a\r\nb"),
        ("headers", headers),
        ("value", "7"),
        ("value_format", "schema:1:t-value"),
    ];
    site.change("/topics/t/send", &fields).await;
    let copy = site.json("/topics/t/0/1").await;
    assert_eq!((&copy["key"], &copy["value"]), (&json!("a\r\nb"), &json!("7")));
    assert_eq!(copy["headers"], json!([{"key": "urn:retries", "value": "\0\x01"}, {"key": "note", "value": null}]));
}

#[tokio::test]
async fn a_reset_moves_only_the_selected_partition_and_only_as_previewed() {
    let site = Site::start().await;
    site.create_topic("t", 2).await;
    for partition in ["0", "0", "1", "1"] {
        site.change("/topics/t/send", &[("partition", partition)]).await;
    }
    site.change("/groups/g/move", &[("topic", "t"), ("to", "1")]).await;
    let previewed = site.json("/groups/g/move?partition=1&to=end").await["partitions"].to_string();
    site.change("/topics/t/send", &[("partition", "1")]).await;
    site.change("/groups/g/move", &[("previewed", &previewed)]).await;
    assert_eq!(site.client.committed("g").await.unwrap().into_values().collect::<Vec<_>>(), [1, 2]);
    assert_eq!(site.submit("/groups/g/move", &[("previewed", &previewed)]).await.0, 409);
}

#[tokio::test]
async fn an_offset_beyond_the_end_is_not_reported_as_no_lag() {
    let site = Site::start().await;
    site.create_topic("t", 1).await;
    site.client.commit("g", &[(("t".to_owned(), 0), 5000)].into()).await.unwrap();
    let (_, page) = site.request("GET /groups/g", "").await;
    assert!(page.contains("beyond the end") && !page.contains("has no lag"), "{page}");
    assert_eq!(site.json("/").await["status"], "warnings");
}

#[tokio::test]
async fn a_queue_is_named_before_and_after_its_jobs_are_deleted() {
    let site = Site::start().await;
    let topic = site.create_topic("t", 1).await;
    site.change("/queues", &[("name", "work"), ("topic", "t")]).await;
    let almost_a_week_ago = SystemClock.now_ms() - 160 * 3_600_000;
    let job = BatchBuilder::new().record(almost_a_week_ago, None, Some(b"job"));
    site.client.append(&topic, 0, job.build().unwrap()).await.unwrap();
    for path in ["t/readers", "t/delete", "t/empty", "work/delete"] {
        assert!(site.request(&format!("GET /topics/{path}"), "").await.1.contains("/queues/work"), "{path}");
    }
    let overview = site.json("/").await;
    assert!(overview["alerts"].to_string().contains("retention may delete its oldest job in 7 h"), "{overview}");
    site.change("/topics/t/delete", &[("name", "t")]).await;
    assert!(site.json("/queues/work").await["problem"].to_string().contains("source topic t does not exist"));
}

#[tokio::test]
async fn a_subject_shows_its_changes_and_its_rule_can_be_changed() {
    let site = Site::start().await;
    site.add_schema("s", "AVRO", &ORDER.replace("long", "int")).await;
    site.add_schema("s", "AVRO", ORDER).await;
    let subject = site.json("/registry/s").await;
    let lines = subject["diff"].as_array().unwrap().iter().map(|line| line.as_str().unwrap());
    let changes: Vec<_> = lines.filter(|line| !line.starts_with(' ')).map(|line| line.replace(' ', "")).collect();
    assert_eq!(changes, [r#"-"type":"int""#, r#"+"type":"long""#]);
    for (url, rule, expected) in
        [("/registry/s", "FULL", "FULL"), ("/registry", "NONE", "FULL"), ("/registry/s", "", "NONE")]
    {
        site.change(url, &[("compatibility", rule)]).await;
        assert_eq!(site.json("/config/s?defaultToGlobal=true").await["compatibilityLevel"], expected);
    }
}

#[tokio::test]
async fn the_earlier_urls_of_the_forms_work_until_their_name_is_taken() {
    let site = Site::start().await;
    assert!(site.request("GET /topics/new", "").await.1.contains("<h1>New topic"));
    assert!(site.request("GET /queues/new", "").await.1.contains("<h1>New queue"));
    site.create_topic("new", 1).await;
    assert_eq!(site.json("/topics/new").await["topic"], "new");
}

#[tokio::test]
async fn a_schema_is_checked_registered_and_deleted() {
    let site = Site::start().await;
    site.create_topic("t", 1).await;
    let submit = async |schema: &str, check: &str| {
        site.submit("/new/schema", &[("subject", "t-value"), ("format", "AVRO"), ("schema", schema), ("check", check)])
            .await
    };
    let versions = async || site.request("GET /subjects/t-value/versions", "").await;
    assert!(submit(ORDER, "true").await.1.contains("\"is_compatible\":true"));
    assert_eq!(versions().await.0, 404, "a check registers nothing");
    assert_eq!(submit(ORDER, "false").await.0, 200);
    assert!(submit(r#""int""#, "true").await.1.contains("\"is_compatible\":false"));
    assert!(submit(r#""int""#, "false").await.1.contains("Against version 1, at /"));
    for rejected in [r#""int""#, "{", " ", ORDER] {
        assert_eq!(submit(rejected, "false").await.0, 400, "{rejected}");
    }
    assert_eq!(submit(&ORDER.replace("\"NEW\"", "\"NEW\", \"LOST\""), "false").await.0, 200);
    let (_, form) = site.request("GET /topics/t/send\naccept: text/html", "").await;
    assert!(form.contains("&quot;state&quot;: &quot;NEW&quot;"), "the form has a sample: {form}");

    assert_eq!(site.submit("/registry/t-value/delete?version=2", &[("name", "t")]).await.0, 400);
    site.change("/registry/t-value/delete?version=2", &[("name", "t-value")]).await;
    assert_eq!(versions().await.1, "[1]");
    site.change("/registry/t-value/delete", &[("name", "t-value")]).await;
    assert_eq!(versions().await.0, 404);
}
