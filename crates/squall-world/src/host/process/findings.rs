//! The findings about a program that exits, hangs, floods its output or keeps its own time.

use squall_history::format_thousands;

use super::protocol::{TURN_MESSAGES_MAX, TURN_TIMEOUT};
use super::stdout_parser::NodeInfo;
use crate::host::{Finding, Output};

pub(super) const HANG_HELP: &str = "look for a handler that never returns or takes too long";
pub(super) const HANG_STATUS: &str = "killed in a handler that never returned";
/// Number of trailing stderr lines shown when a process exits.
pub(super) const STDERR_TAIL_LINES: usize = 10;
/// The code for findings about a process that uses its own clock.
pub const OWN_TIME: &str = "SQ15";
/// The end of the finding about a process that slept.
pub(super) const SLEEP_FINDING_SUFFIX: &str = "ms while handling messages";

impl Finding {
    /// Returns whether a stalled machine could have caused this finding. It looks the same as a
    /// program that sleeps, so only a second run can tell them apart.
    #[must_use]
    pub fn may_be_caused_by_stall(&self) -> bool {
        self.code == OWN_TIME && self.what.ends_with(SLEEP_FINDING_SUFFIX)
    }
}

impl NodeInfo {
    /// Returns the finding for an unexpected exit, with the last lines of `stderr`.
    pub(super) fn exit_finding(&self, status: &str, last_sent: &str, stderr: String) -> Output {
        let when = if last_sent.is_empty() {
            "it had not been sent any message yet".to_owned()
        } else {
            format!("the last message sent to it was {last_sent}")
        };
        let what = format!("the process exited unexpectedly: {status}; {when}");
        let help = if stderr.is_empty() {
            "it printed nothing to stderr; run it manually and type in that line"
        } else {
            "read the last lines of its stderr; the rest is in its log"
        };
        self.finding("SQ06", stderr, what, help)
    }

    /// Returns the finding for a turn that has exceeded [`TURN_TIMEOUT`].
    pub(super) fn hang_finding(&self, last_sent: String, help: &str) -> Output {
        let what = format!(
            "the node was killed: it was still busy with a message after {} s",
            TURN_TIMEOUT.as_secs()
        );
        self.finding("SQ07", last_sent, what, help)
    }

    /// Reports a turn that has exceeded [`TURN_MESSAGES_MAX`], and ends the run.
    pub(super) fn report_flood(&self, out: &mut Vec<Output>) {
        let what = format!(
            "message storm: the node sent more than {} messages without waiting for input",
            format_thousands(TURN_MESSAGES_MAX)
        );
        let help = "look for a loop that sends without end; retry on a timer instead";
        out.push(self.finding("SQ13", String::new(), what, help));
        self.end_run("killed for sending too many messages", out);
    }

    /// Reports the node's exit, and ends the run.
    pub(super) fn end_run(&self, status: &str, out: &mut Vec<Output>) {
        out.extend([Output::Exit { actor: self.actor, status: status.to_owned() }, Output::Done]);
    }
}
