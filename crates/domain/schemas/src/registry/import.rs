//! Imports versions from another registry, unchanged and with their ids.

use super::{Change, Registry, Version};
use crate::record::{Record, SchemaValue};
use crate::rejection::Rejection;
use crate::{Json, subject};

impl Registry {
    /// Prepares the import of versions, and returns the number of those that are new or have changed. Each is a response
    /// to `GET /subjects/SUBJECT/versions/VERSION`, with true if it is soft-deleted.
    ///
    /// # Errors
    /// Rejects a version whose id, or whose subject and number, stand for another schema here.
    pub fn import(&self, versions: &[(Json, bool)]) -> Result<Change<usize>, Rejection> {
        let mut records = Vec::new();
        for (response, deleted) in versions {
            let value = serde_json::from_str::<SchemaValue>(&response.to_string()).ok();
            let value = value
                .filter(|it| it.id >= 0 && it.version > 0 && !it.schema.is_empty() && subject::is_valid(&it.subject));
            let value =
                value.ok_or_else(|| Rejection::new(42201, "the other registry has returned no valid version"))?;
            let value = SchemaValue { subject: subject::normal(&value.subject), deleted: *deleted, ..value };
            let SchemaValue { subject, version, id, schema, references, .. } = value.clone();
            let is_other = |known: &Version| (known.id, &known.schema, &known.references) != (id, &schema, &references);
            if self.by_id(id, &format!(":{}:", subject::split(&subject).0)).is_some_and(|known| is_other(known)) {
                return Err(Rejection::not_permitted(format!(
                    "the id {id} of {subject} stands for another schema here"
                )));
            }
            match self.subjects.get(&subject).and_then(|versions| versions.get(&version)) {
                Some(known) if is_other(known) => {
                    return Err(Rejection::not_permitted(format!(
                        "version {version} of {subject} is another schema here"
                    )));
                }
                // A version that was deleted here stays deleted.
                Some(known) if known.is_deleted || !deleted => {}
                _ => records.push(Record::schema(&value)),
            }
        }
        Ok(Change { answer: records.len(), records })
    }
}
