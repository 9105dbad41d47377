//! The commands that use lists.

use std::time::Duration;

use amqp_routing::Name;
use broker_core::Broker;
use futures::future::join_all;
use push_queue::{End, Group, Message, QueueId};
use queues::{Notices, Popped, QueueClient};
use tokio::time::sleep;

use crate::command::{ListCommand, Pop, Scan};
use crate::error::{Error, Result};
use crate::keys::Database;
use crate::pattern;
use crate::pushes::message;
use crate::resp::Reply;
use crate::socket::Socket;

/// The maximum number of queues that one `SCAN` looks at.
const MAX_SCANNED: usize = 1000;

/// The lists, as one user's connection sees them.
pub(crate) struct Lists<'a> {
    pub(crate) broker: &'a Broker,
    pub(crate) queues: &'a QueueClient,
    pub(crate) notices: Notices,
}

impl Lists<'_> {
    /// Returns the length of the list when the messages are durable.
    pub(crate) async fn push(&mut self, list: &Name, group: Group) -> Result<u64> {
        let empty_timeout_ms = Some(self.broker.config().redis_empty_list_ms()).filter(|ms| *ms >= 0);
        Ok(self.queues.push(&mut self.notices, list, group, empty_timeout_ms).await?)
    }

    /// Returns the reply, and the messages to finish once it is sent.
    pub(crate) async fn pop(
        &mut self,
        pop: Pop,
        database: &Database,
        socket: &mut Socket,
    ) -> Result<(Reply, Option<Popped>)> {
        let first_value = |popped: &Popped| value(&popped.messages()[0]);
        match pop {
            Pop::Now { list, count: Some(0), .. } => {
                let exists = self.queues.length(&list).await? > 0;
                Ok((if exists { Reply::Array(Vec::new()) } else { Reply::NoArray }, None))
            }
            Pop::Now { list, from, count } => {
                let popped = self.take_now(&list, from, count.unwrap_or(1), socket).await?;
                let reply = match count {
                    None => popped.as_ref().map_or(Reply::NoBulk, first_value),
                    Some(_) => popped.as_ref().map_or(Reply::NoArray, |popped| values(popped.messages())),
                };
                Ok((reply, popped))
            }
            Pop::Blocking { lists, from, wait } => {
                let popped = self.take_first(&lists, from, wait, socket).await?;
                let key = |popped: &Popped| Reply::text(database.key_of(popped.name()).unwrap_or_default());
                Ok((popped.as_ref().map_or(Reply::NoArray, |it| Reply::Array(vec![key(it), first_value(it)])), popped))
            }
            Pop::Move { list, from, target, to, wait } => {
                self.queues.check_push(&target)?;
                let popped = match wait {
                    None => self.take_now(&list, from, 1, socket).await?,
                    Some(wait) => self.take_first(&[list], from, wait, socket).await?,
                };
                let Some(popped) = popped else {
                    return Ok((if wait.is_some() { Reply::NoArray } else { Reply::NoBulk }, None));
                };
                let reply = first_value(&popped);
                self.move_to(popped, &target, to).await.map(|()| (reply, None))
            }
        }
    }

    async fn take_now(&self, list: &Name, from: End, count: u64, socket: &mut Socket) -> Result<Option<Popped>> {
        let popped = self.queues.pop(list, from, count).await?;
        // A client may close its side, and still read a prompt reply.
        if socket.has_waited() {
            socket.check_presence();
        }
        self.unless_gone(popped, socket)
    }

    async fn take_first(
        &mut self,
        lists: &[Name],
        from: End,
        wait: Duration,
        socket: &mut Socket,
    ) -> Result<Option<Popped>> {
        let give_up = async {
            tokio::select! {
                biased;
                () = socket.watch() => {}
                () = sleep(wait) => {}
            }
        };
        let popped = Box::pin(self.queues.pop_first(&mut self.notices, lists, from, give_up)).await?;
        if popped.is_none() && socket.is_full() {
            return Err(Error::new("ERR 1 MiB of commands wait behind this blocked one; give it its own connection"));
        }
        socket.check_presence();
        self.unless_gone(popped, socket)
    }

    /// Puts messages back whose client has left.
    fn unless_gone(&self, popped: Option<Popped>, socket: &Socket) -> Result<Option<Popped>> {
        if !socket.has_left {
            return Ok(popped);
        }
        if let Some(popped) = popped {
            drop(self.queues.put_back(popped));
        }
        Err(Error::new("ERR no value was taken, because the client has closed its side of the connection"))
    }

    /// The value leaves its list only when it is durable in the target, so a crash can leave it in both, but not in neither.
    async fn move_to(&mut self, popped: Popped, target: &Name, end: End) -> Result<()> {
        let copy = message(popped.messages()[0].body(), end, self.queues.now_ms());
        if let Err(error) = self.push(target, copy.into()).await {
            self.queues.put_back(popped).await.ok();
            return Err(error);
        }
        Ok(self.queues.finish(popped)?)
    }

    pub(crate) async fn run(&self, command: ListCommand, database: &Database) -> Result<Reply> {
        let queues = self.queues;
        Ok(match command {
            ListCommand::Length(list) => Reply::Integer(queues.length(&list).await?),
            ListCommand::Range(list, first, last) => values(&queues.range(&list, first, last).await?),
            ListCommand::Index(list, at) => queues.range(&list, at, at).await?.first().map_or(Reply::NoBulk, value),
            ListCommand::Remove(list, count, value) => {
                let like = Message::new(0, &[], &value, std::iter::empty());
                Reply::Integer(queues.remove_equal(&list, like, count).await? as u64)
            }
            ListCommand::Type(list) => Reply::Status(if queues.length(&list).await? > 0 { "list" } else { "none" }),
            ListCommand::Exists(lists) => {
                let mut count = 0;
                for list in &lists {
                    count += queues.length(list).await?.min(1);
                }
                Reply::Integer(count)
            }
            ListCommand::Delete(lists) => Reply::Integer(queues.clear(&lists).await?),
            ListCommand::Scan(scan) => self.scan(&scan, database).await?,
        })
    }

    /// The cursor is the id of the next queue. Ids grow, so a scan finds each list that exists all the time.
    async fn scan(&self, scan: &Scan, database: &Database) -> Result<Reply> {
        let topology = self.queues.topology();
        let mut remaining = topology.queues_from(QueueId(scan.cursor));
        let mut found = Vec::new();
        for queue in remaining.by_ref().take(scan.count.min(MAX_SCANNED)) {
            let is_wanted = scan.wants_lists && queue.exclusive_to.is_none() && self.queues.may_see(&queue.name);
            if let Some(key) =
                database.key_of(&queue.name).filter(|key| is_wanted && pattern::matches(&scan.pattern, key))
            {
                found.push((key, self.queues.length(&queue.name)));
            }
        }
        let cursor = remaining.next().map_or(0, |next| next.id.0);
        let (keys, lengths): (Vec<_>, Vec<_>) = found.into_iter().unzip();
        let mut existing = Vec::new();
        for (key, length) in keys.into_iter().zip(join_all(lengths).await) {
            if length? > 0 {
                existing.push(Reply::text(key));
            }
        }
        Ok(Reply::Array(vec![Reply::text(cursor.to_string()), Reply::Array(existing)]))
    }
}

fn value(message: &Message) -> Reply {
    Reply::Bulk(message.shared_body())
}

fn values(messages: &[Message]) -> Reply {
    Reply::Array(messages.iter().map(value).collect())
}
