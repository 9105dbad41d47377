//! The names that mirrors keep for their copies. A local topic with such a name would be writable in both clusters.

use config::{QUEUE_OWNER, QUEUE_SOURCE};
use controller::{ClusterImage, MirrorImage, Rejection, TopicSpec, check_name};
use mirror_api::Selection;
use model::ErrorCode;

/// The patterns of the mirrors that still copy new topics.
pub struct ReservedNames<'a> {
    image: &'a ClusterImage,
    mirrors: Vec<(&'a MirrorImage, Selection)>,
}

impl<'a> ReservedNames<'a> {
    /// Compiles the patterns of an image's mirrors.
    pub fn of(image: &'a ClusterImage) -> Self {
        let active = image.mirrors().filter(|mirror| !image.is_finished(mirror));
        let mirrors = active.filter_map(|mirror| Some((&**mirror, Selection::new(&mirror.definition.options).ok()?)));
        ReservedNames { image, mirrors: mirrors.collect() }
    }

    /// Checks a new topic. Queues are exempt, since mirrors do not copy them.
    ///
    /// # Errors
    /// POLICY_VIOLATION if the name is reserved, or TOPIC_ALREADY_EXISTS if a topic has that name.
    pub fn check(&self, TopicSpec { name, configs, .. }: &TopicSpec) -> Result<(), Rejection> {
        let is_queue = [QUEUE_OWNER, QUEUE_SOURCE].iter().any(|setting| configs.contains_key(*setting));
        if is_queue {
            return Ok(());
        }
        // `_schemas` is copied without being named. If the source has none, the local registry may create it.
        let reserves = |(mirror, selection): &&(&MirrorImage, Selection)| {
            selection.names_topic(name.as_str()) && !mirror.released.contains(name.as_str())
        };
        let Some((mirror, _)) = self.mirrors.iter().find(reserves) else { return Ok(()) };
        check_name(self.image, name)?;
        let mirror = &mirror.definition.name;
        let message = format!(
            "the mirror '{mirror}' keeps the name {name} for a copy; create the topic at its source, or add the name to \
             the list in `tidelog mirror alter {mirror} --exclude`"
        );
        Err(Rejection::new(ErrorCode::PolicyViolation, message))
    }
}
