//! AMQP clients under the faults of a run.
//!
//! Publishers send numbered messages to a fanout exchange with two queues. Several consumers share `work`. They
//! requeue some messages and reject others, which go to `dead`. One exclusive consumer reads `ordered`. One client
//! keeps binding `late` with new keys, and publishes with each key at another broker.
//!
//! | module | job |
//! |---|---|
//! | `clients` | the publishers and consumers |
//! | `ledger` | records what they see, and checks it |

mod clients;
mod ledger;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::client::{Admin, Context, NewTopic};
use super::handled::RecordReader;
use super::heal::RECOVERY_TIMEOUT;
use super::promises::Rule;
use super::scenario::Scenario;
use super::topics::SimPartition;
use clients::{Client, number_of};
use ledger::Ledger;

const WORK: &str = "work";
const ORDERED: &str = "ordered";
const DEAD: &str = "dead";
const LATE: &str = "late";

/// The AMQP clients of a run.
pub(crate) struct AmqpWorkload {
    context: Context,
    ledger: Arc<Mutex<Ledger>>,
    work: SimPartition,
}

impl AmqpWorkload {
    /// Declares the queues, and starts the clients.
    pub(crate) async fn start(
        context: &Context,
        admin: &mut Admin,
        scenario: &Scenario,
        (until_calm, until_over): (&mut JoinSet<()>, &mut JoinSet<()>),
    ) -> Self {
        // This queue takes over an existing topic, with small segments. The others create their topics.
        let (mut rng, ledger) = (context.world.rng(), Arc::<Mutex<Ledger>>::default());
        let configs = vec![("internal.segment.bytes".to_owned(), "50000".to_owned())];
        let replicas = scenario.replication().draw(&mut rng);
        let topic = admin.create(&NewTopic { name: WORK.to_owned(), partitions: 1, replicas, configs, nth: 0 }).await;
        let client = || Client::new(context, &ledger);
        client().declare_all(rng.one_in(2)).await;
        (0..2).for_each(|_| drop(until_calm.spawn(client().publish())));
        until_calm.spawn(client().use_new_bindings());
        for queue in [WORK, WORK, WORK, ORDERED, DEAD] {
            until_over.spawn(client().consume(queue));
        }
        AmqpWorkload { context: context.clone(), ledger, work: topic.place(0) }
    }

    /// Waits until all confirmed messages are processed, and checks the deliveries.
    pub(crate) async fn check(&self) {
        let world = &self.context.world;
        let (mut before, mut end) = (usize::MAX, Instant::now());
        loop {
            let missing = self.ledger.lock().missing();
            let Some(first) = missing.first() else { break };
            if std::mem::replace(&mut before, missing.len()) != missing.len() {
                end = Instant::now() + RECOVERY_TIMEOUT;
            } else if Instant::now() >= end {
                world.report(
                    Rule::NotHandled,
                    format!("{} confirmed messages are missing, such as {first:?}", missing.len()),
                );
                break;
            }
            sleep(Duration::from_millis(500)).await;
        }
        // A change of the leader may store a message twice, and two consumers may then hold the two copies.
        let (mut reader, mut copies) = (RecordReader::new(&self.context, self.work.clone()), BTreeMap::new());
        while !reader.is_at_end() {
            for number in reader.read(|record| record.value.map(number_of)).await {
                *copies.entry(number).or_insert(0) += 1;
            }
            sleep(Duration::from_millis(10)).await;
        }
        world.count_many("AMQP messages stored twice", copies.values().filter(|copies| **copies > 1).count() as u64);
        let findings = self.ledger.lock().findings(|number| copies.get(&number) == Some(&1));
        findings.into_iter().for_each(|(rule, what)| world.report(rule, what));
    }
}
