//! Checks a source, and creates or alters a mirror. All problems are reported together, before anything is changed.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{FetchSession, OffsetAt, Position, Topic};
use controller::{MIRROR_VERSION, MirrorChange};
use mirror_api::{Definition, Plan, PlannedTopic};
use model::{BrokerId, ErrorCode, TopicId, TopicName};
use node::Node;

use super::not_changed;
use crate::link::Link;
use crate::selection::SCHEMAS;
use crate::service::MirrorService;
use crate::source::explain;
use crate::sync::{Defaults, Survey};
use crate::{shortened, sync};

/// The maximum number of problems, and of warnings, in a response.
const MAX_LINES: usize = 30;

/// The local topics that become copies, each with its id at the source.
type Reversed = Vec<(TopicId, TopicId)>;

pub(super) async fn create(
    service: &MirrorService,
    mut mirror: Definition,
    reverse: bool,
    dry_run: bool,
) -> Result<Plan, String> {
    let (node, image) = (service.node(), service.image());
    if image.features().level(MIRROR_VERSION) < 1 {
        return Err("mirrors are not enabled; upgrade all brokers, and run `tidelog cluster upgrade`".to_owned());
    }
    TopicName::parse(&mirror.name).map_err(|_| "a mirror's name has 1 to 249 letters, digits, '.', '_' or '-'")?;
    let existing = image.mirror(&mirror.name).map(|it| &it.definition);
    if existing.is_some_and(|it| (&it.source, &it.options) != (&mirror.source, &mirror.options)) {
        return Err(format!("the mirror '{}' exists with other settings; use `tidelog mirror alter`", mirror.name));
    }
    mirror.cluster_id = existing.map(|it| it.cluster_id.clone()).unwrap_or_default();
    let (mut plan, cluster_id, reversed) = check(service, &Link::new(node, mirror.clone())?, reverse).await?;
    if plan.topics.iter().all(|topic| topic.name == SCHEMAS) && plan.warnings.iter().any(|it| it.starts_with(UNMATCHED))
    {
        return Err(plan.warnings.join("\n"));
    }
    if !dry_run && existing.is_none() {
        mirror.cluster_id = cluster_id;
        let change = MirrorChange::Create { source: mirror.source.clone(), options: mirror.options.clone(), reversed };
        plan.warnings.extend(apply(service, &mirror, change).await?);
    }
    Ok(plan)
}

pub(super) async fn alter(service: &MirrorService, mirror: Definition) -> Result<Plan, String> {
    let (mut plan, _, _) = check(service, &Link::new(service.node(), mirror.clone())?, false).await?;
    let change = MirrorChange::Alter { source: mirror.source.clone(), options: mirror.options.clone() };
    plan.warnings.extend(apply(service, &mirror, change).await?);
    Ok(plan)
}

/// Makes the change, and creates the topics at once. Returns their problems.
async fn apply(service: &MirrorService, mirror: &Definition, change: MirrorChange) -> Result<Vec<String>, String> {
    service.controller.change_mirror(mirror, change).await.map_err(not_changed)?;
    let link = service.mirrors.link(service.node(), &mirror.name)?;
    let problems =
        if link.is_paused(service.node()) { Vec::new() } else { sync::copy_topics_and_acls(service, &link).await };
    Ok(shortened(problems, MAX_LINES))
}

/// The start of the warning about a pattern without topics.
const UNMATCHED: &str = "no topic to copy matches";

/// Returns the plan, the source's cluster id, and the topics to reverse.
async fn check(service: &MirrorService, link: &Link, reverse: bool) -> Result<(Plan, String, Reversed), String> {
    let (node, image, options) = (service.node(), service.image(), &link.definition.options);
    let survey = sync::survey(node, link).await?;
    if survey.catalog.cluster_id == image.cluster_id() {
        return Err("the source is this cluster; specify the other cluster with --source".to_owned());
    }
    let reversed = if reverse { reversible(node, link, &survey).await? } else { Reversed::new() };
    let mut problems: Vec<String> = survey.problems.iter().map(|(_, problem)| problem.clone()).collect();
    for local in survey.topics.iter().filter_map(|(topic, _)| image.topic(&topic.name)) {
        let is_ours = local.mirror.as_ref().is_some_and(|it| it.mirror == link.definition.name);
        if !is_ours && !reversed.iter().any(|(id, _)| *id == local.id) {
            problems.push(sync::conflict(local.name.as_str()));
        }
    }
    let unreadable = survey.problems.iter().map(|(name, _)| &survey.catalog.topics[name]);
    problems.extend(check_read(link, survey.topics.iter().map(|(topic, _)| topic).chain(unreadable).collect()).await);
    let (replicas, brokers) = (sync::replication_factor(node, &image, link), image.brokers().count());
    if !(1..=brokers).contains(&replicas) {
        problems.push(format!("the replication factor must be between 1 and {brokers}, the number of brokers"));
    }
    if options.acls && service.config().authorizer().is_none() {
        problems.push("this cluster does not enforce ACLs; start it with --secure, or omit --acls".to_owned());
    } else if options.acls {
        problems.extend(sync::source_acls(link).await.err());
    }
    let mut plan = Plan { topics: sizes(link, &survey).await, groups: 0, warnings: warnings(node, link, &survey) };
    problems.extend(check_groups(link, &mut plan).await.unwrap_or_else(|err| vec![err]));
    if !problems.is_empty() {
        return Err(shortened(problems, MAX_LINES).join("\n"));
    }
    plan.warnings = shortened(plan.warnings, MAX_LINES);
    Ok((plan, survey.catalog.cluster_id, reversed))
}

/// Returns the matching topics that the source has mirrored from this cluster.
async fn reversible(node: &Node, link: &Link, survey: &Survey) -> Result<Reversed, String> {
    let (image, mirrors) = (node.image(), link.source.client.mirrors(None).await.map_err(explain)?);
    let copies = mirrors.iter().filter(|mirror| mirror.cluster_id == image.cluster_id()).flat_map(|it| &it.topics);
    let copies: BTreeMap<TopicId, TopicId> = copies.map(|topic| (topic.id, topic.source_id)).collect();
    let pair = |(topic, _): &(Topic, _)| Some((image.topic_by_id(*copies.get(&topic.id)?)?, topic.id));
    let mut reversed = Reversed::new();
    for (local, source_id) in survey.topics.iter().filter_map(pair) {
        if image.topology().queue_of_topic(local.id).is_some() {
            return Err(format!("{} stores an AMQP queue, so it can't become a copy; use --exclude", local.name));
        }
        if let Some(other) = local.mirrored().filter(|it| it.mirror != link.definition.name) {
            return Err(format!("{} is a copy in the mirror '{}'; promote it first", local.name, other.mirror));
        }
        reversed.push((local.id, source_id));
    }
    if reversed.is_empty() {
        let advice = "without that mirror, delete the topics here, and copy them again without --reverse";
        return Err(format!("the source mirrors none of these topics from this cluster; {advice}"));
    }
    Ok(reversed)
}

/// Tries a fetch from each topic, beyond its end. Returns the problems.
async fn check_read(link: &Link, topics: Vec<&Topic>) -> Vec<String> {
    let (mut sessions, mut problems) = (BTreeMap::<BrokerId, FetchSession>::new(), Vec::new());
    for topic in topics {
        // Every leader is contacted, so that an unreachable one is found.
        let led: BTreeMap<BrokerId, i32> =
            topic.partitions.iter().filter_map(|it| Some((it.leader?, it.index))).collect();
        for (leader, index) in led {
            let session =
                sessions.entry(leader).or_insert_with(|| FetchSession::new(link.source.client.clone(), leader));
            session.set(
                &(topic.name.as_str().into(), index),
                Position { topic_id: topic.id, offset: i64::MAX, leader_epoch: -1 },
            );
        }
    }
    for session in sessions.values_mut() {
        match session.fetch(Duration::ZERO, 1).await {
            Ok(fetched) => {
                let denied = fetched.iter().filter(|part| part.error == ErrorCode::TopicAuthorizationFailed);
                problems.extend(
                    denied.map(|part| format!("the source's user lacks Read on the topic {}; grant it", part.key.0)),
                );
            }
            Err(err) => problems.push(explain(err)),
        }
    }
    problems.sort();
    problems.dedup();
    problems
}

/// Counts the groups, and returns the problems with reading their offsets.
async fn check_groups(link: &Link, plan: &mut Plan) -> Result<Vec<String>, String> {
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

async fn sizes(link: &Link, survey: &Survey) -> Vec<PlannedTopic> {
    let topics: Vec<Topic> = survey.topics.iter().map(|(topic, _)| topic.clone()).collect();
    let starts = link.source.client.known_offsets(&topics, OffsetAt::Start).await;
    let ends = link.source.client.known_offsets(&topics, OffsetAt::End).await;
    let planned = |Topic { name, partitions, .. }: Topic| {
        let keys = partitions.iter().map(|partition| (name.clone(), partition.index));
        let records = keys.filter_map(|key| Some(ends.get(&key)? - starts.get(&key)?)).fold(0, i64::saturating_add);
        PlannedTopic { name, partitions: partitions.len(), records }
    };
    topics.into_iter().map(planned).collect()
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
        excluded.map(|(it, _)| format!("{} no longer matches, but is copied until you delete it here", it.name));
    excluded.chain(unused).chain(queues).chain(rejected).collect()
}
