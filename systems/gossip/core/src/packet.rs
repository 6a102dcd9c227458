//! The packets that members exchange.

use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::TEXT_BYTES_MAX;

/// The room for claims in one packet, in bytes. With the rest, it fits a 1,400-byte datagram.
pub(crate) const CLAIM_BYTES_MAX: usize = 1_000;
/// The size of a claim's numbers and lengths.
const CLAIM_OVERHEAD: usize = 12;

/// A member's name, which is unique in its group, and its address, which only the host interprets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    pub(crate) name: Arc<str>,
    pub(crate) address: Arc<str>,
}

impl Identity {
    /// Returns `None` unless both have 1 to [`TEXT_BYTES_MAX`] bytes.
    #[must_use]
    pub fn new(name: &str, address: &str) -> Option<Self> {
        let is_valid = [name, address].iter().all(|it| (1..=TEXT_BYTES_MAX).contains(&it.len()));
        is_valid.then(|| Self { name: name.into(), address: address.into() })
    }

    /// Returns the name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the address.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }
}

/// A member's state. At the same incarnation, a later variant overrides an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// It responds.
    Alive,
    /// It has missed a probe, and can still refute that.
    Suspect,
    /// It did not refute a suspicion in time.
    Dead,
    /// It has announced its departure.
    Left,
}

impl State {
    /// Returns the state's name in lower case.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Suspect => "suspect",
            Self::Dead => "dead",
            Self::Left => "left",
        }
    }

    /// Returns whether a member in this state is part of the group.
    #[must_use]
    pub const fn is_live(self) -> bool {
        matches!(self, Self::Alive | Self::Suspect)
    }
}

/// A statement about one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The member.
    pub member: Identity,
    /// A number that only the member raises. A higher one overrides all claims with a lower one.
    pub incarnation: u64,
    /// The member's state.
    pub state: State,
    /// The name of the member that suspected it, or declared it dead.
    pub accuser: Option<Arc<str>>,
}

impl Claim {
    pub(crate) fn overrides(&self, other: &Self) -> bool {
        (self.incarnation, self.state) > (other.incarnation, other.state)
    }

    pub(crate) fn encoded_len(&self) -> usize {
        let accuser = self.accuser.as_ref().map_or(0, |name| name.len());
        CLAIM_OVERHEAD + self.member.name.len() + self.member.address.len() + accuser
    }
}

/// One datagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Packet {
    /// The sender's claim about itself.
    pub sender: Claim,
    /// The packet's purpose.
    pub body: Body,
    /// Claims about other members.
    pub claims: Vec<Claim>,
}

/// The purpose of a packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// A probe of the member with this name. Another member at the same address ignores it.
    Ping(u32, Arc<str>),
    /// A request to probe this member on the sender's behalf.
    PingFor(u32, Identity),
    /// The probed member has responded.
    Ack(u32),
    /// The probed member has not responded to the helper. This shows that the helper is reachable.
    Nack(u32),
    /// Only the claims matter.
    Gossip,
    /// A request for the part of the view after this name, unless the view has this digest.
    Pull(Arc<str>, u64),
    /// The claims are the part of the view after the first name. If more follow, they come after
    /// the second.
    Page(Arc<str>, Option<Arc<str>>),
}
