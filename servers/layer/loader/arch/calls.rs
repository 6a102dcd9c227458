//! Routes a system call according to the table.

use squall_kernel::{Args, Call};

use super::as_seen;
use super::cpu::{TABLE_COLUMN, normalize_clone_args};
use super::table::{CALLS, Handling, NONE, Refusal, Task};

/// The number of a call whose arguments are never addresses, so that it is safe to make.
#[derive(Clone, Copy)]
pub(crate) struct PlainCall(pub(super) u64);

/// Defines the numbers of the calls that the loader makes itself.
macro_rules! numbers {
    ($($name:ident),*) => { $(pub(crate) const $name: u64 = number_by_name(stringify!($name));)* };
}

macro_rules! plain_calls {
    ($($name:ident),*) => {
        $(pub(crate) const $name: PlainCall = PlainCall(number_by_name(stringify!($name)));)*
    };
}

numbers! {
    CLONE, FCNTL, FSTAT, FUTEX, GETCWD, MADVISE, MEMFD_CREATE, MINCORE, MMAP, MPROTECT, MREMAP,
    MUNMAP, OPENAT, PRCTL, PREAD64, PRLIMIT64, PWRITE64, READ, READLINKAT, RT_SIGACTION,
    RT_SIGPROCMASK, SCHED_YIELD, SENDFILE, SETITIMER, SIGALTSTACK, WAIT4, WRITE
}

plain_calls! {
    CLOSE, DUP3, EXIT_GROUP, FCHMOD, FLOCK, FTRUNCATE, GETEGID, GETEUID, GETPID, GETPPID, KILL,
    LSEEK, UMASK
}

/// The table has no larger number.
const NUMBER_MAX: usize = 450;
const MADV_DONTNEED: u64 = 4;
const MADV_FREE: u64 = 8;
const MADV_REMOVE: u64 = 9;
pub(crate) const MADV_WIPEONFORK: u64 = 18;
const ARCH_SET_FS: u64 = 0x1002;
const ARCH_GET_FS: u64 = 0x1003;

/// What happens to a call.
pub(crate) enum Route {
    Model(Call, Args),
    /// The real kernel answers it, with these arguments.
    Real(Args),
    Break,
    SignalReturn,
    Constant(i64),
    /// The call with this name cannot be simulated.
    Unsupported(&'static str),
}

/// The number of each of the model's calls.
static NUMBERS: [Option<u64>; CALLS.len()] = {
    let mut numbers = [None; CALLS.len()];
    let mut row = 0;
    while row < CALLS.len() {
        if let (columns, _, Handling::Model(call)) = CALLS[row]
            && columns[TABLE_COLUMN] != NONE
        {
            numbers[call as usize] = Some(columns[TABLE_COLUMN]);
        }
        row += 1;
    }
    numbers
};

/// The table's row for each number.
static ROWS: [Option<usize>; NUMBER_MAX + 1] = {
    let mut rows = [None; NUMBER_MAX + 1];
    let mut row = 0;
    while row < CALLS.len() {
        let number = CALLS[row].0[TABLE_COLUMN];
        if number != NONE {
            assert!(rows[number as usize].replace(row).is_none(), "each number has one row");
        }
        row += 1;
    }
    rows
};

pub(super) const fn number_by_name(name: &str) -> u64 {
    let mut row = 0;
    while !CALLS[row].1.eq_ignore_ascii_case(name) {
        row += 1;
    }
    assert!(CALLS[row].0[TABLE_COLUMN] != NONE, "the architecture has this call");
    CALLS[row].0[TABLE_COLUMN]
}

pub(crate) fn number_of(call: Call) -> Option<u64> {
    NUMBERS[call as usize]
}

/// Returns the route of a call that only the model of a container answers.
fn route_in_container(name: &str, args: Args) -> Option<Route> {
    let id = |kind, index| Route::Model(Call::Getid, [kind, index, 0, 0, 0, 0]);
    Some(match name {
        "getuid" => id(0, 0),
        "geteuid" | "setfsuid" => id(0, 1),
        "getgid" => id(1, 0),
        "getegid" | "setfsgid" => id(1, 1),
        "getgroups" => Route::Model(Call::Getgroups, args),
        "setgroups" => Route::Model(Call::Setgroups, args),
        "capget" => Route::Model(Call::Capget, args),
        "chroot" => Route::Model(Call::Chroot, args),
        "capset" => Route::Model(Call::Capset, args),
        _ => return None,
    })
}

pub(crate) fn route(number: u64, args: Args, is_container: bool) -> Route {
    let refuse = |refusal: Refusal| Route::Constant(-(refusal as i64));
    let Some(&Some(row)) = ROWS.get(number as usize) else {
        return refuse(Refusal::Missing);
    };
    let (_, name, handling) = CALLS[row];
    if is_container && let Some(route) = route_in_container(name, args) {
        return route;
    }
    match handling {
        Handling::Model(Call::Clone) => Route::Model(Call::Clone, normalize_clone_args(args)),
        Handling::Model(call) => Route::Model(call, args),
        Handling::Adapted(call, adapt) => {
            let [a, b, c, d, e] = adapt(args);
            Route::Model(call, [a, b, c, d, e, 0])
        }
        Handling::Forwarded => Route::Real(args),
        Handling::Ignored => Route::Constant(0),
        Handling::Refused(refusal) => refuse(refusal),
        Handling::Unsupported => Route::Unsupported(name),
        Handling::Loader(Task::SignalReturn) => Route::SignalReturn,
        Handling::Loader(Task::Break) => Route::Break,
        Handling::Loader(Task::Identity) => {
            // The calls that return a user or a group have no arguments.
            Route::Constant(as_seen(super::plain_call(PlainCall(number), []) as u32).into())
        }
        Handling::Loader(Task::ThreadPointer) => match args[0] {
            ARCH_SET_FS | ARCH_GET_FS => Route::Real(args),
            _ => refuse(Refusal::Invalid),
        },
        Handling::Loader(Task::Advice) => match args[2] {
            MADV_DONTNEED | MADV_REMOVE | MADV_WIPEONFORK => Route::Real(args),
            // The kernel would free these pages at a time of its own choosing.
            MADV_FREE => Route::Real([args[0], args[1], MADV_DONTNEED, 0, 0, 0]),
            ..MADV_WIPEONFORK => Route::Constant(0),
            _ => refuse(Refusal::Invalid),
        },
    }
}
