//! Files, folders and their names.

use std::collections::BTreeSet;

use crate::assert_no_offences;
use crate::workspace::{crates, files, ignored, root, text};

/// The limit for lines in a source file. A longer file has more than one subject.
const MAX_LINES: usize = 500;

/// Files that may be longer, each with its reason.
const LONGER_FILES: &[&str] = &[
    // The parser of a small language for scripts: one grammar in one place.
    "crates/domain/coordinator/src/classic/tests/script.rs",
];

/// The allowed files at the root. Any other file belongs into a folder.
const ROOT: &[&str] = &[
    ".cargo",
    ".ci",
    ".dockerignore",
    ".git",
    ".gitattributes",
    ".github",
    ".gitignore",
    "CHANGELOG.md",
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE",
    "README.md",
    "benches",
    "clippy.toml",
    "crates",
    "deploy",
    "docs",
    "rustfmt.toml",
    "test.sh",
    "tests",
];

fn sources() -> Vec<String> {
    ["crates", "tests", "benches"].into_iter().flat_map(|folder| files(folder, ".rs")).collect()
}

#[test]
fn no_source_is_longer_than_500_lines() {
    let too_long = sources().into_iter().filter(|path| !LONGER_FILES.contains(&&**path)).filter_map(|path| {
        let lines = text(&path).lines().count();
        (lines > MAX_LINES).then(|| format!("{path}: {lines} lines"))
    });
    assert_no_offences("a file this long is two ideas in one room: split it", too_long.collect());
}

#[test]
fn nothing_is_left_for_later_in_the_sources() {
    let marks = [
        concat!("TO", "DO"),
        concat!("FIX", "ME"),
        concat!("XX", "X"),
        concat!("to", "do!("),
        concat!("unimplemented", "!("),
    ];
    let marked = sources().into_iter().chain(files("docs", ".md")).flat_map(|path| {
        let text = text(&path);
        let found = text.lines().enumerate().filter(|(_, line)| marks.iter().any(|mark| line.contains(mark)));
        found.map(|(at, line)| format!("{path}:{}: {}", at + 1, line.trim())).collect::<Vec<_>>()
    });
    assert_no_offences("do it, or say in the documentation what does not work yet:", marked.collect());
}

#[test]
fn each_api_that_is_served_has_its_file_and_each_file_its_api() {
    let page = text("docs/compatibility.md");
    let served = page.lines().skip_while(|line| !line.starts_with("## Served")).skip(1);
    let served = served.take_while(|line| !line.starts_with("## ")).filter_map(|line| line.split('|').nth(2));
    let served: BTreeSet<String> = served.filter(|name| !matches!(*name, "API" | "---")).map(snake_case).collect();
    let files = files("crates/frontends/kafka/src/api", ".rs");
    let names = files.iter().filter_map(|path| path.rsplit('/').next()?.strip_suffix(".rs"));
    let files: BTreeSet<String> = names.filter(|name| *name != "mod").map(str::to_owned).collect();
    assert_eq!(
        files, served,
        "crates/frontends/kafka/src/api/ (left) is to have a file for each API of docs/compatibility.md (right)"
    );
}

#[test]
fn a_crate_has_one_program_of_integration_tests_with_all_files() {
    let mut offences = Vec::new();
    for one in crates() {
        let tests = format!("{}/tests", one.path);
        let all = files(&tests, ".rs");
        let names: Vec<&str> = all.iter().map(|path| &path[tests.len() + 1..]).collect();
        let at_top = names.iter().filter(|name| !name.contains('/'));
        if names.contains(&"main.rs") {
            // Cargo does not look for tests here, so a file that main.rs does not declare would never run.
            let main = text(&format!("{tests}/main.rs"));
            let modules = names.iter().filter_map(|name| name.split(['/', '.']).next());
            let missing = modules.filter(|name| *name != "main" && !main.contains(&format!("mod {name};")));
            offences.extend(missing.map(|name| format!("{tests}/main.rs lacks `mod {name};`")));
        } else if at_top.count() + names.iter().filter(|name| name.ends_with("/main.rs")).count() > 1 {
            offences.push(format!("{tests} has several programs"));
        }
    }
    assert_no_offences("each test program takes seconds to link, so a crate has one:", offences);
}

fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for c in name.chars() {
        if c.is_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.push(c.to_ascii_lowercase());
    }
    snake
}

#[test]
fn the_root_holds_what_people_and_tools_look_for_there() {
    let (ignored, mut strangers) = (ignored(), Vec::new());
    for entry in std::fs::read_dir(root()).into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if !ROOT.contains(&&*name) && !ignored.contains(&name) {
            strangers.push(name);
        }
    }
    assert_no_offences("put it into a folder, or add it to the list with those who look for it here:", strangers);
}
