//! Pseudorandom choice of elements. It must never change, because logged commands are replayed.

use std::collections::BTreeMap;

use squall_node::mix;

use super::elements::{Row, Rows};

/// Maximum magnitude of a negative count. A longer reply would exceed the size limit.
pub(super) const REPEATS_MAX: i64 = 2_600_000;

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
    let mut moved = BTreeMap::new();
    let pick = |at: u64| {
        let other = at + draw(at, all - at);
        let displaced = moved.get(&at).copied().unwrap_or(at);
        moved.insert(other, displaced).unwrap_or(other)
    };
    (0..count.unsigned_abs().min(all)).map(pick).collect()
}
