//! The messages of a temporary queue: in memory while there is room, and otherwise in a [file](super::spill).

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::ready;
use push_queue::Message;

use crate::push::pool::Usage;
use crate::push::reads::{Loaded, Read, Unreadable};
use crate::push::spill::{SpillReader, Spilled};
use crate::service::Queues;

/// The memory that a message takes besides its content.
const OVERHEAD_BYTES: usize = 128;

/// The disk space for all temporary queues is their memory limit times this number.
pub(super) const SPILL_FACTOR: usize = 16;

/// A spilled message counts as at least this size. So their overhead is at most half the memory limit.
const MIN_SPILLED_BYTES: usize = 2 * SPILL_FACTOR * OVERHEAD_BYTES;

/// The size after which a read ends.
const READ_BYTES: usize = 64 << 10;

/// The unfinished messages of a temporary queue.
pub(super) struct Temporary {
    messages: BTreeMap<i64, Kept>,
    memory: Usage,
    disk: Usage,
}

#[derive(Clone)]
enum Kept {
    InMemory(Message),
    Spilled(Spilled),
}

impl Temporary {
    pub(super) fn new(service: &Queues) -> Self {
        let push = &service.push;
        Temporary { messages: BTreeMap::new(), memory: push.temporary_memory.join(), disk: push.temporary_disk.join() }
    }

    /// Returns the size of the messages that still fit into memory.
    pub(super) fn free_memory(&self) -> usize {
        self.memory.free_share()
    }

    /// Returns true if the queue has not used up its disk space.
    pub(super) fn may_spill(&self) -> bool {
        self.disk.free_share() > 0
    }

    /// Keeps messages in memory.
    pub(super) fn keep(&mut self, first: i64, messages: &[Message]) {
        (first..).zip(messages).for_each(|(offset, message)| self.insert(offset, Kept::InMemory(message.clone())));
    }

    /// Keeps messages in a file.
    pub(super) async fn spill(&mut self, service: &Arc<Queues>, first: i64, messages: Vec<Message>) -> io::Result<()> {
        let writer = service.clone();
        let spilled = service.env.blocking(move || writer.push.spill.write(&messages)).await?;
        (first..).zip(spilled).for_each(|(offset, spilled)| self.insert(offset, Kept::Spilled(spilled)));
        Ok(())
    }

    fn insert(&mut self, offset: i64, kept: Kept) {
        let (usage, bytes) = self.charge(&kept);
        usage.set(usage.bytes() + bytes);
        self.messages.insert(offset, kept);
    }

    /// Removes finished messages.
    pub(super) fn remove(&mut self, offsets: Range<i64>) {
        while let Some((_, kept)) = { self.messages.extract_if(offsets.clone(), |_, _| true).next() } {
            let (usage, bytes) = self.charge(&kept);
            usage.set(usage.bytes() - bytes);
        }
    }

    /// Returns the limit towards which a message counts, and its size there.
    fn charge(&self, kept: &Kept) -> (&Usage, usize) {
        match kept {
            Kept::InMemory(message) => (&self.memory, message.size_bytes() + OVERHEAD_BYTES),
            Kept::Spilled(spilled) => (&self.disk, spilled.bytes.max(MIN_SPILLED_BYTES)),
        }
    }

    /// Reads messages from the start of a range.
    pub(super) fn read(&self, service: &Arc<Queues>, mut offsets: Range<i64>) -> Read {
        let mut chosen = Vec::new();
        let mut bytes = 0;
        for (&offset, kept) in self.messages.range(offsets.clone()) {
            if bytes >= READ_BYTES {
                offsets.end = offset;
                break;
            }
            bytes += match kept {
                Kept::InMemory(message) => message.size_bytes(),
                Kept::Spilled(spilled) => spilled.bytes,
            };
            chosen.push((offset, kept.clone()));
        }
        let needs_disk = chosen.iter().any(|(_, kept)| matches!(kept, Kept::Spilled(_)));
        let load = move || match load(chosen) {
            Ok(messages) => Ok(Loaded::Messages(offsets, messages)),
            Err(err) => Err(Unreadable { offsets, reason: format!("a file in the directory spill: {err}") }),
        };
        if !needs_disk {
            return ready(load()).boxed();
        }
        let service = service.clone();
        async move { service.env.blocking(load).await }.boxed()
    }
}

fn load(chosen: Vec<(i64, Kept)>) -> io::Result<Vec<(i64, Message)>> {
    let mut reader = SpillReader::default();
    let load = |(offset, kept)| match kept {
        Kept::InMemory(message) => Ok((offset, message)),
        Kept::Spilled(spilled) => Ok((offset, reader.read(spilled)?)),
    };
    chosen.into_iter().map(load).collect()
}
