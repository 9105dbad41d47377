//! Applies the command that changes the settings of resources. Values were checked before they were proposed, so they
//! are only stored here. The one exception is the list of drained brokers, which also changes the brokers. Every
//! replica must get the same result, using only the image and the command.

use super::{Outcome, Rejection, brokers};
use crate::command::{SetSettings, SettingsChange};
use crate::image::{Draft, Resource, Settings, TopicImage};
use model::ErrorCode;

pub(super) fn set(draft: &mut Draft, command: SetSettings) -> Outcome {
    Outcome::Settings(command.resources.into_iter().map(|change| set_one(draft, change)).collect())
}

fn set_one(draft: &mut Draft, change: SettingsChange) -> Result<(), Rejection> {
    let old = draft.image().settings(&change.resource).cloned().unwrap_or_default();
    let new = changed(&old, &change)?;
    match change.resource {
        // The settings of a topic are stored with the topic.
        Resource::Topic(name) => {
            let unknown =
                || Rejection::new(ErrorCode::UnknownTopicOrPartition, format!("The topic '{name}' does not exist."));
            let topic = draft.image().topic(name.as_str()).ok_or_else(unknown)?;
            let is_compacted = new.get("cleanup.policy").is_some_and(|policy| policy.contains("compact"));
            if is_compacted && let Some(queue) = draft.image().topology().queue_of_topic(topic.id) {
                let message =
                    format!("The topic {name} stores the AMQP queue {}, so it can't be compacted.", queue.name);
                return Err(Rejection::new(ErrorCode::InvalidConfig, message));
            }
            let topic = TopicImage { configs: new, ..TopicImage::clone(topic) };
            draft.put_topic(topic);
        }
        other => draft.put_settings(other, new),
    }
    brokers::update_drained_fields(draft);
    Ok(())
}

fn changed(old: &Settings, change: &SettingsChange) -> Result<Settings, Rejection> {
    let mut new = if change.replace { Settings::new() } else { old.clone() };
    for setting in &change.changes {
        if setting.expected.as_ref().is_some_and(|expected| expected.value.as_ref() != old.get(&setting.name)) {
            return Err(Rejection::stale(format!("{} of {} was changed meanwhile.", setting.name, change.resource)));
        }
        match &setting.value {
            Some(value) => new.insert(setting.name.clone(), value.clone()),
            None => new.remove(&setting.name),
        };
    }
    Ok(new)
}
