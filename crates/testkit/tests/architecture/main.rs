//! Checks that the workspace follows the rules of `docs/architecture/README.md`.
//!
//! The tests read manifests and sources as text. They build nothing, and take some milliseconds.
//!
//! | module | job |
//! |---|---|
//! | `crates` | the layers, and the allowed dependencies of each crate |
//! | `cycles` | the files of a crate that import each other |
//! | `restricted_names` | names that only some crates may use: files, clocks, `openraft`, `unsafe`, printing |
//! | `shape` | files, folders and their names |
//! | `pages` | links and paths in the documentation |
//! | `workspace` | reads the workspace |

mod crates;
mod cycles;
mod pages;
mod restricted_names;
mod shape;
mod workspace;

/// Fails if there are offences against a rule. Prints all of them. `reason` is the reason for the rule, or says what to
/// do.
#[track_caller]
fn assert_no_offences(reason: &str, offences: Vec<String>) {
    assert!(offences.is_empty(), "{reason}\n\n{}\n", offences.join("\n"));
}
