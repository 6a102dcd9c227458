//! Copies the data directory before each change, so that squall can kill a node on standard input
//! and output between two file operations. `squall-world` describes the layout of the copies.

use alloc::format;
use alloc::vec;

use super::status::entry_name;
use super::view::Area;
use crate::abi::{AT_FDCWD, EEXIST, O_CREAT, O_WRONLY, S_IFDIR, S_IFMT};
use crate::calls::{Caller, Outcome, Stop};
use crate::memory::c_string;
use crate::{Arg, Call, Frame};

/// The limit on the copies in one step. Later changes get none.
const COPIES_MAX: u32 = 64;

impl Caller<'_> {
    /// Lets a crash strike before a file operation, if that changes the data.
    pub(super) fn prepare_change(&mut self, area: Area, is_change: bool) -> Outcome<()> {
        if area == Area::Data && is_change {
            self.stop_after_sending()?;
            self.save_checkpoint();
        }
        Ok(())
    }

    fn save_checkpoint(&mut self) {
        let config = &self.kernel.config;
        let Some(dir) = config.checkpoint_dir.clone() else { return };
        let data = config.data_dir.clone();
        for number in 0..COPIES_MAX {
            let copy = [&dir, format!("/{number}").as_bytes()].concat();
            match self.copy_tree(&data, &copy) {
                Err(Stop::Error(EEXIST)) => {}
                Ok(_) if self.kernel.config.marks_checkpoints => {
                    return self.kernel.outbox.push(Frame::Checkpoint);
                }
                _ => return,
            }
        }
    }

    fn copy_tree(&mut self, from: &[u8], to: &[u8]) -> Outcome {
        self.call_at(Call::Mkdirat, to, [0o700, 0])?;
        for entry in self.list_location(from)? {
            let name = entry_name(&entry);
            let [from, to] = [from, to].map(|parent| [parent, b"/", name].concat());
            match self.stat_real(AT_FDCWD, &c_string(&from), 0)? {
                _ if name == b"." || name == b".." => 0,
                stat if stat.mode & S_IFMT == S_IFDIR => self.copy_tree(&from, &to)?,
                stat => self.copy_file(&from, &to, stat.size)?,
            };
        }
        Ok(0)
    }

    fn copy_file(&mut self, from: &[u8], to: &[u8], size: u64) -> Outcome {
        let mut bytes = vec![0; size as usize];
        let source = self.call_at(Call::Openat, from, [0, 0])?;
        let read = self
            .real(Call::Read, &mut [Arg::Value(source), Arg::Out(&mut bytes), Arg::Value(size)]);
        self.forward(Call::Close, [source]).and(read)?;
        let target = self.call_at(Call::Openat, to, [O_CREAT | O_WRONLY, 0o600])?;
        let written =
            self.real(Call::Write, &mut [Arg::Value(target), Arg::In(&bytes), Arg::Value(size)]);
        self.forward(Call::Close, [target]).and(written)
    }
}
