//! A short text that matches a regular expression.

use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Class, Hir, HirKind};

use super::MAX_LENGTH;

/// The characters that are tried for a class, the most readable first.
const PREFERRED: &[u8] = b"a0A-_.";

/// Returns a match in which repetitions grow until it has `min_length` characters. Returns `None` for a pattern with
/// look-around or Unicode classes, or if the text would be too long.
pub(super) fn matching(pattern: &str, min_length: usize) -> Option<String> {
    // Each Unicode property would take kilobytes.
    if pattern.len() > MAX_LENGTH || pattern.contains(r"\p") || pattern.contains(r"\P") {
        return None;
    }
    let parsed = ParserBuilder::new().unicode(false).utf8(false).build().parse(pattern).ok()?;
    let shortest = parsed.properties().minimum_len().filter(|length| *length <= MAX_LENGTH)?;
    let mut text = Vec::new();
    write(&parsed, &mut min_length.saturating_sub(shortest), &mut text)?;
    String::from_utf8(text).ok()
}

/// Appends a match. `missing` is the number of characters to add beyond the shortest one.
fn write(pattern: &Hir, missing: &mut usize, text: &mut Vec<u8>) -> Option<()> {
    match pattern.kind() {
        HirKind::Empty | HirKind::Look(_) => {}
        HirKind::Literal(literal) => text.extend(&literal.0),
        HirKind::Class(Class::Bytes(class)) => {
            let has = |byte: &u8| class.iter().any(|range| (range.start()..=range.end()).contains(byte));
            text.push(PREFERRED.iter().copied().chain(b' '..=b'~').find(has)?);
        }
        HirKind::Class(Class::Unicode(class)) => text.extend(class.iter().next()?.start().to_string().bytes()),
        HirKind::Capture(group) => write(&group.sub, missing, text)?,
        HirKind::Concat(parts) => parts.iter().try_for_each(|part| write(part, missing, text))?,
        HirKind::Alternation(all) => {
            write(all.iter().min_by_key(|it| it.properties().minimum_len().unwrap_or(usize::MAX))?, missing, text)?
        }
        HirKind::Repetition(repeated) => {
            // An empty match needs no repetitions, however many are required.
            let Some(length @ 1..) = repeated.sub.properties().minimum_len() else { return Some(()) };
            let more =
                missing.div_ceil(length).min(repeated.max.map_or(usize::MAX, |max| (max - repeated.min) as usize));
            *missing = missing.saturating_sub(more * length);
            if length > MAX_LENGTH && more > 0 {
                return None;
            }
            (0..repeated.min as usize + more).try_for_each(|_| write(&repeated.sub, missing, text))?;
        }
    }
    Some(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_match_is_short_and_readable() {
        for (pattern, min_length, expected) in [
            (r"^[A-Z]{2}-\d+(\.\d+)?$", 0, Some("AA-0")),
            ("^(x86_64|arm)$", 0, Some("arm")),
            (r"^\w+@\w+$", 6, Some("aaaa@a")),
            ("(((a*){1000}){1000}){1000}", 0, Some("")),
            ("((a{1000}){1000}){1000}", 0, None),
            ("(?!a)b", 0, None),
        ] {
            assert_eq!(super::matching(pattern, min_length).as_deref(), expected, "{pattern}");
        }
    }
}
