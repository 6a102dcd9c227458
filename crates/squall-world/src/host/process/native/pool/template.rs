//! An interpreter that has loaded a script's imports, and forks a launcher for each node, or a
//! process for each server.
//!
//! Python fixes its hash seed when it starts, so each seed needs an interpreter. With a template,
//! it needs only one, however many nodes and threads there are.
//!
//! The template's standard input is a socket. Each request and response is a number:
//!
//! ```text
//! squall    0, with the three standard streams of a new child
//! template  the child's ID, which is also that of its process group
//! squall    that ID, after it has killed the group, or its negative to reap without waiting
//! template  the child's status, or -1 if it is still running
//! ```

use std::io::{self, IoSlice, Read};
use std::mem::MaybeUninit;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::{Child, Stdio};
use std::sync::{Arc, Mutex};

use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg};
use rustix::process::{Pid, Signal, kill_process_group};

use super::super::child::lock;
use super::super::with_spawn_lock;
use super::Cleanup;
use super::worker::CONTROL_TIMEOUT;

#[derive(Debug)]
pub(super) struct Template {
    child: Child,
    /// `None` after a failed request, whose response could be taken for the next one.
    socket: Mutex<Option<UnixStream>>,
    cleanup: Arc<Cleanup>,
}

impl Template {
    /// `spawn` starts the interpreter in a new process group, with these standard streams.
    pub(super) fn spawn(
        cleanup: &Arc<Cleanup>,
        spawn: impl FnOnce([Stdio; 3]) -> Option<Child>,
    ) -> Option<Self> {
        let (socket, theirs) = with_spawn_lock(UnixStream::pair).ok()?;
        socket.set_read_timeout(Some(CONTROL_TIMEOUT)).ok()?;

        let child = spawn([OwnedFd::from(theirs).into(), Stdio::piped(), Stdio::piped()])?;
        cleanup.register(Pid::from_child(&child));
        Some(Self { child, socket: Mutex::new(Some(socket)), cleanup: Arc::clone(cleanup) })
    }

    /// Starts a child. Its ID stays reserved until [`Template::reap`].
    pub(super) fn fork(&self, streams: [BorrowedFd<'_>; 3]) -> Option<Pid> {
        self.call(0, &streams).filter(|pid| *pid > 1).and_then(Pid::from_raw)
    }

    pub(super) fn reap(&self, child: Pid) {
        self.call(child.as_raw_nonzero().get(), &[]);
    }

    /// Reaps a child if it has exited, and returns its status as from `waitpid`.
    pub(super) fn try_reap(&self, child: Pid) -> Option<i32> {
        self.call(-child.as_raw_nonzero().get(), &[]).filter(|status| *status >= 0)
    }

    fn call(&self, request: i32, files: &[BorrowedFd<'_>]) -> Option<i32> {
        let mut slot = lock(&self.socket);
        let mut socket = slot.take()?;
        let response = exchange(&mut socket, request, files).ok()?;
        *slot = Some(socket);
        Some(response)
    }
}

fn exchange(socket: &mut UnixStream, request: i32, files: &[BorrowedFd<'_>]) -> io::Result<i32> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(3))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if !files.is_empty() {
        assert!(control.push(SendAncillaryMessage::ScmRights(files)), "there are three streams");
    }

    let mut bytes = request.to_le_bytes();
    sendmsg(&socket, &[IoSlice::new(&bytes)], &mut control, SendFlags::empty())?;
    socket.read_exact(&mut bytes)?;
    Ok(i32::from_le_bytes(bytes))
}

impl Drop for Template {
    fn drop(&mut self) {
        let group = Pid::from_child(&self.child);
        kill_process_group(group, Signal::KILL).ok();
        self.child.wait().ok();
        self.cleanup.unregister(group);
    }
}
