//! Pseudorandom choice of elements. It must never change, because logged commands are replayed.

use squall_collections::SortedMap;
use squall_node::{Refusal, mix};

use super::elements::{Row, Rows};
use crate::commands::Args;
use crate::operations::Reply;
use crate::store::calls::{
    CallResult, SYNTAX_ERROR, check_size, is_option, list_reply, parse_integer, value_reply,
};
use crate::store::{command_error, not_a_request_error};

/// Maximum magnitude of a negative count. A longer reply would exceed the size limit.
const REPEATS_MAX: i64 = 2_600_000;

/// The arguments of `SRANDMEMBER`, `HRANDFIELD` or `ZRANDMEMBER`.
pub(super) struct SampleOptions<'a> {
    pub(super) key: &'a [u8],
    pub(super) count: Option<i64>,
    pub(super) seed: i64,
    pub(super) has_values: bool,
    pub(super) is_resp3: bool,
}

impl<'a> SampleOptions<'a> {
    /// Parses `key [count [with_values]]`, followed by a seed and the protocol version.
    pub(super) fn parse(args: Args<'a>, with_values: &str) -> Result<Self, Refusal> {
        let [key, options @ .., seed, version] = args else { return Err(not_a_request_error()) };
        let count = options.first().map(|count| parse_integer(count)).transpose()?;
        let has_values = matches!(options, [_, option] if is_option(option, with_values));
        if options.len() > 1 && !has_values {
            return Err(command_error(SYNTAX_ERROR));
        }
        Ok(Self { key, count, seed: parse_integer(seed)?, has_values, is_resp3: version == b"3" })
    }

    /// Samples the rows of a collection, which come with their number.
    pub(super) fn reply(
        &self,
        rows: Option<(Rows<'_>, u64)>,
        name: fn(&[u8]) -> &[u8],
        value: fn(&Row) -> Reply,
    ) -> CallResult {
        let (count, seed) = (self.count.unwrap_or(1), self.seed.cast_unsigned());
        if count < -REPEATS_MAX && rows.is_some() {
            return Err(command_error("value is out of range"));
        }
        let found = rows.map_or_else(Vec::new, |(rows, all)| sample(rows, all, count, seed));
        let mut names = found.iter().map(|row| name(&row.0));
        check_size(names.clone().chain(found.iter().filter(|_| self.has_values).map(|it| &*it.1)))?;
        let pairs = found.iter().map(|row| [Reply::Value(name(&row.0).into()), value(row)]);
        Ok(match self.count {
            None => value_reply(names.next()),
            _ if !self.has_values => list_reply(names),
            _ if self.is_resp3 => Reply::List(pairs.map(|it| Reply::List(it.into())).collect()),
            _ => Reply::List(pairs.flatten().collect()),
        })
    }
}

/// Picks up to `count` distinct rows, out of a total of `all`. If `count` is negative, rows may
/// repeat.
pub(super) fn sample(mut rows: Rows<'_>, all: u64, count: i64, seed: u64) -> Vec<&Row> {
    let mut picks: Vec<(u64, usize)> =
        sample_positions(seed, count, all).into_iter().zip(0..).collect();
    picks.sort_unstable();
    let (mut found, mut row, mut next) = (vec![None; picks.len()], None, 0);
    for (position, turn) in picks {
        if let Some(skipped) = position.checked_sub(next) {
            (row, next) = (rows.nth(usize::try_from(skipped).unwrap_or(usize::MAX)), position + 1);
        }
        found[turn] = row;
    }
    found.into_iter().flatten().collect()
}

fn sample_positions(seed: u64, count: i64, all: u64) -> Vec<u64> {
    let draw = |turn: u64, below: u64| mix(seed ^ mix(turn)) % below;
    if count < 0 && all > 0 {
        return (0..count.unsigned_abs()).map(|turn| draw(turn, all)).collect();
    }
    // A partial Fisher-Yates shuffle that stores only the positions that it has moved.
    let mut moved = SortedMap::new();
    let pick = |at: u64| {
        let other = at + draw(at, all - at);
        let displaced = moved.get(&at).copied().unwrap_or(at);
        moved.insert(other, displaced).unwrap_or(other)
    };
    (0..count.unsigned_abs().min(all)).map(pick).collect()
}
