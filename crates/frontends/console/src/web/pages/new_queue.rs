//! Creating a queue.

use std::time::Duration;

use admin::{create_queue, parse_duration};
use http_common::{Failure, HttpResult, RequestContext};
use maud::html;
use queue_spec::{DeadLetterRoute, Kind, Name, Order, QueueSpec, ShareSpec, Source};
use serde::Deserialize;

use crate::web::form::{Change, optional};
use crate::web::layout::token;
use crate::web::respond::Respond;
use crate::web::urls::part;

/// The fields of a new queue.
#[derive(Deserialize)]
pub(crate) struct New {
    name: String,
    #[serde(default)]
    topic: String,
    #[serde(default)]
    workers: String,
    #[serde(default)]
    attempts: String,
    #[serde(default)]
    pause: String,
    #[serde(default)]
    lock: String,
    #[serde(default)]
    order: String,
    #[serde(default)]
    drop: Option<String>,
    #[serde(default)]
    from_beginning: Option<String>,
}

pub(crate) async fn form(context: RequestContext) -> HttpResult {
    let topics = context.client.topics().await?;
    let topics: Vec<&str> = topics.iter().filter(|topic| !topic.is_internal).map(|topic| topic.name.as_str()).collect();
    context.show("New queue", &(), |()| html! {
        h1 { "New queue" }
        form.fields method="post" action="/queues" {
            (token(&context))
            label { "Name" input name="name" required maxlength="200" pattern="[A-Za-z0-9._\\-]+" autofocus autocomplete="off"; small { "Workers subscribe to this name as if it were a topic. Any Kafka client works." } }
            label { "Source topic" input name="topic" list="topics" autocomplete="off"; small { "The topic that your producers write to. Leave it empty to create one for the queue." } }
            datalist #topics { @for topic in topics.iter().take(1_000) { option value=(topic) {} } }
            label { "Maximum workers" input name="workers" type="number" min="1" max="10000" value="10"; }
            label { "Attempts" input name="attempts" type="number" min="2" max="10" value="5"; small { "After the last attempt, a record becomes a dead letter." } }
            label { "Retry backoff" input name="pause" value="5s"; small { "It doubles with each attempt." } }
            label { "Lock duration" input name="lock" placeholder="30s"; small { "When the lock expires, another worker gets the record." } }
            label { "Order" select name="order" { option value="" { "as written" } option value="key" { "in order per key" } option value="priority" { "by the header queue.priority" } } }
            label.check { input type="checkbox" name="from_beginning" value="true"; "Also deliver the records that are already in the topic" }
            label.check { input type="checkbox" name="drop" value="true"; "Drop records that fail, instead of keeping them as dead letters" }
            button.main { "Create" }
        }
    })
}

pub(crate) async fn create(Change(context, new): Change<New>) -> HttpResult {
    let time = |field: &'static str, text: &str| match text.trim() {
        "" => Ok(None),
        text => parse_duration(text).map(Some).map_err(|reason| Failure::Field(field, reason)),
    };
    let name = new.name.trim();
    let share = ShareSpec {
        source: match new.topic.trim() {
            "" => Source::Own,
            topic => Source::Topic { name: topic.to_owned(), from_beginning: new.from_beginning.is_some() },
        },
        workers: optional("workers", &new.workers)?.unwrap_or(10),
        prefetch: 1,
        backoff: time("pause", &new.pause)?.unwrap_or(Duration::from_secs(5)),
        lock: time("lock", &new.lock)?,
    };
    let spec = QueueSpec {
        name: Name::in_default_vhost(name),
        order: match new.order.as_str() {
            "key" => Order::Key,
            "priority" => Order::SHARE_PRIORITY,
            _ => Order::Arrival,
        },
        max_attempts: optional("attempts", &new.attempts)?.or(Some(5)),
        dead_letters: new.drop.is_none().then(|| DeadLetterRoute::Topic(format!("{name}-dead"))),
        kind: Kind::Share(share),
    };
    create_queue(&context.client, &spec, false).await?;
    context.done(&format!("/queues/{}", part(name)))
}
