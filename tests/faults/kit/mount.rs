//! Small file systems for tests.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;
use testkit::process::require;

/// A file system in memory. Dropping it unmounts the file system, so drop everything that uses it first.
#[derive(Debug)]
pub(crate) struct Tmpfs {
    at: TempDir,
}

impl Tmpfs {
    /// Mounts a file system of `mib` MiB.
    #[track_caller]
    pub(crate) fn of_mib(mib: usize) -> Self {
        require::namespaces();
        let at = tempfile::Builder::new().prefix("tidelog-mount-").tempdir().unwrap();
        mount(&["-t", "tmpfs", "-o", &format!("size={mib}m"), "tmpfs"], at.path());
        Self { at }
    }

    pub(crate) fn path(&self) -> &Path {
        self.at.path()
    }

    /// Makes the file system read-only.
    #[track_caller]
    pub(crate) fn make_read_only(&self) {
        // Only this mount: in a user namespace, `mount` would pass options of the file system that the kernel rejects.
        mount(&["-o", "remount,bind,ro"], self.at.path());
    }

    /// Creates a file that takes all free space.
    pub(crate) fn fill(&self) -> Ballast {
        let path = self.at.path().join("ballast");
        let mut file = fs::File::create(&path).unwrap();
        std::io::copy(&mut std::io::repeat(1), &mut file).unwrap_err();
        Ballast(path)
    }
}

#[track_caller]
fn mount(arguments: &[&str], at: &Path) {
    let output = Command::new("mount").args(arguments).arg(at).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

impl Drop for Tmpfs {
    fn drop(&mut self) {
        // The unmount is lazy: a process left behind by a failed test must not prevent it.
        match Command::new("umount").arg("--lazy").arg(self.at.path()).status() {
            Ok(status) if status.success() => {}
            other => eprintln!("{} stays mounted: {other:?}", self.at.path().display()),
        }
    }
}

/// A file that fills a disk, until it is dropped.
#[derive(Debug)]
pub(crate) struct Ballast(PathBuf);

impl Drop for Ballast {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_file(&self.0) {
            eprintln!("{}: {error}", self.0.display());
        }
    }
}
