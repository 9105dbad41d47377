//! The data directories of brokers, and the size of the replicas in them (DescribeLogDirs).

use std::collections::BTreeMap;

use futures::future::join_all;
use model::BrokerId;
use wire::messages::describe_log_dirs_request::DescribableLogDirTopic;
use wire::messages::{DescribeLogDirsRequest, TopicName};

use crate::error::answered;
use crate::topics::text;
use crate::{Client, ClientError, Topic, TopicPartition};

/// A data directory of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDir {
    /// The broker.
    pub broker: BrokerId,
    /// The path of the directory.
    pub path: String,
    /// The size of the file system, if the broker reports it.
    pub total_bytes: Option<i64>,
    /// The free space that the broker can use, if the broker reports it.
    pub usable_bytes: Option<i64>,
    /// The size of each requested replica in the directory.
    pub replicas: BTreeMap<TopicPartition, i64>,
}

impl Client {
    /// Returns the data directories of all brokers that answer, with the sizes of these topics' replicas.
    ///
    /// # Errors
    /// Fails if no broker can be reached, or if the user may not describe the cluster.
    pub async fn log_dirs(&self, topics: &[Topic]) -> Result<Vec<LogDir>, ClientError> {
        let asked = topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| partition.index).collect();
            DescribableLogDirTopic::default().with_topic(TopicName(text(&topic.name))).with_partitions(partitions)
        });
        let request = &DescribeLogDirsRequest::default().with_topics(Some(asked.collect()));
        let brokers = self.live_brokers().await?;
        let answers = join_all(brokers.into_iter().map(|broker| async move {
            let response = self.broker(broker).await?.call(request).await?;
            let what = || format!("describing the data directories of broker {broker}");
            ClientError::check(response.error_code, what, None)?;
            Ok::<_, ClientError>((broker, response.results))
        }))
        .await;
        let known = |bytes: i64| Some(bytes).filter(|bytes| *bytes >= 0);
        let mut found = Vec::new();
        for (broker, directories) in answered(answers)? {
            found.extend(directories.into_iter().map(|directory| {
                let replicas = directory.topics.iter().flat_map(|topic| {
                    let partitions = topic.partitions.iter();
                    partitions.map(|it| ((topic.name.to_string(), it.partition_index), it.partition_size))
                });
                LogDir {
                    broker,
                    path: directory.log_dir.to_string(),
                    total_bytes: known(directory.total_bytes),
                    usable_bytes: known(directory.usable_bytes),
                    replicas: replicas.collect(),
                }
            }));
        }
        Ok(found)
    }
}
