//! Corrupts a data file of a machine whose servers are stopped.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use squall_collections::sort;
use squall_node::Random;

/// The unit in which the unused, zeroed parts of a file are skipped.
const BLOCK_BYTES: u64 = 4_096;
/// Maximum number of bytes that a truncation removes from the end of a file's data.
const TRUNCATED_BYTES_MAX: u64 = 1_024;

/// A way to corrupt a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Damage {
    /// Inverts one bit.
    BitFlip,
    /// Removes the end.
    Truncation,
}

/// Damages a file below `dir`, and describes the damage. Returns `None` if no file has any data.
/// With `uses_times`, it is half of the time the file that was written last, which usually holds
/// the newest data. Real times would make a simulated run differ from its replay.
pub(crate) fn apply(
    dir: &Path,
    damage: Damage,
    seed: u64,
    uses_times: bool,
) -> io::Result<Option<String>> {
    let (mut random, mut paths) = (Random::new(seed), list_files(dir)?);
    random.shuffle(&mut paths);
    if random.below(2) == 0 && uses_times {
        paths.sort_by_cached_key(|path| fs::metadata(path).and_then(|it| it.modified()).ok());
    }
    for path in paths.iter().rev() {
        let Ok(file) = File::options().read(true).write(true).open(path) else { continue };
        let used = used_ranges(&file)?;
        let (Some(&(start, end)), Some(&(_, length))) = (random.pick(&used), used.last()) else {
            continue;
        };
        let name = path.strip_prefix(dir).unwrap_or(path).display();
        let description = match damage {
            Damage::BitFlip => {
                let (offset, mut byte) = (random.range(start..end), [0]);
                file.read_exact_at(&mut byte, offset)?;
                file.write_all_at(&[byte[0] ^ (1 << random.below(8))], offset)?;
                format!("flipped a bit of byte {offset} in {name}")
            }
            Damage::Truncation => {
                let new_len = length - 1 - random.below(length.min(TRUNCATED_BYTES_MAX));
                file.set_len(new_len)?;
                format!("truncated {name} to {new_len} of the {length} bytes in use")
            }
        };
        return file.sync_all().map(|()| Some(description));
    }
    Ok(None)
}

/// Returns the regular files below a directory, sorted. Symbolic links are not followed, since they
/// may lead to the user's own data.
fn list_files(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let (mut found, mut directories) = (Vec::new(), vec![dir.to_owned()]);
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let metadata = entry.metadata()?;
            if metadata.is_dir() {
                directories.push(entry.path());
            } else if metadata.is_file() && std::os::unix::fs::MetadataExt::nlink(&metadata) == 1 {
                // So may a hard link.
                found.push(entry.path());
            }
        }
    }
    sort::ascending(&mut found);
    Ok(found)
}

/// Returns the start of each block that has data, and the end of that data.
fn used_ranges(file: &File) -> io::Result<Vec<(u64, u64)>> {
    let (mut reader, mut ranges) = (io::BufReader::with_capacity(1 << 20, file), Vec::new());
    let (mut start, mut block) = (0, Vec::new());
    while (&mut reader).take(BLOCK_BYTES).read_to_end(&mut block)? > 0 {
        let last = block.iter().rposition(|byte| *byte != 0);
        ranges.extend(last.map(|last| (start, start + last as u64 + 1)));
        start += BLOCK_BYTES;
        block.clear();
    }
    Ok(ranges)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_hits_the_data_of_a_preallocated_file_and_follows_no_link() {
        for seed in 0..20 {
            let (dir, outside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
            let (log, precious) = (dir.path().join("log"), outside.path().join("precious"));
            fs::write(&precious, "mine").unwrap();
            std::os::unix::fs::symlink(&precious, dir.path().join("soft")).unwrap();
            fs::hard_link(&precious, dir.path().join("hard")).unwrap();
            assert_eq!(apply(dir.path(), Damage::BitFlip, seed, true).unwrap(), None);
            fs::write(&log, [&[0xff; 2_000][..], &[0; 50_000]].concat()).unwrap();
            apply(dir.path(), Damage::BitFlip, seed, true).unwrap().unwrap();
            let ones = |byte: &u8| byte.count_ones();
            assert_eq!(fs::read(&log).unwrap().iter().map(ones).sum::<u32>(), 8 * 2_000 - 1);
            apply(dir.path(), Damage::Truncation, seed, true).unwrap().unwrap();
            assert!((976..2_000).contains(&fs::read(&log).unwrap().len()));
            assert_eq!(fs::read_to_string(&precious).unwrap(), "mine");
        }
    }
}
