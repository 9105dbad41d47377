//! Sending a new record, or a copy of an existing record.

use std::sync::Arc;

use admin::{queue_of_dead_letter, take_dead_letter};
use axum::extract::{Path, Query};
use client::{Producer, ProducerOptions, Record, Topic};
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use model::ErrorCode;
use schemas::{Registry, Selector, Shown, Version};
use serde::Deserialize;

use super::topic::heading;
use crate::web::browse::draft::{Draft, HEX, ORIGINAL_SCHEMA, Original, SCHEMA_PREFIX, TEXT, schema_of};
use crate::web::browse::reader::TopicReader;
use crate::web::browse::reading::Reading;
use crate::web::browse::row::{Part, Row, RowHeader, format_label};
use crate::web::form::{Change, optional};
use crate::web::layout::{notice, token};
use crate::web::respond::Respond;
use crate::web::urls::{part, record_url};

/// The maximum number of versions, and of other subjects, that the form offers.
const MAX_CHOICES: usize = 500;

/// The query parameters that prefill the form.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Prefill {
    /// See [`Draft::like`].
    like: String,
    key_as: Reading,
    value_as: Reading,
    /// A format whose sample is shown instead of the form. The script asks for it when the user chooses the format.
    sample: Option<String>,
}

/// A record that is copied to a topic.
struct Source {
    original: Original,
    /// The partition of the record in that topic.
    partition: Option<i32>,
    /// The queue, if the record is a dead letter in another topic.
    queue: Option<String>,
}

impl Source {
    async fn read(context: &RequestContext, target: &str, position: &str) -> Result<Option<Self>, Failure> {
        let Some((rest, offset)) = position.rsplit_once(':') else { return Ok(None) };
        let (topic, partition) = rest.rsplit_once(':').unwrap_or((target, rest));
        let (Ok(partition), Ok(offset)) = (partition.parse(), offset.parse()) else {
            return Err(Failure::Invalid(format!(
                "'{position}' is not the position of a record: use PARTITION:OFFSET"
            )));
        };
        let mut reader = TopicReader::open(context, topic).await?;
        let mut row = reader.record(partition, offset).await?;
        if topic == target {
            return Ok(Some(Source { original: Original { reader, row }, partition: Some(partition), queue: None }));
        }
        let mut headers = row.headers.iter().map(RowHeader::borrowed).map(|it| (it.key, it.value));
        let queue = queue_of_dead_letter(headers.clone());
        let partition = headers.find(|(key, _)| *key == b"__dlq.errors.partition");
        let partition = partition.and_then(|(_, value)| std::str::from_utf8(value?).ok()?.parse().ok());
        row.headers.retain(|header| !header.key.bytes.starts_with(b"__dlq."));
        Ok(Some(Source { original: Original { reader, row }, partition, queue }))
    }
}

pub(crate) async fn form(
    context: RequestContext,
    Path(name): Path<String>,
    Query(prefill): Query<Prefill>,
) -> HttpResult {
    let topic = context.client.topic(&name).await?;
    let registry = context.site.schemas.now(&context.client).await;
    if let Some(format) = &prefill.sample {
        let text = sample_text(format, &*registry?);
        return context.show("Sample", &(), |()| html! { @if let Some(text) = text { pre #sample { (text) } } });
    }
    let source = Source::read(&context, &name, &prefill.like).await?;
    context.show(&format!("Send to {name}"), &(), |()| html! {
        (heading(&topic, html! {}))
        h2 { @if source.is_some() { "Send a record again" } @else { "Send a record" } }
        @if let Err(error) = &registry { (notice(&format!("the topic may have a schema, but it can't be read: {error}"))) }
        form.fields.wide method="post" {
            (token(&context))
            @if let Some(source) = &source {
                @if let Some(warning) = source.original.row.transaction_warning() {
                    (notice(&format!("{warning} All consumers will get the copy.")))
                }
                @if [Part::Key, Part::Value].iter().any(|part| source.original.has_hidden_data(*part)) {
                    (notice("this record seems to have fields that its schema lacks. An edit drops them"))
                }
                p.none { "Fields and header lines that you don't edit are sent byte for byte. The timestamp is new." }
                input type="hidden" name="like" value=(prefill.like);
                @if source.queue.is_some() { input type="hidden" name="letter" value=(prefill.like); }
            }
            (fields(&topic, source.as_ref(), &prefill, &registry.unwrap_or_default()))
            button.main { "Send" }
        }
    })
}

fn fields(topic: &Topic, source: Option<&Source>, prefill: &Prefill, registry: &Registry) -> Html {
    let row = source.map(|it| &it.original.row);
    let draft = row.map(|row| Draft::of(row, [prefill.key_as, prefill.value_as])).unwrap_or_default();
    let format = |part| format_choice(&topic.name, part, draft.field(part).1, row, registry);
    // HTML parsers drop the first line break of a text area.
    let text_area = |name: &str, rows: u8, text: &str| {
        html! {
            textarea name=(name) rows=(rows) spellcheck="false" { @if text.starts_with('\n') { "\n" } (text) }
        }
    };
    let partition = match source.and_then(|it| it.partition) {
        Some(partition) => format!("{partition}, unless you edit the key"),
        None => "chosen by the key".to_owned(),
    };
    let sample = |part: Part| {
        let latest = format!("{SCHEMA_PREFIX}latest:{}-{}", topic.name, part.name());
        html! { @if source.is_none() { (sample(part, &latest, registry)) } }
    };
    html! {
        label { "Key" (text_area("key", 2, draft.field(Part::Key).0)) }
        (format(Part::Key))
        (sample(Part::Key))
        label { "Value" (text_area("value", 12, draft.field(Part::Value).0)) }
        (format(Part::Value))
        (sample(Part::Value))
        label.check {
            input type="checkbox" name="tombstone" value="true" checked[draft.tombstone.is_some()];
            "Tombstone: send no value, to remove the key from a compacted topic"
        }
        label { "Headers" (text_area("headers", 3, &draft.headers)) small { "One per line, as name: value" } }
        label {
            "Partition"
            input name="partition" type="number" min="0" max=(topic.partitions.len().saturating_sub(1)) placeholder=(partition);
        }
    }
}

/// Offers a sample of a format's schema. The script can insert it into the field, and replaces it when the format changes.
fn sample(which: Part, format: &str, registry: &Registry) -> Html {
    let text = sample_text(format, registry);
    html! { details.sample id={ (which.name()) "_format-sample" } hidden[text.is_none()] {
        summary data-field=(which.name()) { "Start with a sample " (which.name()) }
        pre tabindex="0" { (text.unwrap_or_default()) }
    } }
}

fn sample_text(format: &str, registry: &Registry) -> Option<String> {
    let (_, schema) = schema_of(registry, format).ok()?;
    serde_json::to_string_pretty(&schema.sample()?).ok()
}

/// Returns the choice of a format. If `selected` is empty, the default is the topic's latest schema, or else text.
fn format_choice(topic: &str, which: Part, selected: &str, original: Option<&Row>, registry: &Registry) -> Html {
    let subject = format!("{topic}-{}", which.name());
    let versions = registry.versions(&subject, Shown::Live).unwrap_or_default();
    // Consumers look up an id in the default context, so subjects of other contexts are not offered.
    let others = registry.subjects("", Shown::Live).into_iter().filter(|it| *it != subject && !it.starts_with(":."));
    let others: Vec<_> =
        others.take(MAX_CHOICES).flat_map(|it| registry.version(it, Selector::Latest, Shown::Live)).collect();
    let option = |it: &Version| {
        html! {
            option value={ (SCHEMA_PREFIX) (it.version) ":" (it.subject) } {
                (format_label(it.format.name())) ": " (it.subject) ", version " (it.version)
            }
        }
    };
    html! {
        label.format {
            (which.label()) " format"
            select name={ (which.name()) "_format" } {
                @if let Some(it) = original.and_then(|row| row.schema(which)) {
                    option value=(ORIGINAL_SCHEMA) selected[selected == ORIGINAL_SCHEMA] { (format_label(it.format)) ": the original's schema, id " (it.id) }
                }
                @for version in versions.iter().rev().take(MAX_CHOICES) { (option(version)) }
                option.plain value=(TEXT) selected[selected == TEXT] { "Text" }
                option.plain value=(HEX) selected[selected == HEX] { "Hex" }
                @for (_, name, label) in Reading::ALL.into_iter().filter(|(it, ..)| it.is_number()) {
                    option.plain value=(name) selected[selected == name] { (label) }
                }
                @if !others.is_empty() { optgroup label="Other subjects" { @for version in others { (option(version)) } } }
            }
            small.with-schema { "Enter JSON. It is validated and encoded with the schema." }
            @if !versions.is_empty() {
                small.without-schema {
                    "This topic has the schema " (subject) ". Its consumers may fail on a " (which.name()) " without it."
                }
            }
        }
    }
}

pub(crate) async fn send(Path(name): Path<String>, Change(context, mut draft): Change<Draft>) -> HttpResult {
    if !draft.like.is_empty() && draft.field(Part::Value).1.is_empty() {
        return Err(Failure::Invalid("a copy needs all fields of the form, but value_format is missing".to_owned()));
    }
    draft.normalize(context.is_browser);
    let topic = context.client.topic(&name).await?;
    let source = Source::read(&context, &name, &draft.like).await?;
    let original = source.as_ref().map(|it| &it.original);
    let has_schema = [Part::Key, Part::Value].iter().any(|part| draft.field(*part).1.starts_with(SCHEMA_PREFIX));
    let registry = if has_schema { context.site.schemas.now(&context.client).await? } else { Arc::default() };
    let (key, value) = (draft.bytes(Part::Key, original, &registry)?, draft.bytes(Part::Value, original, &registry)?);
    // The original's producer may have used another partitioner, so its key does not determine the partition.
    let same_key = source.as_ref().filter(|it| it.original.row.raw(Part::Key).map(|key| &key.bytes) == key.as_ref());
    let headers = draft.parse_headers(original.map(|it| &it.row))?;
    let record = Record {
        partition: optional("partition", &draft.partition)?.or(same_key.and_then(|it| it.partition)),
        key: key.as_deref(),
        value: value.as_deref(),
        headers: &headers.iter().map(RowHeader::borrowed).collect::<Vec<_>>(),
        timestamp: None,
    };
    let mut producer = match Producer::start(context.client.clone(), topic, ProducerOptions::default()).await {
        // A user who may write to no topic gets no producer id.
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
            return Err(Failure::Forbidden(format!("sending needs the Write permission on the topic {name}")));
        }
        producer => producer?,
    };
    producer.send(record).await?;
    let written = producer.flush().await?.last.filter(|(_, offset)| *offset >= 0);

    // From here on, an error page would make the user send the record twice.
    let mut caveat = None;
    if let Err(failure) = remove_dead_letter(&context, &name, &draft.letter).await {
        tracing::warn!(letter = draft.letter, ?failure, "a record was resent, but its dead letter is still listed");
        caveat = Some(format!("its dead letter is still listed: {}", failure.message()));
    } else if let Some((partition, offset)) = written.filter(|_| context.is_browser) {
        let read = async { TopicReader::open(&context, &name).await?.record(partition, offset).await };
        caveat = read.await.err().map(|failure| format!("it can't be shown: {}", failure.message()));
    }
    match (caveat.filter(|_| context.is_browser), written) {
        (Some(caveat), _) => context.show("Sent", &(), |()| html! { h1 { "The record was sent" } (notice(&caveat)) }),
        (None, Some((partition, offset))) => context.done(&record_url(&name, partition, offset)),
        (None, None) => context.done(&format!("/topics/{}", part(&name))),
    }
}

/// Removes a dead letter from its queue's list, after the record that replaces it has been sent to `target`.
async fn remove_dead_letter(context: &RequestContext, target: &str, position: &str) -> Result<(), Failure> {
    if let Some(Source { original, queue: Some(queue), .. }) = Source::read(context, target, position).await? {
        take_dead_letter(&context.client, &queue, original.row.partition, original.row.offset).await?;
    }
    Ok(())
}
