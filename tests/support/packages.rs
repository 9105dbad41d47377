//! The packages that `./test.sh` has built, and their installation in an empty folder.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use testkit::process::{profile_directory, require};

use crate::{Program, node_modules};

/// Returns cargo's build directory.
pub fn target() -> PathBuf {
    profile_directory().parent().expect("a build directory").to_owned()
}

/// Returns the only package with this ending.
pub fn package(ending: &str) -> PathBuf {
    let entries = target().join("packages").read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    let found: Vec<PathBuf> = entries.filter(|path| path.to_string_lossy().ends_with(ending)).collect();
    assert_eq!(found.len(), 1, "{ending} in target/packages: {found:?}; run deploy/package.sh");
    found[0].clone()
}

/// Creates the environment `venv` in a folder, with the wheel and with the tests' libraries. Returns its Python.
pub fn install_wheel(folder: &Path) -> PathBuf {
    let (tools, python) = (require::tool("python").join("bin/python"), folder.join("venv/bin/python"));
    Program::new(&tools).args(["-m", "venv", "--without-pip"]).arg(folder.join("venv")).run();
    let install = ["install", "--quiet", "--no-index", "--disable-pip-version-check"];
    let libraries = |python: &Path| {
        Program::new(python)
            .args(["-c", "import sysconfig; print(sysconfig.get_path('purelib'))"])
            .run()
            .trim()
            .to_owned()
    };
    fs::write(Path::new(&libraries(&python)).join("tools.pth"), libraries(&tools)).expect("a writable folder");
    Program::new(&python).args(["-m", "pip"]).args(install).arg(package(".whl")).run();
    python
}

/// Installs the npm package in a folder, beside the libraries of `tests/clients/testing`.
pub fn install_npm_package(folder: &Path) {
    let install = ["install", "--offline", "--no-audit", "--no-fund", "--silent", "--prefix"];
    Program::new("npm").args(install).arg(folder).arg(package(".tgz")).run();
    for library in node_modules("testing").read_dir().expect("installed libraries").flatten() {
        symlink(library.path(), folder.join("node_modules").join(library.file_name())).ok(); // npm has written its own dotfiles
    }
}
