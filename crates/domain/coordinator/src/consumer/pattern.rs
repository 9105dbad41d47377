//! Regular expressions for topics, in the grammar of RE2 that Kafka uses (KIP-848).
//!
//! The `regex` crate accepts RE2's grammar, except for `\Q...\E` and for `\w` before a hyphen in brackets. This module
//! translates both. Matching takes time linear in the length of a name, and the size of an expression is bounded, so
//! matching is always fast.

use std::collections::BTreeSet;

use regex::bytes::{Regex, RegexBuilder};

use crate::cluster::Cluster;
use crate::request::VisibleTopics;

/// The maximum size of a compiled expression, and of its DFA cache. Typical expressions for topics take a few KiB. This
/// limit times the number of topics bounds the time of one search.
const MAX_COMPILED_BYTES: usize = 256 * 1024;

/// The maximum length of an expression. A topic name has at most 249 characters, so several alternatives fit.
const MAX_PATTERN_BYTES: usize = 8 * 1024;

/// Compiles an expression that must match a whole name.
///
/// # Errors
/// The reason why the expression is rejected.
pub fn compile(pattern: &str) -> Result<Regex, String> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return Err(format!("it has {} bytes, and the limit is {MAX_PATTERN_BYTES}", pattern.len()));
    }
    let whole = format!("^(?:{})$", from_re2(pattern));
    let build = |unicode| {
        let mut builder = RegexBuilder::new(&whole);
        builder.unicode(unicode).size_limit(MAX_COMPILED_BYTES).dfa_size_limit(MAX_COMPILED_BYTES).build()
    };
    // Only expressions with classes of Unicode, such as `\pL`, need the other mode.
    build(false).or_else(|_| build(true)).map_err(|err| match err {
        regex::Error::CompiledTooBig(_) => format!("it takes more than {MAX_COMPILED_BYTES} bytes when it is compiled"),
        err => err.to_string(),
    })
}

/// Returns the visible topics whose whole name matches.
pub(super) fn resolve(pattern: &str, cluster: &dyn Cluster, visible: &VisibleTopics) -> BTreeSet<String> {
    let mut topics = BTreeSet::new();
    // Expressions are checked when members send them.
    if let Ok(regex) = compile(pattern) {
        cluster.each_topic(&mut |name| {
            if regex.is_match(name.as_bytes()) && visible.contain(name) {
                topics.insert(name.to_owned());
            }
        });
    }
    topics
}

/// Replaces `\Q...\E` by the same text with all special characters escaped, and `\w`, `\d` and `\s` by the ASCII characters that
/// they mean in RE2.
fn from_re2(pattern: &str) -> String {
    let mut plain = String::with_capacity(pattern.len());
    let mut rest = pattern;
    while let Some(at) = rest.find('\\') {
        let (before, escape) = rest.split_at(at);
        plain += before;
        if let Some(quoted) = escape.strip_prefix("\\Q") {
            let (text, after) = quoted.split_once("\\E").unwrap_or((quoted, ""));
            plain += &regex::escape(text);
            rest = after;
        } else {
            // The escaped character may be a backslash itself.
            let length = escape.char_indices().nth(2).map_or(escape.len(), |(end, _)| end);
            plain += match &escape[..length] {
                "\\w" => "[0-9A-Za-z_]",
                "\\W" => "[^0-9A-Za-z_]",
                "\\d" => "[0-9]",
                "\\D" => "[^0-9]",
                "\\s" => "[\\t\\n\\f\\r ]",
                "\\S" => "[^\\t\\n\\f\\r ]",
                other => other,
            };
            rest = &escape[length..];
        }
    }
    plain + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(pattern: &str, name: &str) -> bool {
        compile(pattern).unwrap().is_match(name.as_bytes())
    }

    #[test]
    fn a_pattern_matches_whole_names() {
        assert!(matches("in.*", "in.voices") && !matches("in", "in.voices") && !matches("voices", "in.voices"));
        assert!(matches("a|bc", "bc") && !matches("a|b", "ab"));
        assert!(matches("(?i)ORDERS-\\d+", "orders-12"));
        assert!(matches("[\\w-.]+", "in.voices-2") && !matches("[\\w-.]+", "in voices"));
        assert!(matches("[[:alpha:]]+\\.(?P<kind>x|y)", "abc.y") && matches("\\pL+", "abc"));
    }

    #[test]
    fn quoted_text_stands_for_itself() {
        assert!(matches("\\Qin.voices\\E.*", "in.voices2") && !matches("\\Qin.voices\\E", "in-voices"));
        assert!(matches("\\Qa.b", "a.b") && matches("a\\.b", "a.b") && !matches("a\\.b", "aQb"));
    }

    #[test]
    fn a_pattern_without_sense_or_measure_is_rejected() {
        for pattern in ["(", "a{1000}{1000}{1000}", "*", "(?=a)", "(a)\\1x"] {
            assert!(compile(pattern).is_err(), "{pattern}");
        }
        assert!(compile(&"x".repeat(MAX_PATTERN_BYTES + 1)).unwrap_err().contains("the limit is 8192"));
    }
}
