//! Search matches, columns and formats in lists of records, and the sorting of other lists.

use console::BrokerSample;
use model::{Clock, SystemClock};
use record::BatchBuilder;
use serde_json::{Value, json};

use crate::support::Site;

async fn page(site: &Site, url: &str) -> String {
    let (status, page) = site.request(&format!("GET {url}\naccept: text/html"), "").await;
    assert_eq!(status, 200, "{url}: {page}");
    page
}

/// Returns one key of each item in a list.
fn column(list: &Value, key: &str) -> Value {
    list.as_array().unwrap().iter().map(|item| item[key].clone()).collect()
}

#[tokio::test]
async fn a_row_shows_the_match_and_the_chosen_fields() {
    let site = Site::start().await;
    site.create_topic("t", 1).await;
    let value = json!({ "a b": "x".repeat(5000), "items": [{"sku": "A"}, {"sku": 7}], "state": "<FRAUD>" }).to_string();
    site.change("/topics/t/send", &[("value", &value), ("headers", "trace: 4f-needle")]).await;
    site.change("/topics/t/send", &[("value", "no JSON")]).await;
    assert!(page(&site, "/topics/t?find=fraud").await.contains("&lt;<mark>FRAUD</mark>&gt;"));
    assert!(page(&site, "/topics/t?find=needle").await.contains("trace: 4f-<mark>needle</mark>"));
    assert!(page(&site, "/topics/t?columns=state").await.contains("?columns=state%2C%22a+b%22"), "a field is offered");

    let found = site.json("/topics/t?columns=items.sku,state,missing").await;
    assert_eq!(column(&found["records"], "columns"), json!([[null, null, null], ["A, 7", "<FRAUD>", null]]));
    assert_eq!(site.json("/topics/t?filter=items.sku%3D7").await["columns"], json!(["items.sku"]));
    assert!(page(&site, "/topics/t?filter=items.sku%3D7").await.contains("<mark>A, 7</mark>"));
    assert_eq!(site.request("GET /topics/t?columns=a+b", "").await.0, 400);
}

#[tokio::test]
async fn keys_and_values_are_read_and_searched_in_the_chosen_format() {
    let site = Site::start().await;
    site.create_topic("t", 1).await;
    for (key, value) in [("ff ff ff fe", "00 00 00 00 00 00 00 2a"), ("61", "40 09 00 00 00 00 00 00")] {
        site.change(
            "/topics/t/send",
            &[("key", key), ("key_format", "hex"), ("value", value), ("value_format", "hex")],
        )
        .await;
    }
    for (query, part, expected) in [
        ("key_as=int32", "key", json!(["-2", "a"])),
        ("key_as=hex", "key", json!(["ff ff ff fe", "61"])),
        ("value_as=int64&exact_key=ff+ff+ff+fe", "value", json!(["42"])),
        ("key_as=hex&find=FFFE", "key", json!(["ff ff ff fe"])),
        ("value_as=double&value=3.125", "value", json!(["3.125"])),
    ] {
        assert_eq!(
            column(&site.json(&format!("/topics/t?order=oldest&{query}")).await["records"], part),
            expected,
            "{query}"
        );
    }
    let list = page(&site, "/topics/t?key_as=int32").await;
    assert!(list.contains("no 32-bit integer") && list.contains("/0/0?key_as=int32"), "{list}");
    let record = page(&site, "/topics/t/0/0").await;
    assert!(record.contains("As a 64-bit integer, this is 42") && !record.contains("schema id"), "{record}");
    let (_, download) = site.request("GET /topics/t/download?key_as=int32&exact_key=-2", "").await;
    assert!(download.lines().count() == 1 && download.contains("/////g=="), "it has the stored bytes: {download}");
}

#[tokio::test]
async fn a_list_is_sorted_across_its_pages_and_can_hide_the_topics_of_tools() {
    let site = Site::start().await;
    for number in 0..52 {
        site.create_topic(&format!("t{number:02}"), 1).await;
    }
    for of_a_tool in ["z-counts-changelog", "docker-connect-offsets", "mm2-status.b.internal"] {
        site.create_topic(of_a_tool, 1).await;
    }
    for topic in ["t51", "t51", "t07"] {
        site.change(&format!("/topics/{topic}/send"), &[("value", "a")]).await;
    }
    let names = async |query: &str| column(&site.json(&format!("/topics?{query}")).await["topics"], "name");
    assert_eq!(names("sort=-records").await.as_array().unwrap()[..3], ["t51", "t07", "docker-connect-offsets"]);
    assert_eq!(names("sort=records&page=1").await, json!(["t49", "t50", "z-counts-changelog", "t07", "t51"]));
    assert_eq!(names("page=1&hide_tools=true").await, json!(["t50", "t51"]));
    assert!(page(&site, "/topics?sort=-records&find=t").await.contains("?page=1&amp;find=t&amp;sort=-records"));
    assert_eq!(site.request("GET /topics?sort=recods", "").await.0, 400);
}

#[tokio::test]
async fn a_number_is_sent_and_copied_as_a_number() {
    let site = Site::start().await;
    site.create_topic("t", 1).await;
    site.change(
        "/topics/t/send",
        &[("key", " -2"), ("key_format", "int32"), ("value", "3.125"), ("value_format", "double")],
    )
    .await;
    let record = &site.json("/topics/t?key_as=hex&value_as=hex").await["records"][0];
    assert_eq!([&record["key"], &record["value"]], ["ff ff ff fe", "40 09 00 00 00 00 00 00"]);
    assert!(page(&site, "/topics/t/0/0?value_as=double").await.contains("send?like=0%3A0&amp;value_as=double"));
    let form = page(&site, "/topics/t/send?like=0:0&value_as=double").await;
    assert!(form.contains(">3.125</textarea>") && form.contains(r#"value="double" selected"#), "{form}");
    for (value, format) in [("2147483648", "int32"), ("1.5", "int64"), ("1e39", "float"), ("16777217", "float")] {
        let (status, reason) = site.submit("/topics/t/send", &[("value", value), ("value_format", format)]).await;
        assert!(status == 400 && reason.contains("can't be encoded"), "{value}: {reason}");
    }
}

#[tokio::test]
async fn the_sample_is_that_of_the_chosen_schema() {
    let site = Site::start().await;
    site.create_topic("t", 1).await;
    site.add_schema("t-value", "JSON", r#"{"const": "own"}"#).await;
    site.add_schema("other", "JSON", r#"{"const": "chosen"}"#).await;
    assert!(page(&site, "/topics/t/send").await.contains("&quot;own&quot;"));
    let form = page(&site, "/topics/t/send?sample=schema:1:other").await;
    assert!(form.contains("&quot;chosen&quot;") && !form.contains("&quot;own&quot;"), "{form}");
}

#[tokio::test]
async fn records_that_are_gone_still_count_as_written() {
    let site = Site::start().await;
    let topic = site.create_topic("t", 1).await;
    for _ in 0..5 {
        site.change("/topics/t/send", &[("value", "a")]).await;
    }
    site.client.delete_records(&topic, &[(0, 4)].into()).await.unwrap();
    let written = async || {
        let bars = site.json("/topics/t/partitions").await["written"]["records"].take();
        bars.as_array().unwrap().iter().filter_map(Value::as_i64).sum::<i64>()
    };
    assert_eq!(written().await, 1, "the log alone does not tell when the others were written");
    let at_ms = SystemClock.now_ms() - 600_000;
    site.history.note(BrokerSample { at_ms, topic_ends: Some(vec![(topic.id, Some(2))]), ..BrokerSample::default() });
    assert_eq!(written().await, 3);
}

#[tokio::test]
async fn a_timestamp_in_the_future_does_not_move_later_records_into_the_last_bar() {
    let site = Site::start().await;
    let (topic, now_ms) = (site.create_topic("t", 1).await, SystemClock.now_ms());
    for minutes in [60, -30, -30] {
        let batch = BatchBuilder::new().record(now_ms + minutes * 60_000, None, Some(b"x")).build().unwrap();
        site.client.append(&topic, 0, batch).await.unwrap();
    }
    let (at_ms, topic_ends) = (now_ms - 29 * 60_000, Some(vec![(topic.id, Some(3))]));
    site.history.note(BrokerSample { at_ms, topic_ends, ..BrokerSample::default() });
    let bars = site.json("/topics/t/partitions").await["written"]["records"].take();
    assert_eq!(bars.as_array().unwrap()[..55].iter().filter_map(Value::as_i64).sum::<i64>(), 3, "{bars}");
}

#[tokio::test]
async fn each_record_is_counted_in_the_bar_of_its_timestamp() {
    let site = Site::start().await;
    let (topic, now_ms) = (site.create_topic("t", 4).await, SystemClock.now_ms());
    let minutes_ago: [&[i64]; 3] = [&[5000, 178, 175, 93, 93, 90, 87, 20, 4, 0], &[130], &[5000]];
    let mut timestamps = Vec::new();
    for (partition, minutes) in (0..).zip(minutes_ago) {
        for timestamp in minutes.iter().map(|minutes| now_ms - minutes * 60_000 - 1) {
            let batch = BatchBuilder::new().record(timestamp, None, Some(b"x")).build().unwrap();
            site.client.append(&topic, partition, batch).await.unwrap();
            timestamps.push(timestamp);
        }
    }
    let written = site.json("/topics/t/partitions").await["written"].take();
    let (until_ms, span_ms) = (written["until_ms"].as_i64().unwrap(), written["span_ms"].as_i64().unwrap());
    let count = |start: i64| timestamps.iter().filter(|ms| (start..start + span_ms).contains(ms)).count();
    assert_eq!(written["records"], (0..60).map(|bar| count(until_ms - (60 - bar) * span_ms)).collect::<Value>());
}
