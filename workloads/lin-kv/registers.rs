//! The state machine that Multi-Paxos and PBFT replicate, and the requests that wait for it.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use squall_collections::SortedMap;
use squall_node::{Ctx, Form, Instant, Node, Sender, Wire, WireError, code};
use squall_workload::kv;

/// A message from or to a client, or a protocol message of type `P`.
#[derive(Clone, Debug)]
pub(crate) enum NodeMessage<P> {
    Client(kv::Message),
    Peer(P),
}

impl<P: Wire> Wire for NodeMessage<P> {
    fn name(&self) -> Cow<'static, str> {
        match self {
            Self::Client(message) => message.name(),
            Self::Peer(message) => message.name(),
        }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Client(message) => message.encode(out),
            Self::Peer(message) => message.encode(out),
        }
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        match P::decode(name, form, body) {
            Err(WireError::UnknownName) => kv::Message::decode(name, form, body).map(Self::Client),
            peer => peer.map(Self::Peer),
        }
    }
}

/// The content of a log slot: a command, or `None` for a no-op that fills a gap.
pub(crate) type Entry = Option<Command>;

/// A client's request. Each client has one outstanding request, and its ids increase.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Command {
    client: String,
    id: u64,
    op: Op,
}

/// Keys and values are JSON text.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum Op {
    Read(String),
    Write(String, String),
    Cas { key: String, from: String, to: String, create: bool },
}

impl Command {
    /// Returns the command for a request, or `None` if the message is not a request.
    pub(crate) fn from_request<N: Node>(
        ctx: &Ctx<'_, N>,
        from: Sender,
        body: kv::Message,
    ) -> Option<Self> {
        let op = match body {
            kv::Message::Read { key } => Op::Read(key),
            kv::Message::Write { key, value } => Op::Write(key, value),
            kv::Message::Cas { key, from, to, create } => Op::Cas { key, from, to, create },
            kv::Message::ReadOk { .. } | kv::Message::WriteOk | kv::Message::CasOk => return None,
        };
        // The simulator does not tell nodes the names of clients, but its ids are global.
        let client = ctx.name(from.actor).map_or_else(|| from.actor.0.to_string(), str::to_owned);
        Some(Self { client, id: from.msg_id?, op })
    }
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) enum Response {
    Value(String),
    Written,
    Swapped,
    Missing,
    Mismatch,
}

impl Response {
    pub(crate) fn send<P, N: Node<Message = NodeMessage<P>>>(
        self,
        ctx: &mut Ctx<'_, N>,
        to: Sender,
    ) {
        let reply = match self {
            Self::Value(value) => kv::Message::ReadOk { value },
            Self::Written => kv::Message::WriteOk,
            Self::Swapped => kv::Message::CasOk,
            Self::Missing => return ctx.refuse(to, code::KEY_DOES_NOT_EXIST, "key does not exist"),
            Self::Mismatch => {
                return ctx.refuse(to, code::PRECONDITION_FAILED, "the value differs");
            }
        };
        ctx.reply(to, &NodeMessage::Client(reply));
    }
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Registers {
    values: SortedMap<String, String>,
    /// The id of each client's latest command, and its response.
    latest: SortedMap<String, (u64, Response)>,
}

impl Registers {
    pub(crate) fn read(&self, key: &str) -> Response {
        self.values.get(key).cloned().map_or(Response::Missing, Response::Value)
    }

    /// Returns whether this command, or a later one of its client, has been executed.
    pub(crate) fn has_executed(&self, command: &Command) -> bool {
        self.latest.get(&command.client).is_some_and(|(id, _)| *id >= command.id)
    }

    /// Executes an entry. A command that occurs twice in the log takes effect once.
    pub(crate) fn execute(&mut self, entry: &Entry) {
        let Some(command) = entry.as_ref().filter(|it| !self.has_executed(it)) else { return };
        let response = match &command.op {
            Op::Read(key) => self.read(key),
            Op::Write(key, value) => {
                self.values.insert(key.clone(), value.clone());
                Response::Written
            }
            Op::Cas { key, from, to, create } => match self.values.get(key) {
                None if !create => Response::Missing,
                Some(current) if current != from => Response::Mismatch,
                _ => {
                    self.values.insert(key.clone(), to.clone());
                    Response::Swapped
                }
            },
        };
        self.latest.insert(command.client.clone(), (command.id, response));
    }
}

/// A command that has not been executed yet.
#[derive(Clone, Debug)]
pub(crate) struct PendingCommand {
    pub(crate) command: Command,
    /// The time since which this client has been waiting without any response.
    pub(crate) since: Instant,
    /// The client to respond to, unless another node has forwarded the command.
    client: Option<Sender>,
}

/// The pending commands, at most one per client.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingCommands(SortedMap<String, PendingCommand>);

impl PendingCommands {
    pub(crate) fn add(&mut self, command: Command, client: Option<Sender>, now: Instant) {
        let fresh = PendingCommand { command: command.clone(), since: now, client };
        let known = self.0.entry(command.client.clone()).or_insert(fresh);
        if (command.id, client.is_some()) > (known.command.id, known.client.is_some()) {
            (known.command, known.client) = (command, client);
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &PendingCommand> {
        self.0.values()
    }

    /// Responds to the commands that have been executed, and removes them.
    pub(crate) fn respond_to_executed<P, N>(&mut self, ctx: &mut Ctx<'_, N>, registers: &Registers)
    where
        N: Node<Message = NodeMessage<P>>,
    {
        self.0.retain(|name, PendingCommand { command, client, .. }| {
            if let (Some((id, response)), Some(client)) = (registers.latest.get(name), *client)
                && *id == command.id
            {
                response.clone().send(ctx, client);
            }
            !registers.has_executed(command)
        });
    }
}
