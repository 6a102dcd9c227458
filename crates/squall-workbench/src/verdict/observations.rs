//! The one table that says what each kind of observation means for a verdict.
//!
//! Runs, sweeps and hunts take their verdicts from it, and so do their JSON and JUnit reports.
//! `docs/verdicts.md` repeats it, and a test keeps the two equal.

use std::collections::BTreeMap;

use self::Consequence::{Anomaly, Harmless, NodeError, NotExercised, Unknown, Violation};
use crate::plan::server_faults::{LEADER_SUFFIX, POWER};
use crate::verdict::results::RunVerdict;

/// The effect of an observation on the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consequence {
    /// It has none.
    Harmless,
    /// Something that was to be tested was not.
    NotExercised,
    /// It may hide a violation.
    Unknown,
    /// A node has failed.
    NodeError,
    /// It is a violation that a guarantee reports. That guarantee is only unknown if the run was
    /// too short or its computer stalled.
    Anomaly,
    /// It is a violation by itself.
    Violation,
}

impl Consequence {
    /// Returns the best verdict that is still possible.
    #[must_use]
    pub const fn best_verdict(self) -> RunVerdict {
        match self {
            Harmless => RunVerdict::Held,
            NotExercised => RunVerdict::NotExercised,
            Unknown | Anomaly => RunVerdict::Unknown,
            NodeError => RunVerdict::NodeError,
            Violation => RunVerdict::Broken,
        }
    }

    /// Returns its name in reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Harmless => "harmless",
            NotExercised | Unknown => "inconclusive",
            NodeError | Anomaly | Violation => "violation",
        }
    }
}

struct Row {
    name: &'static str,
    /// The codes of the findings that are of this kind, unless their circumstances select another.
    codes: &'static [&'static str],
    consequence: Consequence,
    reason: &'static str,
}

/// Defines [`Observation`] together with its rows, so that no kind can lack one.
macro_rules! observations {
    ($($kind:ident, $name:literal, [$($code:literal),*], $consequence:ident, $reason:literal;)*) =>
    {
        /// A kind of thing that squall can observe, besides the outcome of a guarantee.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Observation {
            $(#[doc = $reason] $kind,)*
        }

        impl Observation {
            /// All kinds.
            pub const ALL: &[Self] = &[$(Self::$kind,)*];

            const fn row(self) -> Row {
                match self {
                    $(Self::$kind => Row {
                        name: $name,
                        codes: &[$($code),*],
                        consequence: $consequence,
                        reason: $reason,
                    },)*
                }
            }
        }
    };
}

observations! {
    FailedAssertion, "failed-assertion", ["always", "rule"], Violation,
        "An invariant does not hold, even if no client has noticed.";
    DivergedReplicas, "diverged-replicas", ["replicated"], Violation,
        "The replicas had time to converge.";
    FailedCheck, "failed-check", ["SQ21", "SQ24", "SQ26", "SQ29", "SQ30"], Anomaly,
        "A check, a rule or a driver has found wrong data or unfinished work.";
    ApplicationError, "application-error", ["SQ32"], Anomaly,
        "No fault can explain this status, exception or hang.";
    ProtocolViolation, "protocol-violation", ["SQ01", "SQ04", "SQ10"], NodeError,
        "The node's output cannot be interpreted.";
    FailedStart, "failed-start", ["SQ02", "SQ03", "SQ09", "SQ31"], NodeError,
        "The node cannot serve any request.";
    Crash, "crash", ["SQ06"], NodeError,
        "No fault has ended the node.";
    Hang, "hang", [], NodeError,
        "A node that cannot serve a request can still refuse it.";
    DuplicateResponse, "duplicate-response", ["SQ05"], NodeError,
        "Without a fault, each request arrives only once.";
    MessageStorm, "message-storm", ["SQ13"], NodeError,
        "The messages would never end.";
    DataRace, "data-race", ["SQ20"], NodeError,
        "The result depends on the order of unsynchronized accesses.";

    Interrupted, "interrupted", [], Unknown,
        "The hunt was interrupted.";
    UndecidedRun, "undecided-run", [], Unknown,
        "Some runs had no verdict, so they may hide lost data.";
    NotReproduced, "not-reproduced", [], Unknown,
        "A violation was seen, but could not be reproduced.";
    UnfinishedCheck, "unfinished-check", ["SQ18", "SQ19", "SQ22", "SQ23", "SQ25", "SQ27", "SQ28"],
        Unknown, "The final state could not be examined, so it may lack data.";
    Bypass, "bypass", ["SQ17"], Unknown,
        "No fault could affect this traffic.";
    UnlistedStatus, "unlisted-status", ["SQ33"], Unknown,
        "The cluster file does not say whether this response is right.";
    NeverServed, "never-served", [], NotExercised,
        "Some requests never succeeded, so the guarantee was not tested.";
    IdleFault, "idle-fault", [], NotExercised,
        "A fault that was asked for never took effect, so it was not tested.";
    NoReadData, "no-read-data", [], NotExercised,
        "No read returned data, so a node that stores nothing would pass too.";
    OnlyAcceptedRuns, "only-accepted-runs", [], NotExercised,
        "Every run had an accepted finding, which may hide others.";
    OnlySkippedTests, "only-skipped-tests", [], NotExercised,
        "The drivers skipped all their tests, so nothing was tested.";
    NoVerdict, "no-verdict", [], NotExercised,
        "No run gave a verdict. Hunt for longer, or use squall test to see why.";
    SkippedLessonTest, "skipped-lesson-test", [], NotExercised,
        "The program may fail the test that could not be run.";
    HiddenFailure, "hidden-failure", [], Unknown,
        "The exit code may not be that of the tests.";
    UndecidedCommand, "undecided-command", [], Unknown,
        "The runs do not show whether the tests pass.";
    SimulationGap, "simulation-gap", [], Unknown,
        "The simulation may be why the command did not pass.";
    NoTests, "no-tests", [], NotExercised,
        "The command ran no test, so nothing was tested.";

    Timeout, "timeout", ["SQ07"], Harmless,
        "The node responded again, and the checkers allow for an unknown outcome.";
    DuplicateAfterFault, "duplicate-after-fault", [], Harmless,
        "A correct node may respond twice to a request that a fault has duplicated.";
    RefusedRequests, "refused-requests", ["SQ11"], Harmless,
        "A guarantee requires that every type of request succeeds.";
    NodeException, "node-exception", ["SQ12"], Harmless,
        "A node may log an exception that it has handled. The checkers judge its effects.";
    FailedPeerRequest, "failed-peer-request", ["SQ14", "SQ16"], Harmless,
        "The protocol between nodes is their own. The checkers judge its effects.";
    OwnClock, "own-clock", ["SQ15"], Harmless,
        "The run is repeated on a clock that suits the program.";
    ToleratedError, "tolerated-error", [], Harmless,
        "The cluster file sets `fail_on_errors = false`.";
    SlowRecovery, "slow-recovery", [], Harmless,
        "Work may be redelivered late after a fault, unless `--recovery` sets a limit.";
    NoPeerMessages, "no-peer-messages", [], Harmless,
        "The guarantee that was checked does not require replication.";
    UnsyncedFile, "unsynced-file", [], Harmless,
        "A program that never syncs may be meant to survive only a kill.";
    NeverTrue, "never-true", [], Harmless,
        "A `sometimes` assertion measures coverage, and its condition may be impossible.";
    MissedInjection, "missed-injection", [], Harmless,
        "`idle-fault` covers a requested fault that never has one.";
    UncrossedPartition, "uncrossed-partition", [], Harmless,
        "The nodes may communicate only through services, or not at all.";
    MildFaults, "mild-faults", [], Harmless,
        "A test injects what it was asked for. A hunt goes further.";
    UnmetTrigger, "unmet-trigger", [], Harmless,
        "A corrected program may no longer send that message.";
    UnsupportedRequests, "unsupported-requests", [], Harmless,
        "It has declared that, and the report names what was left out.";
    RefusingFollowers, "refusing-followers", [], Harmless,
        "In many systems, only the leader serves clients.";
    SkippedTests, "skipped-tests", [], Harmless,
        "The other tests ran, and the report counts these.";
    PolicyRestart, "policy-restart", [], Harmless,
        "The cluster file allows that, and a logged exception still counts.";
    ComputerStall, "computer-stall", [], Harmless,
        "It can cause only timeouts, which then prove no violation.";
    Nondeterminism, "nondeterminism", ["SQ08"], Harmless,
        "Each run has its own verdict, although it may not replay.";
    MissingService, "missing-service", [], Harmless,
        "Tests may work offline. The report counts those that were skipped.";
    SkippedRuns, "skipped-runs", [], Harmless,
        "Other runs have executed the tests.";
    FewerSwitches, "fewer-switches", [], Harmless,
        "All tests ran, and threads still switched at system calls.";
    RealTime, "real-time", [], Harmless,
        "All tests ran, although no schedule was varied.";
    RepeatedBuild, "repeated-build", [], Harmless,
        "A build in every run costs only time.";
    UnclearCause, "unclear-cause", [], Harmless,
        "The failure decides the verdict, whatever its cause.";
    ChangedReplay, "changed-replay", [], Harmless,
        "The replay has its own verdict, which allows for the difference.";
    UndeliveredFiles, "undelivered-files", [], Harmless,
        "The tests have ended before their files are delivered.";
}

impl Observation {
    /// Returns its name in reports, by which it can also be accepted.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.row().name
    }

    /// Returns its effect on the verdict.
    #[must_use]
    pub const fn consequence(self) -> Consequence {
        self.row().consequence
    }

    /// Returns the best verdict that is possible with this observation.
    #[must_use]
    pub const fn best_verdict(self) -> RunVerdict {
        self.consequence().best_verdict()
    }

    /// Returns a sentence that says why it has its consequence.
    #[must_use]
    pub const fn reason(self) -> &'static str {
        self.row().reason
    }

    /// Returns the codes of the findings that are usually of this kind.
    #[must_use]
    pub const fn codes(self) -> &'static [&'static str] {
        self.row().codes
    }

    /// Returns the usual kind of the findings with a code.
    #[must_use]
    pub fn from_code(code: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.codes().contains(&code))
    }

    /// Returns the first entry of `accept` or `--accept` that is this kind's name, or a part of the
    /// `text` that describes the observation.
    #[must_use]
    pub fn find_acceptance<'a>(self, text: &str, accepted: &'a [String]) -> Option<&'a str> {
        accepted.iter().map(String::as_str).find(|it| *it == self.name() || text.contains(it))
    }
}

/// Returns whether the findings with a code always make their run a node error.
pub(crate) fn is_node_error(code: &str) -> bool {
    Observation::from_code(code).is_some_and(|kind| {
        kind.consequence() == NodeError && kind != Observation::DuplicateResponse
    })
}

/// Describes the `requested` faults that are missing from `counts`, unless there are none or
/// [`Observation::IdleFault`] is accepted for them.
#[must_use]
pub fn describe_idle_faults(
    requested: &[String],
    counts: &BTreeMap<String, u64>,
    accepted: &[String],
) -> Option<String> {
    // For nodes, a power loss is requested as a kill.
    let is_kill_a_power_loss = requested.iter().all(|name| name != POWER);
    let has_struck = |name: &str| {
        counts.keys().any(|counted| {
            [counted, counted.trim_end_matches(LEADER_SUFFIX)].contains(&name)
                || name == "kill" && counted == POWER && is_kill_a_power_loss
        })
    };

    let idle = Vec::from_iter(requested.iter().map(String::as_str).filter(|it| !has_struck(it)));
    let text = format!("{} never took effect", idle.join(", "));
    let is_accepted = Observation::IdleFault.find_acceptance(&text, accepted).is_some();
    (!idle.is_empty() && !is_accepted).then_some(text)
}
