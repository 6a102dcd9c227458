//! Actor identities: dense ids internally, names at the boundaries.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use squall_collections::SortedMap;

/// The id of an actor in a run: a node, a service or a client. Ids are dense from 0, so that tables
/// can be plain vectors. An actor's name (`n0`, `c3`, `lin-kv`) appears only on the wire and in the
/// trace.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct ActorId(pub u32);

impl ActorId {
    /// Returns the id as an index into a table with one row per actor.
    #[must_use]
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

impl fmt::Debug for ActorId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "@{}", self.0)
    }
}

/// The number of an event in a run. It is the `e` field of the event's trace line, and is displayed
/// as `#41`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EventNo(pub u64);

/// The causal ancestry of an event, used as the key for all random draws about it.
///
/// If two runs differ in one cause, all events that do not descend from that cause get the same
/// draws. This is what makes it possible to shrink schedules.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Lineage(pub u64);

impl Lineage {
    /// Returns the lineage of a child event; `tag` distinguishes it from its siblings.
    #[must_use]
    pub const fn child(self, tag: u64) -> Self {
        Self(crate::mix(self.0.wrapping_add(crate::mix(tag ^ 0x6c69_6e65_6167_6531))))
    }
}

impl fmt::Debug for Lineage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The sender of a message and, for a request, the id to reply to. This is plain data, so a node
/// can store it and reply later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sender {
    /// The actor to reply to.
    pub actor: ActorId,
    /// The `msg_id` of the request, or `None` if the message expects no reply.
    pub msg_id: Option<u64>,
}

/// One node's mapping between actor names and ids.
///
/// - Ids are assigned in insertion order and never change.
/// - Each name has exactly one id.
#[derive(Clone, Debug, Default)]
pub struct Roster {
    names: Vec<Arc<str>>,
    ids: SortedMap<Arc<str>, ActorId>,
}

impl Roster {
    /// Creates an empty roster.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the id of `name`, adding the name if it is new.
    pub fn add(&mut self, name: &str) -> ActorId {
        if let Some(&id) = self.ids.get(name) {
            return id;
        }
        let id = ActorId(u32::try_from(self.names.len()).expect("fewer than 2^32 names"));
        let name: Arc<str> = Arc::from(name);
        self.names.push(Arc::clone(&name));
        self.ids.insert(name, id);
        id
    }

    /// Gives the actor `id` a name that no other actor has.
    pub(crate) fn rename(&mut self, id: ActorId, name: &str) {
        let Some(known) = self.names.get_mut(id.index()) else { return };
        self.ids.remove(known);
        *known = Arc::from(name);
        self.ids.insert(Arc::clone(known), id);
    }

    /// Returns the id of `name`, if known.
    #[must_use]
    pub fn id(&self, name: &str) -> Option<ActorId> {
        self.ids.get(name).copied()
    }

    /// Returns the name of `id`, if known.
    #[must_use]
    pub fn name(&self, id: ActorId) -> Option<&str> {
        self.names.get(id.index()).map(AsRef::as_ref)
    }

    /// Returns the number of names.
    #[must_use]
    pub fn len(&self) -> usize {
        self.names.len()
    }

    /// Returns `true` if the roster has no names.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }
}
