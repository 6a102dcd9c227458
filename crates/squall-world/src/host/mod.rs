//! The engine's interface to the hosts that run actors.
//!
//! A host takes an input and returns ordered outputs; it never calls back into the World. One loop
//! serves both virtual and wall time, and both in-process nodes and child processes. Nothing here
//! assumes that a process communicates over stdin and stdout.

mod clock;
mod in_process;
pub(crate) mod interruption;
mod process;

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use squall_disk::DiskFault;
use squall_node::{
    ActorId, Bytes, Duration, Effects, Form, Instant, Lineage, Moment, Outgoing, Position, Token,
    View,
};

pub use self::in_process::{DriverHost, Factory, InProcess, is_in_node};
use self::interruption::{Interruption, InterruptionCause, WriteFaults};
pub(crate) use self::process::platform;
pub use self::process::{
    CHECKPOINT_BYTES_MAX, DATA_RACE, DataSnapshot, HUNT_VARIABLE, HostIdentity,
    LARGE_CHECKPOINT_BYTES_MAX, LARGE_DATA_VARIABLE, LINE_BYTES_MAX, LOG_BYTES_MAX, LockedSpawn,
    MARKS_VARIABLE, OWN_TIME, ProbeResult, ProcessSpec, SHIM_VARIABLE, SpawnError, SpawnMode,
    StandaloneError, StandaloneProcess, TurnListener, interrupt_programs_on, with_spawn_lock,
};
use crate::Envelope;
use crate::faults::Skew;
use crate::knobs::ClientAction;
use crate::plan::Plan;

/// A component that runs one or more actors for the World.
pub trait Host {
    /// Handles one input.
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress;

    /// Returns the outputs that have arrived since the last call. Called only after
    /// [`Progress::Busy`].
    fn collect(&mut self, at: Moment, out: &mut Outputs) -> Progress {
        let _: (Moment, &mut Outputs) = (at, out);
        Progress::Quiescent
    }

    /// Passes on the input that earlier steps have buffered. Called after [`Progress::Busy`], as
    /// soon as nothing else is due at the same time.
    fn flush(&mut self) {}

    /// Runs the node as `actor` in the World, although its own identity is that of its twin.
    fn act_as(&mut self, actor: ActorId) {
        let _: ActorId = actor;
    }

    /// Starts, stops, pauses or resumes one of this host's actors.
    fn life(
        &mut self,
        at: Moment,
        actor: ActorId,
        change: LifecycleChange,
        out: &mut Outputs,
    ) -> Progress;

    /// Returns `true` if the host's actors use a simulated disk, which loses unsynced writes on
    /// power loss. On other hosts, a kill loses no written data.
    fn has_disk(&self) -> bool {
        false
    }

    /// Injects a disk failure that lasts until [`Host::heal`]. `key` seeds its random draws.
    /// Returns `true` if the failure affected anything.
    fn harm(&mut self, fault: DiskFault, key: u64) -> bool {
        let _: (DiskFault, u64) = (fault, key);
        false
    }

    /// Disables checksum verification in the actors' logs.
    fn ignore_checksums(&mut self) {}

    /// Ends all injected disk failures.
    fn heal(&mut self) {}

    /// Notifies the host that the plan has been extended; see
    /// [`World::amend`](crate::World::amend). Called only on the clients' host.
    fn amend(&mut self, at: Moment, plan: &Arc<Plan>, out: &mut Outputs) {
        let _: (Moment, &Arc<Plan>, &mut Outputs) = (at, plan, out);
    }

    /// Schedules an action that a scheduler has added. Called only on the clients' host.
    fn schedule_client_action(&mut self, at: Moment, action: &ClientAction, out: &mut Outputs) {
        let _: (Moment, &ClientAction, &mut Outputs) = (at, action, out);
    }

    /// Records the state of the node's real files before a step whose write is to be torn.
    fn watch_files(&mut self) {}

    /// Leaves the write of the step since [`Host::watch_files`] half done, at a point that `key`
    /// selects. Returns whether there was a write to tear; the caller must then kill the node.
    fn tear_write(&mut self, key: u64) -> bool {
        let _: u64 = key;
        false
    }

    /// Asks the node's program to copy its files before each file operation of the next step.
    fn start_checkpoints(&mut self) {}

    /// Reverts the files to their state after some of the operations since
    /// [`Host::start_checkpoints`]: the first number in `choices` that is less than all of them.
    /// Returns its position, if there is one; the caller must then kill the node.
    fn restore_checkpoint(&mut self, choices: &[usize]) -> Option<usize> {
        let _: &[usize] = choices;
        None
    }

    /// Lets one of the faults interrupt the step since [`Host::watch_files`] or
    /// [`Host::start_checkpoints`]. If one does, reverts the files and removes the messages that
    /// followed the crash from `outputs`; the caller must then kill the node.
    ///
    /// By default, this uses [`Host::restore_checkpoint`] and [`Host::tear_write`], and removes all
    /// messages.
    fn interrupt_step(
        &mut self,
        faults: &WriteFaults,
        outputs: &mut Vec<Output>,
    ) -> Option<Interruption> {
        let choices: Vec<usize> = faults.kills.iter().map(|kill| kill.after).collect();
        let kill = if choices.is_empty() { None } else { self.restore_checkpoint(&choices) };
        let cause = match kill {
            Some(index) => InterruptionCause::KillAfterOperations(index),
            None if self.tear_write(faults.tear?) => InterruptionCause::TornWrite,
            None => return None,
        };

        interruption::discard_messages(outputs, 0);
        Some(Interruption { later_checkpoints: None, cause })
    }

    /// Returns `true` if an actor has input that it has not read yet.
    fn has_unread_input(&self) -> bool {
        false
    }

    /// Returns `true` if the host's actors use clocks that a fault can skew.
    fn has_clock(&self) -> bool {
        false
    }

    /// Adds `skew` to the actors' clocks, if the World controls them.
    fn skew(&mut self, now: Instant, skew: Skew) {
        let _: (Instant, Skew) = (now, skew);
    }

    /// Completes the sync in progress while the node is busy. The node is notified later.
    fn end_sync(&mut self) {}

    /// Returns the node's current named values, if it can be inspected. This runs the node's own
    /// code, which may panic.
    fn view(&mut self, out: &mut Outputs) -> View {
        let _: &mut Outputs = out;
        View::default()
    }

    /// Returns a copy of the host, or `None` if it can only be replayed, not cloned.
    fn fork(&self) -> Option<Box<dyn Host>>;
}

/// Whether a host may produce more output before its next input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The host will produce no further output.
    Quiescent,
    /// The host may produce more output, and rings the doorbell when it does.
    Busy,
}

/// An input from the engine to a host.
#[derive(Clone, Copy, Debug)]
pub enum HostInput<'a> {
    /// The run begins. Sent only to the clients' host.
    Begin,
    /// A message is delivered to `to`.
    Message {
        /// The recipient, which is one of this host's actors.
        to: ActorId,
        /// The message.
        envelope: &'a Envelope,
        /// The message's name.
        name: &'a str,
        /// The sender's name. It is passed here because clients come and go, so no roster lists
        /// them all.
        src: &'a str,
    },
    /// A timer of `actor` is due.
    Timer {
        /// The actor that owns the timer.
        actor: ActorId,
        /// The token with which the timer was armed.
        token: Token,
    },
    /// A sync that `actor` requested has completed.
    Synced {
        /// The actor that requested the sync.
        actor: ActorId,
        /// The position that the sync covers.
        upto: Position,
    },
    /// A node has restarted or gone down. Sent only to the clients' host and to local services.
    Notice {
        /// The node.
        node: ActorId,
        /// The change in the node's state.
        notice: Notice,
    },
}

/// A notification about a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// A new incarnation has started.
    Started,
    /// The node was taken down by a fault.
    Killed,
    /// The node was paused by a fault. Its inputs are queued.
    Paused,
    /// The node has resumed.
    Resumed,
    /// The node exited without an injected fault.
    Exited,
    /// The node's input was not closed as requested, because it still has unread input.
    NotReading,
    /// The node sent a reply that is undeliverable or has another actor's `src`.
    Misaddressed,
}

/// A change in an actor's lifecycle. The keys seed the host's own random draws.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LifecycleChange {
    /// An incarnation starts.
    Start {
        /// The incarnation number, starting at 0.
        incarnation: u32,
        /// The key for this incarnation's random draws.
        key: u64,
    },
    /// The actor is killed instantly. If a key is given, power is lost too, and unsynced writes may
    /// be lost. Only hosts with a simulated disk receive a key.
    Kill {
        /// The key for the random draws of the power loss.
        power: Option<u64>,
    },
    /// The actor is paused.
    Pause,
    /// The actor resumes.
    Resume,
    /// The actor's input is closed, to find out whether it has buffered output: a node that never
    /// flushes replies only at this point.
    CloseInput,
    /// The run is over.
    End,
}

/// An output of a host. It takes effect at the time of the step that produced it.
#[derive(Clone, Debug)]
pub enum Output {
    /// A message from an actor that is known to the engine.
    Send {
        /// The sender.
        from: ActorId,
        /// The message.
        message: Outgoing,
    },
    /// A message from a process, which supplies its own `src` and `dest`.
    Spoken(PrintedMessage),
    /// A request to return a token after a delay.
    Arm {
        /// The actor that owns the timer.
        actor: ActorId,
        /// The token.
        token: Token,
        /// The delay from now, on the actor's clock.
        after: Duration,
        /// The key for the timer's random draws.
        lineage: Lineage,
        /// The timer's name, if the run is being observed.
        name: Option<String>,
    },
    /// A request to return a token at a time given by the plan. The request has no visible effect
    /// until then, so extending a plan does not change the earlier part of the run.
    Wake {
        /// The client to wake.
        actor: ActorId,
        /// The token.
        token: Token,
        /// The delay from now.
        after: Duration,
        /// The key for the timer's random draws.
        lineage: Lineage,
    },
    /// A line that is not a message, or a finding about a line.
    Line(Line),
    /// An actor has exited on its own.
    Exit {
        /// The actor.
        actor: ActorId,
        /// A description of the exit, such as `exit status 3` or `signal 9`.
        status: String,
    },
    /// A client operation is invoked or completes.
    Op(Op),
    /// A new client connects. Its id must be the next free one.
    Open {
        /// The new client's id.
        actor: ActorId,
        /// The new client's name.
        name: Arc<str>,
    },
    /// A client disconnects. Later messages to it are discarded.
    Close {
        /// The actor.
        actor: ActorId,
    },
    /// A phase of the run begins.
    Phase(Phase),
    /// A restarted node has reported to the clients that it is ready.
    Ready {
        /// The node.
        node: ActorId,
    },
    /// A request to close the input of an unresponsive node; see [`LifecycleChange::CloseInput`].
    CloseInput {
        /// The node.
        node: ActorId,
    },
    /// The run is over.
    Done,
}

/// A message that a process printed.
#[derive(Clone, Debug)]
pub struct PrintedMessage {
    /// The process that printed it.
    pub by: ActorId,
    /// The line's `src` field.
    pub src: String,
    /// The line's `dest` field.
    pub dest: String,
    /// The body's `type` field, or an empty string.
    pub name: String,
    /// The body's `msg_id` field.
    pub msg_id: Option<u64>,
    /// The body's `in_reply_to` field.
    pub in_reply_to: Option<u64>,
    /// The encoding of the body.
    pub form: Form,
    /// The body, byte for byte.
    pub body: Bytes,
    /// The line number in the node's stdout, starting at 1.
    pub line_no: u64,
}

/// A finding or a line of text that is attributed to an actor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The actor that the line belongs to.
    pub actor: ActorId,
    /// The original text.
    pub text: String,
    /// The finding, if there is a problem.
    pub finding: Option<Finding>,
}

/// A diagnostic about a line, a message or a node, with its location and a suggested fix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The diagnostic code, such as `SQ01`, as accepted by `squall doc`.
    pub code: &'static str,
    /// The node.
    pub node: String,
    /// The line number in the node's stdout, starting at 1.
    pub line_no: Option<u64>,
    /// The byte column in the line, starting at 1.
    pub column: Option<u64>,
    /// The offending line, truncated.
    pub raw: String,
    /// A one-sentence description of the problem.
    pub what: String,
    /// A one-sentence suggestion for fixing the problem.
    pub help: String,
}

/// The invocation or completion of a client operation.
#[derive(Clone, Debug)]
pub struct Op {
    /// The client that performs the operation.
    pub actor: ActorId,
    /// Whether this is the invocation or a completion.
    pub stage: Stage,
    /// The process number in the history.
    pub process: i64,
    /// The function.
    pub f: Cow<'static, str>,
    /// The value, as JSON.
    pub value: Arc<str>,
    /// The reason that the operation failed or has an unknown outcome, as JSON.
    pub error: Option<Arc<str>>,
    /// Extra fields that the client adds to the history event, as a JSON object.
    pub fields: Option<Arc<str>>,
    /// Whether the operation belongs to the final phase.
    pub is_final: bool,
    /// The node to which the request is sent.
    pub node: Option<ActorId>,
}

/// The stage of an operation: its invocation or one of three completions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The operation is invoked.
    Invoke,
    /// The operation succeeded.
    Ok,
    /// The operation definitely did not take effect.
    Fail,
    /// The outcome is unknown.
    Info,
}

/// The phases of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Clients run operations while faults are injected.
    Main,
    /// Faults end, nodes restart, and the cluster gets time to recover.
    Heal,
    /// Clients run their final operations.
    Final,
}

impl Phase {
    /// Returns the phase's name in the trace.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Main => "main",
            Self::Heal => "heal",
            Self::Final => "final",
        }
    }
}

/// The outputs of a step, in order: first the effects of a node's driver, then the rest. The
/// buffers are reused.
#[derive(Debug, Default)]
pub struct Outputs {
    /// The driver's effects, which reach the engine without being copied.
    pub effects: Effects,
    /// The actor that produced the effects.
    pub from: ActorId,
    /// The key for the step's random draws.
    pub lineage: Lineage,
    /// All other outputs.
    pub list: Vec<Output>,
    /// Whether the input was stale. If so, the step is treated as if it never happened.
    pub stale: bool,
}

impl Outputs {
    /// Returns `true` if the run is being recorded. If not, text that is meant only for humans is
    /// not generated.
    #[must_use]
    pub const fn is_recording(&self) -> bool {
        self.effects.observing
    }

    #[inline(always)]
    pub(crate) fn clear(&mut self) {
        self.effects.clear();
        if !self.list.is_empty() {
            self.list.clear();
        }
        self.stale = false;
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Some descriptions already begin with the node's name.
        let rest = self.what.strip_prefix(&*self.node);
        match self.line_no {
            None if self.code == crate::monitor::BROKEN_RULE => {}
            None if self.code == "always" => write!(f, "assertion on {}: ", self.node)?,
            None if rest.is_some_and(|rest| rest.starts_with([' ', ','])) => {
                return write!(f, "{} {}", self.code, self.what);
            }
            None => write!(f, "{} {}: ", self.code, self.node)?,
            Some(line) => write!(f, "{} {}, line {line} of its stdout: ", self.code, self.node)?,
        }
        f.write_str(&self.what)
    }
}
