//! Deleting versions, in two steps. A soft delete hides a version, but its schema can still be fetched by id. A second,
//! permanent delete removes it.

use super::reads::beside;
use super::{Change, Mode, Registry, Selector, Shown, Version};
use crate::record::Record;
use crate::rejection::Rejection;
use crate::subject;

impl Registry {
    pub(super) fn check_writable(&self, subject: &str) -> Result<(), Rejection> {
        match self.mode(subject) {
            Mode::ReadOnly | Mode::ReadOnlyOverride => {
                let context = subject::split(subject).0;
                Err(Rejection::not_permitted(format!("Subject {subject} in context {context} is in read-only mode")))
            }
            _ => Ok(()),
        }
    }

    /// Fails if other schemas reference this version. With `is_whole`, the whole subject is being deleted, so
    /// references from its own versions are ignored.
    fn check_unused(&self, subject: &str, version: i32, others: Shown, is_whole: bool) -> Result<(), Rejection> {
        let mut uses = self.referring(subject, version, others).into_iter();
        match uses.find(|it| !is_whole || it.subject != subject) {
            None => Ok(()),
            Some(user) => {
                let reason = format!(
                    "One or more references exist to the schema {{magic=1,keytype=SCHEMA,subject={subject},version={version}}}: \
                     version {} of '{}' refers to it",
                    user.version, user.subject
                );
                Err(Rejection::new(42206, reason))
            }
        }
    }

    /// Deletes all versions of a subject. Returns their numbers.
    ///
    /// # Errors
    /// Fails if other schemas reference one of the versions, if a permanent delete comes before the soft delete, or if
    /// the soft delete is repeated.
    pub fn delete_subject(&self, subject: &str, for_good: bool) -> Result<Change<Vec<i32>>, Rejection> {
        let name = subject::normal(subject);
        let all = self.versions(&name, Shown::All).map_err(|_| Rejection::no_subject(subject))?;
        let live: Vec<i32> = all.iter().filter(|version| !version.is_deleted).map(|version| version.version).collect();
        if for_good && !live.is_empty() {
            let reason = format!("Subject '{subject}' was not deleted first before being permanently deleted");
            return Err(Rejection::new(40405, reason));
        }
        if !for_good && live.is_empty() {
            let reason = format!("Subject '{subject}' was soft deleted. Set permanent=true to delete permanently");
            return Err(Rejection::new(40404, reason));
        }
        self.check_writable(&name)?;
        let deleted = if for_good { all.iter().map(|version| version.version).collect() } else { live };
        let others = if for_good { Shown::All } else { Shown::Live };
        deleted.iter().try_for_each(|version| self.check_unused(&name, *version, others, true))?;
        let records = if for_good {
            let mut records = vec![self.highest_ids_record()];
            // Delete the newest version first, since it may reference older ones.
            records.extend(deleted.iter().rev().map(|version| Record::no_schema(&name, *version)));
            records.extend(self.records_without(&name));
            records
        } else {
            vec![Record::deleted_subject(&name, deleted.last().copied().unwrap_or(0))]
        };
        Ok(Change { records, answer: deleted })
    }

    /// Deletes one version. Returns its number.
    ///
    /// # Errors
    /// Fails if other schemas reference the version, if a permanent delete comes before the soft delete, or if the soft
    /// delete is repeated.
    pub fn delete_version(&self, subject: &str, wanted: Selector, for_good: bool) -> Result<Change<i32>, Rejection> {
        let name = subject::normal(subject);
        let version: &Version = self.version(&name, wanted, Shown::All)?;
        let number = version.version;
        if for_good && !version.is_deleted {
            let reason =
                format!("Subject '{subject}' Version {number} was not deleted first before being permanently deleted");
            return Err(Rejection::new(40407, reason));
        }
        if !for_good && version.is_deleted {
            let reason = format!(
                "Subject '{subject}' Version {number} was soft deleted. Set permanent=true to delete permanently"
            );
            return Err(Rejection::new(40406, reason));
        }
        self.check_writable(&name)?;
        self.check_unused(&name, number, if for_good { Shown::All } else { Shown::Live }, false)?;
        let records = if for_good {
            let mut records = vec![self.highest_ids_record()];
            records.push(Record::no_schema(&name, number));
            if self.subjects.get(&name).is_some_and(|all| all.len() == 1) {
                records.extend(self.records_without(&name));
            }
            records
        } else {
            vec![version.deletion()]
        };
        Ok(Change { records, answer: number })
    }

    /// Returns the records that permanently delete the soft-deleted versions of a scope, which frees their ids and
    /// numbers for an import.
    ///
    /// # Errors
    /// Fails if the scope has live versions, or if a schema outside the scope references one of its versions.
    pub(super) fn clear_for_import(&self, scope: &str) -> Result<Vec<Record>, Rejection> {
        if self.versions_in(scope).any(|version| !version.is_deleted) {
            let reason = "Cannot import since found existing subjects; delete them, or add force=true";
            return Err(Rejection::not_permitted(reason.to_owned()));
        }
        for user in self.versions_in("").filter(|user| !subject::is_in_scope(scope, &user.subject)) {
            for reference in &user.references {
                let name = beside(&user.subject, &reference.subject);
                if subject::is_in_scope(scope, &name) {
                    self.check_unused(&name, reference.version, Shown::All, true)?;
                }
            }
        }
        let mut records: Vec<_> =
            self.versions_in(scope).map(|it| Record::no_schema(&it.subject, it.version)).collect();
        if !records.is_empty() {
            records.insert(0, self.highest_ids_record());
        }
        Ok(records)
    }

    /// Returns the tombstones for the settings and mode of a permanently deleted subject.
    fn records_without(&self, subject: &str) -> Vec<Record> {
        let mut records = Vec::new();
        if self.settings.contains_key(subject) {
            records.push(Record::setting("CONFIG", Some(subject), None));
        }
        if self.modes.contains_key(subject) {
            records.push(Record::setting("MODE", Some(subject), None));
        }
        records
    }
}
