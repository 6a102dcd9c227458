//! `abd`: a quorum register (Attiya, Bar-Noy and Dolev, JACM 1995; multi-writer version by Lynch
//! and Shvartsman, 1997).
//!
//! - *Write*: query a majority for their tags, choose a larger tag, and store the value and tag on
//!   a majority.
//! - *Read*: query a majority, take the value with the largest tag, store it on a majority, and
//!   respond. Without this *write-back*, a later read could miss the value.
//! - A replica stores the largest tag it has seen and its value, and makes them durable before it
//!   acknowledges them.
//!
//! There is no compare-and-set, because that would require consensus.
//!
//! With `--read-quorum R` and `--write-quorum W`, the register works like Cassandra's instead: each
//! request takes one round, timestamps order the writes, and reads do not write back.

use std::borrow::Cow;

use serde::Deserialize;
use squall_collections::SortedMap;
use squall_node::{
    ActorId, Ctx, Duration, Form, Input, Never, Node, Policy, QuorumOutcome, QuorumRequirement,
    QuorumResult, Sender, View, Wire, WireError, code, to_json_string,
};

use crate::preview::{format_entry, set_preview};
use squall_workload::decode;
use squall_workload::kv;

/// Options for the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// Whether a read writes its result back before responding. Without this, the register is not
    /// linearizable.
    pub write_back: bool,
}

impl Options {
    /// Parses the arguments. The only option is `--no-write-back`.
    ///
    /// # Errors
    /// If any other argument is given.
    pub fn parse(args: &[String]) -> Result<Self, String> {
        match args.iter().find(|arg| *arg != "--no-write-back") {
            None => Ok(Self { write_back: args.is_empty() }),
            Some(arg) => Err(format!("abd accepts only --no-write-back, got {arg:?}")),
        }
    }
}

/// Orders the writes to a key by counter, then by writer, then by the writer's incarnation.
///
/// A node uses each counter value once per incarnation, so no two writes have the same tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Default, Deserialize)]
pub struct Tag(pub u64, pub u32, pub u32);

/// Messages exchanged with clients and replicas. Keys and values are JSON text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A client request or response.
    Kv(kv::Message),
    /// Requests a replica's value for a key.
    Query {
        /// The key.
        key: String,
    },
    /// A replica's value, or `null` with the smallest tag if the key was never written.
    Held {
        /// The value's tag.
        tag: Tag,
        /// The value.
        value: String,
    },
    /// Asks a replica to store a value if it is newer than the current one.
    Store {
        /// The key.
        key: String,
        /// The value's tag.
        tag: Tag,
        /// The value.
        value: String,
    },
    /// Acknowledges that the value, or a newer one, is stored.
    Stored,
}

#[derive(Deserialize)]
struct MessageFields<'b> {
    #[serde(borrow, default)]
    key: Option<Cow<'b, str>>,
    #[serde(default)]
    tag: Tag,
    #[serde(borrow, default)]
    value: Option<Cow<'b, str>>,
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        match self {
            Self::Kv(message) => message.name(),
            Self::Query { .. } => "query".into(),
            Self::Held { .. } => "held".into(),
            Self::Store { .. } => "store".into(),
            Self::Stored => "stored".into(),
        }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let tag =
            |Tag(counter, node, incarnation): &Tag| format!("[{counter},{node},{incarnation}]");
        let body = match self {
            Self::Kv(message) => return message.encode(out),
            Self::Query { key } => {
                format!("{{\"type\":\"query\",\"key\":{}}}", to_json_string(key))
            }
            Self::Held { tag: t, value } => {
                format!(
                    "{{\"type\":\"held\",\"tag\":{},\"value\":{}}}",
                    tag(t),
                    to_json_string(value)
                )
            }
            Self::Store { key, tag: t, value } => format!(
                "{{\"type\":\"store\",\"key\":{},\"tag\":{},\"value\":{}}}",
                to_json_string(key),
                tag(t),
                to_json_string(value)
            ),
            Self::Stored => "{\"type\":\"stored\"}".to_owned(),
        };
        out.extend_from_slice(body.as_bytes());
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        let text = |field: Option<Cow<'_, str>>, name: &str| match field {
            Some(text) => Ok(text.into_owned()),
            None => Err(WireError::Malformed(format!("{name} is missing"))),
        };
        Ok(match name {
            "query" => Self::Query { key: text(decode::<MessageFields<'_>>(body)?.key, "key")? },
            "held" => {
                let MessageFields { tag, value, .. } = decode(body)?;
                Self::Held { tag, value: text(value, "value")? }
            }
            "store" => {
                let MessageFields { key, tag, value } = decode(body)?;
                Self::Store { key: text(key, "key")?, tag, value: text(value, "value")? }
            }
            "stored" => Self::Stored,
            _ => Self::Kv(kv::Message::decode(name, form, body)?),
        })
    }
}

/// The in-memory state of a replica, which mirrors its disk.
#[derive(Clone, Debug, Default)]
pub struct Replica {
    values: SortedMap<String, (Tag, String)>,
    /// The largest counter issued in this incarnation.
    issued: u64,
}

/// The name of a replica's log, which has one record per stored value. `term` is unused.
pub const LOG: &str = "stores";

impl Replica {
    /// Replays a log record.
    pub fn replay(&mut self, payload: &[u8]) {
        if let Ok(Message::Store { key, tag, value }) =
            Message::decode("store", Form::Json, payload)
        {
            self.store_if_newer(key, tag, value);
        }
    }

    /// Returns the value and tag of a key.
    #[must_use]
    pub(crate) fn response_for_read(&self, key: &str) -> Message {
        let held = self.values.get(key).cloned();
        let (tag, value) = held.unwrap_or_else(|| (Tag::default(), "null".to_owned()));
        Message::Held { tag, value }
    }

    /// Returns whether `tag` is newer than the tag stored for `key`.
    #[must_use]
    pub fn is_newer(&self, key: &str, tag: Tag) -> bool {
        self.values.get(key).is_none_or(|(held, _)| *held < tag)
    }

    /// Stores a value if it is newer than the current one.
    pub(crate) fn store_if_newer(&mut self, key: String, tag: Tag, value: String) {
        if self.is_newer(&key, tag) {
            self.values.insert(key, (tag, value));
        }
    }

    /// Returns the largest tag and its value, among the responses and this replica's own state.
    #[must_use]
    pub fn latest(&self, key: &str, answers: &[(ActorId, Message)]) -> (Tag, String) {
        let held = |message: &Message| match message {
            Message::Held { tag, value } => Some((*tag, value.clone())),
            _ => None,
        };
        let answers = answers.iter().filter_map(|(_, answer)| held(answer));
        answers.chain(held(&self.response_for_read(key))).max().unwrap_or_default()
    }

    /// Returns whether any response has a different tag, which means that a write is in progress or
    /// was interrupted.
    #[must_use]
    pub(crate) fn has_incomplete_write(tag: Tag, answers: &[(ActorId, Message)]) -> bool {
        answers
            .iter()
            .any(|(_, answer)| matches!(answer, Message::Held { tag: t, .. } if *t != tag))
    }

    /// Returns the number of keys stored on this replica.
    #[must_use]
    pub fn key_count(&self) -> usize {
        self.values.len()
    }

    /// Returns a unique tag that is greater than `latest`.
    pub(crate) fn next_tag(&mut self, latest: Tag, me: ActorId, incarnation: u32) -> Tag {
        self.issued = self.issued.max(latest.0) + 1;
        Tag(self.issued, me.0, incarnation)
    }
}

/// The ABD node, written in handler style.
#[derive(Clone, Debug)]
pub struct Abd {
    options: Options,
    replica: Replica,
    quorums: Option<Quorums>,
    /// The quorum of the latest round, which includes this node, if `quorums` is set.
    responders: Vec<String>,
}

/// The numbers of replicas that must respond to a request.
#[derive(Clone, Copy, Debug)]
struct Quorums {
    read: usize,
    write: usize,
}

impl Quorums {
    fn parse(args: &[String]) -> Result<Option<Self>, String> {
        if !args.iter().any(|arg| arg.ends_with("-quorum")) {
            return Ok(None);
        }

        let size = |flag: &str| {
            let pair = args.as_chunks::<2>().0.iter().find(|pair| pair[0] == flag)?;
            pair[1].parse().ok().filter(|size| *size > 0)
        };
        match (size("--read-quorum"), size("--write-quorum"), args.len()) {
            (Some(read), Some(write), 4) => Ok(Some(Self { read, write })),
            _ => Err("expected --read-quorum R --write-quorum W, each at least 1".to_owned()),
        }
    }
}

/// The round that a pending request is in.
#[derive(Clone, Debug)]
pub enum Round {
    /// The first round, which queries a majority.
    Asked(Sender, ClientOperation),
    /// The second round, which stores the value on a majority. Holds the response to send
    /// afterwards.
    Stored(Sender, kv::Message),
}

/// The operation that a client requested.
#[derive(Clone, Debug)]
pub enum ClientOperation {
    /// Reads a key.
    Read(String),
    /// Writes a value to a key.
    Write(String, String),
}

/// The coverage goal for reads: a read encounters a write that has not reached every replica.
pub(crate) const HALF_DONE: &str = "a read met a write that was not everywhere";

/// The retry policy for a round. It retries four times in the first second, the client timeout on a
/// fast network, and then backs off. The node cannot know the link latency, and late responses
/// still count, so in total it waits for minutes, longer than any client.
pub const POLICY: Policy = Policy {
    timeout: Duration::from_millis(250),
    retries: 20,
    backoff_min: Duration::from_millis(10),
    backoff_max: Duration::from_secs(60),
    hedge_after: None,
};

impl Abd {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If an argument is unknown.
    pub fn new(args: &[String]) -> Result<Self, String> {
        let quorums = Quorums::parse(args)?;
        let options = match quorums {
            Some(_) => Options { write_back: false },
            None => Options::parse(args)?,
        };
        Ok(Self { options, replica: Replica::default(), quorums, responders: Vec::new() })
    }

    fn start_round(&self, ctx: &mut Ctx<'_, Self>, message: &Message, round: Round) {
        let members = ctx.members().to_vec();
        let required = match (self.quorums, &round) {
            (None, _) => QuorumRequirement::Majority(members.clone()),
            (Some(sizes), Round::Asked(..)) => QuorumRequirement::Count(sizes.read),
            (Some(sizes), Round::Stored(..)) => QuorumRequirement::Count(sizes.write),
        };
        ctx.call_quorum(&members, message, required, POLICY, round);
    }

    /// Stores a value if it is newer. The write is durable before any reply is sent.
    fn persist_if_newer(&mut self, ctx: &mut Ctx<'_, Self>, message: &Message) -> bool {
        let Message::Store { key, tag, value } = message else { return false };
        if !self.replica.is_newer(key, *tag) {
            return true;
        }
        let mut record = Vec::new();
        message.encode(&mut record);
        let is_written = ctx.disk().append(LOG, 0, 0, &record).is_ok();
        if is_written {
            self.replica.store_if_newer(key.clone(), *tag, value.clone());
        }
        is_written
    }

    fn handle_message(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, body: Message) {
        match body {
            // A client request starts by querying a majority.
            Message::Kv(kv::Message::Read { key }) => {
                let query = Message::Query { key: key.clone() };
                self.start_round(ctx, &query, Round::Asked(from, ClientOperation::Read(key)));
            }
            Message::Kv(kv::Message::Write { key, value }) if self.quorums.is_some() => {
                let tag = self.replica.next_tag(Tag(ctx.wall(), 0, 0), ctx.me(), ctx.incarnation());
                let store = Message::Store { key, tag, value };
                self.replicate(ctx, store, (from, kv::Message::WriteOk));
            }
            Message::Kv(kv::Message::Write { key, value }) => {
                let query = Message::Query { key: key.clone() };
                self.start_round(
                    ctx,
                    &query,
                    Round::Asked(from, ClientOperation::Write(key, value)),
                );
            }
            Message::Kv(_) => {
                ctx.refuse(from, code::NOT_SUPPORTED, "this register can read and write only");
            }
            // Another node is querying this replica.
            Message::Query { key } => ctx.reply(from, &self.replica.response_for_read(&key)),
            // Another node is replicating a value.
            Message::Store { .. } => {
                if self.persist_if_newer(ctx, &body) {
                    ctx.reply(from, &Message::Stored);
                } else {
                    ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, "the disk is full");
                }
            }
            Message::Held { .. } | Message::Stored => {}
        }
    }

    fn handle_round_outcome(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        round: Round,
        end: QuorumOutcome<Message>,
    ) {
        let (Round::Asked(client, _) | Round::Stored(client, _)) = round;
        if end.result != QuorumResult::Reached {
            ctx.refuse(client, code::TIMEOUT, "no majority answered");
            return;
        }
        if self.quorums.is_some() {
            let members = end.answers.iter().map(|(id, _)| *id).chain([ctx.me()]);
            let names = members.filter_map(|id| ctx.name(id));
            self.responders = names.map(str::to_owned).collect();
        }

        match round {
            // A majority has responded to the query.
            Round::Asked(client, ClientOperation::Read(key)) => {
                let (tag, value) = self.replica.latest(&key, &end.answers);
                let answer = kv::Message::ReadOk { value: value.clone() };
                ctx.sometimes(Replica::has_incomplete_write(tag, &end.answers), HALF_DONE);
                if tag == Tag::default() || !self.options.write_back {
                    ctx.reply(client, &Message::Kv(answer));
                    return;
                }
                self.replicate(ctx, Message::Store { key, tag, value }, (client, answer));
            }
            Round::Asked(client, ClientOperation::Write(key, value)) => {
                let (latest, _) = self.replica.latest(&key, &end.answers);
                let tag = self.replica.next_tag(latest, ctx.me(), ctx.incarnation());
                let store = Message::Store { key, tag, value };
                self.replicate(ctx, store, (client, kv::Message::WriteOk));
            }
            // A majority has stored the value, so no later read can miss it.
            Round::Stored(client, answer) => ctx.reply(client, &Message::Kv(answer)),
        }
    }

    fn replicate(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        store: Message,
        (client, answer): (Sender, kv::Message),
    ) {
        if self.persist_if_newer(ctx, &store) {
            self.start_round(ctx, &store, Round::Stored(client, answer));
        } else {
            ctx.refuse(client, code::TEMPORARILY_UNAVAILABLE, "the disk is full");
        }
    }
}

impl Node for Abd {
    type Message = Message;
    type Timer = Never;
    type Pending = Round;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            // Restore the stored values from the log.
            Input::Start => {
                let replica = &mut self.replica;
                let read = ctx.disk().read_all(LOG, |record| replica.replay(record.payload));
                // A node must not start without the data that it has acknowledged.
                if let Err(error) = read {
                    ctx.halt(format!("the log of stores cannot be read: {error}"));
                }
            }
            Input::Message { from, body } => self.handle_message(ctx, from, body),
            Input::Quorum { pending, outcome } => self.handle_round_outcome(ctx, pending, outcome),
            Input::Timer(_)
            | Input::Synced(_)
            | Input::Reply { .. }
            | Input::Disk(_)
            | Input::PeerGone { .. }
            | Input::Stop => {}
        }
    }

    fn view(&self, out: &mut View) {
        out.set("keys", self.replica.key_count());

        let Some(Quorums { read, write }) = self.quorums else { return };
        out.set("R", read);
        out.set("W", write);
        set_preview(out, "quorum", &mut self.responders.iter().cloned());
        let mut data = self.replica.values.iter().map(|(key, (_, it))| format_entry(key, it));
        set_preview(out, "data", &mut data);
    }
}
