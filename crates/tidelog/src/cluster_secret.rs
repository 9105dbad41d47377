//! The default for the secret that the nodes of a cluster share: a file that belongs to the user, and is created once.
//!
//! Nodes that one user starts on one machine read the same file. Other machines need a copy of the file. A node with
//! another secret gets an error that says so.

use std::error::Error;
use std::path::PathBuf;

use cli::user_file;
use model::{Random, SystemRandom};

const HINT: &str = "set cluster.secret.file to a file with the cluster's secret, the same on each node";

/// Returns the secret in the file `configured`, or in the user's file, which is created if it is missing.
pub(crate) fn read_or_create(configured: Option<PathBuf>) -> Result<String, Box<dyn Error>> {
    let path = configured.map_or_else(of_user, Ok)?;
    // A secret in UTF-8 counts with its byte order mark and line endings. Running clusters depend on those bytes.
    let unchanged = std::fs::read_to_string(&path).ok().filter(|secret| !secret.contains('\0'));
    unchanged
        .map_or_else(|| text_file::read(&path), Ok)
        .map_err(|err| format!("cannot read {}: {err}; {HINT}", path.display()).into())
}

/// Generates a secret.
fn random() -> String {
    hex::encode([SystemRandom.bytes(), SystemRandom.bytes()].concat())
}

fn of_user() -> Result<PathBuf, Box<dyn Error>> {
    let path = user_file::path("cluster.secret");
    let path =
        path.ok_or_else(|| format!("HOME is not set, so there is no directory for the cluster's secret; {HINT}"))?;
    let created = user_file::create_once(&path, 0o600, || random() + "\n");
    created.map_err(|err| format!("cannot create {}: {err}; {HINT}", path.display()))?;
    Ok(path)
}
