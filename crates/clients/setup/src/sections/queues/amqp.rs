//! The queues of AMQP. A list of Redis is one without arguments.

use admin::Listing;
use amqp_routing::{Name, QUEUE_TYPE, vhost_of_database};
use serde_json::{Value, json};

use super::{Rules, sqs};
use crate::Result;
use crate::plan::Planner;
use crate::sections::{check_same, read_name, shown, unless_default};
use crate::yaml::Node;

pub(super) fn read(entry: &Node) -> Result<(Name, Rules)> {
    let fields =
        entry.fields(&["name", "protocol", "vhost", "durable", "auto-delete", "arguments", "attributes", "tags"])?;
    let declaration = json!({
        "durable": fields.flag("durable")?.unwrap_or(true),
        "auto_delete": fields.flag("auto-delete")?.unwrap_or(false),
        "arguments": fields.object("arguments")?,
    });
    let (name, of_sqs) = (read_name(&fields)?, sqs::Rules::read(&fields)?);
    if of_sqs != sqs::Rules::default() && name != Name::in_default_vhost(&name.name) {
        return Err(entry.error("attributes and tags are those of SQS, which knows only the virtual host /"));
    }
    Ok((name, Rules::Amqp(declaration, of_sqs)))
}

pub(super) fn read_list(entry: &Node) -> Result<(Name, Rules)> {
    let fields = entry.fields(&["name", "protocol", "database"])?;
    let vhost = fields.parsed("database", "a number from 0 to 15", |text| vhost_of_database(text.parse().ok()?))?;
    let name = read_name(&fields)?;
    Ok((
        Name { vhost: vhost.unwrap_or(name.vhost), ..name },
        Rules::Amqp(json!({ "durable": true }), sqs::Rules::default()),
    ))
}

pub(super) fn plan(
    planner: &mut Planner<'_>,
    line: usize,
    name: &Name,
    declaration: &Value,
    existing: Option<&Value>,
) -> Result<()> {
    let what = format!("queue {}", shown(name));
    // Declaring a list that a push has created makes it permanent.
    if let Some(existing) = existing.filter(|queue| queue["empty_timeout_ms"].is_null()) {
        // Without a type in the file, the queue may have that of its virtual host.
        let is_default = |kind: &Value| kind == "classic" || declaration["arguments"][QUEUE_TYPE].is_null();
        return check_same(line, &what, &without_type(declaration, is_default), &without_type(existing, is_default));
    }
    let mut item = declaration.clone();
    (item["name"], item["vhost"]) = (json!(*name.name), json!(*name.vhost));
    planner.declare(line, what, &Listing::QUEUES, item);
    Ok(())
}

fn without_type(queue: &Value, is_omitted: impl Fn(&Value) -> bool) -> Value {
    let mut queue = queue.clone();
    if let Some(Value::Object(arguments)) = queue.get_mut("arguments") {
        arguments.retain(|key, value| key != QUEUE_TYPE || !is_omitted(value));
    }
    queue
}

pub(super) fn entry(queue: &Value) -> Node {
    Node::map(
        [
            ("name", queue["name"].clone().into()),
            ("protocol", "amqp".into()),
            ("vhost", unless_default(queue, "vhost", "/")),
            ("durable", unless_default(queue, "durable", true)),
            ("auto-delete", unless_default(queue, "auto_delete", false)),
            ("arguments", queue["arguments"].clone().into()),
        ]
        .into_iter()
        .chain(sqs::fields(queue)),
    )
}
