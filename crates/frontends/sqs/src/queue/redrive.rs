//! The attributes `RedrivePolicy` and `RedriveAllowPolicy`.

use amqp_routing::{Name, QueueDefinition};
use serde::Deserialize;
use serde_json::json;

use super::{Queue, is_fifo, settings};
use crate::attributes::invalid_value;
use crate::context::Context;
use crate::error::{Kind, Result, invalid};
use crate::names::name_in_arn;
use crate::protocol::{Members, Params};

const POLICY: &str = "RedrivePolicy";

/// The queues that may name a queue as their dead-letter queue.
#[derive(Deserialize)]
#[serde(tag = "redrivePermission", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub(super) enum AllowPolicy {
    AllowAll,
    DenyAll,
    ByQueue { source_queue_arns: Vec<String> },
}

impl AllowPolicy {
    pub(super) fn parse(text: &str) -> Result<Self> {
        let rule = "redrivePermission must be allowAll, denyAll, or byQueue with sourceQueueArns";
        serde_json::from_str(text).map_err(|_| invalid_value("RedriveAllowPolicy", rule))
    }

    fn allows(&self, source: &Name) -> bool {
        match self {
            AllowPolicy::AllowAll => true,
            AllowPolicy::DenyAll => false,
            AllowPolicy::ByQueue { source_queue_arns } => {
                source_queue_arns.iter().any(|arn| name_in_arn(arn, "sqs", POLICY).is_ok_and(|name| name == *source))
            }
        }
    }
}

/// Gives a queue the dead-letter route of a policy, and returns the policy as Amazon shows it.
pub(super) fn set_policy(context: &Context, queue: &mut QueueDefinition, text: &str) -> Result<String> {
    let policy = if text.is_empty() { Ok(Members::new()) } else { serde_json::from_str(text) };
    let policy = policy.map_err(|_| invalid(POLICY, "Redrive policy is not a valid JSON map"))?;
    queue.options.needs_dead_letter_queue = !policy.is_empty();
    if policy.is_empty() {
        (queue.dead_letter_exchange, queue.dead_letter_key, queue.options.max_releases) = (None, None, None);
        return Ok(String::new());
    }
    let lacks = |name| invalid(POLICY, format!("Redrive policy does not contain mandatory attribute: {name}"));
    let arn = Params(&policy).text("deadLetterTargetArn")?.ok_or_else(|| lacks("deadLetterTargetArn"))?;
    let count = Params(&policy).number("maxReceiveCount", 1..=1000)?.ok_or_else(|| lacks("maxReceiveCount"))?;
    let target = name_in_arn(arn, "sqs", POLICY)?;
    if !is_source_of(queue, &target) {
        check_target(context, queue, &target)?;
    }
    queue.dead_letter_exchange = Some("".into());
    queue.dead_letter_key = Some(target.name);
    queue.options.max_releases = u32::try_from(count - 1).ok();
    Ok(json!({ "deadLetterTargetArn": arn, "maxReceiveCount": count }).to_string())
}

fn check_target(context: &Context, queue: &QueueDefinition, target: &Name) -> Result<()> {
    let target = match Queue::find(context, target) {
        Err(error) if error.kind == Kind::QueueDoesNotExist => {
            return Err(invalid(POLICY, "Dead letter target does not exist"));
        }
        target => target?,
    };
    if is_fifo(&target) != is_fifo(queue) || target.name == queue.name {
        return Err(invalid(POLICY, "The dead-letter queue must be another queue of the same type"));
    }
    match settings::get(&target, "RedriveAllowPolicy").map(AllowPolicy::parse).transpose()? {
        Some(policy) if !policy.allows(&queue.name) => {
            Err(invalid(POLICY, "The target's RedriveAllowPolicy denies this queue"))
        }
        _ => Ok(()),
    }
}

/// Returns true if a queue's dead letters go directly to another.
pub(super) fn is_source_of(queue: &QueueDefinition, target: &Name) -> bool {
    queue.dead_letter_queue().is_some_and(|name| name == *target)
}
