//! Connects the hosts of programs with a capture.

use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;

use squall_debugger::Capture;
use squall_world::TurnListener;

/// A capture that several programs write to.
pub type SharedCapture = Rc<RefCell<Capture>>;

#[derive(Debug)]
struct CaptureListener {
    capture: SharedCapture,
    process: usize,
    /// The first turn after this time, in µs, ends the run.
    end_us: u64,
    has_ended: bool,
}

/// Returns the listener for a new incarnation of a node. Dropping it ends the incarnation.
#[must_use]
pub fn listen(capture: &SharedCapture, node: &str, data: &Path) -> Box<dyn TurnListener> {
    listen_until(capture, node, data, u64::MAX)
}

/// Like [`listen`], but ends the run once it has passed a time.
pub(super) fn listen_until(
    capture: &SharedCapture,
    node: &str,
    data: &Path,
    end_us: u64,
) -> Box<dyn TurnListener> {
    let process = capture.borrow_mut().start_process(node, data);
    Box::new(CaptureListener { capture: Rc::clone(capture), process, end_us, has_ended: false })
}

impl TurnListener for CaptureListener {
    fn begin_turn(&mut self, t: u64, event: Option<u64>, src: &str, body: &[u8]) {
        self.has_ended = t > self.end_us;
        self.capture.borrow_mut().add_input(self.process, t, event, src, body);
    }

    fn take_output(&mut self, dest: &str, name: &str, body: &[u8]) -> bool {
        self.capture.borrow_mut().add_output(self.process, dest, name, body)
    }

    fn has_given_up(&self) -> bool {
        self.has_ended || self.capture.borrow().error().is_some()
    }
}

impl Drop for CaptureListener {
    fn drop(&mut self) {
        self.capture.borrow_mut().stop_process(self.process);
    }
}
