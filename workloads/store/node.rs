//! `store`: the node of `squall run store` at each consistency level, adapted to the messages of
//! the `lin-kv` and `store` workloads.

use squall_node::Launcher;
use squall_replica::groups::{Layout, Level, Levels};
use squall_workload::replicated::parse_options;
use squall_workload::rules::parse_disabled_rule;
use squall_workload::{Rule, gateway};

use super::dialect::JsonDialect;
use super::rules::{self, LEADER_RULES, OF_R1W1, OF_R2W2, PIPELINE_ORDER};

/// Uses few enough groups that a run's keys cover all of them.
const LAYOUT: Layout = Layout { groups: 4, copies: 3 };

/// Quorum levels: R2W2 quorums overlap, and R1W1 quorums are always available.
pub(crate) const R2W2: Level = Level::Quorums { read: 2, write: 2 };
pub(crate) const R1W1: Level = Level::Quorums { read: 1, write: 1 };

/// Launches the production node at a consistency level. Its arguments are those of every replicated
/// node, optionally after `--without` and one of its rules.
pub(crate) fn launch(args: &[String], level: Level) -> Result<Launcher, String> {
    let rules: &'static [Rule] = match level {
        Level::Leader => LEADER_RULES,
        R2W2 => OF_R2W2,
        R1W1 => OF_R1W1,
        _ => &[],
    };
    let (first, rest) = args.split_at(args.len().min(2));
    let rule = parse_disabled_rule(first, rules)?;
    let options = parse_options(if rule.is_some() { rest } else { args })?;
    let (level, bug) = rule.map_or((level, None), |rule| rules::level_without_rule(rule, level));
    let levels = match level {
        Level::Leader => Levels::new(),
        level => Levels::new().with(b"", level),
    };
    let node = squall_store::launcher(Box::new(move || {
        let node = squall_store::Node::new(options.clone(), LAYOUT, String::new());
        let node = node.with_levels(levels.clone()).with_injected_bug(bug);
        if rule == Some(PIPELINE_ORDER) { node.without_lanes() } else { node }
    }));
    Ok(gateway::<JsonDialect>(node))
}

/// Launches the production node of `raft-kv`, which keeps all keys in one group.
pub(crate) fn launch_raft_kv(args: &[String]) -> Result<Launcher, String> {
    parse_options(args)
        .map(|options| gateway::<JsonDialect>(squall_raft_kv::node::launcher(options)))
}
