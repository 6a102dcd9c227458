//! `squall learn storm`: saves the faults with which a learner exposed a buggy node, and tests the
//! learner's own program against them from then on.

use std::path::Path;
use std::sync::Arc;

use squall_terminal::files::{self, OutputKind};
use squall_workbench::{RunVerdict, check_run, check_saved_run};
use squall_world::{ClockKind, Plan};

use crate::cli::SaveFaultsArgs;
use crate::location::LessonLocation;
use crate::new;
use squall_commands::test::run_in_virtual_time;
use squall_commands::{replay, runs};
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stdout, write_paragraph};

/// The name of the saved plan in the lesson's directory.
const PLAN_FILE: &str = "storm.json";
const SAVED_PLAN: OutputKind = OutputKind {
    writer: "squall learn storm",
    description: "a plan",
    is_own: |text| text.starts_with("{\n  \"format\": \"squall-plan\","),
};

/// Saves the faults of a failing run, provided that a correct node survives them.
pub(crate) fn run(args: &SaveFaultsArgs) -> Result<u8, Failure> {
    let place = LessonLocation::find(args.lesson.as_deref())?;
    let label = place.lesson.label();
    let workload = place.lesson.metadata().workload;
    if place.lesson.session.is_some() {
        return Err(Failure::usage(
            "sessions have fixed faults; try your own in squall learn play",
        ));
    }
    if place.lesson.programs.is_empty() {
        return Err(Failure::usage(format!("the lesson {label} has no program to check")));
    }
    if new::find_main_file(&place.dir).is_none() {
        let text = format!("there is no program for the lesson {label} here");
        return Err(Failure::no_input(format!(
            "{text}; create one with squall learn start {label}"
        )));
    }
    let path = place.dir.join(PLAN_FILE);
    SAVED_PLAN.check_fixed_name(&path)?;
    let dir = match args.run.as_str() {
        "latest" => runs::find_latest_with_plan(Path::new("store"))?,
        run => runs::find(Path::new("store"), run)?,
    };
    if !dir.join("plan.json").is_file() {
        return Err(Failure::no_input(format!(
            "no saved run in {}: first break a node in this directory, or specify a run with --run",
            dir.display()
        )));
    }
    let plan = replay::read_plan(&dir.join("plan.json"))?;
    let name = format!("the run of {} with seed 0x{:x}", plan.workload, plan.seed);
    if let Some(why) = rejection_reason(&plan, &dir, &workload)? {
        return Err(Failure::data(format!("cannot use {name}: {why}")));
    }
    let earlier = if path.exists() { ", replacing the previous file" } else { "" };
    files::replace(&path, without_node_settings(&plan).to_json().as_bytes())
        .map_err(|why| Failure::input_output(format!("cannot write {}: {why}", path.display())))?;
    let mut text = String::new();
    let message = format!(
        "The faults in {name} break its nodes, but correct nodes survive them. They are saved as \
         {PLAN_FILE} next to your program{earlier}. squall learn check applies them after the \
         second star."
    );
    write_paragraph(0, &message, &mut text);
    print_stdout(text.trim_end()).map(|()| 0)
}

/// Returns the reason, if any, why the run in `dir` is unsuitable for testing programs of
/// `workload`.
fn rejection_reason(plan: &Plan, dir: &Path, workload: &str) -> Result<Option<String>, Failure> {
    let verdict_for = |plan: Plan| -> Result<RunVerdict, Failure> {
        let plan = Arc::new(plan);
        Ok(check_run(&plan, run_in_virtual_time(&plan, None)?).verdict)
    };
    let needs_edits = || -> Result<bool, Failure> {
        Ok(!plan.edits.is_empty()
            && verdict_for(Plan { edits: Vec::new(), ..plan.clone() })? != RunVerdict::Broken)
    };
    let why = if plan.workload != workload {
        &format!("this lesson uses the {workload} workload")
    } else if check_saved_run(plan, dir)?.verdict != RunVerdict::Broken {
        "no guarantee was violated; try other faults or seeds"
    } else if needs_edits()? {
        "it depends on dropping or holding specific messages, and your node sends different ones; \
         cut links or kill nodes instead"
    } else if plan.events.is_empty() {
        "it has no faults"
    } else if verdict_for(without_node_settings(plan))? != RunVerdict::Held {
        "even correct nodes do not survive it"
    } else {
        return Ok(None);
    };
    Ok(Some(why.to_owned()))
}

/// Removes the buggy node from a plan, along with the edits, which refer to that node's messages.
fn without_node_settings(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    let nodes = &mut plan.knobs.nodes;
    nodes.bin = None;
    nodes.bins.clear();
    nodes.args.clear();
    nodes.node_cwd = None;
    nodes.vouched = false;
    nodes.shim = false;
    plan.knobs.checks.asserts.clear();
    Plan { clock: ClockKind::Virtual, edits: Vec::new(), expect: None, ..plan }
}

/// Loads the plan saved in `dir`, if any, with `program` as every node.
pub(crate) fn load_saved_plan(dir: &Path, program: &Path) -> Result<Option<Plan>, Failure> {
    let path = dir.join(PLAN_FILE);
    if !path.is_file() {
        return Ok(None);
    }
    let damaged = |why: Failure| Failure::data(format!("{}; delete this file", why.text()));
    let mut plan = replay::read_plan(&path).map_err(damaged)?;
    plan.knobs.nodes.built_in = None;
    plan.knobs.nodes.bin = Some(program.to_owned());
    Ok(Some(plan))
}
