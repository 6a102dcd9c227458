//! Records the statements and transactions of SQLite, which has no traffic to decode.
//!
//! ```text
//! breakpoints in the C interface → tracer → statements ┐
//! file locks                     → transactions        ┴→ folding → the run's activity
//! ```
//!
//! Statements need the symbols of the interface, which is the same in every version and language.
//! Transactions need only the system calls. Neither runs any code in the process or takes simulated
//! time, so the run keeps its hash.

mod breakpoints;
mod folding;
mod functions;
mod statements;
mod timeline;
mod tracer;
mod transactions;

use squall_collections::SortedMap;
use squall_kernel::{CallEffect, EffectCounts, SqliteEvent};

use self::breakpoints::Libraries;
pub(crate) use self::folding::fold;
use self::functions::Registers;
use self::statements::Log;
use self::timeline::Place;
use self::tracer::Tracer;
use self::transactions::{Databases, LockChange};
use super::CallSource;

/// With this many live processes, further ones show only their transactions.
const TRACERS_MAX: usize = 128;

/// Observes the use of SQLite on one machine.
#[derive(Default)]
pub(crate) struct Observer {
    libraries: Libraries,
    /// The tracers by their real processes.
    tracers: SortedMap<u32, Tracer>,
    databases: Databases,
    log: Log,
}

impl Observer {
    /// Handles the event of a waiting thread. `source` reads the application's stack.
    pub(super) fn observe(
        &mut self,
        effect: &CallEffect,
        event: &SqliteEvent,
        source: &mut dyn FnMut(&CallEffect) -> CallSource,
    ) -> Option<()> {
        self.log.timeline.now = effect.before.clone();
        match event {
            SqliteEvent::Opened => self.attach(effect.real_process)?.arm(None),
            SqliteEvent::Switching => self.tracers.get_mut(&effect.real_process)?.arm(None),
            SqliteEvent::BreakpointHit { registers } => {
                self.hit_breakpoint(effect, &Registers::decode(registers)?, source)?;
            }
            SqliteEvent::Locked { path, data_path, is_shared, kind, start, header } => {
                let data_path = data_path.as_deref().map(String::from_utf8_lossy);
                let change = LockChange {
                    process: effect.real_process,
                    path: &String::from_utf8_lossy(path),
                    data_path: data_path.as_deref(),
                    is_shared: *is_shared,
                    kind: *kind,
                    start: *start,
                    header,
                };
                self.change_lock(effect, &change, source)?;
            }
            _ => {}
        }
        Some(())
    }

    /// Notes that the events before the turn's output after `matched` precede the activity `index`.
    pub(super) fn place(&mut self, matched: &EffectCounts, index: usize, at_ms: u64) {
        self.log.timeline.place(matched, Place { index, at_ms });
    }

    fn attach(&mut self, process: u32) -> Option<&mut Tracer> {
        self.tracers.retain(|_, tracer| tracer.breakpoints.are_intact());
        if let Some(tracer) = self.tracers.get_mut(&process) {
            tracer.search_again(&mut self.libraries);
        } else if self.tracers.len() < TRACERS_MAX {
            self.tracers.insert(process, Tracer::attach(process, &mut self.libraries)?);
        }
        self.tracers.get_mut(&process)
    }

    fn hit_breakpoint(
        &mut self,
        effect: &CallEffect,
        registers: &Registers,
        source: &mut dyn FnMut(&CallEffect) -> CallSource,
    ) -> Option<()> {
        // A child inherits its parent's breakpoints, and must get past them even without a tracer.
        let process = effect.real_process;
        if !self.tracers.contains_key(&process) && self.attach(process).is_none() {
            breakpoints::Breakpoints::open(process)?.remove(effect.instruction.wrapping_sub(1));
            return None;
        }
        self.tracers.get_mut(&process)?.hit(effect, registers, &mut self.log, source);
        Some(())
    }

    fn change_lock(
        &mut self,
        effect: &CallEffect,
        change: &LockChange<'_>,
        source: &mut dyn FnMut(&CallEffect) -> CallSource,
    ) -> Option<()> {
        let tracer = self.tracers.get_mut(&effect.real_process);
        let is_recorded = tracer.as_ref().is_some_and(|tracer| tracer.is_executing(effect.thread));
        let commit_source = &mut || (!is_recorded).then(|| source(effect));
        let step = self.databases.apply(change, &mut self.log.timeline, commit_source)?;
        if is_recorded {
            tracer?.note_lock(effect.thread, step, self.log.timeline.mark());
        }
        Some(())
    }
}
