//! Applies the command that sets the voters of the controller's Raft group. Every replica must get the same result,
//! using only the image and the command.

use std::collections::BTreeSet;

use model::ErrorCode;

use super::brokers::registered_broker;
use super::{Outcome, Rejection};
use crate::command::SetControllers;
use crate::image::Draft;

/// The maximum number of voters of the controller's group. Five survive the loss of two, and more voters would make
/// every change slower. All replicas must agree on the number, so it can't change between versions.
pub const MAX_CONTROLLERS: usize = 5;

pub(super) fn set(draft: &mut Draft, command: SetControllers) -> Result<Outcome, Rejection> {
    let SetControllers { from, to } = command;
    if draft.image().controllers() != from {
        let message = format!("The controller's group has the voters {:?} now.", draft.image().controllers());
        return Err(Rejection::stale(message));
    }
    let distinct: BTreeSet<_> = to.iter().collect();
    if to.is_empty() || to.len() > MAX_CONTROLLERS || distinct.len() != to.len() {
        let message = format!("The controller's group has 1 to {MAX_CONTROLLERS} voters, each of them once.");
        return Err(Rejection::new(ErrorCode::InconsistentVoterSet, message));
    }
    for id in &to {
        registered_broker(draft, *id)?;
    }
    draft.set_controllers(to);
    Ok(Outcome::ControllersSet)
}
