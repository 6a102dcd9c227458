//! Runs whose nodes are real servers, connected by a network that the World does not carry.

use crate::faults::{Family, FaultAction};
use crate::{EventPlan, Phase, Plan};

/// The file among the logs of simulated servers that records what they did.
pub const ACTIVITY_FILE: &str = "activity.jsonl";
/// The mark that counts the packets between real servers.
pub const PACKETS: &str = "packets between nodes";
/// The mark that counts the packets that faults dropped, delayed or duplicated.
pub const AFFECTED: &str = "packets affected by faults";
/// The finding code for traffic that no fault could affect.
pub const BYPASS: &str = "SQ17";
/// The finding code for a cluster that refuses a write after the final reads.
pub const REFUSES_WRITES: &str = "SQ18";
/// The finding code for a follower that does not accept connections at the end of a run.
pub const FOLLOWER_DOWN: &str = "SQ19";
/// The finding code for a violation that the cluster file's `check` has found.
pub const CHECK_FAILED: &str = "SQ21";
/// The finding code for a `check` that never settled.
pub const CHECK_UNSETTLED: &str = "SQ22";
/// The finding code for a `check` that crashed or hung.
pub const CHECK_CRASHED: &str = "SQ23";
/// The finding code for a write outside the history that was acknowledged, and is gone.
pub const PROBE_LOST: &str = "SQ24";
/// The finding code for a write outside the history that could not be read back.
pub const PROBE_UNREAD: &str = "SQ25";
/// The finding code for a driver that has failed.
pub const DRIVER_FAILED: &str = "SQ26";
/// The finding code for a driver that cannot be started, or an assertion that cannot be read.
pub const TEST_ERROR: &str = "SQ27";
/// The finding code for a driver that has not ended in time.
pub const DRIVER_UNFINISHED: &str = "SQ28";
/// The finding code for work that a `check` still reports as open after a hunt's longest wait.
pub const NEVER_FINISHES: &str = "SQ29";
/// The finding code for a `check` that keeps crashing after a hunt's faults.
pub const NEVER_RECOVERS: &str = "SQ30";
/// The finding code for nodes that exchange messages without end.
pub const MESSAGE_STORM: &str = "SQ13";
/// The finding code for simulated servers that run, but never become ready for the load.
pub const NOT_READY: &str = "SQ31";
/// The finding code for an unexpected 5xx status, an unhandled exception or a hang before the first
/// fault. The finding's `raw` is the name of the error.
pub const APPLICATION_ERROR: &str = "SQ32";
/// The finding code for any other status before the first fault that the mapping lacks.
pub const UNLISTED_STATUS: &str = "SQ33";
/// The prefix of the mark that counts an operation's responses of one kind. It is followed by the
/// operation, a space, and the HTTP status or [`NO_STATUS`].
pub const RESPONSES_PREFIX: &str = "responses to ";
/// Stands for the requests that ended without an HTTP response.
pub const NO_STATUS: &str = "none";
/// The prefix of the mark, followed by an error's name, for the time of its first request, in ns.
pub const ERROR_REQUEST_PREFIX: &str = "first request with the error ";
/// The prefix of the mark, followed by an error's name, for the result of a run with the knob
/// `one_at_a_time`.
pub const ONE_AT_A_TIME_PREFIX: &str = "one request at a time with the error ";
/// The mark that counts the responses before the first fault. It needs `fail_on_errors`.
pub const RESPONSES_BEFORE_FAULTS: &str = "responses before the first fault";
/// The mark for a run without faults in which every write of the load got a 4xx status that the
/// mapping lacks, and a final write failed too. It holds one of those statuses.
pub const REJECTED_WRITES: &str = "status of the rejected writes";
/// The mark that counts the exits that a restart policy has covered. It exists if there were any.
pub const RESTARTS: &str = "restarts by a policy";
/// The mark that counts the successful runs of drivers. It exists if the file has any.
pub const DRIVER_RUNS: &str = "runs of drivers";
/// The mark that counts the tests that drivers have skipped. It exists if there were any.
pub const SKIPPED_TESTS: &str = "tests that drivers skipped";
/// The mark that counts the attempts of `check` after recovery. It exists if the file has a check.
pub const CHECK_RUNS: &str = "runs of the check";
/// The mark that counts the writes outside the history that were to be read back.
pub const READ_BACKS: &str = "writes to read back";
/// The mark that counts the `always` assertions that servers and adapters have reported.
pub const ASSERTIONS: &str = "always assertions";
/// The mark that counts the writes that succeeded after the final reads.
pub const FINAL_WRITES: &str = "final writes";
/// The mark that holds the longest delay of squall's own timers, in ms, if it was a long one.
pub const STALL_MS: &str = "longest stall in ms";
/// The mark for how long simulated servers refused the first of the final writes.
pub const WRITE_DELAY_MS: &str = "delay of writes in ms";
/// The prefix of the mark, followed by an event's id, for a fault that turned out to test nothing.
pub const IDLE_FAULT_PREFIX: &str = "idle fault ";
/// The values of a stall's `point`.
pub const STALL_POINTS: [&str; 4] = ["call", "transfer", "wall-clock", "monotonic-clock"];

/// Returns whether squall sets the mark with this name. Any other is a `sometimes` assertion.
#[must_use]
pub fn is_reserved_mark(name: &str) -> bool {
    [PACKETS, AFFECTED, CHECK_RUNS, READ_BACKS, ASSERTIONS, FINAL_WRITES, STALL_MS, WRITE_DELAY_MS]
        .contains(&name)
        || [DRIVER_RUNS, SKIPPED_TESTS, RESTARTS, RESPONSES_BEFORE_FAULTS].contains(&name)
        || name == REJECTED_WRITES
        || [IDLE_FAULT_PREFIX, ERROR_REQUEST_PREFIX, ONE_AT_A_TIME_PREFIX, RESPONSES_PREFIX]
            .iter()
            .any(|prefix| name.starts_with(prefix))
}

/// Maximum length of a host name.
const NAME_BYTES_MAX: usize = 63;

/// The network between real servers; see [`World::attach`](crate::World::attach).
pub trait RealNetwork {
    /// Starts a partition or a disturbance.
    fn begin(&mut self, fault: u64, act: &FaultAction);

    /// Ends a partition or a disturbance, and returns whether it affected any traffic.
    fn end(&mut self, fault: u64) -> bool;

    /// Announces a phase of the run.
    fn enter(&mut self, phase: Phase);

    /// Closes the connections of a client that has stopped.
    fn disconnect(&mut self, client: &str);

    /// Returns a fault that is about to begin with other targets, if it follows the leader.
    fn retarget_to_leader(&mut self, event: &EventPlan) -> Option<EventPlan> {
        let _: &EventPlan = event;
        None
    }

    /// Announces that a fault of any kind begins or ends, before the World applies that.
    fn notify_fault(&mut self, event: &EventPlan, begins: bool) {
        let _: (&EventPlan, bool) = (event, begins);
    }

    /// Lets servers in virtual time run until `until_ns`, the time of the World's next event.
    fn advance(&mut self, until_ns: u64) -> Advance {
        let _: u64 = until_ns;
        Advance::Reached { digest: 0 }
    }
}

/// The result of [`RealNetwork::advance`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Advance {
    /// The servers have reached that time.
    Reached {
        /// A hash of all that they have done, which becomes part of the run's hash.
        digest: u64,
    },
    /// The nodes' hosts have output at this earlier time.
    Output(u64),
    /// The run cannot go on.
    Stopped,
    /// A message storm ends the run at this time. A node's host has the finding.
    Storm(u64),
    /// The servers were still not ready at this time, which ends the run. A host has the finding.
    NotReady(u64),
}

impl Plan {
    /// Returns whether the nodes are real servers.
    #[must_use]
    pub fn has_servers(&self) -> bool {
        self.knobs.servers.cluster.is_some()
    }

    /// Returns whether clients send requests to this node. Some real servers have no client port.
    #[must_use]
    pub fn is_target(&self, node: &str) -> bool {
        let cluster = self.knobs.servers.cluster.as_ref();
        cluster.is_none_or(|cluster| cluster.targets.iter().any(|target| target == node))
    }

    /// Returns whether an event is aimed at whichever node is the leader when it begins.
    #[must_use]
    pub fn targets_leader(&self, event: &EventPlan) -> bool {
        self.knobs.servers.leader_faults.contains(&event.id)
    }

    /// Returns whether a real server may refuse requests at the end of a run: because only the
    /// leader serves clients, or because a fault corrupts or removes it.
    #[must_use]
    pub fn may_refuse_requests(&self, node: &str) -> bool {
        !self.knobs.servers.followers.is_empty() || self.may_lose_node(node)
    }

    /// Returns whether a fault corrupts a node's files, or removes it from the cluster for good.
    #[must_use]
    pub fn may_lose_node(&self, node: &str) -> bool {
        let damages = self.events.iter().filter(|it| {
            it.fault().family == Family::Corruption
                || it.parameters.get("remove") == Some(&true.into())
        });
        damages
            .filter_map(|it| it.parameters.get("nodes")?.as_array())
            .flatten()
            .any(|it| it == node)
    }
}

/// Checks the name of a real server, which is also its host name.
///
/// # Errors
/// Returns a message that explains why the name is invalid.
pub fn check_server_name(name: &str) -> Result<(), String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let starts_well = name.starts_with(|c: char| c.is_ascii_alphanumeric());
    if !starts_well || name.len() > NAME_BYTES_MAX || !name.chars().all(is_allowed) {
        return Err(format!(
            "a node cannot be called {name:?}: a host name has at most {NAME_BYTES_MAX} letters, \
             digits, dots, dashes and underscores"
        ));
    }
    // Other names that begin with c are reserved only in the JSON protocol.
    match name.strip_prefix('c') {
        Some(rest) if rest.parse::<u64>().is_err() => Ok(()),
        _ => crate::check_node_name(name),
    }
}
