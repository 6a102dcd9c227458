//! Records the runs that the lessons show, each as a standalone page.
//!
//! A command runs as its reader would run it: in a shell, beside the lesson's Python starter.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::{env, fs, io};

use serde_json::{Value, json};
use squall_commands::broken_rule::SavedRule;
use squall_commands::{demo, view};
use squall_terminal::exit::Failure;
use squall_workbench::RunVerdict;
use squall_world::LockedSpawn;

use super::Site;
use super::commands::ShellCommand;
use crate::course::{Lesson, lessons};

/// The site's directory of recorded runs.
pub(super) const RUNS_DIR: &str = "runs";

/// Returns the path of the recording of a lesson's command.
pub(super) fn recording_path(lesson: &str, command: usize) -> String {
    format!("{RUNS_DIR}/{lesson}-{command}.html")
}

/// Returns the URL of a lesson's command, as seen from the directory of runs.
fn command_url(lesson: &Lesson, command: usize, site: Site<'_>) -> String {
    let page = site.page_url(lesson.name);
    format!("../{}#command-{command}", page.trim_start_matches('/'))
}

/// Returns the demos' pages by file name. Each links to the first lesson that runs it, or else to
/// the first lesson.
pub(super) fn record_demos(site: Site<'_>) -> Result<BTreeMap<String, String>, Failure> {
    let commands = lessons().flat_map(|lesson| {
        let commands = ShellCommand::extract_all(lesson).into_iter().enumerate();
        commands.filter_map(move |(at, it)| Some((it.demo_page()?, command_url(lesson, at, site))))
    });
    let commands: Vec<_> = commands.collect();
    let back = |page: &str| commands.iter().find(|(own, _)| own == page).or(commands.first());
    demo::render_pages(&|page| back(page).map(|(_, url)| url.clone()))
}

/// A command whose run gets a page.
#[derive(Debug)]
pub(super) struct Recording {
    pub(super) lesson: &'static Lesson,
    index: usize,
    pub(super) command: ShellCommand,
}

impl Recording {
    /// Returns a lesson's single runs of built-in nodes, and all of its other failures.
    pub(super) fn find_all(lesson: &'static Lesson) -> impl Iterator<Item = Self> {
        let commands = ShellCommand::extract_all(lesson).into_iter().enumerate();
        commands
            .filter(|(_, it)| it.demo_page().is_none() && (it.is_watchable() || it.shows_failure()))
            .map(move |(index, command)| Self { lesson, index, command })
    }

    pub(super) fn path(&self) -> String {
        recording_path(self.lesson.name, self.index)
    }

    /// Runs the command, and returns its page. Returns `None` if the failure is not in a run, as
    /// with a rule that scripted peers check.
    pub(super) fn record(&self, site: Site<'_>) -> Result<Option<String>, Failure> {
        let scratch = tempfile::tempdir()?;
        let dir = scratch.path().join(self.lesson.name);
        match self.lesson.program("python") {
            Some(_) => {
                let start = format!("squall learn start {} --lang python", self.lesson.label());
                run_in_shell(&start, scratch.path()).map(drop)?;
            }
            None => fs::create_dir(&dir)?,
        }
        let line = &self.command.line;
        let line = line.strip_prefix(&format!("cd {} && ", self.lesson.name)).unwrap_or(line);
        let errors = run_in_shell(line, &dir)?;
        let run = squall_commands::runs::find(&dir, &dir.join("store/latest").to_string_lossy())?;
        let Ok(results) = fs::read_to_string(run.join("results.json")) else {
            return Err(Failure::environment(errors.lines().last().unwrap_or("no run was saved")));
        };
        let results: Value = serde_json::from_str(&results).unwrap_or_default();
        let is_held = results["verdict"] == RunVerdict::Held.as_str();
        if self.command.shows_failure() && is_held || SavedRule::read(&run)?.is_some() {
            return Ok(None);
        }
        let intro = json!({ "back": command_url(self.lesson, self.index, site) });
        view::export_html(&run, line, intro).map(Some)
    }
}

/// Runs a command line in which `squall` is this program, and returns its standard error.
fn run_in_shell(line: &str, dir: &Path) -> io::Result<String> {
    let script = format!("program=$0; squall() {{ \"$program\" \"$@\"; }}; {line}");
    let mut shell = Command::new("/bin/sh");
    shell.arg("-c").arg(script).arg(env::current_exe()?).current_dir(dir);
    // An author's directory may be given relative to this process.
    if let Some(lessons) = env::var_os("SQUALL_LESSONS_DIR") {
        shell.env("SQUALL_LESSONS_DIR", std::path::absolute(lessons)?);
    }
    let output = shell.output_locked()?;
    Ok(String::from_utf8_lossy(&output.stderr).into_owned())
}
