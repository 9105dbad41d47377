//! Finds the memory limit of this process's cgroup, in version 1 or 2.

use std::path::{Path, PathBuf};

use disk::{Disk, Open};

/// Version 1 has no word for "unlimited", and reports a number near 2^63 instead.
const UNLIMITED_FROM: u64 = 1 << 60;

/// The maximum size of a file that is read. The list of mounts is the longest, with some 200 bytes for each mount.
const MAX_FILE_BYTES: usize = 16 << 20;

/// The files with a limit, in both versions. Above `memory.high` the kernel throttles a process, which has no swap
/// usually, almost to a halt.
const LIMIT_FILES: [&str; 3] = ["memory.max", "memory.high", "memory.limit_in_bytes"];

/// Returns the lowest memory limit of this process's cgroup and its ancestors, in bytes.
pub(crate) fn memory_limit(disk: &dyn Disk) -> Option<u64> {
    lowest_limit(&|path| read(disk, path))
}

fn lowest_limit(read: &dyn Fn(&Path) -> Option<String>) -> Option<u64> {
    let (mount, own) =
        own_directory(&read(Path::new("/proc/self/cgroup"))?, &read(Path::new("/proc/self/mountinfo"))?)?;
    let visible = own.ancestors().take_while(|dir| dir.starts_with(&mount));
    let mut limits: Vec<String> =
        visible.flat_map(|dir| LIMIT_FILES.map(|file| read(&dir.join(file)))).flatten().collect();
    // Version 1 also reports the limit of ancestors that a container can't see.
    let stat = read(&own.join("memory.stat")).unwrap_or_default();
    limits.extend(stat.lines().find_map(|line| line.strip_prefix("hierarchical_memory_limit ")).map(str::to_owned));
    limits.iter().filter_map(|limit| limit.trim().parse().ok()).filter(|limit| *limit < UNLIMITED_FROM).min()
}

/// Returns the mount point of the memory controller, and the directory of this process's cgroup under it.
fn own_directory(cgroups: &str, mounts: &str) -> Option<(PathBuf, PathBuf)> {
    let has_memory = |names: &str| names.split(',').any(|name| name == "memory");
    // A line is `id:controllers:path`. Version 2 names no controllers. If both versions are mounted, and version 1 has
    // the memory controller, then version 2 does not.
    let lines = || cgroups.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
    let (controllers, path) =
        lines().find(|(names, _)| has_memory(names)).or_else(|| lines().find(|(names, _)| names.is_empty()))?;
    // A line is `id parent device root mount-point ... - type source options`. The last mount hides earlier ones.
    mounts.lines().rev().find_map(|line| {
        let (mount, file_system) = line.split_once(" - ")?;
        let is_wanted = if controllers.is_empty() {
            file_system.starts_with("cgroup2 ")
        } else {
            file_system.starts_with("cgroup ") && file_system.rsplit(' ').next().is_some_and(has_memory)
        };
        let mut fields = mount.split(' ').skip(3).map(|field| field.replace("\\040", " ").replace("\\134", "\\"));
        let (root, mount_point) = (fields.next()?, PathBuf::from(fields.next()?));
        // A container's mount shows only the cgroups under `root`.
        let own = mount_point.join(Path::new(path).strip_prefix(root).ok()?);
        is_wanted.then_some((mount_point, own))
    })
}

/// Reads a file whose length the kernel does not report.
fn read(disk: &dyn Disk, path: &Path) -> Option<String> {
    let file = disk.open(path, Open::Read).ok()?;
    let (mut bytes, mut block) = (Vec::new(), [0; 4096]);
    while bytes.len() < MAX_FILE_BYTES {
        match file.read_at(&mut block, bytes.len() as u64).ok()? {
            0 => break,
            read => bytes.extend_from_slice(&block[..read]),
        }
    }
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const V2: &str =
        "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n30 22 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n";
    const V1_UNLIMITED: &str = "9223372036854771712\n";

    fn limit(cgroups: &str, mounts: &str, files: &[(&str, &str)]) -> Option<u64> {
        let all = [&[("/proc/self/cgroup", cgroups), ("/proc/self/mountinfo", mounts)], files].concat();
        lowest_limit(&|path| all.iter().find(|(name, _)| Path::new(name) == path).map(|(_, text)| (*text).to_owned()))
    }

    #[test]
    fn version_2_has_the_lowest_limit_of_all_ancestors() {
        let own = "0::/pods/a/broker\n";
        let mut files =
            vec![("/cg/pods/a/broker/memory.max", "max\n"), ("/cg/pods/b/memory.max", "1\n"), ("/memory.max", "1")];
        assert_eq!(limit(own, V2, &files), None);
        files.extend([("/cg/pods/a/memory.max", "900\n"), ("/cg/pods/memory.max", "700\n")]);
        assert_eq!(limit(own, V2, &files), Some(700));
        files.push(("/cg/pods/a/broker/memory.high", "600\n"));
        assert_eq!(limit(own, V2, &files), Some(600));
    }

    #[test]
    fn a_container_sees_its_cgroup_at_the_mount_point() {
        assert_eq!(limit("0::/\n", V2, &[("/cg/memory.max", "500\n")]), Some(500));
        let mounts = "31 22 0:27 /docker/a\\134x2db /cg/memory ro - cgroup cgroup rw,memory\n";
        let own = "4:memory:/docker/a\\x2db\n";
        assert_eq!(limit(own, mounts, &[("/cg/memory/memory.limit_in_bytes", "500\n")]), Some(500));
        let hidden_parent = [
            ("/cg/memory/memory.limit_in_bytes", V1_UNLIMITED),
            ("/cg/memory/memory.stat", "rss 1\nhierarchical_memory_limit 400\n"),
        ];
        assert_eq!(limit(own, mounts, &hidden_parent), Some(400));
    }

    #[test]
    fn version_1_counts_if_it_has_the_memory_controller() {
        let v1 =
            "31 22 0:27 / /v1/memory rw - cgroup cgroup rw,memory\n32 22 0:28 / /v1/cpu rw - cgroup cgroup rw,cpu\n";
        let (own, mounts) = ("5:cpu:/\n4:memory:/a\n0::/\n", format!("{v1}{V2}"));
        assert_eq!(limit(own, &mounts, &[("/v1/memory/a/memory.limit_in_bytes", "300\n")]), Some(300));
        assert_eq!(limit(own, &mounts, &[("/v1/memory/a/memory.limit_in_bytes", V1_UNLIMITED)]), None);
    }

    #[test]
    fn there_is_no_limit_without_cgroups() {
        assert_eq!(limit("", "", &[]), None);
        assert_eq!(limit("0::/a\n", "", &[]), None);
    }
}
