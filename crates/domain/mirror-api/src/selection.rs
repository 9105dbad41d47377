//! The topics and groups that a mirror copies.

use std::collections::BTreeSet;

use regex_lite::Regex;

use crate::MirrorOptions;

/// The topic of the schema registry. Records can't be decoded without it, so every mirror copies it.
pub const SCHEMAS: &str = "_schemas";

/// The prefix of the internal topics of Kafka and of other products.
const INTERNAL: &str = "__";

/// The maximum size of a list of patterns. It has room for a few thousand names of topics.
const MAX_PATTERN_BYTES: usize = 128 * 1024;

/// The compiled patterns of a mirror.
pub struct Selection {
    topics: Vec<Regex>,
    exclude: Vec<Regex>,
    groups: Vec<Regex>,
    accept_loss: Vec<Regex>,
}

impl Selection {
    /// Compiles the patterns.
    ///
    /// # Errors
    /// A pattern is not valid.
    pub fn new(options: &MirrorOptions) -> Result<Self, String> {
        let MirrorOptions { topics, exclude, groups, accept_loss, .. } = options;
        Ok(Selection {
            topics: compile(topics)?,
            exclude: compile(exclude)?,
            groups: compile(groups)?,
            accept_loss: compile(accept_loss)?,
        })
    }

    /// Returns true if the mirror copies a topic of this name.
    pub fn has_topic(&self, name: &str) -> bool {
        self.names_topic(name) || (name == SCHEMAS && !matches(&self.exclude, name))
    }

    /// Checks that the mirror would copy a topic again after dropping it.
    ///
    /// # Errors
    /// The patterns have changed.
    pub fn require_topic(&self, name: &str) -> Result<(), String> {
        if self.has_topic(name) {
            return Ok(());
        }
        Err(format!("{name} no longer matches the mirror's patterns; change them with `tidelog mirror alter`"))
    }

    /// Returns true if the patterns themselves select a topic.
    pub fn names_topic(&self, name: &str) -> bool {
        matches(&self.topics, name) && !name.starts_with(INTERNAL) && !matches(&self.exclude, name)
    }

    /// Returns true if a topic may always skip what the source has deleted.
    pub fn accepts_loss(&self, name: &str) -> bool {
        matches(&self.accept_loss, name)
    }

    /// Returns true if the mirror copies the offsets of a group.
    pub fn has_group(&self, name: &str) -> bool {
        matches(&self.groups, name)
    }

    /// Returns, for each pattern of topics, whether it matches one of the names.
    pub fn used_patterns(&self, names: &[&str]) -> Vec<bool> {
        self.topics.iter().map(|pattern| names.iter().any(|name| pattern.is_match(name))).collect()
    }
}

/// Returns those of a mirror's topics that a command names, or all if it names none. An argument that is not the name
/// of a topic is a regular expression.
///
/// # Errors
/// An argument selects no topic.
pub fn choose_topics<'a>(mirror: &str, topics: &[&'a str], arguments: &[String]) -> Result<BTreeSet<&'a str>, String> {
    match match_topics(topics, arguments)? {
        (chosen, None) => Ok(chosen),
        (_, Some(argument)) => {
            Err(format!("the mirror has no topic '{argument}'; see `tidelog mirror status {mirror}`"))
        }
    }
}

/// Returns the topics that [`choose_topics`] does, and the first argument that selects none.
///
/// # Errors
/// An argument is not a valid pattern.
pub fn match_topics<'a, 'b>(
    topics: &[&'a str],
    arguments: &'b [String],
) -> Result<(BTreeSet<&'a str>, Option<&'b String>), String> {
    let all: BTreeSet<&str> = topics.iter().copied().collect();
    if arguments.is_empty() {
        return Ok((all, None));
    }
    let mut chosen = BTreeSet::new();
    let mut unmatched = None;
    for argument in arguments {
        if let Some(name) = all.get(argument.as_str()) {
            chosen.insert(*name);
            continue;
        }
        let pattern = compile(std::slice::from_ref(argument))?;
        let mut matching = all.iter().filter(|name| matches(&pattern, name)).peekable();
        if matching.peek().is_none() {
            unmatched.get_or_insert(argument);
        }
        chosen.extend(matching);
    }
    Ok((chosen, unmatched))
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
    fn a_name_chooses_only_its_topic_and_a_pattern_all_that_match() {
        let choose = |argument: &str| choose_topics("old", &["a.b", "a-b", "c"], &[argument.to_owned()]);
        assert_eq!(choose("a.b"), Ok(["a.b"].into()));
        assert_eq!(choose("a.*"), Ok(["a-b", "a.b"].into()));
        assert!(choose("a").unwrap_err().contains("no topic 'a'"));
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
