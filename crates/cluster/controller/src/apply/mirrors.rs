//! Applies the command that changes mirrors. Every replica must get the same result, using only the image and the
//! command.

use std::collections::BTreeMap;
use std::sync::Arc;

use mirror_api::{Definition, MirroredTopic, TopicState};
use model::{ErrorCode, PartitionId, TopicId};
use security::Acl;

use super::{Outcome, Rejection, topics};
use crate::command::{ChangeMirror, MirrorChange, NewTopic};
use crate::features::MIRROR_VERSION;
use crate::image::{Draft, MirrorImage, PartitionImage, TopicImage};

/// The maximum number of mirrors. Each one has connections and buffers on every broker.
const MAX_MIRRORS: usize = 32;

pub(super) fn change(draft: &mut Draft, command: ChangeMirror, index: u64) -> Result<Outcome, Rejection> {
    let ChangeMirror { name, cluster_id, change } = command;
    let found = draft.image().mirror(&name).filter(|it| it.definition.cluster_id == cluster_id);
    let mut mirror = match (found, &change) {
        (_, MirrorChange::Create { .. }) => MirrorImage::default(),
        (Some(found), _) => MirrorImage::clone(found),
        (None, _) => return Err(Rejection::new(ErrorCode::ResourceNotFound, format!("there is no mirror '{name}'"))),
    };
    let all = |draft: &Draft| draft.image().mirrored_topics(&name).map(|(topic, _)| topic.id).collect::<Vec<_>>();
    if change.reserves_names() && has_level_2(draft) {
        mirror.reserved_at = Some(index);
    }
    match change {
        MirrorChange::Create { source, options, reversed } => {
            mirror.definition =
                Definition { name: name.clone(), source: *source, cluster_id, options, is_paused: false };
            create(draft, &mirror.definition, &reversed)?;
        }
        MirrorChange::Alter { source, options } => {
            (mirror.definition.source, mirror.definition.options) = (*source, options);
        }
        MirrorChange::Delete { delete_topics } => return delete(draft, &name, delete_topics),
        MirrorChange::AddTopics(new) => {
            return Ok(Outcome::TopicsCreated(new.into_iter().map(|new| add_topic(draft, &name, new)).collect()));
        }
        MirrorChange::Pause(topics) => {
            mirror.definition.is_paused |= topics.is_empty();
            set_state(draft, &name, &topics, TopicState::Copying, TopicState::Paused);
        }
        MirrorChange::Resume { topics, accept_loss } => {
            mirror.definition.is_paused &= !topics.is_empty();
            let topics = if topics.is_empty() { all(draft) } else { topics };
            set_state(draft, &name, &topics, TopicState::Paused, TopicState::Copying);
            topics.iter().for_each(|id| edit(draft, &name, *id, &mut |topic, _| retry_stopped(topic, accept_loss)));
        }
        MirrorChange::Reversed(topics) => set_state(draft, &name, &topics, TopicState::Reversing, TopicState::Copying),
        MirrorChange::Promote(topics) => {
            mirror.has_deleted_copy &= topics.is_empty();
            for (id, ends) in topics {
                edit(draft, &name, id, &mut |topic, _| promote(topic, &ends));
            }
        }
        MirrorChange::Stop(stops) => edit_partitions(draft, &name, stops, |topic, (index, _), stop| {
            topic.stopped.insert(index, stop.clone());
            topic.accepts_loss.remove(&index);
        }),
        MirrorChange::CaughtUp(ids) => {
            edit_partitions(draft, &name, ids.into_iter().map(|id| (id, ())).collect(), |topic, (index, _), ()| {
                topic.accepts_loss.remove(&index);
            });
        }
        MirrorChange::RaiseEpochs(mut epochs) => {
            // A move ends with an epoch from the old shard, which may not have applied the raise.
            epochs.retain(|(id, _)| draft.image().move_of(*id).is_none());
            edit_partitions(draft, &name, epochs, |_, (_, it), epoch| it.base_epoch = it.base_epoch.max(*epoch));
        }
        MirrorChange::CopyAcls { add, remove } => copy_acls(draft, &mut mirror, add, remove)?,
        MirrorChange::Resync { copies, released, force } => resync(draft, &mut mirror, &copies, &released, force)?,
        MirrorChange::BeginRollback { topic, producer } => begin_rollback(draft, &name, topic, producer)?,
        MirrorChange::FinishRollback { topic, keeps_records } => {
            finish_rollback(draft, &mut mirror, topic, keeps_records)?
        }
    }
    if draft.image().mirror(&name).is_none_or(|old| **old != mirror) {
        draft.put_mirror(mirror);
    }
    Ok(Outcome::MirrorChanged)
}

fn create(draft: &mut Draft, mirror: &Definition, reversed: &[(TopicId, TopicId)]) -> Result<(), Rejection> {
    let (image, name) = (draft.image(), &mirror.name);
    if image.features().level(MIRROR_VERSION) < 1 {
        return Err(Rejection::new(ErrorCode::UnsupportedVersion, "mirrors are not enabled"));
    }
    if image.mirror(name).is_some() {
        return Err(Rejection::invalid_request(format!("the mirror '{name}' exists already")));
    }
    if image.mirrors().count() >= MAX_MIRRORS {
        return Err(Rejection::invalid_request(format!("a cluster has at most {MAX_MIRRORS} mirrors; delete one")));
    }
    let demote = |(id, source_id): &(TopicId, TopicId)| {
        let is_free = |it: &&Arc<TopicImage>| it.mirrored().is_none() && image.topology().queue_of_topic(*id).is_none();
        let topic = image.topic_by_id(*id).filter(is_free).ok_or_else(|| Rejection::stale("a topic has changed"))?;
        let mirror = Some(MirroredTopic::new(name, *source_id, TopicState::Reversing));
        Ok(TopicImage { mirror, ..TopicImage::clone(topic) })
    };
    for topic in reversed.iter().map(demote).collect::<Result<Vec<_>, Rejection>>()? {
        draft.put_topic(topic);
    }
    Ok(())
}

fn delete(draft: &mut Draft, name: &str, delete_topics: bool) -> Result<Outcome, Rejection> {
    let all: Vec<Arc<TopicImage>> = draft.image().mirrored_topics(name).map(|(topic, _)| topic.clone()).collect();
    if let Some(topic) = all.iter().find(|topic| topic.mirrored().is_some_and(|it| !it.state.is_copy())) {
        let topic = &topic.name;
        return Err(Rejection::invalid_request(format!(
            "{topic} is the original, not a copy; first cancel its switch or rollback with `tidelog mirror promote \
             {name} --topic {topic} --force`"
        )));
    }
    if let Some(topic) = all.iter().find(|topic| !delete_topics && topic.mirrored().is_some()) {
        let message = format!("{} is not promoted; promote the mirror's topics, or add --delete-topics", topic.name);
        return Err(Rejection::invalid_request(message));
    }
    for topic in all {
        match topic.mirrored() {
            Some(_) => drop(topics::remove(draft, topic.id)),
            None => drop(draft.put_topic(TopicImage { mirror: None, ..TopicImage::clone(&topic) })),
        }
    }
    draft.remove_mirror(name);
    Ok(Outcome::MirrorChanged)
}

fn add_topic(
    draft: &mut Draft,
    name: &str,
    (new, source_id): (NewTopic, TopicId),
) -> Result<Arc<TopicImage>, Rejection> {
    let topic = Arc::unwrap_or_clone(topics::create_one(draft, new)?);
    Ok(draft.put_topic(TopicImage { mirror: Some(MirroredTopic::new(name, source_id, TopicState::Copying)), ..topic }))
}

fn promote(topic: &mut MirroredTopic, ends: &BTreeMap<i32, i64>) {
    // A later rollback continues the cancelled one.
    if topic.state != TopicState::RollingBack {
        *topic = MirroredTopic::new(&topic.mirror, topic.source_id, TopicState::Promoted);
        topic.promoted_at.clone_from(ends);
    }
    topic.state = TopicState::Promoted;
}

/// Lets a mirror remember that one of its topics was deleted.
pub(super) fn note_deletion(draft: &mut Draft, topic: &TopicImage) {
    let mirror = topic.mirror.as_ref().and_then(|it| draft.image().mirror(&it.mirror));
    let Some(mut mirror) = mirror.filter(|_| has_level_2(draft)).map(|it| MirrorImage::clone(it)) else { return };
    if topic.mirrored().is_some() {
        mirror.has_deleted_copy = true;
    } else {
        mirror.released.insert(topic.name.to_string());
    }
    draft.put_mirror(mirror);
}

fn resync(
    draft: &mut Draft,
    mirror: &mut MirrorImage,
    copies: &[TopicId],
    released: &[String],
    force: bool,
) -> Result<(), Rejection> {
    for id in copies {
        topic_in_state(draft, &mirror.definition.name, *id, TopicState::is_copy)?;
    }
    copies.iter().for_each(|id| drop(topics::remove(draft, *id)));
    for name in released.iter().filter(|_| force) {
        if let Some(id) = draft.image().topic(name).map(|topic| topic.id) {
            topics::delete_one(draft, id)?;
        }
    }
    mirror.released.retain(|name| !released.contains(name));
    mirror.has_deleted_copy = true;
    Ok(())
}

fn begin_rollback(draft: &mut Draft, name: &str, id: TopicId, producer: i64) -> Result<(), Rejection> {
    let mut topic = topic_in_state(draft, name, id, |it| matches!(it, TopicState::Promoted | TopicState::RollingBack))?;
    if draft.image().topology().queue_of_topic(id).is_some() {
        let message = format!("{} stores an AMQP queue, so it can't become a copy", topic.name);
        return Err(Rejection::invalid_request(message));
    }
    if let Some(mirrored) = &mut topic.mirror {
        mirrored.state = TopicState::RollingBack;
        mirrored.rollback_producer.get_or_insert(producer);
    }
    draft.put_topic(topic);
    Ok(())
}

fn finish_rollback(
    draft: &mut Draft,
    mirror: &mut MirrorImage,
    id: TopicId,
    keeps_records: bool,
) -> Result<(), Rejection> {
    let name = &mirror.definition.name;
    topic_in_state(draft, name, id, |state| state == TopicState::RollingBack)?;
    if keeps_records {
        edit(draft, name, id, &mut |topic, _| *topic = MirroredTopic::new(name, topic.source_id, TopicState::Copying));
    } else {
        topics::remove(draft, id);
        mirror.has_deleted_copy = true;
    }
    Ok(())
}

/// Checks the precondition of a change that needs level 2, and returns the topic.
fn topic_in_state(
    draft: &Draft,
    name: &str,
    id: TopicId,
    is_expected: fn(TopicState) -> bool,
) -> Result<TopicImage, Rejection> {
    let fits = |it: &MirroredTopic| it.mirror == name && is_expected(it.state);
    let topic = draft.image().topic_by_id(id).filter(|topic| topic.mirror.as_ref().is_some_and(fits));
    let changed = || Rejection::invalid_request(format!("a topic has changed; see `tidelog mirror status {name}`"));
    topic.filter(|_| has_level_2(draft)).map(|topic| TopicImage::clone(topic)).ok_or_else(changed)
}

fn has_level_2(draft: &Draft) -> bool {
    draft.image().features().level(MIRROR_VERSION) >= 2
}

fn retry_stopped(topic: &mut MirroredTopic, accept_loss: bool) {
    let stopped = std::mem::take(&mut topic.stopped).into_iter();
    topic.accepts_loss.extend(stopped.filter(|(_, stop)| accept_loss && stop.is_loss).map(|(index, _)| index));
}

fn set_state(draft: &mut Draft, name: &str, topics: &[TopicId], from: TopicState, to: TopicState) {
    for id in topics {
        edit(draft, name, *id, &mut |topic, _| topic.state = if topic.state == from { to } else { topic.state });
    }
}

/// Changes a topic, if it is one of the mirror's read-only topics.
fn edit(draft: &mut Draft, name: &str, id: TopicId, change: &mut dyn FnMut(&mut MirroredTopic, &mut [PartitionImage])) {
    let Some(old) = draft.image().topic_by_id(id) else { return };
    let Some(mut mirrored) = old.mirrored().filter(|it| it.mirror == name).cloned() else { return };
    let mut topic = TopicImage::clone(old);
    change(&mut mirrored, &mut topic.partitions);
    topic.mirror = Some(mirrored);
    if topic != **old {
        draft.put_topic(topic);
    }
}

/// Changes partitions. Each topic is copied only once.
fn edit_partitions<T>(
    draft: &mut Draft,
    name: &str,
    changes: Vec<(PartitionId, T)>,
    change: impl Fn(&mut MirroredTopic, (i32, &mut PartitionImage), &T),
) {
    let mut by_topic: BTreeMap<TopicId, Vec<(i32, T)>> = BTreeMap::new();
    changes.into_iter().for_each(|(id, value)| by_topic.entry(id.topic).or_default().push((id.index, value)));
    for (id, changes) in by_topic {
        edit(draft, name, id, &mut |topic, partitions| {
            for (index, value) in &changes {
                if let Some(partition) = usize::try_from(*index).ok().and_then(|at| partitions.get_mut(at)) {
                    change(topic, (*index, partition), value);
                }
            }
        });
    }
}

/// Adds and removes ACLs. An ACL that existed before the mirror copied it is local, and is never removed.
fn copy_acls(
    draft: &mut Draft,
    mirror: &mut MirrorImage,
    mut add: Vec<Acl>,
    mut remove: Vec<Acl>,
) -> Result<(), Rejection> {
    let acls = draft.image().acls();
    let exists = |acl: &mut Acl| acls.of(acl.resource, acl.pattern, &acl.name).any(|known| known == *acl);
    let existing: Vec<Acl> = add.extract_if(.., exists).collect();
    if has_level_2(draft) {
        mirror.local_acls.extend(existing.into_iter().filter(|acl| !mirror.copied_acls.contains(acl)));
        add.retain(|acl| !mirror.copied_acls.contains(acl) && !mirror.local_acls.contains(acl));
    }
    remove.iter().for_each(|acl| _ = mirror.local_acls.remove(acl));
    remove.retain(|acl| mirror.copied_acls.remove(acl));
    mirror.copied_acls.extend(add.iter().cloned());
    super::users::change_acls(draft, &crate::command::ChangeAcls { add, remove }).map(drop)
}
