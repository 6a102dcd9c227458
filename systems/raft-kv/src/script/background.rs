//! The thread that runs slow scripts, one at a time, while the member's own thread keeps serving.

use std::sync::mpsc::{self, Sender};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::thread;

type Task = Box<dyn FnOnce() + Send>;

/// Each group has at most one task in this queue that is still wanted. The thread never exits,
/// because that would kill the worker processes that it has started.
static TASKS: LazyLock<Sender<Task>> = LazyLock::new(|| {
    let (sender, tasks) = mpsc::channel::<Task>();
    thread::spawn(move || tasks.into_iter().for_each(|task| task()));
    sender
});

/// Queues `work`, and returns a function that takes its result once there is one. The work is
/// skipped if that function is dropped first.
pub(crate) fn spawn_background<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> impl FnMut() -> Option<T> + Send + Sync {
    let result = Arc::new(Mutex::new(None));
    let slot = Arc::downgrade(&result);
    let task = move || {
        if let Some(slot) = slot.upgrade() {
            let value = work();
            *slot.lock().unwrap_or_else(PoisonError::into_inner) = Some(value);
        }
    };
    TASKS.send(Box::new(task)).expect("the thread never exits");
    move || result.lock().unwrap_or_else(PoisonError::into_inner).take()
}
