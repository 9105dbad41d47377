//! Plans a restore: chooses the state of the backup, and the uploads after it, that match the requested time.

use std::collections::BTreeSet;
use std::io;

use crate::chain::Chain;
use crate::current::Current;
use crate::location::{BackupLocation, ObjectId, is_corruption};
use crate::state::{EarlierState, is_journal, is_manifest};

/// The files of a backup at one point in time.
#[derive(Clone)]
pub struct Plan {
    pub(crate) chain: Chain,
    /// Descriptions of the lost objects that force the plan to be older than requested.
    pub gaps: BTreeSet<String>,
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
    /// The requested time is before the oldest state. The value is the oldest time that can be restored.
    #[error("the backup does not go back that far")]
    TooEarly(i64),
    /// Objects are missing or corrupt.
    #[error("{}", .0.join("; "))]
    Corrupt(Vec<String>),
    /// Every state lacks essential data, so not even a partial restore is possible.
    #[error("{}", .0.join("; "))]
    NoUsableState(Vec<String>),
    /// The directory has data that does not come from a restore.
    #[error("the directory is not empty")]
    NotEmpty,
    /// An error of the disk or of the bucket.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Plan {
    /// Returns the point in time up to which the plan's files are complete.
    pub fn time_ms(&self) -> i64 {
        self.chain.time_ms
    }

    /// Returns a line for each file that was uploaded with a corrupt batch.
    pub fn corrupt_batches(&self) -> impl Iterator<Item = String> {
        let describe = |name| format!("{name} has a record batch that was already corrupt on the broker's disk");
        self.chain.state.corrupt_files().into_iter().map(describe)
    }

    /// Returns the content of `tidelog.meta`.
    pub fn meta(&self) -> &str {
        &self.chain.state.meta
    }
}

impl BackupLocation {
    /// Plans a restore of the newest files, or of the files as of `until_ms` or shortly before. Blocks.
    ///
    /// # Errors
    /// `Nothing`, `NoState`, `TooEarly`, `NoUsableState` or `Io`.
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
            let gaps = lost_state.into_iter().chain(self.gap(owner, &chain)?).collect();
            return Ok(Plan { gaps, chain });
        }
        let (chain, mut gaps) = self.earlier(current, &newest, until_ms)?;
        // An entry with `head_bytes == 0` only records the name of a failed upload, so its object need not exist.
        let next = newest.state.objects.get(&chain.next.number);
        let was_written = next.is_some_and(|next| next.stream == chain.next.stream && next.head_bytes > 0);
        gaps.extend(chain.end.iter().filter(|_| was_written).map(|(_, problem)| problem.clone()));
        Ok(Plan { chain, gaps })
    }

    /// Like [`plan`](Self::plan), but goes back to the last time at which no manifest has a lost piece. With
    /// `needs_journal`, the journal must be complete too. Otherwise the Raft groups may end at different times. Blocks.
    ///
    /// # Errors
    /// Those of `plan`.
    pub fn plan_with_losses(
        &self,
        current: &Current,
        mut until_ms: Option<i64>,
        needs_journal: bool,
    ) -> Result<Plan, RestoreError> {
        let is_needed = |file: &str| is_manifest(file) || (needs_journal && is_journal(file));
        let (mut good, mut problems) = (BTreeSet::new(), BTreeSet::new());
        loop {
            let mut plan = match self.plan(current, until_ms) {
                Err(RestoreError::TooEarly(_) | RestoreError::NoUsableState(_)) if !problems.is_empty() => {
                    return Err(RestoreError::NoUsableState(Vec::from_iter(problems)));
                }
                plan => plan?,
            };
            problems.extend(std::mem::take(&mut plan.gaps));
            let (mut pieces, mut lost) = (plan.chain.state.located_pieces()?, Vec::new());
            pieces.retain(|piece| is_needed(&piece.file) && !good.contains(piece));
            self.read_pieces(&pieces, &mut |piece, content| {
                match content {
                    Ok(_) => drop(good.insert(piece.clone())),
                    Err(problem) => {
                        problems.insert(problem);
                        lost.push(piece.object);
                    }
                }
                Ok(())
            })?;
            let Some(first) = lost.into_iter().min_by_key(|object| object.number) else {
                return Ok(Plan { gaps: problems, ..plan });
            };
            let follows_state = plan.chain.id.is_some_and(|state| first.number > state.number);
            until_ms = Some(if follows_state { self.header(first)?.0.time_ms } else { plan.chain.state.time_ms } - 1);
        }
    }

    /// Reads the newest readable state from `until_ms` or before. Also returns the errors of the lost states that were
    /// skipped.
    fn earlier(
        &self,
        current: &Current,
        newest: &Chain,
        until_ms: i64,
    ) -> Result<(Chain, BTreeSet<String>), RestoreError> {
        let mut lost = BTreeSet::new();
        for (_, id) in earlier_states(current, newest).rev().filter(|(earlier, _)| earlier.time_ms <= until_ms) {
            match self.follow(id, until_ms) {
                Err(error) if is_corruption(&error) => drop(lost.insert(error.to_string())),
                chain => return Ok((chain?, lost)),
            }
        }
        Err(if lost.is_empty() {
            RestoreError::TooEarly(self.oldest_ms(current, newest)?)
        } else {
            RestoreError::NoUsableState(Vec::from_iter(lost))
        })
    }

    /// Reads the newest state. If it is lost, returns the last state that a listing finds, with a description of the
    /// loss.
    pub(crate) fn newest(&self, current: &Current) -> Result<(Chain, Option<String>), RestoreError> {
        let problem = match (current.state(), &current.owner) {
            (Some(id), _) => match self.follow(id, i64::MAX) {
                Err(error) if is_corruption(&error) => Some(error.to_string()),
                chain => return Ok((chain?, None)),
            },
            (None, Some(_)) => None,
            (None, None) => Some(format!("{} is missing or corrupt", self.current_name())),
        };
        let listed = self.list()?;
        for id in listed.iter().rev() {
            match self.header(*id) {
                Ok((header, _)) if header.state.is_some() => return Ok((self.follow(*id, i64::MAX)?, problem)),
                Err(error) if !is_corruption(&error) => return Err(error.into()),
                _ => {}
            }
        }
        Err(if listed.is_empty() && !current.exists() {
            RestoreError::Nothing
        } else {
            RestoreError::NoState(problem.unwrap_or_else(|| "its first upload has not finished".to_owned()))
        })
    }

    /// Returns the oldest time that a restore can go back to.
    pub(crate) fn oldest_ms(&self, current: &Current, newest: &Chain) -> io::Result<i64> {
        // Tiered segments that were dropped before this time may be gone.
        let expired_ms = current.owner.as_ref().map_or(0, |owner| owner.expired_ms).min(newest.time_ms);
        for (earlier, id) in earlier_states(current, newest) {
            match self.header(id) {
                Err(error) if is_corruption(&error) => {}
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
