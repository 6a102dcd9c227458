//! The cluster's `SCAN` cursor, which combines a position among the key hashes with a set of
//! groups.
//!
//! It is limited to 53 bits, since some clients store cursors as floats.

use squall_node::hash_bytes;
use squall_raft_kv::message::Command;
use squall_raft_kv::operations::Query;

/// The low bits are the set of groups. A group's own cursor has position bits in their place.
const GROUPS_MASK: u64 = (1 << 12) - 1;
const CURSOR_BITS: u32 = 53;
/// Minimum number of keys per page and group, so that the position advances even though it is
/// rounded down.
const COUNT_MIN: u64 = 4;

/// Returns the groups that a cursor covers, or `None` if the request is not a scan.
pub(crate) const fn cursor_groups(request: &Command) -> Option<u64> {
    match request {
        Command::Ask(Query::Scan { cursor, .. }) => Some(*cursor & GROUPS_MASK),
        _ => None,
    }
}

/// Rewrites a scan request to start from the first page of these groups.
pub(crate) const fn restart_scan(mut request: Command, groups: u64) -> Command {
    if let Command::Ask(Query::Scan { cursor, .. }) = &mut request {
        *cursor = groups & GROUPS_MASK;
    }
    request
}

pub(crate) fn to_single_group_scan(mut request: Command) -> Command {
    if let Command::Ask(Query::Scan { cursor, count, .. }) = &mut request {
        (*cursor, *count) = (*cursor & !GROUPS_MASK, COUNT_MIN.max(*count));
    }
    request
}

/// Merges the pages of several groups. All continue from the lowest position among them, so keys
/// beyond it are left for the next page.
pub(crate) fn merge_pages(cursor: u64, answers: &[Command]) -> Command {
    let pages = || {
        answers.iter().filter_map(|answer| match answer {
            Command::Page { next, keys } => Some((*next, keys)),
            _ => None,
        })
    };
    let end =
        pages().map(|(next, _)| next).filter(|next| *next > 0).min().map(|it| it & !GROUPS_MASK);
    let place = |key: &Vec<u8>| hash_bytes(key) >> (u64::BITS - CURSOR_BITS);
    let keys = pages().flat_map(|(_, keys)| keys);
    let keys = keys.filter(|key| end.is_none_or(|end| place(key) < end)).cloned().collect();
    Command::Page { next: end.map_or(0, |end| end | cursor & GROUPS_MASK), keys }
}
