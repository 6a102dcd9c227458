//! Answers a shim's calls. Those on sockets go to the model of Linux.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::str::FromStr;

use squall_kernel::{DataChange, ShimResponse};

use super::data_dir::Change;
use super::paths::Place;
use super::process::{Call, MALFORMED};
use super::{Pending, ShimMachine};

impl ShimMachine {
    /// # Errors
    /// Describes why the machine cannot continue.
    pub(super) fn answer(&mut self, pid: u32, call: &Call) -> Result<Pending, String> {
        let words: Vec<&str> = call.line.split(' ').collect();
        let payload = &call.payload[..];
        let program = self.programs.get_mut(&pid).expect("the program is running");

        let response = match words[..] {
            ["start", real_pid] => {
                let real_pid = parse(real_pid)?;
                program.process.as_mut().expect("it has called").set_program(real_pid);
                program.has_threads = false;
                self.kernel.restart_process(pid);
                // The shell may have changed the files before it started this program.
                self.data.scan()?;
                return Ok(Pending::Time { has_seed: true, payload: self.name.clone().into() });
            }
            ["wait", wake, has_read_wall_clock] => {
                program.futile_reads.count_progress();
                let wake_us = u64::try_from(parse::<i128>(wake)?).ok();
                self.kernel.wait(pid, wake_us, has_read_wall_clock == "1");
                return Ok(Pending::Time { has_seed: true, payload: Vec::new() });
            }
            ["clock"] => return Ok(Pending::Time { has_seed: false, payload: Vec::new() }),
            ["threads"] => {
                program.has_threads = true;
                ShimResponse::default()
            }
            ["escape"] => return Err(String::from_utf8_lossy(payload).into_owned()),
            ["build"] => {
                let binary = self.launcher.build(as_path(payload))?;
                ShimResponse::with_payload([binary.as_os_str().as_bytes(), b"\n"].concat())
            }
            ["change" | "changed" | "renamed" | "write" | "written" | "sync", ..] => {
                self.answer_on_files(&words, payload)?
            }
            _ => self.kernel.call_socket(pid, &words, payload),
        };

        let program = self.programs.get_mut(&pid).expect("the program is running");
        program.futile_reads.count_call(words[0], &response);
        Ok(Pending::Ready(response))
    }

    fn answer_on_files(&mut self, words: &[&str], payload: &[u8]) -> Result<ShimResponse, String> {
        match *words {
            ["change"] => match self.paths.locate(as_path(payload)) {
                Place::Data(name) => {
                    let is_new = !self.data.has_name(&name);
                    return Ok(self.kernel.admit_change(false, is_new, self.has_sent));
                }
                Place::Writable => {}
                Place::Outside(path) => {
                    return Err(format!("changes {}, outside its data directory", path.display()));
                }
            },
            ["changed"] => {
                if let Place::Data(name) = self.paths.locate(as_path(payload)) {
                    let change = self.data.note_entry(&name)?;
                    self.count(change);
                }
            }
            ["renamed"] => {
                let mut places = payload
                    .split(|byte| *byte == 0)
                    .map(|path| self.paths.locate(as_path(path)).into_data_name());
                let (from, to) = (places.next().flatten(), places.next().flatten());
                // Its syncs were not followed. In a container, the rename would fail with `EXDEV`.
                if from.is_none() && to.is_some() {
                    return Err("renames a file from $TMPDIR into its data directory".to_owned());
                }
                let change = self.data.note_rename(from.as_deref(), to.as_deref())?;
                self.count(change);
            }
            ["write", inode] if self.data.has_inode(parse(inode)?) => {
                return Ok(self.kernel.admit_change(true, true, self.has_sent));
            }
            ["write", _] => {}
            ["written", inode, count, offset, is_durable] => {
                let inode = parse(inode)?;
                let (count, offset) = (parse(count)?, u64::try_from(parse::<i64>(offset)?).ok());
                let change = self.data.describe_write(inode, count);
                let is_interrupted = self.count(change);
                self.data.note_write(inode, count, offset, is_durable == "1" && !is_interrupted)?;
            }
            ["sync", inode, is_repeated] => return self.sync(parse(inode)?, is_repeated == "1"),
            _ => return Err(MALFORMED.to_owned()),
        }
        Ok(ShimResponse::default())
    }

    fn sync(&mut self, inode: u64, is_repeated: bool) -> Result<ShimResponse, String> {
        let complete = ShimResponse::with_values("0".to_owned());
        if inode != 0 && !self.data.has_inode(inode) {
            return Ok(complete);
        }

        match self.kernel.continue_sync(is_repeated) {
            Ok(0) => {
                let change = self.data.note_sync(inode)?;
                self.count(change);
                Ok(complete)
            }
            Ok(delay_us) => Ok(ShimResponse::with_values(delay_us.to_string())),
            Err(failure) => {
                self.data.note_failed_sync(inode);
                Ok(failure)
            }
        }
    }

    /// See [`ShimKernel::count_change`](squall_kernel::ShimKernel::count_change).
    fn count(&mut self, change: Option<Change>) -> bool {
        let count = |(kind, name): (DataChange, std::path::PathBuf)| {
            self.kernel.count_change(kind, name.as_os_str().as_bytes())
        };
        change.is_some_and(count)
    }
}

fn as_path(bytes: &[u8]) -> &Path {
    Path::new(OsStr::from_bytes(bytes))
}

fn parse<T: FromStr>(word: &str) -> Result<T, String> {
    word.parse().map_err(|_| MALFORMED.to_owned())
}
