//! The queues of SQS.

use std::collections::BTreeMap;

use admin::sqs::{SqsError, queue_url};
use amqp_routing::Name;
use client::Client;
use queue_spec::sqs::{FIFO, MAX_QUEUE_NAME_LENGTH, check_name};
use serde_json::{Value, json};

use crate::plan::{Action, Planner, Step};
use crate::sections::read_name;
use crate::yaml::{Fields, Node};
use crate::{Result, SetupError};

/// The prefixes with which the management API shows attributes and tags.
const ATTRIBUTE: &str = "aws.attribute.";
const TAG: &str = "aws.tag.";

const REDRIVE_POLICY: &str = "RedrivePolicy";

type Values = BTreeMap<String, String>;

#[derive(Default, PartialEq)]
pub(super) struct Rules {
    attributes: Values,
    tags: Values,
}

pub(super) fn read(entry: &Node) -> Result<(Name, Rules)> {
    let fields = entry.fields(&["name", "protocol", "attributes", "tags", "dead-letters", "attempts"])?;
    let name = read_name(&fields)?;
    let Rules { mut attributes, tags } = Rules::read(&fields)?;
    check_name(&name.name, MAX_QUEUE_NAME_LENGTH)
        .map_err(|rule| entry.error(format!("the name is invalid: {rule}")))?;
    if name.name.ends_with(FIFO) {
        attributes.entry("FifoQueue".to_owned()).or_insert("true".to_owned());
    }
    match (fields.text("dead-letters")?, fields.number::<u32>("attempts", 1)?) {
        (None, None) => {}
        (Some(queue), Some(attempts)) if !attributes.contains_key(REDRIVE_POLICY) => {
            let arn = format!("arn:aws:sqs:us-east-1:000000000000:{queue}");
            let policy = json!({ "deadLetterTargetArn": arn, "maxReceiveCount": attempts });
            attributes.insert(REDRIVE_POLICY.to_owned(), policy.to_string());
        }
        _ => return Err(entry.error("give both dead-letters and attempts, or only the attribute RedrivePolicy")),
    }
    Ok((name, Rules { attributes, tags }))
}

/// Reads a map, in which null is the empty value that removes an attribute.
fn read_values(fields: &Fields<'_>, key: &str) -> Result<Values> {
    let text = |node: &Node| if node.is_null() { String::new() } else { node.text_or_json() };
    Ok(fields.entries(key)?.iter().map(|(name, node)| (name.clone(), text(node))).collect())
}

impl Rules {
    /// Reads the keys `attributes` and `tags`.
    pub(super) fn read(fields: &Fields<'_>) -> Result<Self> {
        if let Some((_, tag)) = fields.entries("tags")?.iter().find(|(_, tag)| tag.is_null()) {
            return Err(tag.error("a tag needs a value, which may be ''; UntagQueue removes one"));
        }
        Ok(Rules { attributes: read_values(fields, "attributes")?, tags: read_values(fields, "tags")? })
    }

    pub(super) fn dead_letter_queue(&self) -> Option<Name> {
        let policy: Value = serde_json::from_str(self.attributes.get(REDRIVE_POLICY)?).ok()?;
        policy["deadLetterTargetArn"].as_str()?.rsplit(':').next().map(Name::in_default_vhost)
    }

    /// Returns the step that sets the redrive policy, which has to wait until all queues exist.
    pub(super) fn plan(
        &self,
        planner: &mut Planner<'_>,
        line: usize,
        name: &Name,
        existing: Option<&Value>,
    ) -> Result<Option<Step>> {
        let name = &*name.name;
        let [stored, stored_tags] =
            [ATTRIBUTE, TAG].map(|prefix| with_prefix(existing.unwrap_or(&Value::Null), prefix));
        let (mut attributes, mut tags) = (self.attributes.clone(), self.tags.clone());
        attributes.retain(|key, value| comparable(value) != comparable(stored.get(key).map_or("", String::as_str)));
        tags.retain(|key, value| stored_tags.get(key) != Some(value));
        let policy = attributes.remove_entry(REDRIVE_POLICY);
        let change = |planner: &Planner<'_>, action, member: &str, values: Values| {
            let what = format!("queue {name}: {}", values.keys().cloned().collect::<Vec<_>>().join(", "));
            let members = json!({ "QueueUrl": queue_url(name), member: values });
            planner.step(line, Action::Change, what, |client| call(client, action, members))
        };
        if existing.is_none() {
            let members = json!({ "QueueName": name, "Attributes": attributes, "tags": tags });
            planner.add(line, Action::Create, format!("queue {name}"), |client| call(client, "CreateQueue", members));
        } else {
            for (action, member, values) in
                [("SetQueueAttributes", "Attributes", attributes), ("TagQueue", "Tags", tags)]
            {
                let step = (!values.is_empty()).then(|| change(planner, action, member, values));
                planner.plan.changes.extend(step);
            }
        }
        Ok(policy.map(|policy| change(planner, "SetQueueAttributes", "Attributes", [policy].into())))
    }
}

async fn call(client: Client, action: &str, members: Value) -> Result<()> {
    admin::sqs::call(&client, action, members).await.map(drop).map_err(|error| SetupError {
        code: matches!(error, SqsError::Lasting(_)).then_some(model::ErrorCode::InvalidRequest),
        ..error.to_string().into()
    })
}

/// Returns an attribute in a form that ignores how it was written: `True` for `true`, or `"5"` for `5` in a policy.
fn comparable(value: &str) -> Value {
    let mut json =
        serde_json::from_str(&value.replace("True", "true").replace("False", "false")).unwrap_or(json!(value));
    if let Some(count) = json.get_mut("maxReceiveCount").filter(|count| count.is_number()) {
        *count = count.to_string().into();
    }
    json
}

fn with_prefix(queue: &Value, prefix: &str) -> Values {
    let stored = queue["attributes"].as_object().into_iter().flatten();
    stored.filter_map(|(key, value)| Some((key.strip_prefix(prefix)?.to_owned(), value.as_str()?.to_owned()))).collect()
}

/// Returns true if an SQS client has created the queue. It may also set attributes and tags on the queues of others.
pub(super) fn has_created(queue: &Value) -> bool {
    with_prefix(queue, ATTRIBUTE).contains_key("CreatedTimestamp")
}

pub(super) fn entry(queue: &Value) -> Node {
    Node::map([("name", queue["name"].clone().into()), ("protocol", "sqs".into())].into_iter().chain(fields(queue)))
}

/// Returns the keys that [`Rules::read`] reads.
pub(super) fn fields(queue: &Value) -> [(&'static str, Node); 2] {
    let map = |values: Values| Node::map(values.iter().map(|(key, value)| (key, Node::untyped(value))));
    let mut attributes = with_prefix(queue, ATTRIBUTE);
    attributes.retain(|key, _| !key.ends_with("Timestamp"));
    [("attributes", map(attributes)), ("tags", map(with_prefix(queue, TAG)))]
}
