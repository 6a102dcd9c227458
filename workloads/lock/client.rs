//! `lock`: a single lock that at most one client holds at a time.
//!
//! Every client alternates between locking and unlocking. The history calls these operations
//! `acquire` and `release`, as other tools do. Only the holder sends `unlock`: a node may
//! acknowledge and ignore any other, so the history could not show whether it had an effect.
//!
//! Clients send no requests to a node that is down. A client that held the lock when its node was
//! killed therefore still holds it after the restart, and other clients can test whether the node
//! remembers that.

use squall_check::checkers::CheckSettings;
use squall_collections::SortedSet;
use squall_node::Random;

use squall_workload::Body;
use squall_workload::{Function, Machine, Request, Turn, Workload};

/// The `lock` workload.
pub(crate) static LOCK: Workload = Workload {
    name: "lock",
    help: "a lock is held by one client at a time",
    functions: &[
        Function { name: "lock", is_idempotent: false },
        Function { name: "unlock", is_idempotent: false },
    ],
    has_final: false,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |_| Box::new(LockClients::default()),
    check: |seen| seen.run_checker("owner-mutex", &CheckSettings::standard()),
    figures: &[],
    options: &["byzantine"],
    promise: "one client at a time holds the lock",
    rpcs: "lock -> lock_ok; unlock -> unlock_ok",
};

#[derive(Clone, Default)]
struct LockClients {
    /// Processes that have acquired the lock and not yet released it.
    holders: SortedSet<i64>,
}

impl Machine for LockClients {
    fn next(&mut self, at: Turn, _random: &mut Random) -> Option<Request> {
        if at.is_down {
            return None;
        }
        let f = if self.holders.contains(&at.process) { "unlock" } else { "lock" };
        Some(Request::without_fields(f))
    }

    fn name_of(&self, f: &'static str) -> &'static str {
        if f == "lock" { "acquire" } else { "release" }
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        reply.deny_unknown_keys(&[]).map(|()| request.value.clone())
    }

    fn more(&mut self, process: i64, request: &Request, _reply: &Body<'_>) -> Option<Request> {
        if request.f == "lock" {
            self.holders.insert(process);
        } else {
            self.holders.remove(&process);
        }
        None
    }

    fn is_result(&self, f: &str, error: &str) -> bool {
        // Any definite error may mean that another client holds the lock.
        f == "acquire"
            && matches!(
                error,
                "precondition-failed"
                    | "temporarily-unavailable"
                    | "key-already-exists"
                    | "not-yet"
                    | "abort"
                    | "txn-conflict"
            )
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
