//! The result of a run: how it ended, and the records that its verdict depends on.

use std::collections::BTreeMap;

use squall_node::ActorId;

use super::{Chain, Net};
use crate::host::{Finding, Op};

/// The result of a run.
#[derive(Debug)]
pub struct Report {
    /// How the run ended.
    pub end: End,
    /// The rolling hash of all events.
    pub hash: u64,
    /// The number of events handled.
    pub events: u64,
    /// The time at which the run ended, in ns since the start.
    pub end_ns: u64,
    /// The number of trace lines, which is also the number that the verdict's line will get.
    pub lines: u64,
    /// Operations, faults and the resulting lifecycle changes, in order.
    pub history: Vec<HistoryRecord>,
    /// Message counts.
    pub net: Net,
    /// The findings, each with its line number in the trace.
    pub findings: Vec<(u64, Finding)>,
    /// The nodes that exited without an injected fault, each with its exit status.
    pub exits: Vec<(String, String)>,
    /// The number of times that each goal or code location reported by a node was reached. A count
    /// of 0 marks an unmet goal.
    pub marks: BTreeMap<String, u64>,
    /// Descriptions of the triggers that never fired and the edits that never matched.
    pub unmet: Vec<String>,
    /// The hashes of all events, if they were recorded.
    pub chain: Chain,
    /// The first error that occurred while writing the trace.
    pub trace_error: Option<std::io::Error>,
    /// How late each delivery was, in ns. Recorded only in wall time.
    pub late_ns: Vec<u64>,
}

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// The clients finished.
    Done,
    /// No events were left, but the clients had not finished.
    Quiet,
    /// Too many events.
    EventStorm,
    /// Too many events occurred at one instant of virtual time, because two actors kept each other
    /// busy without letting time advance.
    InstantStorm {
        /// The two actors that handled the most events, with their counts.
        busiest: Vec<(String, u64)>,
    },
    /// Too many events were queued, or the messages in flight were too large in total.
    QueueFull,
    /// The run was asked to stop.
    Interrupted,
    /// The run diverged from the run that it was compared with.
    Diverged {
        /// The number of the first differing event, counting from 0.
        event: u64,
    },
}

/// A timestamped record that the verdict depends on.
#[derive(Clone, Debug)]
pub struct HistoryRecord {
    /// Nanoseconds since the start.
    pub time_ns: u64,
    /// The content of the record.
    pub what: RecordKind,
}

/// The kinds of records that the verdict depends on: the operations and faults that form the
/// history, and the times at which killed nodes came back.
#[derive(Clone, Debug)]
pub enum RecordKind {
    /// The invocation or completion of a client operation.
    Op(Op),
    /// The start or end of a fault.
    Fault {
        /// The index of the event in the plan.
        event: usize,
        /// `true` for the start of the fault, `false` for its end.
        begins: bool,
        /// Whether the fault affects any node. A fault that affects none is never in force.
        strikes: bool,
    },
    /// An edit of the plan matched a message.
    Edited {
        /// The time until which the edit is in force, in ns since the start.
        until_ns: u64,
    },
    /// A change in a node's lifecycle.
    Life {
        /// The node.
        node: ActorId,
        /// The change.
        turn: LifecycleTransition,
    },
}

/// A lifecycle change of a node that goes down or restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LifecycleTransition {
    /// The node was restarted.
    Started,
    /// The node reported that it is ready.
    Ready,
    /// The node was killed or exited on its own.
    Ended,
}
