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
    if new::main_in(&place.folder).is_none() {
        let text = format!("there is no program of lesson {number} here to judge");
        return Err(Failure::no_input(format!("{text}: squall learn start {number} writes one")));
    }
    let folder = runs::find(Path::new("store"), &args.run)?;
    let plan = replay::read(&folder.join("plan.json"))?;
    let refused = |why: String| Err(Failure::data(format!("{}: {why}", args.run)));
    if plan.workload != workload {
        return refused(format!("this run is of {}, the lesson of {workload}", plan.workload));
    }
    if plan.events.is_empty() || judge_kept(&plan, &folder)?.word != Word::Broken {
        return refused("no fault broke a node in this run; try other faults or seeds".to_owned());
    }
    let storm = Arc::new(without_node(plan));
    if judge(&storm, in_virtual_time(&storm, None)?).word != Word::Held {
        return refused("even a right node does not hold in this storm".to_owned());
    }
    let path = place.folder.join(FILE);
    fs::write(&path, storm.text())
        .map_err(|why| Failure::input_output(format!("cannot write {}: {why}", path.display())))?;
    let mut text = String::new();
    let kept = format!(
        "Your storm breaks the faulty node, and a right one survives it. It is kept as {FILE} \
         beside your program: squall learn check tries it after the second star."
    );
    paragraph(0, &kept, &mut text);
    say(text.trim_end()).map(|()| 0)
}

/// Edits go, too: they name messages that other nodes do not have.
fn without_node(mut plan: Plan) -> Plan {
    plan.knobs.retain(|name, _| !OF_NODE.contains(&name.as_str()));
    Plan { clock: ClockKind::Virtual, edits: Vec::new(), expect: None, ..plan }
}

/// The storm that was kept in this folder, with this program as each node.
pub(super) fn kept(folder: &Path, program: &Path) -> Result<Option<Plan>, Failure> {
    let path = folder.join(FILE);
    if !path.is_file() {
        return Ok(None);
    }
    let mut plan = replay::read(&path)?;
    plan.knobs.remove("impl");
    plan.knobs.insert("bin".to_owned(), program.to_string_lossy().into());
    Ok(Some(plan))
}
