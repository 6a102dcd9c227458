//! Answers a shim's calls. Those on sockets go to the model of Linux.

use std::os::unix::ffi::OsStrExt;

use squall_kernel::{DataChange, PlannedChange, ShimResponse};

use super::data_dir::Change;
use super::decoding::{Call, FileCall};
use super::paths::Place;
use super::process::MALFORMED;
use super::{Pending, ShimMachine};

impl ShimMachine {
    /// # Errors
    /// Describes why the machine cannot continue.
    pub(super) fn answer(&mut self, pid: u32, call: Call<'_>) -> Result<Pending, String> {
        let program = self.programs.get_mut(&pid).expect("the program is running");

        let response = match call {
            Call::Start { real_pid } => {
                program.process.as_mut().expect("it has called").set_program(real_pid);
                program.has_threads = false;
                self.kernel.restart_process(pid);
                // The shell may have changed the files before it started this program.
                self.data.scan()?;
                return Ok(Pending::Time { has_seed: true, payload: self.name.clone().into() });
            }
            Call::Wait { wake_us, has_read_wall_clock } => {
                program.process.as_mut().expect("it has called").end_startup();
                program.futile_reads.count_progress();
                self.kernel.wait(pid, wake_us, has_read_wall_clock);
                return Ok(Pending::Time { has_seed: true, payload: Vec::new() });
            }
            Call::Clock => return Ok(Pending::Time { has_seed: false, payload: Vec::new() }),
            Call::Threads => {
                program.has_threads = true;
                ShimResponse::default()
            }
            Call::Escape(action) => return Err(String::from_utf8_lossy(action).into_owned()),
            Call::Build(path) => {
                let binary = self.launcher.build(path)?;
                ShimResponse::with_payload([binary.as_os_str().as_bytes(), b"\n"].concat())
            }
            Call::Launch | Call::Record => unreachable!("the model does not notice these"),
            Call::File(call) => self.answer_on_files(call)?,
            Call::Socket(call, payload) => self.kernel.call_socket(pid, call, payload),
            Call::Unknown => {
                self.kernel.halt(MALFORMED.to_owned());
                ShimResponse::default()
            }
        };

        let program = self.programs.get_mut(&pid).expect("the program is running");
        program.futile_reads.count_call(call, &response);
        Ok(Pending::Ready(response))
    }

    fn answer_on_files(&mut self, call: FileCall<'_>) -> Result<ShimResponse, String> {
        match call {
            FileCall::Change(path) => match self.paths.locate(path) {
                Place::Data(name) => {
                    let change = if self.data.has_name(&name) {
                        PlannedChange::ExistingName
                    } else {
                        PlannedChange::NewName
                    };
                    return Ok(self.kernel.admit_change(change, self.has_sent));
                }
                Place::Writable => {}
                Place::Outside(path) => {
                    return Err(format!("changes {}, outside its data directory", path.display()));
                }
            },
            FileCall::Changed(path) => {
                if let Place::Data(name) = self.paths.locate(path) {
                    let change = self.data.note_entry(&name)?;
                    self.count(change);
                }
            }
            FileCall::Renamed { from, to } => {
                let from = self.paths.locate(from).into_data_name();
                let to = to.and_then(|path| self.paths.locate(path).into_data_name());
                // Its syncs were not followed. In a container, the rename would fail with `EXDEV`.
                if from.is_none() && to.is_some() {
                    return Err("renames a file from $TMPDIR into its data directory".to_owned());
                }
                let change = self.data.note_rename(from.as_deref(), to.as_deref())?;
                self.count(change);
            }
            // Only the data directory can be full or broken.
            FileCall::Write { inode } if self.data.has_inode(inode) => {
                return Ok(self.kernel.admit_change(PlannedChange::Write, self.has_sent));
            }
            FileCall::Write { .. } => {}
            FileCall::Written { inode, count, offset, is_durable } => {
                // Any other write to an unknown file is found before a sync or a power loss.
                if is_durable {
                    self.data.look_for(inode)?;
                }
                let change = self.data.describe_write(inode, count);
                let is_interrupted = self.count(change);
                self.data.note_write(inode, count, offset, is_durable && !is_interrupted)?;
            }
            FileCall::Sync { inode, is_repeated } => return self.sync(inode, is_repeated),
        }
        Ok(ShimResponse::default())
    }

    fn sync(&mut self, inode: u64, is_repeated: bool) -> Result<ShimResponse, String> {
        let complete = ShimResponse::with_values("0".to_owned());
        if inode != 0 && !self.data.look_for(inode)? {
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
