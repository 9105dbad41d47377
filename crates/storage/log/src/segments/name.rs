//! The names of a segment's files.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::LogError;
use crate::log_state::SharedLog;

/// The three files of a segment, each with its own suffix. Brokers send the number of a kind to each other
/// ([`Piece`](crate::Piece)), so the order of the variants can't change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    Log,
    OffsetIndex,
    TimeIndex,
}

impl Kind {
    pub(crate) const ALL: [Kind; 3] = [Kind::Log, Kind::OffsetIndex, Kind::TimeIndex];
    pub(crate) const INDEXES: [Kind; 2] = [Kind::OffsetIndex, Kind::TimeIndex];

    fn suffix(self) -> &'static str {
        match self {
            Kind::Log => "log",
            Kind::OffsetIndex => "index",
            Kind::TimeIndex => "timeindex",
        }
    }

    pub(crate) fn file_name(self, Name { base_offset, digits }: Name) -> String {
        format!("{base_offset:0width$}.{}", self.suffix(), width = usize::from(digits))
    }

    /// Parses the name of a segment's file.
    pub(crate) fn of_file(file_name: &str) -> Option<(Kind, Name)> {
        let (digits, suffix) = file_name.split_once('.')?;
        let kind = Kind::ALL.into_iter().find(|kind| kind.suffix() == suffix)?;
        let name = Name { base_offset: digits.parse().ok()?, digits: u8::try_from(digits.len()).ok()? };
        (kind.file_name(name) == file_name).then_some((kind, name))
    }

    pub(crate) fn path(self, dir: &Path, name: Name) -> PathBuf {
        dir.join(self.file_name(name))
    }
}

/// The name of a segment's files: the base offset, written with `digits` digits.
///
/// Kafka's names have 20 digits. A compacted segment has more, so that its files can lie beside those of the segment
/// that it replaces. Kafka's tools read the name as a number, so they accept these names too.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Name {
    pub(crate) base_offset: i64,
    pub(crate) digits: u8,
}

impl Name {
    /// The number of digits in Kafka's names.
    pub(crate) const DIGITS: u8 = 20;

    /// The maximum number of digits in a name. After it the count wraps around to 20. A name that is in use is
    /// skipped.
    const MAX_DIGITS: u8 = 60;

    /// Returns the next name to try.
    fn next(self) -> Self {
        let digits = if self.digits < Self::MAX_DIGITS { self.digits.max(Self::DIGITS) + 1 } else { Self::DIGITS };
        Name { digits, ..self }
    }

    /// Returns the number of digits for the name of a segment that exists only in the bucket. The number is lower than
    /// in any file name, so that no old file is mistaken for the segment. It also differs from that of the `replaced`
    /// segment, so that readers notice the change.
    pub(crate) fn digits_without_files(replaced: Option<Name>) -> u8 {
        replaced.map(|name| name.digits + 1).filter(|digits| *digits < Self::DIGITS).unwrap_or(1)
    }

    pub(crate) fn paths(self, dir: &Path) -> [PathBuf; 3] {
        Kind::ALL.map(|kind| kind.path(dir, self))
    }
}

impl SharedLog {
    /// Returns true if a file has this name. The files of replaced segments may still exist.
    pub(crate) fn is_in_use(&self, name: Name) -> Result<bool, LogError> {
        for path in name.paths(&self.dir) {
            if self.files.disk().exists(&path).map_err(LogError::io(&path))? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the first name after `old` that no file has, if `spare` more names are free.
    pub(crate) fn free_name(&self, old: Name, spare: usize) -> Result<Name, LogError> {
        let (mut name, mut free) = (old.next(), Vec::new());
        while name != old {
            if !self.is_in_use(name)? {
                free.push(name);
            }
            if free.len() > spare {
                return Ok(free[0]);
            }
            name = name.next();
        }
        Err(LogError::NoFreeName { path: Kind::Log.path(&self.dir, old) })
    }
}
