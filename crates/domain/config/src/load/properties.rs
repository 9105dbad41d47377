//! Settings in Java's properties format, which Kafka's `server.properties` and `client.properties` use.
//!
//! Unknown names are returned and not rejected. Kafka ignores them too, and such files may come from older versions or
//! contain settings of plug-ins.

use std::collections::BTreeMap;

use super::{check_and_insert, suggest};
use crate::error::ConfigError;
use crate::layers::Given;
use crate::listeners;
use crate::origin::Origin;

/// The file name ending that marks this format. All other files are TOML.
pub(super) const ENDING: &str = ".properties";

/// A key and its value in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Property {
    /// The line on which the key begins, from 1.
    pub line: usize,
    /// The key without escapes.
    pub key: String,
    /// The value without escapes, and without white space at its end. Kafka drops that white space for all types.
    pub value: String,
}

/// Adds a file's settings to `given`. Returns the unknown names, each with the end of a sentence that says what to write
/// instead.
pub(super) fn add_to(
    path: &str,
    text: &str,
    given: &mut BTreeMap<String, Given>,
) -> Result<Vec<(String, String)>, ConfigError> {
    let mut unknown = Vec::new();
    for Property { line, key, value } in parse_properties(text) {
        unknown.extend(add_if_known(given, &key, &value, Origin::File { path: path.to_owned(), line })?);
    }
    Ok(unknown)
}

/// Adds a setting to `given`. Returns an unknown name instead, as [`add_to`] does.
pub(super) fn add_if_known(
    given: &mut BTreeMap<String, Given>,
    name: &str,
    value: &str,
    origin: Origin,
) -> Result<Option<(String, String)>, ConfigError> {
    if listeners::find_setting(name).is_some() {
        return check_and_insert(given, name, value, origin).map(|()| None);
    }
    Ok(Some(match origin {
        Origin::File { line, .. } if !suggest::is_name(name) => {
            let hint = "; a value of several lines needs a backslash at the end of each line but the last";
            (format!("line {line}"), hint.to_owned())
        }
        Origin::Environment(variable) => (variable, suggest::hint(name)),
        _ => (name.to_owned(), suggest::hint(name)),
    }))
}

/// Parses the format of `java.util.Properties`: comments, lines continued after a backslash, escapes, and `=`, `:` or
/// white space between key and value.
pub fn parse_properties(text: &str) -> Vec<Property> {
    let mut found = Vec::new();
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut lines = text.split('\n').enumerate();
    while let Some((at, line)) = lines.next() {
        let mut line = without_indent(line).to_owned();
        if line.is_empty() || line.starts_with(['#', '!']) {
            continue;
        }
        while ends_escaped(&line) {
            line.pop();
            let Some((_, next)) = lines.next() else { break };
            line.push_str(without_indent(next));
        }
        let (key, value) = split(&line);
        found.push(Property { line: at + 1, key: unescape(key), value: unescape(value).trim_end().to_owned() });
    }
    found
}

const BLANKS: [char; 3] = [' ', '\t', '\u{c}'];

fn without_indent(line: &str) -> &str {
    line.trim_start_matches(BLANKS)
}

/// Returns true if an odd number of backslashes ends the line. The last one then escapes the line's end.
fn ends_escaped(line: &str) -> bool {
    (line.len() - line.trim_end_matches('\\').len()) % 2 == 1
}

fn split(line: &str) -> (&str, &str) {
    let mut escaped = false;
    let end = line.find(|c: char| {
        let ends = !escaped && (BLANKS.contains(&c) || c == '=' || c == ':');
        escaped = !escaped && c == '\\';
        ends
    });
    let (key, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = without_indent(rest);
    (key, without_indent(rest.strip_prefix(['=', ':']).unwrap_or(rest)))
}

fn unescape(text: &str) -> String {
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut rest = text.chars();
    while let Some(c) = rest.next() {
        let c = match c {
            '\\' => match rest.next() {
                Some('t') => '\t',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('f') => '\u{c}',
                Some('u') => {
                    let digits = rest.as_str().get(..4).and_then(|digits| u16::from_str_radix(digits, 16).ok());
                    if let Some(unit) = digits {
                        units.push(unit);
                        rest = rest.as_str()[4..].chars();
                        continue;
                    }
                    'u'
                }
                Some(other) => other,
                None => break,
            },
            other => other,
        };
        units.extend(c.encode_utf16(&mut [0; 2]).iter());
    }
    String::from_utf16_lossy(&units)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares the parsed properties, each as its line and `key=value`, with the result of `java.util.Properties`.
    #[track_caller]
    fn check(text: &str, expected: &[&str]) {
        let found = parse_properties(text).into_iter();
        let found: Vec<String> = found.map(|one| format!("{} {}={}", one.line, one.key, one.value)).collect();
        assert_eq!(found, expected, "{text:?}");
    }

    #[test]
    fn a_file_is_read_as_java_reads_it() {
        check("# comment\n ! another \\\n\na=1\r\nb = 2\rc: 3\n\td   4  \n", &["4 a=1", "5 b=2", "6 c=3", "7 d=4"]);
        check("list=a,\\\n   b,\\\n\t c\nnext=1", &["1 list=a,b,c", "4 next=1"]);
        check("path=C\\:\\\\kafka\\\\\nlast=1", &["1 path=C:\\kafka\\", "2 last=1"]);
        check("a\\=b\\ c=d=e:f", &["1 a=b c=d=e:f"]);
        check("k=\\u00e4\\t\\x\\uD83D\\uDE00\\u12", &["1 k=ä\tx😀u12"]);
        check("empty\nalso=\n=value\ncut=off\\", &["1 empty=", "2 also=", "3 =value", "4 cut=off"]);
    }
}
