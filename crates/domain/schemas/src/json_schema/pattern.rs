//! Regular expressions. JSON Schema uses the syntax of ECMA-262, which is translated for the `regex` crate. That crate
//! matches in linear time, and therefore has no lookaround or backreferences. Only validation supports them.

use regex::{Regex, RegexBuilder};

const DIGIT: &str = "0-9";
const WORD: &str = "0-9A-Za-z_";
const SPACE: &str = r"\t-\r\p{Zs}\x{2028}\x{2029}\x{FEFF}";
const NOTHING: &str = "[a&&b]";

/// The maximum number of Unicode properties in a pattern. Each takes kilobytes before any size limit applies.
const MAX_PROPERTIES: usize = 1_000;

/// A compiled pattern that may have lookaround or backreferences.
#[derive(Clone, Debug)]
pub(super) enum Matcher {
    Linear(Regex),
    Backtracking(Box<fancy_regex::Regex>),
}

impl Matcher {
    /// Compiles a pattern. Returns `None` if it is invalid or too large.
    pub(super) fn new(pattern: &str, max_bytes: usize) -> Option<Self> {
        let backtracking = |engine| {
            let translated = translate(pattern, engine)?;
            // The limit applies to each of the automata that the groups and alternatives are compiled to.
            let limit = max_bytes / (1 + translated.matches(['(', '|']).count());
            let regex = fancy_regex::RegexBuilder::new(&translated).delegate_size_limit(limit).build();
            Some(Matcher::Backtracking(Box::new(regex.ok()?)))
        };
        compile(pattern, max_bytes)
            .map(Matcher::Linear)
            .or_else(|| backtracking(Engine::Backtracking))
            .or_else(|| backtracking(Engine::Counting))
    }

    /// Returns true if the pattern matches, or `None` if that takes too much backtracking.
    pub(super) fn is_match(&self, text: &str) -> Option<bool> {
        match self {
            Matcher::Linear(regex) => Some(regex.is_match(text)),
            Matcher::Backtracking(regex) => regex.is_match(text).ok(),
        }
    }
}

/// Compiles a pattern for matching in linear time. Returns `None` if it is invalid, too large, or needs backtracking.
pub(super) fn compile(pattern: &str, max_bytes: usize) -> Option<Regex> {
    RegexBuilder::new(&translate(pattern, Engine::Linear)?).size_limit(max_bytes).build().ok()
}

#[derive(Clone, Copy, PartialEq)]
enum Engine {
    Linear,
    Backtracking,
    /// An automaton needs 255 copies of the class in `\p{L}{1,255}`. An empty lookahead before each class makes the
    /// backtracking engine repeat it with a counter instead.
    Counting,
}

fn translate(pattern: &str, engine: Engine) -> Option<String> {
    if pattern.matches(r"\p").chain(pattern.matches(r"\P")).count() > MAX_PROPERTIES {
        return None;
    }
    let repeatable =
        |class: &str| if engine == Engine::Counting { format!("(?:(?=){class})") } else { class.to_owned() };
    let (mut translated, mut rest) = (String::new(), pattern);
    while let Some(next) = take(&mut rest) {
        translated += &match next {
            '\\' if skip(&mut rest, "b") => word_boundary(true, engine),
            '\\' if skip(&mut rest, "B") => word_boundary(false, engine),
            '\\' if rest.starts_with(|it| matches!(it, '1'..='9' | 'k')) => next.to_string(), // a backreference
            '\\' => match escape(&mut rest)? {
                Atom::Class(class) => repeatable(&class),
                character => character.translated(),
            },
            '[' => repeatable(&class(&mut rest)?),
            '.' => repeatable(r"[^\n\r\x{2028}\x{2029}]"),
            '{' if !is_quantifier(rest) => literal(next),
            _ => next.to_string(),
        };
    }
    Some(translated)
}

/// Translates `\b` or `\B`. Words are ASCII, and the backtracking engine has no flag for that.
fn word_boundary(is_boundary: bool, engine: Engine) -> String {
    let (letter, after_word, after_other) = if is_boundary { ('b', '!', '=') } else { ('B', '=', '!') };
    match engine {
        Engine::Linear => format!(r"(?-u:\{letter})"),
        _ => format!("(?:(?<=[{WORD}])(?{after_word}[{WORD}])|(?<![{WORD}])(?{after_other}[{WORD}]))"),
    }
}

/// Returns true if no string can match both patterns, because they are anchored to different literal prefixes.
pub(super) fn are_disjoint(one: &str, other: &str) -> bool {
    fn prefix(pattern: &str) -> &str {
        let rest = pattern.strip_prefix('^').filter(|_| !pattern.contains('|')).unwrap_or_default();
        let end = rest.find(|it: char| !it.is_ascii_alphanumeric() && !"_-/:@".contains(it)).unwrap_or(rest.len());
        &rest[..end.saturating_sub(usize::from(rest[end..].starts_with(['?', '*', '{'])))]
    }
    prefix(one).bytes().zip(prefix(other).bytes()).any(|(one, other)| one != other)
}

enum Atom {
    /// A code point, which may be a lone surrogate.
    Character(u32),
    /// A translated class.
    Class(String),
}

impl Atom {
    fn translated(self) -> String {
        match self {
            Atom::Character(code) => char::from_u32(code).map_or_else(|| NOTHING.to_owned(), literal),
            Atom::Class(class) => class,
        }
    }
}

/// Translates the class that follows a `[`. A hyphen forms a range only between two characters.
fn class(rest: &mut &str) -> Option<String> {
    let atom = |rest: &mut &str| match take(rest)? {
        '\\' => escape(rest),
        character => Some(Atom::Character(character.into())),
    };
    let (negation, mut members) = (if skip(rest, "^") { "^" } else { "" }, String::new());
    while !skip(rest, "]") {
        members += &match atom(rest)? {
            Atom::Character(first) if !rest.starts_with("-]") && skip(rest, "-") => match atom(rest)? {
                Atom::Character(last) => range(first, last)?,
                Atom::Class(class) => Atom::Character(first).translated() + &literal('-') + &class,
            },
            single => single.translated(),
        };
    }
    Some(format!("[{negation}{}]", if members.is_empty() { NOTHING } else { &members }))
}

/// Translates a range without its surrogates, which no string contains.
fn range(first: u32, last: u32) -> Option<String> {
    let (from, to) = (char::from_u32(first).unwrap_or('\u{E000}'), char::from_u32(last).unwrap_or('\u{D7FF}'));
    (first <= last).then(|| if from <= to { format!("{}-{}", literal(from), literal(to)) } else { NOTHING.to_owned() })
}

/// Parses the escape sequence that follows a backslash.
fn escape(rest: &mut &str) -> Option<Atom> {
    let letter = take(rest)?;
    let negation = if letter.is_ascii_uppercase() { "^" } else { "" };
    let class = |members: &str| Some(Atom::Class(format!("[{negation}{members}]")));
    Some(Atom::Character(match letter {
        'd' | 'D' => return class(DIGIT),
        'w' | 'W' => return class(WORD),
        's' | 'S' => return class(SPACE),
        'p' | 'P' => return class(&format!(r"\p{{{}}}", braced(rest)?)),
        'u' | 'x' if rest.starts_with('{') => {
            u32::from_str_radix(braced(rest)?, 16).ok().filter(|it| *it < 0x11_0000)?
        }
        'u' => code_point(rest)?,
        'x' => hex(rest, 2)?,
        'c' => u32::from(take(rest).filter(char::is_ascii_alphabetic)?) % 32,
        '0' if !rest.starts_with(|it: char| it.is_ascii_digit()) => 0,
        'b' => 0x8,
        't' => 0x9,
        'n' => 0xA,
        'v' => 0xB,
        'f' => 0xC,
        'r' => 0xD,
        _ if letter.is_ascii_alphanumeric() => return None,
        _ => letter.into(),
    }))
}

/// Parses the digits after `\u`. As with the flag `u` in JavaScript, a surrogate pair is one character.
fn code_point(rest: &mut &str) -> Option<u32> {
    let (high, mut after) = (hex(rest, 4)?, *rest);
    if (0xD800..0xDC00).contains(&high)
        && skip(&mut after, r"\u")
        && let Some(low @ 0xDC00..0xE000) = hex(&mut after, 4)
    {
        *rest = after;
        return Some(0x1_0000 + ((high - 0xD800) << 10) + (low - 0xDC00));
    }
    Some(high)
}

fn hex(rest: &mut &str, digits: usize) -> Option<u32> {
    (0..digits).try_fold(0, |value, _| Some(value * 16 + take(rest)?.to_digit(16)?))
}

fn braced<'a>(rest: &mut &'a str) -> Option<&'a str> {
    let (content, after) = rest.strip_prefix('{')?.split_once('}')?;
    *rest = after;
    Some(content)
}

/// Returns true if the text after a `{` completes a quantifier such as `{2,5}`.
fn is_quantifier(text: &str) -> bool {
    text.starts_with(|it: char| it.is_ascii_digit())
        && text.trim_start_matches(|it: char| it.is_ascii_digit() || it == ',').starts_with('}')
}

fn literal(character: char) -> String {
    format!(r"\x{{{:X}}}", u32::from(character))
}

fn take(text: &mut &str) -> Option<char> {
    let first = text.chars().next()?;
    *text = &text[first.len_utf8()..];
    Some(first)
}

fn skip(text: &mut &str, prefix: &str) -> bool {
    text.strip_prefix(prefix).map(|rest| *text = rest).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_in_javascript() {
        for (pattern, accepted, rejected) in [
            (r"^\d+$", "42", "٤٢"),
            (r"^[\w-.]+$", "a-b.c", "é"),
            (r"^[+-\d]$", "-", ","),
            (r"^[^\s]\S$", "ab", "a\u{a0}"),
            (r"^[[&&]+$", "[&", "a"),
            (r"^[+--]$", ",", "."),
            (r"^(?!-)[\w-.]+(?<!\.)$", "a-b", "-a"),
            (r"^(\d)\1$", "44", "42"),
            (r"^a.[^]$", "ab\n", "a\r\n"),
            (r"^\<{a}\/x{2}$", "<{a}/xx", "<a/xx"),
            (r"^[\p{L}-_]+$", "é-_", "1"),
            (r"^[_-\P{L}]+$", "1-_", "é"),
            (r"^[a-z0-9-_]+$", "a-_", ":"),
            (r"^[^--z]$|[]", "!", "."),
            (r"^\uD83D\uDE00+$", "😀😀", "😁"),
            (r"^[\t\x20-\uD7FF\uD800\uDC00-\uDBFF\uDFFF]+$", "a\t😀", "\u{E000}"),
            (r"^[^\uD800-\uDFFF]$|\uD83D", "😀", "😀a"),
            (r"^(?!b)[a-\uDFFF][^][^\uD800-\uDFFF]$", "a\nc", "\u{E000}bc"),
            (r"^(?<a>.)\k<a>$", "aa", "ab"),
            (r"^(?!b)\b.\B.", "aa", "aé"),
            (r"\bé|^\cJ\u0041\p{Lu}$", "\nAÉ", " é"),
        ] {
            let regex = Matcher::new(pattern, 1 << 20).unwrap_or_else(|| panic!("{pattern}"));
            assert_eq!([accepted, rejected].map(|text| regex.is_match(text)), [Some(true), Some(false)], "{pattern}");
        }
        assert!(["^(?!a)", r"(a)\1", "[", "\\"].iter().all(|pattern| compile(pattern, 1 << 20).is_none()));
    }

    #[test]
    fn long_repetitions_fit_in_a_small_size_limit() {
        for (pattern, unit, max) in [
            (r"^\p{L}{1,255}$", "é", 255),
            (r"^[\p{L}\p{N} ]{255}$", "1", 255),
            (r"^(?:\p{L}+ ){1,255}$", "ab ", 255),
            (r"^(?!-)\b\p{L}{1,255}$", "a", 255),
            (r"^.{1,10000}$", "😀", 10_000),
            (r"^[\s\S]{0,65535}$", "\n", 65_535),
        ] {
            let regex = Matcher::new(pattern, 1 << 20).unwrap_or_else(|| panic!("{pattern}"));
            let matches = [max, max + 1].map(|count| regex.is_match(&unit.repeat(count)));
            assert_eq!(matches, [Some(true), Some(false)], "{pattern}");
        }
        assert!(Matcher::new(&r"\p{L}".repeat(MAX_PROPERTIES + 1), usize::MAX).is_none());
    }

    #[test]
    fn only_different_anchored_prefixes_are_disjoint() {
        assert!(are_disjoint("^x-.*", "^y-"));
        assert!(["^x", "y-", "^y?x-", "^y|x", "^[y]"].iter().all(|other| !are_disjoint("^x-.*", other)));
    }
}
