//! Background load for a queue: clients add tasks, and check on other members that they complete.

mod batch;
mod summary;

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Instant;

use self::batch::Batch;
use crate::cluster::requests::TaskRequest;
use squall_cluster::Cluster;
use squall_cluster::load::{Clients, FINISH_MAX, Pacer, RETRY_DELAY, TIMEOUT};
use squall_cluster::load::{SentenceKind, Slot};
use squall_cluster::load::{Tally, User};
use squall_cluster::lock;
use squall_cluster::{RequestOutcome, WebRequest};

/// The type of the load's tasks.
const TASK_TYPE: &str = "squall-load";
/// The guarantee that the load checks.
const GUARANTEE: &str = "no accepted task is lost";
/// Maximum number of accepted tasks not yet known to be complete. At this limit, no more are added.
const PENDING_TASKS_MAX: usize = 10_000;

#[derive(Debug)]
struct LoadState {
    tally: Arc<Tally>,
    /// Accepted tasks not yet known to be complete, least recently checked first.
    pending: Mutex<VecDeque<String>>,
    /// The tasks of batches that are not yet known to be finished, or even accepted.
    batch_remaining: AtomicU64,
}

/// Starts the clients of a queue.
pub(super) fn start_clients(cluster: Arc<Mutex<Cluster>>, pacer: Arc<Pacer>) -> Arc<dyn Clients> {
    if !lock(&cluster).has_workers() {
        let text = "Sample tasks will wait, because --no-workers has left out the demo workers.";
        lock(&cluster).report(SentenceKind::Phase, text);
    }

    let tally = Arc::new(Tally::new(cluster, pacer, GUARANTEE));
    let shared = Arc::new(LoadState {
        tally: Arc::clone(&tally),
        pending: Mutex::default(),
        batch_remaining: AtomicU64::new(0),
    });
    tally.start_clients(|| {
        let shared = Arc::clone(&shared);
        move |user, slot| shared.run_operation(user, slot)
    });
    shared
}

impl Clients for LoadState {
    fn put(self: Arc<Self>, count: u64) {
        self.batch_remaining.fetch_add(count, Ordering::SeqCst);
        thread::spawn(move || Batch::new(&self.tally).run(count, &self.batch_remaining));
    }

    fn unfinished_count(&self) -> u64 {
        self.batch_remaining.load(Ordering::SeqCst) + lock(&self.pending).len() as u64
    }

    /// Waits until every accepted task has finished.
    fn finish(&self) -> bool {
        let deadline = Instant::now() + FINISH_MAX;
        let mut client = self.tally.client();
        let is_over = || !self.tally.is_busy() && self.unfinished_count() == 0;
        while !is_over() && Instant::now() < deadline {
            let Some(id) = self.next_pending() else {
                thread::sleep(RETRY_DELAY);
                continue;
            };
            let known = TaskRequest::Inspect { id: id.clone() }.ask_by(&mut client, TIMEOUT);
            if !self.record_status(id, &known) {
                thread::sleep(RETRY_DELAY);
            }
        }
        self.tally.publish_verdict(0);
        is_over()
    }
}

impl LoadState {
    fn next_pending(&self) -> Option<String> {
        lock(&self.pending).pop_front()
    }

    /// Records the status of an accepted task. Returns `true` if it needs no further checks.
    fn record_status(&self, id: String, known: &RequestOutcome) -> bool {
        let is_gone = matches!(known, RequestOutcome::Refused(why) if why == "Task not found");
        let is_over = |status: &str| ["completed", "failed"].contains(&status);
        let is_settled = is_gone || matches!(known, RequestOutcome::Done(Some(it)) if is_over(it));
        if is_gone {
            self.tally.report_losses(&[format!("{id} was accepted but has been lost.")]);
        } else if !is_settled {
            lock(&self.pending).push_back(id);
        }
        is_settled
    }

    fn run_operation(&self, user: &mut User, slot: Slot) {
        // Rotate each kind of request across all members.
        let at = slot.number / 3 + slot.number % 3;
        // Do two lookups per new task, so that the backlog does not grow.
        let adds = slot.number.is_multiple_of(3);
        let open = if adds { None } else { self.next_pending() };
        if let Some(id) = open {
            let known = user.send(&TaskRequest::Inspect { id: id.clone() }, at, slot);
            self.record_status(id, &known);
        } else if lock(&self.pending).len() < PENDING_TASKS_MAX {
            let (kind, payload) = (TASK_TYPE.to_owned(), slot.number.into());
            let task = TaskRequest::EnqueueSample { kind, payload, key: None };
            if let RequestOutcome::Done(id) = user.send_write(&task, at, slot) {
                lock(&self.pending).extend(id);
            }
        }
    }
}
