//! Files that import each other can only be understood together, so a cycle must be short.

use std::collections::{BTreeMap, BTreeSet};

use crate::assert_no_offences;
use crate::workspace::{Line, code, crates};

const MAX_FILES: usize = 8;

/// Each file, with the files from which it imports.
type Imports<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

#[test]
fn no_import_cycle_has_more_than_8_files() {
    let lines = code();
    let mut offences = BTreeSet::new();
    for one in crates().iter().filter(|one| one.name != "testkit") {
        let own: Vec<&Line> = lines.iter().filter(|line| line.path.starts_with(&format!("{}/", one.path))).collect();
        let imports = imports(&own);
        let reached: Imports = imports.keys().map(|file| (*file, reachable(&imports, file))).collect();
        for (file, others) in &reached {
            let cycle = others.iter().filter(|other| reached.get(*other).is_some_and(|back| back.contains(file)));
            let cycle: Vec<&str> = cycle.copied().collect();
            if cycle.len() > MAX_FILES {
                offences.insert(cycle.join(", "));
            }
        }
    }
    assert_no_offences("move the shared types into a file of their own:", offences.into_iter().collect());
}

/// Finds the imports of a crate by the names of their items. A name that several files define is ignored.
fn imports<'a>(lines: &[&'a Line]) -> Imports<'a> {
    let mut definitions: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let mut roots = BTreeSet::from([("", "crate"), ("", "super")]);
    for line in lines.iter().filter(|line| !line.code.starts_with(' ')) {
        let mut words = words(&line.code).skip_while(|word| ["pub", "crate", "super", "async"].contains(word));
        match (words.next(), words.next()) {
            (Some("struct" | "enum" | "trait" | "type" | "const" | "static" | "fn"), Some(name)) => {
                definitions.entry(name).or_default().push(&line.path);
            }
            (Some("mod"), Some(name)) => drop(roots.insert((&line.path, name))),
            _ => {}
        }
    }
    let mut imports = Imports::new();
    let mut is_in_import = false;
    for line in lines {
        if let Some(root) = line.code.strip_prefix("use ").and_then(|path| words(path).next()) {
            is_in_import = roots.contains(&("", root)) || roots.contains(&(&line.path, root));
        }
        if is_in_import {
            let items = line.code.rsplit("::").next().into_iter().flat_map(words);
            let files = items.filter_map(|name| definitions.get(name)).filter(|files| files.len() == 1);
            imports.entry(&line.path).or_default().extend(files.flatten());
            is_in_import = !line.code.ends_with(';');
        }
    }
    imports
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

fn reachable<'a>(imports: &Imports<'a>, from: &'a str) -> BTreeSet<&'a str> {
    let (mut found, mut pending) = (BTreeSet::new(), vec![from]);
    while let Some(file) = pending.pop() {
        pending.extend(imports.get(file).into_iter().flatten().filter(|next| found.insert(**next)));
    }
    found
}
