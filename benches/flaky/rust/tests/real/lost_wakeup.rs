//! Shutdown waits on a condition variable without checking the flag, and can miss the notification.
//! With `FIXED=1`, it waits only while the flag is unset.
//!
//! Modeled on <https://github.com/emmett-framework/granian/issues/900>

use std::sync::{Arc, Condvar, Mutex, mpsc};
use std::time::Duration;
use std::{env, thread};

const DRAIN_TIME: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Default)]
struct Completion {
    done: Mutex<bool>,
    changed: Condvar,
}

impl Completion {
    fn signal(&self) {
        *self.done.lock().unwrap() = true;
        self.changed.notify_one();
    }

    /// Returns `false` on timeout.
    fn wait(&self) -> bool {
        let done = self.done.lock().unwrap();
        let result = if env::var("FIXED").as_deref() == Ok("1") {
            self.changed.wait_timeout_while(done, TIMEOUT, |done| !*done)
        } else {
            self.changed.wait_timeout(done, TIMEOUT)
        };
        !result.unwrap().1.timed_out()
    }
}

#[test]
fn worker_shuts_down() {
    let completion = Arc::new(Completion::default());
    let worker_completion = Arc::clone(&completion);
    let (stop_sender, stop_receiver) = mpsc::channel();
    let worker = thread::spawn(move || {
        stop_receiver.recv().unwrap();
        // The sleep models draining requests. The test usually starts to wait during it.
        thread::sleep(DRAIN_TIME);
        worker_completion.signal();
    });

    stop_sender.send(()).unwrap();
    assert!(completion.wait(), "shutdown timed out");
    worker.join().unwrap();
}
