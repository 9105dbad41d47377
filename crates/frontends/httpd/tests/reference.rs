//! The page `docs/reference/metrics.md` is what the tables say.

use std::path::Path;

/// `UPDATE_DOCS=1 cargo test -p httpd reference` writes the page.
#[test]
fn the_page_of_the_reference_names_every_metric() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/reference/metrics.md");
    let expected = httpd::reference_page();
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(&path, &expected).unwrap();
    }
    let found = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(found == expected, "docs/reference/metrics.md is stale; regenerate it with UPDATE_DOCS=1");
}
