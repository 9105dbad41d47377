//! A state machine without its type, so that openraft is compiled only once.

use std::io;

use bytes::Bytes;
use journal::EntryId;

use super::fsm::CheckpointJob;
use super::types::Response;
use crate::{Applied, StateMachine};

/// A state machine whose type is erased.
pub(crate) type ErasedMachine = Box<dyn StateMachine<Response = Response>>;

/// Erases the type of a state machine.
pub(crate) fn erase<S: StateMachine>(machine: S) -> ErasedMachine {
    Box::new(Erased(machine))
}

struct Erased<S>(S);

impl<S: StateMachine> StateMachine for Erased<S> {
    type Response = Response;

    fn applied(&self) -> Option<Applied> {
        self.0.applied()
    }

    fn apply(&mut self, id: EntryId, payload: &Bytes) -> Option<Response> {
        self.0.apply(id, payload).map(|response| Box::new(response) as Response)
    }

    fn term_started(&mut self, id: EntryId) {
        self.0.term_started(id);
    }

    fn checkpoint(&mut self, applied: Applied) -> CheckpointJob {
        self.0.checkpoint(applied)
    }

    fn needs_checkpoint(&self) -> bool {
        self.0.needs_checkpoint()
    }

    fn offer(&mut self) -> io::Result<Bytes> {
        self.0.offer()
    }

    fn install(&mut self, applied: Applied, offer: Bytes) -> io::Result<()> {
        self.0.install(applied, offer)
    }
}
