//! Finds the source's topics that a mirror copies, with their settings.

use client::{Catalog, Setting, Topic};
use config::QUEUE_SOURCE;
use model::ErrorCode;
use node::Node;

use super::settings::{COPIED_SETTINGS, TIMESTAMP_DIFFERENCE, modernized};
use crate::link::Link;
use crate::source::explain;

/// The maximum number of topics in one request for settings.
const TOPICS_PER_REQUEST: usize = 500;

/// The source's topics.
#[derive(Default)]
pub(crate) struct Survey {
    /// All topics.
    pub(crate) catalog: Catalog,
    /// The topics that match the mirror's patterns or belong to the mirror already, except promoted ones.
    pub(crate) topics: Vec<(Topic, Vec<Setting>)>,
    /// The topics of that kind that can't be copied, each with the problem.
    pub(crate) problems: Vec<(String, String)>,
    /// The matching topics that are queues.
    pub(crate) queues: Vec<String>,
}

pub(crate) async fn survey(node: &Node, link: &Link) -> Result<Survey, String> {
    let mut survey = Survey { catalog: link.source.catalog(None).await?, ..Survey::default() };
    let image = node.image();
    let released = image.mirror(&link.definition.name).map(|mirror| &mirror.released);
    let is_wanted = |topic: &&Topic| match image.topic(&topic.name) {
        Some(local) if local.mirror.as_ref().is_some_and(|it| it.mirror == link.definition.name) => {
            local.mirrored().is_some()
        }
        _ if released.is_some_and(|names| names.contains(&topic.name)) => false,
        _ => !topic.is_internal && link.selection.has_topic(&topic.name),
    };
    let names: Vec<String> = survey.catalog.topics.values().filter(is_wanted).map(|it| it.name.clone()).collect();
    let keys = [COPIED_SETTINGS, &[QUEUE_SOURCE, TIMESTAMP_DIFFERENCE]].concat();
    for some in names.chunks(TOPICS_PER_REQUEST) {
        let mut described = link.source.client.describe_topic_settings(some, &keys).await.map_err(explain)?;
        for name in some {
            let is_queue = |it: &Setting| it.name == QUEUE_SOURCE && it.value.as_ref().is_some_and(|it| !it.is_empty());
            let problem = match described.remove(name).unwrap_or(Err(ErrorCode::UnknownServerError)) {
                Ok(settings) if settings.iter().any(is_queue) => {
                    survey.queues.push(name.clone());
                    continue;
                }
                Ok(settings) => {
                    survey.topics.push((survey.catalog.topics[name].clone(), modernized(settings)));
                    continue;
                }
                Err(ErrorCode::UnknownTopicOrPartition) => continue, // it is being created or deleted
                Err(ErrorCode::TopicAuthorizationFailed) => {
                    format!("the source's user lacks DescribeConfigs on the topic {name}; grant it")
                }
                Err(error) => format!("the settings of {name} can't be read at the source: {}", error.name()),
            };
            survey.problems.push((name.clone(), problem));
        }
    }
    Ok(survey)
}
