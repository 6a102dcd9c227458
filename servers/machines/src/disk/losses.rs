//! Describes what a power loss has discarded, and the sync that would have kept it.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use crate::disk::types::{FileType, INodeNo};
use squall_collections::sort;

use super::tree::Tree;

/// Further losses are only counted.
const LOSSES_MAX: usize = 64;

fn describe_directory(path: &Path) -> String {
    match path.parent().filter(|parent| !parent.as_os_str().is_empty()) {
        Some(parent) => format!("the directory {}", parent.display()),
        None => "the data directory".to_owned(),
    }
}

impl Tree {
    /// Compares this tree with the one after a power loss. The newest files come first.
    pub(crate) fn describe_losses(&self, after: &Self) -> Vec<String> {
        let mut inodes = Vec::from_iter(self.inodes.keys().copied());
        sort::by_key(&mut inodes, |ino| (self.relative_path(*ino).is_none(), Reverse(*ino)));
        let of_inode = |ino| [self.lost_name(after, ino), self.lost_bytes(after, ino)];
        let mut losses: Vec<String> = inodes.into_iter().flat_map(of_inode).flatten().collect();
        if losses.len() > LOSSES_MAX {
            let more = losses.split_off(LOSSES_MAX).len();
            losses.push(format!("{more} more unsynced changes"));
        }
        losses
    }

    pub(crate) fn relative_path(&self, ino: INodeNo) -> Option<PathBuf> {
        if ino == INodeNo::ROOT {
            return Some(PathBuf::new());
        }
        let (parent, name) = self.inodes.get(&ino)?.links.first()?;
        Some(self.relative_path(*parent)?.join(name))
    }

    fn lost_name(&self, after: &Self, ino: INodeNo) -> Option<String> {
        let inode = &self.inodes[&ino];
        let links_after = after.inodes.get(&ino).map(|it| &it.links);
        let (change, path) = match (self.relative_path(ino), after.relative_path(ino)) {
            _ if links_after == Some(&inode.links) => return None,
            (Some(new), Some(old)) if new != old => {
                (format!("the rename of {} to {}", old.display(), new.display()), new)
            }
            (Some(new), None) if inode.kind == FileType::Directory => {
                (format!("the new directory {}", new.display()), new)
            }
            (Some(new), None) => {
                let length = inode.contents.length();
                (format!("the new file {} with {length} bytes", new.display()), new)
            }
            (None, Some(old)) => {
                // A file that was replaced is covered by the loss of its successor.
                let (parent, name) = links_after?.first()?;
                if self.inodes.get(parent)?.children.contains_key(name) {
                    return None;
                }
                (format!("the removal of {}", old.display()), old)
            }
            _ => return None,
        };
        let file =
            if links_after.is_none() && inode.contents.is_dirty() { "the file and " } else { "" };
        Some(format!("{change}; syncing {file}{} would have kept it", describe_directory(&path)))
    }

    fn lost_bytes(&self, after: &Self, ino: INodeNo) -> Option<String> {
        let path = self.relative_path(ino)?;
        let written = &self.inodes[&ino].contents;
        let kept = &after.inodes.get(&ino)?.contents;
        let overwritten = written.count_differences(kept);
        let change = match written.length().saturating_sub(kept.length()) {
            0 if overwritten > 0 => format!("{overwritten} overwritten bytes"),
            0 if kept.length() > written.length() => "the truncation".to_owned(),
            0 => return None,
            _ if kept.length() == 0 => format!("all {} bytes", written.length()),
            appended if overwritten == 0 => format!("the last {appended} bytes"),
            appended => format!("the last {appended} bytes and {overwritten} overwritten ones"),
        };
        let remedy = match written.is_dirty() {
            true => "syncing the file would have prevented that",
            false => "their sync had failed",
        };
        Some(format!("{change} of {}; {remedy}", path.display()))
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use super::*;

    fn losses(change: fn(&mut Tree, INodeNo)) -> Vec<String> {
        let mut tree = Tree::new();
        let file = tree.create(entry("log"), FileType::RegularFile, 0o600).unwrap().ino;
        tree.write(file, 0, b"first").unwrap();
        tree.sync_all();
        change(&mut tree, file);
        let before = tree.clone();
        tree.roll_back(None);
        before.describe_losses(&tree)
    }

    fn entry(name: &str) -> (INodeNo, &OsStr) {
        (INodeNo::ROOT, OsStr::new(name))
    }

    #[test]
    fn each_loss_names_its_file_and_the_missing_sync() {
        assert!(losses(|_, _| {}).is_empty());
        assert_eq!(
            losses(|tree, file| assert!(tree.write(file, 5, b"more").is_ok())),
            ["the last 4 bytes of log; syncing the file would have prevented that"]
        );
        let overwritten = losses(|tree, file| assert!(tree.write(file, 0, b"wo").is_ok()));
        assert!(overwritten[0].starts_with("2 overw"));
        let replace: fn(&mut Tree, INodeNo) = |tree, _| {
            let new = tree.create(entry("new"), FileType::RegularFile, 0o600).unwrap().ino;
            tree.sync(new, 0).unwrap();
            tree.rename(entry("new"), entry("log")).unwrap();
        };
        assert_eq!(
            losses(replace),
            ["the rename of new to log; syncing the data directory would have kept it"]
        );
    }
}
