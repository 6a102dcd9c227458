//! Runs a service's rules about concurrency on real threads.
//!
//! A simulation runs one thread at a time, which hides most missing locks. These rules therefore
//! run in real time, one at a time, and under the race detector where there is one. A race need
//! not recur, so a wrong response or a reported race counts at once. Other failures may be due to
//! the machine, and are repeated like those of any rule in real time.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io, thread};

use squall_debugger::RecordingError;
use squall_terminal::exit::Failure;
use squall_terminal::out::shell_quote;
use squall_terminal::stop;
use squall_workbench::shim::course_hooks;
use squall_world::{ProcessPool, ProcessSpec};

use super::transcript::Transcript;
use super::{
    AttemptOutcome, REAL_TIME_ATTEMPTS, Rules, RulesOutcome, SkipCause, SkippedRule, TestedProgram,
    Violation, invalid_script_error, race_detector, single_thread,
};
use crate::project::Engine;
use crate::{from_scratch, platform};

/// The script, beside the usual launcher, that starts the programs for these rules.
const LAUNCHER_FILE: &str = "run-on-real-threads.sh";
/// The variable that makes Python switch threads often. See `squall_hooks/preemption.py`.
const PREEMPTION_VARIABLE: &str = "SQUALL_PREEMPTION";

const NO_PARALLELISM: &str = "It needs two CPU cores.";
const NO_RACE_DETECTOR: &str = "It ran without Go's race detector, which finds most missing locks. \
    Run go build -race to see what the detector needs; on Linux, that is a C compiler.";

/// Checks the threaded rules of the same star as `ordinary`.
pub(super) fn check(ordinary: &Rules<'_>, launcher: &Path) -> Result<RulesOutcome, Failure> {
    let mut rules = Rules::new(ordinary.script, ordinary.star, ordinary.is_strict);
    rules.title = ordinary.title;
    rules.is_threaded = true;

    let project = launcher.ancestors().nth(2).unwrap_or(launcher);
    let usual = TestedProgram::Service(launcher.to_owned(), Engine::RealTime);
    let titles = list_titles(&rules, &usual, project).map_err(invalid_script_error)?;
    let count = titles.len();
    if count == 0 {
        return Ok(RulesOutcome::Held { count, skipped: Vec::new(), used_real_time: false });
    }

    // A simulated run has pinned this thread to one CPU, which the program would inherit.
    ProcessPool::unpin_thread();

    let is_from_scratch = from_scratch::is_exercise_dir(project);
    let is_go = project.join(if is_from_scratch { "go.mod" } else { "server.go" }).is_file();
    let with_detector = if is_go { race_detector::build(project)? } else { None };
    let has_cores = thread::available_parallelism().is_ok_and(|cores| cores.get() > 1);

    // `gap` is the reason why a pass would prove too little. A guided Go project needs the race
    // detector. One from scratch may be built in any way, so two cores can replace it. Python
    // switches threads on one core too.
    let gap = match &with_detector {
        None if is_go && !is_from_scratch => Some(NO_RACE_DETECTOR),
        None if is_go && !has_cores => Some(NO_PARALLELISM),
        _ => None,
    };
    let launcher = write_launcher(launcher, &with_detector.unwrap_or_default())?;
    let subject = TestedProgram::Service(launcher, Engine::RealTime);

    let mut skipped = Vec::new();
    for (index, title) in titles.into_iter().take_while(|_| !stop::is_requested()) {
        let run = || attempt(&rules, &subject, index, project).map_err(invalid_script_error);
        let mut result = run()?;
        for _ in 1..REAL_TIME_ATTEMPTS {
            let is_doubtful = matches!(&result, AttemptOutcome::Failed(it) if it.may_be_stall);
            if is_doubtful && !stop::is_requested() {
                result = run()?;
            }
        }

        match result {
            AttemptOutcome::Passed => {
                if let Some(why) = gap.map(str::to_owned) {
                    skipped.push(SkippedRule { title, why, cause: SkipCause::Simulation });
                }
            }
            AttemptOutcome::Skipped(rule) => skipped.push(rule),
            AttemptOutcome::Failed(violation) => {
                let load = violation.may_be_stall.then(platform::describe_if_busy).flatten();
                return Ok(load.map_or(RulesOutcome::Broken(violation), RulesOutcome::Busy));
            }
        }
    }
    Ok(RulesOutcome::Held { count, skipped, used_real_time: true })
}

/// Returns the index and the title of each rule that applies to the project.
fn list_titles(
    rules: &Rules<'_>,
    subject: &TestedProgram,
    project: &Path,
) -> mlua::Result<Vec<(usize, String)>> {
    let (_lua, _host, definitions) = rules.load(subject, None)?;
    let mut titles = Vec::new();
    for (index, rule) in definitions.iter().enumerate() {
        if !(rule.contains_key("needs_threads")? && single_thread::has_one_thread(project)) {
            titles.push((index, rule.get("title")?));
        }
    }
    Ok(titles)
}

/// Writes a script that runs the shell code `first`, and then the usual launcher.
fn write_launcher(usual: &Path, first: &str) -> io::Result<PathBuf> {
    let mut spec = ProcessSpec {
        program: usual.to_owned(),
        args: Vec::new(),
        directory: None,
        data: PathBuf::new(),
        seed: 0,
        env: vec![(PREEMPTION_VARIABLE.into(), "1".into())],
    };
    course_hooks::add_to_script(&mut spec)?;

    let mut script = String::new();
    for (name, value) in &spec.env {
        let value = value.to_string_lossy();
        script.push_str(&format!("export {}={}\n", name.display(), shell_quote(&value)));
    }
    let name = usual.file_name().unwrap_or_default().display();
    script.push_str(&format!("{first}exec sh {name} \"$@\"\n"));

    let launcher = usual.with_file_name(LAUNCHER_FILE);
    fs::write(&launcher, script)?;
    Ok(launcher)
}

fn attempt(
    rules: &Rules<'_>,
    subject: &TestedProgram,
    index: usize,
    project: &Path,
) -> mlua::Result<AttemptOutcome> {
    let (lua, host, definitions) = rules.load(subject, None)?;
    let rule = &definitions[index];
    let outcome = rules.run_rule(&lua, &host, rule)?;
    let mut outcome = outcome.ok_or_else(|| mlua::Error::runtime("no result in real time"))?;

    // A race explains any failure, and counts even if all responses were correct.
    let full_log = host.borrow().read_log();
    if let Some(text) = race_detector::describe_race(&full_log, project) {
        let mut transcript = Transcript::default();
        transcript.record(Duration::ZERO, String::new(), "many requests arrive at the same time");
        let node_logs = host.borrow().read_node_logs().into();
        return Ok(AttemptOutcome::Failed(Violation {
            title: rule.get("title")?,
            variant: 0,
            text,
            hint: Some(race_detector::HINT.to_owned()),
            exception: None,
            transcript,
            timeline: host.borrow_mut().take_timeline().into(),
            is_of_cluster: false,
            run: Box::new(Err(RecordingError::RealTime)),
            full_log,
            node_logs,
            shows_log: false,
            is_at_start: false,
            may_be_stall: false,
        }));
    }

    if let AttemptOutcome::Failed(violation) = &mut outcome {
        violation.may_be_stall = rule.get::<Option<bool>>("is_conclusive")? != Some(true);
    }
    Ok(outcome)
}
