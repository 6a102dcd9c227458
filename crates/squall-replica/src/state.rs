//! What is replicated.

use alloc::string::String;
use alloc::vec::Vec;

use squall_node::{Bytes, Refusal, View, Wire, WireError, code};
use squall_raft::Index;

/// When a command takes effect. The same on every member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Applied {
    /// Its place among all entries.
    pub index: Index,
    /// Milliseconds of the group's own clock: it runs while there is a leader, never goes back,
    /// and no clock of a machine can move it.
    pub time_ms: u64,
}

/// Who has asked: one client, for as long as it stays connected to one member. No other client ever
/// gets the same.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Owner {
    /// The name of its connection, which is given again after it has left.
    pub client: String,
    /// The number of the first request of this connection.
    pub first: u64,
}

/// What a state says to a command or a query that is to be tried again when something has changed.
/// It has changed nothing. It is the client's answer, too, once the time to wait is over.
#[must_use]
pub fn not_yet() -> Refusal {
    Refusal { code: code::NOT_YET, text: "not yet: try again".into() }
}

/// A state machine: the same commands in the same order lead to the same state, everywhere.
///
/// It has no clock, no chance, no thread and no file, and iterates over nothing whose order is an
/// accident. An error is an answer like any other: it has to be the same on every member.
pub trait State: Sized {
    /// What changes it.
    type Command: Wire;
    /// What it answers.
    type Answer: Wire + Clone;
    /// What is asked without changing it.
    type Query: Clone;
    /// The state as it was at one moment. Taking one is cheap, and later commands do not change it.
    type View: Clone;

    /// Whether the state wants to know who asks, and who has left. If not, [`Owner::first`] is 0,
    /// [`State::left`] is never called, and the log has no word about either.
    const KNOWS_OWNERS: bool = false;

    /// Whether there is a [`State::deadline`]. If not, it is never asked for.
    const HAS_DEADLINES: bool = Self::KNOWS_OWNERS;

    /// Whether a read must not find what a deadline takes away that has passed before it began.
    /// Then it waits for [`State::tick`], if there is one to come.
    const READS_ON_TIME: bool = false;

    /// Takes a command.
    ///
    /// # Errors
    /// For the client, with a definite code: the command has changed nothing.
    fn apply(&mut self, at: Applied, command: &Self::Command) -> Result<Self::Answer, Refusal>;

    /// Takes a command of somebody. It may answer [`not_yet`], if it has changed nothing.
    ///
    /// # Errors
    /// As [`State::apply`].
    fn apply_for(
        &mut self,
        at: Applied,
        _who: &Owner,
        command: &Self::Command,
    ) -> Result<Self::Answer, Refusal> {
        self.apply(at, command)
    }

    /// Whether [`State::apply_for`] would answer [`not_yet`] to this command. If it can tell, a
    /// command that waits is written to the log only when it may succeed.
    fn is_too_early(&self, _who: &Owner, _command: &Self::Command) -> bool {
        false
    }

    /// The approximate size of the state in memory, which the memory limit applies to.
    fn bytes(&self) -> usize {
        0
    }

    /// An upper estimate of the memory that a command may allocate beyond its own size.
    fn growth(&self, _command: &Self::Command) -> usize {
        0
    }

    /// Lets the leader adjust a command before proposing it. Entries that are not yet applied may
    /// still precede the command.
    fn prepare(&self, _command: &mut Self::Command) {}

    /// The approximate size of an answer to a query, if answers can be large.
    fn answer_bytes(_answer: &Self::Answer) -> usize {
        0
    }

    /// When [`State::tick`] is to be called, in milliseconds of the group's clock, if the state
    /// [has deadlines](State::HAS_DEADLINES). It may be late, as while there is no leader, and is
    /// never early.
    fn deadline(&self) -> Option<u64> {
        None
    }

    /// The deadline has passed. Afterwards there is another one, or none.
    fn tick(&mut self, _at: Applied) {}

    /// A client that wanted changes has left: its connection has ended, or its member was silent
    /// for too long. It may be told twice. Clients that are only one request, as those of HTTP, may
    /// leave unnoticed.
    fn left(&mut self, _at: Applied, _who: &Owner) {}

    /// Hands out what has changed since it was asked last, so that those who wait for it try again:
    /// as many of them as the topic is named here.
    fn touched(&mut self, _topics: &mut Vec<u64>) {}

    /// Hands out what clients that listen are to hear of the commands since it was asked last. It
    /// is no part of the state: whoever does not listen at that moment never hears it.
    fn announcement(&mut self) -> Option<Self::Answer> {
        None
    }

    /// Adds what people should see of the state at the member of this name.
    fn show(&self, _member: &str, _out: &mut View) {}

    /// The state as it is now.
    fn view(&self) -> Self::View;

    /// Answers a question.
    ///
    /// # Errors
    /// For the client.
    fn query(view: &Self::View, query: &Self::Query) -> Result<Self::Answer, Refusal>;

    /// Hands out everything that [`State::restore`] needs, in pieces of any size.
    fn snapshot(view: &Self::View, sink: &mut dyn FnMut(&[u8]));

    /// The state of a snapshot.
    ///
    /// # Errors
    /// If the bytes are none.
    fn restore(from: &mut Source<'_>) -> Result<Self, WireError>;

    /// Hands out the next bytes of what [`State::snapshot`] hands out: the first ones if `cursor`
    /// is 0, and then those that follow where it was told to go on. `None`: that was all.
    ///
    /// A state whose snapshot takes longer than a few ms has this, and hands out one entry or so at
    /// a time. Then its member does its other work in between. No other calls are made on this
    /// view, so the state may let go of what it has handed out: a [`Table`](crate::Table) can.
    fn snapshot_from(
        view: &mut Self::View,
        cursor: u64,
        sink: &mut dyn FnMut(&[u8]),
    ) -> Option<u64> {
        debug_assert!(cursor == 0, "everything was handed out at once");
        Self::snapshot(view, sink);
        None
    }

    /// Reads the next part of a snapshot into `state`, which is that of the beginning if `cursor`
    /// is 0. Says where to go on, as [`State::snapshot_from`] does; the two need not cut alike.
    ///
    /// # Errors
    /// If the bytes are none.
    fn restore_from(
        state: &mut Self,
        cursor: u64,
        from: &mut Source<'_>,
    ) -> Result<Option<u64>, WireError> {
        debug_assert!(cursor == 0, "everything was read at once");
        *state = Self::restore(from)?;
        Ok(None)
    }

    /// A number that differs when states do, as good as always.
    fn digest(&self) -> u64;
}

/// The bytes of a snapshot, read from its beginning. Not more than a piece is in memory at a time.
pub struct Source<'p> {
    next: &'p mut dyn FnMut() -> Option<Bytes>,
    piece: Bytes,
}

impl<'p> Source<'p> {
    /// Reads what `next` hands out, until it has nothing more.
    pub fn new(next: &'p mut dyn FnMut() -> Option<Bytes>) -> Self {
        Self::behind(Bytes::new(), next)
    }

    /// Reads `piece` first, which another source had left.
    pub(crate) fn behind(piece: Bytes, next: &'p mut dyn FnMut() -> Option<Bytes>) -> Self {
        Self { next, piece }
    }

    /// What was handed out and not read.
    pub(crate) fn into_rest(self) -> Bytes {
        self.piece
    }

    /// Whether there is no more.
    pub fn is_at_end(&mut self) -> bool {
        while self.piece.is_empty() {
            match (self.next)() {
                Some(piece) => self.piece = piece,
                None => return true,
            }
        }
        false
    }

    /// The next `count` bytes.
    ///
    /// # Errors
    /// If there are fewer.
    pub fn take(&mut self, count: usize) -> Result<Vec<u8>, WireError> {
        let mut taken = Vec::new();
        while taken.len() < count {
            if self.is_at_end() {
                return Err(WireError::Malformed("the snapshot ends too early".into()));
            }
            let some = self.piece.len().min(count - taken.len());
            taken.extend_from_slice(&self.piece[..some]);
            self.piece = self.piece.slice(some, self.piece.len());
        }
        Ok(taken)
    }

    /// The next number of 8 bytes, as [`squall_node::binary::put_u64`] writes it.
    ///
    /// # Errors
    /// If there are fewer bytes.
    pub fn u64(&mut self) -> Result<u64, WireError> {
        let bytes = self.take(8)?;
        Ok(bytes.first_chunk().map_or(0, |&bytes| u64::from_le_bytes(bytes)))
    }

    /// The next text, written as bytes.
    ///
    /// # Errors
    /// If there are fewer bytes, or they are not UTF-8.
    pub(crate) fn text(&mut self) -> Result<String, WireError> {
        String::from_utf8(self.bytes()?).map_err(|_| WireError::Malformed("no UTF-8".into()))
    }

    /// The next bytes behind their length, as [`squall_node::binary::put_bytes`] writes them.
    ///
    /// # Errors
    /// If there are fewer bytes.
    pub fn bytes(&mut self) -> Result<Vec<u8>, WireError> {
        let length = self.take(4)?;
        let length = length.first_chunk().map_or(0, |&bytes| u32::from_le_bytes(bytes));
        self.take(usize::try_from(length).unwrap_or(usize::MAX))
    }
}

impl core::fmt::Debug for Source<'_> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "Source with {} bytes at hand", self.piece.len())
    }
}
