//! The signal handlers through which a program enters the loader, and the loop that leaves it.

use alloc::format;

use squall_kernel::{BreakpointAction, Call, Next, Resume};

use super::address_space::{self, LOADER};
use super::arch::{self, PRCTL, RT_SIGACTION, Route, SETITIMER, SIGALTSTACK, SignalFrame, call};
use super::host::RealProcess;
use super::spin::{self, Progress};
use super::state::{Local, PROCESS, Shared, with_shared};
use super::{die, interception, processes, snapshot, sqlite};

const SIGILL: u32 = 4;
const SIGTRAP: u32 = 5;
const SIGBUS: u32 = 7;
const SIGFPE: u32 = 8;
const SIGSEGV: u32 = 11;
const SIGPIPE: u64 = 13;
const SIGVTALRM: u32 = 26;
const SIGSYS: u32 = 31;
/// `SA_SIGINFO`, `SA_RESTORER`, `SA_ONSTACK`, `SA_RESTART` and `SA_NODEFER`.
const HANDLER_FLAGS: u64 = 0x5c00_0004;
const SIG_IGN: u64 = 1;
const PR_SET_DUMPABLE: u64 = 4;
const ITIMER_VIRTUAL: u64 = 1;
const STACK_BYTES: usize = 512 << 10;

/// The stack on which the handlers run.
static mut STACK: [u8; STACK_BYTES] = [0; STACK_BYTES];
/// The thread whose registers are in the signal frame, or 0.
static RUNNING: Local = Local::new(0);
/// Whether the loader is handling a call or a fault.
static IS_HANDLING: Local = Local::new(0);

/// The start of `siginfo_t`.
#[repr(C)]
struct SignalInfo {
    number_and_error: [u32; 2],
    code: i32,
    address: u64,
}

/// Installs the handlers, and starts to trap system calls.
pub(super) fn install() -> Result<(), &'static str> {
    let (stack, no_signals) = ([(&raw mut STACK) as u64, 0, STACK_BYTES as u64], [0_u64]);
    // SAFETY: only the handlers use that stack.
    unsafe { call(SIGALTSTACK, [stack.as_ptr() as u64, 0]) };
    for signal in [SIGILL, SIGTRAP, SIGBUS, SIGFPE, SIGSEGV, SIGVTALRM, SIGSYS] {
        set_action(signal.into(), handle as *const () as u64);
    }
    set_action(SIGPIPE, SIG_IGN);
    // SAFETY: the call only reads the set.
    unsafe { call(arch::RT_SIGPROCMASK, [2, no_signals.as_ptr() as u64, 0, 8]) };
    with_shared(|shared| arch::trap_instructions(&shared.machine))?;
    interception::enable()
}

fn set_action(signal: u64, handler: u64) {
    let action = [handler, HANDLER_FLAGS, arch::restorer(), 0];
    // SAFETY: the call only reads the action, whose handler is `handle` or a constant.
    unsafe { call(RT_SIGACTION, [signal, action.as_ptr() as u64, 0, 8]) };
}

/// Lets a signal kill the process, without a core dump.
pub(super) fn restore_default_action(signal: u64) {
    // SAFETY: this option takes no address.
    unsafe { call(PRCTL, [PR_SET_DUMPABLE, 0]) };
    set_action(signal, 0);
}

/// Restores what a process does not inherit.
pub(super) fn begin_in_child() {
    let period = [0, spin::TICK_US, 0, spin::TICK_US];
    // SAFETY: the call only reads the period.
    unsafe { call(SETITIMER, [ITIMER_VIRTUAL, period.as_ptr() as u64, 0]) };
    forget_running_thread();
    if !interception::enable_in_child() {
        die("started a process whose system calls cannot be trapped");
    }
}

/// Declares the registers in the signal frame obsolete.
pub(super) fn forget_running_thread() {
    RUNNING.set(0);
}

pub(super) fn is_running(thread: u32) -> bool {
    RUNNING.get() == u64::from(thread)
}

extern "C" fn handle(signal: u32, info: &SignalInfo, frame: &mut SignalFrame) {
    let is_in_loader = LOADER.contains(&frame.instruction());
    match signal {
        SIGSYS => handle_call(frame),
        SIGVTALRM if is_in_loader || IS_HANDLING.get() != 0 => {}
        SIGVTALRM => spin::tick(frame),
        SIGTRAP if frame.has_stepped(info.code) && is_in_loader => frame.set_stepping(false),
        SIGTRAP if frame.has_stepped(info.code) => {
            if spin::step(frame) == Progress::Stuck {
                serve(frame, |shared| shared.kernel.enter(Call::Spin, [0; 6]));
            }
        }
        _ if frame.recover_from_bad_address() => {}
        _ if IS_HANDLING.get() != 0 || info.code <= 0 => processes::exit_like(signal),
        SIGTRAP if handle_breakpoint(frame) || sqlite::handle_breakpoint(frame) => {}
        SIGSEGV if arch::emulate_instruction(frame, info.code) => {}
        _ => serve(frame, |shared| shared.kernel.fault(signal, info.code, info.address)),
    }
}

/// Returns `false` if the breakpoint is the program's own.
fn handle_breakpoint(frame: &mut SignalFrame) -> bool {
    frame.set_stepping(false);
    let Some((address, place)) = arch::atomics::identify(frame) else { return false };
    spin::reset();
    match with_shared(|shared| shared.kernel.hit_breakpoint(address, place)) {
        BreakpointAction::Switch => serve(frame, |_| {}),
        BreakpointAction::Remove => arch::atomics::remove_breakpoint(address),
        _ => {}
    }
    true
}

fn handle_call(frame: &mut SignalFrame) {
    frame.set_stepping(false);
    let (number, args) = frame.call();
    let is_container = with_shared(|shared| shared.kernel.is_container());
    let result = match arch::route(number, args, is_container) {
        Route::Model(call, args) => return serve(frame, |shared| shared.kernel.enter(call, args)),
        Route::SignalReturn => {
            return match frame.return_from_handler() {
                Some(mask) => serve(frame, |it| it.kernel.enter(Call::Sigreturn, [mask; 6])),
                None => serve(frame, |shared| shared.kernel.overflow_stack()),
            };
        }
        Route::Unsupported(name) => {
            let what = format!("made the unsupported system call {name}");
            return serve(frame, |shared| shared.kernel.halt(what));
        }
        // SAFETY: the addresses are the program's, which could overwrite the loader without a call.
        Route::Real(args) => unsafe { call(number, args) },
        Route::Break => address_space::move_break(args[0]),
        Route::Constant(result) => result,
    };
    frame.set_result(result);
}

/// Tells the model what the running thread has done, and fills `frame` with the next one to run.
fn serve(frame: &mut SignalFrame, report: impl FnOnce(&mut Shared)) {
    IS_HANDLING.set(1);
    frame.set_stepping(false);
    spin::reset();
    sqlite::prepare_switch(frame);
    with_shared(report);
    loop {
        if with_shared(|shared| shared.snapshot.request.is_some()) {
            snapshot::handle_request(frame);
            continue;
        }
        let next = with_shared(|Shared { kernel, machine, .. }| {
            kernel.run(&mut RealProcess { machine, frame }, PROCESS.get() as u32)
        });
        match next {
            Next::Resume(resume) if with_shared(|shared| switch(shared, frame, &resume)) => break,
            Next::Resume(_) => with_shared(|shared| shared.kernel.overflow_stack()),
            Next::Switch(process) => processes::switch_to(process),
            Next::Fork(child) => processes::fork(child),
            _ => with_shared(|shared| {
                let reply = shared.kernel.end_turn();
                shared.exchange(reply);
            }),
        }
    }
    IS_HANDLING.set(0);
}

pub(super) fn save_running_thread(shared: &mut Shared, frame: &mut SignalFrame) {
    if let Some(context) = shared.kernel.context_mut(RUNNING.get() as u32) {
        frame.save(context);
    }
}

/// Puts a thread into the frame. Returns `false` if its signal handler has no room on its stack.
fn switch(shared: &mut Shared, frame: &mut SignalFrame, resume: &Resume) -> bool {
    if RUNNING.get() != u64::from(resume.thread) {
        save_running_thread(shared, frame);
        if let Some(context) = shared.kernel.context_mut(resume.thread) {
            frame.restore(context);
        }
        RUNNING.set(resume.thread.into());
    }
    match resume.result {
        Some(result) => frame.set_result(result),
        None if resume.restarts => frame.repeat_call(),
        None => {}
    }
    resume.signal.as_ref().is_none_or(|delivery| frame.call_handler(delivery))
}
