//! Users and passwords in the format of JAAS, as `sasl.jaas.config` has them.

use std::collections::BTreeMap;

/// Reads the options of a login module: `NAME required key="value" key='value' key=value;`. Comments are skipped.
pub fn parse_jaas(text: &str) -> BTreeMap<String, String> {
    let mut options = BTreeMap::new();
    let mut rest = without_blanks(text);
    while !rest.is_empty() {
        let (key, after) = token(rest, &['=', ';']);
        rest = without_blanks(after);
        if let Some(after) = rest.strip_prefix('=') {
            // Java rejects an unquoted value with `=` or `/`, so such a value can only be meant as it stands.
            let after = after.trim_start();
            let (value, after) = token(if after.starts_with("/*") { without_blanks(after) } else { after }, &[';']);
            options.insert(key, value);
            rest = after;
        }
        rest = without_blanks(rest.strip_prefix(';').unwrap_or(rest));
    }
    options
}

/// Skips white space and comments.
fn without_blanks(text: &str) -> &str {
    let mut rest = text.trim_start();
    while let Some(comment) = rest.strip_prefix('/') {
        let (comment, end) = comment.strip_prefix('*').map_or((comment, "\n"), |block| (block, "*/"));
        rest = comment.split_once(end).map_or("", |(_, after)| after).trim_start();
    }
    rest
}

/// Reads a quoted string, or a word up to white space or one of `ends`. Also returns the text after it.
fn token<'a>(text: &'a str, ends: &[char]) -> (String, &'a str) {
    if let Some(quote @ ('"' | '\'')) = text.chars().next() {
        return quoted(&text[1..], quote);
    }
    let end = text.find(|letter: char| letter.is_whitespace() || ends.contains(&letter)).unwrap_or(text.len());
    (text[..end].to_owned(), &text[end..])
}

/// Reads up to the closing quote.
fn quoted(mut text: &str, quote: char) -> (String, &str) {
    let mut value = String::new();
    while let Some(at) = text.find([quote, '\\']) {
        value.push_str(&text[..at]);
        if text[at..].starts_with(quote) {
            return (value, &text[at + 1..]);
        }
        let Some((letter, length)) = escaped(&text[at + 1..]) else { return (value, "") };
        value.push(letter);
        text = &text[at + 1 + length..];
    }
    (value + text, "")
}

/// Returns the character of the escape sequence after a backslash, and its length. The escapes are those of Java's
/// `StreamTokenizer`.
fn escaped(text: &str) -> Option<(char, usize)> {
    let octal = |length| {
        let digits = text.get(..length).filter(|digits: &&str| digits.bytes().all(|digit| digit.is_ascii_digit()))?;
        Some((char::from(u8::from_str_radix(digits, 8).ok()?), length))
    };
    let first = text.chars().next()?;
    let letter = match first {
        'a' => '\x07',
        'b' => '\x08',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        other => other,
    };
    (1..=3).rev().find_map(octal).or(Some((letter, first.len_utf8())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Vec<String> {
        parse_jaas(text).into_iter().map(|(key, value)| format!("{key}={value}")).collect()
    }

    #[test]
    fn options_are_read_with_quotes_and_without() {
        let text = "org.apache.kafka.common.security.plain.PlainLoginModule required \\\n  username=\"a b\" \
                    password=se=cret user_x=\"q\\\"=;\" ;";
        assert_eq!(read(text), ["password=se=cret", "user_x=q\"=;", "username=a b"]);
        assert!(parse_jaas("org.apache.kafka.common.security.scram.ScramLoginModule required;").is_empty());
    }

    #[test]
    fn single_quotes_escapes_and_comments_are_read_as_in_java() {
        let text = r#"Module required username = 'a"b' /* password='old' */ "pass word"='x/+\'\t\101\8é'; // c=d"#;
        assert_eq!(read(text), ["pass word=x/+'\tA8é", "username=a\"b"]);
        assert_eq!(read("=;;a='unclosed\\"), ["=", "a=unclosed"]);
    }
}
