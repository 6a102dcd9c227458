//! The reasons for which a story shows a step.

/// If a story has too many steps, it keeps those whose reason comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    /// A request, a fault, a loss or the failure. These are always shown.
    Essential,
    /// One of the calls of a conflict or of a lost key, or their commits.
    Conflict,
    /// A call that the plan or a fault has delayed, or has left without a response.
    HeldUp,
    /// A call that has failed, for a request that is shown.
    Fails,
    /// The step that a crash has prevented, or the error that precedes an exit.
    ExplainsCrash,
    /// The last write of something that the violation names, which the check has read.
    LastWrite,
    /// A write of something that the violation names, or the write that replaced it.
    WritesSubject,
    /// Another call of a task that has a conflict, or that was held up.
    SameTask,
    /// A write of the data that the check has read, for a request that is shown.
    WritesEvidence,
    /// An unusual error in a log.
    Complaint,
    /// A call on which a write of a subject may rest, such as a lock or a read.
    PrecedesWrite,
    /// A call for a request that is shown.
    ServesRequest,
    /// Any other call that names a subject.
    NamesSubject,
    /// A call with an argument of a request that is shown, or one just before a driver's failure.
    Related,
    /// A file operation that shows data or changes a name.
    ChangesFile,
    /// An unusual call or a file operation, during a request or just before a crash.
    Concurrent,
    /// A log line that the run without faults lacks.
    UnusualLog,
    /// Traffic of which only the size is known.
    Undecoded,
}
