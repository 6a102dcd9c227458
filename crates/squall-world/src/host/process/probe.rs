//! Detects whether a program supports virtual time, by starting it once and sending it `init`.

use std::io::{Read, Write};
use std::os::fd::AsFd;
use std::process::Child;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, Signal, kill_process_group};
use squall_wire::parse_line;

use super::guard::sweep;
use super::mark::{Births, new_run};
use super::poller::now;
use super::start::ProcessSpec;
use super::turns::is_end_of_turn;

/// An `init` message, which every node responds to.
const INIT: &[u8] = b"{\"src\":\"c0\",\"dest\":\"n0\",\"body\":{\"type\":\"init\",\"msg_id\":1,\
                      \"node_id\":\"n0\",\"node_ids\":[\"n0\"]}}\n";
/// Timeout for a program's first line of output. Some languages are slow to start.
const FIRST_LINE_MAX: Duration = Duration::from_secs(15);
/// The polling interval.
const LOOK: Timespec = Timespec { tv_sec: 0, tv_nsec: 100_000_000 };

impl ProcessSpec {
    /// Returns `true` if the program reports the end of each turn, as virtual time requires. Such a
    /// report is then its first output. Starts the program, and afterwards kills it and all its
    /// descendants.
    #[must_use]
    pub fn speaks_in_turns(&self) -> bool {
        let further = self.variables_of_turns(0, 0);
        let is_ready = self.empty_data().is_ok();
        let run = new_run();
        let child = is_ready.then(|| self.spawn((&run, Births::AmongOthers), &further));
        let Some(Ok(mut child)) = child else { return false };
        let said = first_line(&mut child);
        kill_process_group(Pid::from_child(&child), Signal::KILL).ok();
        child.wait().ok();
        sweep(&run, &[]);
        said.split(|&byte| byte == b'\n')
            .filter_map(|line| parse_line(line).ok())
            .any(|line| is_end_of_turn(line.head.name.as_deref().unwrap_or_default(), &line.dest))
    }
}

/// Returns a program's first output, up to at least one full line, or nothing if none arrives in
/// time.
fn first_line(child: &mut Child) -> Vec<u8> {
    let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let (Some(mut stdin), Some(mut stdout), Some(mut stderr)) = (stdin, stdout, stderr) else {
        return Vec::new();
    };
    // Ignore the error: a program that does not read `init` will not reply either.
    stdin.write_all(INIT).ok();
    let (begun, mut said, mut buffer) = (now(), Vec::new(), [0; 4_096]);
    while !said.contains(&b'\n') && now().duration_since(begun) < FIRST_LINE_MAX {
        let [out, err] = [stdout.as_fd(), stderr.as_fd()];
        let mut fds = [out, err].map(|fd| PollFd::from_borrowed_fd(fd, PollFlags::IN));
        poll(&mut fds, Some(&LOOK)).ok();
        let [has_said, has_logged] = fds.map(|fd| !fd.revents().is_empty());
        if has_said {
            match stdout.read(&mut buffer) {
                Ok(0) | Err(_) => break,
                Ok(read) => said.extend_from_slice(&buffer[..read]),
            }
        }
        // Drain stderr, or the program could block on a full pipe.
        if has_logged && !has_said {
            let _: Option<usize> = stderr.read(&mut buffer).ok();
        }
    }
    said
}
