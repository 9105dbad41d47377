//! Every kind of queue has the same list, page and actions.

use client::{Member, MemberOptions};
use model::{Clock, SystemClock};
use record::BatchBuilder;
use serde_json::Value;

use crate::support::{LIMIT, Site};

const HOUR_MS: i64 = 3_600_000;

/// The page and the topic of each queue that [`site_with_queues`] creates.
const QUEUES: [(&str, &str); 2] = [("/amqp/queues/~~2F~/mails", "mails"), ("/queues/work", "work-messages")];

/// Starts a broker with both kinds of queue. Each has three messages that are an hour old.
async fn site_with_queues() -> Site {
    let site = Site::start().await;
    site.change("/queues", &[("name", "work")]).await;
    let (status, body) = site.request("PUT /api/queues/%2F/mails", r#"{"durable":true}"#).await;
    assert_eq!(status, 204, "{body}");
    for (url, topic) in QUEUES {
        let topic = site.client.topic(topic).await.unwrap();
        for value in ["a", "b", "c"] {
            let batch = BatchBuilder::new().record(SystemClock.now_ms() - HOUR_MS, None, Some(value.as_bytes()));
            site.client.append(&topic, 0, batch.build().unwrap()).await.unwrap();
        }
        // The age is known once a new queue has stored its progress.
        page_where(&site, url, "3 messages and their age", |page| page["ready"] == 3 && page["oldest_ms"].is_i64())
            .await;
    }
    site
}

/// Returns a page as soon as one of its figures has this value.
async fn page_with(site: &Site, url: &str, key: &str, expected: i64) -> Value {
    page_where(site, url, &format!("{key} {expected}"), |page| page[key] == expected).await
}

async fn page_where(site: &Site, url: &str, what: &str, is_reached: impl Fn(&Value) -> bool) -> Value {
    let reached = async {
        loop {
            let page = site.json(url).await;
            if is_reached(&page) {
                return page;
            }
        }
    };
    tokio::time::timeout(LIMIT, reached).await.unwrap_or_else(|_| panic!("{url} does not show {what}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn one_list_has_the_same_figures_for_every_kind_of_queue() {
    let site = site_with_queues().await;
    let list = site.json("/queues").await;
    assert_eq!(list["count"], 2);
    for (row, (url, topic)) in list["queues"].as_array().unwrap().iter().zip(QUEUES) {
        assert_eq!((&row["url"], &row["topics"][0]), (&url.into(), &topic.into()));
        for figures in [row, &site.json(url).await] {
            let counts = ["ready", "in_work", "delayed", "connected_workers"].map(|key| figures[key].as_i64());
            assert_eq!(counts, [3, 0, 0, 0].map(Some), "{figures}");
            assert!(figures["oldest_ms"].as_i64() >= Some(HOUR_MS), "{figures}");
        }
    }
    for url in ["/queues", "/amqp", "/amqp/queues"] {
        let (_, page) = site.request(&format!("GET {url}\naccept: text/html"), "").await;
        assert!([">mails<", ">work<", ">Exchanges<"].iter().all(|text| page.contains(text)), "{url}: {page}");
        assert!(!page.contains(">AMQP<"), "{url}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_json_of_amqp_queues_keeps_the_keys_of_rabbitmq() {
    let site = site_with_queues().await;
    for url in ["/amqp", "/amqp/queues"] {
        let list = site.json(url).await;
        assert_eq!((&list["count"], &list["queues"][0]["messages_ready"]), (&1.into(), &3.into()), "{list}");
    }
    let page = site.json(QUEUES[0].0).await;
    assert_eq!(page["queue"]["name"], "mails");
    assert!(page["bindings"].is_array() && page["consumers"].is_array() && page["missing"].is_null(), "{page}");
    assert_eq!(site.json("/queues/work").await["queue"], "work");
    assert_eq!(site.submit("/queues/mails/delete", &[("name", "mails")]).await.0, 404, "it is no share group");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kind_of_queue_can_be_purged_replayed_peeked_at_and_deleted() {
    let site = site_with_queues().await;
    for (url, _) in QUEUES {
        let name = url.rsplit('/').next().unwrap();
        assert_eq!(site.submit(&format!("{url}/purge"), &[("name", "another")]).await.0, 400);
        site.change(&format!("{url}/purge"), &[("name", name)]).await;
        page_with(&site, url, "ready", 0).await;

        assert_eq!(site.submit(&format!("{url}/replay"), &[("from", "end")]).await.0, 400);
        site.change(&format!("{url}/replay"), &[("from", "1")]).await;
        let page = page_with(&site, url, "ready", 2).await;
        let peeked = site.json(page["peek"].as_str().unwrap()).await;
        let offsets: Vec<&Value> = peeked["records"].as_array().unwrap().iter().map(|it| &it["offset"]).collect();
        assert_eq!(offsets, [1, 2], "{url}");
        let page = site.json(url).await;
        assert_eq!((&page["ready"], &page["in_work"]), (&2.into(), &0.into()), "{page}");

        site.change(&format!("{url}/delete"), &[("name", name)]).await;
    }
    assert_eq!(site.json("/queues").await["count"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kafka_worker_is_listed_before_it_has_taken_a_message() {
    let site = site_with_queues().await;
    let mut worker = Member::new(site.client.clone(), "workers", vec!["work".to_owned()], MemberOptions::default());
    worker.join().await.unwrap();
    let page = page_with(&site, "/queues/work", "connected_workers", 1).await;
    assert_eq!(page["connected"][0]["protocol"], "Kafka");
    assert_eq!(site.json("/queues?find=work").await["queues"][0]["connected_workers"], 1);
    worker.leave().await.unwrap();
    page_with(&site, "/queues/work", "connected_workers", 0).await;
}
