//! A saved run as a source for the page.

use std::fs::{self, File};
use std::io::BufReader;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use squall_debugger::Debugger;
use squall_terminal::files::read_text;
use squall_view::Scene;
use squall_workbench::needed_faults;
use squall_world::{Edit, Plan};

use crate::debug::{DebugSession, can_debug, record};
use crate::minimal_plan;
use crate::test::COMMAND_FILE;
use crate::test::report::{describe_cluster, is_hunted};
use squall_page::{PollRequest, PollResponse, RunSource, verdict_from_results};
use squall_terminal::exit::Failure;
use squall_terminal::out::quote_path;
use squall_terminal::secrets::mask_json;

/// A saved run, fully loaded into memory.
#[derive(Debug)]
pub(crate) struct LoadedRun {
    about: Value,
    scene: Scene,
    verdict: Value,
    /// The directory, if the run is a failure that the debugger opens.
    failure: Option<PathBuf>,
    session: Option<DebugSession>,
}

impl LoadedRun {
    /// Loads the run saved in `dir`.
    pub(crate) fn load(dir: &Path) -> Result<Self, Failure> {
        let trace = dir.join("trace.jsonl");
        let file = File::open(&trace).map_err(|error| {
            Failure::no_input(format!("no saved run in {}: {error}", dir.display()))
        })?;
        let (header, scene) = Scene::read_with(
            &mut BufReader::with_capacity(1 << 20, file),
            crate::run_description::workload_wording,
        )
        .map_err(|error| Failure::data(format!("{}: {error}", trace.display())))?;
        let results = fs::read_to_string(dir.join("results.json")).ok();
        let results: Value =
            results.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default();
        let plan = read_plan(&dir.join("plan.json"));
        let cluster = plan.as_ref().map(describe_cluster).unwrap_or_default();
        let finding = crate::hunt::FindingMetadata::read(dir);
        let is_of_hunt = plan.as_ref().is_some_and(is_hunted);
        let hunt_seed = finding.as_ref().and_then(|it| it.seed);
        let failure = dir.canonicalize().ok().filter(|dir| can_debug(dir));
        let about = crate::run_description::with_page_layout(json!({
            "kind": "view",
            "workload": header.workload,
            "cluster": cluster,
            "seed": hunt_seed.map_or(header.seed, |seed| format!("0x{seed:x}")),
            "clock": header.clock,
            "command": repro_command(dir),
            "debugger": failure.is_some(),
            "sources": crate::story::load_sources(dir),
        }));
        let mut verdict = plan
            .as_ref()
            .map_or_else(|| verdict_from_results(&results), |it| page_verdict(&results, it));
        if let (Some(plan), Some(smallest)) =
            (plan, read_plan(&dir.join(minimal_plan::MINIMAL_PLAN_FILE)))
        {
            verdict["needed"] = required_faults_json(&plan, &smallest);
        }
        if let Some(story) = crate::story::load(dir).or(finding.map(|it| it.sequence)) {
            verdict["sequence"] = json!(story);
            verdict["hunted"] = is_of_hunt.into();
        }
        Ok(Self { about, scene, verdict, failure, session: None })
    }

    /// Sets a field of the page's metadata.
    pub(crate) fn set_about(&mut self, field: &str, value: Value) {
        self.about[field] = value;
    }

    /// Returns the entire run as one response, for an exported file or a server that hosts many
    /// runs.
    pub(crate) fn export_json(&mut self) -> String {
        // Listing runs must not start their programs, so only a saved recording is included.
        let recording = self.failure.as_deref().and_then(record::load);
        let mut about = self.about.clone();
        about["debugger"] = recording.map_or(false.into(), |it| Debugger::new(it).export());

        // An older version has saved the run with its secrets.
        mask_json(&self.look(PollRequest::default()).to_json(Some(&about))).into_owned()
    }
}

/// Returns the page's verdict. As in the terminal, an anomaly's general suggestion is left out if a
/// hunt found it, or if faults may explain it.
pub(crate) fn page_verdict(results: &Value, plan: &Plan) -> Value {
    let mut verdict = verdict_from_results(results);
    let is_guess = results.get("advice").is_none() && verdict.get("class").is_some();
    if is_guess && (is_hunted(plan) || !plan.events.is_empty()) {
        verdict["advice"] = Value::Null;
    }
    verdict
}

fn read_plan(file: &Path) -> Option<Plan> {
    Plan::parse(&read_text(file).ok()?).ok()
}

/// Returns the command that reproduces the run on any machine or, if none was recorded, the command
/// that replays it locally.
fn repro_command(dir: &Path) -> String {
    let made = fs::read_to_string(dir.join(COMMAND_FILE)).ok();
    let made = made.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty());
    made.unwrap_or_else(|| format!("squall replay {}", quote_path(&resolve_run_dir(dir))))
}

/// Resolves a symbolic link such as `latest`, which may later point to a different run.
fn resolve_run_dir(dir: &Path) -> PathBuf {
    // Strip any trailing slash, which would make the path refer to the link's target.
    let link = dir.components().as_path();
    match (fs::read_link(link), link.parent()) {
        (Ok(named), Some(parent)) => parent.join(named),
        _ => dir.to_owned(),
    }
}

/// Lists the faults and edits and marks the necessary ones, in the same format as for an
/// interactive run: `{"all":["kill n2"],"kept":[0]}`. Returns null if there were none.
fn required_faults_json(plan: &Plan, smallest: &Plan) -> Value {
    let faults = needed_faults(plan, smallest).into_iter().map(|it| (it.text, it.is_needed));
    // Edits have no id, so they are matched by their order.
    let mut left = smallest.edits.iter().peekable();
    let edits =
        plan.edits.iter().map(|edit| (describe_edit(edit), left.next_if_eq(&edit).is_some()));
    let (all, is_needed): (Vec<_>, Vec<_>) = faults.chain(edits).unzip();
    if all.is_empty() {
        return Value::Null;
    }
    let required = is_needed.iter().enumerate().filter(|(_, is_needed)| **is_needed);
    json!({ "all": all, "kept": required.map(|(place, _)| place).collect::<Vec<_>>() })
}

/// Describes an edit as a command, such as `drop append n1 n2`.
fn describe_edit(edit: &Edit) -> String {
    let (verb, name, from, to) = match edit {
        Edit::Drop(it) => ("drop", &it.name, &it.from, &it.to),
        Edit::Delay(it) => ("delay", &it.name, &it.from, &it.to),
        Edit::Lose(it) => ("drop", &it.name, &it.from, &it.to),
        Edit::Hold(it) => ("hold", &it.name, &it.from, &it.to),
        Edit::Deliver(it) => ("deliver", &it.name, &it.from, &it.to),
        Edit::Repeat(it) => ("double", &it.name, &it.from, &it.to),
    };
    format!("{verb} {name} {from} {to}")
}

impl RunSource for LoadedRun {
    fn about(&self) -> Value {
        self.about.clone()
    }

    fn look(&mut self, request: PollRequest) -> PollResponse {
        PollResponse {
            branch: 0,
            keep: request.rows.min(self.scene.len()),
            rows: self.scene.json_from(request.rows),
            end_us: self.scene.end_us(),
            is_over: true,
            verdict: self.verdict.clone(),
        }
    }

    fn act(&mut self, _: Option<u64>, words: &str) -> Result<String, String> {
        let Some((question, dir)) = words.strip_prefix("debug ").zip(self.failure.as_ref()) else {
            return Err("this run is over and can no longer be changed".to_owned());
        };

        let session = self.session.take().map_or_else(|| DebugSession::open_run(dir), Ok);
        session.and_then(|it| self.session.insert(it).ask(question)).map_err(Failure::into_text)
    }
}
