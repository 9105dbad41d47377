//! Decides which topics may receive the dead letters of a share group.

use config::{ALLOWS_DEAD_LETTERS, BrokerConfig, TopicConfig};
use controller::{ClusterImage, TopicImage};
use model::TopicName;

use crate::topic_kinds::is_queue;

/// Checks that a topic may receive a group's dead letters. `source` is the topic that the group reads, if known. An
/// existing topic needs the setting [`ALLOWS_DEAD_LETTERS`], and may have any name. The configured prefix only limits
/// which topics are created automatically.
pub fn check_dead_letter_topic(
    image: &ClusterImage,
    config: &BrokerConfig,
    name: &str,
    source: Option<&str>,
) -> Result<(), String> {
    TopicName::parse(name).map_err(|err| format!("the dead-letter topic can't be {name}: {err}"))?;
    let Some(topic) = image.topic(name) else {
        let prefix = config.dead_letter_topic_prefix();
        return if config.dead_letter_topics_are_created() && name.starts_with(prefix) {
            Ok(())
        } else {
            Err(format!("the topic {name} does not exist; create it with the setting {ALLOWS_DEAD_LETTERS}=true"))
        };
    };
    if source == Some(name) {
        return Err(format!(
            "the dead letters of {name} can't go to {name}, where they would be delivered again; choose another topic"
        ));
    }
    check_keeps_dead_letters(topic, config)?;
    if !accepts_dead_letters(topic) {
        return Err(format!(
            "the topic {name} does not accept dead letters; set its setting {ALLOWS_DEAD_LETTERS} to true"
        ));
    }
    Ok(())
}

/// Returns true if a topic has the setting [`ALLOWS_DEAD_LETTERS`].
pub fn accepts_dead_letters(topic: &TopicImage) -> bool {
    topic.configs.get(ALLOWS_DEAD_LETTERS).is_some_and(|value| value == "true")
}

/// Checks that a topic would keep each dead letter that it gets.
pub fn check_keeps_dead_letters(topic: &TopicImage, config: &BrokerConfig) -> Result<(), String> {
    let name = &topic.name;
    if is_queue(topic) {
        return Err(format!("the topic {name} is a queue, which can't store dead letters; choose another topic"));
    }
    if TopicConfig::from_overrides(&topic.configs, config).is_ok_and(|settings| settings.cleanup_policy.compact) {
        return Err(format!(
            "the topic {name} is compacted, which deletes dead letters with the same key; set its cleanup.policy to delete"
        ));
    }
    Ok(())
}
