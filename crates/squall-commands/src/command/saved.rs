//! The directory of a command's run: writes it, and reads it for `squall view` and `squall
//! analyze`.

use std::fs;
use std::path::{Path, PathBuf};

use maud::html;
use serde_json::json;
use squall_history::strip_colors;
use squall_servers::SdkRecords;
use squall_servers::command::CommandRun;
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stdout, quote_path};
use squall_terminal::secrets::{mask, register_command, register_project};
use squall_workbench::command_hunt::TestRun;
use squall_workbench::manifest::Additions;
use squall_workbench::{RunVerdict, SavedRunDir};

use super::CommandPlan;
use super::report::{Report, Verb};
use super::runner::Details;
use crate::analyze::{format_comparison, saved_verdict};
use crate::cli::AnalyzeArgs;
use crate::ending::RunNaming;
use crate::runs::Location;
use crate::serve::page::render_standalone_page;

pub(super) const OUTPUT_FILE: &str = "output.log";
const RESULTS_FILE: &str = "results.json";

/// The saved run of a command, judged again from its output.
pub(crate) struct SavedCommand {
    dir: PathBuf,
    report: Report,
    /// The output without colors.
    output: String,
    saved_verdict: Option<String>,
}

/// Writes the plan, the output and the verdict of a report's run.
pub(super) fn write(dir: &SavedRunDir, report: &Report, run: &TestRun) -> std::io::Result<()> {
    let additions = Additions::to(&dir.path);
    additions.write(OUTPUT_FILE, &Details::of(run).result.output)?;
    additions.write_plan("plan.json", &report.plan.to_json())?;
    write_results(&dir.path, report)
}

fn write_results(dir: &Path, report: &Report) -> std::io::Result<()> {
    let results = json!({
        "verdict": report.verdict.as_str(), "note": report.conclusion, "seed": report.seed,
        "tests": report.tally.counts_json(), "minimal": report.is_minimal, "places": report.places,
    });
    Additions::to(dir).write(RESULTS_FILE, format!("{results:#}\n").as_bytes())
}

/// Judges a saved run again, and returns the exit code.
pub(crate) fn analyze(
    location: &Location,
    plan: CommandPlan,
    args: &AnalyzeArgs,
) -> Result<u8, Failure> {
    let SavedCommand { dir, report, saved_verdict, .. } = SavedCommand::load(location, plan)?;
    if args.write {
        write_results(&dir, &report)?;
    }
    if args.json {
        print_stdout(&report.to_json(Some(&dir), json!({ "before": saved_verdict })))?;
    } else {
        let comparison = format_comparison(report.verdict, saved_verdict.as_deref());
        let mut text = report.to_text(Some(&dir), RunNaming::Latest);
        text.body.push_str(&(comparison + "\n"));
        text.print()?;
    }
    Ok(report.verdict.exit_code())
}

impl SavedCommand {
    pub(crate) fn load(location: &Location, plan: CommandPlan) -> Result<Self, Failure> {
        let read_output =
            |dir: &PathBuf| Some((dir.clone(), fs::read(dir.join(OUTPUT_FILE)).ok()?));
        let Some((dir, output)) = location.dir.as_ref().and_then(read_output) else {
            let path = quote_path(&location.path);
            return Err(Failure::no_input(format!(
                "{path} has the plan of a --command, but no run; to make one: squall replay {path}"
            )));
        };

        // Older versions saved no results.
        let results = fs::read(dir.join(RESULTS_FILE)).unwrap_or_default();
        let results: serde_json::Value = serde_json::from_slice(&results).unwrap_or_default();
        let mut result = CommandRun::default();
        result.output = output;
        let mut details = Details::new(result, SdkRecords::default());
        details.counts = details.counts.or_else(|| super::report::parse_counts(&results["tests"]));

        let saved_verdict = saved_verdict(&dir);
        let verdict = match &plan.failure {
            _ if saved_verdict.as_deref() == Some(RunVerdict::Unknown.as_str()) => {
                RunVerdict::Unknown
            }
            Some(_) => RunVerdict::Broken,
            None if details.has_tested_nothing() => RunVerdict::NotExercised,
            None => RunVerdict::Held,
        };
        let output = details.text.clone();
        let mut run = TestRun::new(plan.schedule.clone(), verdict);
        run.failure.clone_from(&plan.failure);
        run.delays = plan.schedule.delays.clone().unwrap_or_default();
        run.details = Box::new(details);

        let seed = results["seed"].as_u64().unwrap_or(plan.schedule.seed);
        let mut report = Report::new(Verb::Analyze, seed, plan.hash.is_some(), &plan);
        report.tally.count(&run);
        report.verdict = verdict;
        report.places = serde_json::from_value(results["places"].clone()).ok();
        report.is_minimal = results["minimal"] == true;
        results["note"].as_str().unwrap_or_default().clone_into(&mut report.conclusion);
        report.run = Some(run);
        report.decide();
        Ok(Self { dir, report, output, saved_verdict })
    }

    /// Prints the report. There is nothing to animate.
    pub(crate) fn print(&self) -> Result<(), Failure> {
        let advice = "A run of --command has no messages to show. To get this report and the whole \
                      output as a page, add --out FILE.";
        let mut text = self.report.to_text(Some(&self.dir), RunNaming::Latest);
        squall_terminal::out::write_paragraph(0, advice, &mut text.body);
        text.body.push('\n');
        text.print()
    }

    /// Returns a page with the report and the whole output, which needs no other file.
    pub(crate) fn to_html(&self) -> String {
        // An older version has saved these texts with their secrets.
        register_project(&self.report.plan.directory);
        register_command(&self.report.plan.command);
        let command = mask(&self.report.plan.command);
        let output = mask(&self.output);
        let report = self.report.to_text(Some(&self.dir), RunNaming::Path).into_string();
        let content = html! {
            pre { (mask(&strip_colors(&report))) }
            h2 { "Output" }
            pre { (if output.is_empty() { "(none)" } else { &output }) }
        };
        render_standalone_page(&command, &content)
    }
}
