//! Names of subjects, and their contexts: `:.eu:orders-value` is the subject `orders-value` in the context `.eu`. Each
//! context has its own ids.

/// The context of subjects that don't specify one.
pub const DEFAULT_CONTEXT: &str = ".";

/// The name under which Confluent's registry stores settings for all contexts. It is not a context for subjects.
pub(crate) const GLOBAL_SCOPE: &str = ":.__GLOBAL:";

/// The maximum length of a subject name, in bytes.
const MAX_NAME_BYTES: usize = 4096;

/// Splits a qualified name into its context and subject.
pub fn split(name: &str) -> (&str, &str) {
    match name.strip_prefix(':').and_then(|rest| rest.split_once(':')) {
        Some((context, subject)) if context.starts_with('.') => (context, subject),
        _ => (DEFAULT_CONTEXT, name),
    }
}

/// Returns the qualified name of a subject in a context.
pub fn join(context: &str, subject: &str) -> String {
    match context {
        DEFAULT_CONTEXT | "" => subject.to_owned(),
        context => format!(":{context}:{subject}"),
    }
}

/// Normalizes a subject name: subjects in the default context have no prefix.
pub fn normal(name: &str) -> String {
    let (context, subject) = split(name);
    join(context, subject)
}

/// Returns true if schemas can be registered under this subject name.
pub fn is_valid(name: &str) -> bool {
    let (_, subject) = split(name);
    !subject.is_empty()
        && name.len() <= MAX_NAME_BYTES
        && !name.chars().any(char::is_control)
        && !matches!(subject, "__GLOBAL" | "__EMPTY")
        && !name.starts_with(GLOBAL_SCOPE)
}

/// Normalizes the name of a context: `eu`, `.eu` and `:.eu:` all mean `.eu`.
pub fn context(name: &str) -> String {
    let name = name.trim_matches(':');
    format!(".{}", name.strip_prefix('.').unwrap_or(name))
}

/// Returns true if a scope includes a subject. A scope is a subject, a context (`:.eu:`), or empty for everything.
pub(crate) fn is_in_scope(scope: &str, name: &str) -> bool {
    scope.is_empty() || scope == GLOBAL_SCOPE || scope == name || split(scope) == (split(name).0, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_context_stands_between_colons() {
        assert_eq!(split("a"), (".", "a"));
        assert_eq!(split(":.eu:a:b"), (".eu", "a:b"));
        assert_eq!(split(":a:b"), (".", ":a:b"));
        assert_eq!((normal(":.:a"), normal(":.eu:a")), ("a".to_owned(), ":.eu:a".to_owned()));
        assert!(is_valid("a") && !is_valid("") && !is_valid(":.eu:") && !is_valid("a\n"));
    }
}
