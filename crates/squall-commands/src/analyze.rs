//! The `squall analyze` command, which rechecks a saved run with the current checkers.

use std::fs;
use std::path::Path;

use squall_workbench::{Judged, judge_kept, write_results};
use squall_world::Plan;

use crate::cli::AnalyzeArgs;
use crate::runs;
use crate::test::{Shown, now, report};
use squall_terminal::exit::Failure;
use squall_terminal::out::{Paint, say};

/// Rechecks a saved run and reports whether its verdict has changed.
pub fn run(args: &AnalyzeArgs) -> Result<u8, Failure> {
    let run = args.named.as_ref().unwrap_or(&args.run);
    let folder = runs::find(Path::new(&args.store), run)?;
    let plan = read_plan(&folder, run)?;
    let before = verdict_before(&folder);
    let begun = now();
    let judged = judge_kept(&plan, &folder)?;
    let wall = now().saturating_sub(begun);
    if args.write {
        write_results(&folder, &judged)?;
    }
    let folder = Some(folder.as_path());
    let shown = Shown {
        plan: &plan,
        judged: &judged,
        wall,
        folder,
        verb: "analyze",
        asked: &[],
        needed: None,
        next: None,
        why_real: None,
    };
    if args.json {
        let (mut lines, mut verdict) = report::json_parts(&shown);
        verdict["before"] = before.as_deref().into();
        lines.push_str(&verdict.to_string());
        say(&lines)?;
    } else {
        say(&report::text_with(&shown, &compared(&judged, before.as_deref())))?;
    }
    Ok(judged.word.exit())
}

fn read_plan(folder: &Path, run: &str) -> Result<Plan, Failure> {
    let path = folder.join("plan.json");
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
fn verdict_before(folder: &Path) -> Option<String> {
    let text = fs::read_to_string(folder.join("results.json")).ok()?;
    let results: serde_json::Value = serde_json::from_str(&text).ok()?;
    results["verdict"].as_str().map(str::to_owned)
}

fn compared(judged: &Judged, before: Option<&str>) -> String {
    let (paint, word) = (Paint::stdout(), judged.word.as_str());
    match before {
        Some(before) if before == word => {
            format!("  {} the same verdict as before\n", paint.good("✓"))
        }
        Some(before) => {
            format!("  {} the verdict has changed from {before} to {word}\n", paint.doubtful("≠"))
        }
        None => format!("  {} this run had no verdict before\n", paint.doubtful("?")),
    }
}
