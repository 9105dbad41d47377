//! Prepares the text of a `.proto` file for the parser.

/// The maximum bracket nesting depth. The parser is recursive, so deeper nesting could overflow the stack.
pub(super) const MAX_NESTING: usize = 64;

/// The maximum number of parts in a dotted name. Each part of an option's name is a nested message, which the compiler
/// encodes recursively, and each part of a package is a scope to search.
const MAX_NAME_PARTS: usize = 64;

pub(super) const NO_EDITIONS: &str = r#"Protobuf editions are not supported; use syntax = "proto3" or "proto2""#;

/// Checks the nesting depth and the names, and replaces the comments with spaces, which keeps lines and columns. The
/// parser then can't disagree with these checks about where a comment ends.
pub(super) fn prepare(text: &str) -> Result<String, String> {
    let (mut out, mut rest, mut depth) = (String::with_capacity(text.len()), text, 0usize);
    let (mut name_parts, mut follows_dot) = (0, false);
    while let Some(first) = rest.chars().next() {
        let line = || rest.find('\n').unwrap_or(rest.len());
        let (length, is_comment) = match rest.as_bytes() {
            [b'/', b'/', ..] => (line(), true),
            [b'/', b'*', ..] => (rest[2..].find("*/").ok_or("a comment lacks its closing */")? + 4, true),
            [b'#', ..] => (line(), false), // a comment in the value of an option, and an error elsewhere
            [b'"' | b'\'', ..] => (string_length(rest.as_bytes()), false),
            _ if is_word(first) => (rest.find(|it| !is_word(it)).unwrap_or(rest.len()), false),
            _ => (first.len_utf8(), false),
        };
        match first {
            '{' | '[' | '(' | '<' if depth == MAX_NESTING => {
                return Err(format!("it is nested more than {MAX_NESTING} levels deep"));
            }
            '{' | '[' | '(' | '<' => depth += 1,
            '}' | ']' | ')' | '>' => depth = depth.saturating_sub(1),
            _ => {}
        }
        (name_parts, follows_dot) = match first {
            '.' => (name_parts, true),
            _ if is_word(first) => (if follows_dot { name_parts + 1 } else { 1 }, false),
            _ if is_comment || first.is_whitespace() || matches!(first, '(' | ')') => (name_parts, follows_dot),
            _ => (0, false),
        };
        check_name_parts(name_parts)?;
        let token;
        (token, rest) = rest.split_at(length);
        if is_comment {
            out.extend(token.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }));
        } else {
            out.push_str(token);
        }
    }
    if out.trim_start_matches('\u{feff}').split_once('=').is_some_and(|(first, _)| first.trim() == "edition") {
        return Err(NO_EDITIONS.to_owned());
    }
    Ok(out)
}

pub(super) fn check_name_parts(count: usize) -> Result<(), String> {
    if count > MAX_NAME_PARTS {
        return Err(format!("a dotted name has more than {MAX_NAME_PARTS} parts"));
    }
    Ok(())
}

fn is_word(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

/// Returns the length of the string literal at the start of `text`. An unterminated literal ends with its line.
fn string_length(text: &[u8]) -> usize {
    let mut is_escaped = true;
    for (index, byte) in text.iter().enumerate() {
        if *byte == b'\n' || *byte == text[0] && !is_escaped {
            return index + 1;
        }
        is_escaped = *byte == b'\\' && !is_escaped;
    }
    text.len()
}
