//! Administration while clients work: creating and deleting topics, deleting records, moving partitions, draining
//! brokers. Each task ends soon after the faults do.

use std::sync::Arc;

use record::Compression;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::client::{Admin, Context, NewTopic, Producer, Reader, Style};
use super::scenario::Replication;
use super::topics::Topic;
use super::world::Phase;

/// Looks up the leaders from time to time. Each lookup checks that leader epochs only grow.
pub(crate) async fn look_up_leaders(context: Context, topics: Vec<Arc<Topic>>) {
    let mut admin = Admin::new(&context, "onlooker");
    let mut rng = context.world.rng();
    while context.world.phase() == Phase::Faults {
        admin.look_up_leaders(rng.pick(&topics)).await;
        sleep(rng.millis(100..2_000)).await;
    }
}

/// Deletes records from time to time, up to any offset that exists.
pub(crate) async fn delete_records(context: Context, topics: Vec<Arc<Topic>>) {
    let mut admin = Admin::new(&context, "deleter");
    let mut rng = context.world.rng();
    while context.world.phase() == Phase::Faults {
        sleep(rng.millis(100..3_000)).await;
        let topic = rng.pick(&topics).clone();
        let place = topic.place(rng.index(topic.partitions as usize) as i32);
        let end = context.world.promises(|promises| promises.bounds.known_at_send(&place.at).end());
        let offset = rng.within(0..end as u64 + 1) as i64;
        admin.delete_records(&place, offset).await;
    }
}

/// Creates a topic, uses it, deletes it, and creates another topic with the same name. The last one stays.
pub(crate) async fn recreate_topic(context: Context, replication: Replication) {
    let mut admin = Admin::new(&context, "churner");
    let mut rng = context.world.rng();
    let mut nth = 0;
    while context.world.phase() == Phase::Faults {
        let partitions = 1 + rng.index(3) as i32;
        let replicas = replication.draw(&mut rng);
        let new_topic = NewTopic { name: "scratch".to_owned(), partitions, replicas, configs: Vec::new(), nth };
        let topic = admin.create(&new_topic).await;
        context.topics.add(topic.clone());
        let style = Style {
            idempotent: false,
            by_id: true,
            acks: -1,
            compression: Compression::None,
            padding: 1_000,
            records: 3,
            pause_ms: 50,
        };
        let producer = Producer::new(&context, &format!("scratch-producer-{nth}"), style, topic.places().collect());
        let reader = Reader::new(&context, &format!("scratch-reader-{nth}"), topic.places().collect()).by_id();
        let mut users = JoinSet::new();
        users.spawn(producer.run());
        users.spawn(reader.run());
        tokio::select! {
            biased;
            () = context.world.reached(Phase::Calm) => {}
            () = sleep(rng.millis(100..5_000)) => {}
        }
        if context.world.phase() > Phase::Faults {
            return; // the topic stays, and is checked at the end
        }
        context.topics.remove(&topic.name);
        admin.delete(&topic).await;
        sleep(rng.millis(0..500)).await; // meanwhile clients still use the deleted topic
        users.shutdown().await;
        nth += 1;
    }
}

/// Moves partitions to other brokers from time to time, and sometimes cancels a move.
pub(crate) async fn move_partitions(context: Context, topics: Vec<Arc<Topic>>) {
    let mut admin = Admin::new(&context, "mover");
    let mut rng = context.world.rng();
    while context.world.phase() == Phase::Faults {
        sleep(rng.millis(200..4_000)).await;
        let topic = rng.pick(&topics).clone();
        let place = topic.place(rng.index(topic.partitions as usize) as i32);
        let mut brokers: Vec<i32> = context.fleet.nodes().iter().map(|node| node.id()).collect();
        let replicas = (0..topic.replicas).map(|_| brokers.swap_remove(rng.index(brokers.len()))).collect();
        admin.reassign(&place, if rng.one_in(6) { None } else { Some(replicas) }).await;
    }
}

/// Drains one broker after another, and ends each drain. No broker is drained at the end.
pub(crate) async fn drain_brokers(context: Context) {
    let mut admin = Admin::new(&context, "drainer");
    let mut rng = context.world.rng();
    while context.world.phase() == Phase::Faults {
        sleep(rng.millis(200..4_000)).await;
        let broker = rng.pick(context.fleet.nodes()).id();
        admin.drain(broker, true).await;
        tokio::select! {
            biased;
            () = context.world.reached(Phase::Calm) => {}
            () = sleep(rng.millis(500..8_000)) => {}
        }
        admin.drain(broker, false).await;
    }
}
