//! The plan for a promotion, a rollback or a resync of one topic. A dry run prints it, and a real run executes it.

use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};

/// The steps and risks of a command for one topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicPlan {
    /// The topic's name.
    pub topic: String,
    /// The changes, each with the index of its partition.
    pub steps: Vec<(i32, Step)>,
    /// The findings that stop the command, unless the user accepts them.
    pub risks: Vec<Risk>,
    /// The findings that don't.
    pub notes: Vec<String>,
}

/// A change to one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Step {
    /// Writes the committed records at these offsets to the source.
    Write { offsets: Range<i64>, records: i64 },
    /// Drops these offsets, which the source may lack.
    Discard(Range<i64>),
    /// Stops copying, although the source has these offsets.
    LeaveBehind(Range<i64>),
    /// Gives a group the end of the copy, since its offset at the source is beyond that.
    ContinueAtEnd { group: String, at_source: i64, end: i64 },
    /// Changes a group's offset at the source.
    MoveAtSource { group: String, from: Option<i64>, to: i64 },
    /// Changes a group's offset in this cluster.
    MoveHere { group: String, from: i64, to: Option<i64> },
}

/// A finding that needs the user's consent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Risk {
    /// The flag that accepts it.
    pub needs: Flag,
    /// The finding.
    pub problem: String,
    /// The way to avoid it.
    pub fix: String,
}

/// A kind of risk. Each has its own flag, so that following the advice of one refusal hides no other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Flag {
    /// Both sides have new records.
    Force,
    /// Records may be lost, or a group may skip some.
    AcceptLoss,
    /// Records may be written twice, or a group may read some again.
    AcceptDuplicates,
}

impl Flag {
    /// All values of this type.
    pub const ALL: [Flag; 3] = [Flag::Force, Flag::AcceptLoss, Flag::AcceptDuplicates];

    /// Returns the option of the command line.
    pub fn option(self) -> &'static str {
        match self {
            Flag::Force => "--force",
            Flag::AcceptLoss => "--accept-loss",
            Flag::AcceptDuplicates => "--accept-duplicates",
        }
    }
}

impl TopicPlan {
    /// Checks that the user has accepted all risks.
    ///
    /// # Errors
    /// A line for each other risk, with its fix and its flag.
    pub fn check(&self, accepts: &[Flag]) -> Result<(), String> {
        let refused = self.risks.iter().filter(|risk| !accepts.contains(&risk.needs));
        let lines = refused.map(|Risk { needs, problem, fix }| format!("{problem}; {fix}, or add {}", needs.option()));
        let lines: Vec<String> = lines.collect();
        if lines.is_empty() { Ok(()) } else { Err(lines.join("\n")) }
    }

    /// Returns a line for each step, accepted risk and note.
    pub fn lines(&self, accepts: &[Flag]) -> Vec<String> {
        let steps = self.steps.iter().map(|(index, step)| format!("{}-{index}: {step}", self.topic));
        let risks = self.risks.iter().filter(|risk| accepts.contains(&risk.needs)).map(|risk| risk.problem.clone());
        steps.chain(risks).chain(self.notes.iter().cloned()).collect()
    }

    /// Adds a finding that needs the user's consent.
    pub(crate) fn add_risk(&mut self, needs: Flag, problem: String, fix: &str) {
        self.risks.push(Risk { needs, problem, fix: fix.to_owned() });
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let offset = |offset: &Option<i64>| offset.map_or("no offset".to_owned(), |it| format!("offset {it}"));
        match self {
            Step::Write { offsets, records: 1 } => write!(f, "write 1 record in {} to the source", describe(offsets)),
            Step::Write { offsets, records } => {
                write!(f, "write {records} records in {} to the source", describe(offsets))
            }
            Step::Discard(offsets) => write!(f, "discard {}, which the source may lack", describe(offsets)),
            Step::LeaveBehind(offsets) => write!(f, "{} may be missing", describe(offsets)),
            Step::ContinueAtEnd { group, at_source, end } => {
                write!(
                    f,
                    "the group {group} has offset {at_source} at the source, and continues here at the end, {end}"
                )
            }
            Step::MoveAtSource { group, from, to } => {
                write!(f, "move the group {group} at the source from {} to offset {to}", offset(from))
            }
            Step::MoveHere { group, from, to } => {
                write!(f, "move the group {group} here from offset {from} to {}", offset(to))
            }
        }
    }
}

/// Describes a range of offsets that is not empty.
pub(crate) fn describe(offsets: &Range<i64>) -> String {
    match offsets.end - 1 {
        last if last == offsets.start => format!("offset {last}"),
        last => format!("the offsets {} to {last}", offsets.start),
    }
}
