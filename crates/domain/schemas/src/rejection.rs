//! The registry's errors, with the error codes and messages that clients of Confluent's registry expect.

/// The reason why a request is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Rejection {
    /// The code, such as 40401. Its first three digits are the HTTP status.
    pub code: u32,
    /// The reason.
    pub message: String,
}

impl Rejection {
    /// Creates a rejection.
    pub fn new(code: u32, message: impl Into<String>) -> Self {
        Rejection { code, message: message.into() }
    }

    /// The HTTP status.
    pub fn status(&self) -> u16 {
        let status = if self.code >= 1000 { self.code / 100 } else { self.code };
        u16::try_from(status).unwrap_or(500)
    }

    pub(crate) fn no_subject(subject: &str) -> Self {
        Rejection::new(40401, format!("Subject '{subject}' not found."))
    }

    pub(crate) fn no_version(version: i32) -> Self {
        Rejection::new(40402, format!("Version {version} not found."))
    }

    /// No schema has this id, or none matches the submitted schema.
    pub fn no_schema(id: Option<&str>) -> Self {
        Rejection::new(40403, id.map_or("Schema not found".to_owned(), |id| format!("Schema {id} not found")))
    }

    pub(crate) fn invalid_schema(reason: &str) -> Self {
        Rejection::new(42201, format!("Invalid schema: {reason}"))
    }

    pub(crate) fn not_permitted(reason: String) -> Self {
        Rejection::new(42205, reason)
    }
}
