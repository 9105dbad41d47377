//! Lists what a mirror will copy, and warns of what it will not.

use std::collections::BTreeMap;

use client::{SettingSource, Topic};
use mirror_api::{Plan, PlannedTopic};
use node::Node;

use crate::link::Link;
use crate::source::Ranges;
use crate::sync::{self, COPIED_SETTINGS, Defaults, Survey, TIMESTAMP_DIFFERENCE};

/// The start of the warning about a pattern without topics.
pub(super) const UNMATCHED: &str = "no topic to copy matches";

/// The end of the names of Kafka Streams' topics whose records are deleted once they are consumed.
const REPARTITION: &str = "-repartition";

/// The maximum number of topics in one request for all their settings.
const TOPICS_PER_REQUEST: usize = 200;

/// Returns the plan without the groups.
pub(super) async fn plan(node: &Node, link: &Link, survey: &Survey, topics: &[Topic], ranges: &Ranges) -> Plan {
    let mut warnings = warnings(node, link, survey);
    let mut purged =
        topics.iter().filter(|it| it.name.ends_with(REPARTITION) && !link.selection.accepts_loss(&it.name));
    if let Some(topic) = purged.next() {
        warnings.push(format!(
            "Kafka Streams deletes the consumed records of {}, which stops a copy that lags; add --accept-loss \
             '.*{REPARTITION}'",
            topic.name
        ));
    }
    warnings.extend(uncopied_settings(link, topics).await);
    let replication_factor = sync::replication_factor(node, &node.image(), link);
    Plan { topics: sizes(link, topics, ranges).await, groups: 0, replication_factor, warnings }
}

async fn sizes(link: &Link, topics: &[Topic], ranges: &Ranges) -> Vec<PlannedTopic> {
    let directories = link.source.client.log_dirs(topics).await.unwrap_or_default();
    let planned = |Topic { name, partitions, .. }: &Topic| {
        let keys = || partitions.iter().map(|partition| (name.clone(), partition.index));
        let records =
            keys().filter_map(|key| ranges.get(&key)).map(|it| it.end - it.start).fold(0, i64::saturating_add);
        let mut sizes = keys().map(|key| directories.iter().filter_map(|it| it.replicas.get(&key)).max());
        let size_bytes = sizes.try_fold(0, |sum: i64, size| Some(sum.saturating_add(*size?)));
        PlannedTopic { name: name.clone(), partitions: partitions.len(), records, size_bytes }
    };
    topics.iter().map(planned).collect()
}

/// Returns a warning for each setting that topics of the source override, and that their copies will not get.
async fn uncopied_settings(link: &Link, topics: &[Topic]) -> Vec<String> {
    let is_copied = |name: &str| {
        COPIED_SETTINGS.contains(&name)
            || name == TIMESTAMP_DIFFERENCE
            || link.definition.options.topic_settings.contains_key(name)
    };
    let mut uncopied = BTreeMap::<String, Vec<String>>::new();
    for some in topics.chunks(TOPICS_PER_REQUEST) {
        let names: Vec<String> = some.iter().map(|topic| topic.name.clone()).collect();
        // The survey has reported the errors of the same request.
        for (topic, settings) in link.source.client.describe_topic_settings(&names, &[]).await.unwrap_or_default() {
            for setting in
                settings.into_iter().flatten().filter(|it| it.source == SettingSource::Topic && !is_copied(&it.name))
            {
                uncopied.entry(setting.name).or_default().push(topic.clone());
            }
        }
    }
    let warning =
        |(name, topics)| format!("the setting {name} of {} is not copied", crate::shortened(topics, 3).join(", "));
    uncopied.into_iter().map(warning).collect()
}

/// Counts the groups, and returns the problems with reading their offsets.
pub(super) async fn check_groups(link: &Link, plan: &mut Plan) -> Result<Vec<String>, String> {
    let (shared, groups): (Vec<_>, Vec<_>) =
        sync::source_groups(link).await?.into_iter().partition(|it| it.kind == "share");
    plan.warnings
        .extend(shared.iter().map(|group| format!("the progress of the share group {} is not copied", group.id)));
    if groups.is_empty() {
        plan.warnings.push("no group matches; the source lists only groups on which its user has Describe".to_owned());
    }
    plan.groups = groups.len();
    Ok(sync::read_commits(link, &groups.into_iter().map(|group| group.id).collect::<Vec<_>>()).await.1)
}

fn warnings(node: &Node, link: &Link, survey: &Survey) -> Vec<String> {
    let copied = survey.catalog.topics.keys().filter(|it| link.selection.has_topic(it) && !survey.queues.contains(it));
    let used = link.selection.used_patterns(&copied.map(String::as_str).collect::<Vec<_>>());
    let unused = link.definition.options.topics.iter().zip(used).filter(|(_, is_used)| !is_used);
    let unused = unused.map(|(pattern, _)| {
        format!(
            "{UNMATCHED} '{pattern}'; it must match a whole name, and the source's user needs Describe on the topic"
        )
    });
    let queues = survey.queues.iter().map(|name| format!("{name} is a queue, and is not copied; create it again here"));
    let defaults = Defaults::of(&node.config());
    let rejected = survey.topics.iter().flat_map(|(topic, settings)| {
        let (_, rejected) = defaults.translate(settings, &BTreeMap::new());
        rejected.into_iter().map(|setting| format!("{setting} of {} is not valid here, and is not copied", topic.name))
    });
    let excluded = survey.topics.iter().filter(|(topic, _)| !link.selection.has_topic(&topic.name));
    let excluded =
        excluded.map(|(it, _)| format!("{} no longer matches, but is copied as long as it exists here", it.name));
    excluded.chain(unused).chain(queues).chain(rejected).collect()
}
