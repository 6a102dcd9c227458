//! Limits a run's files, so that one which writes without end fills neither memory nor a disk.
//!
//! Counting what is freed would cost a call for each removal. So only growth is counted, and the
//! files are measured whenever that could have taken them past a limit.

use alloc::format;
use alloc::vec::Vec;

use super::child;
use crate::Frame;
use crate::abi::{S_IFDIR, S_IFMT};
use crate::calls::{Caller, Outcome, unsupported};
use crate::descriptors::Object;
use crate::disk::status::entry_name;

/// The limit on the bytes in the upper tree and in one machine's data directory together. Beyond
/// it, the machine halts with [`Frame::OverQuota`].
const PRIVATE_BYTES_MAX: u64 = 2 << 30;
/// The limit on the number of those files, with the same effect.
pub(crate) const PRIVATE_FILES_MAX: u64 = 400_000;
/// A run close to a limit is measured only after it has grown by this fraction of the limit.
const SLACK_ONE_IN: u64 = 16;

#[derive(Clone, Copy, Default)]
struct Usage {
    bytes: u64,
    files: u64,
}

#[derive(Default)]
pub(super) struct Quota {
    /// An upper bound on this machine's share of the usage.
    estimate: Usage,
}

impl Usage {
    const fn is_over_limit(self) -> bool {
        self.bytes > PRIVATE_BYTES_MAX || self.files > PRIVATE_FILES_MAX
    }
}

impl Caller<'_> {
    /// Accounts for bytes and files that are about to be added.
    pub(crate) fn charge_quota(&mut self, bytes: u64, files: u64) -> Outcome<()> {
        let estimate = &mut self.kernel.disk.view.quota.estimate;
        estimate.bytes = estimate.bytes.saturating_add(bytes);
        estimate.files += files;
        if !estimate.is_over_limit() || !self.kernel.config.is_copy_on_write {
            return Ok(());
        }

        let mut usage = self.measure_usage();
        usage.bytes = usage.bytes.saturating_add(bytes);
        usage.files += files;
        if !usage.is_over_limit() {
            self.kernel.disk.view.quota.estimate = Usage {
                bytes: usage.bytes.min(PRIVATE_BYTES_MAX - PRIVATE_BYTES_MAX / SLACK_ONE_IN),
                files: usage.files.min(PRIVATE_FILES_MAX - PRIVATE_FILES_MAX / SLACK_ONE_IN),
            };
            return Ok(());
        }

        let what = match usage.bytes > PRIVATE_BYTES_MAX {
            true => format!("wrote more than {} GiB of files", PRIVATE_BYTES_MAX >> 30),
            false => format!("created more than {PRIVATE_FILES_MAX} files"),
        };
        self.kernel.is_halted = true;
        self.kernel.outbox.push(Frame::OverQuota { what: what.clone() });
        unsupported(what)
    }

    /// Accounts for bytes that may be added later without a call, or never.
    pub(crate) const fn anticipate_growth(&mut self, bytes: u64) {
        let estimate = &mut self.kernel.disk.view.quota.estimate;
        estimate.bytes = estimate.bytes.saturating_add(bytes);
    }

    fn measure_usage(&mut self) -> Usage {
        let mut usage = Usage::default();
        let config = &self.kernel.config;
        let mut directories = Vec::from([config.data_dir.clone(), config.temp_dir.clone()]);
        while let Some(directory) = directories.pop() {
            for entry in self.list_location(&directory).unwrap_or_default() {
                let name = entry_name(&entry);
                let real = child(&directory, name);
                let stat = self.stat_location(&real).ok().flatten();
                let Some(stat) = stat.filter(|_| !matches!(name, b"." | b"..")) else { continue };

                usage.files += 1;
                if stat.mode & S_IFMT == S_IFDIR {
                    directories.push(real);
                } else {
                    usage.bytes += stat.allocated / stat.links.max(1);
                }
            }
        }

        // Files that are deleted, but still open, have no name. Each counts once.
        let private = self.kernel.files.open.values().filter_map(|file| match &file.object {
            Object::Real(real) if real.area.is_private() => Some(real.fd),
            _ => None,
        });
        let mut unnamed = Vec::new();
        for fd in private.collect::<Vec<_>>() {
            if let Ok(stat) = self.stat_real_fd(fd)
                && stat.links == 0
                && !unnamed.contains(&stat.inode)
            {
                unnamed.push(stat.inode);
                usage.bytes += stat.allocated;
            }
        }
        usage
    }
}
