//! The unsynced changes that happen to reach the disk before a power loss.

use crate::disk::types::INodeNo;
use squall_node::Random;

use super::tree::Tree;
use crate::Writeback;

impl Tree {
    /// Makes some changes durable. `last` is the file that was written last. If it `is_torn`, its
    /// contents are left to the caller.
    pub(crate) fn write_back(
        &mut self,
        writeback: Writeback,
        last: Option<INodeNo>,
        is_torn: bool,
    ) {
        let (mut random, is_ordered) = match writeback {
            Writeback::Nothing => return,
            Writeback::OnlyNames => return self.write_back_names(),
            Writeback::Ordered(seed) => (Random::new(seed), true),
            Writeback::Unordered(seed) => (Random::new(seed), false),
        };
        // ext4 commits names and lengths together, while overwritten pages can be saved at any
        // time.
        let has_committed = !is_ordered || random.below(2) == 0;
        // The most revealing order is that in which the last write has overtaken all others.
        let is_reversed = random.below(2) == 0;
        let mut renamed = Vec::new();
        for ino in Vec::from_iter(self.inodes.keys().copied()) {
            // ext4 saves the data of a file before a rename by which it replaces another.
            let is_flushed = is_ordered && has_committed && self.replaces_durable_file(ino);
            let Ok(inode) = self.inode_mut(ino) else { continue };
            if inode.links != inode.durable_links && (is_ordered || random.below(2) == 0) {
                renamed.push(ino);
            }
            if is_flushed {
                inode.contents.sync();
            } else if inode.contents.is_dirty() && !(is_torn && last == Some(ino)) {
                let halves =
                    if is_reversed { 2 * u64::from(last == Some(ino)) } else { random.below(3) };
                inode.contents.keep_some_pages(halves, has_committed, &mut random);
            }
        }
        if has_committed {
            self.persist_names(self.with_successors(renamed));
        }
    }

    /// Makes all changes to names durable, and no data.
    fn write_back_names(&mut self) {
        let renamed = self.inodes.iter().filter(|(_, inode)| inode.links != inode.durable_links);
        let renamed = renamed.map(|(ino, _)| *ino).collect();
        self.persist_names(self.with_successors(renamed));
    }

    /// Adds the inodes that have taken over the durable names of these, since a rename is atomic.
    fn with_successors(&self, mut inodes: Vec<INodeNo>) -> Vec<INodeNo> {
        let mut next = 0;
        while let Some(ino) = inodes.get(next) {
            for (parent, name) in &self.inodes[ino].durable_links {
                let successor = self.inodes.get(parent).and_then(|it| it.children.get(name));
                inodes.extend(successor.filter(|it| !inodes.contains(it)));
            }
            next += 1;
        }
        inodes
    }

    fn replaces_durable_file(&self, ino: INodeNo) -> bool {
        self.inodes[&ino].links.iter().any(|(parent, name)| {
            self.inodes[parent].durable_children.get(name).is_some_and(|old| *old != ino)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::ffi::OsStr;

    use crate::disk::types::FileType;

    use super::*;

    fn write(tree: &mut Tree, name: &str, offset: u64, text: &str) {
        let entry = (INodeNo::ROOT, OsStr::new(name));
        let ino = tree.lookup(entry.0, entry.1);
        let ino = ino.unwrap_or_else(|_| tree.create(entry, FileType::RegularFile, 0).unwrap().ino);
        tree.write(ino, offset, text.as_bytes()).unwrap();
    }

    /// Returns the contents that `a` and `b` can have after these changes and a power loss.
    fn outcomes(writeback: fn(u64) -> Writeback, change: fn(&mut Tree)) -> Vec<String> {
        let outcome = |seed| {
            let mut tree = Tree::new();
            write(&mut tree, "a", 0, "old");
            write(&mut tree, "b", 0, "old");
            tree.sync_all();
            change(&mut tree);
            tree.write_back(writeback(seed), None, false);
            tree.roll_back(None);
            let read = |name| match tree.lookup(INodeNo::ROOT, OsStr::new(name)) {
                Ok(ino) => String::from_utf8(tree.inodes[&ino].contents.read(0, 99)).unwrap(),
                Err(_) => "missing".to_owned(),
            };
            ["a", "b"].map(read).join("|")
        };
        BTreeSet::from_iter((0..200).map(outcome)).into_iter().collect()
    }

    #[test]
    fn writes_to_two_files_survive_in_any_combination() {
        let found = outcomes(Writeback::Ordered, |tree| {
            write(tree, "a", 3, "er");
            write(tree, "b", 0, "new");
        });
        assert_eq!(found, ["older|new", "older|old", "old|new", "old|old"]);
    }

    #[test]
    fn a_rename_is_atomic_and_overtakes_its_data_only_without_ordering() {
        let replace: fn(&mut Tree) = |tree| {
            write(tree, "temporary", 0, "new");
            let [from, to] = ["temporary", "a"].map(|name| (INodeNo::ROOT, OsStr::new(name)));
            tree.rename(from, to).unwrap();
        };
        assert_eq!(outcomes(Writeback::Ordered, replace), ["new|old", "old|old"]);
        assert_eq!(outcomes(Writeback::Unordered, replace), ["new|old", "old|old", "|old"]);
        assert_eq!(outcomes(|_| Writeback::OnlyNames, replace), ["|old"]);
    }

    #[test]
    fn a_sync_after_a_failed_one_does_not_save_its_pages() {
        let found = outcomes(Writeback::Ordered, |tree| {
            write(tree, "a", 0, "new");
            write(tree, "b", 0, "new");
            tree.inodes.values_mut().for_each(|inode| inode.contents.fail_sync());
            write(tree, "b", 0, "new");
            tree.sync_all();
        });
        assert_eq!(found, ["old|new"]);
    }
}
