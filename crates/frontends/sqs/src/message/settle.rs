//! `DeleteMessage` and `ChangeMessageVisibility`, with their batches.

use push_queue::{LeaseAction, LeaseError};
use serde_json::Value;

use super::handle;
use crate::batch::Batch;
use crate::context::Context;
use crate::error::{Error, Kind, Result, Service, invalid, missing};
use crate::protocol::Params;
use crate::queue::Queue;
use crate::queue::settings::VISIBILITY_SECONDS;

pub(crate) async fn delete(context: &Context, params: Params<'_>, batch: Batch<'_>) -> Result<Value> {
    settle(context, params, batch, |_| Ok(LeaseAction::Finish)).await
}

pub(crate) async fn change_visibility(context: &Context, params: Params<'_>, batch: Batch<'_>) -> Result<Value> {
    // The SDK for Go omits a timeout of 0 in an entry.
    let default = if batch.is_single() { None } else { Some(0) };
    let renewal = |entry: Params<'_>| {
        let seconds = entry.number("VisibilityTimeout", VISIBILITY_SECONDS)?.or(default);
        Ok(LeaseAction::Renew(1000 * seconds.ok_or_else(|| missing("VisibilityTimeout"))?))
    };
    settle(context, params, batch, renewal).await
}

/// Makes messages visible without counting their receive. Only Tidelog's own worker can ask for that.
pub(crate) async fn undo_receives(context: &Context, params: Params<'_>) -> Result<Value> {
    settle(context, params, Batch::of(params, "UndoReceiveBatch", "Entries")?, |_| Ok(LeaseAction::Undo)).await
}

async fn settle(
    context: &Context,
    params: Params<'_>,
    batch: Batch<'_>,
    action_of: impl Fn(Params<'_>) -> Result<LeaseAction>,
) -> Result<Value> {
    let from = context.queues.find_readable(&Queue::of(context, params)?.name)?;
    let read = |entry: &Params<'_>| {
        Ok((handle::decode(from.queue().id(), entry.required("ReceiptHandle")?)?, action_of(*entry)?))
    };
    let changes: Vec<Result<_>> = batch.entries.iter().map(read).collect();
    let valid = changes.iter().flatten().copied().collect();
    let mut outcomes = context.queues.change_leases(&from, valid).await?.into_iter();
    let results = changes.into_iter().map(|change| {
        let (_, action) = change?;
        outcomes.next().expect("each change has a result").map(|()| Value::Null).map_err(|error| explain(error, action))
    });
    batch.respond(Service::Sqs, results.collect())
}

fn explain(error: LeaseError, action: LeaseAction) -> Error {
    match (error, action) {
        (LeaseError::Invalid, _) => handle::invalid(),
        (LeaseError::Finished, _) => {
            invalid("ReceiptHandle", "Message does not exist or is not available for visibility timeout change")
        }
        (LeaseError::Expired, LeaseAction::Finish) => invalid("ReceiptHandle", "The receipt handle has expired"),
        (LeaseError::Expired, _) => {
            Kind::MessageNotInflight.because("The message was received again, or has become a dead letter.")
        }
        (LeaseError::TooLong, _) => {
            invalid("VisibilityTimeout", "Total VisibilityTimeout for the message is beyond the limit [43200 seconds]")
        }
    }
}
