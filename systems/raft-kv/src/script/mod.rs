//! Lua scripts: `EVAL`, `EVALSHA` and `SCRIPT`.
//!
//! Only the leader runs a script. It does so on a copy of its state, and logs the script's writes
//! and its reply as one entry. Limits on instructions and memory apply inside the interpreter,
//! which runs in a [separate process](isolate) so that it can be stopped inside a library function.

mod arguments;
mod background;
mod cache;
mod json;
mod locks;
mod lua;
mod msgpack;
mod replies;
mod structs;
mod worker;

pub(crate) use self::background::spawn_background;
pub(crate) use self::cache::flush;
pub use self::cache::{load, lookup};
pub(crate) use self::locks::to_lock_command;
pub use self::locks::{LockAction, infer_lock_action};
pub use self::worker::{isolate, worker_main};
pub(crate) use self::worker::{run, try_run_inline};

/// Maximum size of a script. Longer ones are refused.
pub(crate) const SCRIPT_BYTES_MAX: usize = 1 << 20;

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

/// Executes a command for a script, and returns the reply in RESP2.
pub(crate) type CommandExecutor<'c> = &'c mut dyn FnMut(Vec<Vec<u8>>) -> Vec<u8>;

/// The encoded reply for the client, which may be an error. `Err` names a limit that the script has
/// exceeded, in which case its writes are discarded.
pub(crate) type Outcome = Result<Vec<u8>, String>;

/// Runs a script, and returns its outcome and its duration, or `None` if it gave up.
pub(crate) type Runner = fn(Job<'_>, CommandExecutor<'_>) -> Option<(Outcome, std::time::Duration)>;

// Former names, which released programs still use.
#[doc(hidden)]
#[deprecated]
pub use self::{LockAction as Deed, infer_lock_action as deed, lookup as loaded};
