//! The messages that a member receives.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use squall_node::binary::{Reader, put_u64};
use squall_node::{ActorId, Form, Wire, WireError};
use squall_raft::{Index, Members, Term};

use crate::record::{
    Departure, ForwardedRequest, RequestId, put_named_message, read_named_message,
};

/// A message from a client or another member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message<M> {
    /// A client request or response.
    Client(M),
    /// A read that accepts a stale result, and is served from the local state.
    Anyway(M),
    /// A Raft message.
    Member(squall_raft::Message),
    /// A client request that another member has forwarded to the leader.
    Forward(ForwardedRequest<M>),
    /// A client request relayed by a member outside the group. It is served as if the client were
    /// connected here.
    Proxy(ForwardedRequest<M>),
    /// The leader's response to a forwarded read: the follower can serve it once it has applied
    /// this entry.
    ReadIndex {
        /// The read index.
        index: Index,
        /// Whether the follower is known to have the committed entry.
        is_there: bool,
    },
    /// The response of a member that is not the leader. The request had no effect.
    Elsewhere,
    /// Asks the leader to log that clients have disconnected from a member.
    Departure(Departure),
    /// A rebalancing action for the leader. It is accepted only from the member itself.
    Wish(RebalanceAction),
    /// The leader's reading of the group clock.
    Time {
        /// The leader's term.
        term: Term,
        /// The time in milliseconds.
        time_ms: u64,
    },
}

/// A rebalancing action for a leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RebalanceAction {
    /// Transfers leadership to this member.
    HandOver(ActorId),
    /// Changes the group's membership.
    Members(Members),
}

/// Reserved message names, which binary client messages must not use.
const FORWARD: &str = "forward";
const READ_INDEX: &str = "read-index";
const NOT_LEADER_NAME: &str = "elsewhere";
const DEPARTURE: &str = "departure";
const TIME: &str = "time";
const REBALANCE_NAME: &str = "wish";
const PROXY: &str = "proxy";
const FORWARD_ASYNC: &str = "forward-async";
const PROXY_ASYNC: &str = "proxy-async";
pub(crate) const ANYWAY: &str = "anyway";

impl<M> Message<M> {
    /// Returns whether this is a client's request, which cannot change the member's role.
    pub(crate) const fn is_request(&self) -> bool {
        matches!(self, Self::Client(_) | Self::Anyway(_) | Self::Forward(_) | Self::Proxy(_))
    }
}

impl<M> From<squall_raft::Message> for Message<M> {
    fn from(message: squall_raft::Message) -> Self {
        Self::Member(message)
    }
}

impl<M: Wire> Wire for Message<M> {
    fn name(&self) -> Cow<'static, str> {
        match self {
            Self::Client(message) => message.name(),
            Self::Anyway(_) => ANYWAY.into(),
            Self::Member(message) => message.name(),
            Self::Forward(forward) if forward.is_async => FORWARD_ASYNC.into(),
            Self::Forward(_) => FORWARD.into(),
            Self::ReadIndex { .. } => READ_INDEX.into(),
            Self::Elsewhere => NOT_LEADER_NAME.into(),
            Self::Departure(_) => DEPARTURE.into(),
            Self::Time { .. } => TIME.into(),
            Self::Wish(_) => REBALANCE_NAME.into(),
            Self::Proxy(forward) if forward.is_async => PROXY_ASYNC.into(),
            Self::Proxy(_) => PROXY.into(),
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
            Self::Anyway(message) => put_named_message(out, message),
            Self::Member(message) => message.encode(out),
            Self::Forward(forward) | Self::Proxy(forward) => forward.encode(out),
            Self::ReadIndex { index, is_there } => {
                put_u64(out, index.0);
                out.push(u8::from(*is_there));
            }
            // This message is never sent over the network.
            Self::Wish(_) => {}
            Self::Elsewhere => {}
            Self::Departure(departure) => departure.encode(out),
            Self::Time { term, time_ms } => {
                put_u64(out, term.0);
                put_u64(out, *time_ms);
            }
        }
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        let forward =
            |is_async| ForwardedRequest::decode(body).map(|it| ForwardedRequest { is_async, ..it });
        if form == Form::Binary && matches!(name, FORWARD | FORWARD_ASYNC) {
            return forward(name == FORWARD_ASYNC).map(Self::Forward);
        }
        if form == Form::Binary && matches!(name, PROXY | PROXY_ASYNC) {
            return forward(name == PROXY_ASYNC).map(Self::Proxy);
        }
        if form == Form::Binary && name == ANYWAY {
            let mut from = Reader::new(body);
            let question = read_named_message(&mut from)?;
            return from.end().map(|()| Self::Anyway(question));
        }
        if form == Form::Binary && name == READ_INDEX {
            let mut from = Reader::new(body);
            let (index, is_there) = (Index(from.u64()?), from.u8()? == 1);
            return from.end().map(|()| Self::ReadIndex { index, is_there });
        }
        if form == Form::Binary && name == NOT_LEADER_NAME && body.is_empty() {
            return Ok(Self::Elsewhere);
        }
        if form == Form::Binary && name == DEPARTURE {
            let mut from = Reader::new(body);
            let departure = Departure::decode(&mut from)?;
            return from.end().map(|()| Self::Departure(departure));
        }
        if form == Form::Binary && name == TIME {
            let mut from = Reader::new(body);
            let (term, time_ms) = (Term(from.u64()?), from.u64()?);
            return from.end().map(|()| Self::Time { term, time_ms });
        }
        match squall_raft::Message::decode(name, form, body) {
            Err(WireError::UnknownName) => M::decode(name, form, body).map(Self::Client),
            message => message.map(Self::Member),
        }
    }
}

/// Describes a message between members, for example `append, term 3, 2 entries after 7`. Returns
/// `None` for an unrecognized message.
#[must_use]
pub fn describe(name: &str, body: &[u8]) -> Option<String> {
    if name == READ_INDEX {
        let index = Reader::new(body).u64().ok()?;
        return Some(format!("{READ_INDEX}, entry {index}"));
    }
    if matches!(name, FORWARD | FORWARD_ASYNC | PROXY | PROXY_ASYNC) {
        let id = RequestId::decode(&mut Reader::new(body)).ok()?;
        let number = id.number.map_or_else(String::new, |number| format!(" {number}"));
        return Some(format!("{name}, request{number} from {}", id.owner.client));
    }
    if name == NOT_LEADER_NAME {
        return Some(NOT_LEADER_NAME.into());
    }
    if name == TIME {
        let time_ms = Reader::new(body.get(8..)?).u64().ok()?;
        return Some(format!("{TIME}, {time_ms} ms"));
    }
    if name == DEPARTURE {
        return Some(match Departure::decode(&mut Reader::new(body)).ok()? {
            Departure::Client { owner, .. } => format!("{DEPARTURE} of {}", owner.client),
            Departure::Era { .. } => format!("{DEPARTURE} of all former clients"),
        });
    }
    squall_raft::Message::decode(name, Form::Binary, body).ok().map(|message| message.to_string())
}
