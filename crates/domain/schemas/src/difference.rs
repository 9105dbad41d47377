//! Incompatibilities between two schemas, which keep one from reading data written with the other.

use std::fmt;

/// The reason why data that was written with one schema may be unreadable with another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The error type, as Confluent's registry names it.
    pub kind: &'static str,
    /// The path within the schema.
    pub path: String,
    /// The reason. `{reader}` and `{writer}` are placeholders for the two schemas, which [`named`](Difference::named)
    /// fills in.
    pub reason: String,
}

impl Difference {
    pub(crate) fn new(kind: &'static str, path: &str, reason: impl Into<String>) -> Self {
        Difference { kind, path: if path.is_empty() { "/".to_owned() } else { path.to_owned() }, reason: reason.into() }
    }

    /// Fills in the `{reader}` and `{writer}` placeholders in the reason: with `new` and `old`, or vice versa.
    #[must_use]
    pub fn named(mut self, reader: &str, writer: &str) -> Self {
        self.reason = self.reason.replace("{reader}", reader).replace("{writer}", writer);
        self
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{errorType:'{}', path:'{}', description:'{}'}}", self.kind, self.path, self.reason)
    }
}
