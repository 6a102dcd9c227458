//! Deliberate bugs in leaderless reads and writes, which show why each rule is needed.

/// A deliberate bug. Only simulated members are configured with one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedBug {
    /// A read returns the first response in its quorum instead of the newest.
    FirstAnswer,
    /// A read queries only one replica.
    OneRead,
    /// A write is acknowledged as soon as one replica has it.
    OneWrite,
    /// A read returns a value without first writing it back to a quorum.
    NoWriteBack,
    /// A write takes its version from the clock alone.
    ClockOnly,
    /// A write that missed its quorum is reported as a definite failure.
    FalseRefusal,
    /// A replica reports no version for a deleted key.
    NoTombstones,
    /// A replica stores the write that arrives last, regardless of its version.
    LastArrival,
    /// A replica keeps writes only in memory until they are in the group's log.
    NoDisk,
    /// A replica never submits pending writes to its group.
    NoHandOver,
    /// A replica submits pending values to its group, but not deletions.
    NoRemovals,
    /// A replica assigns a new version to a write when submitting it to its group.
    NewVersion,
}
