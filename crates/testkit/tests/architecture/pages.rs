//! Links and paths in the documentation lead to existing files.

use std::path::Path;

use crate::assert_no_offences;
use crate::workspace::{files, root, text};

fn pages() -> Vec<String> {
    files("", ".md").into_iter().filter(|path| !path.contains("node_modules")).collect()
}

#[test]
fn each_link_of_a_page_leads_somewhere() {
    let mut broken = Vec::new();
    for page in pages() {
        let text = text(&page);
        let targets = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for target in targets.filter(|target| !target.contains("://")) {
            let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
            let path = if file.is_empty() { root().join(&page) } else { root().join(&page).with_file_name(file) };
            let has_anchor = || std::fs::read_to_string(&path).is_ok_and(|text| anchors(&text).any(|it| it == anchor));
            if !path.exists() || !(anchor.is_empty() || has_anchor()) {
                broken.push(format!("{page}: {target}"));
            }
        }
    }
    assert_no_offences("a link to a file or a heading that does not exist:", broken);
}

/// Returns the anchors of a page's headings.
fn anchors(page: &str) -> impl Iterator<Item = String> {
    page.lines().filter(|line| line.starts_with('#')).map(|heading| {
        let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        words.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
    })
}

#[test]
fn the_index_lists_every_page_of_the_manual() {
    let index = text("docs/README.md");
    let is_manual = |path: &String| !path.starts_with("docs/architecture/") && path != "docs/README.md";
    let unlisted = files("docs", ".md")
        .into_iter()
        .filter(|path| is_manual(path) && !index.contains(&format!("]({})", &path["docs/".len()..])));
    assert_no_offences("add the page to the index in docs/README.md:", unlisted.collect());
}

#[test]
fn each_path_that_a_page_names_is_there() {
    let mut missing = Vec::new();
    for page in pages() {
        let text = text(&page);
        for name in text.split('`').skip(1).step_by(2).filter(|name| is_path(name)) {
            if !root().join(name).exists() {
                missing.push(format!("{page}: `{name}`"));
            }
        }
    }
    assert_no_offences("a path of this repository that is not there:", missing);
}

fn is_path(name: &str) -> bool {
    let folders = ["crates/", "docs/", "tests/", "benches/"];
    let plain = |c: char| c.is_ascii_alphanumeric() || "/._-".contains(c);
    folders.iter().any(|folder| name.starts_with(folder)) && name.chars().all(plain)
}

#[test]
fn each_format_page_is_listed_in_the_overview() {
    let overview = text("docs/architecture/README.md");
    let unlisted = files("docs/architecture", ".md").into_iter().filter(|path| {
        let name = path.trim_start_matches("docs/architecture/");
        name != "README.md" && !overview.contains(&format!("]({name})"))
    });
    assert_no_offences("docs/architecture/README.md leads to every page beside and below it:", unlisted.collect());
    assert!(Path::new(&root()).join("docs/architecture/decisions").is_dir());
}
