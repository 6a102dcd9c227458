//! The durability of names.
//!
//! Creating, renaming or deleting a file becomes durable when its directory is synced. As on ext4,
//! syncing a new file also saves its name. A rename is atomic: all names of an inode are saved
//! together, along with those of any inode that they displace.

use squall_collections::SortedSet;

use crate::disk::types::{FileType, INodeNo};

use super::tree::Tree;

impl Tree {
    /// Saves the name of a file or directory that has never had a durable one.
    pub(crate) fn persist_new_name(&mut self, ino: INodeNo) {
        if self.has_no_durable_link(ino) {
            self.persist_names(vec![ino]);
        }
    }

    /// Saves all changes to a directory's entries.
    pub(crate) fn sync_directory(&mut self, ino: INodeNo) {
        self.persist_new_name(ino);
        let Ok(directory) = self.inode_mut(ino) else { return };
        directory.xattrs.sync();
        let changed = std::mem::take(&mut directory.changed);
        self.persist_names(changed.into_iter().collect());
    }

    pub(crate) fn sync_all_names(&mut self) {
        self.persist_names(self.inodes.keys().copied().collect());
    }

    fn has_no_durable_link(&self, ino: INodeNo) -> bool {
        ino != INodeNo::ROOT && self.inodes.get(&ino).is_some_and(|it| it.durable_links.is_empty())
    }

    pub(super) fn persist_names(&mut self, mut pending: Vec<INodeNo>) {
        let mut visited = SortedSet::new();
        while let Some(ino) = pending.pop() {
            let Some(inode) = self.inodes.get_mut(&ino).filter(|_| visited.insert(ino)) else {
                continue;
            };
            let (names, is_directory) = (inode.links.clone(), inode.kind == FileType::Directory);
            let former = std::mem::replace(&mut inode.durable_links, names.clone());
            if names.is_empty() && ino != INodeNo::ROOT {
                // A directory is empty before it is removed.
                pending.extend(inode.durable_children.values());
            }
            for (parent, name) in &former {
                let Ok(parent) = self.inode_mut(*parent) else { continue };
                if parent.durable_children.get(name) == Some(&ino) {
                    parent.durable_children.remove(name);
                }
            }
            for (parent, name) in names {
                // A directory that moves without its ancestors could end up inside itself.
                pending
                    .extend((is_directory || self.has_no_durable_link(parent)).then_some(parent));
                let displaced =
                    self.inode_mut(parent).map(|it| it.durable_children.insert(name, ino));
                pending.extend(displaced.ok().flatten());
            }
            self.free_if_unused(ino);
        }
    }

    /// Restores the durable names, and frees the inodes that have none. No file may be open.
    pub(crate) fn roll_back_names(&mut self) {
        self.inodes.retain(|ino, inode| *ino == INodeNo::ROOT || !inode.durable_links.is_empty());
        for inode in self.inodes.values_mut() {
            inode.links.clone_from(&inode.durable_links);
            inode.children.clone_from(&inode.durable_children);
            inode.changed.clear();
            inode.is_forgotten = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use squall_node::Random;

    use super::*;

    const ROOT: INodeNo = INodeNo::ROOT;

    fn create(tree: &mut Tree, parent: INodeNo, name: &str, kind: FileType) -> INodeNo {
        tree.create((parent, OsStr::new(name)), kind, 0o600).unwrap().ino
    }

    fn create_synced_file(tree: &mut Tree, parent: INodeNo, name: &str) -> INodeNo {
        let ino = create(tree, parent, name, FileType::RegularFile);
        tree.sync(ino, 1).unwrap();
        ino
    }

    fn rename(tree: &mut Tree, from: &str, to: &str) {
        tree.rename((ROOT, OsStr::new(from)), (ROOT, OsStr::new(to))).unwrap();
    }

    fn entries_after_power_loss(tree: &mut Tree, directory: INodeNo) -> Vec<(String, INodeNo)> {
        tree.roll_back(None);
        let children = &tree.inodes[&directory].children;
        children.iter().map(|(name, ino)| (name.to_string_lossy().into_owned(), *ino)).collect()
    }

    #[test]
    fn renames_and_deletions_are_lost_unless_their_directory_is_synced() {
        for syncs_directory in [false, true] {
            let mut tree = Tree::new();
            let other = create(&mut tree, ROOT, "other", FileType::Directory);
            let [old, journal, new] =
                ["data", "journal", "new"].map(|name| create_synced_file(&mut tree, ROOT, name));
            rename(&mut tree, "new", "data");
            tree.unlink(ROOT, OsStr::new("journal")).unwrap();
            [old, journal].into_iter().for_each(|ino| tree.forget(ino));
            tree.sync(new, 1).unwrap();
            tree.sync_directory(if syncs_directory { ROOT } else { other });
            let found: Vec<_> =
                entries_after_power_loss(&mut tree, ROOT).iter().map(|it| it.1).collect();
            let expected =
                if syncs_directory { vec![new, other] } else { vec![old, journal, new, other] };
            assert_eq!(found, expected);
        }
    }

    #[test]
    fn syncing_a_new_file_saves_its_path_and_the_rename_that_made_room_for_it() {
        let mut tree = Tree::new();
        let first = create_synced_file(&mut tree, ROOT, "log");
        rename(&mut tree, "log", "log.1");
        let second = create_synced_file(&mut tree, ROOT, "log");
        create(&mut tree, ROOT, "unsynced", FileType::RegularFile);
        let directory = create(&mut tree, ROOT, "wal", FileType::Directory);
        let nested = create_synced_file(&mut tree, directory, "0");
        let expected = [("log", second), ("log.1", first), ("wal", directory)];
        assert_eq!(
            entries_after_power_loss(&mut tree, ROOT),
            expected.map(|(a, b)| (a.to_owned(), b))
        );
        assert_eq!(entries_after_power_loss(&mut tree, directory), [("0".to_owned(), nested)]);
    }

    /// Returns the inodes below a directory, and checks that their names match its entries.
    fn descendant_inodes(tree: &Tree, directory: INodeNo) -> Vec<INodeNo> {
        let mut found = vec![directory];
        for (name, ino) in &tree.inodes[&directory].children {
            assert!(tree.inodes[ino].links.contains(&(directory, name.clone())));
            found.extend(descendant_inodes(tree, *ino));
        }
        found
    }

    #[test]
    fn a_power_loss_leaves_a_tree_with_every_synced_file_that_was_not_deleted() {
        for seed in 0..300 {
            let (mut random, mut tree, mut synced) = (Random::new(seed), Tree::new(), Vec::new());
            for _ in 0..60 {
                let all = descendant_inodes(&tree, ROOT);
                let is_directory = |ino: &&INodeNo| tree.inodes[ino].kind == FileType::Directory;
                let directories: Vec<_> = all.iter().filter(is_directory).copied().collect();
                let mut path = || {
                    let name = OsStr::new(*random.pick(&["a", "b", "c"]).unwrap());
                    (*random.pick(&directories).unwrap(), name)
                };
                let (from, to, any) = (path(), path(), *random.pick(&all).unwrap());
                match random.below(7) {
                    0 => drop(tree.create(from, FileType::Directory, 0)),
                    1 | 2 => drop(tree.create(from, FileType::RegularFile, 0)),
                    3 => drop(tree.unlink(from.0, from.1)),
                    4 if tree.lookup(from.0, from.1).is_ok_and(|it| {
                        from != to && !descendant_inodes(&tree, it).contains(&to.0)
                    }) =>
                    {
                        tree.rename(from, to).ok();
                    }
                    _ if directories.contains(&any) => tree.sync_directory(any),
                    _ => synced.extend(tree.sync(any, 1).map(|()| any)),
                }
            }
            let before = descendant_inodes(&tree, ROOT);
            tree.roll_back(None);
            let after = descendant_inodes(&tree, ROOT);
            assert_eq!(after.len(), tree.inodes.len(), "seed {seed}");
            assert!(synced.iter().all(|it| after.contains(it) || !before.contains(it)), "{seed}");
        }
    }
}
