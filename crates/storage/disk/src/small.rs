//! Reads and writes small files in one piece, such as the marker and metadata files in a data directory.

use std::io::{self, IoSlice};
use std::path::Path;

use crate::{Disk, Open};

/// Replaces a file's content atomically. The new content is durable when the function returns. It is first written to a
/// temporary file with the suffix `.new`. A crash may leave that file behind, and the next call overwrites it.
pub fn replace(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut unfinished = path.as_os_str().to_owned();
    unfinished.push(".new");
    let unfinished = Path::new(&unfinished);
    let file = disk.open(unfinished, Open::Create)?;
    file.set_len(0)?;
    file.write_all_at(&[IoSlice::new(bytes)], 0)?;
    file.sync_data()?;
    disk.rename(unfinished, path)?;
    path.parent().map_or(Ok(()), |dir| disk.sync_dir(dir))
}

/// Returns the first bytes of a file, at most `max_bytes`. The limit is needed because the file may belong to another
/// program and have any length.
pub fn read_start(disk: &dyn Disk, path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    let file = disk.open(path, Open::Read)?;
    let mut bytes = vec![0; file.len()?.min(max_bytes) as usize];
    file.read_exact_at(&mut bytes, 0)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SimDisk;

    #[test]
    fn a_file_is_replaced_whole_and_outlives_a_power_cut() {
        let disk = SimDisk::new(7);
        let path = Path::new("dir/name");
        disk.create_dir_all(Path::new("dir")).unwrap();
        disk.sync_dir(Path::new("")).unwrap();
        replace(&disk, path, b"a longer text").unwrap();
        replace(&disk, path, b"short").unwrap();
        disk.crash();
        let disk = disk.restart(1);
        assert_eq!(read_start(&disk, path, 100).unwrap(), b"short");
        assert_eq!(read_start(&disk, path, 2).unwrap(), b"sh");
    }
}
