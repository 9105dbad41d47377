//! The filters of a record search. They match a record as pages show it.

use std::ops::Range;

use http_common::Failure;
use memchr::{memchr, memchr2_iter, memmem};
use schemas::Json;

use super::condition::{Condition, FieldPath};
use super::content::{hex, parse_hex, readable};
use super::query::RecordQuery;
use super::reading::Reading;
use super::row::{Decoded, Part};
use super::summary::Excerpt;

/// The number of bytes around a match in binary data. It is more than an excerpt keeps, so that it marks what it omits.
const HEX_CONTEXT_BYTES: usize = 100;

/// The search terms and conditions that a record must all match. An empty term matches everything.
#[derive(Default)]
pub(crate) struct Filter {
    /// In the key, the value or a header.
    anywhere: Term,
    key: Term,
    value: Term,
    /// The search terms for a header's name and for its value.
    header: (Term, Term),
    exact_key: String,
    conditions: Vec<Condition>,
    /// The range of timestamps. Offsets can't select it exactly, because timestamps may be out of order.
    pub(super) times: Option<Range<i64>>,
}

/// A search term.
#[derive(Default)]
struct Term {
    /// The term as typed. If it was copied from formatted JSON, its compact form follows.
    spellings: Vec<String>,
    /// True if the term has no capital letters.
    ignores_case: bool,
    /// The bytes to find in binary data, if the term is hex.
    bytes: Option<Vec<u8>>,
}

impl Filter {
    pub(super) fn new(query: &RecordQuery) -> Result<Self, Failure> {
        let (name, in_header) = query.header.split_once('=').unwrap_or((&query.header, ""));
        Ok(Filter {
            anywhere: Term::new(&query.find).for_reading(query.key_as).for_reading(query.value_as),
            key: Term::new(&query.key).for_reading(query.key_as),
            value: Term::new(&query.value).for_reading(query.value_as),
            header: (Term::new(name), Term::new(in_header)),
            times: None,
            exact_key: query.exact_key.clone(),
            conditions: Condition::parse_all(&query.filter).map_err(|reason| Failure::Field("filter", reason))?,
        })
    }

    /// Returns true if every record matches.
    pub(crate) fn is_empty(&self) -> bool {
        self.times.is_none() && self.ignores_content()
    }

    /// Returns true if keys, values and headers don't matter.
    fn ignores_content(&self) -> bool {
        let terms = [&self.anywhere, &self.key, &self.value, &self.header.0, &self.header.1];
        terms.iter().all(|term| term.is_empty()) && self.exact_key.is_empty() && self.conditions.is_empty()
    }

    pub(crate) fn matches(&self, it: &Decoded<'_>) -> bool {
        let has = |term: &Term, part: Part| term.is_empty() || term.is_in(it.shown(part).unwrap_or_default());
        let headers = || it.record.headers.iter().map(|header| (header.key, header.value.unwrap_or_default()));
        let ((name, in_header), anywhere) = (&self.header, &self.anywhere);
        let has_header = || headers().any(|(key, value)| name.is_in(key) && in_header.is_in(value));
        let in_any_header = || headers().any(|(key, value)| anywhere.is_in(key) || anywhere.is_in(value));
        self.times.as_ref().is_none_or(|times| times.contains(&it.record.timestamp))
            && (self.exact_key.is_empty() || self.has_exact_key(it))
            && has(&self.key, Part::Key)
            && (name.is_empty() && in_header.is_empty() || has_header())
            && has(&self.value, Part::Value)
            && (has(anywhere, Part::Value) || has(anywhere, Part::Key) || in_any_header())
            && (self.conditions.is_empty() || self.meets_conditions(it))
    }

    fn has_exact_key(&self, it: &Decoded<'_>) -> bool {
        let Some(key) = it.shown(Part::Key) else { return false };
        let is_same = |key: Json| key.as_str() == Some(&self.exact_key) || Json::parse(&self.exact_key) == Ok(key);
        key == self.exact_key.as_bytes()
            || it.converted(Part::Key).is_some_and(|json| Json::parse(json).is_ok_and(is_same))
            || readable(key).is_none() && parse_hex(&self.exact_key).as_deref() == Some(key)
    }

    fn meets_conditions(&self, it: &Decoded<'_>) -> bool {
        it.json_value().is_some_and(|value| self.conditions.iter().all(|condition| condition.matches(value)))
    }

    /// Returns the fields that the conditions test.
    pub(super) fn fields(&self) -> impl Iterator<Item = &FieldPath> {
        self.conditions.iter().map(|condition| &condition.field)
    }

    /// Returns the place where a search term is in the key or the value.
    pub(super) fn excerpt(&self, it: &Decoded<'_>, part: Part) -> Option<Excerpt> {
        let own = if part == Part::Key { &self.key } else { &self.value };
        own.excerpt(it.shown(part)?, part).or_else(|| self.anywhere.excerpt(it.shown(part)?, part))
    }

    /// Returns the first header in which a search term is.
    pub(super) fn header_excerpt(&self, it: &Decoded<'_>) -> Option<Excerpt> {
        let (name, in_header) = &self.header;
        let is_filtered = !name.is_empty() || !in_header.is_empty();
        it.record.headers.iter().find_map(|header| {
            let (key, value) = (header.key, header.value.unwrap_or_default());
            let [in_key, in_value] = if is_filtered && name.is_in(key) && in_header.is_in(value) {
                [name, in_header]
            } else {
                [&self.anywhere; 2]
            };
            let named = |excerpt: Excerpt| excerpt.after_text(&format!("{:.100}: ", String::from_utf8_lossy(key)));
            in_value
                .excerpt(value, Part::Value)
                .map(named)
                .or_else(|| in_key.is_in(key).then(|| in_key.excerpt(&[key, b": ", value].concat(), Part::Value))?)
        })
    }
}

impl Term {
    fn new(text: &str) -> Self {
        let ignores_case = !text.chars().any(char::is_uppercase);
        let text = if ignores_case { fold_case(text.trim()) } else { text.trim().to_owned() };
        let bytes = parse_hex(&text);
        let mut spellings = vec![text.clone(), text.replace("\": ", "\":")];
        spellings.dedup();
        spellings.retain(|spelling| !spelling.is_empty());
        Term { spellings, ignores_case, bytes }
    }

    /// Hex is shown with spaces, and may be typed without them.
    fn for_reading(mut self, reading: Reading) -> Self {
        if let Some(bytes) = self.bytes.as_ref().filter(|bytes| reading == Reading::Hex && !bytes.is_empty()) {
            self.spellings.push(hex(bytes));
        }
        self
    }

    fn is_empty(&self) -> bool {
        self.spellings.is_empty()
    }

    fn is_in(&self, content: &[u8]) -> bool {
        let is_in_binary = |bytes: &Vec<u8>| memmem::find(content, bytes).is_some() && readable(content).is_none();
        self.is_empty()
            || self.is_in_text(content)
            || memchr(b'\\', content).is_some() && self.is_in_text(&unescape_json(content))
            || self.bytes.as_ref().is_some_and(is_in_binary)
    }

    /// Returns the first match with its surroundings, in any of the forms that [`is_in`](Self::is_in) searches.
    fn excerpt(&self, content: &[u8], part: Part) -> Option<Excerpt> {
        if self.is_empty() {
            return None;
        }
        let in_text = |bytes: &[u8]| {
            let text = String::from_utf8_lossy(bytes);
            Some(Excerpt::new(&text, self.spellings.iter().find_map(|spelling| self.find(spelling, &text))?, part))
        };
        let in_binary = || {
            let bytes = self.bytes.as_ref()?;
            let start = memmem::find(content, bytes)?;
            let from = start.saturating_sub(HEX_CONTEXT_BYTES);
            let shown = hex(&content[from..content.len().min(start + bytes.len() + HEX_CONTEXT_BYTES)]);
            Some(Excerpt::new(&shown, 3 * (start - from)..3 * (start - from + bytes.len()) - 1, part))
        };
        in_text(content)
            .or_else(|| in_text(&unescape_json(content)))
            .or_else(|| readable(content).is_none().then(in_binary)?)
    }

    fn find(&self, spelling: &str, text: &str) -> Option<Range<usize>> {
        if !self.ignores_case {
            return text.find(spelling).map(|start| start..start + spelling.len());
        }
        text.char_indices().find_map(|(start, _)| {
            let mut wanted = spelling.chars();
            for (at, character) in text[start..].char_indices() {
                if !folded(character).all(|it| wanted.next().is_none_or(|wanted| wanted == it)) {
                    return None;
                }
                if wanted.as_str().is_empty() {
                    return Some(start..start + at + character.len_utf8());
                }
            }
            None
        })
    }

    fn is_in_text(&self, text: &[u8]) -> bool {
        self.spellings.iter().any(|spelling| match spelling.as_bytes() {
            term if !self.ignores_case => memmem::find(text, term).is_some(),
            term @ [first, ..] if term.is_ascii() => memchr2_iter(*first, first.to_ascii_uppercase(), text)
                .any(|at| text.get(at..at + term.len()).is_some_and(|found| found.eq_ignore_ascii_case(term))),
            _ => !text.is_ascii() && fold_case(&String::from_utf8_lossy(text)).contains(spelling),
        })
    }
}

fn fold_case(text: &str) -> String {
    text.chars().flat_map(folded).collect()
}

/// Converts to lower case. Greek has two lower-case sigmas.
fn folded(character: char) -> impl Iterator<Item = char> {
    character.to_lowercase().map(|it| if it == 'ς' { 'σ' } else { it })
}

/// Replaces the escape sequences in the JSON strings of a text with their characters.
fn unescape_json(mut rest: &[u8]) -> Vec<u8> {
    let mut unescaped = Vec::with_capacity(rest.len());
    while let Some(quote) = memchr(b'"', rest) {
        let mut strings = serde_json::Deserializer::from_slice(&rest[quote..]).into_iter::<String>();
        let Some(Ok(string)) = strings.next() else { break };
        unescaped.extend([&rest[..=quote], string.as_bytes(), b"\""].into_iter().flatten());
        rest = &rest[quote + strings.byte_offset()..];
    }
    unescaped.extend(rest);
    unescaped
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_in(term: &str, text: &str) -> bool {
        let (term, content) = (Term::new(term), text.as_bytes());
        assert_eq!(
            term.excerpt(content, Part::Value).is_some(),
            term.is_in(content) && !term.is_empty(),
            "each match can be shown"
        );
        term.is_in(content)
    }

    #[test]
    fn case_matters_only_if_the_term_has_capital_letters() {
        assert!(is_in("order", "my ORDER") && is_in("Order", "my Order") && is_in("", "") && is_in("é", "café"));
        assert!(!is_in("Order", "my order") && !is_in("order", "orde") && !is_in("aab", "aaaa"));
        assert!(is_in("ärger", "Ärger") && is_in("οδος", "ΟΔΟΣΗΜΑ") && !is_in("Ärger", "ärger"));
    }

    #[test]
    fn a_term_matches_the_stored_and_the_displayed_text() {
        let stored = r#"{"city":"M\u00fcnchen \ud83d\ude00","url":"a\/b"}"#;
        for term in ["München 😀", "münchen", r"M\u00fc", "a/b", r#""city": "München"#] {
            assert!(is_in(term, stored), "{term}");
        }
        assert!(!is_in("ü", r#""\\u00fc""#));
        assert!(is_in("01 41", "\0\x01A") && !is_in("41", "A"));
    }
}
