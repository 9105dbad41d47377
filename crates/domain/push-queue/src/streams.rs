//! The envelopes that wait for each other broker, and the last batch that each has sent here.

use std::collections::{BTreeMap, VecDeque};

use model::{BrokerId, Mutex};

use crate::lease::{Leased, Receipt};
use crate::list::Selection;
use crate::message::Message;
use crate::protocol::{Command, Envelope, Event, QueueId, Request};

/// The size above which no further envelope is added to a batch.
const BATCH_BYTES: usize = 1 << 20;

/// Direct messages have no credits, so they are dropped while a stream has this many bytes.
const MAX_BYTES_FOR_DIRECT: usize = 64 << 20;

/// The estimated size of an envelope without its message.
const ENVELOPE_BYTES: usize = 64;

/// A lease does not count as an attempt if its reply is not confirmed within this time, which is below the shortest timeout.
const REPLY_TIMEOUT_MS: i64 = 700;

/// The streams to and from other brokers.
#[derive(Default)]
pub struct Streams {
    outgoing: Mutex<BTreeMap<BrokerId, Outgoing>>,
    discarded_leases: Mutex<Vec<UnconfirmedLease>>,
    /// The process and the number of the last batch from each broker.
    pub received: Mutex<BTreeMap<BrokerId, (u64, u64)>>,
}

#[derive(Default)]
struct Outgoing {
    envelopes: VecDeque<Envelope>,
    bytes: usize,
    /// The number of the batch in flight. A change tells the task to abandon that batch.
    number: u64,
    has_task: bool,
    /// The number of envelopes that have entered a batch.
    sent: usize,
    leases: VecDeque<UnconfirmedLease>,
}

/// A lease in a reply that the receiver has not confirmed.
struct UnconfirmedLease {
    /// The position of the reply in its stream.
    position: usize,
    since_ms: i64,
    queue: QueueId,
    receipt: Receipt,
}

impl Streams {
    /// Adds an envelope to a stream. Returns true if the caller must start the stream's task.
    pub fn push(&self, to: BrokerId, envelope: Envelope, now_ms: i64) -> bool {
        let mut outgoing = self.outgoing.lock();
        let stream = outgoing.entry(to).or_default();
        stream.bytes += size_of_envelope(&envelope);
        if let Envelope::Event(queue, _, Event::Reply { result: Ok(reply), .. }) = &envelope {
            let position = stream.sent + stream.envelopes.len();
            let note =
                |it: &Leased| UnconfirmedLease { position, since_ms: now_ms, queue: *queue, receipt: it.receipt };
            stream.leases.extend(reply.leased.iter().map(note));
        }
        stream.envelopes.push_back(envelope);
        !std::mem::replace(&mut stream.has_task, true)
    }

    /// Returns false if a stream is so long that a direct reply must be dropped.
    pub fn has_room_for_direct(&self, to: BrokerId) -> bool {
        self.outgoing.lock().get(&to).is_none_or(|stream| stream.bytes < MAX_BYTES_FOR_DIRECT)
    }

    /// Discards what was not sent to a broker that is gone.
    pub fn clear(&self, to: BrokerId) {
        if let Some(stream) = self.outgoing.lock().get_mut(&to) {
            self.discarded_leases.lock().extend(stream.leases.drain(..));
            *stream = Outgoing { number: stream.number + 1, has_task: stream.has_task, ..Outgoing::default() };
        }
    }

    /// Returns the next batch with its number. Without one, the stream's task must end.
    pub fn next_batch(&self, to: BrokerId) -> Option<(u64, Vec<Envelope>)> {
        let mut outgoing = self.outgoing.lock();
        let stream = outgoing.get_mut(&to)?;
        while stream.leases.pop_front_if(|lease| lease.position < stream.sent).is_some() {}
        let mut batch = Vec::new();
        let mut bytes = 0;
        while let Some(envelope) = stream.envelopes.pop_front_if(|_| bytes < BATCH_BYTES) {
            bytes += size_of_envelope(&envelope);
            batch.push(envelope);
        }
        stream.sent += batch.len();
        (stream.bytes, stream.number, stream.has_task) = (stream.bytes - bytes, stream.number + 1, bytes > 0);
        stream.has_task.then_some((stream.number, batch))
    }

    /// Returns the leases whose replies were discarded, or are overdue.
    pub fn take_unseen_leases(&self, now_ms: i64) -> Vec<(QueueId, Receipt)> {
        let mut unseen = std::mem::take(&mut *self.discarded_leases.lock());
        for stream in self.outgoing.lock().values_mut() {
            while let Some(lease) = stream.leases.pop_front_if(|lease| now_ms - lease.since_ms >= REPLY_TIMEOUT_MS) {
                unseen.push(lease);
            }
        }
        unseen.into_iter().map(|lease| (lease.queue, lease.receipt)).collect()
    }

    /// Returns false if the batch with this number was abandoned.
    pub fn is_in_flight(&self, to: BrokerId, number: u64) -> bool {
        self.outgoing.lock().get(&to).is_some_and(|stream| stream.number == number)
    }
}

fn size_of_envelope(envelope: &Envelope) -> usize {
    let content = match envelope {
        Envelope::Command(_, _, Command::Publish { message, rest, .. }) => {
            message.size_bytes() + rest.iter().map(Message::size_bytes).sum::<usize>()
        }
        Envelope::Command(_, _, Command::Request { request: Request::Select(Selection::Equal { like, .. }), .. }) => {
            like.size_bytes()
        }
        Envelope::Direct(_, message) => message.size_bytes(),
        Envelope::Event(_, _, Event::Deliver { delivery, .. }) => delivery.message.size_bytes(),
        Envelope::Event(_, _, Event::Reply { result: Ok(reply), .. }) => {
            reply.message_bytes() + size_of_val(&reply.selected.held[..])
        }
        Envelope::Command(_, _, Command::Attach { held: offsets, .. } | Command::Settle { offsets, .. }) => {
            size_of_val(&offsets[..])
        }
        _ => 0,
    };
    ENVELOPE_BYTES + content
}
