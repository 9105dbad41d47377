//! Lists that can be searched, sorted and paged. The URL holds all three choices.

use std::cmp::Ordering;

use http_common::Failure;
use maud::{Html, html};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::web::format::{ROWS, number};
use crate::web::urls::with_query;

/// The maximum number of rows that are sorted. A sorted list looks up the figures of all its pages at each refresh.
const MAX_SORTED: usize = 20_000;

/// The query parameters of a list page.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Listed {
    pub(crate) find: String,
    page: usize,
    /// The JSON key by which the rows are sorted. A `-` before it puts the highest first.
    sort: String,
    /// True to show internal topics, too.
    pub(crate) internal: bool,
    /// True to hide the topics that Kafka Streams and other tools keep for themselves.
    pub(crate) hide_tools: bool,
}

impl Listed {
    /// Returns true if a name contains the search term, ignoring case.
    pub(crate) fn matches(&self, name: &str) -> bool {
        name.to_lowercase().contains(&self.find.to_lowercase())
    }

    /// Returns the items whose rows [`arrange`](Self::arrange) needs: those of this page, or all if they are sorted.
    pub(crate) fn needed<'a, T>(&self, all: &'a [T]) -> Result<&'a [T], Failure> {
        if self.sort.is_empty() {
            return Ok(all.chunks(ROWS).nth(self.page).unwrap_or_default());
        }
        if all.len() > MAX_SORTED {
            let limit = number(MAX_SORTED as i64);
            return Err(Failure::Invalid(format!("only {limit} rows can be sorted: first find a part of the list")));
        }
        Ok(all)
    }

    /// Returns the rows of this page, from those of the [`needed`](Self::needed) items.
    pub(crate) fn arrange<T: Serialize>(&self, rows: Vec<T>) -> Result<Vec<T>, Failure> {
        let skipped = if self.sort.is_empty() { 0 } else { self.page.saturating_mul(ROWS) };
        Ok(self.sorted(rows)?.into_iter().skip(skipped).take(ROWS).collect())
    }

    /// Returns rows in the chosen order. Unknown values come last.
    pub(crate) fn sorted<T: Serialize>(&self, rows: Vec<T>) -> Result<Vec<T>, Failure> {
        if self.sort.is_empty() {
            return Ok(rows);
        }
        let key = self.sort.trim_start_matches('-');
        let pointer = format!("/{key}");
        let value = |row: &T| serde_json::to_value(row).ok()?.pointer_mut(&pointer).map(Value::take);
        let mut keyed: Vec<(Option<Value>, T)> = rows.into_iter().map(|row| (value(&row), row)).collect();
        if !keyed.is_empty() && keyed.iter().all(|(value, _)| value.is_none()) && !key.contains('/') {
            return Err(Failure::Invalid(format!(
                "the list can't be sorted by '{key}': use a key of its rows in JSON"
            )));
        }
        let is_descending = self.sort.starts_with('-');
        keyed.sort_by(|(one, _), (other, _)| match [one, other].map(|it| it.as_ref().filter(|it| !it.is_null())) {
            [Some(one), Some(other)] if is_descending => compare(other, one),
            [Some(one), Some(other)] => compare(one, other),
            [one, other] => one.is_none().cmp(&other.is_none()),
        });
        Ok(keyed.into_iter().map(|(_, row)| row).collect())
    }

    /// Returns the rows of this page, if all rows are known.
    pub(crate) fn cut<T: Clone + Serialize>(&self, all: &[T]) -> Result<Vec<T>, Failure> {
        self.arrange(self.needed(all)?.to_vec())
    }

    /// Returns the heading of a column of text, which sorts by the JSON key `key`.
    pub(crate) fn text(&self, label: &str, key: &str) -> Html {
        self.heading(label, key, false)
    }

    /// Returns the heading of a column of numbers. The first click puts the highest first.
    pub(crate) fn number(&self, label: &str, key: &str) -> Html {
        self.heading(label, key, true)
    }

    pub(crate) fn heading(&self, label: &str, key: &str, is_number: bool) -> Html {
        let is_descending = (self.sort.trim_start_matches('-') == key).then(|| self.sort.starts_with('-'));
        let sign = if is_descending.map_or(is_number, |is_descending| !is_descending) { "-" } else { "" };
        let order = is_descending.map(|is_descending| if is_descending { "descending" } else { "ascending" });
        html! { th.number[is_number] aria-sort=[order] { a href=(self.url(|it| it.sort = format!("{sign}{key}"))) { (label) } } }
    }

    /// Returns the search form.
    pub(crate) fn form(&self, what: &str) -> Html {
        html! {
            form.find role="search" {
                input type="search" name="find" value=(self.find) placeholder={ "Find " (what) } aria-label={ "Find " (what) } autocomplete="off";
                @for (name, value) in self.choices() { @if !value.is_empty() { input type="hidden" name=(name) value=(value); } }
                button { "Find" }
            }
        }
    }

    /// Returns the links to the pages before and after this one.
    pub(crate) fn pages(&self, rows: usize) -> Html {
        let last = rows.div_ceil(ROWS).saturating_sub(1);
        html! {
            @if last > 0 {
                p.pages {
                    @if self.page > 0 { a href=(self.url(|it| it.page = self.page - 1)) rel="prev" { "Previous" } }
                    span { "Page " (self.page.saturating_add(1)) " of " (last + 1) }
                    @if self.page < last { a href=(self.url(|it| it.page = self.page + 1)) rel="next" { "Next" } }
                }
            }
        }
    }

    /// Returns the URL of the first page, after a change.
    pub(crate) fn url(&self, change: impl FnOnce(&mut Listed)) -> String {
        let mut changed = Listed { page: 0, ..self.clone() };
        change(&mut changed);
        let page = if changed.page > 0 { changed.page.to_string() } else { String::new() };
        with_query("", &[&[("page", &*page), ("find", &changed.find)][..], &changed.choices()].concat())
    }

    fn choices(&self) -> [(&str, &str); 3] {
        let flag = |is_set| if is_set { "true" } else { "" };
        [("sort", &self.sort), ("internal", flag(self.internal)), ("hide_tools", flag(self.hide_tools))]
    }
}

/// Numbers come before anything else, which is compared as text without case.
fn compare(one: &Value, other: &Value) -> Ordering {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_lowercase);
    match (one.as_f64(), other.as_f64()) {
        (Some(one), Some(other)) => one.total_cmp(&other),
        (None, None) => text(one).cmp(&text(other)),
        (one, other) => one.is_none().cmp(&other.is_none()),
    }
}
