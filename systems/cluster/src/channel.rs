//! The line-based protocol between a member and its parent process.
//!
//! | member's standard input | effect |
//! |---|---|
//! | `status` | the member writes a [`StatusReport`] as one line to its standard output |
//! | `deafen n1 n3` | the member drops messages from exactly these members from now on |
//! | `drain` | the member enters drain mode |
//! | end of file | the member exits |
//!
//! A member writes only in response to a request. Because a paused member does not read its input,
//! the parent keeps at most one request outstanding.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader};
use std::thread;

use serde::Deserialize;
use serde_json::{Map, Value};
use squall_tcp::{Handle, Status};

use squall_terminal::out::print_stdout;
use squall_terminal::{drain, stop};

/// The command that requests a [`StatusReport`].
pub(crate) const STATUS_COMMAND: &str = "status";
/// The command that starts drain mode. Unlike the signal, it cannot end a member that is starting.
pub(crate) const DRAIN_COMMAND: &str = "drain";
const DROP_FROM_COMMAND: &str = "deafen";

/// A member's status report: `{"node":{"role":"leader",…},"sent":{"n2":12,…}}`.
#[derive(Debug, Deserialize)]
pub(crate) struct StatusReport {
    /// The view of the member's node.
    pub(crate) node: Map<String, Value>,
    /// The number of messages sent to each other member in this incarnation.
    pub(crate) sent: BTreeMap<String, u64>,
}

/// Returns the command that makes a member drop messages from the given peers.
pub(crate) fn block_peers_command(to: &[String]) -> String {
    format!("{DROP_FROM_COMMAND} {}", to.join(" "))
}

/// The part of a member that its parent process controls.
pub trait Supervised: Send + 'static {
    /// Returns the fields that the page shows (`node`), and the number of messages sent to each
    /// other member (`sent`), as a JSON object. Returns `None` once the member has stopped.
    fn status(&self) -> Option<String>;

    /// Drops all messages from exactly these members from now on.
    fn deafen(&self, names: Vec<String>);
}

/// A replicated system's member, with the names of all members.
pub(crate) struct SupervisedReplica(pub(crate) Handle, pub(crate) Vec<String>);

impl Supervised for SupervisedReplica {
    fn status(&self) -> Option<String> {
        Some(format_status(&self.0.status()?, &self.1))
    }

    fn deafen(&self, names: Vec<String>) {
        self.0.drop_messages_from(names);
    }
}

/// Executes the parent's commands until standard input closes, then shuts this process down.
pub(crate) fn serve_parent_commands(member: Box<dyn Supervised>) {
    thread::spawn(move || {
        for line in BufReader::new(io::stdin()).split(b'\n').map_while(Result::ok) {
            let line = String::from_utf8_lossy(&line);
            let mut words = line.split_whitespace();
            match words.next() {
                Some(STATUS_COMMAND) => {
                    let Some(status) = member.status() else { break };
                    // Ignore write errors: if the parent has exited, standard input will close too.
                    print_stdout(&status).ok();
                }
                Some(DROP_FROM_COMMAND) => member.deafen(words.map(str::to_owned).collect()),
                Some(DRAIN_COMMAND) => drain::request(),
                _ => {}
            }
        }
        stop::request();
    });
}

fn format_status(status: &Status, names: &[String]) -> String {
    let mut node = String::new();
    status.node.write_json(&mut node);
    let sent = names.iter().zip(&status.sent).filter(|(_, count)| **count > 0);
    let sent: BTreeMap<_, _> = sent.collect();
    let sent = serde_json::to_string(&sent).unwrap_or_default();
    format!("{{\"node\":{{{node}}},\"sent\":{sent}}}")
}
