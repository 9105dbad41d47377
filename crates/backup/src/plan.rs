//! Chooses the state that a restore brings back.

use std::collections::BTreeSet;
use std::io;

use crate::chain::Chain;
use crate::current::Current;
use crate::location::{BackupLocation, ObjectId, is_damage};
use crate::state::{EarlierState, is_manifest};

/// The files of a backup at one point in time.
#[derive(Clone)]
pub struct Plan {
    pub(crate) chain: Chain,
    /// The lost objects because of which the plan is older than it should be.
    pub gaps: Vec<String>,
}

/// The reason why a backup can't be restored.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The bucket has no object of this broker.
    #[error("there is no backup")]
    Nothing,
    /// The bucket has objects of this broker, but no state.
    #[error("the backup has no complete state: {0}")]
    NoState(String),
    /// No state is as old as that. The time is that of the oldest one.
    #[error("the backup does not go back that far")]
    TooEarly(i64),
    /// Objects are missing or corrupt.
    #[error("{}", .0.join("; "))]
    Damaged(Vec<String>),
    /// No state has all of its manifests. The problems are those of the objects with the manifests.
    #[error("{}", .0.join("; "))]
    NoManifests(Vec<String>),
    /// The directory has data that does not come from a restore.
    #[error("the directory is not empty")]
    NotEmpty,
    /// An error of the disk or of the bucket.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Plan {
    /// Returns the time up to which the files have everything.
    pub fn time_ms(&self) -> i64 {
        self.chain.time_ms
    }

    /// Returns the content of `tidelog.meta`.
    pub fn meta(&self) -> &str {
        &self.chain.state.meta
    }
}

impl BackupLocation {
    /// Returns the newest files, or those at `until_ms` or not long before. Blocks.
    ///
    /// # Errors
    /// `Nothing`, `NoState`, `TooEarly` or `Io`.
    pub fn plan(&self, current: &Current, until_ms: Option<i64>) -> Result<Plan, RestoreError> {
        let (newest, lost_state) = self.newest(current)?;
        let owner = current.owner.as_ref();
        let until_ms = until_ms.unwrap_or(i64::MAX);
        if until_ms >= newest.state.time_ms {
            let chain = match newest.id.filter(|_| until_ms < newest.time_ms) {
                Some(id) => self.follow(id, until_ms)?,
                None => newest,
            };
            let lost_state = lost_state.filter(|_| chain.end.is_some());
            let gaps: BTreeSet<String> = lost_state.into_iter().chain(self.gap(owner, &chain)?).collect();
            return Ok(Plan { gaps: Vec::from_iter(gaps), chain });
        }
        let (chain, mut gaps) = self.earlier(current, &newest, until_ms)?;
        // An object without a header has only the name that a failed upload has used.
        let next = newest.state.objects.get(&chain.next.number);
        let was_written = next.is_some_and(|next| next.stream == chain.next.stream && next.head_bytes > 0);
        gaps.extend(chain.end.iter().filter(|_| was_written).map(|(_, problem)| problem.clone()));
        gaps.dedup();
        Ok(Plan { chain, gaps })
    }

    /// Like [`plan`](Self::plan), but goes back to the last state whose manifests can be read. A broker starts without
    /// parts of any other file, but not without these. Blocks.
    ///
    /// # Errors
    /// Those of `plan`, and `NoManifests`.
    pub fn plan_with_losses(&self, current: &Current, mut until_ms: Option<i64>) -> Result<Plan, RestoreError> {
        let mut lost = BTreeSet::new();
        loop {
            let mut plan = match self.plan(current, until_ms) {
                Err(RestoreError::TooEarly(_)) if !lost.is_empty() => {
                    return Err(RestoreError::NoManifests(Vec::from_iter(lost)));
                }
                plan => plan?,
            };
            let (mut pieces, mut is_whole) = (plan.chain.state.located_pieces()?, true);
            pieces.retain(|piece| is_manifest(&piece.file));
            self.read_pieces(&pieces, &mut |_, content| {
                is_whole &= content.is_ok();
                lost.extend(content.err());
                Ok(())
            })?;
            if is_whole {
                plan.gaps = Vec::from_iter(&lost | &BTreeSet::from_iter(plan.gaps));
                return Ok(plan);
            }
            until_ms = Some(plan.chain.state.time_ms - 1);
        }
    }

    /// Reads the last earlier state up to `until_ms` that is not lost. Also returns the problems of the lost ones.
    fn earlier(&self, current: &Current, newest: &Chain, until_ms: i64) -> Result<(Chain, Vec<String>), RestoreError> {
        let mut lost = Vec::new();
        for (_, id) in earlier_states(current, newest).rev().filter(|(earlier, _)| earlier.time_ms <= until_ms) {
            match self.follow(id, until_ms) {
                Err(error) if is_damage(&error) => lost.push(error.to_string()),
                chain => return Ok((chain?, lost)),
            }
        }
        Err(RestoreError::TooEarly(self.oldest_ms(current, newest)?))
    }

    /// Reads the newest state. If that is lost, returns the last one that can be found, and the problem.
    pub(crate) fn newest(&self, current: &Current) -> Result<(Chain, Option<String>), RestoreError> {
        let problem = match (current.state(), &current.owner) {
            (Some(id), _) => match self.follow(id, i64::MAX) {
                Err(error) if is_damage(&error) => Some(error.to_string()),
                chain => return Ok((chain?, None)),
            },
            (None, Some(_)) => None,
            (None, None) => Some(format!("{} is missing or corrupt", self.current_name())),
        };
        let listed = self.list()?;
        for id in listed.iter().rev() {
            match self.header(*id) {
                Ok((header, _)) if header.state.is_some() => return Ok((self.follow(*id, i64::MAX)?, problem)),
                Err(error) if !is_damage(&error) => return Err(error.into()),
                _ => {}
            }
        }
        Err(match listed.is_empty() && !current.exists() {
            true => RestoreError::Nothing,
            false => RestoreError::NoState(problem.unwrap_or_else(|| "its first upload has not finished".to_owned())),
        })
    }

    /// Returns the oldest time that a restore can go back to.
    pub(crate) fn oldest_ms(&self, current: &Current, newest: &Chain) -> io::Result<i64> {
        // Tiered segments that were dropped before this time may be gone.
        let expired_ms = current.owner.as_ref().map_or(0, |owner| owner.expired_ms).min(newest.time_ms);
        for (earlier, id) in earlier_states(current, newest) {
            match self.header(id) {
                Err(error) if is_damage(&error) => {}
                header => return header.map(|_| earlier.time_ms.max(expired_ms)),
            }
        }
        Ok(newest.state.time_ms.max(expired_ms))
    }
}

/// Returns the earlier states that have not expired, the oldest first.
fn earlier_states(current: &Current, newest: &Chain) -> impl DoubleEndedIterator<Item = (EarlierState, ObjectId)> {
    let expired_ms = current.owner.as_ref().map_or(0, |owner| owner.expired_ms);
    newest.state.earlier.iter().filter(move |earlier| earlier.until_ms > expired_ms).filter_map(|earlier| {
        let stream = newest.state.objects.get(&earlier.object)?.stream;
        Some((*earlier, ObjectId { stream, number: earlier.object }))
    })
}
