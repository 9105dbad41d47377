//! The ways back, at the end of a run: a rollback that is interrupted again and again, and a source that goes back to
//! older disks.

use std::collections::BTreeMap;

use admin::{Rollback, RollbackError};
use client::{Client, ClientError, NewTopic};
use mirror_api::{Flag, MirrorOptions, Promote, Request, Response, Resync, Source};
use model::Clock;
use record::{BatchBuilder, Compression};
use tokio::time::timeout;

use super::super::client::Context;
use super::super::fault::Down;
use super::super::promises::Rule;
use super::super::run::{all_down, start_all};
use super::MirrorWorkload;

/// The name of a second mirror, of its one topic, and of the group that reads it.
const NAME: &str = "back";

/// The values of a partition, by offset.
type Values = BTreeMap<i64, Vec<u8>>;

impl MirrorWorkload {
    /// Takes both ways back. The source's clients must have ended, since it loses records.
    pub(crate) async fn go_back(&self, source: &Context) -> Option<()> {
        let topic = NewTopic { name: NAME.into(), partitions: Some(1), ..NewTopic::default() };
        let create = async || self.source.create_topic(&topic).await.map(drop).or_else(ignore_existing);
        self.insist("create a topic", create).await?;
        self.write(&self.source, 0..3).await?;
        let options =
            MirrorOptions { topics: vec![NAME.into()], groups: vec![NAME.into()], ..MirrorOptions::default() };
        let addresses = Source { bootstrap: source.fleet.addresses().join(","), ..Source::default() };
        self.ask(Request::Create { name: NAME.into(), source: addresses, options, reverse: false, dry_run: false })
            .await?;
        self.ask(Request::Promote(Promote { name: NAME.into(), topics: Vec::new(), quiet_ms: 0, force: false }))
            .await?;
        self.roll_back(source).await?;
        self.truncate_source(source).await
    }

    async fn roll_back(&self, source: &Context) -> Option<()> {
        let (world, mut rng) = (&source.world, source.world.rng());
        let end = 3 + rng.index(12) as i64;
        self.write(&self.target, 3..end).await?;
        let commits = BTreeMap::from([((NAME.to_owned(), 0), rng.index(end as usize + 1) as i64)]);
        self.insist("commit", async || self.target.commit(NAME, &commits).await).await?;
        let expected = self.insist("read the promoted topic", async || values(&self.target).await).await?;

        let rollback = Rollback { local: &self.target, source: &self.source, mirror: NAME, accepts: &[] };
        for _ in 0..rng.index(6) {
            if timeout(rng.millis(0..150), rollback.run(NAME)).await.is_err() {
                world.count("interrupted rollbacks");
            }
            let context = if rng.one_in(2) { source } else { &self.context };
            let node = std::slice::from_ref(rng.pick(context.fleet.nodes()));
            all_down(node, Down::Kill).await;
            start_all(context, node, "during a rollback").await.then_some(())?;
        }
        let finish = async || {
            rollback.run(NAME).await.map(drop).map_err(|err: RollbackError| ClientError::Invalid(err.to_string()))
        };
        self.insist("finish the rollback", finish).await?;
        let found = self.insist("read the source", async || values(&self.source).await).await?;
        let moved = self.insist("read offsets", async || self.source.committed(NAME).await).await?;
        if (&found, &moved) != (&expected, &commits) {
            world.report(
                Rule::MirrorDiffers,
                format!("{found:?} and {moved:?} went back for {expected:?} and {commits:?}"),
            );
        }
        self.expect_copy().await
    }

    /// Lets the source forget records that were copied, and write others. The copy must stop, and work after a resync.
    async fn truncate_source(&self, source: &Context) -> Option<()> {
        let (nodes, mut rng) = (source.fleet.nodes(), source.world.rng());
        all_down(nodes, Down::Stop).await;
        let disks: Vec<_> = nodes.iter().map(|node| node.disk().copy(rng.next())).collect();
        start_all(source, nodes, "after a copy of its disk").await.then_some(())?;
        self.write(&self.source, 100..103).await?;
        self.expect_copy().await?;
        let copied = self.insist("read the copy", async || values(&self.target).await).await?;

        all_down(nodes, Down::Stop).await;
        nodes.iter().zip(disks).for_each(|(node, disk)| node.put_disk_back(disk));
        start_all(source, nodes, "on an older disk").await.then_some(())?;
        self.write(&self.source, 200..200 + rng.index(7) as i64).await?;
        let is_stopped = async || {
            let topics = self.target.mirrors(Some(NAME)).await?.into_iter().flat_map(|mirror| mirror.topics);
            let stopped = topics.flat_map(|topic| topic.partitions).find_map(|partition| partition.stopped);
            stopped.ok_or_else(|| ClientError::Invalid("the copy continues".to_owned()))
        };
        self.insist("notice a truncated source", is_stopped).await?;
        if self.insist("read the copy", async || values(&self.target).await).await? != copied {
            source.world.report(Rule::MirrorDiffers, "the copy has records of two histories");
        }
        source.world.count("truncated sources");
        self.ask(Request::Resync(Resync {
            name: NAME.into(),
            topics: vec![NAME.into()],
            force: false,
            accepts: Some(vec![Flag::AcceptLoss]),
        }))
        .await?;
        self.expect_copy().await
    }

    /// Writes a batch for each number. Neighbors differ in their compression, so that a rollback can't merge them.
    async fn write(&self, client: &Client, numbers: std::ops::Range<i64>) -> Option<()> {
        for number in numbers {
            let compression = if number % 2 == 0 { Compression::None } else { Compression::Lz4 };
            let batch = BatchBuilder::new().compression(compression).producer((1 << 40) + number, 0, 0);
            let batch = batch
                .record(self.context.world.clock.now_ms(), None, Some(number.to_string().as_bytes()))
                .build()
                .ok()?;
            self.insist("write a record", async || client.append(&client.topic(NAME).await?, 0, batch.clone()).await)
                .await?;
        }
        Some(())
    }

    async fn ask(&self, request: Request) -> Option<()> {
        let ask = async || match self.target.mirror(&request).await? {
            Response::Lagging(lag) => Err(ClientError::Invalid(format!("the lag is {lag}"))),
            _ => Ok(()),
        };
        self.insist("change the second mirror", ask).await
    }

    async fn expect_copy(&self) -> Option<()> {
        let is_equal = async || {
            let (source, copy) = (values(&self.source).await?, values(&self.target).await?);
            if source == copy { Ok(()) } else { Err(ClientError::Invalid(format!("it has {copy:?}, not {source:?}"))) }
        };
        self.insist("get an equal copy", is_equal).await
    }
}

fn ignore_existing(error: ClientError) -> Result<(), ClientError> {
    if error.code() == Some(model::ErrorCode::TopicAlreadyExists) { Ok(()) } else { Err(error) }
}

async fn values(client: &Client) -> Result<Values, ClientError> {
    let (topic, mut values) = (client.topic(NAME).await?, Values::new());
    while let Some(fetched) = client.fetch_now(&topic, &[(0, values.len() as i64)].into()).await?.pop() {
        fetched.for_each(|record| {
            values.insert(record.offset, record.value.unwrap_or_default().to_vec());
            Ok::<(), ClientError>(())
        })?;
    }
    Ok(values)
}
