//! `squall learn check --containers`: sends requests to the learner's running containers, and then
//! tests a private copy of them under faults.

use std::env;
use std::path::Path;

use serde_json::json;
use squall_commands::test::DecidingRun;
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{Painter, escape_for_display, print_stdout, write_paragraph};
use squall_terminal::stop;
use squall_workbench::RunVerdict;
use squall_workbench::server_faults::REDEPLOY;

use super::COMPOSE_FILE;
use super::container_files::supplies_compose_file;
use super::probes::Prober;
use crate::check::{Grader, SkippedTests, parse_test_args};
use crate::course::Session;
use crate::from_scratch::{ExerciseCommands, is_exercise_dir};
use crate::location::LessonLocation;
use crate::status_line::StatusTicker;

const FAULTS_TITLE: &str = "A private copy survives faults";
const VOLUME_HINT: &str = "A redeploy replaces a container, and keeps only its volumes. If data \
    was lost then, does your program keep all its files in DATA_DIR, and does compose.yaml mount a \
    volume at exactly that path?";

/// Runs the session's probes and its fault test. Returns 0 if all of them pass.
pub(crate) fn check_containers(grader: &Grader<'_>) -> Result<u8, Failure> {
    let Grader { location, metadata, args, .. } = grader;
    check_deployable(location)?;
    env::set_current_dir(&location.dir)?;
    stop::install_handler();
    grader.print_heading(Path::new(COMPOSE_FILE))?;

    let mut prober = Prober::new();
    let is_from_scratch = is_exercise_dir(&location.dir);
    for probe in metadata.probe.iter().filter(|probe| !(is_from_scratch && probe.needs_starter)) {
        let ticker = StatusTicker::start(probe.title.clone());
        let problem = prober.run(probe)?;
        drop(ticker);
        if stop::is_requested() {
            return Ok(INTERRUPTED);
        }
        print_stdout(&format_result(&probe.title, problem.as_deref(), args.json))?;
        if problem.is_some() {
            return Ok(RunVerdict::Broken.exit_code());
        }
    }
    let ticker = StatusTicker::start(FAULTS_TITLE.to_owned());
    let decisive =
        DecidingRun::find(&parse_test_args(&["--cluster", COMPOSE_FILE], "--seed 1")?, None)?;
    drop(ticker);
    let heading = ("containers", None, FAULTS_TITLE);
    print_stdout(&grader.format_result(heading, &decisive, &SkippedTests::default(), &[]))?;
    if !args.json {
        print_stdout(&match decisive.judged.verdict {
            RunVerdict::Held => {
                "\n  Your service is deployed. To stop it: docker compose down".to_owned()
            }
            RunVerdict::Broken if decisive.judged.faults.contains_key(REDEPLOY) => {
                let mut text = grader.explain_failure(None, &decisive) + "\n\n";
                write_paragraph(2, VOLUME_HINT, &mut text);
                text
            }
            _ => grader.explain_failure(None, &decisive),
        })?;
    }
    Ok(decisive.judged.verdict.exit_code())
}

/// Checks that the lesson has containers, and that the learner has their Compose file.
fn check_deployable(location: &LessonLocation) -> Result<(), Failure> {
    let mut sessions = location.lesson.session.into_iter().flat_map(Session::project_sessions);
    let Some(last) = sessions.find(|lesson| !lesson.metadata().probe.is_empty()) else {
        return Err(Failure::usage("--containers applies only to a project with a Compose file"));
    };
    let label = last.label();
    if last.name != location.lesson.name {
        let text = format!("this project gets its containers from squall learn start {label}");
        return Err(Failure::usage(text));
    }
    if location.dir.join(COMPOSE_FILE).exists() {
        return Ok(());
    }

    // Without a run command, the advice below would create nothing.
    ExerciseCommands::read(&location.dir)?;
    let remedy = match last.session {
        Some(session) if supplies_compose_file(session) => {
            format!("to get one, run squall learn start {label}")
        }
        _ => format!("squall learn {label} explains how to write one"),
    };
    Err(Failure::usage(format!("this project has no {COMPOSE_FILE}; {remedy}")))
}

fn format_result(title: &str, problem: Option<&str>, is_json: bool) -> String {
    if is_json {
        return json!({ "v": 1, "type": "probe", "title": title, "problem": problem }).to_string();
    }
    let paint = Painter::stdout();
    let mark =
        if problem.is_none() { paint.success("✓ ok") } else { paint.failure("✗ failed") };
    let mut text = format!("       {title:<36} {mark}\n");
    if let Some(problem) = problem {
        text.push('\n');
        write_paragraph(2, &escape_for_display(problem), &mut text);
        text.push_str("\n  logs        docker compose logs\n");
    }
    text
}
