//! Collects the distinct things that the nodes do under load, for a hunt to build on.

use squall_collections::SortedSet;
use squall_kernel::mask_numbers;
use squall_node::hash_bytes;
use squall_world::variations::{Signal, SignalKind};

/// The limit on the signals after each reseed. Further ones are ignored.
const SIGNALS_MAX: usize = 512;
/// Only this much of a log line is considered.
const LINE_BYTES_MAX: usize = 200;

#[derive(Default)]
pub(super) struct Signals {
    pub(super) load_started_ms: u64,
    pub(super) list: Vec<Signal>,
    /// The hashes of the texts since the last reseed. Without one, nothing is collected.
    seen: Option<SortedSet<u64>>,
    /// Whether the latest signal was new, and so is the last of `list`.
    has_kept_latest: bool,
}

impl Signals {
    pub(super) fn report_all_again(&mut self) {
        self.seen = Some(SortedSet::new());
    }

    pub(super) fn add_log(&mut self, now_ms: u64, node: usize, bytes: &[u8]) {
        if self.seen.as_ref().is_some_and(|seen| seen.len() < SIGNALS_MAX) {
            // The first line stands for a whole stack trace.
            let line = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default();
            let line = String::from_utf8_lossy(&line[..line.len().min(2 * LINE_BYTES_MAX)]);
            let template = mask_numbers(&line).chars().take(LINE_BYTES_MAX).collect();
            self.add(now_ms, node, template, SignalKind::LogLine, 0);
        }
    }

    pub(super) fn add(
        &mut self,
        now_ms: u64,
        node: usize,
        text: String,
        kind: SignalKind,
        exposure: u64,
    ) {
        self.has_kept_latest = false;
        if let Some(seen) = self.seen.as_mut().filter(|seen| seen.len() < SIGNALS_MAX)
            && seen.insert(hash_bytes(text.as_bytes()))
        {
            let mut signal = Signal::default();
            signal.at_us = now_ms.saturating_sub(self.load_started_ms) * 1_000;
            signal.node = node;
            signal.text = text;
            signal.kind = kind;
            signal.exposure = exposure;
            self.list.push(signal);
            self.has_kept_latest = true;
        }
    }

    /// Notes that the latest crash point has the same operation twice.
    pub(super) fn mark_repetition(&mut self) {
        if let Some(signal) = self.list.last_mut().filter(|_| self.has_kept_latest) {
            signal.is_repetition = true;
        }
    }
}
