//! The ways in which a crash can interrupt the step that a program has just taken.

use super::Output;

/// The faults that wait for a node's next write; see [`Host::interrupt_step`](super::Host).
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct WriteFaults {
    /// The kills between writes, in order of preference.
    pub(crate) kills: Vec<CrashPoint>,
    /// The key for the random draws of a torn write, which applies if none of the kills does.
    pub(crate) tear: Option<u64>,
}

/// The place within a step at which a kill between writes strikes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CrashPoint {
    /// The number of changes to files that precede the crash, unless `sent` applies.
    pub(crate) after: usize,
    /// The message whose next file operation is interrupted, if the step has one.
    pub(crate) sent: Option<Sent>,
    /// Whether unsynced data is lost, so that interrupting a sync makes a difference too.
    pub(crate) loses_power: bool,
}

/// One of the messages of a step that precede a file operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sent {
    First,
    Last,
}

/// A crash within a step. The node's files are already in their earlier state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Interruption {
    /// The number of the step's checkpoints after the one that was restored. It is `None` for a
    /// torn write, and if the program does not mark its checkpoints.
    pub later_checkpoints: Option<usize>,
    pub(crate) cause: InterruptionCause,
}

/// The fault that has interrupted a step. A number is an index into [`WriteFaults::kills`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InterruptionCause {
    KillAfterOperations(usize),
    KillAfterMessage(usize),
    TornWrite,
}

impl Interruption {
    /// Returns `true` if the files were replaced by copies, which have other inodes.
    #[must_use]
    pub fn replaced_files(&self) -> bool {
        self.cause != InterruptionCause::TornWrite
    }
}

impl Sent {
    /// Parses the value of an event's `sent`.
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        match name {
            "first" => Some(Self::First),
            "last" => Some(Self::Last),
            _ => None,
        }
    }
}

/// Removes the messages from position `first` on, which a crashed program never wrote. Its log and
/// the findings about it stay, because they may explain a failure.
pub(super) fn discard_messages(outputs: &mut Vec<Output>, first: usize) {
    let later = outputs.split_off(first);
    outputs.extend(later.into_iter().filter(|output| !matches!(output, Output::Spoken(_))));
}
