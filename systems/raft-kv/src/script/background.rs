//! The threads that run scripts, so that a slow one never delays the member's heartbeats.

use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::thread;

/// Lua allows 200 nested C calls, each of which may hold a buffer of 8 KiB.
const STACK_BYTES: usize = 16 << 20;
/// Each group runs one script at a time, but an abandoned one keeps its thread until its deadline.
/// While this many threads are busy, further scripts fail.
const THREADS_MAX: usize = 32;
const THREAD_NAME: &str = "scripts";

type Task = Box<dyn FnOnce() + Send>;

/// Idle threads never exit, because that would kill the worker processes that they have started.
fn idle_threads() -> MutexGuard<'static, Vec<Sender<Task>>> {
    static IDLE: Mutex<Vec<Sender<Task>>> = Mutex::new(Vec::new());
    IDLE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn start_thread() -> Option<Sender<Task>> {
    /// Each thread holds a reference until it ends.
    static ALIVE: LazyLock<Arc<()>> = LazyLock::new(Arc::default);
    let alive = (Arc::strong_count(&ALIVE) <= THREADS_MAX).then(|| Arc::clone(&ALIVE))?;
    let (sender, tasks) = mpsc::channel::<Task>();
    let serve = move || {
        let _alive = alive;
        tasks.into_iter().for_each(|task| task());
    };
    let builder = thread::Builder::new().name(THREAD_NAME.into()).stack_size(STACK_BYTES);
    builder.spawn(serve).ok().map(|_| sender)
}

/// Returns whether this thread runs scripts. It works on a copy of the state, so a panic there only
/// fails one script, and need not end the process.
#[must_use]
pub fn is_script_thread() -> bool {
    thread::current().name() == Some(THREAD_NAME)
}

/// Starts `work`, and returns the receiver of its result. That is disconnected if no thread can be
/// started, or if `work` panics.
pub(crate) fn spawn_background<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Receiver<T> {
    let (sender, result) = mpsc::sync_channel(1);
    let idle = idle_threads().pop();
    if let Some(thread) = idle.or_else(start_thread) {
        let own = thread.clone();
        let task = move || {
            let value = work();
            // The next script must find this thread, whose interpreter has it compiled.
            idle_threads().push(own);
            sender.send(value).ok();
        };
        thread.send(Box::new(task)).ok();
    }
    result
}
