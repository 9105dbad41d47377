//! The records that clients write to each topic and read from it.

use std::ops::AddAssign;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use controller::ClusterImage;
use imbl::OrdMap;
use model::{Mutex, TopicId, TopicName};
use node::Striped;

/// The requests and records of clients for one topic, since this broker started. A request counts once for each
/// partition that it names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Bytes of record batches in produce requests, as clients sent them.
    pub bytes_in: u64,
    /// Records in produce requests.
    pub records_in: u64,
    /// Partitions in produce requests.
    pub produce_requests: u64,
    /// Partitions in produce requests whose batch was rejected.
    pub failed_produce_requests: u64,
    /// Bytes of record batches in fetch responses.
    pub bytes_out: u64,
    /// Partitions in fetch requests.
    pub fetch_requests: u64,
    /// Partitions in fetch requests that could not be read.
    pub failed_fetch_requests: u64,
}

impl AddAssign for Traffic {
    fn add_assign(&mut self, more: Traffic) {
        self.bytes_in += more.bytes_in;
        self.records_in += more.records_in;
        self.produce_requests += more.produce_requests;
        self.failed_produce_requests += more.failed_produce_requests;
        self.bytes_out += more.bytes_out;
        self.fetch_requests += more.fetch_requests;
        self.failed_fetch_requests += more.failed_fetch_requests;
    }
}

/// The same numbers as [`Traffic`], in one cache line.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Counters {
    bytes_in: AtomicU64,
    records_in: AtomicU64,
    produce_requests: AtomicU64,
    failed_produce_requests: AtomicU64,
    bytes_out: AtomicU64,
    fetch_requests: AtomicU64,
    failed_fetch_requests: AtomicU64,
}

impl Counters {
    fn add(&self, more: &Traffic) {
        // Most counters stay as they are: a request writes or reads, and seldom fails.
        let add = |counter: &AtomicU64, by: u64| {
            if by != 0 {
                counter.fetch_add(by, Ordering::Relaxed);
            }
        };
        add(&self.bytes_in, more.bytes_in);
        add(&self.records_in, more.records_in);
        add(&self.produce_requests, more.produce_requests);
        add(&self.failed_produce_requests, more.failed_produce_requests);
        add(&self.bytes_out, more.bytes_out);
        add(&self.fetch_requests, more.fetch_requests);
        add(&self.failed_fetch_requests, more.failed_fetch_requests);
    }

    fn get(&self) -> Traffic {
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Traffic {
            bytes_in: get(&self.bytes_in),
            records_in: get(&self.records_in),
            produce_requests: get(&self.produce_requests),
            failed_produce_requests: get(&self.failed_produce_requests),
            bytes_out: get(&self.bytes_out),
            fetch_requests: get(&self.fetch_requests),
            failed_fetch_requests: get(&self.failed_fetch_requests),
        }
    }
}

/// The counters of all topics that clients have used. Counting takes no lock.
#[derive(Default)]
pub struct TopicTraffic {
    table: ArcSwap<Table>,
    /// The traffic of deleted topics, so that the sum over all topics never falls.
    gone: Mutex<Traffic>,
}

/// The counters by the topics' names and ids, since clients use either.
#[derive(Clone, Default)]
struct Table {
    by_name: OrdMap<TopicName, Arc<Striped<Counters>>>,
    by_id: OrdMap<TopicId, Arc<Striped<Counters>>>,
}

impl Table {
    fn find(&self, name: &str, id: TopicId) -> Option<&Striped<Counters>> {
        let found = if name.is_empty() { self.by_id.get(&id) } else { self.by_name.get(name) };
        found.map(|counters| &**counters)
    }
}

impl TopicTraffic {
    /// Returns the number of topics that have counters.
    pub fn count(&self) -> usize {
        self.table.load().by_id.len()
    }

    /// Counts a request for the topic with this name, or with this id if the name is empty. `image` is called only for
    /// the first request of a topic. Requests for topics that do not exist do not count.
    pub fn add(&self, image: impl Fn() -> Arc<ClusterImage>, name: &str, id: TopicId, more: &Traffic) {
        if let Some(counters) = self.table.load().find(name, id) {
            return counters.own().add(more);
        }
        let image = image();
        let topic = if name.is_empty() { image.topic_by_id(id) } else { image.topic(name) };
        let Some(topic) = topic else { return };
        let new = Arc::<Striped<Counters>>::default();
        self.table.rcu(|table| {
            let mut table = Table::clone(table);
            if table.find(name, id).is_none() {
                table.by_name.insert(topic.name.clone(), new.clone());
                table.by_id.insert(topic.id, new.clone());
            }
            table
        });
        if let Some(counters) = self.table.load().find(name, id) {
            counters.own().add(more);
        }
    }

    /// Removes the topics that no longer exist.
    pub fn retain(&self, image: &ClusterImage) {
        let table = self.table.load_full();
        let gone = table.by_id.iter().filter(|(id, _)| image.topic_by_id(**id).is_none());
        let gone: Vec<(TopicId, Arc<Striped<Counters>>)> = gone.map(|(id, counters)| (*id, counters.clone())).collect();
        if gone.is_empty() {
            return;
        }
        let mut sum = self.gone.lock();
        gone.iter().for_each(|(_, counters)| *sum += traffic(counters));
        // A new topic may reuse the name of a deleted one, so match entries by their counters and not by name.
        let is_gone = |counters: &Arc<_>| gone.iter().any(|(_, gone)| Arc::ptr_eq(gone, counters));
        self.table.rcu(|table| {
            let Table { by_name, by_id } = Table::clone(table);
            Table {
                by_name: by_name.into_iter().filter(|(_, counters)| !is_gone(counters)).collect(),
                by_id: by_id.into_iter().filter(|(_, counters)| !is_gone(counters)).collect(),
            }
        });
    }

    /// Returns the traffic of each topic, sorted by name, and the total including deleted topics.
    pub fn get(&self) -> (Vec<(TopicName, Traffic)>, Traffic) {
        let mut sum = *self.gone.lock();
        let table = self.table.load();
        let topics: Vec<_> = table.by_name.iter().map(|(name, counters)| (name.clone(), traffic(counters))).collect();
        topics.iter().for_each(|(_, traffic)| sum += *traffic);
        (topics, sum)
    }
}

fn traffic(counters: &Striped<Counters>) -> Traffic {
    let mut sum = Traffic::default();
    counters.all().for_each(|some| sum += some.get());
    sum
}

#[cfg(test)]
mod tests {
    use controller::{
        Bootstrap, Command, CreateTopics, DeleteTopics, Draft, NewTopic, PartitionImage, Registration, apply,
        initial_levels,
    };
    use model::{BrokerId, RaftGroupId};
    use uuid::Uuid;

    use super::*;

    fn id(number: u128) -> TopicId {
        TopicId(Uuid::from_u128(number))
    }

    fn create(draft: &mut Draft, name: &str, number: u128) -> Arc<ClusterImage> {
        let (id, name) = (id(number), TopicName::parse(name).unwrap());
        let partitions = vec![PartitionImage::new(RaftGroupId(1))];
        let topics = vec![NewTopic { id, name, partitions, configs: Default::default() }];
        apply(draft, Command::CreateTopics(CreateTopics { planned_at: None, topics }), 1).unwrap();
        Arc::new(draft.image().clone())
    }

    #[test]
    fn a_topic_counts_by_its_name_and_id_and_its_traffic_stays_in_the_sum_when_it_is_deleted() {
        let mut draft = Draft::default();
        let broker = Registration::new(BrokerId(1), Uuid::from_u128(1));
        let (cluster_id, features, founders) = ("c".into(), initial_levels(), vec![]);
        apply(&mut draft, Command::Bootstrap(Bootstrap { cluster_id, broker, shards: 1, features, founders }), 1)
            .unwrap();
        let image = create(&mut draft, "orders", 7);

        let topics = TopicTraffic::default();
        let more = Traffic { bytes_in: 5, produce_requests: 1, ..Traffic::default() };
        let add = |image: &Arc<ClusterImage>, name, number| topics.add(|| image.clone(), name, id(number), &more);
        let known = || topics.get().0.iter().map(|(name, it)| (name.to_string(), it.bytes_in)).collect::<Vec<_>>();
        add(&image, "orders", 0);
        add(&image, "", 7);
        add(&image, "unknown", 0);
        add(&image, "", 8);
        topics.retain(&image);
        assert_eq!((known(), topics.get().1.produce_requests), (vec![("orders".to_owned(), 10)], 2));

        apply(&mut draft, Command::DeleteTopics(DeleteTopics { topics: vec![id(7)] }), 2).unwrap();
        let image = create(&mut draft, "orders", 9);
        topics.retain(&image);
        assert_eq!((known(), topics.get().1.bytes_in), (vec![], 10));
        add(&image, "", 9);
        assert_eq!((known(), topics.get().1.bytes_in), (vec![("orders".to_owned(), 5)], 15));
    }
}
