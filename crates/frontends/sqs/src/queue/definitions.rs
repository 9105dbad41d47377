//! Creates, lists, describes, changes, purges and deletes queues.

use amqp_routing::{Name, QueueDefinition};
use queue_spec::QueueSpec;
use queue_spec::sqs::MAX_QUEUE_NAME_LENGTH;
use queues::{DeleteIf, QueueCounts};
use serde_json::{Value, json};

use super::{Queue, redrive, settings};
use crate::attributes::{add_tags, are_equal, unknown};
use crate::context::Context;
use crate::error::{Kind, Result};
use crate::names::{check_new_name, page};
use crate::protocol::{Members, Params};

const MAX_LISTED: i64 = 1000;

/// The attributes with the numbers of ready, in-flight and delayed messages.
const COUNTS: [&str; 3] =
    ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible", "ApproximateNumberOfMessagesDelayed"];

pub(crate) async fn create(context: &Context, params: Params<'_>) -> Result<Value> {
    let name = Name::in_default_vhost(params.text("QueueName")?.unwrap_or_default());
    let attributes = params.attributes()?;
    let found = Queue::find(context, &name);
    let is_new = found.is_err();
    let mut wanted = match found {
        Err(error) if error.kind == Kind::QueueDoesNotExist => {
            let is_fifo =
                attributes.iter().any(|(name, value)| *name == "FifoQueue" && value.eq_ignore_ascii_case("true"));
            check_new_name(&name.name, "QueueName", MAX_QUEUE_NAME_LENGTH, is_fifo)?;
            settings::new_queue(context, name.clone(), is_fifo)?
        }
        existing => QueueDefinition::clone(&*existing?),
    };
    attributes.iter().try_for_each(|(name, value)| settings::set(context, &mut wanted, name, value))?;
    add_tags(&mut wanted.attributes, &[params.text_map("tags")?, params.text_map("Tags")?].concat())?;
    context.queues.declare(&QueueSpec::from(&wanted)).await?;
    if is_new {
        context.queues.length(&name).await.ok(); // waits until the queue is open, so that all protocols can describe it
    }
    let queue = Queue::find(context, &name)?;
    for (name, _) in attributes {
        let [current, wanted] = [&*queue, &wanted].map(|queue| settings::get(queue, name).unwrap_or_default());
        if !are_equal(current, wanted) {
            let reason =
                format!("A queue already exists with the same name and a different value for attribute {name}");
            return Err(Kind::QueueNameExists.because(reason));
        }
    }
    Ok(json!({ "QueueUrl": context.site.url(&name.name) }))
}

pub(crate) async fn delete(context: &Context, params: Params<'_>) -> Result<Value> {
    context.queues.delete(&Queue::of(context, params)?.name, DeleteIf { unused: false, empty: false }).await?;
    Ok(Value::Null)
}

pub(crate) async fn purge(context: &Context, params: Params<'_>) -> Result<Value> {
    context.queues.purge(&Queue::of(context, params)?.name).await?;
    Ok(Value::Null)
}

pub(crate) fn url(context: &Context, params: Params<'_>) -> Result<Value> {
    let queue = Queue::find(context, &Name::in_default_vhost(params.required("QueueName")?))?;
    Ok(json!({ "QueueUrl": context.site.url(&queue.name.name) }))
}

pub(crate) fn list(context: &Context, params: Params<'_>) -> Result<Value> {
    let prefix = params.text("QueueNamePrefix")?.unwrap_or_default();
    list_where(context, params, "QueueUrls", |queue| queue.name.name.starts_with(prefix))
}

pub(crate) fn list_sources(context: &Context, params: Params<'_>) -> Result<Value> {
    let target = Queue::of(context, params)?;
    list_where(context, params, "queueUrls", |queue| redrive::is_source_of(queue, &target.name))
}

/// Lists the durable queues in the virtual host `/` that meet a condition.
fn list_where(
    context: &Context,
    params: Params<'_>,
    member: &str,
    condition: impl Fn(&QueueDefinition) -> bool,
) -> Result<Value> {
    let topology = context.queues.topology();
    let is_listed = |queue: &QueueDefinition| {
        let is_ordinary = queue.partition().is_some() && topology.exchange_delayed_by(queue).is_none();
        is_ordinary && &*queue.name.vhost == "/" && condition(queue) && context.queues.may_see(&queue.name)
    };
    let names = topology.queues().filter(|queue| is_listed(queue)).map(|queue| &queue.name.name);
    let urls = names.map(|name| (name.to_string(), context.site.url(name).into())).collect();
    let size = params.number("MaxResults", 1..=MAX_LISTED)?.unwrap_or(MAX_LISTED);
    let (urls, next) = page(urls, params.text("NextToken")?, size as usize)?;
    Ok(json!({ member: urls, "NextToken": next }))
}

pub(crate) async fn get_attributes(context: &Context, params: Params<'_>) -> Result<Value> {
    let queue = Queue::of(context, params)?;
    let requested = params.texts("AttributeNames")?;
    let mut all: Members =
        settings::names().map(|name| (name.to_owned(), settings::get(&queue, name).into())).collect();
    all.insert("QueueArn".to_owned(), context.site.arn("sqs", &queue.name.name).into());
    let is_requested = |name: &str| requested.contains(&"All") || requested.contains(&name);
    if COUNTS.into_iter().any(is_requested) {
        let QueueCounts { ready, held, delayed, .. } = context.queues.describe(&queue.0).await?;
        all.extend(COUNTS.map(str::to_owned).into_iter().zip([ready, held, delayed].map(|it| it.to_string().into())));
    }
    if let Some(name) = requested.iter().find(|name| **name != "All" && !all.contains_key(**name)) {
        return Err(unknown(name));
    }
    all.retain(|name, _| is_requested(name));
    Ok(json!({ "Attributes": all }))
}

pub(crate) async fn set_attributes(context: &Context, params: Params<'_>) -> Result<Value> {
    let attributes = params.attributes()?;
    let set =
        |queue: &mut _| attributes.iter().try_for_each(|(name, value)| settings::set(context, queue, name, value));
    Queue::of(context, params)?.alter(context, set).await
}
