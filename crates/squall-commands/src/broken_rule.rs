//! The saved run of a lesson's broken rule.
//!
//! A rule is a script, so its run has no plan or trace. Its directory holds:
//!
//! | file | contents |
//! |---|---|
//! | `rule.json` | a [`SavedRule`] |
//! | `results.json` | the verdict and the failure |
//! | `timeline.txt` | every step of the rule, followed by the failure |
//! | `node-logs/` | the output of each node |
//! | `recording.json` | the debugger's recording, once one has been made |

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stdout;
use squall_workbench::manifest::Additions;
use squall_workbench::{RunVerdict, Store, StoreError};

use crate::cli::{ReplayArgs, ViewArgs};
use crate::test::run_dir_name;
use crate::{platform, view};

pub(crate) const RULE_FILE: &str = "rule.json";
pub(crate) const TIMELINE_FILE: &str = "timeline.txt";
/// The directory in a store, beside those of the workloads.
const PARENT_DIR: &str = "rules";
const VERSION: u32 = 1;

/// Checks a saved rule again, and returns the exit code.
pub type RuleReplayer = fn(&SavedRule, &ReplayArgs) -> Result<u8, Failure>;

/// The settings that repeat a rule.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct SavedRule {
    v: u32,
    /// The name of the lesson.
    pub lesson: String,
    /// The value of `--bin`, as an absolute path.
    pub bin: Option<PathBuf>,
    /// The number of the star, from 1.
    pub star: usize,
    /// The sentence that states the rule.
    pub title: String,
    /// The course's own settings for an exact replay and a recording, if those are possible.
    pub origin: Option<Value>,
}

/// The results of a broken rule.
#[derive(Debug)]
pub struct RuleEvidence<'a> {
    /// The sentence that says how the rule was broken.
    pub failure: &'a str,
    /// The contents of `timeline.txt`.
    pub timeline: &'a str,
    /// The name and the output of each node.
    pub logs: &'a [(String, Vec<u8>)],
}

impl SavedRule {
    /// Describes a rule of the usual program, which cannot be repeated exactly.
    #[must_use]
    pub fn new(lesson: &str, star: usize, title: &str) -> Self {
        let lesson = lesson.to_owned();
        Self { v: VERSION, lesson, bin: None, star, title: title.to_owned(), origin: None }
    }

    /// Returns `None` unless `dir` is the run of a rule.
    ///
    /// # Errors
    /// If its file is damaged, or from a later version.
    pub fn read(dir: &Path) -> Result<Option<Self>, Failure> {
        let path = dir.join(RULE_FILE);
        if !path.is_file() {
            return Ok(None);
        }

        let invalid = |why: String| Failure::data(format!("{}: {why}", path.display()));
        let bytes = fs::read(&path).map_err(|error| invalid(error.to_string()))?;
        let rule: Self =
            serde_json::from_slice(&bytes).map_err(|error| invalid(error.to_string()))?;
        if rule.v != VERSION {
            return Err(invalid("a later version of squall has written it".to_owned()));
        }
        Ok(Some(rule))
    }

    /// Saves the rule as the latest run of a store, and returns its directory.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn save(&self, store: &Store, evidence: &RuleEvidence<'_>) -> Result<PathBuf, StoreError> {
        let run = store.create_run(PARENT_DIR, &run_dir_name())?;
        let written = run.node_log_dir().and_then(|_| {
            let failed = |error| StoreError::Write(run.path.clone(), error);
            self.write_files(&run.path, evidence).map_err(failed)
        });
        written.inspect_err(|_| run.abandon())?;
        run.mark_latest()?;
        Ok(run.path.clone())
    }

    fn write_files(&self, dir: &Path, evidence: &RuleEvidence<'_>) -> std::io::Result<()> {
        let additions = Additions::to(dir);
        additions.write_plan(RULE_FILE, &format!("{}\n", json!(self)))?;
        for (node, log) in evidence.logs {
            additions.write(&format!("node-logs/{node}.log"), log)?;
        }
        additions.write(TIMELINE_FILE, evidence.timeline.as_bytes())?;

        let results = json!({
            "verdict": RunVerdict::Broken.as_str(),
            "findings": [{ "rule": self.title, "what": evidence.failure }],
        });
        additions.write("results.json", format!("{results}\n").as_bytes())
    }
}

/// Prints the timeline of the rule in `dir`, or exports it as a page.
pub(crate) fn view(dir: &Path, rule: &SavedRule, args: &ViewArgs) -> Result<u8, Failure> {
    let path = dir.join(TIMELINE_FILE);
    let timeline = fs::read_to_string(&path)
        .map_err(|error| Failure::no_input(format!("cannot read {}: {error}", path.display())))?;
    match &args.out {
        Some(file) => view::export(file, &platform::render_text_page(&rule.title, &timeline)?),
        None => print_stdout(timeline.trim_end()).map(|()| 0),
    }
}

/// Returns the error of a command that needs a plan. `run` is the user's name for the rule's run.
pub(crate) fn no_plan_error(run: &str) -> Failure {
    Failure::usage(format!(
        "{run} is a lesson's broken rule, which has no plan or history; it works with squall \
         replay, squall debug and squall view"
    ))
}
