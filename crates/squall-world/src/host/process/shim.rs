//! The turn protocol for shims, which run ordinary programs in virtual time.
//!
//! A shim does not call the `timer` service. Each `turn` gives the time of its earliest timer, and
//! the host requests the sleep. Times are in µs on the node's own clock:
//!
//! ```text
//! environment    SQUALL_SHIM=MONOTONIC WALL_OFFSET SEED STALL_ONE_IN STALL_MAX_MS PREEMPTS
//! to the shim    {"src":…,"body":{…},"now":MS,"clock":[MONOTONIC,WALL_OFFSET,IS_WAKE_UP]}
//! from the shim  {"src":"","dest":"timer","body":{"type":"turn","read":17,"wake":MONOTONIC or -1}}
//! ```

use squall_collections::SortedMap;
use squall_node::{Bytes, Form, Moment, Random, draw_key, hash_text};

use super::ProcessSpec;
use super::stdout_parser::NodeInfo;
use crate::host::PrintedMessage;

/// The environment variable that marks a program as having a shim. The host sets its value.
pub const SHIM_VARIABLE: &str = "SQUALL_SHIM";

const DOMAIN: u64 = 0x7368_696d_0000_0001;
/// The first `msg_id` of the host's own sleep requests, far above those of programs.
const FIRST_SLEEP_ID: u64 = 1 << 52;
/// The longest sleep that is requested at once. A shim asks again if it wakes too early.
const SLEEP_MS_MAX: u64 = 24 * 3_600_000;
/// One lock operation in this many delays its thread. Each run draws one value.
const STALL_ONE_IN: &[u64] = &[4, 8, 8, 16];
/// The longest such delay in a test, whose latencies should remain realistic, and in a hunt.
const STALL_MAX_MS: [&[u64]; 2] = [&[5], &[2, 5, 20, 50]];

/// The sleeps that the host has requested for one node.
#[derive(Clone, Debug, Default)]
pub(super) struct WakeUps {
    /// The due time of each pending sleep, by `msg_id`.
    pending: SortedMap<u64, u64>,
    requested: u64,
}

impl WakeUps {
    /// Forgets the sleeps of an incarnation that has ended.
    pub(super) fn clear(&mut self) {
        self.pending.clear();
    }

    /// Returns a request for a sleep until `wake_us`, unless an earlier one is pending.
    pub(super) fn request_sleep(
        &mut self,
        now: Moment,
        wake_us: u64,
        node: &NodeInfo,
    ) -> Option<PrintedMessage> {
        let now_us = now.now.0 / 1_000;
        let ms = wake_us.saturating_sub(now_us).div_ceil(1_000).clamp(1, SLEEP_MS_MAX);
        let due_us = now_us + ms * 1_000;
        if self.pending.values().any(|pending| *pending <= due_us) {
            return None;
        }
        let id = FIRST_SLEEP_ID + self.requested;
        self.requested += 1;
        self.pending.insert(id, due_us);
        Some(PrintedMessage {
            by: node.actor,
            src: node.name.to_string(),
            dest: "timer".to_owned(),
            name: "sleep".to_owned(),
            msg_id: Some(id),
            in_reply_to: None,
            form: Form::Json,
            body: Bytes::from(format!(r#"{{"type":"sleep","msg_id":{id},"ms":{ms}}}"#).as_bytes()),
            line_no: 0,
        })
    }

    /// Returns the `clock` field for a message that arrives at `now`.
    pub(super) fn clock_field(&mut self, now: Moment, in_reply_to: Option<u64>) -> String {
        let is_wake_up = in_reply_to.is_some_and(|id| self.pending.remove(&id).is_some());
        let [monotonic, wall_offset] = clock_readings(now);
        format!(",\"clock\":[{monotonic},{wall_offset},{}]", u8::from(is_wake_up))
    }
}

fn clock_readings(now: Moment) -> [u64; 2] {
    [now.now.0 / 1_000, now.wall.saturating_sub(now.now.0) / 1_000]
}

impl ProcessSpec {
    /// Returns whether a shim follows the turn protocol on the program's behalf.
    #[must_use]
    pub fn has_shim(&self) -> bool {
        self.env.iter().any(|(name, _)| name == SHIM_VARIABLE)
    }

    /// Returns the value of [`SHIM_VARIABLE`] for an incarnation of `node` that starts at `now`.
    pub(super) fn shim_settings(&self, (node, incarnation): (&str, u32), now: Moment) -> String {
        let [monotonic, wall_offset] = clock_readings(now);
        // JavaScript's numbers have 53 bits.
        let seed = draw_key(self.seed, DOMAIN, hash_text(node), incarnation.into()) >> 11;
        let mut random = Random::new(draw_key(self.seed, DOMAIN, 0, 0));
        let mut pick = |values: &[u64]| random.pick(values).copied().unwrap_or(1);
        let one_in = pick(STALL_ONE_IN);
        let max_ms = pick(STALL_MAX_MS[usize::from(self.is_in_hunt())]);
        // Switching between function calls doubles the cost of a Python thread.
        let preempts = pick(&[0, 1]);
        format!("{monotonic} {wall_offset} {seed} {one_in} {max_ms} {preempts}")
    }
}
