//! The seven levels of compatibility between the versions of a subject.

use std::sync::Arc;

use super::{Registry, Version};
use crate::difference::Difference;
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

/// The result of comparing a new schema with a subject's versions.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The subject accepts the schema.
    Compatible,
    /// The text is not a schema, for this reason.
    Invalid(String),
    /// The schema violates the subject's level.
    Incompatible {
        /// The newest version that it conflicts with.
        version: i32,
        /// The subject's level.
        level: Level,
        /// The differences from that version.
        differences: Vec<Difference>,
    },
}

impl Verdict {
    /// Returns true if the subject accepts the schema.
    pub fn is_compatible(&self) -> bool {
        *self == Verdict::Compatible
    }

    /// Returns the reasons for a rejection in the format of the registry's API.
    pub fn messages(&self) -> Vec<String> {
        match self {
            Verdict::Compatible => Vec::new(),
            Verdict::Invalid(reason) => vec![reason.clone()],
            Verdict::Incompatible { version, level, differences } => {
                let context =
                    [format!("{{oldSchemaVersion: {version}}}"), format!("{{compatibility: '{}'}}", level.name())];
                differences.iter().map(ToString::to_string).chain(context).collect()
            }
        }
    }

    /// Returns the reasons for a rejection in plain words.
    pub fn sentences(&self) -> Vec<String> {
        let Verdict::Incompatible { version, differences, .. } = self else { return self.messages() };
        differences.iter().map(|it| format!("Against version {version}, at {}: {}", it.path, it.reason)).collect()
    }
}

impl Registry {
    /// Checks `new` against `earlier`, which holds the versions to compare with, oldest first.
    pub(super) fn compare(&self, new: &Schema, earlier: &[&Arc<Version>], level: Level) -> Result<Verdict, Rejection> {
        let compared = if level.is_transitive() { earlier } else { &earlier[earlier.len().saturating_sub(1)..] };
        // Check the newest version first, because it is the one that users compare with.
        for version in compared.iter().rev().filter(|_| level != Level::None) {
            let old = self.parsed(version)?;
            let mut differences = Vec::new();
            if level.checks_new_reader() {
                differences.extend(new.unreadable(&old).into_iter().map(|it| it.named("new", "old")));
            }
            if level.checks_old_reader() {
                differences.extend(old.unreadable(new).into_iter().map(|it| it.named("old", "new")));
            }
            if !differences.is_empty() {
                return Ok(Verdict::Incompatible { version: version.version, level, differences });
            }
        }
        Ok(Verdict::Compatible)
    }
}
