//! Users and passwords in the format of JAAS, as `sasl.jaas.config` has them.

use std::collections::BTreeMap;

/// Reads the options of a login module: `NAME required key="value" key=value;`.
pub fn parse_jaas(text: &str) -> BTreeMap<String, String> {
    let mut options = BTreeMap::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('=') {
        let key = before.rsplit(char::is_whitespace).next().unwrap_or_default();
        let after = after.trim_start();
        let (value, next) = match after.strip_prefix('"') {
            Some(quoted) => quoted_value(quoted),
            None => {
                let end = after.find(|c: char| c.is_whitespace() || c == ';').unwrap_or(after.len());
                (after[..end].to_owned(), &after[end..])
            }
        };
        options.insert(key.to_owned(), value);
        rest = next;
    }
    options
}

/// Reads up to the closing quote. A backslash escapes the next character.
fn quoted_value(text: &str) -> (String, &str) {
    let mut value = String::new();
    let mut letters = text.char_indices();
    while let Some((at, letter)) = letters.next() {
        match letter {
            '"' => return (value, &text[at + 1..]),
            '\\' => value.extend(letters.next().map(|(_, escaped)| escaped)),
            letter => value.push(letter),
        }
    }
    (value, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_read_with_quotes_and_without() {
        let text = "org.apache.kafka.common.security.plain.PlainLoginModule required \\\n  username=\"a b\" \
                    password=se=cret user_x=\"q\\\"=;\" ;";
        let read: Vec<_> = parse_jaas(text).into_iter().map(|(key, value)| format!("{key}={value}")).collect();
        assert_eq!(read, ["password=se=cret", "user_x=q\"=;", "username=a b"]);
        assert!(parse_jaas("org.apache.kafka.common.security.scram.ScramLoginModule required;").is_empty());
    }
}
