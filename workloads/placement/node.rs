//! `placement`: consistent hashing. Each server has many points on a ring, and a key belongs to the
//! server with the next point (Karger et al. 1997).

use serde_json::json;
use squall_node::{Ctx, Input, Never, Node, code, hash_text, mix};
use squall_stdio::Json;

use squall_workload::rules::{Rule, Rules};

/// Number of points per server.
const POINTS_PER_SERVER: u64 = 128;

const SAME_HASH: Rule = Rule {
    name: "same-hash",
    without: "each node uses a different hash function",
    anomaly: "two-places",
    flags: "",
};
const RING: Rule = Rule {
    name: "ring",
    without: "a key's server is chosen by its hash modulo the number of servers",
    anomaly: "too-many-moved",
    flags: "--rate 100",
};
const MANY_POINTS: Rule = Rule {
    name: "many-points",
    without: "each server has one point on the ring",
    anomaly: "unbalanced",
    flags: "--rate 300",
};

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[SAME_HASH, RING, MANY_POINTS];

/// The consistent hashing node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ring {
    rules: Rules,
}

impl Ring {
    pub(crate) fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)? })
    }

    fn server_for_key<'s>(self, key: &str, servers: &[&'s str], me: u64) -> Option<&'s str> {
        let salt = if self.rules.is_enabled(&SAME_HASH) { 0 } else { me };
        let hash = |text: &str, point: u64| mix(mix(hash_text(text) ^ salt) ^ point);
        let at = hash(key, 0);
        if !self.rules.is_enabled(&RING) {
            return Some(servers[usize::try_from(at.checked_rem(servers.len() as u64)?).ok()?]);
        }
        let points = if self.rules.is_enabled(&MANY_POINTS) { POINTS_PER_SERVER } else { 1 };
        let distance = |server: &&str| (0..points).map(|n| hash(server, n).wrapping_sub(at)).min();
        servers.iter().copied().min_by_key(distance)
    }
}

impl Node for Ring {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        if body.kind() != "place" {
            return ctx.refuse(from, code::NOT_SUPPORTED, "unknown type");
        }
        let servers = body["servers"].as_array().into_iter().flatten();
        let servers: Vec<&str> = servers.filter_map(|server| server.as_str()).collect();
        match body["key"]
            .as_str()
            .and_then(|key| self.server_for_key(key, &servers, ctx.me().0.into()))
        {
            Some(server) => ctx.reply(from, &Json(json!({ "type": "place_ok", "server": server }))),
            None => ctx.refuse(from, code::MALFORMED_REQUEST, "a key and servers are needed"),
        }
    }
}
