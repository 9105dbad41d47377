//! The envelopes that wait for each other broker, and the last batch that each has sent here.

use std::collections::{BTreeMap, VecDeque};

use model::{BrokerId, Mutex};
use push_queue::{Command, Envelope, Event, Message, Request, Selection};

/// The size above which no further envelope is added to a batch.
const BATCH_BYTES: usize = 1 << 20;

/// Direct messages have no credits, so they are dropped while a stream has this many bytes.
const MAX_BYTES_FOR_DIRECT: usize = 64 << 20;

/// The estimated size of an envelope without its message.
const ENVELOPE_BYTES: usize = 64;

/// The streams to and from other brokers.
#[derive(Default)]
pub(super) struct Streams {
    outgoing: Mutex<BTreeMap<BrokerId, Outgoing>>,
    /// The process and the number of the last batch from each broker.
    pub(super) received: Mutex<BTreeMap<BrokerId, (u64, u64)>>,
}

#[derive(Default)]
struct Outgoing {
    envelopes: VecDeque<Envelope>,
    bytes: usize,
    /// The number of the batch in flight. A change tells the task to abandon that batch.
    number: u64,
    has_task: bool,
}

impl Streams {
    /// Adds an envelope to a stream. Returns true if the caller must start the stream's task.
    pub(super) fn push(&self, to: BrokerId, envelope: Envelope) -> bool {
        let mut outgoing = self.outgoing.lock();
        let stream = outgoing.entry(to).or_default();
        stream.bytes += size_of_envelope(&envelope);
        stream.envelopes.push_back(envelope);
        !std::mem::replace(&mut stream.has_task, true)
    }

    pub(super) fn has_room_for_direct(&self, to: BrokerId) -> bool {
        self.outgoing.lock().get(&to).is_none_or(|stream| stream.bytes < MAX_BYTES_FOR_DIRECT)
    }

    /// Discards what was not sent to a broker that is gone.
    pub(super) fn clear(&self, to: BrokerId) {
        if let Some(stream) = self.outgoing.lock().get_mut(&to) {
            *stream = Outgoing { number: stream.number + 1, has_task: stream.has_task, ..Outgoing::default() };
        }
    }

    /// Returns the next batch with its number. Without one, the stream's task must end.
    pub(super) fn next_batch(&self, to: BrokerId) -> Option<(u64, Vec<Envelope>)> {
        let mut outgoing = self.outgoing.lock();
        let stream = outgoing.get_mut(&to)?;
        let mut batch = Vec::new();
        let mut bytes = 0;
        while let Some(envelope) = stream.envelopes.pop_front_if(|_| bytes < BATCH_BYTES) {
            bytes += size_of_envelope(&envelope);
            batch.push(envelope);
        }
        (stream.bytes, stream.number, stream.has_task) = (stream.bytes - bytes, stream.number + 1, bytes > 0);
        stream.has_task.then_some((stream.number, batch))
    }

    pub(super) fn is_in_flight(&self, to: BrokerId, number: u64) -> bool {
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
