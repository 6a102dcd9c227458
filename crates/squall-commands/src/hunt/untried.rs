//! The row in which a passing hunt on nodes lists what it did not try, and the flags that would.

use squall_workbench::POWER;
use squall_world::faults::{self, FAULTS, Family, Fault};

use super::report::HuntScope;
use super::tally::HuntTally;

/// Returns the faults that apply to the nodes, but never took effect.
pub(super) fn faults(scope: &HuntScope, tally: &HuntTally) -> Vec<&'static str> {
    let applies = |fault: &&Fault| match scope.has_program {
        _ if fault.affects_services() => scope.uses_services,
        true => !fault.needs_simulated_disk(),
        false => !fault.waits_for_write(),
    };
    let mut names: Vec<_> = FAULTS.iter().filter(applies).map(|fault| fault.name).collect();
    if scope.has_program {
        names.push(POWER);
    }

    let has = |name: &str| tally.faults.contains_key(name);
    names.retain(|name| !(has(name) || *name == "kill" && has(POWER)));
    names
}

/// Returns the text of the row, which is empty if everything was tried.
pub(super) fn describe(scope: &HuntScope, tally: &HuntTally) -> String {
    let mut names = faults(scope, tally);
    let mut parts = Vec::new();

    if scope.lacks_restarts {
        let why = match &scope.ignored_files[..] {
            [] => "the node stores nothing in SQUALL_DATA".to_owned(),
            names => format!("the node's files look like debug logs: {}", names.join(", ")),
        };
        parts.push(format!("no restarts, because {why} (--nemesis\u{a0}kill,kill-between-writes)"));
        names.retain(|name| faults::find(name).is_some_and(|it| it.family != Family::Crash));
    }

    if scope.has_program && scope.keeps_file_names && !tally.strategies().contains_key(POWER) {
        parts.push("losing unsynced renames and overwrites (--nemesis\u{a0}power)".to_owned());
    }

    if !tally.strategies().contains_key("native-writes") {
        parts.extend(scope.hidden_writes.clone());
    }

    if tally.sizes.last() == Some(&1) {
        parts.push("several nodes (--node-count)".to_owned());
        names.retain(|name| faults::find(name).is_none_or(|it| it.family != Family::Partition));
    }

    let is_allowed = |name: &&str| scope.faults.iter().any(|it| it == name);
    let (mut idle, excluded): (Vec<_>, Vec<_>) = names.into_iter().partition(is_allowed);
    match excluded[..] {
        [] => {}
        [name] => parts.push(format!("{name} (--nemesis\u{a0}{name})")),
        _ => parts.push(format!("{} (--nemesis\u{a0}NAME)", excluded.join(", "))),
    }

    if !scope.has_long_histories {
        parts.push("long histories (--time-limit and --rate)".to_owned());
    } else if !tally.strategies().contains_key("long-history") {
        idle.push("long histories");
    }
    if !idle.is_empty() {
        let flag = if scope.asked.is_some() { "more\u{a0}--runs" } else { "a longer --budget" };
        parts.push(format!("so far, {} ({flag})", idle.join(", ")));
    }
    parts.join("; ")
}
