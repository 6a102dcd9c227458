//! The FUSE types that the disk model uses, with portable equivalents for other systems.

#[cfg(target_os = "linux")]
pub(crate) use fuser::{Errno, FileAttr, FileType, INodeNo};

#[cfg(not(target_os = "linux"))]
pub(crate) use self::portable::{Errno, FileAttr, FileType, INodeNo};

#[cfg(not(target_os = "linux"))]
mod portable {
    use std::time::SystemTime;

    pub(crate) use nix::errno::Errno;

    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub(crate) struct INodeNo(pub(crate) u64);

    impl INodeNo {
        pub(crate) const ROOT: Self = Self(1);
    }

    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(crate) enum FileType {
        NamedPipe,
        Directory,
        RegularFile,
        Symlink,
    }

    #[derive(Debug)]
    pub(crate) struct FileAttr {
        pub(crate) ino: INodeNo,
        pub(crate) size: u64,
        pub(crate) blocks: u64,
        pub(crate) atime: SystemTime,
        pub(crate) mtime: SystemTime,
        pub(crate) ctime: SystemTime,
        pub(crate) crtime: SystemTime,
        pub(crate) kind: FileType,
        pub(crate) perm: u16,
        pub(crate) nlink: u32,
        pub(crate) uid: u32,
        pub(crate) gid: u32,
        pub(crate) rdev: u32,
        pub(crate) blksize: u32,
        pub(crate) flags: u32,
    }
}
