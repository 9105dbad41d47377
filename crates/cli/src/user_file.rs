//! Files that belong to the user who runs the program, in `~/.config/tidelog`. Each is created once.

use std::fs::{self, OpenOptions, Permissions};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// Returns the path of a file with this name, or `None` if the user has no home directory.
pub fn path(name: &str) -> Option<PathBuf> {
    let home = || Some(PathBuf::from(std::env::var_os("HOME").filter(|home| !home.is_empty())?).join(".config"));
    let base = std::env::var_os("XDG_CONFIG_HOME").filter(|base| !base.is_empty()).map(PathBuf::from).or_else(home);
    Some(base?.join("tidelog").join(name))
}

/// Atomically creates a file with the permissions `mode`, unless it exists. Other processes never see a partially
/// written file.
pub fn create_once(path: &Path, mode: u32, text: impl FnOnce() -> String) -> std::io::Result<()> {
    if path.try_exists()? {
        return Ok(());
    }
    let folder = path.parent().unwrap_or(Path::new("."));
    fs::create_dir_all(folder)?;
    let unfinished = path.with_extension(format!("{}", std::process::id()));
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(mode).open(&unfinished)?;
    fs::set_permissions(&unfinished, Permissions::from_mode(mode))?;
    file.write_all(text().as_bytes())?;
    os::sync_all(&file)?;
    // The first process wins: a link does not replace an existing file.
    let linked = fs::hard_link(&unfinished, path);
    fs::remove_file(&unfinished)?;
    match linked {
        Err(err) if err.kind() != ErrorKind::AlreadyExists => Err(err),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_created_once_and_is_private_to_its_user() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a/b.secret");
        create_once(&path, 0o600, || "first".to_owned()).unwrap();
        create_once(&path, 0o600, || "second".to_owned()).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "first");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(folder.path().join("a")).unwrap().count(), 1);
    }
}
