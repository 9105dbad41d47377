//! The workers of queues, whatever their protocol. No single request lists them: Kafka's workers are members of consumer
//! or share groups, AMQP's and the command line's are consumers, and any other is known only while it holds a message.

use client::{Client, ClientError, GroupMember, ShareLock};
use serde::Serialize;
use serde_json::Value;
use tokio::task::JoinSet;

use super::{Queue, QueueStatus};
use crate::Listing;

/// The maximum number of consumer groups that are searched for workers. Each takes a request.
const MAX_GROUPS: usize = 500;

/// The client id in the locks of all AMQP consumers.
const AMQP_CLIENT_ID: &str = "AMQP";

/// The beginning of the member id in the locks of Kafka consumers.
const LANE_PREFIX: &str = "lane-";

/// A worker of a queue. The names of the fields are keys in the console's JSON.
#[derive(Serialize)]
pub struct Worker {
    /// `Kafka`, `AMQP`, or `Tidelog` for `tidelog queue work`. `None` for a worker that is known only by its locks.
    pub protocol: Option<&'static str>,
    /// The `client.id`, or the name of the AMQP connection.
    pub client: String,
    /// The address of the client.
    pub host: String,
    /// The member id, or the consumer tag.
    pub member: String,
}

/// The clients that may be workers of some queues.
#[derive(Default)]
pub struct ConnectedWorkers {
    members: Vec<GroupMember>,
    consumers: Vec<Value>,
    /// The reason why some clients are missing.
    pub error: Option<ClientError>,
}

impl ConnectedWorkers {
    /// Looks up the AMQP consumers and, if a queue with such a status can have any, the Kafka consumers.
    pub async fn fetch<'a>(client: &Client, statuses: impl IntoIterator<Item = &'a QueueStatus>) -> Self {
        let has_lanes = statuses.into_iter().any(|status| status.max_workers.is_some());
        let members = async { if has_lanes { group_members(client).await } else { Ok(Vec::new()) } };
        let (members, consumers) = tokio::join!(members, Listing::CONSUMERS.fetch(client));
        let mut found = ConnectedWorkers::default();
        match members {
            Ok(members) => found.members = members,
            Err(err) => found.error = Some(err),
        }
        match consumers {
            Ok(consumers) => found.consumers = consumers,
            Err(err) => found.error = Some(err),
        }
        found
    }

    /// Returns the workers of a queue.
    pub fn of(&self, queue: &Queue, status: &QueueStatus) -> Vec<Worker> {
        let mut workers: Vec<Worker> = status.members.iter().map(Worker::of_member).collect();
        let has_lanes = status.max_workers.is_some();
        if has_lanes {
            let has_lane = |it: &&GroupMember| it.partitions.iter().any(|(topic, _)| topic == queue.name());
            workers.extend(self.members.iter().filter(has_lane).map(Worker::of_member));
        }
        // AMQP clients can't consume a plain share group, so a consumer with its name belongs to another queue.
        if has_lanes || queue.vhost().is_some() {
            workers.extend(self.consumers_of(queue).map(Worker::of_consumer));
        }
        for lock in status.partitions.iter().flat_map(|partition| &partition.locks) {
            if !workers.iter().any(|worker| worker.may_hold(lock)) {
                workers.push(Worker::of_lock(lock));
            }
        }
        workers
    }

    /// Returns the number of a queue's workers. An AMQP queue reports it even to users who may not list consumers.
    pub fn count(&self, queue: &Queue, status: &QueueStatus) -> Option<u64> {
        match queue {
            Queue::Share(_) => u64::try_from(self.of(queue, status).len()).ok(),
            Queue::Amqp(queue) => queue.details["consumers"].as_u64(),
        }
    }

    /// Returns the AMQP consumers of a queue, as objects of the management API.
    pub fn consumers_of(&self, queue: &Queue) -> impl Iterator<Item = &Value> {
        let vhost = queue.vhost().unwrap_or("/");
        self.consumers.iter().filter(move |it| it["queue"]["name"] == queue.name() && it["queue"]["vhost"] == vhost)
    }
}

impl Worker {
    fn of_member(member: &GroupMember) -> Self {
        Worker {
            protocol: Some("Kafka"),
            client: member.client_id.clone(),
            host: member.host.trim_start_matches('/').to_owned(),
            member: member.id.clone(),
        }
    }

    fn of_consumer(consumer: &Value) -> Self {
        let text = |pointer: &str| consumer.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned();
        Worker {
            protocol: Some(if consumer["protocol"] == "Tidelog" { "Tidelog" } else { "AMQP" }),
            client: text("/channel_details/connection_name"),
            host: text("/channel_details/peer_host"),
            member: text("/consumer_tag"),
        }
    }

    fn of_lock(lock: &ShareLock) -> Self {
        Worker {
            protocol: None,
            client: lock.client_id.to_string(),
            host: lock.host.to_string(),
            member: lock.member.to_string(),
        }
    }

    /// Returns true if a lock may be this worker's. Only the members of a share group have their own id in their locks.
    fn may_hold(&self, lock: &ShareLock) -> bool {
        if lock.member.starts_with(LANE_PREFIX) {
            return self.client == lock.client_id.as_str() && self.host == lock.host.as_str();
        }
        let is_amqp = self.protocol == Some("AMQP") && lock.client_id.as_str() == AMQP_CLIENT_ID;
        is_amqp || self.member == lock.member.as_str()
    }
}

/// Returns the members of all consumer groups. A new worker has committed no offset yet, so offsets can't tell which
/// groups matter.
async fn group_members(client: &Client) -> Result<Vec<GroupMember>, ClientError> {
    let groups = client.groups().await?.into_iter();
    let active = groups.filter(|group| group.state != "Empty" && !group.kind.eq_ignore_ascii_case("share"));
    let mut requests = JoinSet::new();
    for group in active.take(MAX_GROUPS) {
        let client = client.clone();
        requests.spawn(async move { client.group(&group.id).await });
    }
    // A group may have been deleted meanwhile, or may read topics that this user can't see.
    let mut members: Vec<_> = requests.join_all().await.into_iter().flatten().flat_map(|group| group.members).collect();
    members.sort_by(|one, other| one.id.cmp(&other.id));
    Ok(members)
}
