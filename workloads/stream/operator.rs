//! The windowed sum. Its whole state is a checkpoint.
//!
//! Invariant: the totals include exactly the records before each source's offset.

use serde::{Deserialize, Serialize};
use squall_collections::SortedMap;
use squall_workload::rules::Rules;

use super::WINDOW_MS;
use super::rules::{DEDUPLICATE, EVENT_TIME};

/// An entry of a source's log.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Record {
    /// An event's time and amount.
    Event(u64, u64),
    /// No event for a window below this one follows in the log.
    Watermark(u64),
}

/// How far the operator has read one source.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(super) struct Position {
    pub(super) offset: usize,
    pub(super) watermark: u64,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(super) struct Operator {
    /// One entry for each member, in their order.
    pub(super) sources: Vec<Position>,
    /// The totals of the closed windows, which never change.
    pub(super) closed: Vec<u64>,
    open: SortedMap<u64, u64>,
}

impl Operator {
    /// Applies the records of a source that start at `offset`, except those already applied.
    pub(super) fn apply(&mut self, rules: Rules, source: usize, offset: usize, records: &[Record]) {
        let position = &mut self.sources[source];
        // After a restart, a response to an earlier request may start beyond the checkpoint.
        let Some(applied) = position.offset.checked_sub(offset) else { return };
        position.offset = position.offset.max(offset + records.len());
        for record in records.iter().skip(if rules.is_enabled(&DEDUPLICATE) { applied } else { 0 })
        {
            match *record {
                Record::Watermark(window) => position.watermark = position.watermark.max(window),
                Record::Event(time_ms, amount) => {
                    let newest =
                        self.open.keys().next_back().filter(|_| !rules.is_enabled(&EVENT_TIME));
                    let window = (time_ms / WINDOW_MS).max(newest.copied().unwrap_or(0));
                    let total = self.open.entry(window).or_default();
                    *total = total.saturating_add(amount);
                }
            }
        }
    }

    /// Closes every window below the watermark.
    pub(super) fn close_windows(&mut self, watermark: u64) {
        for window in self.closed.len() as u64..watermark {
            self.closed.push(self.open.remove(&window).unwrap_or(0));
        }
    }
}
