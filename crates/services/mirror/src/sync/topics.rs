//! Makes the local topics follow the source's: new topics, partitions, settings and leader epochs.

use client::{Setting, Topic};
use controller::placement::internal_replicas;
use controller::{
    ClusterImage, Growth, Layout, MirrorChange, MirroredSpec, Resource, SettingsChange, SubmitError, TopicImage,
    TopicSpec,
};
use model::{ErrorCode, PartitionId, TopicName};
use node::Node;

use super::{Defaults, Survey, survey};
use crate::link::Link;
use crate::service::MirrorService;
use crate::source::origin;

/// The distance that a partition's leader epoch keeps from the source's. It is raised when half of that is left. No
/// shard holds that many elections before all brokers know of a raise, so each epoch keeps its one leader.
const EPOCH_HEADROOM: i32 = 1 << 16;

/// The replication factor of new topics, if the cluster has enough brokers and no larger default.
const REPLICAS: usize = 3;

/// The maximum number of topics in one command, and of partitions that one command creates.
const MAX_TOPICS: usize = 500;
const MAX_PARTITIONS: usize = 5_000;

/// The name of a topic, and its problem.
type Problems = Vec<(String, String)>;

/// Copies the metadata of topics once. Returns the survey of the source, with all problems of single topics.
pub(crate) async fn copy_topics(service: &MirrorService, link: &Link) -> Result<Survey, String> {
    let (node, name) = (service.node(), &link.definition.name);
    super::reversal::finish(service, link).await?;
    let before = node.image();
    let Survey { catalog, topics, mut problems, queues } = survey(node, link).await?;
    for (topic, mirrored) in before.mirrored_topics(name).filter(|(topic, _)| topic.mirrored().is_some()) {
        let name = topic.name.to_string();
        problems.extend(origin(&catalog, &name, mirrored).err().map(|err| (name, err)));
    }
    let (image, mut new, mut known) = (node.image(), Vec::new(), Vec::new());
    for (source, settings) in &topics {
        match image.topic(&source.name).map(|local| (local, local.mirror.as_ref().filter(|it| it.mirror == *name))) {
            None => new.push((source, &settings[..])),
            Some((_, None)) => problems.push((source.name.clone(), conflict(&source.name))),
            Some((local, Some(mirrored))) => {
                let follows = mirrored.state.is_copy() && origin(&catalog, &source.name, mirrored).is_ok();
                if follows && local.partitions.len() > source.partitions.len() {
                    problems.push((source.name.clone(), lacks_partitions(name, local, source)));
                }
                known.extend(follows.then_some((&**local, source, &settings[..])));
            }
        }
    }
    let changed = async {
        problems.extend(create(service, link, &new).await?);
        problems.extend(add_partitions(node, &known).await?);
        raise_epochs(node, link, &known).await?;
        problems.extend(copy_settings(node, &known).await?);
        Ok::<(), SubmitError>(())
    };
    changed.await.map_err(|err| format!("topics can't be changed: {err}"))?;
    Ok(Survey { catalog, topics, problems, queues })
}

fn lacks_partitions(mirror: &str, local: &TopicImage, Topic { name, partitions, .. }: &Topic) -> String {
    format!(
        "{name} has {} partitions here, and only {} at the source; save the records of the others, and replace the topic with \
         `tidelog mirror resync {mirror} --topic {name}`",
        local.partitions.len(),
        partitions.len()
    )
}

/// Describes a source topic whose name is taken.
pub(crate) fn conflict(name: &str) -> String {
    format!("{name} is not copied, because this cluster has another topic of that name; use --exclude")
}

async fn create(service: &MirrorService, link: &Link, new: &[(&Topic, &[Setting])]) -> Result<Problems, SubmitError> {
    let (node, mut problems) = (service.node(), Problems::new());
    let (defaults, replication_factor) = (Defaults::of(&node.config()), replication_factor(node, &node.image(), link));
    let mut chunks: Vec<Vec<MirroredSpec>> = Vec::new();
    for (source, settings) in new.iter().filter(|(source, _)| !source.partitions.is_empty()) {
        let Ok(name) = TopicName::parse(&source.name) else {
            problems.push((source.name.clone(), format!("{:?} is not a valid topic name; use --exclude", source.name)));
            continue;
        };
        let mut configs = service.new_topic_settings();
        configs.extend(link.definition.options.topic_settings.clone());
        let (changes, _) = defaults.translate(settings, &configs);
        configs.extend(changes.into_iter().filter_map(|change| Some((change.name, change.value?))));
        let layout = Layout::Spread { partitions: source.partitions.len(), replication_factor };
        let base_epoch =
            source.partitions.iter().fold(0, |max, it| it.leader_epoch.max(max)).saturating_add(EPOCH_HEADROOM);
        let spec = MirroredSpec { topic: TopicSpec { name, layout, configs }, source_id: source.id, base_epoch };
        let partitions = |chunk: &[MirroredSpec]| chunk.iter().map(|it| it.topic.layout.partitions()).sum::<usize>();
        match chunks.last_mut() {
            Some(chunk)
                if chunk.len() < MAX_TOPICS && partitions(chunk) + source.partitions.len() <= MAX_PARTITIONS =>
            {
                chunk.push(spec);
            }
            _ => chunks.push(vec![spec]),
        }
    }
    for specs in chunks {
        for (spec, result) in specs.iter().zip(node.controller.add_mirrored_topics(&link.definition, &specs).await?) {
            let (name, rejection) = (spec.topic.name.to_string(), result.err());
            // Another broker may have been faster, or a client.
            if node.image().topic(&name).is_some_and(|topic| topic.mirror.is_none()) {
                problems.push((name.clone(), conflict(&name)));
            }
            let rejection = rejection.filter(|rejection| rejection.code != ErrorCode::TopicAlreadyExists);
            problems
                .extend(rejection.map(|reason| (name.clone(), format!("{name} can't be created: {}", reason.message))));
        }
    }
    Ok(problems)
}

/// Returns the replication factor of a mirror's new topics.
pub(crate) fn replication_factor(node: &Node, image: &ClusterImage, link: &Link) -> usize {
    let default = usize::try_from(node.config().default_replication_factor()).unwrap_or(1);
    let chosen = link.definition.options.replication_factor.map(usize::from);
    chosen.unwrap_or_else(|| internal_replicas(image, default.max(REPLICAS)))
}

/// A local topic, its source, and the source's settings.
type Known<'a> = (&'a TopicImage, &'a Topic, &'a [Setting]);

async fn add_partitions(node: &Node, known: &[Known<'_>]) -> Result<Problems, SubmitError> {
    let mut problems = Problems::new();
    for (local, source, _) in known.iter().filter(|(local, source, _)| local.partitions.len() < source.partitions.len())
    {
        let count = i32::try_from(source.partitions.len()).unwrap_or(i32::MAX);
        let growth = Growth { topic: local.name.clone(), count, assignments: None };
        let rejection = node.controller.create_partitions(vec![growth]).await?.into_iter().find_map(Result::err);
        // Another broker may have been faster.
        let is_behind =
            node.image().topic_by_id(local.id).is_some_and(|it| it.partitions.len() < source.partitions.len());
        let problem =
            rejection.filter(|_| is_behind).map(|reason| format!("{} can't grow: {}", local.name, reason.message));
        problems.extend(problem.map(|problem| (source.name.clone(), problem)));
    }
    Ok(problems)
}

async fn raise_epochs(node: &Node, link: &Link, known: &[Known<'_>]) -> Result<(), SubmitError> {
    let (image, mut raised) = (node.image(), Vec::new());
    for (local, source, _) in known {
        for partition in &source.partitions {
            let (id, epoch) = (PartitionId { topic: local.id, index: partition.index }, partition.leader_epoch.max(0));
            if image.partition(id).is_some_and(|it| it.base_epoch < epoch.saturating_add(EPOCH_HEADROOM / 2)) {
                raised.push((id, epoch.saturating_add(EPOCH_HEADROOM)));
            }
        }
    }
    for some in raised.chunks(MAX_PARTITIONS) {
        node.controller.change_mirror(&link.definition, MirrorChange::RaiseEpochs(some.to_vec())).await?;
    }
    Ok(())
}

async fn copy_settings(node: &Node, known: &[Known<'_>]) -> Result<Problems, SubmitError> {
    let (defaults, mut problems) = (Defaults::of(&node.config()), Problems::new());
    let changed = known.iter().map(|(local, _, settings)| {
        let (changes, _) = defaults.translate(settings, &local.configs);
        SettingsChange { resource: Resource::Topic(local.name.clone()), replace: false, changes }
    });
    let changed: Vec<SettingsChange> = changed.filter(|change| !change.changes.is_empty()).collect();
    for some in changed.chunks(MAX_TOPICS) {
        for (change, result) in some.iter().zip(node.controller.set_settings(some.to_vec()).await?) {
            let name = change.resource.name().to_string();
            problems.extend(
                result.err().map(|reason| (name.clone(), format!("{name} can't be altered: {}", reason.message))),
            );
        }
    }
    Ok(problems)
}
