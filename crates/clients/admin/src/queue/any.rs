//! A queue of any kind, and the operations that all kinds have.

use std::collections::BTreeMap;

use client::{Client, ClientError, QueueConnection, TopicPartition};
use config::AMQP_GROUP_PREFIX;
use queue_api::QueueName;

use super::dead_letters::{count_dead_letters, dead_letter_topic};
use super::redrive::{Redriven, redrive};
use super::{fallback, seek};
use crate::{AmqpQueue, Target};

/// A queue of any kind. Its methods return the cluster's errors.
#[derive(Clone)]
pub enum Queue {
    /// A queue from `tidelog queue create`, or a plain share group, by its name.
    Share(String),
    /// A queue that was declared through AMQP or its management API.
    Amqp(AmqpQueue),
}

impl Queue {
    /// Returns the queue that a name means. Without `vhost`, a share group has precedence over an AMQP queue in `/`. If
    /// neither exists, the result is a share group, and each operation reports what it is missing.
    ///
    /// # Errors
    /// Fails if `vhost` is given, and has no such queue.
    pub async fn find(client: &Client, vhost: Option<&str>, name: &str) -> Result<Queue, ClientError> {
        if vhost.is_none() && client.share_group(name).await.is_ok() {
            return Ok(Queue::Share(name.to_owned()));
        }
        match (AmqpQueue::find(client, vhost.unwrap_or("/"), name).await?, vhost) {
            (Some(queue), _) => Ok(Queue::Amqp(queue)),
            (None, None) => Ok(Queue::Share(name.to_owned())),
            (None, Some(vhost)) => Err(ClientError::Invalid(format!(
                "there is no AMQP queue '{name}' in the virtual host '{vhost}'; see `tidelog queue list`"
            ))),
        }
    }

    /// Returns all share groups, followed by all AMQP queues. If the latter are missing, also returns the reason.
    pub async fn list(client: &Client) -> Result<(Vec<Queue>, Option<ClientError>), ClientError> {
        let (groups, amqp) = tokio::join!(client.groups(), AmqpQueue::list(client, None));
        let shares = groups?.into_iter().filter(|group| group.kind.eq_ignore_ascii_case("share"));
        let shares = shares.map(|group| Queue::Share(group.id));
        Ok(match amqp {
            Ok(amqp) => (shares.chain(amqp.into_iter().map(Queue::Amqp)).collect(), None),
            Err(err) => (shares.collect(), Some(err)),
        })
    }

    /// Returns the name.
    pub fn name(&self) -> &str {
        match self {
            Queue::Share(name) => name,
            Queue::Amqp(queue) => &queue.name,
        }
    }

    /// Returns the virtual host of an AMQP queue.
    pub fn vhost(&self) -> Option<&str> {
        match self {
            Queue::Share(_) => None,
            Queue::Amqp(queue) => Some(&queue.vhost),
        }
    }

    /// Returns true if the messages are in no topic, so that they can't be browsed or replayed.
    pub fn is_temporary(&self) -> bool {
        matches!(self, Queue::Amqp(queue) if queue.topic().is_none())
    }

    /// Returns the names of the dead-letter topic, or of an AMQP queue's dead-letter queues.
    pub async fn dead_letter_destinations(&self, client: &Client) -> Result<Vec<String>, ClientError> {
        match self {
            Queue::Share(name) => Ok(dead_letter_topic(client, name).await?.into_iter().collect()),
            Queue::Amqp(queue) => Ok(queue.dead_letter_queues().map(str::to_owned).collect()),
        }
    }

    /// Returns the number of dead letters, including those of other queues with the same destination. Returns `None` if
    /// the queue has no destination for them.
    pub async fn count_dead_letters(&self, client: &Client) -> Result<Option<i64>, ClientError> {
        match self {
            Queue::Share(name) => {
                let Some(topic) = dead_letter_topic(client, name).await? else { return Ok(None) };
                count_dead_letters(client, name, &topic).await.map(Some)
            }
            Queue::Amqp(queue) => Ok(queue.count_dead_letters(client).await),
        }
    }

    /// Discards the pending messages. They stay in the topic. An AMQP queue keeps those that are in flight.
    pub async fn purge(&self, client: &Client) -> Result<(), ClientError> {
        match self {
            Queue::Share(name) => seek::purge(client, name).await,
            Queue::Amqp(queue) => queue.purge(client).await,
        }
    }

    /// Makes the queue continue at a position of its topic, and returns the new offsets. Earlier messages count as
    /// processed.
    ///
    /// # Errors
    /// Fails if the queue has no topic, or no message from that position on. An offset needs a single partition.
    pub async fn replay(&self, client: &Client, from: Target) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
        let name = self.name();
        let (group, topics) = match self {
            Queue::Share(_) => (name.to_owned(), seek::source_topics(client, name).await?),
            Queue::Amqp(queue) => {
                let in_memory = || format!("{name} keeps its messages in memory, so it can't be replayed");
                let topic = queue.topic().ok_or_else(|| ClientError::Invalid(in_memory()))?;
                (format!("{AMQP_GROUP_PREFIX}{topic}"), vec![topic.to_owned()])
            }
        };
        seek::replay(client, name, &group, &topics, from).await
    }

    /// Returns up to `limit` dead letters to the queue. May call `report` with the counts so far, and with a message for
    /// each dead letter that can't be redriven. `from` chooses among the dead-letter queues of an AMQP queue.
    ///
    /// # Errors
    /// Fails if the queue has no destination for dead letters.
    pub async fn redrive(
        &self,
        client: &Client,
        from: Option<&str>,
        limit: Option<u64>,
        report: impl FnMut(Redriven, Option<String>),
    ) -> Result<Redriven, ClientError> {
        match self {
            Queue::Share(name) if from.is_some() => {
                Err(ClientError::Invalid(format!("{name} is no AMQP queue, so its dead letters are in one topic")))
            }
            Queue::Share(name) => redrive(client, name, limit, report).await,
            Queue::Amqp(queue) if from.is_none() && queue.dead_letter_queues().next().is_none() => {
                Err(ClientError::Invalid(format!(
                    "{} has no dead-letter queue among the AMQP queues that this user may describe; name one with --from",
                    queue.name
                )))
            }
            Queue::Amqp(AmqpQueue { vhost, name, .. }) => {
                let connection = QueueConnection::new(client, QueueName { vhost: vhost.clone(), name: name.clone() });
                Ok(Redriven { moved: connection.redrive(from, limit.unwrap_or(u64::MAX)).await?, skipped: 0 })
            }
        }
    }

    /// Deletes the queue, and its topic if that was created for it.
    ///
    /// # Errors
    /// Fails if a share group still has members.
    pub async fn delete(&self, client: &Client) -> Result<(), ClientError> {
        match self {
            Queue::Share(name) if !client.share_members(name).await?.is_empty() => {
                Err(ClientError::Invalid(format!("{name} has members: stop them first")))
            }
            Queue::Share(name) if client.delete_share_queue(name).await? => Ok(()),
            Queue::Share(name) => fallback::delete(client, name).await,
            Queue::Amqp(queue) => queue.delete(client).await,
        }
    }
}
