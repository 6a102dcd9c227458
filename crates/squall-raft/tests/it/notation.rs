//! Formats messages and members for transcripts, as in `n1@2 → n3 append 3@2 x after 2@1`.

use squall_node::{ActorId, Form, Record, Wire};
use squall_raft::{
    Append, AppendOutcome, Body, Entry, EntryId, EntryKind, Members, Message, SnapshotChunk, Term,
};

pub(crate) fn node_name(node: ActorId) -> String {
    format!("n{}", node.0 + 1)
}

pub(crate) fn format_nodes(nodes: &[ActorId]) -> String {
    nodes.iter().map(|&node| node_name(node)).collect::<Vec<_>>().join(",")
}

pub(crate) fn format_members(members: &Members) -> String {
    let mut text = format_nodes(&members.voters);
    if members.is_joint() {
        text = format!("{} and {text}", format_nodes(&members.outgoing));
    }
    if !members.learners.is_empty() {
        text = format!("{text}, {} learning", format_nodes(&members.learners));
    }
    text
}

fn format_entry_id(id: EntryId) -> String {
    format!("{}@{}", id.index.0, id.term.0)
}

fn format_entry(entry: &Entry) -> String {
    let what = match entry.kind {
        EntryKind::Noop => "noop".to_owned(),
        EntryKind::Command => format_command(&entry.data),
        EntryKind::Members => "members".to_owned(),
    };
    format!("{} {what}", format_entry_id(entry.id))
}

/// Formats an on-disk log entry; see `contributing/formats.md`.
pub(crate) fn format_record(record: Record<'_>) -> String {
    let what = match record.kind {
        0 => "noop".to_owned(),
        1 => format_command(record.payload),
        _ => "members".to_owned(),
    };
    format!("{}@{} {what}", record.index, record.term)
}

fn format_command(bytes: &[u8]) -> String {
    match bytes.len() {
        0..40 => String::from_utf8_lossy(bytes).into_owned(),
        size => format!("{size} bytes"),
    }
}

/// Decodes and formats a message in flight.
pub(crate) fn format_message(name: &str, body: &[u8], sender: Term) -> String {
    let Ok(Message { term, body }) = Message::decode(name, Form::Binary, body) else {
        return format!("{name}, which cannot be read");
    };
    let yes = |granted: bool| if granted { "yes" } else { "no" };
    let of_round = |round: u64| if round == 0 { String::new() } else { format!(" round={round}") };
    let text = match body {
        Body::PreVote { last } => format!("would you vote? last={}", format_entry_id(last)),
        Body::PreVoteReply { granted } => format!("would vote: {}", yes(granted)),
        Body::Vote { last, is_transfer } => {
            let wanted = if is_transfer { ", as the leader wants" } else { "" };
            format!("vote! last={}{wanted}", format_entry_id(last))
        }
        Body::VoteReply { granted } => format!("votes: {}", yes(granted)),
        Body::Append(Append { prev, commit, round, entries }) => {
            let entries: Vec<_> = entries.iter().map(format_entry).collect();
            let entries =
                if entries.is_empty() { "nothing".to_owned() } else { entries.join(", ") };
            format!(
                "append {entries} after {} commit={}{}",
                format_entry_id(prev),
                commit.0,
                of_round(round)
            )
        }
        Body::AppendReply { outcome: AppendOutcome::Upto(index), round } => {
            format!("has {}{}", index.0, of_round(round))
        }
        Body::AppendReply { outcome: AppendOutcome::Full(index), round } => {
            format!("has {}, and no space{}", index.0, of_round(round))
        }
        Body::AppendReply { outcome: AppendOutcome::Conflict { prev, term, first }, .. } => {
            let has = match term.0 {
                0 => format!("ends before {}", first.0),
                term => format!("has term {term} there, from {} on", first.0),
            };
            format!("refuses after {}: {has}", prev.0)
        }
        Body::Beat { commit, round } => format!("beat commit={}{}", commit.0, of_round(round)),
        Body::BeatReply { round } => format!("hears{}", of_round(round)),
        Body::Snapshot(SnapshotChunk { last, number, is_last, .. }) => {
            let end = if is_last { ", the last one" } else { "" };
            format!("snapshot {} part {number}{end}", format_entry_id(last))
        }
        Body::SnapshotReply { last, want } => {
            format!("wants part {want} of {}", format_entry_id(last))
        }
        Body::TimeoutNow => "stand now".to_owned(),
        Body::Recover { .. } => "which is your term? my disk is lost".to_owned(),
        Body::RecoverReply { .. } => "in this one".to_owned(),
        Body::RecoverToo { .. } => "nobody knows: mine is lost, too".to_owned(),
        Body::Outdated => "your term is over".to_owned(),
    };
    if term == sender { text } else { format!("{text} (term {})", term.0) }
}
