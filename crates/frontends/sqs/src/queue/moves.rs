//! Starts, cancels and lists the tasks that move messages out of a dead-letter queue.

use amqp_routing::Name;
use serde_json::{Value, json};

use super::task::{MAX_TASKS, Status, Task};
use super::{Queue, is_fifo, mover, redrive};
use crate::context::Context;
use crate::error::{Kind, Result, invalid};
use crate::names::name_in_arn;
use crate::protocol::Params;

pub(crate) async fn start(context: &Context, params: Params<'_>) -> Result<Value> {
    let source = queue_in(context, params, "SourceArn")?;
    context.queues.find_readable(&source.name)?;
    if !context.queues.topology().queues().any(|queue| redrive::is_source_of(queue, &source.name)) {
        return Err(invalid("SourceArn", "Source queue must be configured as a Dead Letter Queue"));
    }
    let has_destination = params.text("DestinationArn")?.is_some_and(|arn| !arn.is_empty());
    let destination = has_destination.then(|| queue_in(context, params, "DestinationArn")).transpose()?;
    if destination.as_ref().is_some_and(|it| it.name == source.name || is_fifo(it) != is_fifo(&source)) {
        return Err(invalid("DestinationArn", "The destination must be another queue of the same type"));
    }
    if source.tasks(context).iter().any(Task::is_active) {
        return Err(invalid(
            "SourceArn",
            "There is already a task running. Only one active task is allowed for a source",
        ));
    }
    let task = Task {
        handle: format!("{}:{}", context.new_id(), source.name.name),
        status: Status::Running,
        destination: destination.map(|queue| queue.name.name.to_string()),
        rate: params.number("MaxNumberOfMessagesPerSecond", 1..=500)?,
        moved: 0,
        to_move: context.queues.describe(&source.0).await?.ready,
        failure: None,
        started_ms: context.queues.now_ms(),
        reported_ms: context.queues.now_ms(),
    };
    let own_context = context.reopen().await?;
    source.save_task(context, &task).await?;
    let result = json!({ "TaskHandle": task.handle });
    model::spawn(mover::run(own_context, source.name.clone(), task));
    Ok(result)
}

pub(crate) async fn cancel(context: &Context, params: Params<'_>) -> Result<Value> {
    let handle = params.required("TaskHandle")?;
    let (_, name) = handle.split_once(':').ok_or_else(|| invalid("TaskHandle", "It is not from a response"))?;
    let source = find(context, &Name::in_default_vhost(name), "SourceArn")?;
    let task = source.active_task(context, handle);
    let task = task.ok_or_else(|| Kind::ResourceNotFoundException.because("Task does not exist, or has ended."))?;
    source.save_task(context, &Task { status: Status::Cancelling, ..task.clone() }).await?;
    Ok(json!({ "ApproximateNumberOfMessagesMoved": task.moved }))
}

pub(crate) fn list(context: &Context, params: Params<'_>) -> Result<Value> {
    let source = queue_in(context, params, "SourceArn")?;
    let count = params.number("MaxResults", 1..=MAX_TASKS as i64)?.unwrap_or(1);
    let tasks = source.tasks(context).into_iter().take(count as usize).map(|task| {
        json!({
            "TaskHandle": (task.status == Status::Running).then_some(task.handle),
            "Status": task.status,
            "SourceArn": context.site.arn("sqs", &source.name.name),
            "DestinationArn": task.destination.map(|name| context.site.arn("sqs", &name)),
            "MaxNumberOfMessagesPerSecond": task.rate,
            "ApproximateNumberOfMessagesMoved": task.moved,
            "ApproximateNumberOfMessagesToMove": task.to_move,
            "FailureReason": task.failure,
            "StartedTimestamp": task.started_ms,
        })
    });
    Ok(json!({ "Results": tasks.collect::<Value>() }))
}

fn queue_in(context: &Context, params: Params<'_>, parameter: &str) -> Result<Queue> {
    find(context, &name_in_arn(params.required(parameter)?, "sqs", parameter)?, parameter)
}

fn find(context: &Context, name: &Name, parameter: &str) -> Result<Queue> {
    Queue::find(context, name).map_err(|error| match error.kind {
        Kind::QueueDoesNotExist => Kind::ResourceNotFoundException
            .because(format!("The resource that you specified for the {parameter} parameter doesn't exist.")),
        _ => error,
    })
}
