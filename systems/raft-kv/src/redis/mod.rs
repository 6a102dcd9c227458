//! The Redis protocol adapter.

mod commands;
mod expiry;
mod pipeline;
mod replies;
mod scripts;
mod subscribers;
mod subscriptions;
mod transaction;

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use squall_node::{Field, Refusal, View, code};
use squall_replica::Message;
use squall_replica::groups::Level;
use squall_tcp::{Door, Step, Takes};
use squall_wire::resp::{Partial, Reply, read_request, write_reply};

use crate::command_table as table;
use crate::message::Word;
use crate::slots::slot;
use crate::words::Reply as Told;
use commands::{Context, wrong_arity};
pub(crate) use expiry::after as expiry_after;
use pipeline::{Followup, Pipeline};
pub(crate) use scripts::{Script, replace_lock_scripts, translate_for_script, write_result};
pub(crate) use subscribers::Subscribers;
use subscriptions::Subscriptions;
use transaction::{Handled, Session};

/// The protocol adapter for Redis clients.
#[derive(Clone, Copy, Debug, Default)]
pub struct Redis;

/// The Redis adapter with password authentication.
#[derive(Clone)]
pub struct Guarded {
    /// The password check.
    pub knows: Arc<Knows>,
}

/// A function that returns whether a password is valid.
pub type Knows = dyn Fn(&[u8]) -> bool + Send + Sync;

impl fmt::Debug for Guarded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Guarded").finish_non_exhaustive()
    }
}

impl Door for Guarded {
    type Message = Message<Word>;
    type Client = Dialect;

    fn decode(&self, client: &mut Dialect, bytes: &[u8]) -> Step<Message<Word>> {
        client.decode(bytes, Some(&*self.knows))
    }

    fn encode(&self, client: &Dialect, answer: Result<Message<Word>, Refusal>, out: &mut Vec<u8>) {
        Redis.encode(client, answer, out);
    }

    fn is_direct(&self, request: &Message<Word>) -> bool {
        Redis.is_direct(request)
    }

    fn asked(&self, client: &mut Dialect, number: u64) {
        Redis.asked(client, number);
    }

    fn answer(
        &self,
        client: &mut Dialect,
        number: u64,
        answer: Result<Message<Word>, Refusal>,
        out: &mut Vec<u8>,
    ) -> Option<Message<Word>> {
        Redis.answer(client, number, answer, out)
    }

    fn takes(&self, client: &Dialect) -> Takes {
        Redis.takes(client)
    }

    fn announce(&self, client: &Dialect, news: &Message<Word>, out: &mut Vec<u8>) {
        Redis.announce(client, news, out);
    }

    fn shared_version(&self) -> u64 {
        Redis.shared_version()
    }

    fn share(&self, out: &mut Vec<u8>) {
        Redis.share(out);
    }

    fn hear_shared(&self, member: usize, data: &[u8]) {
        Redis.hear_shared(member, data);
    }

    fn full(&self) -> Vec<u8> {
        Redis.full()
    }

    fn overflow(&self) -> Vec<u8> {
        Redis.overflow()
    }

    fn serves_half_closed(&self) -> bool {
        Redis.serves_half_closed()
    }

    fn summary(&self, node: &View) -> Option<String> {
        Redis.summary(node)
    }

    fn show(&self, client: &Dialect, node: &View, out: &mut Vec<u8>) {
        Redis.show(client, node, out);
    }
}

/// Per-connection state: the negotiated options and the partially received request.
#[derive(Clone, Debug, Default)]
pub struct Dialect {
    is_third: bool,
    /// Whether the member belongs to a cluster, which enables the `CLUSTER` commands.
    is_in_cluster: bool,
    looks: Looks,
    named: String,
    /// The client accepts stale reads if no leader can be reached.
    takes_old: bool,
    /// The consistency level that the client has chosen, if any.
    level: Option<Level>,
    subscriptions: Subscriptions,
    /// Whether the client has authenticated.
    is_known: bool,
    transaction: Session,
    pipeline: Pipeline,
    partial: Partial,
}

/// An administrative command that is handled from the member's status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Looks {
    /// `INFO`
    #[default]
    Info,
    /// `CLUSTER INFO`
    Cluster,
    /// `CLUSTER SLOTS`: the mapping of slots to members.
    Slots,
    /// `CLUSTER SHARDS`: the mapping of slots to members, grouped by shard.
    Shards,
    /// `CLUSTER NODES`: all members.
    Nodes,
    /// `CLUSTER MYID`: this member's id.
    Id,
    /// `CLUSTER MEET`: adds the [named](Dialect::named) member.
    Meet,
    /// `CLUSTER FORGET`: removes the named member.
    Forget,
}

impl Door for Redis {
    type Message = Message<Word>;
    type Client = Dialect;

    fn decode(&self, client: &mut Dialect, bytes: &[u8]) -> Step<Message<Word>> {
        client.decode(bytes, None)
    }

    fn encode(&self, client: &Dialect, answer: Result<Message<Word>, Refusal>, out: &mut Vec<u8>) {
        match answer {
            Ok(Message::Client(word)) => replies::write(out, &word, client.is_third),
            Ok(_) => {
                let text = "ERR unexpected response from the node";
                write_reply(out, Reply::Error(text), client.is_third);
            }
            // The blocking command timed out.
            Err(refusal) if refusal.code == code::NOT_YET => {
                replies::write(out, &Word::Reply(Told::NoList), client.is_third);
            }
            Err(refusal) => {
                write_reply(out, Reply::Error(&replies::refused(&refusal)), client.is_third);
            }
        }
    }

    fn is_direct(&self, request: &Message<Word>) -> bool {
        matches!(request, Message::Client(word) if word.is_plain())
    }

    fn asked(&self, client: &mut Dialect, number: u64) {
        client.transaction.asked(number);
        client.pipeline.asked(number);
    }

    fn answer(
        &self,
        client: &mut Dialect,
        number: u64,
        answer: Result<Message<Word>, Refusal>,
        out: &mut Vec<u8>,
    ) -> Option<Message<Word>> {
        let since = match &answer {
            Ok(Message::Client(Word::Watched(since))) => Some(*since),
            _ => None,
        };
        client.transaction.answered(number, since);
        match (client.pipeline.answered(number), answer) {
            (Some(Followup::Fallback(read)), Err(refusal))
                if refusal.code == code::TEMPORARILY_UNAVAILABLE =>
            {
                return Some(Message::Anyway(read));
            }
            (Some(Followup::Merge(local)), Ok(Message::Client(Word::Results(Some(results))))) => {
                replies::write_results(out, &results, &local, client.is_third);
            }
            (_, answer) => self.encode(client, answer, out),
        }
        None
    }

    fn takes(&self, client: &Dialect) -> Takes {
        let waits = client.transaction.waits() || client.pipeline.is_draining();
        if waits { Takes::Later } else { Takes::Next }
    }

    fn overflow(&self) -> Vec<u8> {
        let mut out = Vec::new();
        let text = "ERR the pipeline is too long: the remaining commands were not executed";
        write_reply(&mut out, Reply::Error(text), false);
        out
    }

    fn serves_half_closed(&self) -> bool {
        true
    }

    fn announce(&self, client: &Dialect, news: &Message<Word>, out: &mut Vec<u8>) {
        if let Message::Client(Word::Values(messages)) = news {
            client.subscriptions.tell(messages, client.is_third, out);
        }
    }

    fn shared_version(&self) -> u64 {
        subscribers::version()
    }

    fn share(&self, out: &mut Vec<u8>) {
        subscribers::encode(out);
    }

    fn hear_shared(&self, member: usize, data: &[u8]) {
        subscribers::hear(member, data);
    }

    fn full(&self) -> Vec<u8> {
        let mut out = Vec::new();
        write_reply(&mut out, Reply::Error("ERR max number of clients reached"), false);
        out
    }

    fn summary(&self, node: &View) -> Option<String> {
        squall_replica::summary(node)
    }

    fn show(&self, client: &Dialect, node: &View, out: &mut Vec<u8>) {
        let mut text =
            format!("# Server\r\nredis_version:7.0.15\r\nredis_mode:{}\r\n", client.mode());
        text.push_str(concat!("squall_version:", env!("CARGO_PKG_VERSION"), "\r\n"));
        // Every member accepts writes, so each reports itself as a primary.
        text.push_str("# Replication\r\nrole:master\r\nconnected_slaves:0\r\n");
        text.push_str("# Persistence\r\nloading:0\r\n# Cluster\r\n");
        text.push_str(&format!("cluster_enabled:{}\r\n", u8::from(client.is_in_cluster)));
        if client.is_in_cluster {
            return write_reply(out, Reply::Bulk(text.as_bytes()), client.is_third);
        }
        text.push_str("# Raft\r\n");
        for (name, field) in &node.fields {
            let value = match field {
                Field::Int(n) => n.to_string(),
                Field::Count(n) => n.to_string(),
                Field::Text(text) => text.clone(),
                Field::Flag(flag) => flag.to_string(),
                Field::Gone => continue,
            };
            text.push_str(&format!("raft_{name}:{value}\r\n"));
        }
        write_reply(out, Reply::Bulk(text.as_bytes()), client.is_third);
    }
}

const ONE_SETTING: &str = "ERR CONFIG SET supports only notify-keyspace-events";
/// The error that a single-group member returns when a client chooses a consistency level.
pub(crate) const NO_LEVELS: &str = "consistency levels require `squall run store`";

/// Commands allowed before authentication. The last two are the start of an HTTP request.
const WITHOUT_PASSWORD: [&str; 6] = ["auth", "hello", "reset", "quit", "post", "host:"];

impl Dialect {
    /// Marks the member as part of a cluster, whose door handles the commands in
    /// [`looks`](Self::looks).
    pub const fn join_cluster(&mut self) {
        self.is_in_cluster = true;
    }

    /// Returns the client's most recent administrative command.
    #[must_use]
    pub const fn looks(&self) -> Looks {
        self.looks
    }

    /// Returns the address or id of the member that the last `CLUSTER MEET` or `FORGET` named.
    #[must_use]
    pub fn named(&self) -> &str {
        &self.named
    }

    /// Returns whether the client has selected RESP3.
    #[must_use]
    pub const fn is_third(&self) -> bool {
        self.is_third
    }

    /// Returns whether the client has any subscriptions.
    #[must_use]
    pub fn listens(&self) -> bool {
        self.subscriptions.count() > 0
    }

    /// Returns the client's chosen consistency level. Only a cluster's door supports levels.
    #[must_use]
    pub const fn level(&self) -> Option<Level> {
        self.level
    }

    /// Handles `SQ.LEVEL [level]`, which sets or reports the consistency level.
    fn choose_level<M>(&mut self, used: usize, name: Option<&str>) -> Step<M> {
        let level = match name {
            _ if !self.is_in_cluster => Err(NO_LEVELS.to_owned()),
            None => {
                let name = self.level.map_or_else(|| "default".to_owned(), |it| it.to_string());
                return self.say(used, Reply::Bulk(name.as_bytes()));
            }
            Some("default") => Ok(None),
            Some(name) => name.parse().map(Some),
        };
        match level {
            Ok(level) => {
                self.level = level;
                self.say(used, Reply::Simple("OK"))
            }
            Err(why) => self.say(used, Reply::Error(&format!("ERR {why}"))),
        }
    }

    /// Makes the request that was just decoded run alone. Returns `false` if earlier requests are
    /// still open: the door must then leave the request to be decoded again.
    pub const fn serialize(&mut self) -> bool {
        self.pipeline.drain()
    }

    /// Returns the keys that the client is about to watch.
    #[must_use]
    pub fn watching(&self) -> &[Vec<u8>] {
        self.transaction.watching()
    }

    const fn mode(&self) -> &'static str {
        if self.is_in_cluster { "cluster" } else { "standalone" }
    }

    /// Handles a `CLUSTER` subcommand.
    fn cluster<M>(&mut self, used: usize, what: &str, args: &[&[u8]]) -> Step<M> {
        let text = |arg: &[u8]| String::from_utf8_lossy(arg).into_owned();
        match (what, args) {
            _ if !self.is_in_cluster => {
                self.say(used, Reply::Error("ERR This instance has cluster support disabled"))
            }
            ("keyslot", [key]) => self.say(used, Reply::Integer(slot(key).into())),
            ("forget", [node]) => {
                (self.looks, self.named) = (Looks::Forget, text(node));
                Step::Look { used }
            }
            ("meet", [host, port, ..]) => {
                (self.looks, self.named) = (Looks::Meet, format!("{}:{}", text(host), text(port)));
                Step::Look { used }
            }
            _ => self.look(used, what, args.is_empty()),
        }
    }

    /// Handles the `CLUSTER` subcommands that take no arguments.
    fn look<M>(&mut self, used: usize, what: &str, is_alone: bool) -> Step<M> {
        let looks = match what {
            "info" => Looks::Cluster,
            "slots" => Looks::Slots,
            "shards" => Looks::Shards,
            "nodes" => Looks::Nodes,
            "myid" => Looks::Id,
            _ => return self.say(used, Reply::Error("ERR unknown subcommand for 'cluster'")),
        };
        if !is_alone {
            let text = format!("ERR wrong number of arguments for 'cluster|{what}' command");
            return self.say(used, Reply::Error(&text));
        }
        self.looks = looks;
        Step::Look { used }
    }

    /// Decodes the next request. If `knows` is given, the client must authenticate first.
    fn decode(&mut self, bytes: &[u8], knows: Option<&Knows>) -> Step<Message<Word>> {
        let request = match read_request(&mut self.partial, bytes) {
            Ok(Some(request)) => request,
            Ok(None) => return Step::More,
            Err(error) => {
                let mut last = Vec::new();
                write_reply(&mut last, Reply::Error(&format!("ERR {error}")), self.is_third);
                return Step::Close { bytes: last };
            }
        };
        let used = request.used;
        let parts: Vec<&[u8]> = request.parts.into_iter().map(|part| &bytes[part]).collect();
        let Some((name, args)) = parts.split_first() else {
            return Step::Say { used, bytes: Vec::new() };
        };
        let mut buffer = [0; NAME_BYTES];
        let name = lowercase(name, &mut buffer);
        if knows.is_some() && !self.is_known && !WITHOUT_PASSWORD.contains(&&*name) {
            return self.say(used, Reply::Error("NOAUTH Authentication required."));
        }
        let context = Context { is_third: self.is_third, is_in_cluster: self.is_in_cluster };
        match self.transaction.hear(&name, args, context) {
            Some(Handled::Reply(reply)) => return self.say(used, reply),
            Some(Handled::Error(text)) => return self.say(used, Reply::Error(&text)),
            Some(Handled::Local(local)) => {
                let mut bytes = Vec::new();
                replies::write_results(&mut bytes, &[], &local, self.is_third);
                return Step::Say { used, bytes };
            }
            Some(Handled::Ask(word, local)) => {
                self.pipeline.expect(true, (!local.is_empty()).then_some(Followup::Merge(local)));
                return Step::Ask { used, request: Message::Client(word) };
            }
            None => {}
        }
        if let Some(bytes) = self.subscriptions.hear(&name, args, self.is_third) {
            return Step::Say { used, bytes };
        }
        match commands::asked(&name, args, context) {
            Some(Ok(word)) => {
                if name.starts_with('b') && !name.starts_with("bit") {
                    self.transaction.wait();
                }
                let is_read = matches!(word, Word::Get(_) | Word::Ask(_));
                let fallback =
                    (self.takes_old && is_read).then(|| Followup::Fallback(word.clone()));
                self.pipeline.expect(!is_read, fallback);
                Step::Ask { used, request: Message::Client(word) }
            }
            Some(Err(text)) => self.say(used, Reply::Error(&text)),
            None => self.greet((used, knows), &name, &parts),
        }
    }

    fn say<M>(&self, used: usize, reply: Reply<'_>) -> Step<M> {
        let mut bytes = Vec::new();
        write_reply(&mut bytes, reply, self.is_third);
        Step::Say { used, bytes }
    }

    /// Handles `CONFIG GET` for the persistence settings that `redis-benchmark` queries. Other
    /// settings are reported as absent.
    fn fixed_setting<M>(&self, used: usize, name: &str) -> Step<M> {
        let value = match name {
            "save" => "",
            "appendonly" => "yes",
            "appendfsync" => "always",
            _ => return self.say(used, Reply::Map(0)),
        };
        let mut bytes = Vec::new();
        for reply in [Reply::Map(1), Reply::Bulk(name.as_bytes()), Reply::Bulk(value.as_bytes())] {
            write_reply(&mut bytes, reply, self.is_third);
        }
        Step::Say { used, bytes }
    }

    /// Handles connection and server commands, such as `PING`, `HELLO` and `AUTH`.
    fn greet<M>(
        &mut self,
        (used, knows): (usize, Option<&Knows>),
        name: &str,
        parts: &[&[u8]],
    ) -> Step<M> {
        let args = &parts[1..];
        let word = |at: usize| args.get(at).map(|arg| String::from_utf8_lossy(arg).to_lowercase());
        let first = word(0).unwrap_or_default();
        match (name, args) {
            ("ping", []) => self.say(used, Reply::Simple("PONG")),
            ("ping" | "echo", [text]) => self.say(used, Reply::Bulk(text)),
            ("info", _) => {
                self.looks = Looks::Info;
                Step::Look { used }
            }
            ("cluster", [_, rest @ ..]) => self.cluster(used, &first, rest),
            ("readonly" | "readwrite", []) => {
                self.takes_old = name == "readonly";
                self.say(used, Reply::Simple("OK"))
            }
            ("sq.level", [] | [_]) => self.choose_level(used, word(0).as_deref()),
            ("asking", []) if self.is_in_cluster => self.say(used, Reply::Simple("OK")),
            ("hello", _) => self.hello((used, knows), args),
            ("auth", [_, ..]) => match authenticated(args, knows) {
                Ok(()) => {
                    self.is_known = true;
                    self.say(used, Reply::Simple("OK"))
                }
                Err(text) => self.say(used, Reply::Error(text)),
            },
            ("reset", []) => {
                let pipeline = std::mem::take(&mut self.pipeline);
                *self = Self { is_in_cluster: self.is_in_cluster, pipeline, ..Self::default() };
                self.say(used, Reply::Simple("RESET"))
            }
            ("script", [_, rest @ ..]) => {
                Step::Say { used, bytes: scripts::manage(&first, rest, self.is_third) }
            }
            ("pubsub", [_, rest @ ..]) => {
                Step::Say { used, bytes: subscribers::describe(&first, rest) }
            }
            ("time", []) => Step::Say { used, bytes: scripts::time() },
            ("ping" | "echo" | "auth" | "reset" | "sq.level" | "script" | "time", _) => {
                self.say(used, Reply::Error(&wrong_arity(name)))
            }
            ("client", _) if ["setinfo", "setname"].contains(&&*first) => {
                self.say(used, Reply::Simple("OK"))
            }
            ("client", _) if first == "getname" => self.say(used, Reply::Null),
            ("command", _) => Step::Say { used, bytes: table::list(args, self.is_third) },
            ("config", _) if first == "get" => {
                self.fixed_setting(used, &word(1).unwrap_or_default())
            }
            ("config", _) if first == "set" => self.say(used, Reply::Error(ONE_SETTING)),
            ("select", [b"0"]) => self.say(used, Reply::Simple("OK")),
            ("select", _) => self.say(used, Reply::Error("ERR DB index is out of range")),
            // This looks like HTTP, which may be a cross-protocol request from a web page.
            ("post" | "host:", _) => Step::Close { bytes: Vec::new() },
            ("quit", _) => {
                let mut bytes = Vec::new();
                write_reply(&mut bytes, Reply::Simple("OK"), self.is_third);
                Step::Close { bytes }
            }
            _ => self.say(used, Reply::Error(&unknown(parts))),
        }
    }

    /// Handles `HELLO [version [AUTH user password] [SETNAME name]]`. Nothing changes unless all
    /// arguments are valid.
    fn hello<M>(&mut self, (used, knows): (usize, Option<&Knows>), args: &[&[u8]]) -> Step<M> {
        let is_third = match args.first().copied() {
            None => self.is_third,
            Some(b"2") => false,
            Some(b"3") => true,
            Some(other) => {
                let is_number = !other.is_empty() && other.iter().all(u8::is_ascii_digit);
                return self.say(
                    used,
                    Reply::Error(match is_number {
                        true => "NOPROTO unsupported protocol version",
                        false => "ERR Protocol version is not an integer or out of range",
                    }),
                );
            }
        };
        let mut is_known = self.is_known;
        let mut options = args.get(1..).unwrap_or_default();
        while let [option, rest @ ..] = options {
            options = match (option.to_ascii_lowercase().as_slice(), rest) {
                (b"auth", [user, password, rest @ ..]) => {
                    if let Err(text) = authenticated(&[user, password], knows) {
                        return self.say(used, Reply::Error(text));
                    }
                    is_known = true;
                    rest
                }
                (b"setname", [_, rest @ ..]) => rest,
                _ => {
                    let option = String::from_utf8_lossy(&option[..option.len().min(40)]);
                    let text = format!("ERR Syntax error in HELLO option '{option}'");
                    return self.say(used, Reply::Error(&text));
                }
            };
        }
        if knows.is_some() && !is_known {
            let text = "NOAUTH HELLO must be called with the client already authenticated, \
                        otherwise the HELLO <proto> AUTH <user> <pass> option can be used";
            return self.say(used, Reply::Error(text));
        }
        (self.is_third, self.is_known) = (is_third, is_known);
        let mut bytes = Vec::new();
        let mut say = |reply: Reply<'_>| write_reply(&mut bytes, reply, self.is_third);
        say(Reply::Map(7));
        for (name, value) in [("server", "redis"), ("version", "7.0.15")] {
            say(Reply::Bulk(name.as_bytes()));
            say(Reply::Bulk(value.as_bytes()));
        }
        for (name, value) in [("proto", if self.is_third { 3 } else { 2 }), ("id", 1)] {
            say(Reply::Bulk(name.as_bytes()));
            say(Reply::Integer(value));
        }
        for (name, value) in [("mode", self.mode()), ("role", "master")] {
            say(Reply::Bulk(name.as_bytes()));
            say(Reply::Bulk(value.as_bytes()));
        }
        say(Reply::Bulk(b"modules"));
        say(Reply::Array(0));
        Step::Say { used, bytes }
    }
}

/// Command names up to this length are converted without an allocation.
const NAME_BYTES: usize = 24;

fn lowercase<'b>(name: &[u8], buffer: &'b mut [u8; NAME_BYTES]) -> Cow<'b, str> {
    let Some(lower) = buffer.get_mut(..name.len()) else {
        return String::from_utf8_lossy(name).to_ascii_lowercase().into();
    };
    lower.iter_mut().zip(name).for_each(|(to, from)| *to = from.to_ascii_lowercase());
    String::from_utf8_lossy(lower)
}

/// Returns the error message for an unknown command.
fn unknown(parts: &[&[u8]]) -> String {
    let quoted = |part: &&[u8]| {
        let part = String::from_utf8_lossy(&part[..part.len().min(40)]);
        format!("'{part}'")
    };
    let mut text = format!("ERR unknown command {}, with args beginning with: ", quoted(&parts[0]));
    parts[1..].iter().take(4).for_each(|part| text.extend([&quoted(part), " "]));
    text
}

/// Checks the credentials of the only user, `default`. If `knows` is `None`, any password is
/// accepted, as in a Redis server without passwords.
fn authenticated(args: &[&[u8]], knows: Option<&Knows>) -> Result<(), &'static str> {
    match (args, knows) {
        ([password] | [b"default", password], Some(knows)) if knows(password) => Ok(()),
        ([_], None) => Err("ERR AUTH <password> called without any password configured for the \
                            default user. Are you sure your configuration is correct?"),
        ([b"default", _], None) => Ok(()),
        ([_] | [_, _], _) => Err("WRONGPASS invalid username-password pair or user is disabled."),
        _ => Err("ERR syntax error"),
    }
}
