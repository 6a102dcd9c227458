//! `squall play RUN` for simulated servers: removes faults from a saved run, and runs it again.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;
use squall_page::{PollRequest, PollResponse, RunSource};
use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, escape_for_display};
use squall_workbench::{needed_faults, write_event_sequence};
use squall_world::Plan;

use crate::replay::run_and_save;
use crate::saved::LoadedRun;
use crate::story;

const COMMANDS: &str = "The commands are drop N, finish, reset, story and exit.";

/// A saved run, and the user's changes to its plan.
#[derive(Debug)]
pub(crate) struct ReopenedServers {
    original: Plan,
    plan: Plan,
    store: String,
    /// The directory of the latest run, and that run for the page.
    dir: PathBuf,
    shown: LoadedRun,
    exit_code: u8,
}

impl ReopenedServers {
    /// Opens the run in `dir`. A plan without one is run first.
    pub(crate) fn open(plan: Plan, dir: Option<&Path>, store: String) -> Result<Self, Failure> {
        let plan = Plan { expect: None, ..plan };
        let dir = match dir {
            Some(dir) => dir.canonicalize()?,
            None => run(&plan, &store)?.dir,
        };
        let shown = LoadedRun::load(&dir)?;
        Ok(Self { original: plan.clone(), plan, store, dir, shown, exit_code: 0 })
    }

    /// Returns the faults and the variations of the saved run, each with whether it is still there.
    fn choices(&self) -> Vec<(String, bool)> {
        let faults = needed_faults(&self.original, &self.plan).into_iter();
        let kept = self.plan.variations();
        let variations = self.original.variations().into_iter();
        let variations =
            variations.map(|it| (format!("{}: {}", it.name(), it.effect()), kept.contains(&it)));
        faults.map(|it| (it.text, it.is_needed)).chain(variations).collect()
    }

    fn describe(&self) -> String {
        let mut text = String::new();
        if let Some(story) = story::load(&self.dir) {
            write_event_sequence(&story, Painter::stdout(), &mut text);
        }
        for (number, (choice, is_kept)) in (1..).zip(self.choices()) {
            let state = if is_kept { "" } else { " (dropped)" };
            text.push_str(&format!("  {number}  {}{state}\n", escape_for_display(&choice)));
        }
        text + match self.choices().len() {
            0 => "This run has no faults to drop. Type finish to run it again.",
            _ => "\nType drop N to remove one of these, and finish for the new verdict.",
        }
    }

    fn drop_choice(&mut self, number: &str) -> Result<String, String> {
        let choices = self.choices();
        let index = number.parse::<usize>().ok().and_then(|it| it.checked_sub(1));
        let Some(index) = index.filter(|index| *index < choices.len()) else {
            return Err("expected the number of a fault; type story to list them".to_owned());
        };
        if let Some(event) = self.original.events.get(index) {
            self.plan.events.retain(|other| other.id != event.id);
        } else {
            let variation = self.original.variations()[index - self.original.events.len()];
            let mut reseeds = self.plan.knobs.servers.reseeds.clone();
            for reseed in &mut reseeds {
                reseed.variations.retain(|other| *other != variation);
            }
            self.plan.knobs.servers.reseeds = reseeds;
        }
        Ok(format!(
            "Dropped {}. Type finish for the verdict.",
            escape_for_display(&choices[index].0)
        ))
    }

    fn finish(&mut self) -> Result<String, Failure> {
        let Rerun { dir, summary, exit_code } = run(&self.plan, &self.store)?;
        self.shown = LoadedRun::load(&dir)?;
        self.dir = dir;
        self.exit_code = exit_code;
        Ok(summary)
    }
}

struct Rerun {
    dir: PathBuf,
    summary: String,
    exit_code: u8,
}

fn run(plan: &Plan, store: &str) -> Result<Rerun, Failure> {
    let (checked, _, saved) = run_and_save(&Arc::new(plan.clone()), store)?;
    let dir = saved.expect("the run has just been saved").path;
    story::find(plan, &checked, &dir);
    let why = escape_for_display(&checked.explain_verdict().unwrap_or_default()).to_string();
    let verdict = format!("{}  {why}", checked.verdict.label(Painter::stdout()));
    let summary = format!("{}\nSaved in {}", verdict.trim_end(), dir.display());
    Ok(Rerun { dir, summary, exit_code: checked.verdict.exit_code() })
}

impl RunSource for ReopenedServers {
    fn about(&self) -> Value {
        self.shown.about()
    }

    fn look(&mut self, request: PollRequest) -> PollResponse {
        self.shown.look(request)
    }

    fn act(&mut self, _: Option<u64>, line: &str) -> Result<String, String> {
        match Vec::from_iter(line.to_lowercase().split_whitespace())[..] {
            ["story"] => Ok(self.describe()),
            ["drop", number] => self.drop_choice(number),
            ["finish"] => self.finish().map_err(Failure::into_text),
            ["reset"] => {
                self.plan = self.original.clone();
                Ok("The plan is as it was saved.".to_owned())
            }
            ["help"] => Ok(COMMANDS.to_owned()),
            _ => Err(format!("Unknown command. {COMMANDS}")),
        }
    }

    fn exit(&self) -> u8 {
        self.exit_code
    }
}
