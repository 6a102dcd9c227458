//! Lua scripts: `EVAL`, `EVALSHA` and `SCRIPT`.
//!
//! Only the leader runs a script. It does so on a copy of its state, and logs the script's writes
//! and its reply as one entry. The interpreter runs beside that copy, on a
//! [thread of its own](isolate), so a command costs no context switch. A short script is first
//! tried on the member's thread, within much stricter limits.

mod arguments;
mod background;
mod bit;
mod budget;
mod cache;
mod deadline;
pub(crate) mod inline;
mod json;
mod lua;
mod msgpack;
mod patterns;
mod replies;
mod structs;
mod worker;

pub(crate) use self::background::Reservation;
pub use self::background::is_script_thread;
pub(crate) use self::budget::{Allowance, OVER_BUDGET};
pub(crate) use self::cache::flush;
pub use self::cache::{load, lookup};
pub(crate) use self::deadline::{CPU_TIME_MAX, Deadline};
pub(crate) use self::lua::run;
pub(crate) use self::worker::is_isolated;
pub use self::worker::{isolate, worker_main};

/// Maximum size of a script. Longer ones are refused.
pub(crate) const SCRIPT_BYTES_MAX: usize = 1 << 20;

/// The limit on the size of a log entry, as errors name it.
pub(crate) const TOO_MUCH_OUTPUT: &str = "the size of its writes and its reply (12 MiB)";

/// One run of a script.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Job<'j> {
    pub(crate) source: &'j [u8],
    pub(crate) keys: &'j [Vec<u8>],
    pub(crate) args: &'j [Vec<u8>],
    /// Whether the client expects RESP3.
    pub(crate) is_resp3: bool,
    /// Whether the script is only compiled. The reply is then its hash.
    pub(crate) is_compile_only: bool,
}

/// Executes a command for a script, and appends the reply in RESP2.
pub(crate) type CommandExecutor<'c> = &'c mut dyn FnMut(&[Vec<u8>], &mut Vec<u8>);

/// The encoded reply for the client, which may be an error. `Err` names a limit that the script has
/// exceeded, in which case its writes are discarded.
pub(crate) type Outcome = Result<Vec<u8>, String>;
