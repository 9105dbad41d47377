//! Tests of committed offsets, written as scripts. The module [`script`] explains how to read them.

mod commit;
mod delete;
mod retention;

use crate::classic::tests::script::{self, Scene, check};
