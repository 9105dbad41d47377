//! Uses a push queue as a [list with two ends](push_queue::End). A queue that does not exist is an empty list.

use std::time::Duration;

use amqp_routing::Name;
use controller::{ClusterImage, TopicImage};
use model::Verdict;
use node::is_queue;
use push_queue::{End, Group, Message, Pending, QueueError, QueueId, Reply, Request, Selected, Selection};
use queue_spec::{Kind, PushSpec, QueueSpec};
use security::Operation;
use tokio::time::sleep;

use super::error::ClientError;
use super::queues::{Queue, rejected};
use super::quotas::Traffic;
use super::receive::Readable;
use super::{Notices, QueueClient};
use crate::topics::owner_of;

/// The pause in which this broker learns that a queue was deleted, after the queue's owner has said so.
pub(super) const DELETION_BACKOFF: Duration = Duration::from_millis(10);

/// The maximum number of those pauses in a push.
const MAX_ATTEMPTS: usize = 500;

/// The handling of a missing list that has a [plain topic](plain_topic).
#[derive(PartialEq, Eq)]
enum IfPlain {
    /// Creates the list even if the topic is empty, for a worker. It can then wait for the topic's next record.
    AlwaysAdopt,
    /// Creates the list if the topic has records, for another command that removes messages.
    Adopt,
    /// Returns an error if the topic has records, for a command that must not change a topic.
    Fail,
}

/// Messages that a client has taken from a list. They are held until it [finishes](QueueClient::finish) them, or
/// [puts them back](QueueClient::put_back).
#[must_use]
pub struct Popped {
    pub(super) from: Readable,
    pub(super) selected: Selected,
}

impl Popped {
    /// Returns the name of the list.
    pub fn name(&self) -> &Name {
        self.from.queue().name()
    }

    /// Returns the messages in the order of delivery. There is at least one.
    pub fn messages(&self) -> &[Message] {
        &self.selected.messages
    }
}

impl QueueClient {
    /// Appends messages, all or none, and returns the length of the list when they are durable. A missing list is created, and is
    /// deleted again after `empty_timeout_ms`. The client must expect no other notices.
    pub async fn push(
        &self,
        notices: &mut Notices,
        name: &Name,
        group: Group,
        empty_timeout_ms: Option<i64>,
    ) -> Result<u64, ClientError> {
        self.pause_for_quota(Traffic::Sent).await;
        self.charge(Traffic::Sent, group.size_bytes());
        for _ in 0..MAX_ATTEMPTS {
            if let Some(queue) = self.list(name, Operation::Write)? {
                self.service.push.gateway.publish(queue.id, group.clone(), &self.inbox, 0);
                match self.await_results(notices, &[queue.id], 1).await.remove(0) {
                    Ok(position) => return Ok(position.length),
                    Err(QueueError::Deleted) => sleep(DELETION_BACKOFF).await,
                    Err(error) => return Err(ClientError::Queue(name.clone(), error)),
                }
            } else {
                self.create_list(name, empty_timeout_ms).await?;
            }
        }
        Err(ClientError::Queue(name.clone(), QueueError::Deleted))
    }

    /// Makes a list permanent in the background, for a sender that can't create it again.
    pub(super) fn keep_list(&self, id: QueueId) {
        let service = self.service.clone();
        if service.backups.check_fence().is_ok() && service.push.kept_lists.lock().insert(id) {
            model::spawn(async move {
                service.controller.keep_queue(id).await.ok(); // the next message tries again
                service.push.kept_lists.lock().remove(&id);
            });
        }
    }

    /// Returns true if a missing list has a [plain topic](plain_topic), and the client may create the list.
    pub(super) fn may_adopt(&self, image: &ClusterImage, name: &Name) -> bool {
        plain_topic(image, name).is_some_and(|it| self.client().permissions(image).may_create_topic(it.name.as_str()))
    }

    /// Returns true if a missing list has a plain topic with records.
    async fn has_plain_records(&self, name: &Name) -> Result<bool, ClientError> {
        let Some(topic) = plain_topic(&self.service.image(), name).map(|it| it.name.clone()) else { return Ok(false) };
        let bounds = Box::pin(self.service.log_bounds(topic.as_str())).await.map_err(rejected(name))?;
        Ok(bounds.iter().any(|(_, offsets)| !offsets.is_empty()))
    }

    /// Returns a list, or `None` if it is empty because it is missing.
    async fn find_list(
        &self,
        name: &Name,
        operation: Operation,
        if_plain: IfPlain,
    ) -> Result<Option<Queue>, ClientError> {
        if let Some(queue) = self.list(name, operation)? {
            return Ok(Some(queue));
        }
        let is_wanted = if_plain == IfPlain::AlwaysAdopt && self.may_adopt(&self.service.image(), name);
        if is_wanted || self.has_plain_records(name).await? {
            match if_plain {
                IfPlain::AlwaysAdopt | IfPlain::Adopt => self.create_list(name, None).await?,
                IfPlain::Fail => return Err(ClientError::PlainTopic(name.clone())),
            }
        }
        self.list(name, operation) // another client may have created it meanwhile
    }

    async fn create_list(&self, name: &Name, empty_timeout_ms: Option<i64>) -> Result<(), ClientError> {
        let rules = PushSpec { is_durable: true, empty_timeout_ms, ..PushSpec::default() };
        // Boxed, because every push and pop would otherwise be as large.
        Box::pin(self.create(&QueueSpec::new(name.clone(), Kind::Push(rules)))).await
    }

    /// Checks that the client may push to a list, as [`push`](Self::push) does.
    pub fn check_push(&self, name: &Name) -> Result<(), ClientError> {
        if self.list(name, Operation::Write)?.is_some() { Ok(()) } else { self.check(Operation::Create, "queue", name) }
    }

    /// Takes up to `count` messages from an end of a list, or returns `None` if it is empty.
    pub async fn pop(&self, name: &Name, from: End, count: u64) -> Result<Option<Popped>, ClientError> {
        self.pause_for_quota(Traffic::Received).await;
        Ok(self.select(name, Selection::Next { from, count }).await?.filter(|it| !it.messages().is_empty()))
    }

    /// Acknowledges messages. That is stored within milliseconds, and they come back if a broker dies before.
    pub fn finish(&self, Popped { from, selected }: Popped) -> Result<(), ClientError> {
        self.settle(&from, selected.held, Verdict::Accept)
    }

    /// Returns messages that no client has seen to their positions. The result tells when the clients of all brokers find them.
    pub fn put_back(&self, Popped { from, selected }: Popped) -> Pending {
        self.service.push.gateway.settle(from.queue().id, selected.held, Verdict::Undelivered, &self.inbox);
        self.await_deliveries(&from)
    }

    /// Returns the messages of a [`Selection::Range`].
    pub async fn range(&self, name: &Name, first: i64, last: i64) -> Result<Vec<Message>, ClientError> {
        self.pause_for_quota(Traffic::Received).await;
        let found = self.select(name, Selection::Range { first, last }).await?;
        Ok(found.map(|found| found.selected.messages).unwrap_or_default())
    }

    /// Acknowledges the messages of a [`Selection::Equal`], and returns their number when that is durable.
    pub async fn remove_equal(&self, name: &Name, like: Message, count: i64) -> Result<usize, ClientError> {
        let found = self.select(name, Selection::Equal { like, count }).await?;
        let Some(found) = found.filter(|found| !found.selected.held.is_empty()) else { return Ok(0) };
        let removed = found.selected.held.len();
        let queue = found.from.queue().id;
        self.finish(found)?;
        match self.flush(queue).await {
            Ok(_) | Err(QueueError::Deleted) => Ok(removed),
            Err(error) => Err(ClientError::Queue(name.clone(), error)),
        }
    }

    /// Returns the number of a list's ready messages. That does not count as a use.
    pub async fn length(&self, name: &Name) -> Result<u64, ClientError> {
        let Some(queue) = self.find_list(name, Operation::Describe, IfPlain::Fail).await? else { return Ok(0) };
        Ok(self.ask(&queue, Request::Count { is_use: false }).await?.ready)
    }

    /// Discards all messages of lists. Returns the number of those that had ready ones, when that is durable.
    pub async fn clear(&self, names: &[Name]) -> Result<u64, ClientError> {
        names.iter().try_for_each(|name| self.list(name, Operation::Read).map(drop))?; // a denial changes none
        let mut cleared = 0;
        for name in names {
            self.find_list(name, Operation::Read, IfPlain::Adopt).await?;
            match self.purge_by(name, Request::Clear).await {
                Err(ClientError::NoQueue(_)) => {}
                purged => cleared += purged?.min(1),
            }
        }
        Ok(cleared)
    }

    /// Returns an error if some brokers may be too old for lists.
    pub fn check_has_lists(&self) -> Result<(), ClientError> {
        if self.service.has_queue_level(4) { Ok(()) } else { Err(ClientError::NotUpgraded) }
    }

    async fn select(&self, name: &Name, selection: Selection) -> Result<Option<Popped>, ClientError> {
        let if_plain = match selection {
            Selection::Next { .. } => IfPlain::AlwaysAdopt,
            Selection::Equal { .. } => IfPlain::Adopt,
            Selection::Range { .. } => IfPlain::Fail,
        };
        let Some(queue) = self.find_list(name, Operation::Read, if_plain).await? else { return Ok(None) };
        let from = self.readable(queue)?;
        self.check_deliverable(&from)?;
        let reply = self.ask(from.queue(), Request::Select(selection)).await?;
        let room = self.check_room_for(&reply).map_err(|error| ClientError::Queue(name.clone(), error));
        let bytes = reply.message_bytes();
        let popped = Popped { from, selected: reply.selected };
        if let Err(error) = room {
            self.put_back(popped).await.ok();
            return Err(error);
        }
        self.charge(Traffic::Received, bytes);
        Ok(Some(popped))
    }

    /// Sends a request to a list. One that was just deleted is empty.
    async fn ask(&self, queue: &Queue, request: Request) -> Result<Reply, ClientError> {
        match self.request(queue.id, request).await {
            Err(QueueError::Deleted) => Ok(Reply::default()),
            reply => reply.map_err(|error| ClientError::Queue(queue.name.clone(), error)),
        }
    }

    pub(super) fn readable_list(&self, name: &Name) -> Result<Option<Readable>, ClientError> {
        self.list(name, Operation::Read)?.map(|queue| self.readable(queue)).transpose()
    }

    fn list(&self, name: &Name, operation: Operation) -> Result<Option<Queue>, ClientError> {
        self.check_has_lists()?;
        if operation == Operation::Write {
            self.check_default_route(name)?;
        } else {
            self.check_queue(operation, name)?;
        }
        let image = self.service.image();
        let is_own_topic = || image.topic(name.topic_name().as_str()).is_some_and(|it| owner_of(&image, it).is_some());
        match self.find_push_queue(name) {
            Err(ClientError::NoQueue(_)) if is_own_topic() => Err(ClientError::NotPushQueue(name.clone())),
            Err(ClientError::NoQueue(_)) => Ok(None),
            queue => queue.map(Some),
        }
    }
}

/// Returns the topic of a missing list. A Kafka producer creates it if it writes before the first push, or after an idle list
/// was deleted.
fn plain_topic<'a>(image: &'a ClusterImage, name: &Name) -> Option<&'a TopicImage> {
    let topic = image.topic(name.topic_name().as_str())?;
    let is_plain =
        !is_queue(topic) && owner_of(image, topic).is_none() && image.topology().queue_of_topic(topic.id).is_none();
    (is_plain && image.topology().queue(name).is_none()).then_some(topic)
}
