//! Replies to the `CLUSTER` commands that describe the cluster.

use squall_node::{Field, View};
use squall_raft_kv::message::AdminCommand;
use squall_replica::groups::SLOTS;
use squall_wire::resp::{Reply, write_reply};

use crate::node::redis_node_id;

/// Offset of the Redis cluster bus port from the client port. It is only reported; nothing listens
/// there.
const BUS_PORT_OFFSET: u16 = 10_000;

/// A member as reported to clients.
struct Peer<'v> {
    name: &'v str,
    /// The address that the member advertises. An IPv6 host is in brackets.
    address: &'v str,
    is_reachable: bool,
    host: &'v str,
    port: u16,
    /// The first and last slot of each range that the member leads.
    slots: Vec<(u16, u16)>,
}

/// Looks up a field of the node's view.
fn find_field<'v>(node: &'v View, wanted: &str) -> Option<&'v Field> {
    node.fields.iter().find(|(name, _)| name == wanted).map(|(_, field)| field)
}

fn text_field<'v>(node: &'v View, name: &str) -> &'v str {
    if let Some(Field::Text(text)) = find_field(node, name) { text } else { "" }
}

fn count_field(node: &View, name: &str) -> u64 {
    if let Some(Field::Count(count)) = find_field(node, name) { *count } else { 0 }
}

/// Returns the known members, parsed from the node's view.
fn parse_peers(node: &View) -> Vec<Peer<'_>> {
    text_field(node, "cluster")
        .lines()
        .filter_map(|line| parse_peer(line, text_field(node, "unreachable")))
        .collect()
}

/// Parses a line such as `n1 127.0.0.1:7101 0-1365 5462-6826`.
fn parse_peer<'v>(line: &'v str, unreachable: &str) -> Option<Peer<'v>> {
    let mut words = line.split(' ');
    let (name, address) = (words.next()?, words.next()?);
    let (host, port) = address.rsplit_once(':')?;
    let slots = words.filter_map(|range| {
        let (first, last) = range.split_once('-')?;
        Some((first.parse().ok()?, last.parse().ok()?))
    });
    let (host, port) = (host.trim_matches(['[', ']']), port.parse().ok()?);
    let is_reachable = !unreachable.split(' ').any(|other| other == name);
    Some(Peer { name, address, is_reachable, host, port, slots: slots.collect() })
}

/// Writes a member's entry in the reply to `CLUSTER SHARDS`.
fn write_shard(emit: &mut dyn FnMut(Reply<'_>), peer: &Peer<'_>) {
    emit(Reply::Map(2));
    emit(Reply::Bulk(b"slots"));
    emit(Reply::Array(2 * peer.slots.len()));
    for (first, last) in &peer.slots {
        emit(Reply::Integer((*first).into()));
        emit(Reply::Integer((*last).into()));
    }
    emit(Reply::Bulk(b"nodes"));
    emit(Reply::Array(1));
    emit(Reply::Map(6));
    for (name, value) in [
        ("id", Reply::Bulk(redis_node_id(peer.name).as_bytes())),
        ("port", Reply::Integer(peer.port.into())),
        ("ip", Reply::Bulk(peer.host.as_bytes())),
        ("endpoint", Reply::Bulk(peer.host.as_bytes())),
        ("role", Reply::Bulk(b"master")),
        ("health", Reply::Bulk(if peer.is_reachable { b"online" } else { b"failed" })),
    ] {
        emit(Reply::Bulk(name.as_bytes()));
        emit(value);
    }
}

/// Writes the reply to a `CLUSTER` query. `me` is the address of this member.
pub(crate) fn write_cluster_reply(
    out: &mut Vec<u8>,
    command: AdminCommand,
    node: &View,
    me: &str,
    is_resp3: bool,
) {
    let peers = parse_peers(node);
    let mut emit = |reply: Reply<'_>| write_reply(out, reply, is_resp3);
    let is_me = |peer: &&Peer<'_>| peer.address == me;
    let parts = || peers.iter().flat_map(|peer| peer.slots.iter().map(move |part| (peer, part)));
    match command {
        AdminCommand::Id => {
            let own = peers.iter().find(is_me).map_or(me, |peer| peer.name);
            emit(Reply::Bulk(redis_node_id(own).as_bytes()));
        }
        AdminCommand::Slots => {
            emit(Reply::Array(parts().count()));
            for (peer, (first, last)) in parts() {
                emit(Reply::Array(3));
                emit(Reply::Integer((*first).into()));
                emit(Reply::Integer((*last).into()));
                emit(Reply::Array(4));
                emit(Reply::Bulk(peer.host.as_bytes()));
                emit(Reply::Integer(peer.port.into()));
                emit(Reply::Bulk(redis_node_id(peer.name).as_bytes()));
                emit(Reply::Map(0));
            }
        }
        AdminCommand::Shards => {
            emit(Reply::Array(peers.len()));
            peers.iter().for_each(|peer| write_shard(&mut emit, peer));
        }
        AdminCommand::Nodes => {
            let line = |peer: &Peer<'_>| {
                let (flags, link) = match peer.is_reachable {
                    _ if is_me(&peer) => ("myself,master", "connected"),
                    true => ("master", "connected"),
                    false => ("master,fail", "disconnected"),
                };
                let (id, bus) =
                    (redis_node_id(peer.name), peer.port.saturating_add(BUS_PORT_OFFSET));
                let slots = peer.slots.iter().map(|(first, last)| format!(" {first}-{last}"));
                let slots: String = slots.collect();
                let at = format!("{}:{}@{bus}", peer.host, peer.port);
                format!("{id} {at} {flags} - 0 0 1 {link}{slots}\n")
            };
            emit(Reply::Bulk(peers.iter().map(line).collect::<String>().as_bytes()));
        }
        AdminCommand::Cluster => {
            let served = parts().filter(|(peer, _)| peer.is_reachable);
            let known: u32 = served.map(|(_, (first, last))| u32::from(last - first) + 1).sum();
            let is_ok =
                known == u32::from(SLOTS) && count_field(node, "groups_without_majority") == 0;
            let state = if is_ok { "ok" } else { "fail" };
            let (recovering, count) = (count_field(node, "recovering"), peers.len());
            let text = format!(
                "cluster_enabled:1\r\ncluster_state:{state}\r\ncluster_slots_assigned:{SLOTS}\r\n\
                 cluster_slots_ok:{known}\r\ncluster_known_nodes:{count}\r\n\
                 cluster_size:{count}\r\nsquall_groups_recovering:{recovering}\r\n"
            );
            emit(Reply::Bulk(text.as_bytes()));
        }
        // These commands are handled elsewhere.
        AdminCommand::Info | AdminCommand::Meet | AdminCommand::Forget => {}
    }
}
