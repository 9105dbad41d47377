//! A directory's entries in three forms (visible, durable and unsynced), and path splitting.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind};
use std::path::{Component, Path};

use super::random::Rng;

/// The file or directory that a name refers to, by its id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Node {
    File(u64),
    Dir(u64),
}

/// An atomic change of directory entries. A rename changes two entries.
type Change = Vec<(String, Option<Node>)>;

/// A directory in all its states.
#[derive(Clone, Default)]
pub(super) struct Directory {
    /// The entries that readers see.
    seen: BTreeMap<String, Node>,
    /// The durable entries.
    durable: BTreeMap<String, Node>,
    unsynced: VecDeque<Change>,
}

impl Directory {
    pub(super) fn seen(&self) -> &BTreeMap<String, Node> {
        &self.seen
    }

    pub(super) fn durable(&self) -> &BTreeMap<String, Node> {
        &self.durable
    }

    /// Returns all nodes that a name refers to now, or may refer to after a crash.
    pub(super) fn nodes(&self) -> impl Iterator<Item = Node> {
        let unsynced = self.unsynced.iter().flatten().filter_map(|(_, node)| node.as_ref());
        self.seen.values().chain(self.durable.values()).chain(unsynced).copied()
    }

    pub(super) fn get(&self, name: &str) -> Option<Node> {
        self.seen.get(name).copied()
    }

    pub(super) fn change(&mut self, change: Change) {
        apply(&mut self.seen, &change);
        self.unsynced.push_back(change);
    }

    /// Syncs the entries. Returns true if an entry was removed or replaced. A crash can't restore its old node, which
    /// may now be unreachable.
    pub(super) fn sync(&mut self) -> bool {
        let mut has_released = false;
        for change in std::mem::take(&mut self.unsynced) {
            // A file that was created and removed since the last sync was never durable, but is gone, too.
            has_released |= change.iter().any(|(name, node)| node.is_none() || self.durable.contains_key(name));
            apply(&mut self.durable, &change);
        }
        has_released
    }

    /// Returns the directory after a crash: the durable entries plus a prefix of the unsynced changes.
    pub(super) fn after_crash(&self, rng: &mut Rng) -> Directory {
        let mut names = self.durable.clone();
        let kept = rng.up_to(self.unsynced.len() as u64) as usize;
        for change in self.unsynced.iter().take(kept) {
            apply(&mut names, change);
        }
        Directory { seen: names.clone(), durable: names, unsynced: VecDeque::new() }
    }
}

fn apply(names: &mut BTreeMap<String, Node>, change: &Change) {
    for (name, node) in change {
        match node {
            Some(node) => names.insert(name.clone(), *node),
            None => names.remove(name),
        };
    }
}

/// Returns the components of a path, starting at the root.
pub(super) fn components(path: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for component in path.components() {
        match component {
            Component::Normal(name) => names.push(name.to_string_lossy().into_owned()),
            Component::RootDir | Component::CurDir => {}
            Component::ParentDir | Component::Prefix(_) => return Err(ErrorKind::InvalidInput.into()),
        }
    }
    Ok(names)
}
