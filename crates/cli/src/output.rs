//! Results on standard output, in three forms: aligned tables with headings for a terminal, tab-separated text without
//! headings for a pipe, and one JSON document for scripts. Scripts rely on the order of the columns, and on the
//! headings, which are the keys in JSON.

use std::io::{self, IsTerminal, Write};

use clap::{Args, ValueEnum};
use serde::ser::{Serialize, Serializer};
use serde_json::Value;

use crate::Failure;

/// The argument for the format of results.
#[derive(Args, Clone, Copy)]
pub struct Output {
    /// text: a table, or tab-separated lines in a pipe; table: a table with headings, also in a pipe; json: one document in a line
    #[arg(
        long = "output",
        short = 'o',
        value_enum,
        default_value_t = Format::Text,
        env = "TIDELOG_OUTPUT",
        hide_env_values = true,
        value_name = "FORMAT",
        hide_possible_values = true
    )]
    format: Format,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    Text,
    Table,
    Json,
}

impl Output {
    /// Returns true if the output is JSON.
    pub fn is_json(self) -> bool {
        self.format == Format::Json
    }

    /// Returns true if the output is text on a terminal, which no script reads.
    pub fn is_on_terminal(self) -> bool {
        !self.is_json() && io::stdout().is_terminal()
    }

    /// Returns true if tables have headings: on a terminal, or with `--output table`.
    pub fn is_for_people(self) -> bool {
        self.format == Format::Table || io::stdout().is_terminal()
    }

    /// Prints a table. In JSON it is a list of objects.
    pub fn print_table(self, table: &Table) -> io::Result<()> {
        match self.format {
            Format::Text | Format::Table => print_text(&table.render(self.is_for_people())),
            Format::Json => print_json(&Rows(table)),
        }
    }

    /// Prints the properties of one topic, group or cluster, followed by detail tables. In JSON they form one object.
    pub fn print_details<'a>(self, details: &Details, parts: impl IntoIterator<Item = &'a Table>) -> io::Result<()> {
        let parts: Vec<&Table> = parts.into_iter().collect();
        match self.format {
            Format::Text | Format::Table => print_text(&details.render_with(&parts, self.is_for_people())),
            Format::Json => print_json(&Document { details, parts: &parts }),
        }
    }

    /// Prints several topics, groups or queues, each with its properties and a detail table. In JSON they form a list
    /// of objects, but a single one is printed as a bare object.
    pub fn print_all(self, all: &[(Details, Table)]) -> io::Result<()> {
        if let [(details, parts)] = all {
            return self.print_details(details, Some(parts));
        }
        let parts: Vec<[&Table; 1]> = all.iter().map(|(_, parts)| [parts]).collect();
        let documents = all.iter().zip(&parts).map(|((details, _), parts)| Document { details, parts });
        match self.format {
            Format::Text | Format::Table => {
                let for_people = self.is_for_people();
                let texts: Vec<String> = documents.map(|it| it.details.render_with(it.parts, for_people)).collect();
                print_text(&texts.join("\n"))
            }
            Format::Json => print_json(&documents.collect::<Vec<_>>()),
        }
    }

    /// Starts the report of a command that changes something, in one step or several.
    pub fn step_report(self) -> StepReport {
        StepReport { output: self, done: Vec::new() }
    }
}

/// The report of a command's steps. In text, each completed step prints its line at once. In JSON, [`end`](Self::end)
/// prints one list of objects.
#[must_use]
pub struct StepReport {
    output: Output,
    done: Vec<Value>,
}

impl StepReport {
    /// Reports a completed step: `line` in text, or `object` in JSON.
    pub fn step(&mut self, line: &str, object: Value) -> io::Result<()> {
        if self.output.is_json() {
            self.done.push(object)
        } else {
            print_text(&format!("{line}\n"))?
        }
        Ok(())
    }

    /// Ends the report, and returns the outcome. A JSON list is printed even after an error, because programs must know
    /// which steps were completed.
    pub fn end(self, outcome: Result<(), Failure>) -> Result<(), Failure> {
        if self.output.is_json() {
            print_json(&self.done)?;
        }
        outcome
    }
}

/// A table of results.
pub struct Table {
    /// The name of the rows in JSON.
    name: &'static str,
    headings: Vec<&'static str>,
    /// The number of columns in text, from the first one on. JSON has all columns.
    columns_in_text: usize,
    /// The same for a pipe. Scripts expect the columns of earlier versions.
    columns_in_pipe: usize,
    rows: Vec<Vec<Value>>,
}

impl Table {
    /// Creates an empty table. `name` is its key in JSON.
    pub fn new(name: &'static str, headings: &[&'static str]) -> Self {
        let columns = headings.len();
        Table {
            name,
            headings: headings.to_vec(),
            columns_in_text: columns,
            columns_in_pipe: columns,
            rows: Vec::new(),
        }
    }

    /// Shows only the first columns in text. JSON has all of them.
    pub fn columns_in_text(mut self, columns: usize) -> Self {
        self.columns_in_text = columns;
        self.columns_in_pipe(columns)
    }

    /// Limits piped output to the first columns. A human-readable table may show more.
    pub fn columns_in_pipe(mut self, columns: usize) -> Self {
        self.columns_in_pipe = columns;
        self
    }

    /// Adds a row with a cell for each heading.
    pub fn row(&mut self, cells: impl IntoIterator<Item = Value>) {
        self.rows.push(cells.into_iter().collect());
    }

    fn render(&self, for_people: bool) -> String {
        let columns = if for_people { self.columns_in_text } else { self.columns_in_pipe };
        let rows = || self.rows.iter().map(|row| row.iter().take(columns).map(to_text).collect::<Vec<String>>());
        if !for_people {
            return rows().map(|row| row.join("\t") + "\n").collect();
        }
        let headings = self.headings.iter().take(columns).map(|heading| label(heading).to_uppercase()).collect();
        let all: Vec<Vec<String>> = std::iter::once(headings).chain(rows()).collect();
        let width = |column: usize| all.iter().filter_map(|row| row.get(column)).map(|cell| cell.chars().count()).max();
        let widths: Vec<usize> = (0..columns).map(|column| width(column).unwrap_or(0)).collect();
        all.iter().map(|row| align(row, &widths) + "\n").collect()
    }
}

fn align(row: &[String], widths: &[usize]) -> String {
    let cells: Vec<String> = row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}")).collect();
    cells.join("  ").trim_end().to_owned()
}

/// The facts about one topic, group or cluster: names and values. In JSON the names are keys, so they can't change.
#[derive(Default)]
pub struct Details(Vec<Field>);

struct Field {
    name: &'static str,
    value: Value,
    /// True for a number of parts. JSON has the parts themselves, under the same key.
    only_in_text: bool,
}

impl Details {
    /// Creates an empty list.
    pub fn new() -> Self {
        Details(Vec::new())
    }

    /// Adds a named value.
    pub fn field(&mut self, name: &'static str, value: impl Into<Value>) {
        self.0.push(Field { name, value: value.into(), only_in_text: false });
    }

    /// Adds a count that appears only in text output, not in JSON.
    pub fn count(&mut self, name: &'static str, count: usize) {
        self.0.push(Field { name, value: count.into(), only_in_text: true });
    }

    /// Renders the facts, and the tables with rows. A single table is rendered even without rows.
    fn render_with(&self, parts: &[&Table], for_people: bool) -> String {
        let tables = parts.iter().filter(|table| !table.rows.is_empty() || parts.len() == 1);
        let tables = tables.map(|table| table.render(for_people));
        let all = std::iter::once(self.render(for_people)).chain(tables);
        all.filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n")
    }

    fn render(&self, for_people: bool) -> String {
        let width = self.0.iter().map(|field| label(field.name).len()).max().unwrap_or(0);
        let line = |Field { name, value, .. }: &Field| {
            if for_people {
                format!("{:width$}  {}", label(name), to_text(value)).trim_end().to_owned() + "\n"
            } else {
                format!("{name}\t{}\n", to_text(value))
            }
        };
        self.0.iter().map(line).collect()
    }
}

/// Renders a value as text. Control characters are replaced: a name may come from anyone, and could otherwise control
/// the terminal.
fn to_text(value: &Value) -> String {
    let text = match value {
        Value::Null => "-".to_owned(),
        Value::Bool(yes) => if *yes { "yes" } else { "no" }.to_owned(),
        Value::Number(number) => number.to_string(),
        Value::String(text) => text.clone(),
        Value::Array(list) => list.iter().map(to_text).collect::<Vec<_>>().join(","),
        Value::Object(map) => {
            map.iter().map(|(key, value)| format!("{key}={}", to_text(value))).collect::<Vec<_>>().join(" ")
        }
    };
    text.replace(char::is_control, "\u{fffd}")
}

/// Returns the heading to print: the standard term on a terminal. JSON and pipes keep the original heading, also with
/// `--output table`, because scripts read it.
fn label(heading: &str) -> &str {
    match heading {
        _ if !io::stdout().is_terminal() => heading,
        "in work" => "in flight",
        "copied up to" => "backed up to",
        "back to" => "oldest state",
        "start was" => "old start",
        "queue of" => "source topic",
        "carries" => "raft groups",
        other => other,
    }
}

/// Returns a heading as a JSON key.
fn key(heading: &str) -> String {
    heading.replace(' ', "_")
}

struct Rows<'a>(&'a Table);

impl Serialize for Rows<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.rows.iter().map(|cells| Row { headings: &self.0.headings, cells }))
    }
}

struct Row<'a> {
    headings: &'a [&'static str],
    cells: &'a [Value],
}

impl Serialize for Row<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.headings.iter().map(|heading| key(heading)).zip(self.cells))
    }
}

struct Document<'a> {
    details: &'a Details,
    parts: &'a [&'a Table],
}

impl Serialize for Document<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        enum Part<'a> {
            Field(&'a Value),
            Rows(Rows<'a>),
        }
        impl Serialize for Part<'_> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                match self {
                    Part::Field(value) => value.serialize(serializer),
                    Part::Rows(rows) => rows.serialize(serializer),
                }
            }
        }
        let details = self.details.0.iter().filter(|field| !field.only_in_text);
        let details = details.map(|field| (key(field.name), Part::Field(&field.value)));
        let parts = self.parts.iter().map(|parts| (key(parts.name), Part::Rows(Rows(parts))));
        serializer.collect_map(details.chain(parts))
    }
}

fn print_json(document: &impl Serialize) -> io::Result<()> {
    print_text(&(serde_json::to_string(document)? + "\n"))
}

/// Prints a string unchanged.
pub fn print_text(text: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        // The reader has closed the pipe, so it needs no more text.
        Err(err) if err.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// Prints a message for a user: to standard error, and only if that is a terminal.
pub fn print_if_terminal(message: &str) {
    if io::stderr().is_terminal() {
        eprintln!("{message}");
    }
}

/// Prints a warning on another thread, so that a blocked standard error delays only a caller that awaits the result.
pub fn warn(message: String) -> impl Future<Output = ()> {
    let printed = tokio::task::spawn_blocking(move || writeln!(io::stderr(), "tidelog: {message}"));
    async { drop(printed.await) }
}

/// Formats a number and its noun: `1 partition`, `3 partitions`.
pub fn count(number: impl Into<i64>, noun: &str) -> String {
    match number.into() {
        1 => format!("1 {noun}"),
        number => format!("{number} {noun}s"),
    }
}

/// Quotes an argument for a shell, if that is necessary.
pub fn quoted(argument: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "=.,:-_/@".contains(c);
    if argument.chars().all(is_plain) { argument.to_owned() } else { format!("'{}'", argument.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table() -> Table {
        let mut table = Table::new("topics", &["topic", "in sync", "about"]).columns_in_text(2);
        table.row(["a-longer-name".into(), vec![1, 2].into(), "x".into()]);
        table.row(["b".into(), Value::Null, Value::Null]);
        table
    }

    fn details() -> Details {
        let mut details = Details::new();
        details.field("id", "abc");
        details.count("topics", 2);
        details.field("is internal", false);
        details
    }

    #[test]
    fn a_terminal_gets_columns_with_headings() {
        let lines = ["TOPIC          IN SYNC", "a-longer-name  1,2", "b              -", ""];
        assert_eq!(table().render(true), lines.join("\n"));
    }

    #[test]
    fn a_pipe_gets_tabs_and_no_headings() {
        assert_eq!(table().render(false), "a-longer-name\t1,2\nb\t-\n");
    }

    #[test]
    fn json_has_all_columns_in_their_order() {
        let rows =
            r#"[{"topic":"a-longer-name","in_sync":[1,2],"about":"x"},{"topic":"b","in_sync":null,"about":null}]"#;
        assert_eq!(serde_json::to_string(&Rows(&table())).unwrap(), rows);
        let document = serde_json::to_string(&Document { details: &details(), parts: &[&table()] }).unwrap();
        assert_eq!(document, format!(r#"{{"id":"abc","is_internal":false,"topics":{rows}}}"#));
    }

    #[test]
    fn details_are_aligned_only_on_a_terminal() {
        assert_eq!(details().render(true), "id           abc\ntopics       2\nis internal  no\n");
        assert_eq!(details().render(false), "id\tabc\ntopics\t2\nis internal\tno\n");
    }

    #[test]
    fn a_name_cannot_play_with_the_terminal() {
        assert_eq!(to_text(&"red\u{1b}[31m\talert\n".into()), "red\u{fffd}[31m\u{fffd}alert\u{fffd}");
    }

    #[test]
    fn an_argument_is_quoted_if_a_shell_would_change_it() {
        assert_eq!(quoted("num.partitions=3"), "num.partitions=3");
        assert_eq!(quoted("super.users=User:ann;User:bob"), "'super.users=User:ann;User:bob'");
        assert_eq!(quoted("a=it's"), r"'a=it'\''s'");
    }
}
