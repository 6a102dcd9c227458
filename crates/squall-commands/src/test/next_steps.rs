//! Chooses the commands with which the report of a saved run of nodes or servers ends.

use std::fs;
use std::path::Path;

use squall_terminal::out::shell_quote;
use squall_workbench::RunVerdict;
use squall_world::{ClockKind, End};

use super::ReportData;
use super::report::{MARGIN, has_node_bug, is_hunted};
use super::suggestion::Suggestion;
use crate::debug::record;
use crate::ending::{Offer, RunNaming, write_advice, write_location, write_next, write_offers};
use crate::hunt::write_command_row;

/// Maximum number of diagrams of dependency cycles that are listed.
const CYCLES_MAX: usize = 2;
/// The manual's section on `squall replay --exec`, whose arguments only the user can choose.
const EXEC_HELP: &str = "server-findings look-inside-at-any-moment";

/// Returns the run's location, the ways to examine it, and the next step.
pub(crate) fn format_next_steps(data: &ReportData<'_>, naming: RunNaming) -> String {
    let mut out = String::new();
    let Some(dir) = data.dir else { return out };
    let files = list_files(data, dir);
    write_location(dir, &Vec::from_iter(files.iter().map(String::as_str)), &mut out);

    // The command of the next step is not offered a second time.
    let run = naming.name(dir);
    let step = NextStep::choose(data);
    let mut offers = list_offers(data, &run);
    if !matches!(step, NextStep::Fix(_)) {
        let purpose = if offers.is_empty() { "" } else { "the whole run" };
        offers.push(Offer::new("replay", purpose, &run));
    }
    if has_finding(data) && !matches!(step, NextStep::View) {
        offers.push(Offer::new("view", "in a browser", &run));
    }
    write_offers(&offers, &mut out);

    out.push('\n');
    step.write(&run, &mut out);
    out + "\n"
}

/// The most useful thing to do after a run.
enum NextStep<'a> {
    /// Run another test.
    Suggested(&'a Suggestion),
    /// Make this change, and replay the run.
    Fix(&'static str),
    /// Search for other failures, now that a finding passes.
    HuntAgain,
    View,
}

impl<'a> NextStep<'a> {
    fn choose(data: &ReportData<'a>) -> Self {
        let ReportData { plan, checked, .. } = *data;
        if let Some(suggestion) = data.suggestion {
            return Self::Suggested(suggestion);
        }
        if !plan.has_program() || checked.end == End::Interrupted {
            return Self::View;
        }

        if checked.verdict == RunVerdict::Held && !has_node_bug(checked) {
            if is_hunted(plan) { Self::HuntAgain } else { Self::View }
        } else if plan.has_servers() {
            Self::Fix("change the code or the configuration")
        } else {
            Self::Fix("fix the node")
        }
    }

    fn write(&self, run: &str, out: &mut String) {
        match self {
            Self::Suggested(suggestion) => write_suggestion(suggestion, out),
            Self::Fix(change) => {
                let step = format!("{change}, then replay this run");
                write_next(&step, &[format!("squall replay {run}")], out);
            }
            // A plan does not record the flags of its hunt.
            Self::HuntAgain => {
                write_advice("repeat your hunt, since this run covers only one schedule", out);
            }
            Self::View => {
                write_next("watch this run in a browser", &[format!("squall view {run}")], out);
            }
        }
    }
}

fn write_suggestion(suggestion: &Suggestion, out: &mut String) {
    write_next(suggestion.description, &suggestion.command.to_wrapped_lines(MARGIN), out);
    if let Some(hunt) = &suggestion.hunt {
        write_command_row("or", "search for the bugs that random faults miss:", out);
        for line in hunt.to_wrapped_lines(MARGIN) {
            write_command_row("", &line, out);
        }
    }
    if suggestion.can_simulate {
        let text = "add --clock virtual to simulate the servers, with exact replay";
        write_command_row("faster", text, out);
    }
}

/// Returns whether the run has a failure to examine.
fn has_finding(data: &ReportData<'_>) -> bool {
    data.checked.verdict == RunVerdict::Broken || data.subcommand == "hunt"
}

/// Returns the commands that only some failures allow, starting with the least needed.
fn list_offers(data: &ReportData<'_>, run: &str) -> Vec<Offer> {
    let mut offers = Vec::new();
    if !has_finding(data) {
        return offers;
    }

    let plan = data.plan;
    let is_simulated = plan.clock == ClockKind::Virtual;
    if plan.has_servers() {
        offers.extend(is_simulated.then(|| Offer::new("help", "", EXEC_HELP)));
    } else if let Some(node) = suspect(data).filter(|_| plan.has_program()) {
        let arguments = format!("{run} --node {}", shell_quote(node));
        offers.push(Offer::new("replay", "one node alone", arguments));
    }

    let can_change = !plan.has_servers() || !plan.events.is_empty();
    if is_simulated && can_change && data.subcommand != "play" {
        offers.push(Offer::new("play", "with other faults", run));
    }

    let can_record = plan.has_servers() || record::check_plan(plan).is_ok();
    if can_record && record::is_debuggable(plan, data.checked.verdict.as_str()) {
        offers.push(Offer::new("debug", "in the terminal", run));
    }
    offers
}

/// Returns the node that has failed by itself. If nodes disagree, or clients see an anomaly, any
/// node may have gone wrong.
fn suspect<'a>(data: &ReportData<'a>) -> Option<&'a str> {
    let (finding, _) = data.checked.findings.first()?;
    let story = data.dir.and_then(crate::story::load);
    (!story.is_some_and(|it| it.is_disagreement)).then_some(&finding.node)
}

/// Returns the files that are worth opening, relative to `dir`. Some may not exist.
fn list_files(data: &ReportData<'_>, dir: &Path) -> Vec<String> {
    let mut files = Vec::from_iter(data.plan.has_program().then(|| "node-logs/".to_owned()));
    if data.checked.verdict != RunVerdict::Broken {
        return files;
    }
    files.extend(["timeline.html", "messages.svg"].map(str::to_owned));

    let classes = fs::read_dir(dir.join("elle")).into_iter().flatten().flatten();
    let cycles = classes.map(|class| format!("elle/{}/0.svg", class.file_name().to_string_lossy()));
    let mut cycles = Vec::from_iter(cycles.filter(|file| dir.join(file).is_file()));
    cycles.sort();
    files.extend(cycles.into_iter().take(CYCLES_MAX));
    files
}
