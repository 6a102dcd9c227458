//! `store`: the node of `squall run store` at each consistency level, adapted to the messages of
//! the `lin-kv` and `store` workloads.

mod rules;
mod words;

use std::sync::Arc;

use squall_replica::groups::{Groups, Layout, Level, Levels};
use squall_world::Host;

pub(super) use self::rules::{OF_LEADER, OF_R1W1, OF_R2W2};
use self::words::Keys;
use super::Seat;
use super::raft::options;
use super::rules::{Rule, without};

/// Uses few enough groups that a run's keys cover all of them.
const LAYOUT: Layout = Layout { groups: 4, copies: 3 };

/// Quorum levels: R2W2 quorums overlap, and R1W1 quorums are always available.
pub(super) const R2W2: Level = Level::Quorums { read: 2, write: 2 };
pub(super) const R1W1: Level = Level::Quorums { read: 1, write: 1 };

/// Returns a factory for the node at `level`. Accepts the arguments of `raft`, or `--without` and
/// one of the level's rules.
fn maker(args: &[String], level: Level) -> Result<impl Fn() -> Groups<Keys> + use<>, String> {
    let rules: &'static [Rule] = match level {
        Level::Leader => OF_LEADER,
        R2W2 => OF_R2W2,
        R1W1 => OF_R1W1,
        _ => &[],
    };
    let rule = without(args, rules)?;
    let options = options(if rule.is_some() { &[] } else { args })?;
    let (level, mistake) = rule.map_or((level, None), |rule| rules::changed(rule, level));
    let levels = match level {
        Level::Leader => Levels::new(),
        level => Levels::new().with(b"", level),
    };
    Ok(move || {
        let node = Groups::new(options.clone(), LAYOUT, String::new());
        node.with_levels(levels.clone()).making(mistake)
    })
}

/// Creates a host that runs the node inside a World.
pub(super) fn host(seat: Seat, level: Level) -> Result<Box<dyn Host>, String> {
    let maker = maker(&seat.args, level)?;
    Ok(Box::new(seat.in_process(Arc::new(maker)).cloneable()))
}

/// Runs the node as a process.
pub(super) fn serve(args: &[String], level: Level) -> Result<(), super::ServeError> {
    super::serve_node(maker(args, level).map_err(super::ServeError::Arguments)?)
}
