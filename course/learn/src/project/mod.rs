//! The commands for sessions, in which the learner builds a real service in one directory.

#[cfg(not(target_family = "wasm"))]
pub(crate) mod compose;
mod container_files;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod containers;
mod engine;
mod go_cache;
mod hooks;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod load;
#[cfg(not(target_family = "wasm"))]
mod probes;
mod service;
mod stage;
mod start;

use std::path::Path;

use clap::{CommandFactory, Parser};
use squall_commands::cli::{Cli, Verb};
use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, print_paged};

pub(crate) use self::container_files::container_files;
pub(crate) use self::engine::Engine;
pub use self::go_cache::fill_go_cache;
pub(crate) use self::service::{RunOverrides, Service};
pub(crate) use self::stage::spec_path;
pub(crate) use self::start::start;
use crate::cli::learn::PlayArgs;
use crate::course::{LessonMetadata, Session, sessions};
use crate::location::LessonLocation;
use crate::new;

const COMPOSE_FILE: &str = "compose.yaml";

/// The languages of the projects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Language {
    Python,
    TypeScript,
    Go,
}

impl Language {
    const ALL: [Self; 3] = [Self::Python, Self::TypeScript, Self::Go];

    const fn name(self) -> &'static str {
        match self {
            Self::Python => "python",
            Self::TypeScript => "typescript",
            Self::Go => "go",
        }
    }

    const fn extension(self) -> &'static str {
        match self {
            Self::Python => "py",
            Self::TypeScript => "ts",
            Self::Go => "go",
        }
    }

    fn parse(text: &str, session: Session) -> Result<Self, Failure> {
        let known = language_names(session);
        let name = new::language_name(text).filter(|name| known.contains(name));
        let found = Self::ALL.into_iter().find(|it| Some(it.name()) == name);
        found.ok_or_else(|| new::missing_language_error("code for this project", text, known))
    }

    /// Returns the language of the service in a directory, if there is one.
    fn detect(dir: &Path) -> Option<Self> {
        Self::ALL.into_iter().find(|it| dir.join("server").with_extension(it.extension()).exists())
    }
}

/// Returns the languages in which a session has a starter.
pub(crate) fn language_names(session: Session) -> Vec<&'static str> {
    let names = Language::ALL.into_iter().map(Language::name);
    names.filter(|name| session.has_starter(name)).collect()
}

/// Returns the language of the service in a directory, if there is one.
pub(crate) fn detect_language(dir: &Path) -> Option<&'static str> {
    Language::detect(dir).map(Language::name)
}

/// Returns the file or directory with the source of a further program of the service in `dir`.
pub(crate) fn program_path(dir: &Path, name: &str) -> Option<String> {
    Some(match Language::detect(dir)? {
        Language::Go => format!("cmd/{name}/"),
        language => format!("{name}.{}", language.extension()),
    })
}

/// Returns whether any project has been started in `home`, so that a language has been chosen.
pub(crate) fn has_started_project(home: &Path) -> bool {
    sessions().any(|session| Language::detect(&home.join(session.dir_name())).is_some())
}

/// Prints the files that a session's solution changes.
pub(crate) fn show_solution(
    session: Session,
    dir: &Path,
    language: Option<&str>,
) -> Result<u8, Failure> {
    let own = || Language::detect(dir).filter(|it| session.has_starter(it.name()));
    let language = language.map(|name| Language::parse(name, session)).transpose()?.or_else(own);
    let language = language.unwrap_or(Language::Python).name();
    let files = session.solution_files(language).into_iter();
    let heading = |name| Painter::stdout().bold(&format!("==> {name} <=="));
    let mut text: String =
        files.map(|(name, text)| format!("{}\n\n{text}\n", heading(name))).collect();

    let removed = session.removed_files(language);
    if !removed.is_empty() {
        text.push_str(&format!("The solution removes {}.\n", removed.join(", ")));
    }
    print_paged(&text).map(|()| 0)
}

/// `squall learn play`: runs the learner's service as a cluster that other programs can reach.
pub(crate) fn play(args: &PlayArgs) -> Result<u8, Failure> {
    let place = LessonLocation::find(args.session.as_deref())?;
    if place.lesson.session.is_none() {
        let workload = place.lesson.metadata().workload;
        return Err(Failure::usage(format!(
            "this command is for the sessions and lessons that build a real service; for this one, \
             try: squall play -w {workload} --bin ./node.py"
        )));
    }
    squall_commands::play::run(prepare_play(&place, &args.flags)?)
}

/// Builds a service, and returns the arguments of `squall play` with the user's `flags`.
pub(crate) fn prepare_play(
    place: &LessonLocation,
    flags: &[String],
) -> Result<squall_commands::cli::PlayArgs, Failure> {
    let LessonMetadata { play: own, status, .. } = place.lesson.metadata();
    let status = Some(status.as_deref().unwrap_or("/status")).filter(|route| !route.is_empty());
    let status = status.map(|route| format!("status = {route:?}\n")).unwrap_or_default();
    let file = Service::prepare(place, &RunOverrides::default())?
        .write_cluster_file("play", None, &status)?;
    let mut flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let own: Vec<_> = own.split_whitespace().chain(["--rate", "0"]).collect();
    for default in own.chunk_by(|_, arg| !arg.starts_with("--")) {
        if !flags.iter().any(|flag| flag.split('=').next() == Some(default[0])) {
            flags.extend(default);
        }
    }
    let words = ["squall", "play", "--cluster", &file, "--network", "proxies", "--keep-ports"];
    match Cli::try_parse_from(words.into_iter().chain(flags)).map(|cli| cli.verb) {
        Ok(Some(Verb::Play(args))) => Ok(*args),
        Ok(_) => unreachable!("the command is play"),
        Err(error) => {
            Err(Failure::usage(squall_commands::cli::parse_error_line(&error, &Cli::command())))
        }
    }
}
