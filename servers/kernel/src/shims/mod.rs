//! The model for programs that run on a shim instead of the loader; see `runtimes/services.md`.
//!
//! A shim has its own threads and real files, so its whole process is one thread here. The model
//! supplies its sockets, its clock, and the faults of its disk. No call of a shim ever blocks.

mod disk;
mod memory;
mod socket_call;
mod sockets;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

pub use self::disk::{DataChange, PlannedChange};
pub use self::socket_call::{SocketCall, SocketOperation};
use crate::abi::{MICROSECOND, MILLISECOND, POLLERR, POLLHUP, POLLIN, POLLOUT};
use crate::kernel::Kernel;
use crate::scheduler::Wait;
use crate::time::CLOCK_REALTIME;
use crate::{Call, Frame, NEVER, Turn};

/// The number of a shim's first socket. Real descriptors are lower.
const FIRST_SOCKET: u32 = 1 << 20;
/// The pseudo-socket that is reported as ready if a shim's clock is behind.
const CLOCK_SOCKET: u32 = 0;
const IS_READABLE: u8 = 1;
const IS_WRITABLE: u8 = 2;
/// The time that a call takes. It ends the turn of a program that only talks to itself.
const CALL_NS: u64 = MICROSECOND;
/// One synchronization in this many delays a thread. Each seed draws one value.
const STALL_ONE_IN: [u64; 3] = [32, 128, 512];
/// The longest such delay, which is far below the timeouts of ordinary servers.
const STALL_MS_MAX: u64 = 3;

/// One simulated machine whose programs run on shims.
#[derive(Debug, Default)]
pub struct ShimKernel {
    kernel: Kernel,
    processes: BTreeMap<u32, ShimProcess>,
}

/// The result of a call.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ShimResponse {
    /// The name of its error, if it has failed.
    pub error: Option<&'static str>,
    /// Its values, separated by spaces.
    pub values: String,
    /// Its payload.
    pub payload: Vec<u8>,
}

/// The knowledge that a shim has of its machine.
#[derive(Debug, Default)]
struct ShimProcess {
    /// The readiness of each descriptor, as it was last reported.
    reported: BTreeMap<u32, u8>,
    /// The changes to that readiness since then.
    unreported: BTreeMap<u32, u8>,
    /// The value of `Files::changes` for which those are complete.
    seen_changes: u64,
    /// The time at which it was last told the time.
    told_ns: u64,
    has_current_seed: bool,
}

impl ShimResponse {
    /// Returns a success with these values.
    #[must_use]
    pub fn with_values(values: String) -> Self {
        Self { values, ..Self::default() }
    }

    /// Returns a success with this payload.
    #[must_use]
    pub fn with_payload(payload: Vec<u8>) -> Self {
        Self { payload, ..Self::default() }
    }

    /// Returns a failure with the name of an error.
    #[must_use]
    pub(crate) fn with_error(name: &'static str) -> Self {
        Self { error: Some(name), ..Self::default() }
    }
}

impl ShimKernel {
    /// Like [`Kernel::begin_turn`]. The caller starts programs itself, and may call this again in
    /// the same turn.
    pub fn begin_turn(&mut self, mut turn: Turn) {
        for frame in &mut turn.frames {
            match frame {
                Frame::Kill { .. } => self.processes.clear(),
                Frame::Vary { .. } => {
                    for process in self.processes.values_mut() {
                        process.has_current_seed = false;
                    }
                }
                // A shim that waits for a response holds up all its threads.
                Frame::Stall { whole_process, .. } => *whole_process = true,
                _ => assert!(!matches!(frame, Frame::Spawn { .. }), "only the loader spawns"),
            }
        }
        self.kernel.begin_turn(turn);
        self.kernel.chores.clear();
    }

    /// Returns the frames since the previous call.
    pub fn take_frames(&mut self) -> Vec<Frame> {
        core::mem::take(&mut self.kernel.outbox)
    }

    /// Like [`Kernel::end_turn`].
    pub fn end_turn(&mut self) -> Turn {
        self.kernel.end_turn()
    }

    /// Adds a process that can run, and returns its ID. `name` appears in reports of stalls.
    pub fn add_process(&mut self, name: &str) -> u32 {
        let pid = self.kernel.add_bare_process(name.as_bytes());
        self.processes.insert(pid, ShimProcess::default());
        pid
    }

    /// Closes the sockets of a process, in which another program has started.
    pub fn restart_process(&mut self, pid: u32) {
        let process = self.kernel.processes.get_mut(&pid).expect("the caller has added it");
        for descriptor in core::mem::take(&mut process.descriptors).into_values() {
            self.kernel.release(descriptor.file);
        }
        self.processes.insert(pid, ShimProcess::default());
    }

    /// Removes a process, and closes its sockets.
    pub fn remove_process(&mut self, pid: u32) {
        self.kernel.terminate(pid, 0);
        self.kernel.processes.remove(&pid);
        self.kernel.chores.clear();
        self.processes.remove(&pid);
    }

    /// Chooses a process that can continue, unless the turn is over.
    pub fn next_process(&mut self) -> Option<u32> {
        // Choosing fires the timers of connections, which can make further sockets ready.
        for _ in 0..2 {
            self.wake_ready_processes();
            self.kernel.current = self.kernel.pick();
            if let Some(pid) = self.kernel.current {
                self.set_wait(pid, Wait::Nothing, NEVER);
                return Some(pid);
            }
        }
        self.wake_ready_processes();
        None
    }

    /// Lets the time of a call pass. Returns whether its process may get the response at once.
    pub fn complete_call(&mut self, pid: u32) -> bool {
        self.kernel.clock.spend(CALL_NS);
        let thread = &self.kernel.threads[&pid];
        thread.wait == Wait::Nothing
            && self.kernel.is_runnable(thread)
            && !self.kernel.is_turn_over()
            && !self.kernel.is_halted
    }

    /// Makes a process wait for a socket, or until a time on its monotonic clock.
    pub fn wait(&mut self, pid: u32, wake_us: Option<u64>, has_read_wall_clock: bool) {
        if has_read_wall_clock {
            self.kernel.read_clock(CLOCK_REALTIME);
        }

        // As on the layer, timers fire on a grid of 1 ms, which bounds the number of turns.
        let clock = &self.kernel.clock;
        let deadline = wake_us.and_then(|wake| {
            let delay = wake.checked_mul(MICROSECOND)?.saturating_sub(clock.uptime());
            clock.now.checked_add(delay)?.checked_next_multiple_of(MILLISECOND)
        });
        self.set_wait(pid, Wait::Deadline, deadline.unwrap_or(NEVER));
    }

    /// Keeps a process from ever continuing. Its sockets stay open.
    pub fn hang(&mut self, pid: u32) {
        self.set_wait(pid, Wait::Busy, NEVER);
    }

    /// See [`Kernel::halt`].
    pub fn halt(&mut self, what: String) {
        self.kernel.halt(what);
    }

    /// Returns the monotonic clock and the offset of the wall clock, in µs.
    #[must_use]
    pub const fn clocks(&self) -> [u64; 2] {
        let clock = &self.kernel.clock;
        [clock.uptime() / MICROSECOND, clock.wall().saturating_sub(clock.uptime()) / MICROSECOND]
    }

    /// Draws a seed, followed by the frequency and the longest length of a thread's delays.
    pub fn draw_schedule(&mut self) -> [u64; 3] {
        // JavaScript's numbers have 53 bits.
        let seed = self.kernel.entropy.next() >> 11;
        let one_in = STALL_ONE_IN[self.kernel.entropy.below(STALL_ONE_IN.len() as u64) as usize];
        [seed, one_in, STALL_MS_MAX]
    }

    /// Returns the values of the call `clock`. With `has_seed`, they are those of `wait`, which has
    /// a new schedule if the process needs one.
    pub fn tell_time(&mut self, pid: u32, has_seed: bool) -> String {
        let now = self.kernel.clock.now;
        let process = self.process(pid);
        process.told_ns = now;
        let needs_seed = has_seed && !core::mem::replace(&mut process.has_current_seed, true);

        let [monotonic, offset] = self.clocks();
        if !needs_seed {
            return alloc::format!("{monotonic} {offset}");
        }
        let [seed, one_in, max_ms] = self.draw_schedule();
        alloc::format!("{monotonic} {offset} {seed} {one_in} {max_ms}")
    }

    /// Returns the sockets whose readiness has changed since the previous call.
    pub fn take_readiness(&mut self, pid: u32) -> Vec<(u32, u8)> {
        self.refresh_readiness(pid);
        let now = self.kernel.clock.now;
        let process = self.process(pid);

        let mut changes = Vec::new();
        if now >= process.told_ns + MILLISECOND {
            changes.push((CLOCK_SOCKET, IS_READABLE));
        }
        while let Some((fd, events)) = process.unreported.pop_first() {
            process.reported.insert(fd, events);
            changes.push((FIRST_SOCKET + fd, events));
        }
        changes
    }

    fn process(&mut self, pid: u32) -> &mut ShimProcess {
        self.processes.get_mut(&pid).expect("the caller has added the process")
    }

    fn set_wait(&mut self, pid: u32, wait: Wait, deadline: u64) {
        let thread = self.kernel.threads.get_mut(&pid).expect("a process has one thread");
        thread.wait = wait;
        thread.deadline = deadline;
    }

    /// Applies the stalls and delays that can follow a call of the running process.
    fn consider_stall(&mut self, call: Call) {
        self.kernel.stalls_after_call(call);
    }

    fn wake_ready_processes(&mut self) {
        let is_waiting = |pid: &u32| self.kernel.threads[pid].wait == Wait::Deadline;
        for pid in self.processes.keys().copied().filter(is_waiting).collect::<Vec<_>>() {
            self.refresh_readiness(pid);
            if !self.process(pid).unreported.is_empty() {
                self.set_wait(pid, Wait::Nothing, NEVER);
            }
        }
    }

    /// Looks at all sockets of a process, if any socket of the machine may have become ready.
    fn refresh_readiness(&mut self, pid: u32) {
        let changes = self.kernel.files.changes;
        if core::mem::replace(&mut self.process(pid).seen_changes, changes) == changes {
            return;
        }
        let process = self.processes.get_mut(&pid).expect("the caller has added the process");
        for (fd, descriptor) in &self.kernel.processes[&pid].descriptors {
            process.update(*fd, self.kernel.readiness(descriptor.file, pid));
        }
    }
}

impl ShimProcess {
    fn update(&mut self, fd: u32, poll_events: u32) {
        // An error or a hang-up ends a wait in either direction.
        let has = |event: u32| poll_events & (event | POLLERR | POLLHUP) != 0;
        let events = u8::from(has(POLLIN)) * IS_READABLE + u8::from(has(POLLOUT)) * IS_WRITABLE;
        if self.reported.get(&fd).copied().unwrap_or(0) == events {
            self.unreported.remove(&fd);
        } else {
            self.unreported.insert(fd, events);
        }
    }
}
