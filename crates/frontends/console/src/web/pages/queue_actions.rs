//! Replaying, purging and deleting a queue of any kind.

use admin::{AmqpQueue, Queue};
use axum::extract::Path;
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use serde::Deserialize;

use super::topic::{Confirmed, confirm};
use crate::web::form::{Change, position, position_input};
use crate::web::format::{number, or_dash};
use crate::web::layout::token;
use crate::web::respond::Respond;
use crate::web::urls::{Name, queue_url};

/// The parameters of a queue's URL. Only that of an AMQP queue has a virtual host.
#[derive(Deserialize)]
pub(crate) struct QueuePath {
    vhost: Option<Name>,
    queue: Name,
}

/// Returns the queue that a URL means. A share group may not exist.
pub(super) async fn find(context: &RequestContext, Path(path): Path<QueuePath>) -> Result<Queue, Failure> {
    let Name(name) = path.queue;
    let Some(Name(vhost)) = path.vhost else { return Ok(Queue::Share(name)) };
    let queue = AmqpQueue::find(&context.client, &vhost, &name).await?.map(Queue::Amqp);
    queue.ok_or_else(|| Failure::Missing(format!("there is no queue '{name}' in the virtual host '{vhost}'")))
}

/// Returns the replay form and the links to the other actions, for the queue's page.
pub(super) fn view(context: &RequestContext, queue: &Queue) -> Html {
    let url = queue_url(queue);
    html! {
        @if !queue.is_temporary() {
            h2 { "Replay" }
            form.fields method="post" action={ (url) "/replay" } {
                (token(context))
                label { "Deliver all messages from" (position_input("from", "", None)) }
                p.none { "Processed messages are delivered again. Unfinished messages before this position are skipped." }
                button { "Replay" }
            }
        }
        p.danger { a href={ (url) "/purge" } { "Purge the queue…" } " " a href={ (url) "/delete" } { "Delete the queue…" } }
    }
}

#[derive(Deserialize)]
pub(crate) struct Replay {
    from: String,
}

pub(crate) async fn replay(path: Path<QueuePath>, Change(context, replay): Change<Replay>) -> HttpResult {
    let queue = find(&context, path).await?;
    queue.replay(&context.client, position(&context, "from", &replay.from)?).await?;
    context.done(&queue_url(&queue))
}

pub(crate) async fn purge_form(context: RequestContext, path: Path<QueuePath>) -> HttpResult {
    let queue = find(&context, path).await?;
    let counts = queue.summary(&context.client).await?.counts;
    let (state, messages) = match queue {
        Queue::Share(_) => ("unfinished", counts.left),
        Queue::Amqp(_) => ("ready", counts.ready),
    };
    context.show("Purge a queue", &messages, |_| {
        let about = html! { p { "Its " (state) " messages (" (or_dash(messages, number)) ") will not be delivered." } };
        confirm(&context, queue.name(), &format!("Purge the queue {}?", queue.name()), about, "Purge the queue")
    })
}

pub(crate) async fn purge(path: Path<QueuePath>, Change(context, confirmed): Change<Confirmed>) -> HttpResult {
    let queue = find(&context, path).await?;
    confirmed.check(queue.name())?;
    queue.purge(&context.client).await?;
    context.done(&queue_url(&queue))
}

pub(crate) async fn delete_form(context: RequestContext, path: Path<QueuePath>) -> HttpResult {
    let queue = find(&context, path).await?;
    let unfinished = queue.summary(&context.client).await?.counts.left;
    context.show("Delete a queue", &unfinished, |_| {
        let about = html! { p {
            "The queue will be deleted, and its unfinished messages (" (or_dash(unfinished, number)) ") will not be delivered. \
             A topic that was created for the queue is deleted too, and any other topic keeps its records. This can't be undone."
        } };
        confirm(&context, queue.name(), &format!("Delete the queue {}?", queue.name()), about, "Delete the queue")
    })
}

pub(crate) async fn delete(path: Path<QueuePath>, Change(context, confirmed): Change<Confirmed>) -> HttpResult {
    let queue = find(&context, path).await?;
    confirmed.check(queue.name())?;
    queue.delete(&context.client).await?;
    context.done(if queue.vhost().is_some() { "/amqp" } else { "/queues" })
}
