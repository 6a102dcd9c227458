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

use std::collections::BTreeMap;
use std::sync::Arc;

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

/// One execution of an SQL statement by SQLite. It may contain secrets.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SqliteStatement {
    /// The file of the connection's main database.
    pub path: Arc<str>,
    /// Whether the other nodes have the same file at that path.
    pub is_shared: bool,
    /// The number of the connection on its node.
    pub connection: u64,
    /// The text, with its parameters.
    pub sql: Arc<str>,
    /// The bound values, starting with parameter 1.
    pub parameters: Vec<SqliteValue>,
    /// The names of the result's columns. Those that the program has not asked for are empty.
    pub columns: Vec<String>,
    /// Whether it was passed to `sqlite3_exec`, whose rows are not recorded.
    pub is_script: bool,
    /// The result, if SQLite has returned one.
    pub result: Option<SqliteResult>,
}

/// The result of a [`SqliteStatement`], as far as the program has asked for it.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SqliteResult {
    /// The time at which the program received it.
    pub returned_ms: u64,
    /// The first rows.
    pub rows: Vec<Vec<SqliteValue>>,
    /// Whether the program has fetched further rows.
    pub has_more_rows: bool,
    /// The number of rows that the connection's latest write has changed.
    pub changes: Option<u64>,
    /// The result code, if it has failed.
    pub error_code: Option<i32>,
    /// The description of that failure.
    pub error_message: Option<String>,
}

/// A parameter or a column of a [`SqliteStatement`].
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub enum SqliteValue {
    /// It was not observed, or is too long.
    #[default]
    Unknown,
    /// `NULL`.
    Null,
    /// An integer.
    Integer(i64),
    /// A floating-point number.
    Real(f64),
    /// A string.
    Text(String),
    /// Binary data, which is not recorded.
    Blob,
}

impl SqliteValue {
    const fn size(&self) -> usize {
        size_of::<Self>() + if let Self::Text(text) = self { text.len() } else { 0 }
    }
}

/// Observes the use of SQLite on one machine.
#[derive(Default)]
pub(crate) struct Observer {
    libraries: Libraries,
    /// The tracers by their real processes.
    tracers: BTreeMap<u32, Tracer>,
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
