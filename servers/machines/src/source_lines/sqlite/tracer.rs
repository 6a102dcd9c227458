//! Follows the calls that one process makes to SQLite.
//!
//! A call has a breakpoint at the start of its function, and then one at its return address. The
//! calls that SQLite makes to itself are ignored.

use squall_collections::{SortedMap, SortedSet};
use squall_kernel::CallEffect;

use super::super::CallSource;
use super::breakpoints::{Breakpoints, Libraries};
use super::functions::{Function, Registers};
use super::statements::{Call, Log, Statements};
use super::timeline::Mark;
use super::transactions::Step;

/// After this many breakpoints in a process, or this many bytes of statements on a machine, only
/// transactions are recorded.
const HITS_MAX: u64 = 500_000;
const LOG_BYTES_MAX: usize = 64 << 20;
const RETURN_ADDRESS_BYTES: u64 = 8;

/// A call, and the state of its thread when it returns.
struct Pending {
    call: Call,
    return_address: u64,
    stack: u64,
}

pub(super) struct Tracer {
    pub(super) breakpoints: Breakpoints,
    functions: SortedMap<u64, Function>,
    /// The outermost call of each thread.
    pending: SortedMap<u32, Pending>,
    statements: Statements,
    hits: u64,
    has_stopped: bool,
}

impl Tracer {
    pub(super) fn attach(process: u32, libraries: &mut Libraries) -> Option<Self> {
        let breakpoints = Breakpoints::open(process)?;
        Some(Self {
            functions: libraries.find_functions(&breakpoints.process),
            breakpoints,
            pending: SortedMap::new(),
            statements: Statements::default(),
            hits: 0,
            has_stopped: false,
        })
    }

    /// Adds the functions of any copy of SQLite that the process has loaded since.
    pub(super) fn search_again(&mut self, libraries: &mut Libraries) {
        self.functions = libraries.find_functions(&self.breakpoints.process);
    }

    /// Sets the breakpoints that are needed, except at the instruction that runs next.
    pub(super) fn arm(&mut self, next_instruction: Option<u64>) {
        let mut wanted = SortedSet::new();
        if !self.has_stopped {
            // A long result costs only two breakpoints for each further row.
            let wants_columns = self.statements.wants_columns();
            let wants_length = self.statements.wants_length();
            for (address, function) in &self.functions {
                let is_wanted = match function {
                    Function::Column(_) => wants_columns,
                    Function::ColumnBytes => wants_length,
                    _ => true,
                };
                if is_wanted {
                    wanted.insert(*address);
                }
            }
            wanted.extend(self.pending.values().map(|pending| pending.return_address));
        }
        if let Some(address) = next_instruction {
            wanted.remove(&address);
        }
        self.breakpoints.update(&wanted);
    }

    /// Handles a breakpoint. `source` reads the application's stack.
    pub(super) fn hit(
        &mut self,
        effect: &CallEffect,
        registers: &Registers,
        log: &mut Log,
        source: &mut dyn FnMut(&CallEffect) -> CallSource,
    ) {
        let address = effect.instruction.wrapping_sub(1);
        if !self.breakpoints.remove(address) {
            return;
        }
        self.hits += 1;
        if self.hits > HITS_MAX || log.bytes > LOG_BYTES_MAX {
            self.stop(log);
        }

        if !self.has_stopped {
            let mut caller = effect.clone();
            caller.instruction = address;
            match self.functions.get(&address) {
                Some(function) => self.enter(*function, caller, registers, log, source),
                None => self.leave(&caller, registers, log, source),
            };
        }
        self.arm(Some(address));
    }

    /// Notes a change of a lock by a thread that may be within a call.
    pub(super) fn note_lock(&mut self, thread: u32, step: Step, now: Mark) {
        let Some(Pending { call, .. }) = self.pending.get_mut(&thread) else { return };
        match step {
            Step::Acquire => call.released = None,
            Step::Release => call.released = call.released.or(Some(now)),
            Step::Commit => call.committed = Some(now),
        }
    }

    /// Returns whether a thread is executing a statement that is being recorded.
    pub(super) fn is_executing(&self, thread: u32) -> bool {
        self.pending.get(&thread).is_some_and(|pending| pending.call.execution.is_some())
    }

    fn enter(
        &mut self,
        function: Function,
        mut caller: CallEffect,
        registers: &Registers,
        log: &mut Log,
        source: &mut dyn FnMut(&CallEffect) -> CallSource,
    ) -> Option<()> {
        // A pending call with a lower stack pointer has been left by an exception.
        let stack = caller.stack.checked_add(RETURN_ADDRESS_BYTES)?;
        if self.pending.get(&caller.thread).is_some_and(|outer| outer.stack >= stack) {
            return None;
        }

        // Generated code may be moved, so it cannot have a breakpoint.
        let return_address = self.breakpoints.process.word(caller.stack)?;
        if !self.breakpoints.is_possible(return_address) {
            self.stop(log);
            return None;
        }

        // The stack is read as if the call had returned.
        caller.instruction = return_address;
        caller.stack = stack;
        let mut call = Call {
            function,
            registers: *registers,
            execution: None,
            released: None,
            committed: None,
        };
        self.statements.enter(&mut call, &self.breakpoints.process, log, &mut || source(&caller));
        self.pending.insert(caller.thread, Pending { call, return_address, stack });
        Some(())
    }

    fn leave(
        &mut self,
        caller: &CallEffect,
        registers: &Registers,
        log: &mut Log,
        source: &mut dyn FnMut(&CallEffect) -> CallSource,
    ) -> Option<()> {
        // Another thread, or a jump, may have reached the return address.
        let pending = self.pending.get(&caller.thread)?;
        if (pending.return_address, pending.stack) != (caller.instruction, caller.stack) {
            return None;
        }

        let Pending { call, .. } = self.pending.remove(&caller.thread)?;
        let process = &self.breakpoints.process;
        self.statements.leave(&call, registers, process, log, &mut || source(caller))
    }

    fn stop(&mut self, log: &mut Log) {
        self.has_stopped = true;
        self.statements.abandon(log);
        for index in self.pending.values().filter_map(|pending| pending.call.execution) {
            log.executions[index].is_valid = false;
        }
        self.pending.clear();
    }
}
