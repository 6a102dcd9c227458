//! What one client has asked, and how much more it may ask before it has read the answers.

use std::collections::VecDeque;

use squall_node::ActorId;

use crate::connection::Connection;

/// A client may have so many requests open at most.
const WINDOW_MAX: usize = 10_000;
/// And so many before it is known how long its answers are.
const WINDOW_START: usize = 4;
/// The answers to all open requests have about so many bytes at most.
const WINDOW_BYTES: usize = 16 << 20;
/// While so many bytes wait for it to read them, nothing more is taken from a client.
const UNHEARD_BYTES_MAX: usize = 1 << 20;

/// A client.
///
/// - `open` has its requests in their order; an answer that has come waits for those before it.
/// - `asking` is how many bytes those have that are not answered.
/// - `window` is how many may be open: it grows with each answer, as far as their length permits.
#[derive(Debug)]
pub(crate) struct Client<C> {
    /// What the door knows of it.
    pub(crate) state: C,
    pub(crate) actor: ActorId,
    pub(crate) stage: Stage,
    /// It has asked for more than it may at the moment, and is to be read again when it may.
    pub(crate) is_held: bool,
    /// What it asks next is long, and has to wait until others were answered.
    pub(crate) is_late: bool,
    /// The end of what it says is there, perhaps behind other bytes.
    pub(crate) ends: bool,
    /// The node knows that nothing more will come.
    pub(crate) is_gone: bool,
    /// The last request for which the node was told not to block.
    pub(crate) hurried: u64,
    /// The id of its last request.
    asked: u64,
    open: VecDeque<Open>,
    asking: usize,
    /// Bytes of answers in `open`.
    ready: usize,
    window: usize,
}

/// A request: its id, how many bytes it has, and the answer once that is known.
#[derive(Debug)]
struct Open {
    id: u64,
    size: usize,
    answer: Option<Vec<u8>>,
}

/// How far a conversation is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// It asks, and is answered.
    Talks,
    /// It says nothing more. What it has asked is answered.
    HasEnded,
    /// Nothing more is taken from it. What it has asked is answered.
    Leaves,
    /// Everything is said. What it still sends is thrown away until it closes, so that it reads the
    /// last answer.
    Drains,
}

impl<C: Default> Client<C> {
    /// A client who asked `asked` requests under this name before.
    pub(crate) fn new(actor: ActorId, asked: u64) -> Self {
        Self {
            state: C::default(),
            actor,
            stage: Stage::Talks,
            is_held: false,
            is_late: false,
            ends: false,
            is_gone: false,
            hurried: asked,
            asked,
            open: VecDeque::new(),
            asking: 0,
            ready: 0,
            window: WINDOW_START,
        }
    }
}

impl<C> Client<C> {
    /// The id of its last request.
    pub(crate) const fn asked(&self) -> u64 {
        self.asked
    }

    /// Whether its next request may be taken.
    pub(crate) fn may_ask(&self, connection: &Connection) -> bool {
        self.open.len() < self.window && self.unheard(connection) < UNHEARD_BYTES_MAX
    }

    /// Whether its requests are held because it does not read the replies.
    pub(crate) fn is_backed_up(&self, connection: &Connection) -> bool {
        connection.waiting() > 0 && self.unheard(connection) >= UNHEARD_BYTES_MAX
    }

    /// Bytes that wait for it to read them.
    pub(crate) fn unheard(&self, connection: &Connection) -> usize {
        connection.waiting() + self.ready
    }

    /// It asks something in so many bytes: the id of the request.
    pub(crate) fn ask(&mut self, size: usize) -> u64 {
        self.asked += 1;
        self.asking += size;
        self.open.push_back(Open { id: self.asked, size, answer: None });
        self.asked
    }

    /// How many bytes its requests have that are not answered.
    pub(crate) const fn asking(&self) -> usize {
        self.asking
    }

    /// Says what needs no node, after the answers to all that was asked before.
    pub(crate) fn say(&mut self, bytes: Vec<u8>) {
        self.ready += bytes.len();
        self.open.push_back(Open { id: 0, size: 0, answer: Some(bytes) });
    }

    /// Whether this request waits for its answer.
    pub(crate) fn awaits(&self, id: u64) -> bool {
        self.open.iter().any(|open| open.id == id && open.answer.is_none())
    }

    /// The answer to a request has come.
    pub(crate) fn answer(&mut self, id: u64, bytes: Vec<u8>) {
        let fits = (WINDOW_BYTES / bytes.len().max(1)).clamp(1, WINDOW_MAX);
        self.window = (self.window + 1).min(fits);
        if let Some(open) = self.open.iter_mut().find(|open| open.id == id) {
            self.ready += bytes.len();
            self.asking -= open.size;
            open.answer = Some(bytes);
        }
    }

    /// Something else is asked in the place of a request that was answered: its id.
    pub(crate) fn ask_instead(&mut self, id: u64) -> u64 {
        self.asked += 1;
        if let Some(open) = self.open.iter_mut().find(|open| open.id == id) {
            open.id = self.asked;
        }
        self.asked
    }

    /// Nothing that is open will be answered.
    pub(crate) fn forget(&mut self) {
        self.open.clear();
        (self.asking, self.ready) = (0, 0);
        self.stage = Stage::Leaves;
    }

    /// Says what is next, as far as it is known.
    pub(crate) fn tell(&mut self, connection: &mut Connection) {
        while let Some(Open { answer: Some(bytes), .. }) = self.open.front() {
            connection.output().extend_from_slice(bytes);
            self.ready -= bytes.len();
            self.open.pop_front();
        }
    }

    /// Whether it has heard the answers to all that was taken from it.
    pub(crate) fn has_heard_all(&self, connection: &Connection) -> bool {
        self.open.is_empty() && connection.waiting() == 0
    }
}
