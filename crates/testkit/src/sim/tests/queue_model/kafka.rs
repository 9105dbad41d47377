//! The operations that use Kafka's protocol: its producers and workers, and the commands of an administrator.

use client::{OffsetAt, Producer, ProducerOptions, Record, Resource, SettingChange};
use model::ErrorCode;
use record::{BatchView, Records};
use security::{Acl, Operation, Permission, ResourceType};
use setup::{Inputs, Seeding, Setup};
use wire::StrBytes;
use wire::messages::share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch};
use wire::messages::share_fetch_request::{FetchPartition, FetchTopic};
use wire::messages::{ShareAcknowledgeRequest, ShareFetchRequest};

use super::plan::Verdict;
use super::protocols::{Answer, KEY, Protocols, number_of};
use crate::sim::client::Connection;
use crate::sim::fleet::address;

/// The consumer group of the lane's worker.
const WORKERS: &str = "workers";

/// The time for which Kafka's workers wait. An empty response only means that they must fetch again.
const MAX_WAIT_MS: i32 = 1500;

/// A message that a Kafka worker has fetched from the first lane.
pub(super) struct Job {
    pub(super) number: u64,
    pub(super) offset: i64,
}

impl Protocols<'_> {
    pub(super) async fn produce(&self, body: &str) -> Answer<()> {
        self.produce_to(&self.topic(), body).await
    }

    pub(super) async fn produce_to(&self, topic: &str, body: &str) -> Answer<()> {
        let topic = self.client.topic_or_create(topic).await?;
        let mut producer = Producer::start(self.client.clone(), topic, ProducerOptions::default()).await?;
        let (key, value) = (Some(KEY.as_bytes()), Some(body.as_bytes()));
        producer.send(Record { key, value, ..Record::default() }).await?;
        Ok(producer.flush().await.map(drop)?)
    }

    /// Takes a message as a consumer of the first lane, and commits it.
    pub(super) async fn work_on_lane(&self) -> Answer<Option<u64>> {
        let lane = (self.name().to_owned(), 0);
        let position = self.client.committed(WORKERS).await?.get(&lane).copied().unwrap_or(0);
        let Some(job) = self.fetch_from_lane(position).await? else { return Ok(None) };
        self.commit(&job).await.map(|()| Some(job.number))
    }

    pub(super) async fn fetch_from_lane(&self, position: i64) -> Answer<Option<Job>> {
        let topic = self.client.topic(self.name()).await?;
        for _ in 0..MAX_WAIT_MS / 100 {
            if let Some(fetched) = self.client.fetch_now(&topic, &[(0, position)].into()).await?.pop() {
                let batch = fetched.batches().next().ok_or("no batch")?;
                let (offset, number) = first_record(&batch, position)?.ok_or("no record")?;
                return Ok(Some(Job { number, offset }));
            }
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        }
        Ok(None)
    }

    pub(super) async fn commit(&self, job: &Job) -> Answer<()> {
        Ok(self.client.commit(WORKERS, &[((self.name().to_owned(), 0), job.offset + 1)].into()).await?)
    }

    /// Takes a message as a member of the queue's share group, from any partition. Like Kafka's client, it retries:
    /// a leader loses its lease for a moment when the clock jumps forward.
    pub(super) async fn work_in_share_group(&self, verdict: Verdict) -> Answer<Option<u64>> {
        for _ in 0..10 {
            match self.try_share_group(verdict).await {
                Err(error) if error.to_string() == ErrorCode::NotLeaderOrFollower.name() => {}
                answer => return answer,
            }
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        }
        Err("no leader".into())
    }

    async fn try_share_group(&self, verdict: Verdict) -> Answer<Option<u64>> {
        let topic = self.client.topic(&self.topic()).await?;
        let [group_id, member_id] = [self.name(), "member"].map(|it| Some(StrBytes::from_static_str(it)));
        for led in topic.partitions.chunk_by(|one, other| one.leader == other.leader) {
            let leader = address(led[0].leader.ok_or(ErrorCode::NotLeaderOrFollower.name())?.0);
            let mut connection = Connection::open(&self.context, &leader, "member").or(Err("the broker is down"))?;
            let partitions = led.iter().map(|it| FetchPartition::default().with_partition_index(it.index)).collect();
            let fetch = ShareFetchRequest {
                group_id: group_id.clone(),
                member_id: member_id.clone(),
                max_wait_ms: MAX_WAIT_MS,
                max_bytes: 100_000,
                max_records: 1,
                batch_size: 1,
                share_acquire_mode: 1, // no more than `max_records`
                topics: vec![FetchTopic::default().with_topic_id(topic.id.0).with_partitions(partitions)],
                ..ShareFetchRequest::default()
            };
            let response = connection.call(2, &fetch).await.or(Err("no response"))?;
            check(response.error_code)?;
            let mut answers = response.responses.iter().flat_map(|it| &it.partitions);
            answers.clone().try_for_each(|it| check(it.data.error_code))?;
            let Some(found) = answers.find(|it| !it.data.acquired_records.is_empty()) else { continue };
            let offset = found.data.acquired_records[0].first_offset;
            let bytes = found.records.iter().map(|chunk| chunk.read()).collect::<Result<Vec<_>, _>>()?.concat();
            let batch = BatchView::all(&bytes).find(|it| it.head().last_offset() >= offset).ok_or("no batch")?;
            let kind = [Verdict::Accept, Verdict::Release, Verdict::Reject].iter().position(|it| *it == verdict);
            let one = AcknowledgementBatch::default().with_first_offset(offset).with_last_offset(offset);
            let batches = vec![one.with_acknowledge_types(vec![kind.unwrap() as i8 + 1])];
            let partition = AcknowledgePartition::default().with_partition_index(found.data.partition_index);
            let partitions = vec![partition.with_acknowledgement_batches(batches)];
            let acknowledge = ShareAcknowledgeRequest::default()
                .with_group_id(group_id.map(Into::into))
                .with_member_id(member_id)
                .with_share_session_epoch(-1)
                .with_topics(vec![AcknowledgeTopic::default().with_topic_id(topic.id.0).with_partitions(partitions)]);
            let response = connection.call(2, &acknowledge).await.or(Err("no response"))?;
            check(response.error_code)?;
            response.responses.iter().flat_map(|it| &it.partitions).try_for_each(|it| check(it.error_code))?;
            return Ok(first_record(&batch, offset)?.map(|(_, number)| number));
        }
        Ok(None)
    }

    pub(super) async fn read_topic(&self) -> Answer<()> {
        let topic = self.client.topic(&self.topic()).await?;
        let starts = self.client.list_offsets(&topic, &topic.choose(&[])?, OffsetAt::Start).await?;
        self.client.fetch_now(&topic, &starts).await.ok(); // retention may be faster
        Ok(())
    }

    pub(super) async fn delete_records(&self) -> Answer<()> {
        let topic = self.client.topic(&self.topic()).await?;
        let ends = self.client.list_offsets(&topic, &topic.choose(&[])?, OffsetAt::End).await?;
        Ok(self.client.delete_records(&topic, &ends).await.map(drop)?)
    }

    pub(super) async fn set_on_topic(&self, settings: &[(&str, &str)]) -> Answer<()> {
        let change =
            |(name, value): &(&str, &str)| SettingChange { name: name.to_string(), value: Some(value.to_string()) };
        let changes: Vec<SettingChange> = settings.iter().map(change).collect();
        Ok(self.client.change_settings(&Resource::Topic(self.topic()), &changes, false).await?)
    }

    pub(super) async fn allow_all(&self) -> Answer<()> {
        Ok(self.client.add_acls(&[acl("*", Permission::Allow)]).await?)
    }

    /// Denies everything for the queue, by the name that its users know. That also covers the topics of a share group.
    pub(super) async fn deny_all(&self) -> Answer<()> {
        Ok(self.client.add_acls(&[self.denial()]).await?)
    }

    pub(super) async fn end_denial(&self) -> Answer<()> {
        Ok(self.client.remove_acls(&admin::filter_of(self.denial())).await.map(drop)?)
    }

    fn denial(&self) -> Acl {
        acl(&format!("{}*", self.name()), Permission::Deny)
    }

    pub(super) async fn export(&self) -> Answer<String> {
        Ok(setup::export(&self.client, |section| section == "queues").await?.text)
    }

    pub(super) async fn apply(&self, file: &str) -> Answer<()> {
        let setup = Setup::parse(file, &NoInputs)?;
        let plan = setup.plan(&self.client, setup::Options { prunes: false, seeding: Seeding::OnlyFirst }).await?;
        Ok(setup.execute(&self.client, plan, |_, _| {}).await?)
    }
}

struct NoInputs;

impl Inputs for NoInputs {
    fn file(&self, path: &str) -> Result<String, String> {
        Err(format!("there is no {path}"))
    }

    fn variable(&self, _: &str) -> Option<String> {
        None
    }
}

pub(super) fn acl(name: &str, permission: Permission) -> Acl {
    admin::rule_of("*", ResourceType::Topic, name, Operation::All, permission)
}

fn check(code: i16) -> Answer<()> {
    if code == 0 { Ok(()) } else { Err(ErrorCode::from_code(code).name().into()) }
}

/// Returns the offset and the number of the first message from an offset on.
fn first_record(batch: &BatchView<'_>, from: i64) -> Answer<Option<(i64, u64)>> {
    let records = Records::of(batch, 1 << 20)?;
    let first = records.iter().flatten().find(|record| record.offset >= from);
    Ok(first.map(|record| (record.offset, number_of(record.value.unwrap_or_default()))))
}
