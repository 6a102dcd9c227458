//! `clock-skew`: temporarily skews the clocks of some nodes.
//!
//! The wall clock is offset by between a millisecond and an hour, or both clocks run too fast or
//! too slow, or both happen at once. A node's timeouts, timestamps and leases must remain safe
//! regardless.

use serde_json::{Value, json};
use squall_node::Random;

use super::{
    ActorLookup, Family, Fault, FaultAction, FaultKind, HuntedOn, OnServers, draw_node_subset,
    resolve_actors,
};

pub(super) const CLOCK_SKEW: Fault = Fault {
    kind: FaultKind::ClockSkew,
    name: "clock-skew",
    help: "shifts wall clocks by up to an hour, and makes clocks run up to 10% fast or slow",
    family: Family::ClockSkew,
    hunted_on: HuntedOn::BuiltInNodes,
    on_servers: OnServers::Offset,
    properties: &[],
    ops: ("skew-clocks", "reset-clocks"),
    ended: "clocks-reset",
    begins_at_once: true,
    keys: &["kind", "nodes", "offset_us", "rate_ppm"],
    draw: draw_params,
    load: parse_action,
    describe: |parameters| parameters["kind"].as_str().unwrap_or("clock-skew").to_owned(),
};

/// The skew of a node's clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Skew {
    /// The amount by which the wall clock is ahead.
    pub offset_us: i64,
    /// The rate at which both clocks run fast, in parts per million.
    pub rate_ppm: i64,
}

const OFFSET_MAX_US: i64 = 24 * 3_600 * 1_000_000;
const RATE_MAX_PPM: i64 = 500_000;

fn draw_params(random: &mut Random, nodes: &[String]) -> Value {
    let (_, targets) = draw_node_subset(random, nodes);
    let sign = |random: &mut Random| if random.below(2) == 0 { 1 } else { -1 };
    // Each order of magnitude is equally likely: 1 ms, 10 ms, … up to an hour.
    let size = 10_i64.pow(u32::try_from(random.below(7)).unwrap_or(0));
    let offset = sign(random) * size * 1_000 * i64::try_from(random.range(1..4)).unwrap_or(1);
    let rate = sign(random) * i64::try_from(random.range(100..100_000)).unwrap_or(0);
    let (kind, offset, rate) = match random.below(3) {
        0 => ("jump", offset, 0),
        1 => ("drift", 0, rate),
        _ => ("jump-and-drift", offset, rate),
    };
    json!({ "kind": kind, "nodes": targets, "offset_us": offset, "rate_ppm": rate })
}

fn parse_action(parameters: &Value, of: ActorLookup<'_>) -> Result<FaultAction, String> {
    let number = |name: &str, max: i64| match &parameters[name] {
        Value::Null => Ok(0),
        value => value
            .as_i64()
            .filter(|number| (-max..=max).contains(number))
            .ok_or_else(|| format!("{name} must be an integer from -{max} to {max}, not {value}")),
    };
    let offset_us = number("offset_us", OFFSET_MAX_US)?;
    let rate_ppm = number("rate_ppm", RATE_MAX_PPM)?;
    Ok(FaultAction::Skew {
        nodes: resolve_actors(&parameters["nodes"], of)?,
        skew: Skew { offset_us, rate_ppm },
    })
}
