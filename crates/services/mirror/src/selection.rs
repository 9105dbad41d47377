//! The topics and groups that a mirror copies.

use mirror_api::MirrorOptions;
use regex_lite::Regex;

/// The topic of the schema registry. Records can't be decoded without it, so every mirror copies it.
pub(crate) const SCHEMAS: &str = "_schemas";

/// The prefix of the internal topics of Kafka and of other products.
const INTERNAL: &str = "__";

/// The maximum size of a list of patterns. It has room for a few thousand names of topics.
const MAX_PATTERN_BYTES: usize = 128 * 1024;

/// The compiled patterns of a mirror.
pub(crate) struct Selection {
    topics: Vec<Regex>,
    exclude: Vec<Regex>,
    groups: Vec<Regex>,
}

impl Selection {
    pub(crate) fn new(options: &MirrorOptions) -> Result<Self, String> {
        let MirrorOptions { topics, exclude, groups, .. } = options;
        Ok(Selection { topics: compile(topics)?, exclude: compile(exclude)?, groups: compile(groups)? })
    }

    pub(crate) fn has_topic(&self, name: &str) -> bool {
        (name == SCHEMAS || matches(&self.topics, name)) && !name.starts_with(INTERNAL) && !matches(&self.exclude, name)
    }

    pub(crate) fn has_group(&self, name: &str) -> bool {
        matches(&self.groups, name)
    }

    /// Returns, for each pattern of topics, whether it matches one of the names.
    pub(crate) fn used_patterns(&self, names: &[&str]) -> Vec<bool> {
        self.topics.iter().map(|pattern| names.iter().any(|name| pattern.is_match(name))).collect()
    }
}

fn compile(patterns: &[String]) -> Result<Vec<Regex>, String> {
    if patterns.iter().map(|pattern| pattern.len() + 1).sum::<usize>() > MAX_PATTERN_BYTES {
        return Err(format!("a list of patterns has at most {MAX_PATTERN_BYTES} bytes; use regular expressions"));
    }
    let whole = |pattern: &String| {
        // The pattern is checked by itself first, since `a)|(b` would be valid inside the group.
        let whole = Regex::new(pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$")));
        whole.map_err(|err| format!("'{pattern}' is not a regular expression ({err}); use .* to match any text"))
    };
    patterns.iter().map(whole).collect()
}

fn matches(patterns: &[Regex], name: &str) -> bool {
    patterns.iter().any(|pattern| pattern.is_match(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selection(topics: &str, exclude: &[&str]) -> Result<Selection, String> {
        let exclude = exclude.iter().map(|it| (*it).to_owned()).collect();
        Selection::new(&MirrorOptions { topics: vec![topics.to_owned()], exclude, ..MirrorOptions::default() })
    }

    #[test]
    fn patterns_match_whole_names_and_schemas_come_along_unless_excluded() {
        let orders = selection(r"orders|pay-\d", &[]).unwrap();
        let copied = ["orders", "pay-1", "_schemas", "orders-eu", "old-pay-1"].map(|name| orders.has_topic(name));
        assert_eq!(copied, [true, true, true, false, false]);
        let all = selection(".*", &["_.*"]).unwrap();
        assert_eq!(["a", "_schemas"].map(|name| all.has_topic(name)), [true, false]);
        assert!(!selection(".*", &[]).unwrap().has_topic("__consumer_offsets"));
        assert!(["*", "a)|(b"].iter().all(|pattern| selection(pattern, &[]).is_err()));
    }
}
