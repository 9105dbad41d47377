//! Search matches, columns and formats in lists of records, and the sorting of other lists.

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
    site.create_topic("z-counts-changelog", 1).await;
    for topic in ["t51", "t51", "t07"] {
        site.change(&format!("/topics/{topic}/send"), &[("value", "a")]).await;
    }
    let names = async |query: &str| column(&site.json(&format!("/topics?{query}")).await["topics"], "name");
    assert_eq!(names("sort=-records").await.as_array().unwrap()[..3], ["t51", "t07", "t00"]);
    assert_eq!(names("sort=records&page=1").await, json!(["z-counts-changelog", "t07", "t51"]));
    assert_eq!(names("page=1&hide_tools=true").await, json!(["t50", "t51"]));
    assert!(page(&site, "/topics?sort=-records&find=t").await.contains("?page=1&amp;find=t&amp;sort=-records"));
    assert_eq!(site.request("GET /topics?sort=recods", "").await.0, 400);
}
