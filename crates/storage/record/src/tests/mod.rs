//! Tests of the crate through its public functions. Tests of a single module are in the module's file.

mod golden;
mod recompressing;
mod rejections;
mod retaining;
mod round_trip;
