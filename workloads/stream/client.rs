//! The clients of `stream`, which send events out of order and read the totals of closed windows.

use serde_json::json;
use squall_node::Random;
use squall_workload::{Body, Function, Machine, Request, Turn, Workload, typed_field};

use super::check::EventStatus;
use super::{LATENESS_MS, WINDOW_MS};

pub(super) static STREAM: Workload = Workload {
    name: "stream",
    help: "events are summed exactly once in windows of event time",
    functions: &[
        Function { name: "event", is_idempotent: false },
        Function { name: "windows", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: true,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |_| Box::new(StreamClients),
    check: super::check::check,
    figures: &["late-events"],
    options: &[],
    promise: "windows close, and each total is the sum of the window's accepted events",
    rpcs: "event {\"time\":int,\"amount\":int} -> event_ok {\"status\":str}: accepted, or late if \
           its window has closed. Window w covers the times from 1000w to 1000w + 999, and closes \
           once an event with a time of at least 1000w + 2000 has arrived; windows {\"from\":int} \
           -> windows_ok {\"totals\":[int]}: the sums of the consecutive closed windows that start \
           with this one",
};

/// Event time advances by this much in each slot, whatever the rate of requests.
const SLOT_MS: u64 = 100;
pub(super) const AMOUNT_MAX: u64 = 100;
/// A read starts up to this many windows in the past.
const LOOKBACK_WINDOWS: u64 = 10;

#[derive(Clone)]
struct StreamClients;

pub(super) fn windows_request(from: u64) -> Request {
    Request::from_map("windows", &json!({ "from": from }))
}

impl Machine for StreamClients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        let now_ms = at.slot * SLOT_MS;
        let delay_max_ms = match random.below(20) {
            _ if at.is_down => return None,
            0..4 => {
                return Some(windows_request(
                    (now_ms / WINDOW_MS).saturating_sub(random.below(LOOKBACK_WINDOWS)),
                ));
            }
            4 | 5 => 4 * LATENESS_MS,
            6..10 => LATENESS_MS,
            _ => SLOT_MS,
        };
        let time = now_ms.saturating_sub(random.below(delay_max_ms));
        let amount = 1 + random.below(AMOUNT_MAX);
        Some(Request::from_map("event", &json!({ "time": time, "amount": amount })))
    }

    fn last(&mut self, _at: Turn) -> Option<Request> {
        Some(windows_request(0))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let (key, value) = if request.f == "event" {
            (
                "status",
                json!(typed_field::<EventStatus>(reply, "status", "\"accepted\" or \"late\"")?),
            )
        } else {
            // Go encodes an empty list as null.
            let totals: Option<Vec<u64>> = typed_field(reply, "totals", "a list of sums")?;
            ("totals", json!(totals.unwrap_or_default()))
        };
        reply.deny_unknown_keys(&[key])?;
        Ok(request.value_with(key, value))
    }

    fn may_repeat(&self, f: &str) -> bool {
        f != "event"
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
