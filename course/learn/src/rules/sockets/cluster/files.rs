//! Reads and replaces the files in a node's data directory.

use std::collections::BTreeMap;
use std::path::{Component, Path};
use std::{fs, io};

/// The contents of each file, by its relative path. An empty directory's path ends with a slash.
pub(super) type FileTree = BTreeMap<String, Vec<u8>>;

/// Reading fails beyond this size. No rule stores more than a few MiB.
pub(super) const TREE_BYTES_MAX: u64 = 1 << 30;

/// Returns the regular files and the empty directories below `root`.
pub(super) fn read(root: &Path) -> io::Result<FileTree> {
    let (mut tree, mut total_bytes) = (FileTree::new(), 0);
    let mut pending = vec![String::new()];
    while let Some(prefix) = pending.pop() {
        // A node that runs in real time may remove an entry at any moment.
        let entries: Vec<_> = fs::read_dir(root.join(&prefix)).into_iter().flatten().collect();
        if entries.is_empty() && !prefix.is_empty() {
            tree.insert(prefix.clone(), Vec::new());
        }

        for entry in entries.into_iter().flatten() {
            let Ok(metadata) = entry.metadata() else { continue };
            let path = format!("{prefix}{}", entry.file_name().to_string_lossy());
            total_bytes += metadata.len();
            if total_bytes > TREE_BYTES_MAX {
                return Err(io::Error::other("a node's files take more than 1 GiB"));
            } else if metadata.is_dir() {
                pending.push(path + "/");
            } else if metadata.is_file() {
                tree.extend(fs::read(entry.path()).ok().map(|bytes| (path, bytes)));
            }
        }
    }
    Ok(tree)
}

/// Fails if a path could lead out of the directory, or if it passes through a file.
pub(super) fn check_paths(tree: &FileTree) -> io::Result<()> {
    for name in tree.keys() {
        let path = Path::new(name);
        let is_inside = path.components().all(|part| matches!(part, Component::Normal(_)));
        let is_file = |parent: &Path| tree.contains_key(&*parent.to_string_lossy());
        if name.is_empty() || !is_inside || path.ancestors().skip(1).any(is_file) {
            return Err(io::Error::other(format!("{name:?} is not a path in a data directory")));
        }
    }
    Ok(())
}

/// Makes `tree` the whole contents of `root`. Its paths must have been checked.
pub(super) fn replace(root: &Path, tree: &FileTree) -> io::Result<()> {
    for entry in fs::read_dir(root)? {
        let path = entry?.path();
        fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path))?;
    }

    for (name, bytes) in tree {
        let (dir, file) = name.rsplit_once('/').unwrap_or(("", name));
        fs::create_dir_all(root.join(dir))?;
        if !file.is_empty() {
            fs::write(root.join(name), bytes)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tree(names: &[&str]) -> FileTree {
        let contents = |name: &str| if name.ends_with('/') { vec![] } else { vec![0, 0xff] };
        names.iter().map(|name| ((*name).to_owned(), contents(name))).collect()
    }

    #[test]
    fn replaced_files_and_empty_directories_are_read_back() {
        let dir = tempfile::tempdir().unwrap();
        replace(dir.path(), &tree(&["old/log"])).unwrap();

        let files = tree(&["a/b/c", "empty/", "log"]);
        replace(dir.path(), &files).unwrap();
        assert_eq!(read(dir.path()).unwrap(), files);
    }

    #[test]
    fn a_path_must_stay_in_the_directory() {
        assert!(check_paths(&tree(&["a/b", "a/c/"])).is_ok());
        for names in [&["../log"][..], &["/log"], &["a/../../log"], &[""], &["a", "a/b"]] {
            assert!(check_paths(&tree(names)).is_err(), "{names:?}");
        }
    }
}
