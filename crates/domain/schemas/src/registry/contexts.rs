//! Contexts: namespaces with their own subjects and ids.

use super::{Change, Registry, Shown};
use crate::record::Record;
use crate::rejection::Rejection;
use crate::subject::{self, DEFAULT_CONTEXT};

impl Registry {
    /// Returns the contexts. A context exists from its first schema until it is deleted.
    pub fn contexts(&self) -> Vec<&str> {
        let others = self.contexts.iter().map(String::as_str).filter(|context| *context != DEFAULT_CONTEXT);
        [DEFAULT_CONTEXT].into_iter().chain(others).collect()
    }

    /// Runs a query for a subject. If it fails for a subject without a context, tries the subjects with the same name
    /// in the other contexts. Clients that know nothing of contexts can then use schemas that were imported into one.
    ///
    /// # Errors
    /// Returns the error for `subject` itself if all attempts fail.
    pub fn in_any_context<T>(
        &self,
        subject: &str,
        query: impl Fn(&str) -> Result<T, Rejection>,
    ) -> Result<T, Rejection> {
        query(subject).or_else(|error| {
            let (context, name) = subject::split(subject);
            let mut others = self.contexts.iter().filter(|_| context == DEFAULT_CONTEXT);
            others.find_map(|other| query(&subject::join(other, name)).ok()).ok_or(error)
        })
    }

    /// Deletes a context, such as `.eu`. Its ids are not reused if it is created again.
    ///
    /// # Errors
    /// Fails if the context has subjects, including soft-deleted ones.
    pub fn delete_context(&self, context: &str) -> Result<Change<()>, Rejection> {
        if let Some(subject) = self.subjects(&format!(":{context}:"), Shown::All).first() {
            let reason =
                format!("The context '{context}' is not empty; permanently delete its subjects, such as '{subject}'");
            return Err(Rejection::new(42211, reason));
        }
        let records = self.contexts.contains(context).then(|| Record::no_context(context));
        Ok(Change { records: records.into_iter().collect(), answer: () })
    }
}
