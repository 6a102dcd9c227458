//! The inodes and directories of a disk. Changes to names are durable at once.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::time::SystemTime;

use fuser::{Errno, FileAttr, FileType, INodeNo};

use super::BYTES_MAX;
use super::contents::Contents;

#[derive(Debug)]
pub(super) struct Inode {
    pub(super) kind: FileType,
    pub(super) mode: u32,
    pub(super) modified: SystemTime,
    /// A file's data, or a symbolic link's target.
    pub(super) contents: Contents,
    pub(super) children: BTreeMap<OsString, INodeNo>,
    links: u32,
}

impl Inode {
    fn new(kind: FileType, mode: u32) -> Self {
        let (modified, contents) = (SystemTime::now(), Contents::default());
        Self { kind, mode, modified, contents, children: BTreeMap::new(), links: 0 }
    }
}

#[derive(Debug)]
pub(super) struct Tree {
    pub(super) inodes: BTreeMap<INodeNo, Inode>,
    last: u64,
    /// The number of bytes stored in all files.
    pub(super) used: u64,
}

impl Tree {
    pub(super) fn new() -> Self {
        let root = Inode { links: 1, ..Inode::new(FileType::Directory, 0o700) };
        Self { inodes: [(INodeNo::ROOT, root)].into(), last: INodeNo::ROOT.0, used: 0 }
    }

    pub(super) fn inode(&mut self, ino: INodeNo) -> Result<&mut Inode, Errno> {
        self.inodes.get_mut(&ino).ok_or(Errno::ENOENT)
    }

    pub(super) fn find(&mut self, parent: INodeNo, name: &OsStr) -> Result<INodeNo, Errno> {
        self.inode(parent)?.children.get(name).copied().ok_or(Errno::ENOENT)
    }

    pub(super) fn attributes(&mut self, ino: INodeNo) -> Result<FileAttr, Errno> {
        let inode = self.inode(ino)?;
        Ok(FileAttr {
            ino,
            size: inode.contents.length(),
            blocks: inode.contents.length().div_ceil(512),
            atime: inode.modified,
            mtime: inode.modified,
            ctime: inode.modified,
            crtime: inode.modified,
            kind: inode.kind,
            perm: (inode.mode & 0o7777) as u16,
            nlink: inode.links,
            uid: 0,
            gid: 0,
            rdev: 0,
            blksize: 4_096,
            flags: 0,
        })
    }

    pub(super) fn create(
        &mut self,
        (parent, name): (INodeNo, &OsStr),
        kind: FileType,
        mode: u32,
    ) -> Result<FileAttr, Errno> {
        self.last += 1;
        self.inodes.insert(INodeNo(self.last), Inode::new(kind, mode));
        self.link(INodeNo(self.last), parent, name)
    }

    pub(super) fn link(
        &mut self,
        ino: INodeNo,
        parent: INodeNo,
        name: &OsStr,
    ) -> Result<FileAttr, Errno> {
        if self.find(parent, name).is_ok() {
            return Err(Errno::EEXIST);
        }
        self.inode(parent)?.children.insert(name.to_owned(), ino);
        self.inode(ino)?.links += 1;
        self.attributes(ino)
    }

    /// Removes a name. The inode lives until the kernel forgets it, because it may be open.
    pub(super) fn unlink(&mut self, parent: INodeNo, name: &OsStr) -> Result<(), Errno> {
        let ino = self.find(parent, name)?;
        let inode = self.inode(ino)?;
        if !inode.children.is_empty() {
            return Err(Errno::ENOTEMPTY);
        }
        inode.links -= 1;
        self.inode(parent)?.children.remove(name);
        Ok(())
    }

    pub(super) fn rename(
        &mut self,
        from: (INodeNo, &OsStr),
        to: (INodeNo, &OsStr),
    ) -> Result<(), Errno> {
        let ino = self.find(from.0, from.1)?;
        if self.find(to.0, to.1).is_ok() {
            self.unlink(to.0, to.1)?;
        }
        self.inode(to.0)?.children.insert(to.1.to_owned(), ino);
        self.inode(from.0)?.children.remove(from.1);
        Ok(())
    }

    /// Frees an inode that has no name.
    pub(super) fn forget(&mut self, ino: INodeNo) {
        if self.inode(ino).is_ok_and(|inode| inode.links == 0) {
            self.used -= self.inodes.remove(&ino).map_or(0, |inode| inode.contents.stored());
        }
    }

    /// Changes a file's contents, and keeps track of the space that they use.
    pub(super) fn change(
        &mut self,
        ino: INodeNo,
        change: &dyn Fn(&mut Contents),
    ) -> Result<(), Errno> {
        let inode = self.inode(ino)?;
        let before = inode.contents.stored();
        change(&mut inode.contents);
        inode.modified = SystemTime::now();
        let after = inode.contents.stored();
        self.used = self.used + after - before;
        Ok(())
    }

    pub(super) fn write(&mut self, ino: INodeNo, offset: u64, data: &[u8]) -> Result<(), Errno> {
        if self.used + data.len() as u64 > BYTES_MAX {
            return Err(Errno::ENOSPC);
        }
        self.change(ino, &|contents| contents.write(offset, data))
    }

    pub(super) fn roll_back(&mut self) {
        self.inodes.values_mut().for_each(|inode| inode.contents.roll_back());
        self.used = self.inodes.values().map(|inode| inode.contents.stored()).sum();
    }
}
