//! Keeps glibc's allocator from using up a limited address space.
//!
//! It reserves an arena of 64 MiB for each thread, for as long as one fits under `ulimit -v`. That
//! can leave a member too little for its data, so that it aborts before its memory limit.

use std::env;
use std::os::unix::process::CommandExt;
use std::process::Command;

use rustix::process::{Resource, getrlimit};

/// glibc reads this only when a program starts.
const ARENA_LIMIT: &str = "MALLOC_ARENA_MAX";

/// Executes this program again with a single arena, if the address space is limited and the user
/// has not chosen a number. Call it before anything that must not happen twice.
pub(crate) fn fit_address_space() {
    let is_limited = cfg!(target_env = "gnu") && getrlimit(Resource::As).current.is_some();
    if !is_limited || env::var_os(ARENA_LIMIT).is_some() {
        return;
    }

    let mut args = env::args_os();
    if let (Ok(program), Some(name)) = (env::current_exe(), args.next()) {
        // If this fails, the process continues with the default number.
        let _error = Command::new(program).arg0(name).args(args).env(ARENA_LIMIT, "1").exec();
    }
}
