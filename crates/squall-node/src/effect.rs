//! The effects that a step can request. The set is closed, so that runtimes, recorders and diagrams
//! all interpret the same list.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;
use core::{iter, mem};

use crate::{
    ActorId, Bytes, Duration, EventNo, Form, Instant, Lineage, Position, Token, View, WireError,
};

/// An outgoing message, with all the metadata that the network needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outgoing {
    /// The recipient.
    pub to: ActorId,
    /// The message's id, if it is a request.
    pub msg_id: Option<u64>,
    /// The id of the request that this message replies to.
    pub in_reply_to: Option<u64>,
    /// The message's name.
    pub name: Cow<'static, str>,
    /// The encoding of the body.
    pub form: Form,
    /// The body as it will appear on the wire, including the ids.
    pub body: Bytes,
    /// The event whose step sent the message.
    pub cause: EventNo,
    /// The key for all related random draws.
    pub lineage: Lineage,
    /// The time at which the node sent the message, if the release rule held it back.
    pub held_from: Option<Instant>,
}

/// An action that a step requests, or an event that it reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send this message now.
    Send(Outgoing),
    /// Return the token to the driver after a delay, measured on the node's clock.
    Arm {
        /// The token to return.
        token: Token,
        /// The delay from now.
        after: Duration,
        /// The key for all related random draws.
        lineage: Lineage,
        /// The name of the timer, if the run is being observed.
        name: Option<String>,
    },
    /// Make all disk writes so far durable, then deliver [`crate::DriverInput::Synced`].
    Sync {
        /// The position that will be durable after the sync.
        upto: Position,
        /// The key for all related random draws.
        lineage: Lineage,
    },
    /// The node wrote to its disk. Emitted only if the run is being observed.
    Wrote {
        /// The file name.
        file: String,
        /// The size of the value or record in bytes.
        bytes: usize,
        /// The position of this write.
        position: Position,
    },
    /// A note for transcripts, timelines, coverage and logs. Its fields are filled in only if the
    /// run is being observed.
    Note {
        /// The name that the node gave it.
        name: &'static str,
        /// The note's named values.
        fields: View,
    },
    /// The node's named values that changed in this step. Emitted only if the run is being
    /// observed. A value that has been removed appears as [`crate::Field::Gone`].
    View(View),
    /// The result of an assertion or a coverage goal.
    Check {
        /// The kind of result.
        check: Check,
        /// The name that the node gave it.
        name: &'static str,
    },
    /// A claim on which all nodes must agree. Emitted only if the runtime compares claims.
    Agree {
        /// The name of the claim.
        name: &'static str,
        /// The subject of the claim, such as a term or an index.
        key: u64,
        /// The value that this node claims.
        value: u64,
    },
    /// A reply arrived for a call that has already ended or never existed.
    Late {
        /// The sender of the reply.
        from: ActorId,
        /// The id that the reply refers to.
        in_reply_to: u64,
    },
    /// A message arrived that could not be decoded as the node's message type.
    Undecodable {
        /// The sender.
        from: ActorId,
        /// The message's name.
        name: String,
        /// The decoding error.
        error: WireError,
    },
    /// The node halts permanently, for example after a failed sync. Held messages are never sent.
    Halt {
        /// The reason for halting.
        reason: String,
    },
}

/// The possible results of a node's self-checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Check {
    /// `always(false, …)`: a finding.
    Violated,
    /// The first `sometimes(false, …)` in an incarnation: the goal exists but has not been met yet.
    Named,
    /// `sometimes(true, …)`: a goal was met.
    Met,
    /// `reached(…)`: a point in the code was reached.
    Reached,
}

/// The effects of a step, in the order in which they were requested. The buffer is reused across
/// steps.
#[derive(Clone, Debug, Default)]
pub struct Effects {
    /// The effects.
    pub list: Vec<Effect>,
    /// The disk reads that the step performed.
    pub reads: ReadStats,
    /// Whether the run is being recorded. If not, text that is meant only for humans is not
    /// generated.
    pub observing: bool,
    /// Whether the runtime compares the nodes' claims.
    pub agreeing: bool,
    /// Recycled buffers of delivered messages; see [`Effects::recycle_buffer`].
    pub spare: Vec<Vec<u8>>,
}

/// A blank message, to be filled in.
const BLANK_MESSAGE: Effect = Effect::Send(Outgoing {
    to: ActorId(0),
    msg_id: None,
    in_reply_to: None,
    name: Cow::Borrowed(""),
    form: Form::Binary,
    body: Bytes::new(),
    cause: EventNo(0),
    lineage: Lineage(0),
    held_from: None,
});

/// Maximum number of recycled buffers, and maximum size of each in bytes.
const SPARE_BUFFERS_MAX: usize = 1_024;
pub(crate) const SPARE_BYTES_MAX: usize = 1_024;

/// The amount of data read from a disk. A runtime with a simulated disk uses it to compute the
/// duration of the step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadStats {
    /// The number of read operations.
    pub calls: u32,
    /// The total size in bytes of the values and records read.
    pub bytes: u64,
}

impl Effects {
    /// Discards the effects of the previous step.
    #[inline]
    pub fn clear(&mut self) {
        // Even clearing an empty list has a cost.
        if !self.list.is_empty() {
            self.list.clear();
        }
        self.reads = ReadStats::default();
    }

    /// Adds an effect. It is constructed in place, because it is too large to move cheaply.
    #[inline(always)]
    pub(crate) fn add(&mut self, effect: impl FnOnce() -> Effect) {
        self.list.extend(iter::once_with(effect));
    }

    /// Adds a blank message, to be filled in by the caller.
    #[inline(always)]
    pub(crate) fn add_message(&mut self) -> &mut Outgoing {
        self.add(|| BLANK_MESSAGE);
        match self.list.last_mut() {
            Some(Effect::Send(message)) => message,
            _ => unreachable!("a message was added"),
        }
    }

    /// Recycles the buffer of a message that is no longer needed. This is optional for runtimes,
    /// but saves one allocation per message.
    #[inline]
    pub fn recycle_buffer(&mut self, body: &mut Bytes) {
        if let Some(buffer) = body.buffer_mut()
            && buffer.capacity() <= SPARE_BYTES_MAX
            && self.spare.len() < SPARE_BUFFERS_MAX
        {
            buffer.clear();
            self.spare.push(mem::take(buffer));
        }
    }

    /// Returns an empty buffer for a message. Its capacity may be zero.
    #[inline]
    pub(crate) fn take_buffer(&mut self) -> Vec<u8> {
        self.spare.pop().unwrap_or_default()
    }
}
