//! Decides whether the programs of a replayed plan need shims.

use std::fs;
use std::path::Path;
use std::time::SystemTime;

use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_workbench::Programs;
use squall_world::{ClockKind, Plan, ProbeResult};

/// Maximum depth of the packages below a Go module in which changes are noticed.
const DEPTH_MAX: usize = 6;

/// Prepares a plan in virtual time for its programs, which may have been replaced.
pub(super) fn configure_shims(plan: &mut Plan, is_replaced: bool) -> Result<(), Failure> {
    let programs = Programs::from_plan(plan);
    if plan.clock != ClockKind::Virtual || (!is_replaced && !programs.has_go_source()) {
        return Ok(());
    }
    let needs_shims =
        matches!(programs.find_without_turn_protocol(false)?, Some((_, ProbeResult::NoTurns)));
    if !needs_shims && !plan.knobs.nodes.shim {
        return Ok(());
    }
    if plan.knobs.nodes.layer && programs.can_use_layer()? {
        return Ok(());
    }
    plan.knobs.nodes.layer = false;
    match programs.shim_incompatibility()? {
        None => plan.knobs.nodes.shim = true,
        Some(why) => {
            print_stderr(&format!(
                "squall: this plan now runs in real time: {}",
                escape_for_display(&why)
            ));
            plan.clock = ClockKind::Wall;
        }
    }
    Ok(())
}

/// Gives shims to programs that have turned out to use their own clocks, or the system-call layer
/// if they have shims already. Returns `false` if only real time is left.
pub(super) fn add_shims(plan: &mut Plan) -> Result<bool, Failure> {
    let programs = Programs::from_plan(plan);
    let nodes = &mut plan.knobs.nodes;
    let (knob, is_possible) = if nodes.shim {
        let is_possible = !nodes.layer && programs.can_use_layer()?;
        (&mut nodes.layer, is_possible)
    } else {
        (&mut nodes.shim, programs.may_load_shims() && programs.shim_incompatibility()?.is_none())
    };
    *knob |= is_possible;
    Ok(is_possible)
}

/// Returns whether a file in the Go module of `source` was modified after `time`.
pub(super) fn has_newer_go_file(source: &Path, time: SystemTime) -> bool {
    let package = source.parent().filter(|_| source.is_file()).unwrap_or(source);
    let module = package.ancestors().find(|dir| dir.join("go.mod").is_file());
    has_newer_file(module.unwrap_or(package), time, DEPTH_MAX)
}

fn has_newer_file(dir: &Path, time: SystemTime, depth: usize) -> bool {
    fs::read_dir(dir).into_iter().flatten().flatten().any(|entry| {
        let (path, Ok(data)) = (entry.path(), entry.metadata()) else { return false };
        let is_source = path.extension().is_some_and(|it| it == "go" || it == "mod");
        match data.is_dir() {
            true => depth > 0 && has_newer_file(&path, time, depth - 1),
            false => is_source && data.modified().is_ok_and(|modified| modified > time),
        }
    })
}
