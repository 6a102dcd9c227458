//! The Redis protocol: a connection's state, and the translation of its requests.

mod adapter;
mod cluster;
mod command_info;
mod commands;
mod connection;
mod pipeline;
mod replies;
mod scripts;
mod subscribers;
mod subscriptions;
mod transaction;

use std::borrow::Cow;

use squall_replica::Message;
use squall_replica::groups::Level;
use squall_tcp::Step;
use squall_wire::resp::{Partial, Reply, read_request, write_reply};

use crate::commands::Context;
use crate::message::Word;
use crate::store::resolve_request;
use crate::words::databases::SELECT;
pub use adapter::{Guarded, Knows, Redis};
use pipeline::{Followup, Pipeline};
pub(crate) use scripts::{
    COMMANDS as SCRIPT_COMMANDS, Script, replace_lock_scripts, translate_for_script, write_result,
};
pub(crate) use subscribers::{Subscribers, receivers};
use subscriptions::Subscriptions;
use transaction::{Handled, Session};

/// Per-connection state: the negotiated options and the partially received request.
#[derive(Clone, Debug, Default)]
pub struct Dialect {
    is_third: bool,
    /// Whether the member belongs to a cluster, which enables the `CLUSTER` commands.
    is_in_cluster: bool,
    /// The selected database.
    database: u8,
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

    /// Makes the request that was just decoded run alone. Returns `false` if earlier requests are
    /// still open: the door must then leave the request to be decoded again.
    pub const fn serialize(&mut self) -> bool {
        self.pipeline.drain()
    }

    /// Returns whether the previous request was a `PUBLISH`.
    #[must_use]
    pub const fn has_just_published(&self) -> bool {
        self.pipeline.publishes[1]
    }

    /// Returns the keys that the client is about to watch.
    #[must_use]
    pub fn watching(&self) -> &[Vec<u8>] {
        self.transaction.watching()
    }

    const fn mode(&self) -> &'static str {
        if self.is_in_cluster { "cluster" } else { "standalone" }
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
        let (used, mut short) = (request.used, [&bytes[..0]; SHORT_PARTS_MAX]);
        let parts = request.parts.iter().map(|part| &bytes[part.clone()]);
        let step = if let Some(short) = short.get_mut(..parts.len()) {
            short.iter_mut().zip(parts).for_each(|(slot, part)| *slot = part);
            self.translate(short, used, knows)
        } else {
            self.translate(&parts.collect::<Vec<_>>(), used, knows)
        };
        self.partial.recycle(request);
        step
    }

    /// Handles a command that took `used` bytes of input.
    fn translate(
        &mut self,
        parts: &[&[u8]],
        used: usize,
        knows: Option<&Knows>,
    ) -> Step<Message<Word>> {
        let Some((name, args)) = parts.split_first() else {
            return Step::Say { used, bytes: Vec::new() };
        };
        let mut buffer = [0; NAME_BYTES];
        let name = lowercase(name, &mut buffer);
        if knows.is_some() && !self.is_known && !WITHOUT_PASSWORD.contains(&&*name) {
            return self.say(used, Reply::Error("NOAUTH Authentication required."));
        }
        let context = Context {
            is_third: self.is_third,
            is_in_cluster: self.is_in_cluster,
            database: self.database,
        };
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
                return Step::Ask {
                    used,
                    request: Message::Client(word.in_database(self.database)),
                };
            }
            None => {}
        }
        if let Some(bytes) = self.subscriptions.hear(&name, args, self.is_third) {
            return Step::Say { used, bytes };
        }
        match commands::asked(&name, args, context) {
            Some(Ok(word)) => match word.selected_by(SELECT) {
                Some(number) => {
                    self.database = number;
                    self.say(used, Reply::Simple("OK"))
                }
                None => Step::Ask { used, request: Message::Client(self.prepare(word)) },
            },
            Some(Err(text)) => self.say(used, Reply::Error(&text)),
            None => self.greet((used, knows), &name, parts),
        }
    }

    /// Records how the response to a command is to be handled, and returns the request to send.
    fn prepare(&mut self, mut command: Word) -> Word {
        let (is_read, mut followup) = (matches!(command, Word::Get(_) | Word::Ask(_)), None);
        if matches!(command.blocking(), Ok(Some(_))) {
            self.transaction.wait();
            followup = resolve_request(&mut command).then_some(Followup::Resolve);
        } else if self.takes_old && is_read {
            followup = Some(Followup::Fallback(command.clone().in_database(self.database)));
        }
        self.pipeline.expect(!is_read, followup);
        self.pipeline.publishes[0] = command.publishes();
        command.in_database(self.database)
    }

    fn say<M>(&self, used: usize, reply: Reply<'_>) -> Step<M> {
        let mut bytes = Vec::new();
        write_reply(&mut bytes, reply, self.is_third);
        Step::Say { used, bytes }
    }
}

/// Requests with up to this many parts are translated without an allocation.
const SHORT_PARTS_MAX: usize = 8;

/// Command names up to this length are converted without an allocation.
const NAME_BYTES: usize = 24;

fn lowercase<'b>(name: &[u8], buffer: &'b mut [u8; NAME_BYTES]) -> Cow<'b, str> {
    let Some(lower) = buffer.get_mut(..name.len()) else {
        return String::from_utf8_lossy(name).to_ascii_lowercase().into();
    };
    lower.iter_mut().zip(name).for_each(|(to, from)| *to = from.to_ascii_lowercase());
    String::from_utf8_lossy(lower)
}
