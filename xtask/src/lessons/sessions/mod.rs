//! Tests the sessions, design problems and stages in `lessons/projects/`. Every service goes
//! through `squall learn start` and `squall learn check`, just as a learner's would.

mod containers;
mod project;
mod samples;
mod stars;
mod types;
mod variants;

use std::collections::VecDeque;
use std::fs;
use std::path::PathBuf;

use self::project::{LANGUAGES, Libraries, Project, starter_languages};
use super::{Check, Lesson, Sandbox, load_lessons, run_checks, transcripts};
use crate::measure::{ScratchDir, build_release_binary};
use crate::{Error, root};

/// The options of `cargo xtask sessions`.
#[derive(Clone, Debug, clap::Args)]
#[allow(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct Options {
    /// The sessions, design problems or stages to test, such as s3, 33 or 56 [default: all].
    sessions: Vec<String>,
    /// Test only this language.
    #[arg(long, value_parser = LANGUAGES)]
    lang: Option<String>,
    /// Run only the checks whose name contains this text, such as starter, solution, types or the
    /// name of a mistake. May be repeated.
    #[arg(long, value_name = "TEXT")]
    only: Vec<String>,
    /// How many times each solution must earn its second star.
    #[arg(long, value_name = "N", default_value = "3")]
    times: usize,
    /// How many checks run at once. Those in real time spend most of it waiting.
    #[arg(long, value_name = "N", default_value = "2")]
    jobs: usize,
    /// Run only the checks of CI: the texts, the types, and for each session one language's
    /// starter at the first star and its solution at the second. `--lang` chooses that language.
    #[arg(long)]
    piece: bool,
    /// Check in real time and without namespaces, like a server that cannot be simulated. A
    /// mistake may then get any hint.
    #[arg(long)]
    real_time: bool,
    /// Also replay the last run of each star in new processes, which must give the same hash.
    #[arg(long)]
    replay: bool,
    /// Leave out the mistakes that only the third star rejects.
    #[arg(long)]
    two_stars: bool,
    /// Deploy each project with Docker Compose instead.
    #[arg(long)]
    containers: bool,
    /// Use this squall binary instead of building one.
    #[arg(long, value_name = "FILE")]
    bin: Option<PathBuf>,
}

/// Runs the selected checks, and returns whether they all passed.
///
/// # Errors
/// Fails if squall cannot be built or started, or if a session cannot be read.
pub fn run(options: &Options) -> Result<bool, Error> {
    let squall = match options.bin.as_ref().and_then(|bin| std::path::absolute(bin).ok()) {
        Some(squall) => squall,
        None => build_release_binary()?,
    };
    let place = Sandbox { squall, scratch: ScratchDir::new("sessions")? };
    let libraries = Libraries::new();
    let sessions = load_sessions(&options.sessions)?;
    let mut checks = VecDeque::new();
    let mut projects = Vec::new();
    for session in &sessions {
        if !options.containers {
            let run = Box::new(|| transcripts::check_transcript(&place, session, false));
            checks.push_back(Check { name: format!("{} text", session.name), run });
        }
        for language in starter_languages(session) {
            let project = Project {
                sandbox: &place,
                libraries: &libraries,
                session,
                language,
                is_real_time: options.real_time,
                replays: options.replay,
            };
            if options.lang.as_ref().is_some_and(|only| only != language) {
                continue;
            } else if options.containers {
                checks.extend(containers::deployment_check(project));
            } else {
                if session.is_stage() {
                    checks.extend(samples::sample_checks(project));
                } else {
                    projects.push(project);
                }
                checks.extend(stars::star_checks(project, options)?);
            }
        }
    }
    checks.extend(types::type_checks(&projects));

    let only = &options.only;
    checks.retain(|check| only.is_empty() || only.iter().any(|text| check.name.contains(text)));
    if checks.is_empty() {
        return Err(Error::Usage("no check matches these options".into()));
    }
    run_checks(checks, options.jobs.max(1))
}

/// Returns the sessions with these short names, or all of them, in order.
fn load_sessions(names: &[String]) -> Result<Vec<Lesson>, Error> {
    let home = root().join("lessons/projects");
    let entries = fs::read_dir(&home).map_err(|error| Error::Io(home.display().to_string(), error));
    let mut sessions = Vec::new();
    for project in entries?.flatten().map(|entry| entry.path()).filter(|path| path.is_dir()) {
        let has = |name: &String| {
            let mut entries = fs::read_dir(&project).into_iter().flatten().flatten();
            entries.any(|it| it.file_name().to_string_lossy().starts_with(&format!("{name}-")))
        };
        if names.is_empty() || names.iter().any(has) {
            sessions.extend(load_lessons(&project)?);
        }
    }
    sessions.retain(|it| {
        names.is_empty() || names.iter().any(|name| it.name.starts_with(&format!("{name}-")))
    });
    sessions.sort_by_key(Lesson::number);
    Ok(sessions)
}
