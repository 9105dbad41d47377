//! The part of a record that a list shows: the fields that the user has chosen, and the place where a search has matched.

use std::ops::Range;
use std::sync::OnceLock;

use admin::JsonFields;
use http_common::Failure;
use maud::{Html, html};
use serde::Serialize;

use super::condition::FieldPath;
use super::content::Content;
use super::filter::Filter;
use super::row::{Decoded, Part, Row};

/// The maximum number of chosen fields, and of the fields that a list offers.
const MAX_COLUMNS: usize = 8;
const MAX_OFFERED: usize = 24;

/// The number of characters before a match, which must leave room for it in a narrow column, and the limit for the rest.
const CHARS_BEFORE: usize = 12;
const CHARS_BEFORE_IN_KEY: usize = 3;
const MAX_CHARS: usize = 80;

/// Makes the rows of a list.
pub(crate) struct Summarizer<'a> {
    filter: &'a Filter,
    columns: Vec<FieldPath>,
    max_bytes: usize,
    /// The fields of the first JSON object.
    offered: OnceLock<Vec<String>>,
}

/// The extra columns and the search matches in a record's row.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Summary {
    /// The chosen fields. The elements of an array are joined by commas.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) columns: Vec<Option<Content>>,
    #[serde(skip)]
    excerpts: [Option<Excerpt>; 2],
    #[serde(skip)]
    pub(crate) header: Option<Excerpt>,
}

/// A match of a search term, with the text around it.
#[derive(Clone, Debug)]
pub(crate) struct Excerpt {
    before: String,
    matched: String,
    after: String,
}

impl<'a> Summarizer<'a> {
    /// `columns` has the names of fields. Without any, the fields that the filter tests are shown.
    pub(crate) fn new(filter: &'a Filter, columns: &str, max_bytes: usize) -> Result<Self, Failure> {
        let mut columns = FieldPath::parse_all(columns).map_err(|reason| Failure::Field("columns", reason))?;
        if columns.len() > MAX_COLUMNS {
            return Err(Failure::Field("columns", format!("choose at most {MAX_COLUMNS} fields")));
        }
        if columns.is_empty() {
            columns.extend(filter.fields().take(MAX_COLUMNS).cloned());
            columns.dedup_by(|one, other| one.text == other.text);
        }
        Ok(Summarizer { filter, columns, max_bytes, offered: OnceLock::new() })
    }

    pub(crate) fn row(&self, it: &Decoded<'_>) -> Row {
        let value = (!self.columns.is_empty() || self.offered.get().is_none()).then(|| it.json_value()).flatten();
        if self.offered.get().is_none()
            && let Some(JsonFields(fields)) = value.and_then(|value| serde_json::from_str(value.get()).ok())
        {
            self.offered
                .get_or_init(|| fields.iter().take(MAX_OFFERED).map(|(name, _)| FieldPath::text_of(name)).collect());
        }
        let column = |field: &FieldPath| {
            let unquoted = |json: &str| serde_json::from_str(json).unwrap_or_else(|_| json.to_owned());
            let values: Vec<String> = field.values(value?).into_iter().map(unquoted).collect();
            (!values.is_empty()).then(|| Content::of(values.join(", ").as_bytes(), self.max_bytes))
        };
        let mut row = it.to_row(self.max_bytes);
        row.summary = Summary {
            columns: self.columns.iter().map(column).collect(),
            excerpts: [Part::Key, Part::Value].map(|part| self.filter.excerpt(it, part)),
            header: self.filter.header_excerpt(it),
        };
        row
    }

    /// Returns for each column whether the filter tests its field.
    pub(crate) fn tested_columns(&self) -> Vec<bool> {
        self.columns.iter().map(|column| self.filter.fields().any(|it| it.text == column.text)).collect()
    }

    /// Returns the names of the columns, and those of further fields that could be added.
    pub(crate) fn into_names(self) -> (Vec<String>, Vec<String>) {
        let columns: Vec<String> = self.columns.into_iter().map(|field| field.text).collect();
        let mut offered = self.offered.into_inner().unwrap_or_default();
        offered.retain(|name| columns.len() < MAX_COLUMNS && !columns.contains(name));
        (columns, offered)
    }
}

impl Summary {
    pub(super) fn excerpt(&self, part: Part) -> Option<&Excerpt> {
        self.excerpts[part as usize].as_ref()
    }
}

impl Excerpt {
    pub(super) fn new(text: &str, found: Range<usize>, part: Part) -> Self {
        let before = if part == Part::Key { CHARS_BEFORE_IN_KEY } else { CHARS_BEFORE };
        let start = text[..found.start].char_indices().nth_back(before - 1).map_or(0, |(at, _)| at);
        let beginning = |text: &str| match text.char_indices().nth(MAX_CHARS) {
            Some((end, _)) => format!("{}…", &text[..end]),
            None => text.to_owned(),
        };
        Excerpt {
            before: format!("{}{}", if start > 0 { "…" } else { "" }, &text[start..found.start]),
            after: beginning(&text[found.end..]),
            matched: beginning(&text[found]),
        }
    }

    pub(super) fn after_text(mut self, text: &str) -> Self {
        self.before.insert_str(0, text);
        self
    }

    pub(crate) fn view(&self) -> Html {
        html! { (self.before) mark { (self.matched) } (self.after) }
    }
}
