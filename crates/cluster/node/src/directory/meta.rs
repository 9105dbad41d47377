//! The file `tidelog.meta`: the identity and the format of a data directory, in a few lines of TOML. It is written when
//! the directory is created, and again once the broker has discovered or bootstrapped its cluster. Later versions must
//! read it, so fields keep their names and meaning.

use std::io;
use std::path::{Path, PathBuf};

use disk::Disk;
use model::Random;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::error::StartError;
use crate::host::env::Env;

/// The format of the whole directory. Each kind of file also has its own version.
pub const FORMAT: u32 = 1;

const FILE: &str = "tidelog.meta";

/// The maximum number of bytes that are read. A normal file has about 150; that of the bootstrapping broker is a little
/// longer.
const MAX_FILE_BYTES: u64 = 64 * 1024;

/// The identity of a data directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meta {
    /// The directory's format: [`FORMAT`] of the version that created it.
    pub format: u32,
    /// The id of the cluster that the directory belongs to. Empty until the cluster is discovered or bootstrapped.
    pub cluster_id: String,
    /// The `node.id` of the broker that the directory belongs to.
    pub node_id: i32,
    /// The directory's own id. A voter is identified by its broker id and directory id, so a broker that returns with
    /// an empty directory is a different voter.
    pub directory_id: Uuid,
    /// The controller's initial voters. Empty, except on the broker that bootstrapped the cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub founders: Vec<Founder>,
}

/// An initial member of the cluster: a broker, with the data directory that it had when the cluster was bootstrapped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founder {
    /// The broker's `node.id`.
    pub node_id: i32,
    /// The id of the broker's data directory.
    pub directory_id: Uuid,
}

/// The cluster that a new directory will belong to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClusterToEnter {
    pub(crate) cluster_id: String,
    /// The controller's initial voters, if this broker has bootstrapped the cluster. Empty if the cluster existed
    /// already.
    pub(crate) founders: Vec<Founder>,
}

impl ClusterToEnter {
    /// Describes a cluster that exists already.
    pub(crate) fn existing(cluster_id: String) -> ClusterToEnter {
        ClusterToEnter { cluster_id, founders: Vec::new() }
    }
}

/// Creates a random cluster id, in Kafka's format.
pub(crate) fn new_cluster_id(random: &dyn Random) -> String {
    model::TopicId::from_random(random.bytes()).to_string()
}

impl Meta {
    /// Reads the directory's identity. Returns `None` for a directory that was never used.
    pub(crate) fn find(disk: &dyn Disk, dir: &Path, node_id: Option<i32>) -> Result<Option<Meta>, StartError> {
        let path = path(dir);
        let failed = |reason| StartError::DataDirectory { path: dir.to_owned(), reason };
        if !disk.exists(&path).map_err(failed)? {
            return Ok(None);
        }
        let text = disk::read_start(disk, &path, MAX_FILE_BYTES).map_err(failed)?;
        Meta::parse(&path, &text, node_id).map(Some)
    }

    /// Creates and writes the identity of a new directory.
    pub(crate) fn make(env: &Env, dir: &Path, node_id: i32) -> Result<Meta, StartError> {
        let meta = Meta::new(env, node_id);
        meta.write(&*env.disk, dir)?;
        Ok(meta)
    }

    /// Creates and writes the identity of a new directory, as the only member of a new cluster.
    pub(crate) fn create_standalone(env: &Env, dir: &Path, node_id: i32) -> Result<Meta, StartError> {
        let mut meta = Meta::new(env, node_id);
        meta.store_cluster(env, dir, meta.new_cluster_id(env))?;
        Ok(meta)
    }

    fn new(env: &Env, node_id: i32) -> Meta {
        let directory_id = Uuid::from_bytes(env.random.bytes());
        Meta { format: FORMAT, cluster_id: String::new(), node_id, directory_id, founders: Vec::new() }
    }

    /// Describes a new cluster with this broker as its only member.
    pub(crate) fn new_cluster_id(&self, env: &Env) -> ClusterToEnter {
        let founder = Founder { node_id: self.node_id, directory_id: self.directory_id };
        ClusterToEnter { cluster_id: new_cluster_id(&*env.random), founders: vec![founder] }
    }

    /// Stores the cluster that the directory belongs to.
    pub(crate) fn store_cluster(&mut self, env: &Env, dir: &Path, cluster: ClusterToEnter) -> Result<(), StartError> {
        let ClusterToEnter { cluster_id, founders } = cluster;
        *self = Meta { cluster_id, founders, ..self.clone() };
        self.write(&*env.disk, dir)
    }

    /// Returns the cluster's id, or `None` until the cluster is discovered or bootstrapped.
    pub(crate) fn cluster(&self) -> Option<&str> {
        Some(self.cluster_id.as_str()).filter(|id| !id.is_empty())
    }

    pub(crate) fn parse(path: &Path, text: &[u8], node_id: Option<i32>) -> Result<Meta, StartError> {
        #[derive(Deserialize)]
        struct Format {
            format: u32,
        }
        let path = PathBuf::from(path);
        let unreadable = |reason: String| StartError::Meta { path: path.clone(), reason };
        let text = str::from_utf8(text).map_err(|reason| unreadable(reason.to_string()))?;
        // The format is read first, because a newer format may have other fields.
        let Format { format } = toml::from_str(text).map_err(|reason| unreadable(reason.message().to_owned()))?;
        if format > FORMAT {
            return Err(StartError::Format { path, found: format, known: FORMAT });
        }
        let meta: Meta = toml::from_str(text).map_err(|reason| unreadable(reason.message().to_owned()))?;
        match node_id {
            Some(configured) if meta.node_id != configured => {
                Err(StartError::OtherNode { path, found: meta.node_id, configured })
            }
            _ => Ok(meta),
        }
    }

    /// Writes the file atomically, because a directory without it counts as new.
    fn write(&self, disk: &dyn Disk, dir: &Path) -> Result<(), StartError> {
        self.try_write(disk, dir).map_err(|reason| StartError::DataDirectory { path: dir.to_owned(), reason })
    }

    fn try_write(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let text = toml::to_string(self).map_err(io::Error::other)?;
        disk::replace(disk, &path(dir), text.as_bytes())
    }
}

/// Returns the path of a directory's `tidelog.meta`.
pub(crate) fn path(dir: &Path) -> PathBuf {
    dir.join(FILE)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Meta, String> {
        Meta::parse(Path::new("d/tidelog.meta"), text.as_bytes(), Some(1)).map_err(|err| err.to_string())
    }

    #[test]
    fn a_newer_format_is_rejected_whatever_else_it_says() {
        let reason = parse("format = 2\nnodes = [1]").unwrap_err();
        assert_eq!(
            reason,
            "d/tidelog.meta has format 2, this version reads up to 1; start the version that wrote it, or a later one"
        );
    }

    #[test]
    fn another_brokers_directory_is_rejected() {
        let text =
            "format = 1\ncluster_id = \"c\"\nnode_id = 7\ndirectory_id = \"00000000-0000-0000-0000-000000000001\"";
        assert!(parse(text).unwrap_err().contains("belongs to node.id 7, but node.id is 1"));
    }

    #[test]
    fn errors_name_the_unreadable_file() {
        assert!(parse("fromat = 1").unwrap_err().starts_with("d/tidelog.meta cannot be read"));
    }
}
