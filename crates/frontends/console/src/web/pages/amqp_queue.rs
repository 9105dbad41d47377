//! An AMQP queue: its figures, bindings and consumers, and the forms that replay, purge and delete it.

use admin::{AmqpQueue, Listing};
use axum::extract::Path;
use http_common::{Failure, HttpResult, RequestContext};
use maud::html;
use serde::Deserialize;
use serde_json::json;

use super::amqp::{cell, table};
use super::topic::{Confirmed, confirm};
use crate::web::form::{Change, position, position_input};
use crate::web::format::{live, or_dash, rate};
use crate::web::layout::{notice, sentence, token};
use crate::web::respond::Respond;
use crate::web::urls::{Name, part};

/// The virtual host and the name of a queue.
type QueuePath = Path<(Name, Name)>;

pub(super) fn url(vhost: &str, name: &str) -> String {
    format!("/amqp/queues/{}/{}", part(vhost), part(name))
}

async fn find(context: &RequestContext, Path((Name(vhost), Name(name))): QueuePath) -> Result<AmqpQueue, Failure> {
    let queue = AmqpQueue::find(&context.client, &vhost, &name).await?;
    queue.ok_or_else(|| Failure::Missing(format!("there is no queue '{name}' in the virtual host '{vhost}'")))
}

pub(crate) async fn show(context: RequestContext, path: QueuePath) -> HttpResult {
    let queue = find(&context, path).await?;
    let (bindings, consumers) =
        tokio::join!(queue.bindings(&context.client), Listing::CONSUMERS.fetch(&context.client));
    let (bindings, missing) = (bindings?, consumers.as_ref().err().map(ToString::to_string));
    let mut consumers = consumers.unwrap_or_default();
    consumers.retain(|it| it["queue"] == json!({ "name": queue.name, "vhost": queue.vhost }));
    let (details, base_url) = (&queue.details, url(&queue.vhost, &queue.name));
    let per_second = |key: &str| or_dash(details["message_stats"][key]["rate"].as_f64(), rate);
    let data = json!({ "queue": details, "bindings": bindings, "consumers": consumers, "missing": missing });
    context.show(&queue.name, &data, |_| html! {
        header { h1 { (queue.name) } @if let Some(topic) = queue.topic() { a.button href={ "/topics/" (topic) } { "Messages" } } }
        p.none { "An AMQP queue in the virtual host " (queue.vhost) @if queue.topic().is_none() { ". Its messages are in memory" } "." }
        (live("queue", 3, &html! {
            @if let Some(problem) = queue.problem() { div.problem.wrong { p { (sentence(&problem)) } } }
            dl.numbers {
                div { dt { "Ready" } dd { (cell(&details["messages_ready"])) } }
                div { dt { "Unacknowledged" } dd { (cell(&details["messages_unacknowledged"])) } }
                div { dt { "Published/s" } dd { (per_second("publish_details")) } }
                div { dt { "Acknowledged/s" } dd { (per_second("ack_details")) } }
            }
            @if details["messages_dlx"] != 0 { p { "Dead letters that wait for their destination: " (cell(&details["messages_dlx"])) } }
            p { (cell(&details["arguments"])) }
            @if let Some(missing) = &missing { (notice(missing)) }
            @if !consumers.is_empty() { h2 { "Consumers" } (table(&Listing::CONSUMERS, &consumers)) }
            @if !bindings.is_empty() { h2 { "Bindings" } (table(&Listing::BINDINGS, &bindings)) }
        }))
        @if queue.topic().is_some() {
            h2 { "Replay" }
            form.fields method="post" action={ (base_url) "/replay" } {
                (token(&context))
                label { "Deliver all messages from" (position_input("from", "", None)) }
                p.none { "Processed messages are delivered again. Ready messages before this position are skipped." }
                button { "Replay" }
            }
        }
        p.danger { a href={ (base_url) "/purge" } { "Purge the queue…" } " " a href={ (base_url) "/delete" } { "Delete the queue…" } }
    })
}

#[derive(Deserialize)]
pub(crate) struct Replay {
    from: String,
}

pub(crate) async fn replay(path: QueuePath, Change(context, replay): Change<Replay>) -> HttpResult {
    let queue = find(&context, path).await?;
    queue.replay(&context.client, position(&context, "from", &replay.from)?).await?;
    context.done(&url(&queue.vhost, &queue.name))
}

pub(crate) async fn purge_form(context: RequestContext, path: QueuePath) -> HttpResult {
    let AmqpQueue { name, details, .. } = find(&context, path).await?;
    context.show("Purge a queue", &details["messages_ready"], |ready| {
        let about = html! { p { "Its ready messages (" (cell(ready)) ") will not be delivered." } };
        confirm(&context, &name, &format!("Purge the queue {name}?"), about, "Purge the queue")
    })
}

pub(crate) async fn purge(path: QueuePath, Change(context, confirmed): Change<Confirmed>) -> HttpResult {
    let queue = find(&context, path).await?;
    confirmed.check(&queue.name)?;
    queue.purge(&context.client).await?;
    context.done(&url(&queue.vhost, &queue.name))
}

pub(crate) async fn delete_form(context: RequestContext, path: QueuePath) -> HttpResult {
    let AmqpQueue { name, details, .. } = find(&context, path).await?;
    context.show("Delete a queue", &details["messages"], |messages| {
        let about = html! { p { "The queue, its bindings and its messages (" (cell(messages)) ") will be deleted. A topic that was \
            created for the queue is deleted too. This can't be undone." } };
        confirm(&context, &name, &format!("Delete the queue {name}?"), about, "Delete the queue")
    })
}

pub(crate) async fn delete(path: QueuePath, Change(context, confirmed): Change<Confirmed>) -> HttpResult {
    let queue = find(&context, path).await?;
    confirmed.check(&queue.name)?;
    queue.delete(&context.client).await?;
    context.done("/amqp")
}
