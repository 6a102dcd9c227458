//! `presence`: users send regular heartbeats, and periodically go offline for a while.

use serde_json::{Value, json};
use squall_check::presence;
use squall_node::Random;
use squall_world::Plan;

use squall_workload::Body;
use squall_workload::{Function, Machine, Request, Turn, Workload, field, truncate_for_display};

/// The `presence` workload.
pub(crate) static PRESENCE: Workload = Workload {
    name: "presence",
    help: "online users are listed, and users who have left are not",
    functions: &[
        Function { name: "alive", is_idempotent: false },
        Function { name: "online", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| Box::new(PresenceClients { slot_ns: plan.ops.gap_max_ns / 2 }),
    check: |seen| {
        let usual = presence::Options::default();
        let options = presence::Options {
            faults: seen.faults.to_vec(),
            spread_ns: usual.spread_ns + HOPS_MAX * latency_ns(seen.plan),
        };
        seen.with_counterexamples("presence", presence::check(seen.history, &options))
    },
    figures: &[],
    options: &[],
    promise: "active users are shown on every node, and silent users expire",
    rpcs: "alive {\"user\":str} -> alive_ok: a heartbeat from this user; online -> online_ok \
         {\"users\":[str]}: every user seen in the last 4 seconds, and none who has been silent \
         for 8 seconds",
};

/// Maximum number of hops that an update may need to reach every node.
const HOPS_MAX: u64 = 4;
/// How long a user stays online, and then how long they stay offline.
const ONLINE_PERIOD_NS: u64 = 15_000_000_000;

fn latency_ns(plan: &Plan) -> u64 {
    plan.network.latency_us.saturating_mul(1_000)
}

#[derive(Clone)]
struct PresenceClients {
    /// Mean time between two slots.
    slot_ns: u64,
}

/// Builds a heartbeat request for `user`.
pub(crate) fn heartbeat_request(user: &str) -> Request {
    Request::from_map("alive", &json!({ "user": user }))
}

/// Builds a request for the list of online users.
pub(crate) fn online_users_request() -> Request {
    Request::without_fields("online")
}

impl Machine for PresenceClients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        if at.is_down {
            return None;
        }
        // Half of the users come online when the other half leave.
        let stays = at.slot * self.slot_ns / ONLINE_PERIOD_NS + at.worker as u64;
        let is_there = stays.is_multiple_of(2);
        let user = format!("user-{}", at.worker);
        Some(if is_there && random.below(2) == 0 {
            heartbeat_request(&user)
        } else {
            online_users_request()
        })
    }

    fn last(&mut self, _at: Turn) -> Option<Request> {
        Some(online_users_request())
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        if request.f == "alive" {
            return reply.deny_unknown_keys(&[]).map(|()| request.value.clone());
        }
        let users = field(reply, "users")?.get();
        reply.deny_unknown_keys(&["users"])?;
        match serde_json::from_str(users) {
            // Go encodes a nil slice as null.
            Ok(Value::Null) => Ok("[]".to_owned()),
            Ok(Value::Array(all)) if all.iter().all(Value::is_string) => Ok(users.to_owned()),
            _ => Err(format!(
                "\"users\" must be a list of names, got {}",
                truncate_for_display(users)
            )),
        }
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
