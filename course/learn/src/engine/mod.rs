//! The engine behind a lesson's workspace, which answers a page's requests with events.
//!
//! It runs in a child process of `squall learn --web`, and as WebAssembly in the site's worker.
//! `ui/protocol.d.ts` defines the messages. An engine changes the current directory, so a process
//! can have only one.

mod command;
mod debugging;

use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::{env, fmt, fs};

use serde::{Deserialize, Serialize};
use serde_json::json;
use squall_commands::cli::{PlayArgs, Verb};
use squall_commands::{bench, demo, hunt, play, replay, runs, test, view};
use squall_page::{PollRequest, RunSource};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stdout;

use self::command::{Command, LearnCommand, play_words};
pub(crate) use self::command::{LessonCommand, play_modes};
use self::debugging::{DebuggedFailure, RetryResult};
use crate::check::{CheckEvent, Grader, read_hash, replay_rule};
use crate::cli::{LessonArgs, StartArgs};
use crate::course::Lesson;
use crate::figures::{Controls, Figure, FigureRun};
use crate::location::LessonLocation;
use crate::progress::{Progress, STARS_MAX};
use crate::{project, start};

/// Delivers an event, as JSON, to the page.
static EVENT_SINK: OnceLock<fn(&str)> = OnceLock::new();

/// Handles the requests of one page.
pub struct Engine {
    /// The directory of the course, or of one of its lessons.
    home: PathBuf,
    /// The run that the page displays.
    source: Option<Box<dyn RunSource>>,
    /// The run of the last check or command. Other processes may have moved `latest` since then.
    saved_run: Option<PathBuf>,
    /// The failure of the last check or command.
    failure: Option<DebuggedFailure>,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "camelCase")]
pub(crate) enum Request {
    Start { lesson: String, language: String },
    Check { lesson: String },
    Quiz { lesson: String, answers: Vec<String> },
    Command { lesson: String, line: String },
    Play { lesson: String, mode: Option<String> },
    View { lesson: String },
    Debug { question: serde_json::Value },
    Retry { lesson: String },
    Figure { source: String, controls: Controls },
    Rows { branch: u64, rows: usize, until: u64 },
    Act { at: Option<u64>, words: String },
}

/// The last event of a request that has succeeded.
#[derive(Debug, Default, Serialize)]
#[serde(tag = "type", rename = "done", rename_all = "camelCase")]
struct Done {
    exit: u8,
    is_open: bool,
    hash: Option<String>,
    can_debug: bool,
    text: String,
}

impl Engine {
    /// Creates the engine for the course in `home`. Its events go to `sink`, and the text that a
    /// terminal would show goes to standard output.
    #[must_use]
    pub fn new(home: PathBuf, sink: fn(&str)) -> Self {
        assert!(EVENT_SINK.set(sink).is_ok(), "a process has only one engine");
        Self { home, source: None, saved_run: None, failure: None }
    }

    /// Handles a request in JSON.
    pub fn handle(&mut self, request: &str) {
        let request = serde_json::from_str(request)
            .map_err(|error| Failure::usage(format!("invalid request: {error}")));
        match request.and_then(|request| self.execute(request)) {
            Ok(done) => emit(&Done { is_open: self.source.is_some(), ..done }),
            Err(failure) => emit(&json!({ "type": "error", "message": failure.text() })),
        }
    }

    /// Ends the open run, which stops its processes and saves it.
    pub(crate) fn end_run(&mut self) {
        if let Some(mut source) = self.source.take() {
            source.end();
        }
    }

    fn execute(&mut self, request: Request) -> Result<Done, Failure> {
        let mut done = Done::default();
        match request {
            Request::Start { lesson, language } => {
                env::set_current_dir(&self.home)?;
                start::run(&StartArgs {
                    lesson,
                    language: Some(language),
                    ..StartArgs::default()
                })?;
            }
            Request::Check { lesson } => {
                let place = self.enter(&lesson)?;
                let before = latest_run();
                done.exit = check(&place, &LessonArgs::default())?;
                done.can_debug = self.find_failure(before.as_deref());
            }
            Request::Quiz { lesson, answers } => complete_quiz(&self.locate(&lesson)?, &answers)?,
            Request::Command { lesson, line } => {
                let place = self.enter(&lesson)?;
                let (before, viewable_before) = (latest_run(), latest_viewable_run());
                done.exit = self.run_command(&place, &line)?;
                done.can_debug = self.find_failure(before.as_deref());
                let saved = self.saved_run.as_deref().filter(|_| self.saved_run != viewable_before);
                done.hash = saved.and_then(read_hash);
            }
            Request::Play { lesson, mode } => {
                let place = self.enter(&lesson)?;
                self.play_own_program(&place, mode.as_deref())?;
            }
            Request::View { lesson } => {
                self.enter(&lesson)?;
                let missing = || Failure::no_input("the run is no longer saved; run it again");
                let run =
                    self.saved_run.clone().or_else(latest_viewable_run).ok_or_else(missing)?;
                self.source = Some(view::load_source(&run)?);
            }
            Request::Debug { question } => {
                done.text = self.failure()?.ask(&question.to_string())?;
            }
            Request::Retry { lesson } => return self.retry(&lesson),
            Request::Figure { source, controls } => {
                done.text = FigureRun::replay(&Figure::parse(&source)?, &controls)?.to_json()?;
            }
            Request::Rows { branch, rows, until } => {
                let source = self.source()?;
                let about = (rows == 0).then(|| source.about());
                let response = source.look(PollRequest { branch, rows, until_us: until });
                done.text = response.to_json(about.as_ref());
            }
            Request::Act { at, words } => {
                done.text = self.source()?.act(at, &words).map_err(Failure::usage)?;
            }
        }
        Ok(done)
    }

    /// Runs the learner's current code on the last failure.
    fn retry(&mut self, lesson: &str) -> Result<Done, Failure> {
        let place = self.enter(lesson)?;
        let failure = &*self.failure()?;
        let result = with_quiet_grader(&place, |grader| failure.retry(grader))?;
        let RetryResult::Failed(text, failure) = result else {
            return Ok(Done::default());
        };

        let can_debug = failure.is_some();
        if let Some(failure) = failure {
            self.saved_run = failure.viewable_dir().or(self.saved_run.take());
            self.failure = Some(*failure);
        }
        Ok(Done { exit: 1, can_debug, text, ..Done::default() })
    }

    /// Notes the runs that a request has saved after `before`. Returns whether the last one is a
    /// failure that can be debugged.
    fn find_failure(&mut self, before: Option<&Path>) -> bool {
        self.saved_run = latest_viewable_run();
        let saved = latest_run().filter(|dir| Some(dir.as_path()) != before);
        self.failure = saved.and_then(|dir| DebuggedFailure::from_dir(&dir));
        self.failure.is_some()
    }

    fn failure(&mut self) -> Result<&mut DebuggedFailure, Failure> {
        let missing =
            || Failure::usage("This failure has no recording. The check's output says why.");
        self.failure.as_mut().ok_or_else(missing)
    }

    fn locate(&self, lesson: &str) -> Result<LessonLocation, Failure> {
        Ok(LessonLocation::for_page(Lesson::find(lesson)?, &self.home))
    }

    /// Discards the open run, and changes to a lesson's directory so that runs are saved there.
    fn enter(&mut self, lesson: &str) -> Result<LessonLocation, Failure> {
        self.source = None;
        let place = self.locate(lesson)?;
        fs::create_dir_all(&place.dir).map_err(|error| {
            Failure::cannot_create(format!("cannot create {}: {error}", place.dir.display()))
        })?;
        env::set_current_dir(&place.dir)?;
        Ok(place)
    }

    fn source(&mut self) -> Result<&mut Box<dyn RunSource>, Failure> {
        self.source.as_mut().ok_or_else(|| Failure::usage("the run is over"))
    }

    fn run_command(&mut self, place: &LessonLocation, line: &str) -> Result<u8, Failure> {
        let unsupported = || Failure::usage(format!("this command needs a terminal: {line}"));
        let mut command = LessonCommand::parse(line).ok_or_else(unsupported)?;
        if command.uses_program() {
            command.set_program(&prepare_node(place)?);
        }

        match Command::from_words(&command.words)? {
            Command::Simulate(Verb::Test(args)) => test::run(&args),
            Command::Simulate(Verb::Bench(args)) => {
                bench::run(&args, &Vec::from_iter(command.words.iter().map(Into::into)))
            }
            Command::Hunt(args) => hunt::run(&args),
            Command::Demo(args) => demo::run(&args),
            Command::Replay(args) => replay::run(&args, replay_rule),
            Command::Simulate(Verb::Play(args)) => self.play(*args, &command.script).map(|()| 0),
            Command::Learn(LearnCommand::Check(args)) => check(place, &args),
            Command::Learn(LearnCommand::Play) => self.play_own_program(place, None).map(|()| 0),
        }
    }

    fn play_own_program(
        &mut self,
        place: &LessonLocation,
        mode: Option<&str>,
    ) -> Result<(), Failure> {
        if place.lesson.session.is_some() {
            return self.play(project::prepare_play(place, &[])?, &[]);
        }
        match Command::from_words(&play_words(&place.metadata(), mode, &prepare_node(place)?)?)? {
            Command::Simulate(Verb::Play(args)) => self.play(*args, &[]),
            _ => unreachable!("the command is play"),
        }
    }

    /// Opens an interactive run, and executes the lines of `script` in it.
    fn play(&mut self, args: PlayArgs, script: &[String]) -> Result<(), Failure> {
        let source = self.source.insert(play::prepare_source(args)?()?);
        for line in script {
            let (Ok(text) | Err(text)) = source.act(None, line);
            print_stdout(&format!("> {line}\n{}", source.report().unwrap_or(text)))?;
        }
        Ok(())
    }
}

fn emit(event: &impl Serialize) {
    let sink = EVENT_SINK.get().expect("only an engine emits events");
    sink(&serde_json::to_string(event).expect("events have only string keys"));
}

fn check(place: &LessonLocation, args: &LessonArgs) -> Result<u8, Failure> {
    with_grader(place, args, |grader| grader.grade(false))
}

fn prepare_node(place: &LessonLocation) -> Result<Vec<String>, Failure> {
    with_quiet_grader(place, |grader| grader.prepare_node())
}

/// Like [`with_grader`], but prints no heading.
fn with_quiet_grader<T>(
    place: &LessonLocation,
    work: impl FnOnce(&Grader<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    with_grader(place, &LessonArgs { json: true, ..LessonArgs::default() }, work)
}

fn with_grader<T>(
    location: &LessonLocation,
    args: &LessonArgs,
    work: impl FnOnce(&Grader<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    if !location.lesson.has_exercise() {
        return Err(Failure::usage("this lesson has questions instead of a program"));
    }
    work(&Grader { location, metadata: &location.metadata(), args, listener: Some(emit) })
}

fn complete_quiz(place: &LessonLocation, answers: &[String]) -> Result<(), Failure> {
    let questions = place.lesson.metadata().question;
    let is_correct = questions.len() == answers.len()
        && questions.iter().zip(answers).all(|(it, answer)| it.is_correct_answer(answer));
    if place.lesson.has_exercise() || !is_correct {
        return Err(Failure::usage("these answers do not complete the lesson"));
    }

    let mut progress = Progress::read(&place.course_dir)?;
    if progress.record_stars(place.lesson, STARS_MAX) {
        progress.write()?;
    }
    emit(&CheckEvent::from_progress(place.lesson, &progress));
    Ok(())
}

/// Returns the directory of the run that was saved last in the current directory.
fn latest_run() -> Option<PathBuf> {
    runs::find(Path::new("store"), "latest").ok()?.canonicalize().ok()
}

/// Like [`latest_run`], but skips broken rules.
fn latest_viewable_run() -> Option<PathBuf> {
    runs::find_latest_with_plan(Path::new("store")).ok()?.canonicalize().ok()
}

impl fmt::Debug for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Engine").field("home", &self.home).finish_non_exhaustive()
    }
}
