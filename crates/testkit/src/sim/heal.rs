//! Checks after the faults: everything must work again, and all acknowledged records must exist.
//!
//! A function `expect_...` waits until something is as it should be, and reports a finding after its timeout.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use disk::Disk;
use record::{BatchBuilder, Compression};
use tokio::task::JoinSet;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use wire::ApiKey;
use wire::messages::ProduceRequest;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};

use super::client::{Admin, Contacts, Context, Fetcher, NoResponse, REQUEST_TIMEOUT, committed};
use super::promises::Rule;
use super::topics::{SimPartition, Topic};

/// The timeout for each check. A leader is promised within 2 s. Slow disks, the clients' pauses and a group's rebalance
/// take additional time.
pub(crate) const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);

/// The timeout for new leaders after the loss of a broker. They are promised within 2 s. Slow disks and the clients'
/// pauses take additional time.
pub(crate) const FAILOVER_TIMEOUT: Duration = Duration::from_secs(6);

/// Returns true if every partition with three replicas soon accepts a record. No request goes to the broker `without`.
/// Partitions with fewer replicas are omitted: the loss of one broker can stop them.
pub(crate) async fn is_led(context: &Context, without: Option<i32>) -> bool {
    is_led_within(context, without, FAILOVER_TIMEOUT).await
}

/// Does the same as [`is_led`], with another timeout.
pub(crate) async fn is_led_within(context: &Context, without: Option<i32>, time_limit: Duration) -> bool {
    are_written_within(context, |place| place.topic.replicas >= 3, without, time_limit).await
}

/// Returns true if each chosen partition accepts a record in time. No request goes to the broker `without`.
pub(crate) async fn are_written_within(
    context: &Context,
    is_chosen: impl Fn(&SimPartition) -> bool,
    without: Option<i32>,
    time_limit: Duration,
) -> bool {
    let mut writes = JoinSet::new();
    for place in context.topics.all().iter().flat_map(|topic| topic.places()).filter(is_chosen) {
        let context = context.clone();
        writes.spawn(async move {
            timeout(time_limit, write(&context, &place, without)).await.is_ok() || is_gone(&context, &place.topic)
        });
    }
    let mut all = true;
    while let Some(written) = writes.join_next().await {
        all &= written.unwrap_or(false);
    }
    all
}

/// Returns true if the cluster can lose any one broker now: all replicas and all of the controller's voters are in
/// sync. Asks once, and does not wait.
pub(crate) async fn is_whole(context: &Context) -> bool {
    // A broker that is being restored may still be listed as in sync.
    if context.fleet.nodes().iter().any(|node| node.was_started() && !node.is_up()) {
        return false;
    }
    let mut contacts = Contacts::new(context, "inspector");
    for topic in context.topics.all().iter().filter(|topic| topic.replicas >= 3) {
        if !contacts.is_in_sync(topic).await.unwrap_or(false) {
            return false;
        }
    }
    let min_voters = context.fleet.founders().len().min(3);
    contacts.controllers_keep_up(min_voters).await.unwrap_or(false)
}

/// Waits until all brokers run, and returns true. Reports those that do not.
pub(crate) async fn expect_all_up(context: &Context) -> bool {
    let up = async {
        while !context.fleet.all_up() {
            sleep(Duration::from_millis(50)).await;
        }
    };
    if timeout(RECOVERY_TIMEOUT, up).await.is_ok() {
        return true;
    }
    let nodes = context.fleet.nodes().iter();
    let down: Vec<i32> = nodes.filter(|node| !node.is_up()).map(|node| node.id()).collect();
    context
        .world
        .report(Rule::Unavailable, format!("brokers {down:?} do not run {RECOVERY_TIMEOUT:?} after the last fault"));
    false
}

/// Waits until every partition accepts a record. Reports a partition that does not, unless its topic was deleted
/// meanwhile or a broker is down. `after` names the last fault.
pub(crate) async fn expect_writable(context: &Context, after: &str) {
    for topic in context.topics.all() {
        for place in topic.places() {
            let written = timeout(RECOVERY_TIMEOUT, write(context, &place, None)).await;
            if written.is_err() && context.fleet.all_up() && !is_gone(context, &topic) {
                context.world.report(
                    Rule::NotHealed,
                    format!("{} takes no record {RECOVERY_TIMEOUT:?} after {after}", place.at),
                );
            }
        }
    }
}

/// Returns true if a topic was deleted, or is about to be.
fn is_gone(context: &Context, topic: &Topic) -> bool {
    context.topics.get(&topic.name).is_none_or(|now| now.id != topic.id)
}

/// Writes one record, and retries until it is acknowledged. Each attempt writes another value, so earlier ones may be
/// in the log too. No request goes to the broker `without`.
async fn write(context: &Context, place: &SimPartition, without: Option<i32>) {
    let world = &context.world;
    let process = format!("probe-{}", world.next_number());
    let mut contacts = Contacts::new(context, &process).without(without);
    loop {
        if let Some(leader) = contacts.leader(place).await {
            let value = world.next_number();
            world.history.send(&process, &place.at, value);
            if let Some(offset) = write_once(context, &process, &mut contacts, &leader.address, place, value).await {
                return world.history.acknowledged(value, offset);
            }
            contacts.forget_leader(place);
        }
        sleep(Duration::from_millis(100)).await;
    }
}

async fn write_once(
    context: &Context,
    process: &str,
    contacts: &mut Contacts,
    address: &str,
    place: &SimPartition,
    value: u64,
) -> Option<i64> {
    const NO_TIMESTAMP: i64 = -1;
    let builder = BatchBuilder::new().compression(Compression::None);
    let batch = builder.record(NO_TIMESTAMP, None, Some(&value.to_be_bytes())).build();
    let data = PartitionProduceData::default().with_index(place.index).with_records(batch.ok());
    let topic = TopicProduceData::default().with_topic_id(place.topic.id.0).with_partition_data(vec![data]);
    let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(10_000).with_topic_data(vec![topic]);
    // Version 13 is the first with topic ids.
    let (_, response) = contacts.call(address, (13, i16::MAX), |_| request, REQUEST_TIMEOUT).await.ok()?;
    let answer = response.responses.first().and_then(|topic| topic.partition_responses.first())?;
    context.check_error(process, ApiKey::Produce, answer.error_code, &[]).is_ok().then_some(answer.base_offset)
}

/// Waits until every broker reports that no partition is moving.
pub(crate) async fn expect_no_moves(context: &Context) {
    let mut admin = Admin::new(context, "onlooker");
    let none_moves = async {
        for address in context.fleet.addresses() {
            while !matches!(admin.count_moving_partitions(address).await, Ok(0)) {
                sleep(Duration::from_millis(500)).await;
            }
        }
    };
    if timeout(RECOVERY_TIMEOUT, none_moves).await.is_err() {
        context
            .world
            .report(Rule::NotHealed, format!("partitions still move {RECOVERY_TIMEOUT:?} after the last fault"));
    }
}

/// Waits until no broker has files of a shard that does not exist, or of which it is no member any more.
pub(crate) async fn expect_left_shards_removed(context: &Context) {
    let mut admin = Admin::new(context, "onlooker");
    for node in context.fleet.nodes() {
        let (mut left, end) = (BTreeSet::new(), Instant::now() + RECOVERY_TIMEOUT);
        while Instant::now() < end {
            if let Ok(shards) = admin.shards_of(node.id()).await {
                let groups = node.disk().list(Path::new("data/groups")).unwrap_or_default();
                // Group 0 is the controller.
                left = groups.into_iter().map(|group| group.name).filter(|name| name != "0").collect();
                left.retain(|group| !shards.contains(group));
                if left.is_empty() {
                    break;
                }
            }
            sleep(Duration::from_millis(500)).await;
        }
        if !left.is_empty() {
            let what = format!("broker {} still has something of the shards {left:?}, which it left", node.id());
            context.world.report(Rule::NotHealed, what);
        }
    }
}

/// Waits until a group has committed all records. That may take long, but the group must make progress.
pub(crate) async fn expect_caught_up(context: &Context, group: &str, places: &[SimPartition]) {
    let (mut lag, mut end) = (String::new(), Instant::now() + RECOVERY_TIMEOUT);
    let mut fetcher = Fetcher::new(context, "onlooker");
    let mut contacts = Contacts::new(context, "onlooker");
    while Instant::now() < end {
        match lag_of(context, &mut fetcher, &mut contacts, group, places).await {
            None => return,
            Some(what) if what != lag => (lag, end) = (what, Instant::now() + RECOVERY_TIMEOUT),
            Some(_) => {}
        }
        sleep(Duration::from_millis(500)).await;
    }
    context.world.report(Rule::NotHealed, format!("{group} has not got on for {RECOVERY_TIMEOUT:?}: {lag}"));
}

/// Describes the first partition that the group has not read to the end. Returns `None` if there is none.
async fn lag_of(
    context: &Context,
    fetcher: &mut Fetcher,
    contacts: &mut Contacts,
    group: &str,
    places: &[SimPartition],
) -> Option<String> {
    let Some(committed) = committed_now(context, contacts, group, places).await else {
        return Some("its coordinator cannot be asked".to_owned());
    };
    for (place, committed) in places.iter().zip(committed) {
        let Some((_, end)) = fetcher.bounds(place).await else {
            return Some(format!("{} cannot be asked", place.at));
        };
        if committed.max(0) < end {
            return Some(format!("{} ends at {end}, it has committed {committed}", place.at));
        }
    }
    None
}

async fn committed_now(
    context: &Context,
    contacts: &mut Contacts,
    group: &str,
    places: &[SimPartition],
) -> Option<Vec<i64>> {
    let address = contacts.coordinator(group).await?;
    let offsets = match contacts.open(&address).await {
        Ok(connection) => committed(context, connection, group, places).await,
        Err(NoResponse) => Err(NoResponse),
    };
    offsets.unwrap_or_else(|NoResponse| {
        contacts.forget_broker(&address);
        None
    })
}

/// Reads all records of all topics, so that the history shows which ones exist. With `only_committed` no transaction
/// may be open, since it would hide the records after it.
pub(crate) async fn read_all_records(context: &Context, process: &str, only_committed: bool) {
    let places: Vec<SimPartition> = context.topics.all().into_iter().flat_map(|topic| topic.places()).collect();
    let mut fetcher = Fetcher::new(context, process).by_id().in_bulk();
    if only_committed {
        fetcher = fetcher.only_committed();
    }
    for place in &places {
        if read_to_end(&mut fetcher, place).await.is_err() {
            let what = format!("{process} made no progress in {} for {RECOVERY_TIMEOUT:?}", place.at);
            context.world.report(Rule::NotHealed, what);
        }
    }
}

/// Fails if the position does not advance in time. There is no limit for the whole read: some connections are slow.
async fn read_to_end(fetcher: &mut Fetcher, place: &SimPartition) -> Result<(), Elapsed> {
    let bounds = async {
        loop {
            match fetcher.bounds(place).await {
                Some(bounds) => break bounds,
                None => sleep(Duration::from_millis(100)).await,
            }
        }
    };
    let (start, end) = timeout(RECOVERY_TIMEOUT, bounds).await?;
    fetcher.assign([(place.clone(), start)]);
    let (mut reached, mut deadline) = (start, Instant::now() + RECOVERY_TIMEOUT);
    while reached < end {
        let polled = timeout_at(deadline, fetcher.poll(0)).await?;
        timeout_at(deadline, fetcher.skip_deleted_records(&polled)).await?; // beside a bad disk, other clients still delete
        if polled.records == 0 {
            timeout_at(deadline, sleep(Duration::from_millis(100))).await?;
        }
        if let Some((_, position)) = fetcher.positions().into_iter().find(|(_, position)| *position > reached) {
            (reached, deadline) = (position, Instant::now() + RECOVERY_TIMEOUT);
        }
    }
    Ok(())
}
