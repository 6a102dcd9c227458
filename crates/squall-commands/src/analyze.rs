//! The `squall analyze` command, which rechecks a saved run with the current checkers.

use std::fs;
use std::path::Path;

use squall_workbench::{RunVerdict, check_saved_run, write_results};
use squall_world::Plan;

use crate::cli::AnalyzeArgs;
use crate::ending::RunNaming;
use crate::runs::{self, SavedRun};
use crate::test::{ReportData, now, report};
use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, print_stdout};

/// Rechecks a saved run and reports whether its verdict has changed.
pub fn run(args: &AnalyzeArgs) -> Result<u8, Failure> {
    let run = args.named.as_ref().unwrap_or(&args.run);
    let dir = match runs::load(&args.store, run)? {
        SavedRun::Command(location, plan) => {
            return crate::command::analyze(&location, *plan, args);
        }
        SavedRun::Rule(..) => return Err(crate::broken_rule::no_plan_error(run)),
        SavedRun::Cluster(location) => location.path,
    };
    let plan = read_plan(&dir, run)?;
    let before = saved_verdict(&dir);
    let begun = now();
    let checked = check_saved_run(&plan, &dir)?;
    let wall_time = now().saturating_sub(begun);
    if args.write {
        write_results(&dir, &checked)?;
    }
    let dir = Some(dir.as_path());
    let data = ReportData {
        plan: &plan,
        checked: &checked,
        wall_time,
        dir,
        subcommand: "analyze",
        minimal_plan: None,
        suggestion: None,
        real_time_reason: None,
    };
    if args.json {
        let (mut lines, mut verdict) = report::format_json_output(&data);
        verdict["before"] = before.as_deref().into();
        lines.push_str(&verdict.to_string());
        print_stdout(&lines)?;
    } else {
        let comparison = format_comparison(checked.verdict, before.as_deref());
        report::format_report(&data, &comparison, RunNaming::Latest).print()?;
    }
    Ok(checked.verdict.exit_code())
}

fn read_plan(dir: &Path, run: &str) -> Result<Plan, Failure> {
    let path = dir.join("plan.json");
    let text = fs::read_to_string(&path).map_err(|error| {
        let what = format!("run {run} not found: expected the directory of a run, latest, or -1");
        Failure::no_input(format!("{what}; {}: {error}", path.display()))
    })?;
    let wrong = |what: String| Failure::data(format!("{}: {what}", path.display()));
    let plan = Plan::parse(&text).map_err(|error| wrong(error.to_string()))?;
    squall_workbench::check_plan(&plan).map_err(|error| wrong(error.to_string()))?;
    Ok(plan)
}

/// Returns the verdict recorded in the run's saved results.
pub(crate) fn saved_verdict(dir: &Path) -> Option<String> {
    let text = fs::read_to_string(dir.join("results.json")).ok()?;
    let results: serde_json::Value = serde_json::from_str(&text).ok()?;
    results["verdict"].as_str().map(str::to_owned)
}

pub(crate) fn format_comparison(verdict: RunVerdict, before: Option<&str>) -> String {
    let (paint, verdict) = (Painter::stdout(), verdict.as_str());
    match before {
        Some(before) if before == verdict => {
            format!("  {} the same verdict as before\n", paint.success("✓"))
        }
        Some(before) => {
            format!("  {} the verdict has changed from {before} to {verdict}\n", paint.warning("≠"))
        }
        None => format!("  {} this run had no verdict before\n", paint.warning("?")),
    }
}
