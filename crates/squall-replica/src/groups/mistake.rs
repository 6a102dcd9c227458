//! Rules of reads and writes without a leader that can be switched off, to see what they are for.

/// What a member does wrong on purpose. Only simulated members are given one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mistake {
    /// A read returns the first answer of its quorum, not the newest.
    FirstAnswer,
    /// A read asks one copy.
    OneRead,
    /// A write is acknowledged when one copy has it.
    OneWrite,
    /// A read returns a value that too few copies have.
    NoWriteBack,
    /// A write takes its version from the clock alone.
    ClockOnly,
    /// A write that too few copies have acknowledged is reported as not done.
    FalseRefusal,
    /// A copy tells no version of a key that is removed.
    NoTombstones,
    /// A copy keeps what comes last, whatever its version.
    LastArrival,
    /// A copy keeps writes in memory until its group has them.
    NoDisk,
    /// A copy never hands its writes to its group.
    NoHandOver,
    /// It hands over values, but no removals.
    NoRemovals,
    /// It gives writes a new version when it hands them over.
    NewVersion,
}
