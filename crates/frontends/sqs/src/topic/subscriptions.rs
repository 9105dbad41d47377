//! Creates, lists, describes, changes and deletes subscriptions.

use amqp_routing::{Binding, Table};
use serde_json::{Value, json};

use super::subscription::{ENDPOINT, Subscription, arn, attribute, with_attributes};
use super::{PAGE_SIZE, Topic};
use crate::attributes::are_equal;
use crate::context::Context;
use crate::error::{Kind, Result, invalid};
use crate::names::{ACCOUNT, name_in_arn, page, uuid_of};
use crate::protocol::Params;
use crate::queue::{Queue, is_fifo};

pub(crate) async fn subscribe(context: &Context, params: Params<'_>) -> Result<Value> {
    let topic = Topic::of(context, params, "TopicArn")?;
    if params.required("Protocol")? != "sqs" {
        return Err(invalid(
            "Protocol",
            "Tidelog delivers only to sqs. Subscribe a queue, and run `tidelog queue work` on it",
        ));
    }
    let endpoint = params.required(ENDPOINT)?;
    let queue = Queue::find(context, &name_in_arn(endpoint, "sqs", ENDPOINT)?)?;
    if is_fifo(&queue) && !topic.is_fifo() {
        return Err(invalid(ENDPOINT, "FIFO SQS Queues can not be subscribed to standard SNS topics"));
    }
    let given = params.text_map("Attributes")?;
    let mut arguments = with_attributes(
        Table::EMPTY,
        &[&[(ENDPOINT, endpoint), ("RawMessageDelivery", "false")], &given[..]].concat(),
    )?;
    // The id is not random, so that clients that subscribe at the same time make one binding.
    let pair = format!("{} {}", topic.name.name, queue.id.0);
    let mut id = uuid_of(&pair).to_string().into();
    if let Some(Subscription { binding, .. }) =
        topic.subscriptions(context).into_iter().find(|it| it.queue == queue.name)
    {
        for (name, _) in given {
            let default = if name == "FilterPolicyScope" { "MessageAttributes" } else { "" };
            let [current, wanted] = [&binding.arguments, &arguments].map(|it| attribute(it, name).unwrap_or(default));
            if !are_equal(current, wanted) {
                return Err(invalid("Attributes", "Subscription already exists with different attributes"));
            }
        }
        (id, arguments) = (binding.key, binding.arguments);
    }
    let result = json!({ "SubscriptionArn": arn(context, &topic.name, &id) });
    context.queues.bind(context.queues.bindable_queue(topic.name, &queue.name)?, id, &arguments).await?;
    Ok(result)
}

pub(crate) async fn unsubscribe(context: &Context, params: Params<'_>) -> Result<Value> {
    // It looks again, because a change of the attributes replaces the binding.
    loop {
        let Subscription { binding: Binding { source, key, arguments, .. }, queue } = match find(context, params) {
            Err(error) if error.kind == Kind::NotFound => return Ok(Value::Null),
            found => found?,
        };
        context.queues.unbind(context.queues.bindable_queue(source, &queue)?, key, &arguments).await?;
    }
}

pub(crate) fn list(context: &Context, params: Params<'_>, topics: Vec<Topic>) -> Result<Value> {
    let all =
        topics.iter().flat_map(|topic| topic.subscriptions(context)).filter(|it| context.queues.may_see(&it.queue));
    let all = all
        .map(|Subscription { binding, .. }| (arn(context, &binding.source, &binding.key), describe(context, &binding)));
    let (subscriptions, next) = page(all.collect(), params.text("NextToken")?, PAGE_SIZE)?;
    Ok(json!({ "Subscriptions": subscriptions, "NextToken": next }))
}

pub(crate) fn get_attributes(context: &Context, params: Params<'_>) -> Result<Value> {
    let Subscription { binding, queue } = find(context, params)?;
    Queue::find(context, &queue)?; // the client must be allowed to see it
    let mut all = describe(context, &binding);
    all["PendingConfirmation"] = "false".into();
    all["ConfirmationWasAuthenticated"] = "true".into();
    for name in ["RawMessageDelivery", "FilterPolicy", "FilterPolicyScope", "DeliveryPolicy", "RedrivePolicy"] {
        all[name] = attribute(&binding.arguments, name).into();
    }
    Ok(json!({ "Attributes": all }))
}

pub(crate) async fn set_attribute(context: &Context, params: Params<'_>) -> Result<Value> {
    let Subscription { binding: Binding { source, key, arguments, .. }, queue } = find(context, params)?;
    let change = (params.required("AttributeName")?, params.text("AttributeValue")?.unwrap_or_default());
    let wanted = with_attributes(arguments.clone(), &[change])?;
    context.queues.rebind(context.queues.bindable_queue(source, &queue)?, key, &arguments, &wanted).await?;
    Ok(Value::Null)
}

fn find(context: &Context, params: Params<'_>) -> Result<Subscription> {
    let name = name_in_arn(params.required("SubscriptionArn")?, "sns", "SubscriptionArn")?;
    let (topic, id) =
        name.name.split_once(':').ok_or_else(|| invalid("SubscriptionArn", "It lacks the subscription's id"))?;
    let mut all = Topic::find(context, name.sibling(topic))?.subscriptions(context).into_iter();
    all.find(|it| &*it.binding.key == id).ok_or_else(|| Kind::NotFound.because("Subscription does not exist"))
}

fn describe(context: &Context, binding: &Binding) -> Value {
    json!({
        "SubscriptionArn": arn(context, &binding.source, &binding.key),
        "TopicArn": context.site.arn("sns", &binding.source.name),
        "Owner": ACCOUNT,
        "Protocol": "sqs",
        ENDPOINT: attribute(&binding.arguments, ENDPOINT),
    })
}
