//! The seven levels of compatibility between the versions of a subject.

use std::sync::Arc;

use super::{Registry, Version};
use crate::rejection::Rejection;
use crate::schema::Schema;

/// The compatibility level that new versions of a subject must satisfy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Level {
    /// No compatibility checks.
    None,
    /// Readers with the new schema can read data written with the previous one.
    #[default]
    Backward,
    /// Readers with the new schema can read all earlier data.
    BackwardTransitive,
    /// Readers with the previous schema can read new data.
    Forward,
    /// Readers with any earlier schema can read new data.
    ForwardTransitive,
    /// Both backward and forward compatible with the previous schema.
    Full,
    /// Both backward and forward compatible with all earlier schemas.
    FullTransitive,
}

impl Level {
    /// All levels.
    pub const ALL: [Level; 7] = [
        Level::None,
        Level::Backward,
        Level::BackwardTransitive,
        Level::Forward,
        Level::ForwardTransitive,
        Level::Full,
        Level::FullTransitive,
    ];

    /// The name in the registry's API.
    pub fn name(self) -> &'static str {
        match self {
            Level::None => "NONE",
            Level::Backward => "BACKWARD",
            Level::BackwardTransitive => "BACKWARD_TRANSITIVE",
            Level::Forward => "FORWARD",
            Level::ForwardTransitive => "FORWARD_TRANSITIVE",
            Level::Full => "FULL",
            Level::FullTransitive => "FULL_TRANSITIVE",
        }
    }

    /// Returns the level with this name.
    pub fn parse(name: &str) -> Option<Level> {
        Level::ALL.into_iter().find(|level| level.name().eq_ignore_ascii_case(name))
    }

    fn is_transitive(self) -> bool {
        matches!(self, Level::BackwardTransitive | Level::ForwardTransitive | Level::FullTransitive)
    }

    fn checks_new_reader(self) -> bool {
        matches!(self, Level::Backward | Level::BackwardTransitive | Level::Full | Level::FullTransitive)
    }

    fn checks_old_reader(self) -> bool {
        matches!(self, Level::Forward | Level::ForwardTransitive | Level::Full | Level::FullTransitive)
    }
}

impl Registry {
    /// Returns the reasons why `new` violates the compatibility level, or an empty list if it is compatible. `earlier`
    /// holds the versions to compare with, oldest first.
    pub(super) fn conflicts(
        &self,
        new: &Schema,
        earlier: &[&Arc<Version>],
        level: Level,
    ) -> Result<Vec<String>, Rejection> {
        let compared = if level.is_transitive() { earlier } else { &earlier[earlier.len().saturating_sub(1)..] };
        let mut reasons = Vec::new();
        // Check the newest version first, because it is the one that users compare with.
        for version in compared.iter().rev().filter(|_| level != Level::None) {
            let old = self.parsed(version)?;
            let mut found = Vec::new();
            if level.checks_new_reader() {
                found.extend(new.unreadable(&old).into_iter().map(|it| it.named("new", "old")));
            }
            if level.checks_old_reader() {
                found.extend(old.unreadable(new).into_iter().map(|it| it.named("old", "new")));
            }
            if !found.is_empty() {
                reasons.extend(found.iter().map(ToString::to_string));
                reasons.push(format!("{{oldSchemaVersion: {}}}", version.version));
                reasons.push(format!("{{compatibility: '{}'}}", level.name()));
                return Ok(reasons);
            }
        }
        Ok(reasons)
    }
}
