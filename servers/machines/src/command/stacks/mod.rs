//! The stacks of a command's threads at one step of a run; see `probes.rs` in `squall-kernel`.

mod dumps;
mod native;

use std::io;

use squall_collections::SortedMap;
use squall_kernel::Frame;

pub use self::dumps::parse_stack_dump;
pub(crate) use self::native::Modules;
use super::{Schedule, TestCommand};

/// The rest of a longer dump is ignored.
const DUMP_BYTES_MAX: usize = 4 << 20;

/// A line of source code.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Location {
    /// An absolute path, or else the end of one.
    pub file: String,
    /// The number of the line.
    pub line: u32,
    /// The function that contains it.
    pub function: String,
}

/// The stack of a thread or a goroutine.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ThreadStack {
    /// Its process.
    pub process: u32,
    /// Its number, as its runtime gives it.
    pub id: u64,
    /// Whether it has taken the step.
    pub is_current: bool,
    /// The frames with a known line, innermost first.
    pub frames: Vec<Location>,
}

/// Reads stacks, and keeps the programs' debug information between runs.
#[derive(Default)]
pub struct StackReader(Modules);

impl std::fmt::Debug for StackReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StackReader").finish_non_exhaustive()
    }
}

impl StackReader {
    /// Repeats a run up to a [`Delay::step`](super::Delay), or else until it hangs.
    ///
    /// # Errors
    /// Fails if the machine cannot be started.
    pub fn read(
        &mut self,
        command: &TestCommand,
        schedule: &Schedule,
        step: Option<u64>,
        is_cancelled: &dyn Fn() -> bool,
    ) -> io::Result<Vec<ThreadStack>> {
        let mut threads = Vec::new();
        command.probe(schedule, step, is_cancelled, &mut |frames| threads = self.decode(frames))?;
        Ok(threads)
    }

    fn decode(&mut self, frames: Vec<Frame>) -> Vec<ThreadStack> {
        let mut threads = Vec::new();
        let mut dumps: SortedMap<u32, Vec<u8>> = SortedMap::new();
        let mut current = (0, 0);
        for frame in frames {
            match frame {
                Frame::Probing { process, thread } => current = (process, u64::from(thread)),
                Frame::StackDump { process, bytes } => {
                    let dump = dumps.entry(process).or_default();
                    dump.extend(bytes);
                    dump.truncate(DUMP_BYTES_MAX);
                }
                Frame::RawStacks { process, maps, stacks } => {
                    threads.extend(stacks.iter().map(|stack| ThreadStack {
                        process,
                        id: stack.thread.into(),
                        is_current: false,
                        frames: self.0.unwind(&String::from_utf8_lossy(&maps), stack),
                    }));
                }
                _ => {}
            }
        }

        for (process, dump) in dumps {
            let parsed = parse_stack_dump(&String::from_utf8_lossy(&dump));
            threads.extend(parsed.into_iter().map(|thread| ThreadStack { process, ..thread }));
        }
        for thread in &mut threads {
            thread.is_current =
                thread.process == current.0 && (thread.is_current || thread.id == current.1);
        }
        threads
    }
}
