//! Checks a source, and creates or alters a mirror. All problems are reported together, before anything is changed.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::Topic;
use config::Owner;
use controller::{MIRROR_VERSION, MirrorChange, TopicImage};
use mirror_api::{Definition, Plan, SCHEMAS, TopicState};
use model::{TopicId, TopicName};
use node::{Node, is_queue};

use super::plan::{UNMATCHED, check_groups, plan};
use super::{not_changed, probe, require_level_2};
use crate::link::Link;
use crate::service::MirrorService;
use crate::source::{explain, resolve};
use crate::sync::{COPIED_SETTINGS, Survey};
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
    let image = service.image();
    if image.features().level(MIRROR_VERSION) < 1 {
        return Err("mirrors are not enabled; upgrade all brokers, and run `tidelog cluster upgrade`".to_owned());
    }
    TopicName::parse(&mirror.name).map_err(|_| "a mirror's name has 1 to 249 letters, digits, '.', '_' or '-'")?;
    let existing = image.mirror(&mirror.name).map(|it| &it.definition);
    if reverse && image.mirrored_topics(&mirror.name).any(|(_, it)| it.state == TopicState::Promoted) {
        let name = &mirror.name;
        return Err(format!("the mirror '{name}' is from an earlier switch; give the new one another name"));
    }
    if existing.is_some_and(|it| (&it.source, &it.options) != (&mirror.source, &mirror.options)) {
        return Err(format!("the mirror '{}' exists with other settings; use `tidelog mirror alter`", mirror.name));
    }
    mirror.cluster_id = existing.map(|it| it.cluster_id.clone()).unwrap_or_default();
    let (mut plan, cluster_id, reversed) = check(service, &mirror, reverse).await?;
    if plan.topics.iter().all(|topic| topic.name == SCHEMAS) && plan.warnings.iter().any(|it| it.starts_with(UNMATCHED))
    {
        return Err(plan.warnings.join("\n"));
    }
    if !dry_run && existing.is_none() {
        mirror.cluster_id = cluster_id;
        let change =
            MirrorChange::Create { source: mirror.source.clone().into(), options: mirror.options.clone(), reversed };
        plan.warnings.extend(apply(service, &mirror, change).await?);
    }
    Ok(plan)
}

pub(super) async fn alter(service: &MirrorService, mirror: Definition) -> Result<Plan, String> {
    let (mut plan, _, _) = check(service, &mirror, false).await?;
    let change = MirrorChange::Alter { source: mirror.source.clone().into(), options: mirror.options.clone() };
    plan.warnings.extend(apply(service, &mirror, change).await?);
    Ok(plan)
}

/// Makes the change, and creates the topics at once. Returns their problems.
async fn apply(service: &MirrorService, mirror: &Definition, change: MirrorChange) -> Result<Vec<String>, String> {
    service.controller.change_mirror(mirror, change).await.map_err(not_changed)?;
    service.mirrors.read_files(service).await;
    let link = service.mirrors.link(service.node(), &mirror.name)?;
    let problems =
        if link.is_paused(service.node()) { Vec::new() } else { sync::copy_topics_and_acls(service, &link).await };
    Ok(shortened(problems, MAX_LINES))
}

/// Returns the plan, the source's cluster id, and the topics to reverse.
async fn check(
    service: &MirrorService,
    mirror: &Definition,
    reverse: bool,
) -> Result<(Plan, String, Reversed), String> {
    let (node, image, options) = (service.node(), service.image(), &mirror.options);
    check_options(node, mirror)?;
    let link = &Link::new(node, mirror.clone(), resolve(&node.env, &mirror.source).await)?;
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
    let topics: Vec<Topic> = survey.topics.iter().map(|(topic, _)| topic.clone()).collect();
    problems.extend(probe::check_read(link, topics.iter().chain(unreadable).collect()).await);
    let new: Vec<Topic> = topics.iter().filter(|topic| image.topic(&topic.name).is_none()).cloned().collect();
    let ranges = link.source.ranges(&topics).await;
    problems.extend(probe::check_formats(link, &new, &ranges).await);
    let (replicas, brokers) = (sync::replication_factor(node, &image, link), image.brokers().count());
    if !(1..=brokers).contains(&replicas) {
        problems.push(format!("the replication factor must be between 1 and {brokers}, the number of brokers"));
    }
    if options.acls && service.config().authorizer().is_none() {
        problems.push("this cluster does not enforce ACLs; start it with --secure, or omit --acls".to_owned());
    } else if options.acls {
        problems.extend(sync::source_acls(link).await.and_then(|acls| sync::check_principals(node, &acls)).err());
    }
    let mut plan = plan(node, link, &survey, &topics, &ranges).await;
    problems.extend(check_groups(link, &mut plan).await.unwrap_or_else(|err| vec![err]));
    if !problems.is_empty() {
        return Err(shortened(problems, MAX_LINES).join("\n"));
    }
    plan.warnings = shortened(plan.warnings, MAX_LINES);
    Ok((plan, survey.catalog.cluster_id, reversed))
}

/// Checks the options that do not depend on the source.
fn check_options(node: &Node, Definition { source, options, .. }: &Definition) -> Result<(), String> {
    let of_level_2 = [
        (source.file.is_some(), "--source-config-on-brokers"),
        (source.login.as_ref().is_some_and(|login| login.token_service.is_some()), "OAUTHBEARER"),
        (!options.accept_loss.is_empty(), "--accept-loss"),
        (!options.topic_settings.is_empty(), "--set"),
    ];
    of_level_2.into_iter().filter(|(is_used, _)| *is_used).try_for_each(|(_, what)| require_level_2(node, what))?;
    if let Some(name) = COPIED_SETTINGS.iter().find(|name| options.topic_settings.contains_key(**name)) {
        return Err(format!("{name} follows the source; set it there, or here after the promotion"));
    }
    Owner::Topic.check_new(&options.topic_settings, &node.config()).map_err(|err| err.to_string())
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
        return Err("the source mirrors none of these topics from this cluster; check --source and --topics".to_owned());
    }
    // The source may still copy and promote such a topic, and it would stay writable here.
    let is_left = |topic: &&Arc<TopicImage>| {
        let is_reversed = reversed.iter().any(|(id, _)| *id == topic.id);
        link.selection.has_topic(topic.name.as_str()) && topic.mirrored().is_none() && !is_queue(topic) && !is_reversed
    };
    if let Some(topic) = image.topics().find(is_left) {
        return Err(format!("the source has no copy of {}; wait until it has one, or use --exclude", topic.name));
    }
    Ok(reversed)
}
