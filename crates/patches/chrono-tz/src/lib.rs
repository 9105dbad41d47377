//! An empty replacement of the crate `chrono-tz`, which contains the tables of all time zones.
//!
//! openraft depends on `display-more`, which names the original as a dependency and uses nothing of it. The original
//! brings fourteen crates, a regular expression engine among them, and compiles them in each build. `Cargo.toml` of
//! the workspace puts this empty crate in its place; take it out again once `display-more` no longer names it.
