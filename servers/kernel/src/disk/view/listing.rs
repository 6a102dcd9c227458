//! Lists directories as programs see them. An entry is a `struct linux_dirent64`.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::{Area, Entry, LOWER_LINK, RESERVED_PREFIX, WHITEOUTS_DIR, child};
use crate::abi::{EINVAL, ENOTDIR, O_DIRECTORY};
use crate::calls::{Caller, Outcome, require};
use crate::disk::status::{NAME_OFFSET, entry_name, lower_inode_number, sort_entries};
use crate::kernel::Random;
use crate::memory::{c_string, number, padded, words};
use crate::{Arg, Args, Call, Stat};

const TYPE_OFFSET: usize = NAME_OFFSET - 1;
const DT_SOCK: u8 = 12;

fn is_dot(entry: &[u8]) -> bool {
    matches!(entry_name(entry), b"." | b"..")
}

/// Returns whether some entries, which are sorted by name, include a name.
fn has_name(entries: &[Vec<u8>], name: &[u8]) -> bool {
    entries.binary_search_by(|entry| entry_name(entry).cmp(name)).is_ok()
}

/// Writes an entry's inode number, and its offset, by which programs can only sort it.
fn set_header(entry: &mut [u8], inode: u64, offset: u64) {
    entry[..16].copy_from_slice(&words(&[inode, offset]));
}

/// Adds the names that a real directory lacks to sorted entries. Their type is given as unknown.
fn add_names(entries: &mut Vec<Vec<u8>>, names: Vec<Vec<u8>>) {
    for name in names {
        if let Err(at) = entries.binary_search_by(|entry| entry_name(entry).cmp(&name)) {
            let length = (NAME_OFFSET + name.len() + 1).next_multiple_of(8);
            let header = words(&[1, 0, length as u64]);
            entries.insert(at, padded(&[&header[..NAME_OFFSET], &name].concat(), length));
        }
    }
}

/// Orders entries by a hash of their names, as ext4 does.
fn shuffle(entries: &mut [Vec<u8>], seed: u64) {
    for entry in entries.iter_mut() {
        let mix = |hash: u64, byte: &u8| Random::new(hash ^ u64::from(*byte)).next();
        let hash = if is_dot(entry) { 0 } else { entry_name(entry).iter().fold(seed, mix) };
        let inode = number(entry);
        set_header(entry, inode, hash);
    }
    sort_entries(entries, |entry| &entry[8..16]);
}

impl Caller<'_> {
    pub(crate) fn getdents(&mut self, [fd, out, room, ..]: Args) -> Outcome {
        let file = self.real_file(fd).map_err(|_| ENOTDIR)?;
        let (real, area) = (file.fd, file.area);
        let mut listing = match file.listing.take() {
            Some(listing) => listing,
            None => {
                let mut entries = self.list_view(real, area)?;
                let path = self.path_of(fd)?;
                add_names(&mut entries, self.kernel.mount_points_in(&path));
                add_names(&mut entries, self.list_proc_directory(&path).unwrap_or_default());
                let settings = &self.kernel.variations.settings;
                if settings.shuffles_directories {
                    shuffle(&mut entries, settings.seed);
                }
                VecDeque::from(entries)
            }
        };

        let mut bytes = Vec::new();
        while listing.front().is_some_and(|it| bytes.len() + it.len() <= room as u32 as usize) {
            let mut entry = listing.pop_front().unwrap_or_default();
            let inode = number(&entry);
            set_header(&mut entry, inode, 1);
            bytes.extend(entry);
        }

        let is_too_small = bytes.is_empty() && !listing.is_empty();
        self.real_file(fd)?.listing = Some(listing);
        require(!is_too_small, EINVAL)?;
        self.store(out, &bytes).map(|_| bytes.len() as u64)
    }

    /// Returns the names in a directory, without `.` and `..`.
    pub(super) fn list_names(&mut self, directory: &Entry) -> Outcome<Vec<Vec<u8>>> {
        let fd = self.call_at(Call::Openat, &directory.real, [O_DIRECTORY, 0])?;
        let entries = self.list_view(fd, directory.area);
        self.forward(Call::Close, [fd])?;
        Ok(entries?.iter().filter(|it| !is_dot(it)).map(|it| entry_name(it).to_vec()).collect())
    }

    /// Returns the entries of an open directory by name, with the inode numbers that programs see.
    /// The real order differs between two checkouts of a project.
    fn list_view(&mut self, fd: u64, area: Area) -> Outcome<Vec<Vec<u8>>> {
        if !area.is_private() {
            return self.list_lower(fd);
        }

        let mut entries = self.list_directory(fd)?;
        entries.retain(|entry| !entry_name(entry).starts_with(RESERVED_PREFIX));
        for entry in &mut entries {
            let inode = self.kernel.inode(number(entry), area).number;
            set_header(entry, inode, 0);
        }

        if area == Area::Merged {
            let mut lower = self.list_shown_through(fd)?;
            lower.retain(|entry| !has_name(&entries, entry_name(entry)));
            entries.append(&mut lower);
            sort_entries(&mut entries, entry_name);
        }
        Ok(entries)
    }

    /// Returns the lower entries of a merged directory that have no whiteout.
    fn list_shown_through(&mut self, fd: u64) -> Outcome<Vec<Vec<u8>>> {
        let Some(lower) = self.read_lower_link(fd, LOWER_LINK.as_bytes()) else {
            return Ok(Vec::new());
        };

        // A directory above a mount may be missing.
        let real = child(&self.kernel.lower_path(&lower), b".");
        let Ok(lower_fd) = self.call_at(Call::Openat, &real, [O_DIRECTORY, 0]) else {
            return Ok(Vec::new());
        };
        let entries = self.list_lower(lower_fd);
        self.forward(Call::Close, [lower_fd])?;
        let mut entries = entries?;

        let name = c_string(WHITEOUTS_DIR.as_bytes());
        let args = [Arg::Value(fd), Arg::In(&name), Arg::Value(O_DIRECTORY)];
        if let Ok(whiteouts_fd) = self.real(Call::Openat, &mut { args }) {
            let whiteouts = self.list_directory(whiteouts_fd);
            let whiteouts = self.forward(Call::Close, [whiteouts_fd]).and(whiteouts)?;
            entries.retain(|entry| !has_name(&whiteouts, entry_name(entry)));
        }
        Ok(entries)
    }

    fn list_lower(&mut self, fd: u64) -> Outcome<Vec<Vec<u8>>> {
        let directory = self.stat_real_fd(fd)?;
        let mut entries = self.list_directory(fd)?;
        entries.retain(|entry| entry[TYPE_OFFSET] != DT_SOCK);
        for entry in &mut entries {
            let inode = lower_inode_number(&Stat { inode: number(entry), ..directory });
            set_header(entry, inode, 0);
        }
        Ok(entries)
    }
}
