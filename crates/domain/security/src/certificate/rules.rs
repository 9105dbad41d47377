//! Mapping rules, which turn a certificate's subject into a user name (`ssl.principal.mapping.rules`, KIP-371).

use regex::{Captures, Regex};

/// The maximum length of the rules string. Anything longer is assumed to be a mistake.
const MAX_RULES_BYTES: usize = 64 * 1024;

/// A list of mapping rules. The first match wins.
#[derive(Clone, Debug)]
pub struct NameRules {
    text: String,
    rules: Vec<Rule>,
}

#[derive(Clone, Debug)]
enum Rule {
    /// Uses the name unchanged.
    Default,
    /// If the pattern matches the whole name, replaces every match of it within the name.
    Replace { whole: Regex, part: Regex, replacement: String, case: Case },
}

#[derive(Clone, Copy, Debug)]
enum Case {
    Same,
    Lower,
    Upper,
}

/// The reason why a list of rules can't be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidRule(String);

impl NameRules {
    /// Parses a comma-separated list of `DEFAULT` and `RULE:pattern/replacement/[L|U]`.
    pub fn parse(text: &str) -> Result<NameRules, InvalidRule> {
        if text.len() > MAX_RULES_BYTES {
            return Err(InvalidRule("the rules are too long".to_owned()));
        }
        let (mut rules, mut rest) = (Vec::new(), text);
        loop {
            rest = rest.trim_start_matches(|c: char| c.is_whitespace() || c == ',');
            if rest.is_empty() {
                return Ok(NameRules { text: text.to_owned(), rules });
            }
            let (rule, behind) = parse_rule(rest)?;
            if !behind.is_empty() && !behind.trim_start().is_empty() && !behind.trim_start().starts_with(',') {
                return Err(InvalidRule(format!("there must be a comma before `{behind}`")));
            }
            rules.push(rule);
            rest = behind;
        }
    }

    /// Maps a certificate's subject to a user name. Returns `None` if no rule matches.
    pub fn apply(&self, name: &str) -> Option<String> {
        self.rules.iter().find_map(|rule| match rule {
            Rule::Default => Some(name.to_owned()),
            Rule::Replace { whole, part, replacement, case } => {
                let replaced = whole.is_match(name).then(|| replace_parts(part, name, replacement))?;
                Some(match case {
                    Case::Same => replaced,
                    Case::Lower => replaced.to_lowercase(),
                    Case::Upper => replaced.to_uppercase(),
                })
            }
        })
    }
}

impl PartialEq for NameRules {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for NameRules {}

/// Parses one rule, and returns it with the remaining input.
fn parse_rule(text: &str) -> Result<(Rule, &str), InvalidRule> {
    if let Some(behind) = text.strip_prefix("DEFAULT") {
        return Ok((Rule::Default, behind));
    }
    let invalid = || InvalidRule(format!("`{text}` must begin with DEFAULT or RULE:pattern/replacement/"));
    let rest = text.strip_prefix("RULE:").ok_or_else(invalid)?;
    let (pattern, rest) = split_at_slash(rest).ok_or_else(invalid)?;
    let (replacement, rest) = split_at_slash(rest).ok_or_else(invalid)?;
    let (case, behind) = match (rest.strip_prefix('L'), rest.strip_prefix('U')) {
        (Some(behind), _) => (Case::Lower, behind),
        (_, Some(behind)) => (Case::Upper, behind),
        _ => (Case::Same, rest),
    };
    let translated = from_java(pattern);
    let compile = |translated: &str| {
        Regex::new(translated).map_err(|err| InvalidRule(format!("the pattern `{pattern}` can't be used: {err}")))
    };
    let (whole, part) = (compile(&format!(r"\A(?:{translated})\z"))?, compile(&translated)?);
    Ok((Rule::Replace { whole, part, replacement: replacement.to_owned(), case }, behind))
}

/// Translates regex syntax that has a different meaning in Java, where `\w`, `\d` and `\s` are ASCII-only and may
/// precede a hyphen in a character class.
fn from_java(pattern: &str) -> String {
    let (mut out, mut rest) = (String::new(), pattern);
    while let Some((before, escaped)) = rest.split_once('\\') {
        out += before;
        let Some(letter) = escaped.chars().next() else { return out + "\\" };
        rest = &escaped[letter.len_utf8()..];
        match letter {
            'w' => out += "[0-9A-Za-z_]",
            'W' => out += "[^0-9A-Za-z_]",
            'd' => out += "[0-9]",
            'D' => out += "[^0-9]",
            's' => out += r"[ \t\n\x0B\f\r]",
            'S' => out += r"[^ \t\n\x0B\f\r]",
            'b' => out += r"(?-u:\b)",
            'Q' => {
                let (text, behind) = rest.split_once(r"\E").unwrap_or((rest, ""));
                out += &regex::escape(text);
                rest = behind;
            }
            letter => out.extend(['\\', letter]),
        }
    }
    out + rest
}

/// Replaces all matches, as Java does. A pattern that can match the whole name may still match only part of it in a
/// search: the lazy group in `CN=(.*?)` matches as little as possible. Java also reports an empty match directly after
/// a non-empty one.
fn replace_parts(part: &Regex, name: &str, replacement: &str) -> String {
    let (mut out, mut copied, mut from) = (String::new(), 0, 0);
    while let Some(found) = part.captures_at(name, from) {
        let range = found.get_match().range();
        out += &name[copied..range.start];
        out += &replace(&found, replacement);
        copied = range.end;
        from = match name[range.end..].chars().next() {
            _ if !range.is_empty() => range.end,
            Some(next) => range.end + next.len_utf8(),
            None => break,
        };
    }
    out + &name[copied..]
}

/// Splits a string at the first unescaped slash.
fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    for (at, letter) in text.char_indices() {
        match letter {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '/' => return Some((&text[..at], &text[at + 1..])),
            _ => {}
        }
    }
    None
}

/// Expands a replacement string as Java does: `$12` is group 12 if it exists, and otherwise group 1 followed by a
/// literal 2. A reference to a nonexistent group is left as written.
fn replace(found: &Captures<'_>, replacement: &str) -> String {
    let (mut out, mut rest) = (String::new(), replacement.chars().peekable());
    while let Some(letter) = rest.next() {
        match letter {
            '\\' => out.extend(rest.next()),
            '$' => {
                let mut group = None;
                while let Some(digit) = rest.peek().and_then(|letter| letter.to_digit(10)) {
                    let longer = group.unwrap_or(0) * 10 + digit as usize;
                    if longer >= found.len() {
                        break;
                    }
                    group = Some(longer);
                    rest.next();
                }
                match group {
                    Some(group) => out += found.get(group).map_or("", |part| part.as_str()),
                    None => out.push('$'),
                }
            }
            letter => out.push(letter),
        }
    }
    out
}
