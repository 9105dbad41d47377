//! A lock for tests that disturb each other.

use std::fs::File;

/// Waits until no other test of this test program holds the result. The lock is on the program's file, so it works between
/// the threads of `cargo test` and between the processes of `./test.sh`.
pub fn alone() -> File {
    let program = std::env::current_exe().and_then(File::open).expect("a test can read its own program");
    program.lock().expect("the file system has locks");
    program
}
