//! Money moves between accounts, each time in one transaction over two partitions, while brokers are killed in turn.
//! Then the sum is right, and nobody reads half a transfer.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use rdkafka::consumer::Consumer;
use rdkafka::error::KafkaError;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::types::RDKafkaErrorCode;
use rdkafka::{Message, Offset};
use support::librdkafka::{config, create_replicated_topic, reader};
use support::{LIMIT, TestBroker, alone, java_client, unique};
use testkit::process::Cluster;

use crate::cluster::{BROKERS, broker_output, launches, restart};

/// The accounts. Each is a partition.
const ACCOUNTS: usize = 6;

/// The transfers that must be committed between two faults.
const STEP: usize = 20;

/// The outcome of a transfer, as its producer was told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Committed,
    Aborted,
    /// The producer has lost its state before it was told.
    Unknown,
}

/// A producer with the outcomes of its transfers.
struct Bank {
    goes_on: Arc<AtomicBool>,
    committed: Arc<AtomicUsize>,
    transfers: JoinHandle<BTreeMap<String, Outcome>>,
}

impl Bank {
    fn open(address: &str, topic: &str, name: &'static str) -> Bank {
        let (goes_on, committed) = (Arc::new(AtomicBool::new(true)), Arc::new(AtomicUsize::new(0)));
        let (address, topic) = (address.to_owned(), topic.to_owned());
        let (running, counted) = (goes_on.clone(), committed.clone());
        let transfers = std::thread::spawn(move || {
            let mut producer = begin(&address, &topic, name);
            let mut outcomes = BTreeMap::new();
            for number in 0.. {
                if !running.load(Ordering::Relaxed) {
                    break;
                }
                let transfer = format!("{name}{number}");
                let outcome = transfer_money(&producer, &topic, &transfer, number);
                counted.fetch_add(usize::from(outcome == Outcome::Committed), Ordering::Relaxed);
                if outcome == Outcome::Unknown {
                    producer = begin(&address, &topic, name);
                }
                outcomes.insert(transfer, outcome);
            }
            outcomes
        });
        Bank { goes_on, committed, transfers }
    }

    fn close(self) -> BTreeMap<String, Outcome> {
        self.goes_on.store(false, Ordering::Relaxed);
        self.transfers.join().unwrap()
    }
}

fn begin(address: &str, topic: &str, name: &str) -> BaseProducer {
    let mut config = config(address);
    config.set("transactional.id", format!("{topic}-{name}")).set("linger.ms", "0").set("socket.timeout.ms", "5000");
    let producer: BaseProducer = config.create().unwrap();
    until_done(|| producer.init_transactions(Duration::from_secs(5))).unwrap();
    producer
}

/// Repeats a step while its error says that this helps.
fn until_done(mut step: impl FnMut() -> Result<(), KafkaError>) -> Result<(), KafkaError> {
    let deadline = Instant::now() + LIMIT;
    loop {
        match step() {
            Err(KafkaError::Transaction(reason)) if reason.is_retriable() && Instant::now() < deadline => {}
            done => return done,
        }
    }
}

/// Takes money from one account and puts it into another.
fn transfer_money(producer: &BaseProducer, topic: &str, transfer: &str, number: usize) -> Outcome {
    let amount = i64::try_from(number % 100).unwrap() + 1;
    let (from, to) = (number % ACCOUNTS, (number * 5 + 1) % ACCOUNTS);
    producer.begin_transaction().unwrap();
    for (account, amount) in [(from, -amount), (to, amount)] {
        let payload = amount.to_string();
        let account = i32::try_from(account).unwrap();
        let mut record = BaseRecord::to(topic).partition(account).key(transfer).payload(&payload);
        while let Err((error, rejected)) = producer.send(record) {
            if error != KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull) {
                return abort(producer); // the transaction has failed already
            }
            producer.poll(Duration::from_millis(10));
            record = rejected;
        }
    }
    if number % 10 == 9 {
        producer.flush(LIMIT).unwrap();
        return abort(producer);
    }
    match until_done(|| producer.commit_transaction(Duration::from_secs(5))) {
        Ok(()) => Outcome::Committed,
        Err(KafkaError::Transaction(reason)) if reason.txn_requires_abort() => abort(producer),
        Err(_) => Outcome::Unknown,
    }
}

fn abort(producer: &BaseProducer) -> Outcome {
    match until_done(|| producer.abort_transaction(Duration::from_secs(5))) {
        Ok(()) => Outcome::Aborted,
        Err(_) => Outcome::Unknown,
    }
}

/// Returns the amounts of each transfer, as a consumer reads them that sees only committed transactions.
fn read(address: &str, topic: &str) -> BTreeMap<String, Vec<i64>> {
    let mut transfers: BTreeMap<String, Vec<i64>> = BTreeMap::new();
    for account in 0..i32::try_from(ACCOUNTS).unwrap() {
        let settings = [("isolation.level", "read_committed"), ("enable.partition.eof", "true")];
        let consumer = reader(address, topic, account, Offset::Beginning, &settings);
        // The last transaction's marker may still be on its way, and then comes after this end.
        let uncommitted = reader(address, topic, account, Offset::End, &[("isolation.level", "read_uncommitted")]);
        let deadline = Instant::now() + LIMIT;
        // The restarted broker takes its partitions back meanwhile, and librdkafka does not retry this request.
        let end = loop {
            match uncommitted.fetch_watermarks(topic, account, LIMIT) {
                Ok((_, end)) => break end,
                Err(err) => assert!(Instant::now() < deadline, "account {account} has no end: {err}"),
            }
            std::thread::sleep(Duration::from_millis(100));
        };
        loop {
            assert!(Instant::now() < deadline, "account {account} was not read to {end}: {:?}", consumer.position());
            match consumer.poll(Duration::from_millis(100)) {
                Some(Ok(message)) => {
                    let transfer = message.key_view::<str>().unwrap().unwrap().to_owned();
                    let amount = message.payload_view::<str>().unwrap().unwrap().parse().unwrap();
                    transfers.entry(transfer).or_default().push(amount);
                }
                // An open transaction ends the partition for this consumer, too. None may stay open.
                Some(Err(KafkaError::PartitionEOF(_))) => {
                    let position = consumer.position().unwrap();
                    if position.elements()[0].offset().to_raw() >= Some(end) {
                        break;
                    }
                }
                Some(Err(error)) => panic!("{error}"),
                None => {}
            }
        }
    }
    transfers
}

#[test]
fn no_transfer_is_lost_torn_or_made_twice_while_brokers_are_killed() {
    let _alone = alone();
    let mut cluster = Cluster::start_as(&launches()).unwrap();
    let topic = unique("transfers");
    create_replicated_topic(&cluster.addresses(), &topic, i32::try_from(ACCOUNTS).unwrap(), 3);
    let banks = ["a", "b"].map(|name| Bank::open(&cluster.addresses(), &topic, name));
    let wait_for_progress = |cluster: &Cluster, when: &str| {
        let before = banks.each_ref().map(|bank| bank.committed.load(Ordering::Relaxed));
        let deadline = Instant::now() + LIMIT;
        while banks.iter().zip(before).any(|(bank, before)| bank.committed.load(Ordering::Relaxed) < before + STEP) {
            assert!(Instant::now() < deadline, "no transfers {when}\n{}", broker_output(cluster));
            std::thread::sleep(Duration::from_millis(20));
        }
    };
    for id in 1..=BROKERS {
        wait_for_progress(&cluster, &format!("before broker {id} was killed"));
        cluster.broker(id).kill().unwrap();
        wait_for_progress(&cluster, &format!("without broker {id}"));
        restart(&mut cluster, id).unwrap();
    }
    wait_for_progress(&cluster, "at the end");
    let outcomes: BTreeMap<String, Outcome> = banks.into_iter().flat_map(Bank::close).collect();

    let transfers = read(&cluster.addresses(), &topic);
    for (transfer, outcome) in &outcomes {
        let amounts = transfers.get(transfer).map_or(&[][..], |amounts| amounts);
        let is_whole = amounts.len() == 2 && amounts.iter().sum::<i64>() == 0;
        let is_right = match outcome {
            Outcome::Committed => is_whole,
            Outcome::Aborted => amounts.is_empty(),
            Outcome::Unknown => is_whole || amounts.is_empty(),
        };
        assert!(is_right, "transfer {transfer}, {outcome:?}: {amounts:?}\n{}", broker_output(&cluster));
    }
    assert!(transfers.keys().all(|transfer| outcomes.contains_key(transfer)));
    let count = |wanted| outcomes.values().filter(|outcome| **outcome == wanted).count();
    assert!(count(Outcome::Aborted) > 0 && count(Outcome::Committed) > 2 * STEP, "{outcomes:?}");
}

#[test]
fn kafka_streams_counts_each_word_once_while_it_is_killed_and_a_broker_too() {
    count_words("classic", &[]);
}

#[test]
fn kafka_streams_counts_each_word_once_while_it_is_killed_with_tasks_from_the_broker() {
    let short = ["group.streams.min.session.timeout.ms", "group.streams.session.timeout.ms"];
    count_words("streams", &short.map(|setting| (setting, "8000")));
}

/// Runs an application that counts words, and is killed again and again, while a broker is killed, too. `protocol` is
/// the application's `group.protocol`.
fn count_words(protocol: &str, settings: &[(&str, &str)]) {
    let _alone = alone();
    let launches = launches().into_iter().map(|launch| {
        let launch = launch.set("default.replication.factor", BROKERS);
        settings.iter().fold(launch, |launch, (name, value)| launch.set(name, value))
    });
    let mut cluster = Cluster::start_as(&launches.collect::<Vec<_>>()).unwrap();
    let addresses = TestBroker::Elsewhere(cluster.addresses());
    let mut counting = java_client("CountWords", &addresses).args(["800", protocol]).spawn();
    let counted = counting.wait_for_lines("counted", 1, LIMIT);
    counted.unwrap_or_else(|err| panic!("{err}\n{}", broker_output(&cluster)));
    cluster.broker(1).kill().unwrap();
    let counted = counting.wait_for_lines("counted", 2, LIMIT);
    counted.unwrap_or_else(|err| panic!("without a broker: {err}\n{}", broker_output(&cluster)));
    restart(&mut cluster, 1).unwrap();
    let done = counting.wait_for_lines("done", 1, LIMIT);
    done.unwrap_or_else(|err| panic!("{err}\n{}", broker_output(&cluster)));
}
