//! Scans of a topic in a broker of this process.

use std::sync::Arc;

use admin::{Decoder, Schemas};
use broker::{Env, Running};
use client::{Client, NewTopic, Options, Producer, ProducerOptions, Record, Topic};
use config::{BrokerConfig, Flags, Sources};
use tempfile::TempDir;

use super::*;
use crate::web::browse::query::RecordQuery;

/// The partitions and the records of the topic. Every tenth record has the text "tenth".
const PARTITIONS: i32 = 3;
const RECORDS: usize = 5_000;

async fn topic() -> (TempDir, Running, Client, Topic) {
    let directory = tempfile::tempdir().unwrap();
    let flags = Flags {
        data_dir: Some(directory.path().join("data").display().to_string()),
        listen: vec!["127.0.0.1:0".to_owned()],
        ..Flags::default()
    };
    let config = Arc::new(BrokerConfig::load(&Sources { flags, ..Sources::default() }).unwrap());
    let running = Running::start(config, Env::real()).await.unwrap();
    let address = running.broker.listeners()[0].address().parse().unwrap();
    let client = Client::new(vec![address], Options::default());
    let new = NewTopic { name: "orders".to_owned(), partitions: Some(PARTITIONS), ..NewTopic::default() };
    client.create_topic(&new).await.unwrap();
    let topic = client.topic("orders").await.unwrap();
    let options = ProducerOptions { batch_bytes: 2_000, ..ProducerOptions::default() };
    let mut producer = Producer::start(client.clone(), topic.clone(), options).await.unwrap();
    for number in 0..RECORDS {
        let value = format!("{number} {}", if number % 10 == 0 { "tenth" } else { "other" });
        let timestamp = Some(1_000 + i64::try_from(number).unwrap());
        producer.send(Record { timestamp, value: Some(value.as_bytes()), ..Record::default() }).await.unwrap();
    }
    producer.flush().await.unwrap();
    (directory, running, client, topic)
}

/// Asks for page after page, as a browser does, and returns all records.
async fn all(scan: &mut Scan<'_>) -> Vec<Row> {
    let mut left = RemainingRanges(scan.reader.bounds.clone());
    let mut rows = Vec::new();
    while left.count() > 0 {
        let found = scan.run(left.clone()).await.unwrap();
        assert!(found.left.count() < left.count(), "each page comes further");
        rows.extend(found.rows);
        left = RemainingRanges::parse(&found.left.to_string()).unwrap();
    }
    rows
}

#[tokio::test]
async fn every_record_is_found_once_however_little_time_a_page_has() {
    let (_directory, running, client, topic) = topic().await;
    let decoder = Decoder::new(client.clone(), Schemas::default());
    let mut reader = TopicReader::new(&client, decoder, &topic.name).await.unwrap();
    for (find, expected) in [("", RECORDS), ("TENTH", 0), ("tenth", RECORDS / 10), ("4990 tenth", 1)] {
        let filter = Filter::new(&RecordQuery { find: find.to_owned(), ..RecordQuery::default() }).unwrap();
        for (newest_first, time_ms) in [(true, 0), (true, 1_000), (false, 0), (false, 1_000)] {
            let time = Duration::from_millis(time_ms);
            let mut scan = Scan {
                reader: &mut reader,
                filter: &filter,
                newest_first,
                limit: 50,
                to_row: &|it| it.to_row(100),
                time,
            };
            let rows = all(&mut scan).await;
            let mut offsets: Vec<(i32, i64)> = rows.iter().map(|row| (row.partition, row.offset)).collect();
            offsets.sort_unstable();
            offsets.dedup();
            assert_eq!((offsets.len(), rows.len()), (expected, expected), "{find:?} {newest_first} {time_ms}");
            if find.is_empty() && time_ms > 0 {
                let in_order = |pair: &[Row]| (pair[0].timestamp > pair[1].timestamp) == newest_first;
                assert!(rows.windows(2).all(in_order), "records without a search come in the order of their times");
            }
        }
    }
    running.stop().await;
}

#[test]
fn remaining_ranges_survive_a_url() {
    let left = RemainingRanges(BTreeMap::from([(0, (5, 100)), (2, (7, 8)), (3, (9, 9))]));
    assert_eq!(left.to_string(), "0:5-100.2:7-8");
    assert_eq!(RemainingRanges::parse("0:5-100.2:7-8").map(|left| left.count()), Some(96));
    assert_eq!(RemainingRanges::parse(""), Some(RemainingRanges::default()));
    assert_eq!(RemainingRanges::parse("0:5"), None);
}
