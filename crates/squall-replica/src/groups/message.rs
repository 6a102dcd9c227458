//! The messages of a cluster whose state is sharded over groups.

use alloc::borrow::Cow;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use squall_node::binary::{Reader, put_bytes, put_u32, put_u64};
use squall_node::{ActorId, Form, Outgoing, Wire, WireError};
use squall_raft::Term;

use super::versions::{self, QuorumMessage};
use super::{Level, Placement};
use crate::message::ANYWAY;
use crate::record::{put_named_message, read_named_message};

/// A message from a client or another member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message<M> {
    /// A client request or response.
    Client(M),
    /// A read from a client that accepts a stale result.
    Anyway(M),
    /// A client request with an explicit consistency level.
    At(Level, M),
    /// A read of all keys that covers every group, wherever its leader is. Also an announcement for
    /// the subscribers that follow every group.
    AllGroups(M),
    /// An announcement for the subscribers that follow only the groups that this member leads.
    LedGroups(M),
    /// A step of a leaderless request.
    Exchange {
        /// The request's ID at the coordinating member.
        number: u64,
        /// The step.
        step: QuorumMessage,
    },
    /// A message within one group.
    Within {
        /// The group's number.
        group: u16,
        /// The wrapped message.
        word: EncodedMessage,
    },
    /// Gossip about the cluster.
    News(Gossip),
    /// A request to add a member to the cluster or remove one.
    Seat {
        /// The member's name, address or client-facing ID.
        whom: String,
        /// `true` to add the member, `false` to remove it.
        joins: bool,
    },
}

/// A group's message in encoded form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncodedMessage {
    /// The message ID, if this is a request.
    pub msg_id: Option<u64>,
    /// The ID of the request that this message responds to.
    pub in_reply_to: Option<u64>,
    /// The message type.
    pub name: Cow<'static, str>,
    /// The encoding of the body.
    pub form: Form,
    /// The encoded body.
    pub body: Vec<u8>,
}

/// The gossip that each member periodically sends to the others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Gossip {
    /// The address on which the member serves clients.
    pub address: String,
    /// The latest known term and leader of each group.
    pub leaders: Vec<(u16, Term, ActorId)>,
    /// The placement of groups on members.
    pub places: Placement,
}

/// Reserved message names, which binary client messages must not use.
const GROUP_MESSAGE: &str = "within";
const GOSSIP: &str = "news";
const MEMBERSHIP: &str = "seat";
const AT_LEVEL: &str = "at";
const ALL_GROUPS: &str = "all-groups";
const LED_GROUPS: &str = "led-groups";

impl From<&Outgoing> for EncodedMessage {
    fn from(message: &Outgoing) -> Self {
        let Outgoing { msg_id, in_reply_to, form, .. } = *message;
        Self { msg_id, in_reply_to, name: message.name.clone(), form, body: message.body.to_vec() }
    }
}

/// Appends an optional ID. `None` is encoded as `u64::MAX`, which no ID reaches.
fn put_optional_id(out: &mut Vec<u8>, id: Option<u64>) {
    put_u64(out, id.unwrap_or(u64::MAX));
}

fn read_optional_id(from: &mut Reader<'_>) -> Result<Option<u64>, WireError> {
    from.u64().map(|id| (id != u64::MAX).then_some(id))
}

pub(super) fn read_group_id(from: &mut Reader<'_>) -> Result<u16, WireError> {
    let number = from.u32()?;
    u16::try_from(number).map_err(|_| WireError::Malformed("group number out of range".into()))
}

impl<M: Wire> Wire for Message<M> {
    fn name(&self) -> Cow<'static, str> {
        match self {
            Self::Client(message) => message.name(),
            Self::Anyway(_) => ANYWAY.into(),
            Self::At(..) => AT_LEVEL.into(),
            Self::AllGroups(_) => ALL_GROUPS.into(),
            Self::LedGroups(_) => LED_GROUPS.into(),
            Self::Exchange { step, .. } => step.name().into(),
            Self::Within { .. } => GROUP_MESSAGE.into(),
            Self::News(_) => GOSSIP.into(),
            Self::Seat { .. } => MEMBERSHIP.into(),
        }
    }

    fn form(&self) -> Form {
        match self {
            Self::Client(message) => message.form(),
            _ => Form::Binary,
        }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Client(message) => message.encode(out),
            Self::Within { group, word: message } => {
                put_u32(out, (*group).into());
                put_optional_id(out, message.msg_id);
                put_optional_id(out, message.in_reply_to);
                put_bytes(out, message.name.as_bytes());
                out.push(u8::from(message.form == Form::Json));
                put_bytes(out, &message.body);
            }
            Self::Anyway(message) | Self::AllGroups(message) | Self::LedGroups(message) => {
                put_named_message(out, message);
            }
            Self::At(level, request) => {
                put_bytes(out, level.to_string().as_bytes());
                put_named_message(out, request);
            }
            Self::Exchange { number, step } => {
                put_u64(out, *number);
                step.encode(out);
            }
            Self::Seat { whom, joins } => {
                put_bytes(out, whom.as_bytes());
                out.push(u8::from(*joins));
            }
            Self::News(Gossip { address, leaders, places }) => {
                put_bytes(out, address.as_bytes());
                put_u32(
                    out,
                    u32::try_from(leaders.len()).expect("the number of groups fits in a u32"),
                );
                for (group, term, leader) in leaders {
                    put_u32(out, (*group).into());
                    put_u64(out, term.0);
                    put_u32(out, leader.0);
                }
                places.encode(out);
            }
        }
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        if form == Form::Binary && name == GROUP_MESSAGE {
            let mut from = Reader::new(body);
            let (group, msg_id, in_reply_to) = (
                read_group_id(&mut from)?,
                read_optional_id(&mut from)?,
                read_optional_id(&mut from)?,
            );
            let name = Cow::Owned(from.text()?);
            let form = if from.u8()? == 1 { Form::Json } else { Form::Binary };
            let message =
                EncodedMessage { msg_id, in_reply_to, name, form, body: from.bytes()?.to_vec() };
            return from.end().map(|()| Self::Within { group, word: message });
        }
        let wrapper: Option<fn(M) -> Self> = match (form, name) {
            (Form::Binary, ANYWAY) => Some(Self::Anyway),
            (Form::Binary, ALL_GROUPS) => Some(Self::AllGroups),
            (Form::Binary, LED_GROUPS) => Some(Self::LedGroups),
            _ => None,
        };
        if let Some(wrap) = wrapper {
            let mut from = Reader::new(body);
            let message = read_named_message(&mut from)?;
            return from.end().map(|()| wrap(message));
        }
        if form == Form::Binary && name == GOSSIP {
            let mut from = Reader::new(body);
            let (address, count) = (from.text()?, from.u32()?);
            let leader =
                |_| Ok((read_group_id(&mut from)?, Term(from.u64()?), ActorId(from.u32()?)));
            let leaders = (0..count).map(leader).collect::<Result<_, WireError>>()?;
            let places = Placement::decode(&mut from)?;
            return from.end().map(|()| Self::News(Gossip { address, leaders, places }));
        }
        if form == Form::Binary && name == MEMBERSHIP {
            let mut from = Reader::new(body);
            let (member, joins) = (from.text()?, from.u8()? == 1);
            return from.end().map(|()| Self::Seat { whom: member, joins });
        }
        if form == Form::Binary && name == AT_LEVEL {
            let mut from = Reader::new(body);
            let level = from.text()?.parse().map_err(WireError::Malformed)?;
            let request = read_named_message(&mut from)?;
            return from.end().map(|()| Self::At(level, request));
        }
        if form == Form::Binary && versions::RESERVED_NAMES.contains(&name) {
            let mut from = Reader::new(body);
            let (number, step) = (from.u64()?, QuorumMessage::decode(name, &mut from)?);
            return from.end().map(|()| Self::Exchange { number, step });
        }
        M::decode(name, form, body).map(Self::Client)
    }
}
