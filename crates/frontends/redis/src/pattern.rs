//! The glob-style patterns of `SCAN`: `*`, `?`, classes such as `[^a-c]`, and `\` before a literal character.

/// Returns true if a pattern matches a whole key. The time is at most proportional to the product of their lengths.
pub(crate) fn matches(mut pattern: &[u8], mut key: &[u8]) -> bool {
    // The pattern after the last star, and the part of the key that the star has left over.
    let mut retry = None;
    while let [byte, rest_of_key @ ..] = key {
        if let [b'*', rest @ ..] = pattern {
            pattern = rest;
            retry = Some((rest, key));
        } else if let Some(rest) = after_match(pattern, *byte) {
            (pattern, key) = (rest, rest_of_key);
        } else if let Some((after_star, [_, shorter @ ..])) = retry {
            (pattern, key) = (after_star, shorter);
            retry = Some((pattern, key));
        } else {
            return false;
        }
    }
    pattern.iter().all(|byte| *byte == b'*')
}

/// Returns the rest of a pattern, if its first element matches a byte.
fn after_match(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    match pattern {
        [b'?', rest @ ..] => Some(rest),
        [b'[', b'^', class @ ..] => after_class(class, byte, false),
        [b'[', class @ ..] => after_class(class, byte, true),
        [b'\\', literal, rest @ ..] | [literal, rest @ ..] => (*literal == byte).then_some(rest),
        [] => None,
    }
}

fn after_class(mut class: &[u8], byte: u8, must_contain: bool) -> Option<&[u8]> {
    let mut contains = false;
    loop {
        let (low, high, rest) = match class {
            [] | [b']', ..] => return (contains == must_contain).then_some(class.get(1..).unwrap_or_default()),
            [b'\\', literal, rest @ ..] => (literal, literal, rest),
            [from, b'-', to, rest @ ..] => (from.min(to), from.max(to), rest),
            [literal, rest @ ..] => (literal, literal, rest),
        };
        contains |= (low..=high).contains(&&byte);
        class = rest;
    }
}
