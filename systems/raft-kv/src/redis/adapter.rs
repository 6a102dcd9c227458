//! The protocol adapters, which connect a member's event loop to its Redis connections.

use std::fmt;
use std::sync::Arc;

use squall_node::{Field, Outgoing, Refusal, View, code};
use squall_replica::Message;
use squall_tcp::{CLUSTER_ID_FIELD, DecodeStep, Protocol, RequestReadiness};
use squall_wire::resp::{Reply, write_reply};

use super::pipeline::Followup;
use super::status::{QUORUM_FOLLOWERS_FIELD, StatusQuery, count_field};
use super::{Dialect, replies, subscribers};
use crate::message::Command;
use crate::operations::{Query, Reply as Told};
use crate::store::KEYSPACE_FIELD;

/// The protocol adapter for Redis clients.
#[derive(Clone, Copy, Debug, Default)]
pub struct Redis;

/// The Redis adapter with password authentication.
#[derive(Clone)]
pub struct AuthenticatedRedis {
    /// The password check.
    pub knows: Arc<PasswordCheck>,
}

/// A function that returns whether a password is valid.
pub type PasswordCheck = dyn Fn(&[u8]) -> bool + Send + Sync;

impl fmt::Debug for AuthenticatedRedis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Guarded").finish_non_exhaustive()
    }
}

impl Protocol for AuthenticatedRedis {
    type Message = Message<Command>;
    type Client = Dialect;

    fn decode(&self, client: &mut Dialect, bytes: &[u8]) -> DecodeStep<Message<Command>> {
        client.decode(bytes, Some(&*self.knows))
    }

    fn encode(
        &self,
        client: &Dialect,
        answer: Result<Message<Command>, Refusal>,
        out: &mut Vec<u8>,
    ) {
        Redis.encode(client, answer, out);
    }

    fn is_direct(&self, request: &Message<Command>) -> bool {
        Redis.is_direct(request)
    }

    fn is_slow_request(&self, request: &Message<Command>) -> bool {
        Redis.is_slow_request(request)
    }

    fn try_transcode_response(
        &self,
        client: &mut Dialect,
        number: u64,
        response: &Outgoing,
        out: &mut Vec<u8>,
    ) -> bool {
        Redis.try_transcode_response(client, number, response, out)
    }

    fn is_error_reply(&self, reply: &[u8]) -> bool {
        Redis.is_error_reply(reply)
    }

    fn asked(&self, client: &mut Dialect, number: u64) {
        Redis.asked(client, number);
    }

    fn answer(
        &self,
        client: &mut Dialect,
        number: u64,
        answer: Result<Message<Command>, Refusal>,
        out: &mut Vec<u8>,
    ) -> Option<Message<Command>> {
        Redis.answer(client, number, answer, out)
    }

    fn takes(&self, client: &Dialect) -> RequestReadiness {
        Redis.takes(client)
    }

    fn announce(&self, client: &Dialect, news: &Message<Command>, out: &mut Vec<u8>) {
        Redis.announce(client, news, out);
    }

    fn may_have_subscribers(&self, news: &Message<Command>) -> bool {
        Redis.may_have_subscribers(news)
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

impl Protocol for Redis {
    type Message = Message<Command>;
    type Client = Dialect;

    fn decode(&self, client: &mut Dialect, bytes: &[u8]) -> DecodeStep<Message<Command>> {
        client.decode(bytes, None)
    }

    fn encode(
        &self,
        client: &Dialect,
        answer: Result<Message<Command>, Refusal>,
        out: &mut Vec<u8>,
    ) {
        match answer {
            Ok(Message::Client(command)) => replies::write_response(out, &command, client.is_resp3),
            Ok(_) => {
                let text = "ERR unexpected response from the node";
                write_reply(out, Reply::Error(text), client.is_resp3);
            }
            // The blocking command timed out.
            Err(refusal) if refusal.code == code::NOT_YET => {
                replies::write_response(out, &Command::Reply(Told::NoList), client.is_resp3);
            }
            Err(refusal) => {
                write_reply(out, Reply::Error(&replies::format_refusal(&refusal)), client.is_resp3);
            }
        }
    }

    fn is_direct(&self, request: &Message<Command>) -> bool {
        matches!(request, Message::Client(word) if word.is_direct())
    }

    fn is_slow_request(&self, request: &Message<Command>) -> bool {
        matches!(request, Message::Client(word) if word.is_slow_read())
    }

    fn try_transcode_response(
        &self,
        client: &mut Dialect,
        number: u64,
        response: &Outgoing,
        out: &mut Vec<u8>,
    ) -> bool {
        let is_done = !client.pipeline.has_followups()
            && replies::try_transcode_reply(out, response, client.is_resp3);
        if is_done {
            client.transaction.record_response(number, None);
            client.pipeline.record_response(number);
            if !client.is_in_cluster {
                client.pipeline.settle_writes_before(number);
            }
        }
        is_done
    }

    /// The error of a script is an ordinary response, because its earlier writes take effect.
    fn is_error_reply(&self, reply: &[u8]) -> bool {
        reply.starts_with(b"-")
    }

    fn asked(&self, client: &mut Dialect, number: u64) {
        client.transaction.record_request(number);
        client.pipeline.record_request(number);
    }

    fn answer(
        &self,
        client: &mut Dialect,
        number: u64,
        answer: Result<Message<Command>, Refusal>,
        out: &mut Vec<u8>,
    ) -> Option<Message<Command>> {
        match &answer {
            Ok(_) if !client.is_in_cluster => client.pipeline.settle_writes_before(number),
            Err(refusal) if !refusal.is_definite() && refusal.code != code::NOT_YET => {
                client.pipeline.record_unknown_outcome(number);
            }
            _ => {}
        }

        let since = match &answer {
            Ok(Message::Client(Command::Watched(since))) => Some(*since),
            _ => None,
        };
        let selected = client.transaction.record_response(number, since);
        if let (Some(number), Ok(Message::Client(Command::Results(Some(_))))) = (selected, &answer)
        {
            client.database = number;
        }
        match (client.pipeline.record_response(number), answer) {
            (Some(Followup::Fallback(read)), Err(refusal))
                if refusal.code == code::TEMPORARILY_UNAVAILABLE =>
            {
                return Some(Message::Anyway(read));
            }
            (
                Some(Followup::Merge(local)),
                Ok(Message::Client(Command::Results(Some(results)))),
            ) => {
                replies::write_results(out, &results, &local, client.is_resp3);
            }
            (
                Some(Followup::Resolve),
                Ok(Message::Client(Command::Reply(Told::Page(_, words)))),
            ) => {
                client.transaction.mark_blocking();
                return Some(Message::Client(
                    Command::Ask(Query::Call(words)).in_database(client.database),
                ));
            }
            (_, answer) => self.encode(client, answer, out),
        }
        None
    }

    fn takes(&self, client: &Dialect) -> RequestReadiness {
        let waits = client.transaction.is_blocked() || client.pipeline.is_paused();
        if waits { RequestReadiness::Later } else { RequestReadiness::Next }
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

    fn announce(&self, client: &Dialect, news: &Message<Command>, out: &mut Vec<u8>) {
        match news {
            Message::Client(Command::Values(messages)) => {
                client.subscriptions.write_matching_messages(messages, client.is_resp3, out);
            }
            Message::Client(Command::Refuse(text)) if client.subscriptions.has_notifications() => {
                write_reply(out, Reply::Error(text), client.is_resp3);
            }
            _ => {}
        }
    }

    fn may_have_subscribers(&self, news: &Message<Command>) -> bool {
        let Message::Client(Command::Values(messages)) = news else {
            return matches!(news, Message::Client(Command::Refuse(_)));
        };
        messages.iter().step_by(2).flatten().any(|channel| subscribers::may_be_subscribed(channel))
    }

    fn shared_version(&self) -> u64 {
        subscribers::counts_version()
    }

    fn share(&self, out: &mut Vec<u8>) {
        subscribers::encode_local_counts(out);
    }

    fn hear_shared(&self, member: usize, data: &[u8]) {
        subscribers::update_remote_counts(member, data);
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
        match client.status_query {
            StatusQuery::Wait => return client.write_wait_reply(node, out),
            StatusQuery::MaxMemory => return client.write_max_memory(node, out),
            StatusQuery::Info => {}
        }

        let mut text =
            format!("# Server\r\nredis_version:7.0.15\r\nredis_mode:{}\r\n", client.server_mode());
        text.push_str(concat!("squall_version:", env!("CARGO_PKG_VERSION"), "\r\n"));
        text.push_str(&format!("{CLUSTER_ID_FIELD}:{}\r\n", count_field(node, CLUSTER_ID_FIELD)));
        // Every member accepts writes, so each reports itself as a primary.
        text.push_str("# Replication\r\nrole:master\r\nconnected_slaves:0\r\n");
        text.push_str(&usage_sections(node));
        text.push_str("# Persistence\r\nloading:0\r\n# Cluster\r\n");
        text.push_str(&format!("cluster_enabled:{}\r\n", u8::from(client.is_in_cluster)));
        text.push_str(&keyspace_section(node));
        if client.is_in_cluster {
            return write_reply(out, Reply::Bulk(text.as_bytes()), client.is_resp3);
        }
        text.push_str("# Raft\r\n");
        let is_shown = |name: &str| {
            [CLUSTER_ID_FIELD, KEYSPACE_FIELD, QUORUM_FOLLOWERS_FIELD].contains(&name)
                || CLIENT_FIELDS.contains(&name)
                || MEMORY_FIELDS.contains(&name)
        };
        for (name, field) in node.fields.iter().filter(|(name, _)| !is_shown(name)) {
            let value = match field {
                Field::Int(n) => n.to_string(),
                Field::Count(n) => n.to_string(),
                Field::Text(text) => text.clone(),
                Field::Flag(flag) => flag.to_string(),
                Field::Gone => continue,
            };
            text.push_str(&format!("raft_{name}:{value}\r\n"));
        }
        write_reply(out, Reply::Bulk(text.as_bytes()), client.is_resp3);
    }
}

/// The fields of a member's view that have the same name in `INFO`.
const CLIENT_FIELDS: [&str; 3] = ["connected_clients", "maxclients", "blocked_clients"];
const MEMORY_FIELDS: [&str; 2] = ["used_memory", "maxmemory"];

/// Returns the sections of `INFO` about clients and memory.
fn usage_sections(node: &View) -> String {
    let count = |name: &str| count_field(node, name);
    let clients = CLIENT_FIELDS.map(|name| format!("{name}:{}\r\n", count(name))).concat();
    let memory = MEMORY_FIELDS.map(|name| {
        let mebibytes = count(name) as f64 / f64::from(1 << 20);
        format!("{name}:{}\r\n{name}_human:{mebibytes:.2}M\r\n", count(name))
    });
    format!("# Clients\r\n{clients}# Memory\r\n{}maxmemory_policy:noeviction\r\n", memory.concat())
}

/// Returns the section of `INFO` that counts the keys in the member's replicas.
fn keyspace_section(node: &View) -> String {
    let counts = node.fields.iter().find_map(|(name, field)| match field {
        Field::Text(counts) if name == KEYSPACE_FIELD => Some(counts.as_str()),
        _ => None,
    });
    let mut text = "# Keyspace\r\n".to_owned();
    for database in counts.unwrap_or_default().split(' ') {
        if let [number, keys, expiring] = database.split(',').collect::<Vec<_>>()[..]
            && keys != "0"
        {
            text.push_str(&format!("db{number}:keys={keys},expires={expiring},avg_ttl=0\r\n"));
        }
    }
    text
}
