//! The Redis protocol: a connection's state, and the translation of its requests.

mod adapter;
mod cluster;
mod command_info;
mod commands;
mod connection;
mod pipeline;
mod replies;
mod scripts;
mod status;
mod subscribers;
mod subscriptions;
mod transaction;

use std::borrow::Cow;

use squall_replica::Message;
use squall_replica::groups::Level;
use squall_tcp::DecodeStep;
use squall_wire::resp::{ParseState, Reply, read_request, write_reply};

use crate::commands::Context;
use crate::message::Command;
use crate::operations::databases::SELECT;
use crate::store::rewrite_to_resolve_ids;
pub use adapter::{AuthenticatedRedis, PasswordCheck, Redis};
use pipeline::{Followup, Pipeline};
pub(crate) use scripts::{COMMANDS as SCRIPT_COMMANDS, Script, translate_for_script, write_result};
pub(crate) use subscribers::{Subscribers, receiver_count};
use subscriptions::{Subscriptions, subscribes_to_notifications};
use transaction::{Session, TransactionStep};

/// Per-connection state: the negotiated options and the partially received request.
#[derive(Clone, Debug, Default)]
pub struct Dialect {
    is_resp3: bool,
    /// Whether the member belongs to a cluster, which enables the `CLUSTER` commands.
    is_in_cluster: bool,
    scope: KeyScope,
    /// The name from `CLIENT SETNAME`, or empty.
    name: Vec<u8>,
    /// The selected database.
    database: u8,
    admin_command: AdminCommand,
    status_query: status::StatusQuery,
    target_member: String,
    /// The client accepts stale reads if no leader can be reached.
    allows_stale_reads: bool,
    /// The consistency level that the client has chosen, if any.
    level: Option<Level>,
    subscriptions: Subscriptions,
    /// Whether the client has authenticated.
    is_authenticated: bool,
    transaction: Session,
    pipeline: Pipeline,
    partial: ParseState,
}

/// The keys that `KEYS`, `SCAN`, `DBSIZE` and keyspace notifications cover on a connection to a
/// member of a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KeyScope {
    /// The keys that this member leads. A cluster client combines the answers of all members.
    #[default]
    Member,
    /// All keys, which a plain client expects.
    Store,
    /// The port serves both kinds of client, and this one has not asked for the cluster's layout.
    Unknown,
}

/// An administrative command that is handled from the member's status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AdminCommand {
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
    /// `CLUSTER MEET`: adds the [named](Dialect::target_member) member.
    Meet,
    /// `CLUSTER FORGET`: removes the named member.
    Forget,
}

/// The error that a single-group member returns when a client chooses a consistency level.
pub(crate) const LEVELS_UNSUPPORTED: &str = "consistency levels require `squall run store`";

/// The error for a subscription to keyspace notifications if the [scope](KeyScope) is unknown.
const AMBIGUOUS_SUBSCRIPTION: &str = "ERR keyspace notifications could cover the whole store or \
                                      only this member: start the members with --cluster-port";

/// Commands allowed before authentication. The last two are the start of an HTTP request.
const PRE_AUTH_COMMANDS: [&str; 6] = ["auth", "hello", "reset", "quit", "post", "host:"];

impl Dialect {
    /// Marks the member as part of a cluster, whose door handles the commands in
    /// [`admin_command`](Self::admin_command). Only the first call has an effect.
    pub const fn join_cluster(&mut self, scope: KeyScope) {
        if !self.is_in_cluster {
            self.is_in_cluster = true;
            self.scope = scope;
        }
    }

    /// Returns the keys that commands on all keys cover.
    #[must_use]
    pub const fn scope(&self) -> KeyScope {
        self.scope
    }

    /// Returns the client's most recent administrative command.
    #[must_use]
    pub const fn admin_command(&self) -> AdminCommand {
        self.admin_command
    }

    /// Returns the address or id of the member that the last `CLUSTER MEET` or `FORGET` named.
    #[must_use]
    pub fn target_member(&self) -> &str {
        &self.target_member
    }

    /// Returns whether the client has selected RESP3.
    #[must_use]
    pub const fn is_resp3(&self) -> bool {
        self.is_resp3
    }

    /// Returns whether the client has any subscriptions.
    #[must_use]
    pub fn is_subscribed(&self) -> bool {
        self.subscriptions.count() > 0
    }

    /// Returns the client's chosen consistency level. Only a cluster's door supports levels.
    #[must_use]
    pub const fn level(&self) -> Option<Level> {
        self.level
    }

    /// Makes the request that was just decoded run alone. Returns `false` if earlier requests are
    /// still open: the door must then leave the request to be decoded again.
    pub const fn try_run_exclusively(&mut self) -> bool {
        self.pipeline.start_draining()
    }

    /// Returns whether the previous request was a `PUBLISH`.
    #[must_use]
    pub const fn has_just_published(&self) -> bool {
        self.pipeline.publishes[1]
    }

    /// Returns the keys that the client is about to watch.
    #[must_use]
    pub fn pending_watch_keys(&self) -> &[Vec<u8>] {
        self.transaction.pending_watch_keys()
    }

    const fn server_mode(&self) -> &'static str {
        if self.is_in_cluster { "cluster" } else { "standalone" }
    }

    /// Decodes the next request. If `knows` is given, the client must authenticate first.
    fn decode(
        &mut self,
        bytes: &[u8],
        knows: Option<&PasswordCheck>,
    ) -> DecodeStep<Message<Command>> {
        let request = match read_request(&mut self.partial, bytes) {
            Ok(Some(request)) => request,
            Ok(None) => return DecodeStep::More,
            Err(error) => {
                let mut last = Vec::new();
                write_reply(&mut last, Reply::Error(&format!("ERR {error}")), self.is_resp3);
                return DecodeStep::Close { bytes: last };
            }
        };
        let (used, mut short) = (request.used, [&bytes[..0]; INLINE_ARGS_MAX]);
        let parts = request.parts.iter().map(|part| &bytes[part.clone()]);
        let step = if let Some(short) = short.get_mut(..parts.len()) {
            short.iter_mut().zip(parts).for_each(|(slot, part)| *slot = part);
            self.translate_request(short, used, knows)
        } else {
            self.translate_request(&parts.collect::<Vec<_>>(), used, knows)
        };
        self.partial.recycle(request);
        step
    }

    /// Handles a command that took `used` bytes of input.
    fn translate_request(
        &mut self,
        parts: &[&[u8]],
        used: usize,
        knows: Option<&PasswordCheck>,
    ) -> DecodeStep<Message<Command>> {
        let Some((name, args)) = parts.split_first() else {
            return DecodeStep::Say { used, bytes: Vec::new() };
        };
        let mut buffer = [0; INLINE_NAME_BYTES];
        let name = lowercase(name, &mut buffer);
        if knows.is_some() && !self.is_authenticated && !PRE_AUTH_COMMANDS.contains(&&*name) {
            return self.reply_step(used, Reply::Error("NOAUTH Authentication required."));
        }
        let context = Context {
            is_resp3: self.is_resp3,
            is_in_cluster: self.is_in_cluster,
            database: self.database,
        };
        match self.transaction.handle_command(&name, args, context) {
            Some(TransactionStep::Reply(reply)) => return self.reply_step(used, reply),
            Some(TransactionStep::Error(text)) => {
                return self.reply_step(used, Reply::Error(&text));
            }
            Some(TransactionStep::Conflict) => {
                let mut bytes = Vec::new();
                replies::write_response(&mut bytes, &Command::Results(None), self.is_resp3);
                return DecodeStep::Say { used, bytes };
            }
            Some(TransactionStep::Local(local)) => {
                let mut bytes = Vec::new();
                replies::write_results(&mut bytes, &[], &local, self.is_resp3);
                return DecodeStep::Say { used, bytes };
            }
            Some(TransactionStep::Request(command, local)) => {
                self.pipeline
                    .prepare_request(true, (!local.is_empty()).then_some(Followup::Merge(local)));
                return DecodeStep::Ask {
                    used,
                    request: Message::Client(command.in_database(self.database)),
                };
            }
            None => {}
        }
        if self.scope == KeyScope::Unknown && subscribes_to_notifications(&name, args) {
            return self.reply_step(used, Reply::Error(AMBIGUOUS_SUBSCRIPTION));
        }
        if let Some(bytes) = self.subscriptions.handle_command(&name, args, self.is_resp3) {
            return DecodeStep::Say { used, bytes };
        }
        match commands::parse_command(&name, args, context) {
            Some(Ok(command)) => match command.selected_database(SELECT) {
                Some(number) => {
                    self.database = number;
                    self.reply_step(used, Reply::Simple("OK"))
                }
                None => DecodeStep::Ask {
                    used,
                    request: Message::Client(self.prepare_command(command)),
                },
            },
            Some(Err(text)) => self.reply_step(used, Reply::Error(&text)),
            None => self.handle_connection_command((used, knows), &name, parts),
        }
    }

    /// Records how the response to a command is to be handled, and returns the request to send.
    fn prepare_command(&mut self, mut command: Command) -> Command {
        let (is_read, mut followup) = (matches!(command, Command::Get(_) | Command::Ask(_)), None);
        if matches!(command.blocking_condition(), Ok(Some(_))) {
            self.transaction.mark_blocking();
            followup = rewrite_to_resolve_ids(&mut command).then_some(Followup::Resolve);
        } else if self.allows_stale_reads && is_read {
            followup = Some(Followup::Fallback(command.clone().in_database(self.database)));
        }
        self.pipeline.prepare_request(!is_read, followup);
        self.pipeline.measure_script(&command);
        self.pipeline.publishes[0] = command.has_publish();
        command.in_database(self.database)
    }

    fn reply_step<M>(&self, used: usize, reply: Reply<'_>) -> DecodeStep<M> {
        let mut bytes = Vec::new();
        write_reply(&mut bytes, reply, self.is_resp3);
        DecodeStep::Say { used, bytes }
    }
}

/// Requests with up to this many parts are translated without an allocation.
const INLINE_ARGS_MAX: usize = 8;

/// Command names up to this length are converted without an allocation.
const INLINE_NAME_BYTES: usize = 24;

fn lowercase<'b>(name: &[u8], buffer: &'b mut [u8; INLINE_NAME_BYTES]) -> Cow<'b, str> {
    let Some(lower) = buffer.get_mut(..name.len()) else {
        return String::from_utf8_lossy(name).to_ascii_lowercase().into();
    };
    lower.iter_mut().zip(name).for_each(|(to, from)| *to = from.to_ascii_lowercase());
    String::from_utf8_lossy(lower)
}
