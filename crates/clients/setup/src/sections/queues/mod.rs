//! The section `queues`. An entry's protocol decides which keys it has.
//!
//! | module | job |
//! |---|---|
//! | `kafka` | the queues of `tidelog queue create` |
//! | `amqp` | the queues of AMQP, and the lists of Redis |
//! | `sqs` | the queues of SQS |

mod amqp;
mod kafka;
mod sqs;

use std::collections::{BTreeMap, BTreeSet};

use admin::Listing;
use amqp_routing::Name;
use client::{Client, ClientError};
use config::own_topic_name;
use queue_spec::QueueSpec;
use serde_json::Value;

use super::{Objects, name_of, shown, topics};
use crate::plan::{Names, Planner};
use crate::yaml::Node;
use crate::{Result, SetupError};

pub(crate) struct Queue {
    line: usize,
    pub(crate) name: Name,
    rules: Rules,
}

enum Rules {
    Kafka(kafka::Rules),
    /// The declaration, in the terms of the management API, and what SQS clients have set on the queue.
    Amqp(Value, sqs::Rules),
    Sqs(sqs::Rules),
}

pub(crate) fn read(entry: &Node) -> Result<Queue> {
    let protocol = entry.entries().unwrap_or_default().iter().find(|(key, _)| key == "protocol");
    let protocol = protocol.map(|(_, node)| node.text()).transpose()?.map(str::to_ascii_lowercase);
    let (name, rules) = match protocol.as_deref() {
        Some("kafka") => kafka::read(entry).map(|(name, rules)| (name, Rules::Kafka(rules))),
        Some("amqp") => amqp::read(entry),
        Some("redis") => amqp::read_list(entry),
        Some("sqs") => sqs::read(entry).map(|(name, rules)| (name, Rules::Sqs(rules))),
        _ => Err(entry.error("a queue needs the keys name and protocol, which is kafka, amqp, sqs or redis")),
    }?;
    Ok(Queue { line: entry.line, name, rules })
}

impl Queue {
    pub(crate) fn add_names(&self, names: &mut Names) {
        names.queues.insert(self.name.clone());
        match &self.rules {
            Rules::Kafka(rules) => names.topics.extend(rules.topics().map(str::to_owned)),
            Rules::Sqs(rules) => names.queues.extend(rules.dead_letter_queue()),
            Rules::Amqp(declaration, of_sqs) => {
                names.queues.extend(of_sqs.dead_letter_queue());
                let argument = |key: &str| declaration["arguments"][key].as_str();
                match (argument("x-dead-letter-exchange"), argument("x-dead-letter-routing-key")) {
                    (Some(""), Some(queue)) => names.queues.extend([self.name.sibling(queue)]),
                    (exchange, _) => names.fallback_exchanges.extend(exchange.map(|name| self.name.sibling(name))),
                }
            }
        }
        names.topics.insert(self.name.name.to_string()); // a queue adopts the topic with its name
    }
}

impl Rules {
    /// Returns the topic that the queue reads, if the file names one.
    fn source(&self) -> Option<&str> {
        if let Rules::Kafka(rules) = self { rules.topic.as_deref() } else { None }
    }

    /// Returns the topics that are created with the queue.
    fn new_topics(&self, name: &Name) -> Vec<String> {
        if let Rules::Kafka(rules) = self { rules.new_topics(name) } else { vec![name.topic_name().to_string()] }
    }
}

/// Sorts the queues so that each follows the one whose topic it reads. Also returns the first queue of each cycle, with
/// the topic that it reads.
fn in_order(queues: &[Queue]) -> (Vec<&Queue>, BTreeMap<&Name, &str>) {
    let mut creators = BTreeMap::new();
    for queue in queues.iter().rev() {
        creators.extend(queue.rules.new_topics(&queue.name).into_iter().map(|topic| (topic, queue)));
    }
    let source_of = |queue: &&Queue| creators.get(queue.rules.source()?).copied();
    let (mut ordered, mut seen, mut cycles) = (Vec::new(), BTreeSet::new(), BTreeMap::new());
    for queue in queues {
        let mut chain: Vec<&Queue> =
            std::iter::successors(Some(queue), source_of).take_while(|it| seen.insert(&it.name)).collect();
        chain.reverse();
        let is_in_chain = |source: &Queue| chain.iter().any(|it| it.name == source.name);
        let first = chain.first().filter(|first| source_of(first).is_some_and(is_in_chain));
        cycles.extend(first.and_then(|first| Some((&first.name, first.rules.source()?))));
        ordered.extend(chain);
    }
    (ordered, cycles)
}

pub(crate) async fn plan(planner: &mut Planner<'_>, wanted: Option<&[Queue]>) -> Result<()> {
    let Some(wanted) = wanted else { return Ok(()) };
    let is_listed = |name: &Name| wanted.iter().any(|queue| queue.name == *name);
    let topics =
        topics::fetch(planner.client, |name| planner.prunes || is_listed(&Name::in_default_vhost(name))).await?;
    let of_kafka = kafka::fetch(planner.client, topics, &mut Vec::new()).await?;
    let others = planner.queues().await?;
    let mut later = Vec::new();
    let (ordered, cycles) = in_order(wanted);
    for Queue { line, name, rules } in ordered {
        if let Some(topic) = cycles.get(name).filter(|topic| !planner.created.topics.contains(**topic))
            && let Err(ClientError::UnknownTopic { .. }) = planner.client.topic(topic).await
        {
            let problem = format!("the queue {} reads {topic}, whose queue can only be created after it", shown(name));
            return Err(SetupError::from(format!("{problem}; remove one `topic` of this cycle")).or_at(*line));
        }
        let planned = match (rules, of_kafka.get(name), others.get(name)) {
            (Rules::Kafka(rules), existing, None) => rules.plan(planner, *line, name, existing).await,
            (Rules::Amqp(declaration, of_sqs), None, existing) => {
                amqp::plan(planner, *line, name, declaration, existing)
                    .and_then(|()| of_sqs.plan(planner, *line, name, existing.or(Some(&Value::Null))))
                    .map(|it| later.extend(it))
            }
            (Rules::Sqs(rules), None, existing) => {
                rules.plan(planner, *line, name, existing).map(|it| later.extend(it))
            }
            _ => Err(SetupError::from(format!(
                "the queue {} exists with another protocol; delete it first",
                shown(name)
            ))),
        };
        planned.map_err(|error| error.or_at(*line))?;
        planner.created.queues.insert(name.clone());
        planner.created.topics.extend(rules.new_topics(name));
    }
    planner.plan.changes.extend(later);

    let Names { queues: kept, topics, .. } = planner.needed.clone();
    // The steps run in reverse, so that a queue goes before the one whose topic it reads.
    for (name, _) in others.iter().filter(|(name, object)| is_permanent(object) && !kept.contains(name)) {
        planner.prune_named("queue", &Listing::QUEUES, name.clone());
    }
    let mut of_kafka: Vec<QueueSpec> = of_kafka.into_values().collect();
    of_kafka.retain(|it| !kept.contains(&it.name) && !topics.contains(&own_topic_name(&it.name.name)));
    of_kafka.sort_by_key(kafka::reads_other_topic);
    for QueueSpec { name, .. } in of_kafka {
        let queue = admin::Queue::Share(name.name.to_string());
        planner.prune(format!("queue {}", name.name), |client| async move { Ok(queue.delete(&client).await?) });
    }
    Ok(())
}

/// Returns the queues of all protocols except Kafka's.
pub(crate) async fn fetch(client: &Client) -> Result<Objects> {
    Ok(Listing::QUEUES.fetch(client).await?.into_iter().map(|object| (name_of(&object), object)).collect())
}

/// Returns false for the queues that clients create and abandon while they run. These are neither exported nor pruned.
pub(super) fn is_permanent(queue: &Value) -> bool {
    queue["topic"].is_string() && queue["empty_timeout_ms"].is_null() && !name_of(queue).name.starts_with("amq.")
}

pub(crate) async fn export(client: &Client, omitted: &mut Vec<String>) -> Result<Vec<Node>> {
    let (topics, others) = (topics::fetch(client, |_| true).await?, fetch(client).await?);
    omitted.extend(topics::of_queues(&topics, &others).filter_map(topics::Existing::unusual_for_queue));
    let of_kafka = kafka::fetch(client, topics, omitted).await?;
    let others = others.values().filter(|object| is_permanent(object));
    let others = others.map(|object| if sqs::has_created(object) { sqs::entry(object) } else { amqp::entry(object) });
    Ok(of_kafka.values().map(kafka::entry).chain(others).collect())
}
