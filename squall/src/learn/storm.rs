//! `squall learn storm`: the faults with which a learner has exposed a faulty node are kept, and
//! judge the learner's own program from then on.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use squall_workbench::{Word, judge, judge_kept};
use squall_world::{ClockKind, Plan};

use super::place::Place;
use crate::cli::StormArgs;
use crate::exit::Failure;
use crate::out::{paragraph, say};
use crate::test::in_virtual_time;
use crate::{new, replay, runs};

/// The plan, in the folder of its lesson.
const FILE: &str = "storm.json";
/// Knobs about the faulty node; without them a plan runs a right one.
const OF_NODE: &[&str] = &["bin", "bins", "args", "node_cwd", "vouched", "asserts"];

/// Keeps the faults of a run that broke a node, if a right node survives them.
pub(super) fn run(args: &StormArgs) -> Result<u8, Failure> {
    let place = Place::find(args.lesson.as_deref())?;
    let (number, workload) = (place.lesson.number(), place.lesson.facts().workload);
    if place.lesson.programs.is_empty() {
        return Err(Failure::usage(format!("lesson {number} has no program to judge")));
    }
    if new::main_in(&place.folder).is_none() {
        let text = format!("there is no program of lesson {number} here to judge");
        return Err(Failure::no_input(format!("{text}: squall learn start {number} writes one")));
    }
    let folder = runs::find(Path::new("store"), &args.run)?;
    if !folder.join("plan.json").is_file() {
        return Err(Failure::no_input(format!(
            "there is no run in {}: break a node first, in this folder, or name the run with --run",
            folder.display()
        )));
    }
    let plan = replay::read(&folder.join("plan.json"))?;
    let name = format!("the run of {} with seed 0x{:x}", plan.workload, plan.seed);
    if let Some(why) = unfit(&plan, &folder, &workload)? {
        return Err(Failure::data(format!("{name} makes no storm: {why}")));
    }
    let path = place.folder.join(FILE);
    let earlier = if path.exists() { ", in place of the one before" } else { "" };
    fs::write(&path, without_node(&plan).text())
        .map_err(|why| Failure::input_output(format!("cannot write {}: {why}", path.display())))?;
    let mut text = String::new();
    let kept = format!(
        "The faults of {name} break its nodes, and right ones survive them. They are kept as \
         {FILE} beside your program{earlier}: squall learn check tries them after the second star."
    );
    paragraph(0, &kept, &mut text);
    say(text.trim_end()).map(|()| 0)
}

/// Why the run in this folder cannot judge the programs of a workload.
fn unfit(plan: &Plan, folder: &Path, workload: &str) -> Result<Option<String>, Failure> {
    let word = |plan: Plan| -> Result<Word, Failure> {
        let plan = Arc::new(plan);
        Ok(judge(&plan, in_virtual_time(&plan, None)?).word)
    };
    let needs_edits = || -> Result<bool, Failure> {
        Ok(!plan.edits.is_empty()
            && word(Plan { edits: Vec::new(), ..plan.clone() })? != Word::Broken)
    };
    let why = if plan.workload != workload {
        &format!("this lesson is about {workload}")
    } else if judge_kept(plan, folder)?.word != Word::Broken {
        "nothing broke in it; try other faults or seeds"
    } else if needs_edits()? {
        "it needs single messages to be dropped or held, and your node has other messages; cut \
         links or kill nodes instead"
    } else if plan.events.is_empty() {
        "it has no fault"
    } else if word(without_node(plan))? != Word::Held {
        "even right nodes do not hold in it"
    } else {
        return Ok(None);
    };
    Ok(Some(why.to_owned()))
}

/// Edits go, too: they name messages that other nodes do not have.
fn without_node(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    plan.knobs.retain(|name, _| !OF_NODE.contains(&name.as_str()));
    Plan { clock: ClockKind::Virtual, edits: Vec::new(), expect: None, ..plan }
}

/// The storm that was kept in this folder, with this program as each node.
pub(super) fn kept(folder: &Path, program: &Path) -> Result<Option<Plan>, Failure> {
    let path = folder.join(FILE);
    if !path.is_file() {
        return Ok(None);
    }
    let damaged = |why: Failure| Failure::data(format!("{}; delete this file", why.text()));
    let mut plan = replay::read(&path).map_err(damaged)?;
    plan.knobs.remove("impl");
    plan.knobs.insert("bin".to_owned(), program.to_string_lossy().into());
    Ok(Some(plan))
}
