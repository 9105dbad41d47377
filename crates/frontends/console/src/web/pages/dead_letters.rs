//! The dead letters of a queue: listing, redriving and dropping them.

use std::collections::BTreeMap;

use admin::{
    AmqpQueue, PendingDeadLetters, Queue, dead_letter_topic, dead_letters_left, drop_dead_letters, parse_dead_letter,
    redrive_one,
};
use axum::extract::Path;
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use serde::{Deserialize, Serialize};

use super::queue_actions::{QueuePath, find};
use super::topic::{Confirmed, confirm};
use crate::web::browse::content::Content;
use crate::web::browse::reader::TopicReader;
use crate::web::browse::row::Part;
use crate::web::form::Change;
use crate::web::format::{count, date_time, number, or_dash};
use crate::web::layout::{notice, token};
use crate::web::respond::Respond;
use crate::web::urls::{Name, amqp_queue_url, part, queue_url, record_url};

/// The maximum number of dead letters on the page.
const MAX_SHOWN: usize = 50;

/// The maximum number of bytes of a key or a value in the list of dead letters.
const LINE_BYTES: usize = 300;

#[derive(Serialize)]
pub(super) struct DeadLetters {
    topic: String,
    /// The number of dead letters that have not been redriven or dropped.
    count: i64,
    /// The oldest of those dead letters.
    letters: Vec<DeadLetterRow>,
}

#[derive(Serialize)]
struct DeadLetterRow {
    partition: i32,
    offset: i64,
    timestamp: i64,
    reason: String,
    attempts: Option<i64>,
    source_topic: String,
    source_partition: i32,
    source_offset: i64,
    key: Option<Content>,
    value: Option<Content>,
}

/// Reads the oldest dead letters that have not been redriven or dropped.
pub(super) async fn read(context: &RequestContext, queue: &str) -> Result<Option<DeadLetters>, Failure> {
    let client = &context.client;
    let Some(topic) = dead_letter_topic(client, queue).await? else { return Ok(None) };
    let pending = dead_letters_left(client, queue, &topic).await?;
    let ranges = pending
        .iter()
        .filter(|(_, pending)| pending.count() > 0)
        .map(|((_, index), pending)| (*index, (pending.range.start, pending.range.end)));
    let ranges: BTreeMap<i32, (i64, i64)> = ranges.collect();
    let mut letters = Vec::new();
    if !ranges.is_empty() {
        let mut reader = TopicReader::open(context, &topic).await?;
        for fetched in reader.fetch(&ranges).await? {
            let (partition, max_rows) = (fetched.partition(), letters.len() + MAX_SHOWN);
            reader.for_each(&fetched, &mut |it| {
                let record = &it.record;
                // The JSON response has the stored bytes.
                let content = |part, stored| if context.wants_json() { stored } else { it.shown(part) };
                let content = |part, stored| content(part, stored).map(|bytes| Content::of(bytes, LINE_BYTES));
                let is_pending =
                    pending.get(&(topic.clone(), partition)).is_some_and(|pending| pending.has(record.offset));
                let letter = parse_dead_letter(queue, record).filter(|_| is_pending && letters.len() < max_rows);
                letters.extend(letter.map(|letter| DeadLetterRow {
                    partition,
                    offset: record.offset,
                    timestamp: record.timestamp,
                    reason: letter.reason,
                    attempts: letter.attempts,
                    key: content(Part::Key, record.key),
                    value: content(Part::Value, record.value),
                    source_topic: letter.source.0,
                    source_partition: letter.source.1,
                    source_offset: letter.source.2,
                }));
            })?;
        }
    }
    letters.sort_by_key(|letter| (letter.timestamp, letter.partition, letter.offset));
    letters.truncate(MAX_SHOWN);
    let count = pending.values().map(PendingDeadLetters::count).sum();
    Ok(Some(DeadLetters { topic, count, letters }))
}

pub(super) fn view(context: &RequestContext, base_url: &str, dead: &DeadLetters) -> Html {
    html! {
        h2 { "Dead letters" }
        @if dead.letters.is_empty() {
            p.none { "There are no dead letters. Records that exceed the delivery limit are listed here with the \
                      reason, and are stored in " a href={ "/topics/" (part(&dead.topic)) } { (dead.topic) } "." }
        } @else {
            div.actions {
                a.button href={ (base_url) "/redrive" } { "Redrive all…" }
                a href={ (base_url) "/drop" } { "Drop all…" }
            }
            table.records.letters {
                thead { tr { th { "Time" } th { "Reason" } th.number { "Attempts" } th { "Record" } th.key { "Key" } th { "Value" } th {} } }
                tbody { @for it in &dead.letters { tr {
                    td { (date_time(it.timestamp)) }
                    td title=(it.reason) { (reason(&it.reason)) }
                    td.number { (or_dash(it.attempts, number)) }
                    td { a href=(record_url(&dead.topic, it.partition, it.offset)) { (it.source_topic) "-" (it.source_partition) " at " (it.source_offset) } }
                    td.text { @if let Some(key) = &it.key { (key.line()) } @else { span.none { "none" } } }
                    td.text { @if let Some(value) = &it.value { (value.line()) } @else { span.none { "none" } } }
                    td {
                        form.inline method="post" action={ (base_url) "/redrive" } {
                            (token(context))
                            input type="hidden" name="letter" value={ (it.partition) ":" (it.offset) };
                            button.quiet { "Redrive" }
                        }
                        a href={ "/topics/" (part(&it.source_topic)) "/send?like=" (part(&dead.topic)) ":" (it.partition) ":" (it.offset) } { "Change…" }
                    }
                } } }
            }
        }
    }
}

/// Shows where the dead letters of an AMQP queue are. They are ordinary messages of other queues.
pub(super) fn view_amqp(queue: &AmqpQueue, base_url: &str, pending: Option<i64>) -> Html {
    html! {
        @if queue.dead_letter_queues().next().is_some() {
            h2 { "Dead letters" }
            div.actions {
                @if pending != Some(0) { a.button href={ (base_url) "/redrive" } { "Redrive all…" } }
                span.none { "They are stored in" }
                @for name in queue.dead_letter_queues().take(MAX_SHOWN) { a href=(amqp_queue_url(&queue.vhost, name)) { (name) } }
            }
        }
    }
}

/// Returns a reason in plain words, if it is one of Kafka's.
fn reason(text: &str) -> &str {
    match text {
        "Offset delivery count exceeded the threshold." => "exceeded the delivery limit",
        "Offset rejected by client." => "rejected by its worker",
        other => other,
    }
}

/// The dead letter to redrive, as PARTITION:OFFSET. Empty to redrive all.
#[derive(Deserialize)]
pub(crate) struct Chosen {
    #[serde(default)]
    letter: String,
    /// The maximum number to redrive: as many as the user has confirmed.
    limit: Option<u64>,
    /// The queue with the dead letters, if those of an AMQP queue go to several.
    from: Option<String>,
}

pub(crate) async fn redrive_form(context: RequestContext, path: Path<QueuePath>) -> HttpResult {
    let queue = find(&context, path).await?;
    let name = queue.name();
    let pending = queue.count_dead_letters(&context.client).await?.unwrap_or(0);
    context.show("Redrive the dead letters", &pending, |pending| {
        html! {
            h1 { "Redrive the dead letters of " (name) "?" }
            p {
                @match queue {
                    Queue::Share(_) => {
                        strong { (count(*pending, "dead letter")) } " will be appended to the source topic as new records. "
                        "All queues and consumers of that topic get them, not only " (name) "."
                    }
                    Queue::Amqp(_) => { "Up to " strong { (count(*pending, "dead letter")) } " will be moved back into " (name) "." }
                }
                " This can't be undone."
            }
            form.actions method="post" {
                (token(&context))
                input type="hidden" name="limit" value=(pending);
                @if let Queue::Amqp(queue) = &queue { @if queue.dead_letter_queues().count() > 1 {
                    label { "From " select name="from" { @for name in queue.dead_letter_queues() { option value=(name) { (name) } } } }
                } }
                button.danger { "Redrive " (count(*pending, "dead letter")) }
                a href=(queue_url(&queue)) { "Cancel" }
            }
        }
    })
}

pub(crate) async fn redrive_chosen(path: Path<QueuePath>, Change(context, chosen): Change<Chosen>) -> HttpResult {
    let queue = find(&context, path).await?;
    if chosen.letter.is_empty() {
        let done = queue.redrive(&context.client, chosen.from.as_deref(), chosen.limit, |_, _| {}).await?;
        if done.skipped > 0 && context.is_browser {
            let skipped =
                format!("skipped {} without a copy of the deleted original", count(done.skipped, "dead letter"));
            let view = html! { h1 { (count(done.moved, "dead letter")) " redriven" } (notice(&skipped)) };
            return context.show(queue.name(), &(), |()| view);
        }
        return context.done(&queue_url(&queue));
    }
    let Queue::Share(name) = &queue else {
        return Err(Failure::Invalid("an AMQP queue redrives its dead letters in order: use limit instead".to_owned()));
    };
    let position = chosen
        .letter
        .split_once(':')
        .and_then(|(partition, offset)| Some((partition.parse::<i32>().ok()?, offset.parse::<i64>().ok()?)));
    let unknown =
        || Failure::Invalid(format!("'{}' is not the position of a dead letter: use PARTITION:OFFSET", chosen.letter));
    let (partition, offset) = position.ok_or_else(unknown)?;
    if !redrive_one(&context.client, name, partition, offset).await? {
        let reason = "this dead letter has no copy of the original record, which was deleted";
        return Err(Failure::Invalid(reason.to_owned()));
    }
    context.done(&queue_url(&queue))
}

pub(crate) async fn drop_form(context: RequestContext, Path(Name(name)): Path<Name>) -> HttpResult {
    let dead = read(&context, &name).await?;
    let count = dead.as_ref().map_or(0, |dead| dead.count);
    context.show("Drop the dead letters", &count, |count| {
        let about = html! { p { strong { (number(*count)) " dead letters" } " will no longer be listed, and can't be redriven afterwards. "
            @if let Some(dead) = &dead { "Their records stay in " a href={ "/topics/" (part(&dead.topic)) } { (dead.topic) } "." } } };
        confirm(&context, &name, &format!("Drop the dead letters of {name}?"), about, "Drop them")
    })
}

pub(crate) async fn drop_all(
    Path(Name(name)): Path<Name>,
    Change(context, confirmed): Change<Confirmed>,
) -> HttpResult {
    confirmed.check(&name)?;
    drop_dead_letters(&context.client, &name).await?;
    context.done(&format!("/queues/{}", part(&name)))
}
