//! The schema registry, by the responses that clients of Confluent's registry expect.

use client::{NewTopic, Resource};
use futures::future::join_all;
use serde_json::{Value, json};

use crate::support::Site;

fn schema(schema: &str) -> String {
    json!({ "schema": schema }).to_string()
}

fn record(fields: &str) -> String {
    schema(&format!(r#"{{"type":"record","name":"r","fields":[{fields}]}}"#))
}

fn error(answer: &(u16, String)) -> (u16, i64) {
    let body: Value = serde_json::from_str(&answer.1).unwrap_or_else(|err| panic!("{err}: {answer:?}"));
    assert!(body["message"].as_str().is_some_and(|message| !message.is_empty()), "{body}");
    (answer.0, body["error_code"].as_i64().unwrap())
}

#[tokio::test]
async fn a_schema_that_one_broker_has_registered_is_known_to_all() {
    let site = Site::start().await;
    assert_eq!(site.request("GET /subjects", "").await, (200, "[]".to_owned()));
    assert_eq!(error(&site.request("GET /subjects/a/versions", "").await), (404, 40401));
    let (status, answer) = site.request("POST /subjects/a%2Fb/versions", &schema("\"string\"")).await;
    assert!(status == 200 && answer.starts_with(r#"{"id":1,"version":1,"#), "{answer}");
    assert_eq!(site.request_at(1, "GET /subjects", "").await.1, r#"["a/b"]"#);
    let (_, by_id) = site.request_at(1, "GET /schemas/ids/1", "").await;
    let by_id: Value = serde_json::from_str(&by_id).unwrap();
    assert_eq!((&by_id["schema"], by_id.get("schemaType")), (&json!("\"string\""), None));
    let (_, latest) = site.request_at(1, "GET /subjects/a%2Fb/versions/latest", "").await;
    assert!(latest.starts_with(r#"{"subject":"a/b","version":1,"id":1,"#), "{latest}");
    assert_eq!(site.request_at(1, "GET /subjects/a%2Fb/versions/-1/schema", "").await.1, "\"string\"");
    assert_eq!(site.request("GET /schemas/types", "").await.1, r#"["JSON","PROTOBUF","AVRO"]"#);
    assert_eq!(site.request("GET /schemas/ids/1/versions", "").await.1, r#"[{"subject":"a/b","version":1}]"#);
}

#[tokio::test]
async fn an_id_identifies_one_schema_despite_concurrent_registrations() {
    let site = Site::start().await;
    let register = |number: usize| {
        let (site, schema) = (&site, schema(&format!(r#"{{"type":"fixed","name":"f","size":{}}}"#, number / 2)));
        async move {
            // Each schema comes twice, at both consoles.
            let (status, answer) =
                site.request_at(number % 2, &format!("POST /subjects/s{}/versions", number / 2), &schema).await;
            assert_eq!(status, 200, "{answer}");
            serde_json::from_str::<Value>(&answer).unwrap()["id"].as_i64().unwrap()
        }
    };
    let mut ids = join_all((0..40).map(register)).await;
    assert!(ids.chunks(2).all(|pair| pair[0] == pair[1]), "{ids:?}");
    ids.sort_unstable();
    ids.dedup();
    assert_eq!(ids, (1..=20).collect::<Vec<_>>());
}

#[tokio::test]
async fn an_incompatible_schema_is_rejected_with_the_reason() {
    let site = Site::start().await;
    site.request("POST /subjects/s/versions", &record("")).await;
    let wider = record(r#"{"name":"a","type":"int"}"#);
    let rejected = site.request("POST /subjects/s/versions", &wider).await;
    assert_eq!(error(&rejected), (409, 40901));
    assert!(rejected.1.contains("READER_FIELD_MISSING_DEFAULT_VALUE") && rejected.1.contains("'a'"), "{}", rejected.1);
    let check = "POST /compatibility/subjects/s/versions/latest";
    assert_eq!(site.request(check, &wider).await.1, r#"{"is_compatible":false}"#);
    assert!(site.request(&format!("{check}?verbose=true"), &wider).await.1.contains(r#""messages":["#));
    assert_eq!(site.request("PUT /config/s", r#"{"compatibility":"NONE"}"#).await.1, r#"{"compatibility":"NONE"}"#);
    assert_eq!(site.request_at(1, "GET /config/s", "").await.1, r#"{"compatibilityLevel":"NONE"}"#);
    assert_eq!(site.request("GET /config", "").await.1, r#"{"compatibilityLevel":"BACKWARD"}"#);
    assert_eq!(site.request_at(1, "POST /subjects/s/versions", &wider).await.0, 200);
}

#[tokio::test]
async fn wrong_requests_have_the_codes_that_clients_know() {
    let site = Site::start().await;
    site.request("POST /subjects/s/versions", &schema("\"string\"")).await;
    for (request, body, expected) in [
        ("POST /subjects/s/versions", schema("{"), (422, 42201)),
        ("POST /subjects/s/versions", "{}".to_owned(), (422, 42201)),
        ("POST /subjects/s/versions", "{".to_owned(), (400, 400)),
        ("GET /subjects/s/versions/9", String::new(), (404, 40402)),
        ("GET /subjects/s/versions/x", String::new(), (422, 42202)),
        ("GET /schemas/ids/9", String::new(), (404, 40403)),
        ("GET /schemas/ids/x", String::new(), (404, 404)),
        ("POST /subjects/s", schema("\"int\""), (404, 40403)),
        ("POST /subjects/t", schema("\"int\""), (404, 40401)),
        ("PUT /config", r#"{"compatibility":"X"}"#.to_owned(), (422, 42203)),
        ("GET /config/s", String::new(), (404, 40408)),
        ("GET /mode/s", String::new(), (404, 40409)),
        ("DELETE /subjects/s?permanent=true", String::new(), (404, 40405)),
        ("GET /subjects/s/nothing", String::new(), (404, 404)),
        ("PATCH /subjects/s", String::new(), (404, 404)),
    ] {
        assert_eq!(error(&site.request(request, &body).await), expected, "{request} {body}");
    }
    let from_elsewhere =
        site.request("POST /subjects/s/versions\norigin: http://evil.example", &schema("\"int\"")).await;
    assert_eq!(error(&from_elsewhere), (403, 403));
}

#[tokio::test]
async fn subjects_are_hidden_first_and_then_removed() {
    let site = Site::start().await;
    for schema_of in ["\"int\"", "\"long\""] {
        assert_eq!(site.request("POST /subjects/s/versions", &schema(schema_of)).await.0, 200);
    }
    assert_eq!(site.request("DELETE /subjects/s", "").await.1, "[1,2]");
    assert_eq!(site.request_at(1, "GET /subjects", "").await.1, "[]");
    assert_eq!(site.request_at(1, "GET /subjects?deleted=true", "").await.1, r#"["s"]"#);
    assert_eq!(site.request_at(1, "GET /schemas/ids/2", "").await.0, 200);
    assert_eq!(site.request_at(1, "DELETE /subjects/s?permanent=true", "").await.1, "[1,2]");
    assert_eq!(site.request("GET /schemas/ids/2", "").await.0, 404);
    let (_, answer) = site.request("POST /subjects/s/versions", &schema("\"bytes\"")).await;
    assert!(answer.starts_with(r#"{"id":3,"version":1,"#), "{answer}");
}

#[tokio::test]
async fn contexts_have_their_own_ids_and_may_be_in_the_url() {
    let site = Site::start().await;
    site.request("POST /subjects/s/versions", &schema("\"int\"")).await;
    let (_, answer) = site.request("POST /contexts/.eu/subjects/s/versions", &schema("\"long\"")).await;
    assert!(answer.starts_with(r#"{"id":1,"#), "{answer}");
    assert_eq!(site.request("GET /subjects", "").await.1, r#"[":.eu:s","s"]"#);
    assert_eq!(site.request("GET /contexts/.eu/subjects", "").await.1, r#"[":.eu:s"]"#);
    assert_eq!(site.request("GET /subjects?subjectPrefix=:.eu:", "").await.1, r#"[":.eu:s"]"#);
    assert_eq!(site.request("GET /subjects?subjectPrefix=", "").await.1, r#"["s"]"#);
    assert_eq!(site.request("GET /schemas/ids/1/schema?subject=:.eu:s", "").await.1, "\"long\"");
    assert_eq!(site.request("GET /contexts/.eu/schemas/ids/1/schema", "").await.1, "\"long\"");
    assert_eq!(site.request("GET /contexts", "").await.1, r#"[".",".eu"]"#);
}

#[tokio::test]
async fn contexts_are_filtered_searched_and_deleted() {
    let site = Site::start().await;
    site.request("POST /contexts/eu/subjects/s/versions", &schema("\"int\"")).await;
    assert_eq!(site.request("GET /contexts?contextPrefix=.e", "").await.1, r#"[".eu"]"#);
    assert_eq!(site.request("GET /subjects/s/versions/latest/schema", "").await.1, "\"int\"");
    assert!(site.request("POST /subjects/s", &schema("\"int\"")).await.1.starts_with(r#"{"subject":":.eu:s","#));
    site.request("DELETE /subjects/:.eu:s", "").await;
    assert_eq!(site.request("GET /subjects/:.eu:s/versions?deletedAsNegative=true", "").await.1, "[-1]");
    assert_eq!(error(&site.request("DELETE /contexts/:.eu:", "").await), (422, 42211));
    site.request("DELETE /subjects/:.eu:s?permanent=true", "").await;
    assert_eq!(site.request("DELETE /contexts/.eu", "").await, (204, String::new()));
    assert_eq!(site.request_at(1, "GET /contexts", "").await.1, r#"["."]"#);
}

#[tokio::test]
async fn metadata_is_inherited_and_can_be_searched() {
    let site = Site::start().await;
    let metadata = |major: &str| json!({ "properties": { "major": major, "team": "a" } });
    let register = "POST /subjects/s/versions";
    site.request(register, &json!({ "schema": "\"int\"", "metadata": metadata("1") }).to_string()).await;
    let second: Value = serde_json::from_str(&site.request(register, &schema("\"long\"")).await.1).unwrap();
    assert_eq!((&second["metadata"], &second["schema"]), (&metadata("1"), &json!("\"long\"")));
    let (_, third) = site.request(register, &json!({ "metadata": metadata("2") }).to_string()).await;
    assert!(third.starts_with(r#"{"id":3,"version":3,"#), "{third}");
    let (_, found) = site.request("GET /subjects/s/metadata?key=team&value=a&key=major&value=1", "").await;
    assert!(found.starts_with(r#"{"subject":"s","version":2,"#), "{found}");
    assert_eq!(error(&site.request("GET /subjects/s/metadata?key=major&value=3", "").await), (404, 40403));
}

#[tokio::test]
async fn options_take_effect_or_are_rejected() {
    let site = Site::start().await;
    site.request("POST /subjects/s/versions", &schema("\"int\"")).await;
    assert_eq!(site.request("POST /subjects/s/versions?force=true", &schema("\"string\"")).await.0, 200);
    let tagged = json!({ "schema": "\"bytes\"", "propagateSchemaTags": true }).to_string();
    assert_eq!(error(&site.request("POST /subjects/s/versions", &tagged).await), (422, 422));
    assert_eq!(error(&site.request("GET /schemas?ruleType=ENCRYPT", "").await), (422, 422));
    for (request, body) in [("PUT /mode/:.eu:s", r#"{"mode":null}"#), ("DELETE /mode/:.eu?recursive=true", "")] {
        assert_eq!(site.request("PUT /mode/:.eu:s", r#"{"mode":"READONLY"}"#).await.0, 200);
        assert_eq!(site.request(request, body).await.0, 200, "{request}");
        assert_eq!(error(&site.request("GET /mode/:.eu:s", "").await), (404, 40409), "{request}");
    }
}

#[tokio::test]
async fn a_topic_may_reject_records_without_a_known_schema() {
    let site = Site::start().await;
    site.request("POST /topics\ncontent-type: application/x-www-form-urlencoded", "name=t&partitions=1").await;
    let form = "name=confluent.value.schema.validation&value=true";
    let changed = site.request("POST /topics/t/settings\ncontent-type: application/x-www-form-urlencoded", form).await;
    assert!(changed.0 < 400, "{changed:?}");
    let value = |id: u8| String::from_utf8(vec![0, 0, 0, 0, id, 2, b'x']).unwrap();
    for (value, fault) in
        [(value(1), "the value has the schema id 1, which"), ("x".to_owned(), "does not begin with a schema id")]
    {
        let (status, reason) = site.request("POST /topics/t/records", &value).await;
        assert!(status == 400 && reason.contains(fault), "{status} {reason}");
    }
    site.request("POST /subjects/t-value/versions", &schema("\"string\"")).await;
    assert_eq!(
        site.request("POST /topics/t/records", &value(1)).await,
        (200, r#"{"partition":0,"offset":0}"#.to_owned())
    );
    assert_eq!(site.request("POST /topics/t/records", &value(2)).await.0, 400);
    let (_, shown) = site.request("GET /topics/t/0/0\naccept: application/json", "").await;
    assert!(shown.contains(r#""value":"\"x\"""#), "{shown}");
    assert_eq!(site.request("DELETE /subjects/t-value", "").await.0, 200);
    assert_eq!(site.request("POST /topics/t/records", &value(1)).await.0, 200, "consumers can still fetch the schema");
    assert_eq!(site.request("DELETE /subjects/t-value?permanent=true", "").await.0, 200);
    assert_eq!(site.request("POST /topics/t/records", &value(1)).await.0, 400);
}

#[tokio::test]
async fn a_misspelled_setting_is_rejected_and_a_trailing_slash_is_not() {
    let site = Site::start().await;
    assert_eq!(error(&site.request("PUT /config", r#"{"compatability":"FULL"}"#).await), (422, 422));
    assert_eq!(site.request("PUT /config/", r#"{"compatibility":"FULL","newOption":1}"#).await.0, 200);
    assert!(site.request("GET /config/", "").await.1.contains("FULL"));
}

#[tokio::test]
async fn the_topic_of_schemas_is_compacted_whoever_creates_it() {
    let site = Site::start().await;
    assert_eq!(site.client.topic_or_create("_schemas").await.unwrap().partitions.len(), 1);
    let policy = site.client.setting(&Resource::Topic("_schemas".to_owned()), "cleanup.policy").await.unwrap();
    assert_eq!(policy.unwrap().value.as_deref(), Some("compact"));
}

#[tokio::test]
async fn a_topic_that_would_lose_schemas_is_reported() {
    let site = Site::start().await;
    let settings = vec![("retention.ms".to_owned(), "86400000".to_owned())];
    let topic = NewTopic { name: "_schemas".to_owned(), partitions: Some(2), replication_factor: None, settings };
    site.client.create_topic(&topic).await.unwrap();
    let (status, reason) = site.request("POST /subjects/a/versions", &schema("\"int\"")).await;
    assert!(status == 500 && reason.contains("cleanup.policy=compact"), "{status} {reason}");
    assert_eq!(site.request("GET /subjects", "").await.0, 200);
    site.request("POST /topics/_schemas/records?partition=1&key=k", "v").await;
    let (status, reason) = site.request("GET /subjects", "").await;
    assert!(status == 400 && reason.contains("one partition"), "{status} {reason}");
}

#[tokio::test]
async fn a_record_is_decoded_with_the_schema_of_its_context() {
    let site = Site::start().await;
    for (subject, field) in [("other-value", "wrong"), (":.eu:t-value", "right")] {
        let body = record(&format!(r#"{{"name":"{field}","type":"int"}}"#));
        let (_, answer) = site.request(&format!("POST /subjects/{subject}/versions"), &body).await;
        assert!(answer.starts_with(r#"{"id":1,"#), "{answer}");
    }
    site.request("POST /topics/t/records", "\0\0\0\0\x01\x02").await;
    let (_, shown) = site.request("GET /topics/t/0/0\naccept: application/json", "").await;
    assert!(shown.contains("right"), "{shown}");
}
