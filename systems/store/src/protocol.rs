//! A member's Redis port. It supports the commands of `squall-raft-kv`, and also reports which
//! members serve which slots.

use squall_node::{Field, Outgoing, Refusal, View};
use squall_raft_kv::message::{AdminCommand, Command, Dialect, KeyScope};
use squall_raft_kv::operations::{Change, Query, Transaction};
use squall_replica::Service;
use squall_replica::groups::{Level, Levels, Message, ShardedService};
use squall_tcp::{DecodeStep, Protocol, RequestReadiness};
use squall_wire::resp::{Reply, write_reply};

use crate::{ShardRouter, cluster};

/// The error for `KEYS` and `DBSIZE` on a connection whose scope is unknown.
const AMBIGUOUS_SCOPE: &str = "ERR this command could cover the whole store or only this member: \
                               use SCAN, or start the members with --cluster-port";

/// The cluster's protocol adapter, which wraps that of a single-group member.
#[derive(Clone, Debug)]
pub(crate) struct ClusterProtocol<D> {
    pub(crate) inner: D,
    /// The address at which clients reach this member.
    pub(crate) address: String,
    /// The consistency levels for connections that have not chosen one.
    pub(crate) levels: Levels,
    /// The scope of connections to the Redis port.
    pub(crate) default_scope: KeyScope,
}

impl<D> ClusterProtocol<D> {
    /// Keeps `WAIT` from reporting more replicas than the level of a write guarantees.
    fn record_level(&self, client: &mut Dialect, command: &Command) {
        let chosen = client.level();
        let mut record = |level| match level {
            Level::Async if ShardRouter::answer_in_advance(command).is_some() => {
                client.limit_known_replicas(0);
            }
            Level::Quorums { write, .. } => client.limit_known_replicas(write.saturating_sub(1)),
            Level::Leader | Level::Stale | Level::Async => {}
        };

        if let Some(level) = chosen {
            record(level);
        } else if !self.levels.is_empty() {
            for key in ShardRouter::keys(command) {
                record(self.levels.level_for(key));
            }
        }
    }
}

impl<D: Protocol<Message = squall_replica::Message<Command>, Client = Dialect>> Protocol
    for ClusterProtocol<D>
{
    type Message = Message<Command>;
    type Client = Dialect;

    fn accepted_on_second_listener(&self, client: &mut Dialect) {
        client.join_cluster(KeyScope::Member);
    }

    fn decode(&self, client: &mut Dialect, bytes: &[u8]) -> DecodeStep<Message<Command>> {
        client.join_cluster(self.default_scope);
        match self.inner.decode(client, bytes) {
            DecodeStep::More => DecodeStep::More,
            DecodeStep::Ask { used, request: squall_replica::Message::Client(command) } => {
                // Commands on all groups take several routes, so they run alone.
                // A message must not overtake the writes that it announces, in other groups.
                let starts_publishing =
                    command.is_plain() && command.has_publish() && !client.has_just_published();
                if (accesses_all_keys(&command) || starts_publishing)
                    && !client.try_run_exclusively()
                {
                    return DecodeStep::Say { used: 0, bytes: Vec::new() };
                }
                if reads_all_keys(&command) && client.scope() != KeyScope::Member {
                    return read_whole_store(client, used, command);
                }
                self.record_level(client, &command);
                DecodeStep::Ask {
                    used,
                    request: wrap_with_level(client, attach_watched_keys(client, command)),
                }
            }
            DecodeStep::Ask { used, .. } => DecodeStep::Say { used, bytes: Vec::new() },
            DecodeStep::Say { used, bytes } => DecodeStep::Say { used, bytes },
            DecodeStep::Look { used } => match client.admin_command() {
                looks @ (AdminCommand::Meet | AdminCommand::Forget) => {
                    let (target, joins) =
                        (client.target_member().to_owned(), looks == AdminCommand::Meet);
                    DecodeStep::Ask { used, request: Message::Seat { whom: target, joins } }
                }
                _ => DecodeStep::Look { used },
            },
            DecodeStep::Close { bytes } => DecodeStep::Close { bytes },
        }
    }

    fn encode(
        &self,
        client: &Dialect,
        answer: Result<Message<Command>, Refusal>,
        out: &mut Vec<u8>,
    ) {
        self.inner.encode(client, to_inner_response(answer), out);
    }

    fn is_direct(&self, request: &Message<Command>) -> bool {
        matches!(request, Message::Client(word) | Message::At(_, word) if word.is_direct())
    }

    fn is_slow_request(&self, request: &Message<Command>) -> bool {
        matches!(request, Message::Client(word) | Message::At(_, word) if word.is_slow_read())
    }

    fn is_error_reply(&self, reply: &[u8]) -> bool {
        self.inner.is_error_reply(reply)
    }

    fn try_transcode_response(
        &self,
        client: &mut Dialect,
        number: u64,
        response: &Outgoing,
        out: &mut Vec<u8>,
    ) -> bool {
        self.inner.try_transcode_response(client, number, response, out)
    }

    fn shared_version(&self) -> u64 {
        self.inner.shared_version()
    }

    fn share(&self, out: &mut Vec<u8>) {
        self.inner.share(out);
    }

    fn hear_shared(&self, member: usize, data: &[u8]) {
        self.inner.hear_shared(member, data);
    }

    fn asked(&self, client: &mut Dialect, number: u64) {
        self.inner.asked(client, number);
    }

    fn answer(
        &self,
        client: &mut Dialect,
        number: u64,
        answer: Result<Message<Command>, Refusal>,
        out: &mut Vec<u8>,
    ) -> Option<Message<Command>> {
        match self.inner.answer(client, number, to_inner_response(answer), out)? {
            // The local replicas may not have all keys.
            squall_replica::Message::Anyway(read)
                if reads_all_keys(&read) && client.scope() != KeyScope::Member =>
            {
                Some(Message::AllGroups(read))
            }
            squall_replica::Message::Anyway(read) => Some(Message::Anyway(read)),
            squall_replica::Message::Client(read) => Some(wrap_with_level(client, read)),
            _ => unreachable!("the Redis port sends only client requests"),
        }
    }

    fn serves_half_closed(&self) -> bool {
        self.inner.serves_half_closed()
    }

    fn overflow(&self) -> Vec<u8> {
        self.inner.overflow()
    }

    fn takes(&self, client: &Dialect) -> RequestReadiness {
        self.inner.takes(client)
    }

    fn may_have_subscribers(&self, news: &Message<Command>) -> bool {
        let (Message::Client(news) | Message::AllGroups(news) | Message::LedGroups(news)) = news
        else {
            return false;
        };
        self.inner.may_have_subscribers(&squall_replica::Message::Client(news.clone()))
    }

    fn announce(&self, client: &Dialect, news: &Message<Command>, out: &mut Vec<u8>) {
        if let (Message::Client(news), _)
        | (Message::LedGroups(news), KeyScope::Member)
        | (Message::AllGroups(news), KeyScope::Store | KeyScope::Unknown) =
            (news, client.scope())
            && client.is_subscribed()
        {
            self.inner.announce(client, &squall_replica::Message::Client(news.clone()), out);
        }
    }

    fn full(&self) -> Vec<u8> {
        self.inner.full()
    }

    fn summary(&self, node: &View) -> Option<String> {
        node.fields.iter().find_map(|(name, field)| match field {
            Field::Text(led) if name == "leads" => {
                Some(format!("this member now leads {led} groups"))
            }
            _ => None,
        })
    }

    fn show(&self, client: &Dialect, node: &View, out: &mut Vec<u8>) {
        match client.admin_command() {
            AdminCommand::Info => self.inner.show(client, node, out),
            looks => {
                cluster::write_cluster_reply(out, looks, node, &self.address, client.is_resp3());
            }
        }
    }
}

const fn wrap_with_level(client: &Dialect, command: Command) -> Message<Command> {
    match client.level() {
        Some(level) => Message::At(level, command),
        None => Message::Client(command),
    }
}

const fn accesses_all_keys(command: &Command) -> bool {
    reads_all_keys(command)
        || matches!(command, Command::Change(Change::FlushAll | Change::Announce(Some(_))))
}

const fn reads_all_keys(command: &Command) -> bool {
    matches!(command, Command::Ask(Query::DbSize | Query::Keys(_) | Query::Scan { .. }))
}

/// Sends a read of all keys to every group. That would be wrong for a cluster client, which adds up
/// the answers of all members, except for `SCAN`, which may return a key more than once.
fn read_whole_store(client: &Dialect, used: usize, read: Command) -> DecodeStep<Message<Command>> {
    if client.scope() == KeyScope::Store || matches!(read, Command::Ask(Query::Scan { .. })) {
        return DecodeStep::Ask { used, request: Message::AllGroups(read) };
    }

    let mut bytes = Vec::new();
    write_reply(&mut bytes, Reply::Error(AMBIGUOUS_SCOPE), client.is_resp3());
    DecodeStep::Say { used, bytes }
}

/// Attaches the watched keys to a `WATCH`, so that it is routed to their group. Only that group
/// knows the log index at which the watch starts.
fn attach_watched_keys(client: &Dialect, command: Command) -> Command {
    if command != Command::Change(Change::Watch) {
        return command;
    }
    let keys = Command::Ask(Query::Exists(client.pending_watch_keys().to_vec()));
    Command::Exec(Transaction { watched: Vec::new(), words: vec![command, keys] })
}

/// Converts a response to the message type of the single-group adapter.
fn to_inner_response(
    answer: Result<Message<Command>, Refusal>,
) -> Result<squall_replica::Message<Command>, Refusal> {
    answer.map(|message| match message {
        Message::Client(Command::Results(Some(results))) => match results.first() {
            Some(Ok(Command::Watched(since))) => {
                squall_replica::Message::Client(Command::Watched(*since))
            }
            _ => squall_replica::Message::Client(Command::Results(Some(results))),
        },
        Message::Client(command) => squall_replica::Message::Client(command),
        _ => squall_replica::Message::Elsewhere,
    })
}
