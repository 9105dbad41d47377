//! The workspace as text: manifests, pages, and sources without their comments and tests.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// Returns the root of the repository.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Returns the text of a file, by its path from the root.
#[track_caller]
pub(crate) fn text(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|err| panic!("{path}: {err}"))
}

/// Returns all files in a folder with this ending, by their sorted paths from the root. Files that git ignores are
/// omitted.
pub(crate) fn files(below: &str, ending: &str) -> Vec<String> {
    let ignored = ignored();
    let (mut found, mut folders) = (Vec::new(), vec![below.to_owned()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(root().join(&folder)).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let path = if folder.is_empty() { name.clone() } else { format!("{folder}/{name}") };
            match entry.file_type() {
                _ if name == ".git" || ignored.contains(&name) => {}
                Ok(kind) if kind.is_dir() => folders.push(path),
                _ if name.ends_with(ending) => found.push(path),
                _ => {}
            }
        }
    }
    found.sort();
    found
}

/// Returns the names in `.gitignore`, which count in every folder.
pub(crate) fn ignored() -> BTreeSet<String> {
    text(".gitignore").lines().map(|line| line.trim_end_matches('/').to_owned()).collect()
}

/// A crate in `crates/`.
pub(crate) struct Crate {
    /// The name of its folder, by which other crates depend on it.
    pub(crate) name: String,
    /// The folder right below `crates/`. For a crate that is in no layer's folder, this is its name.
    pub(crate) layer: String,
    /// The path from the root.
    pub(crate) path: String,
}

/// Returns all crates in `crates/`, sorted by path.
pub(crate) fn crates() -> Vec<Crate> {
    let of_manifest = |manifest: &String| {
        let path = manifest.strip_suffix("/Cargo.toml")?;
        let (layer, name) = (path.split('/').nth(1)?, path.rsplit('/').next()?);
        Some(Crate { name: name.to_owned(), layer: layer.to_owned(), path: path.to_owned() })
    };
    files("crates", "Cargo.toml").iter().filter_map(of_manifest).collect()
}

/// Returns the names in the section `dependencies` of a crate's manifest.
pub(crate) fn dependencies(of: &Crate) -> BTreeSet<String> {
    let manifest = text(&format!("{}/Cargo.toml", of.path));
    let lines = manifest.lines().skip_while(|line| *line != "[dependencies]").skip(1);
    let lines = lines.take_while(|line| !line.starts_with('['));
    let names = lines.filter_map(|line| line.split(['.', ' ', '=']).next()).filter(|name| !name.is_empty());
    names.filter(|name| !name.starts_with('#')).map(str::to_owned).collect()
}

/// A line of code, without comments and without the content of strings.
pub(crate) struct Line {
    pub(crate) path: String,
    pub(crate) number: usize,
    pub(crate) code: String,
}

impl Line {
    /// Returns true if the line contains `word` as a whole word.
    pub(crate) fn contains_word(&self, word: &str) -> bool {
        // `'static` is another word than `static`.
        let joins = |c: Option<char>| c.is_some_and(|c| c.is_alphanumeric() || c == '_' || c == '\'');
        self.code.match_indices(word).any(|(at, _)| {
            let (before, after) = (&self.code[..at], &self.code[at + word.len()..]);
            let goes_on = joins(word.chars().next_back()) && joins(after.chars().next());
            !joins(before.chars().next_back()) && !goes_on
        })
    }
}

/// Returns the lines of all crates' own code: their `src` without tests.
pub(crate) fn code() -> Vec<Line> {
    let sources: Vec<String> = files("crates", ".rs").into_iter().filter(|path| path.contains("/src/")).collect();
    let tests: Vec<String> = sources.iter().flat_map(|path| test_modules(path)).collect();
    let is_test = |path: &&String| {
        tests.iter().any(|test| **path == format!("{test}.rs") || path.starts_with(&format!("{test}/")))
    };
    sources.iter().filter(|path| !is_test(path)).flat_map(|path| lines_of(path)).collect()
}

/// Returns the modules that a file declares for tests only, as paths without an ending.
fn test_modules(path: &str) -> Vec<String> {
    let (folder, file) = path.rsplit_once('/').expect("a source lies in a folder");
    let home = match file {
        "lib.rs" | "main.rs" | "mod.rs" => folder.to_owned(),
        _ => path.trim_end_matches(".rs").to_owned(),
    };
    let source = text(path);
    let marked = source.split("#[cfg(test)]\n").skip(1).filter_map(|rest| rest.lines().next());
    let names =
        marked.filter_map(|line| line.trim().trim_start_matches("pub(crate) ").strip_prefix("mod ")?.strip_suffix(';'));
    names.map(|name| format!("{home}/{name}")).collect()
}

fn lines_of(path: &str) -> Vec<Line> {
    let source = text(path);
    let own = source.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let line = |(at, line): (usize, &str)| Line { path: path.to_owned(), number: at + 1, code: bare(line) };
    own.lines().enumerate().map(line).collect()
}

/// Returns a line without its comment and without the content of strings.
fn bare(line: &str) -> String {
    let (mut code, mut quoted, mut before) = (String::new(), false, ' ');
    for c in line.chars() {
        match c {
            '"' if before != '\\' && before != '\'' => quoted = !quoted,
            '/' if before == '/' && !quoted => {
                code.pop();
                break;
            }
            _ if !quoted => code.push(c),
            _ => {}
        }
        before = c;
    }
    code
}
