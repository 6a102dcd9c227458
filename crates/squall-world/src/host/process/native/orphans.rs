//! Reaps the descendants of killed programs.
//!
//! A process whose parent has died normally becomes a child of the first process. In many
//! containers that is `sleep` or `tail`, which never reaps one, so a hunt would use up the process
//! table. squall therefore adopts them itself.
//!
//! It must not take the exit status of a child that it has spawned, for which other code waits.
//! Such a child is in squall's session, and either is in squall's process group or leads its own.
//! An orphan that looks the same is reaped only when squall exits.

use std::fs;
use std::process::Child;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use rustix::process::{Pid, WaitOptions, getpgid, getpgrp, getpid, getsid, wait, waitpid};

/// At exit, children that are still dying get this many pauses.
const EXIT_PAUSES_MAX: u32 = 25;
const EXIT_PAUSE: Duration = Duration::from_millis(2);

static IS_ADOPTING: AtomicBool = AtomicBool::new(false);
/// Spawned children that will exit on their own, and for which nothing waits.
static DETACHED: Mutex<Vec<Child>> = Mutex::new(Vec::new());

/// Makes this process the parent of its orphaned descendants, and reaps them.
///
/// Dropping it reaps every child, so it must live until the process exits.
#[derive(Debug)]
#[non_exhaustive]
pub struct Reaper;

impl Reaper {
    /// Begins to adopt orphans. That has no effect where a process cannot list its children.
    #[must_use]
    pub fn install() -> Self {
        #[cfg(target_os = "linux")]
        const STACK_BYTES: usize = 128 << 10;

        #[cfg(target_os = "linux")]
        if fs::metadata(children_file()).is_ok()
            && std::thread::Builder::new().stack_size(STACK_BYTES).spawn(reap_forever).is_ok()
        {
            let is_adopting = rustix::process::set_child_subreaper(Some(getpid())).is_ok();
            IS_ADOPTING.store(is_adopting, Ordering::Relaxed);
        }
        Self
    }
}

impl Drop for Reaper {
    fn drop(&mut self) {
        let mut pauses = 0;
        // It fails once there are no children.
        while let Ok(reaped) = wait(WaitOptions::NOHANG) {
            if reaped.is_none() {
                if pauses == EXIT_PAUSES_MAX {
                    return;
                }
                pauses += 1;
                std::thread::sleep(EXIT_PAUSE);
            }
        }
    }
}

/// Reaps orphans as they exit, because a program may wait for one to disappear.
#[cfg(target_os = "linux")]
fn reap_forever() {
    use rustix::process::{WaitId, WaitIdOptions, waitid};
    const PAUSE: Duration = Duration::from_millis(20);

    loop {
        // It returns at once without children, or while a spawned one has yet to be reaped.
        waitid(WaitId::All, WaitIdOptions::EXITED | WaitIdOptions::NOWAIT).ok();
        reap_orphans();
        std::thread::sleep(PAUSE);
    }
}

/// Reaps a child at some time after it has exited.
pub(super) fn detach(child: Child) {
    let mut detached = DETACHED.lock().unwrap_or_else(PoisonError::into_inner);
    detached.push(child);
    detached.retain_mut(|child| matches!(child.try_wait(), Ok(None)));
}

/// Reaps the adopted processes that have exited. It does not wait for the others.
pub(super) fn reap_orphans() {
    if !IS_ADOPTING.load(Ordering::Relaxed) {
        return;
    }
    let children = fs::read_to_string(children_file()).unwrap_or_default();
    let children = children.split_whitespace().filter_map(|pid| Pid::from_raw(pid.parse().ok()?));
    for child in children.filter(|child| is_orphan(*child)) {
        waitpid(Some(child), WaitOptions::NOHANG).ok();
    }
}

/// Returns the file that lists the children of the main thread, which receives all orphans.
fn children_file() -> String {
    format!("/proc/self/task/{}/children", getpid().as_raw_nonzero())
}

fn is_orphan(child: Pid) -> bool {
    let is_foreign = |group: Pid| group != child && group != getpgrp();
    getpgid(Some(child)).is_ok_and(is_foreign)
        || getsid(Some(child)).is_ok_and(|session| getsid(None) != Ok(session))
}
