//! The brokers that a client knows, and the leaders and coordinators that brokers have named.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::TopicId;
use tokio::time::sleep;
use wire::messages::describe_quorum_request::{PartitionData, TopicData};
use wire::messages::metadata_request::MetadataRequestTopic;
use wire::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use wire::messages::{
    DescribeQuorumRequest, FindCoordinatorRequest, MetadataRequest, MetadataResponse, Request, TopicName,
};
use wire::{ApiKey, StrBytes};

use super::Context;
use super::connection::{Connection, NoResponse};
use crate::sim::fleet;
use crate::sim::promises::Rule;
use crate::sim::rng::Rng;
use crate::sim::topics::{SimPartition, Topic};

/// The timeout for a lookup of leaders. After it the client asks another broker.
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(3);

/// The first version of Metadata that can ask for a topic without creating it.
const FIRST_THAT_CREATES_NOTHING: i16 = 4;

/// The first version of Metadata with topic ids.
const FIRST_WITH_IDS: i16 = 10;

/// The key types of FindCoordinator.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;

/// The first version of DescribeQuorum with the time at which a voter was last up to date.
const FIRST_WITH_TIMES: i16 = 1;

/// A voter counts as up to date if it had all entries within this time.
const KEEPS_UP_MS: i64 = 1_000;

/// The leader of a partition, as a broker named it.
#[derive(Debug, Clone)]
pub(crate) struct Leader {
    pub(crate) address: String,
    /// The leader epoch. -1 if the broker did not name it.
    pub(crate) epoch: i32,
}

/// The connections and the leaders that one client knows.
pub(crate) struct Contacts {
    context: Context,
    client: String,
    rng: Rng,
    open: BTreeMap<String, Connection>,
    /// A broker that gets no requests.
    avoids: Option<String>,
    leaders: BTreeMap<(TopicId, i32), Leader>,
}

impl Contacts {
    pub(crate) fn new(context: &Context, client: &str) -> Contacts {
        let rng = context.world.rng();
        let (context, client) = (context.clone(), client.to_owned());
        Contacts { context, client, rng, open: BTreeMap::new(), avoids: None, leaders: BTreeMap::new() }
    }

    /// Avoids all requests to this broker.
    pub(crate) fn without(mut self, broker: Option<i32>) -> Contacts {
        self.avoids = broker.map(fleet::address);
        self
    }

    /// Returns the open connection to a broker, or opens one.
    pub(crate) async fn open(&mut self, address: &str) -> Result<&mut Connection, NoResponse> {
        if !self.open.contains_key(address) {
            let connection = Connection::open(&self.context, address, &self.client)?;
            self.open.insert(address.to_owned(), connection);
        }
        self.open.get_mut(address).ok_or(NoResponse)
    }

    /// Returns the address of some broker to which there is a connection. Connects if necessary, and retries until a
    /// broker accepts.
    pub(crate) async fn any_broker(&mut self) -> String {
        loop {
            let known: Vec<&String> = self.open.keys().collect();
            if !known.is_empty() && !self.rng.one_in(8) {
                return (*self.rng.pick(&known)).clone();
            }
            let address = self.rng.pick(self.context.fleet.addresses()).clone();
            if self.avoids.as_ref() != Some(&address) && self.open(&address).await.is_ok() {
                return address;
            }
            sleep(self.rng.millis(20..400)).await;
        }
    }

    /// Sends a request to a broker, and waits for the response. Also returns the version, which is one from the first
    /// to the second of `versions`. If there is no response, the client forgets the broker.
    pub(crate) async fn call<M: Request>(
        &mut self,
        address: &str,
        versions: (i16, i16),
        request: impl FnOnce(i16) -> M,
        time_limit: Duration,
    ) -> Result<(i16, M::Response), NoResponse> {
        let connection = self.open(address).await?;
        let version = connection.choose_version(M::API, versions.0, versions.1);
        let response = connection.call_for(version, &request(version), time_limit).await;
        if response.is_err() {
            self.forget_broker(address);
        }
        Ok((version, response?))
    }

    /// Forgets a broker that does not answer, and the leaders on it.
    pub(crate) fn forget_broker(&mut self, address: &str) {
        self.open.remove(address);
        self.leaders.retain(|_, leader| leader.address != address);
    }

    /// Forgets the leader of a partition, because the named broker does not lead it.
    pub(crate) fn forget_leader(&mut self, place: &SimPartition) {
        self.leaders.remove(&(place.topic.id, place.index));
    }

    /// Returns the leader of a partition. If the client does not know it, asks one broker once.
    pub(crate) async fn leader(&mut self, place: &SimPartition) -> Option<Leader> {
        let key = (place.topic.id, place.index);
        if !self.leaders.contains_key(&key) {
            self.look_up(&place.topic).await.ok()?;
        }
        self.leaders.get(&key).cloned()
    }

    /// Asks one broker for the leaders of a topic's partitions, and remembers them. Also checks their epochs.
    pub(crate) async fn look_up(&mut self, topic: &Arc<Topic>) -> Result<(), NoResponse> {
        let world = self.context.world.clone();
        let address = self.any_broker().await;
        let incarnation = self.open(&address).await?.incarnation();
        let known_epochs: Vec<(SimPartition, i32)> = topic
            .places()
            .map(|place| {
                (place.clone(), world.promises(|promises| promises.epochs.known_at_send(&place.at, incarnation)))
            })
            .collect();
        let request = |_| metadata_request(&topic.name);
        let (version, response) =
            self.call(&address, (FIRST_THAT_CREATES_NOTHING, i16::MAX), request, LOOK_UP_TIMEOUT).await?;
        if response.controller_id.0 < 0 {
            // Without a controller, librdkafka's admin client would wait until a broker joins or leaves.
            world.report(Rule::UnexpectedAnswer, format!("{address} names nobody to administer the cluster"));
        }
        let Some(described) = response.topics.first() else { return Ok(()) };
        let is_another = version >= FIRST_WITH_IDS && described.topic_id != topic.id.0;
        if described.error_code != 0 || is_another {
            // The topic is gone. To a request with the topic's id, any broker says so. So the client may ask this one.
            let leader = Leader { address, epoch: -1 };
            self.leaders.extend(topic.places().map(|place| ((topic.id, place.index), leader.clone())));
            return Ok(());
        }
        // Without an id, this could be a later topic with the same name.
        if version >= FIRST_WITH_IDS {
            for (place, before) in &known_epochs {
                let Some(partition) = described.partitions.iter().find(|it| it.partition_index == place.index) else {
                    continue;
                };
                if partition.error_code == 0 {
                    let (leader, epoch) = (partition.leader_id.0, partition.leader_epoch);
                    world
                        .check(|promises| promises.epochs.check_leader(&place.at, incarnation, *before, leader, epoch));
                }
            }
        }
        self.remember_leaders(topic, described, &response);
        Ok(())
    }

    /// Returns true if all replicas of a topic are in sync. Asks one broker once.
    pub(crate) async fn is_in_sync(&mut self, topic: &Topic) -> Result<bool, NoResponse> {
        let (address, request) = (self.any_broker().await, |_| metadata_request(&topic.name));
        let (_, response) =
            self.call(&address, (FIRST_THAT_CREATES_NOTHING, i16::MAX), request, LOOK_UP_TIMEOUT).await?;
        let is_whole = |it: &MetadataResponsePartition| it.isr_nodes.len() == it.replica_nodes.len();
        Ok(response.topics.first().is_some_and(|it| it.error_code == 0 && it.partitions.iter().all(is_whole)))
    }

    /// Returns true if the controller has at least `min_voters` voters, and all of them are up to date. Asks one broker
    /// once.
    pub(crate) async fn controllers_keep_up(&mut self, min_voters: usize) -> Result<bool, NoResponse> {
        let (address, log) = (self.any_broker().await, PartitionData::default().with_partition_index(0));
        let topic =
            TopicData::default().with_topic_name(TopicName(text("__cluster_metadata"))).with_partitions(vec![log]);
        let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
        let (_, response) = self.call(&address, (FIRST_WITH_TIMES, i16::MAX), |_| request, LOOK_UP_TIMEOUT).await?;
        let Some(log) = response.topics.first().and_then(|topic| topic.partitions.first()) else { return Ok(false) };
        let at = log.current_voters.iter().map(|voter| voter.last_caught_up_timestamp);
        // The leader is always up to date, so its time is the present. All times come from the clock of the broker that
        // answers, which can be wrong.
        let newest = at.clone().max().unwrap_or_default();
        Ok(at.len() >= min_voters && at.min().is_some_and(|oldest| newest - oldest <= KEEPS_UP_MS))
    }

    fn remember_leaders(&mut self, topic: &Topic, described: &MetadataResponseTopic, response: &MetadataResponse) {
        for partition in described.partitions.iter().filter(|partition| partition.leader_id.0 >= 0) {
            let Some(broker) = response.brokers.iter().find(|broker| broker.node_id == partition.leader_id) else {
                continue; // brokers omit a leader that they know to be down
            };
            let address = format!("{}:{}", broker.host, broker.port);
            if self.is_a_broker(&address) && self.avoids.as_ref() != Some(&address) {
                let leader = Leader { address, epoch: partition.leader_epoch };
                self.leaders.insert((topic.id, partition.partition_index), leader);
            }
        }
    }

    /// Returns true if an address from a response belongs to a broker. Reports a finding if not.
    fn is_a_broker(&self, address: &str) -> bool {
        let known = self.context.fleet.at(address).is_some();
        if !known {
            let what = format!("{}: {address} is no broker's address", self.client);
            self.context.world.report(Rule::UnexpectedAnswer, what);
        }
        known
    }

    /// Returns the coordinator of a group. Asks one broker once.
    pub(crate) async fn coordinator(&mut self, group: &str) -> Option<String> {
        self.coordinator_of(GROUP, group).await
    }

    /// Returns the coordinator of a transactional id. Asks one broker once.
    pub(crate) async fn transaction_coordinator(&mut self, id: &str) -> Option<String> {
        self.coordinator_of(TRANSACTION, id).await
    }

    async fn coordinator_of(&mut self, key_type: i8, key: &str) -> Option<String> {
        let address = self.any_broker().await;
        let request = |version| {
            let request = FindCoordinatorRequest::default().with_key_type(key_type);
            match version {
                ..4 => request.with_key(text(key)),
                4.. => request.with_coordinator_keys(vec![text(key)]),
            }
        };
        let min_version = if key_type == GROUP { 0 } else { 1 };
        let (_, response) = self.call(&address, (min_version, i16::MAX), request, LOOK_UP_TIMEOUT).await.ok()?;
        // Versions before 4 have one coordinator in the response itself.
        let (code, host, port) = match response.coordinators.first() {
            Some(found) => (found.error_code, &found.host, found.port),
            None => (response.error_code, &response.host, response.port),
        };
        self.context.check_error(&self.client, ApiKey::FindCoordinator, code, &[]).ok()?;
        let address = format!("{host}:{port}");
        self.is_a_broker(&address).then_some(address)
    }
}

/// Builds a Metadata request for one topic, by its name.
pub(super) fn metadata_request(name: &str) -> MetadataRequest {
    let topic = MetadataRequestTopic::default().with_name(Some(TopicName(text(name))));
    MetadataRequest::default().with_topics(Some(vec![topic])).with_allow_auto_topic_creation(false)
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
