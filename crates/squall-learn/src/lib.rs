//! `squall learn`: the course. Displays lessons, creates starter programs and checks solutions.
//!
//! **Internal to squall.** It also implements `squall new`, whose cluster examples are in
//! `clusters/`.
//!
//! ```text
//! lessons/NN-name ─→ course ─┬→ text, diagram → terminal      squall learn 7
//!                            ├→ web           → browser       squall learn --web
//!                            ├→ start         → a directory   squall learn start 7
//! the learner's program ─────┴→ check, watch  → stars, hint   squall learn check
//! ```
//!
//! The sessions and design problems take the same routes. `project` has the steps
//! that differ for them.
//!
//! The build script embeds `lessons/`, so a lesson needs no registration. A session is a lesson
//! whose stars are runs of `squall test --cluster`.

pub mod cli;
pub mod new;

mod check;
mod course;
mod debugging;
mod diagram;
mod exceptions;
mod fixture;
mod from_scratch;
mod grade;
mod guides;
mod hints;
mod layout;
mod learning_paths;
mod location;
mod machine_load;
mod overview;
mod progress;
mod project;
mod questions;
mod rules;
mod saved_faults;
mod solution;
mod start;
mod status_line;
mod sync_log;
mod terminal;
mod tools;
mod watch;
mod web;

use std::env;
use std::path::PathBuf;

use self::course::Lesson;
pub use self::location::is_in_course;
pub use self::rules::create_monitor;
#[doc(hidden)]
pub use self::sync_log::lose_power;
use self::terminal::{LessonPart, render_markdown};
use crate::cli::{LearnArgs, LearnCommand};
use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, print_paged, print_stdout};

/// The name that stands for the next lesson.
const NEXT: &str = "next";

/// Dispatches the subcommand.
pub fn run(args: &LearnArgs) -> Result<u8, Failure> {
    args.path.as_deref().map_or(Ok(()), overview::select_learning_path)?;
    match &args.verb {
        Some(LearnCommand::Start(args)) if args.debug => debugging::start(args),
        Some(LearnCommand::Start(args)) => start::run(args),
        Some(LearnCommand::Check(args)) => check::run(args),
        Some(LearnCommand::Watch(args)) => watch::run(args),
        Some(LearnCommand::Storm(args)) => saved_faults::run(args),
        Some(LearnCommand::Solution(args)) => solution::run(args),
        Some(LearnCommand::Grade(args)) => grade::run(args),
        Some(LearnCommand::Play(args)) => project::play(args),
        Some(LearnCommand::Fixture(which)) => fixture::run(which),
        None => show(args),
    }
}

/// Returns the name that selects each lesson and session, such as `7`, with its title.
pub fn lesson_titles() -> impl Iterator<Item = (String, String)> {
    let all = course::lessons().chain(course::sessions());
    let next = (NEXT.to_owned(), "The next lesson on your path".to_owned());
    all.map(|lesson| (lesson.label(), lesson.metadata().title)).chain([next])
}

/// Returns the values of `--path`.
pub fn path_names() -> impl Iterator<Item = &'static str> {
    learning_paths::PATHS
        .iter()
        .map(|path| path.name)
        .chain([overview::WHOLE_COURSE, overview::NO_PATH])
}

/// Shows the course or one of its pages, in the terminal or in a browser.
fn show(args: &LearnArgs) -> Result<u8, Failure> {
    let shows_all =
        args.path.as_ref().is_some_and(|it| it.eq_ignore_ascii_case(overview::WHOLE_COURSE));
    let name = match args.lesson.as_deref() {
        Some(NEXT) => overview::find_next_lesson(shows_all)?.map(|lesson| lesson.name),
        name => name,
    };
    if !args.web {
        return name.map_or_else(|| overview::run(shows_all), |name| print_lesson(name, args.open));
    }
    let page = |name: &str| match guides::Guide::find(name) {
        Some(guide) => Ok(guide.name),
        None => Lesson::find(name).map(|lesson| lesson.name),
    };
    let page = name.map(page).transpose()?;
    match &args.out {
        Some(dir) => web::export(dir, page),
        None => web::serve(args, location::find_course_dir(&working_dir()?), page),
    }
}

/// Prints a lesson, or its collapsed section number `open`.
fn print_lesson(name: &str, open: Option<usize>) -> Result<u8, Failure> {
    if let Some(guide) = guides::Guide::find(name) {
        return print_paged(&render_markdown(
            guide.text,
            guide.name,
            LessonPart::Open,
            Painter::stdout(),
        ))
        .map(|()| 0);
    }
    let lesson = Lesson::find(name)?;
    let number = lesson.label();
    let part = open.map_or(LessonPart::Open, LessonPart::Folded);
    let text = render_markdown(lesson.text, &number, part, Painter::stdout());
    if text.is_empty() {
        let folds = lesson.text.matches("<details>").count();
        return Err(Failure::usage(format!("--open: lesson {number} has sections 1 to {folds}")));
    }
    print_paged(&text)?;
    if part != LessonPart::Open {
        return Ok(0);
    }
    let mut footer = format!("\nIn a browser: squall learn {number} --web");
    if lesson.has_exercise() {
        let is_chosen = lesson.is_session()
            && project::has_started_project(&location::find_course_dir(&working_dir()?));
        let language = if is_chosen { "" } else { " --lang python" };
        footer.push_str(&format!("\nTo start: squall learn start {number}{language}"));
        if debugging::is_offered(lesson) {
            footer
                .push_str(&format!("\nTo find a hidden bug: squall learn start {number} --debug"));
        }
    } else {
        footer.push_str(&format!("\nTo complete it: squall learn check {number}"));
    }
    print_stdout(&footer)?;
    Ok(0)
}

/// Returns the current directory.
fn working_dir() -> Result<PathBuf, Failure> {
    Ok(env::current_dir()?)
}
