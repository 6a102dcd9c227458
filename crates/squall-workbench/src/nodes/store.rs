//! `store`: the node that `squall run store` runs on sockets and files, with the words of `lin-kv`
//! and of `store`, at each of its levels.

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

/// Few enough that the keys of a run fall into all of them.
const LAYOUT: Layout = Layout { groups: 4, copies: 3 };

/// The quorums that overlap, and those that always answer.
pub(super) const R2W2: Level = Level::Quorums { read: 2, write: 2 };
pub(super) const R1W1: Level = Level::Quorums { read: 1, write: 1 };

/// What makes the node at a level, from its arguments: those of `raft`, or one of its rules.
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

/// The node inside a World.
pub(super) fn host(seat: Seat, level: Level) -> Result<Box<dyn Host>, String> {
    let maker = maker(&seat.args, level)?;
    Ok(Box::new(seat.in_process(Arc::new(maker)).cloneable()))
}

/// The node as a process.
pub(super) fn serve(args: &[String], level: Level) -> Result<(), super::ServeError> {
    super::serve_node(maker(args, level).map_err(super::ServeError::Arguments)?)
}
