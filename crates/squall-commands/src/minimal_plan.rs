//! Shrinks a failing run to a minimal plan, saves that next to the original plan, and summarizes it
//! for the report.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use squall_workbench::manifest;
use squall_workbench::{
    CheckedRun, MinimizeError, MinimizeOptions, MinimizedFault, MinimizedPlan, OperationCounts,
    minimize,
};
use squall_world::Plan;

use squall_terminal::exit::Failure;
use squall_terminal::out::{COLUMNS, Painter, format_thousands, quote_path, write_paragraph};
use squall_terminal::stop;

/// Name of the file that holds the minimal plan, in the run's directory.
pub(crate) const MINIMAL_PLAN_FILE: &str = "needed.json";
/// Maximum number of required faults to list.
const LISTED_FAULTS_MAX: usize = 4;

/// The result of shrinking the run in `dir`.
#[derive(Clone, Debug)]
pub(crate) struct MinimalPlan {
    dir: PathBuf,
    effort: MinimizeOptions,
    result: Result<MinimizedPlan, MinimizeError>,
}

impl MinimalPlan {
    /// Searches for the smallest plan that violates the same guarantee as this run, and writes it
    /// to the run's directory.
    pub(crate) fn find(
        plan: &Arc<Plan>,
        checked: &CheckedRun,
        dir: &Path,
        effort: MinimizeOptions,
    ) -> Result<Self, Failure> {
        let result = minimize(plan, checked, effort, stop::flag());
        let it = Self { dir: dir.to_owned(), effort, result };
        if let Ok(needed) = &it.result {
            let json = squall_workbench::plan_without_secrets(&needed.plan);
            manifest::write_plan(dir, MINIMAL_PLAN_FILE, &json).map_err(|error| {
                Failure::input_output(format!("cannot write {}: {error}", it.path().display()))
            })?;
        }
        Ok(it)
    }

    fn path(&self) -> PathBuf {
        self.dir.join(MINIMAL_PLAN_FILE)
    }

    /// Returns the lines for a run's report, or an empty string if there is no minimal plan.
    pub(crate) fn to_text(&self) -> String {
        self.summary().format_rows(&self.dir, 10, COLUMNS)
    }

    /// Returns what a report shows, in a form that can be saved.
    pub(crate) fn summary(&self) -> MinimalPlanSummary {
        let found = self.result.as_ref().ok();
        let is_brief = self.effort == MinimizeOptions::BRIEF;
        MinimalPlanSummary {
            counts: found.map(format_counts),
            faults: found.map(describe_required_faults).unwrap_or_default(),
            suggests_shrinking: is_brief
                && match &self.result {
                    Ok(needed) => !needed.is_minimal,
                    Err(error) => matches!(error, MinimizeError::TooLong),
                },
            json: self.to_json(),
        }
    }

    /// Returns the minimal plan, and which parts of the original plan it retains.
    pub(crate) fn shrink_result(&self) -> Option<&MinimizedPlan> {
        self.result.as_ref().ok()
    }

    /// Returns the reason why no minimal plan was found.
    pub(crate) fn error(&self) -> Option<&MinimizeError> {
        self.result.as_ref().err()
    }

    /// Returns the result for `--json` output.
    pub(crate) fn to_json(&self) -> Value {
        let Ok(MinimizedPlan { faults, operations, is_minimal, runs, .. }) = &self.result else {
            return Value::Null;
        };
        let fault = |fault: &MinimizedFault| {
            let MinimizedFault { id, text, is_needed } = fault;
            json!({ "id": id, "text": text, "needed": is_needed })
        };
        json!({
            "plan": self.path(), "faults": faults.iter().map(fault).collect::<Vec<_>>(),
            "operations": {
                "all": operations.all, "needed": operations.needed,
                "final": operations.has_final,
            },
            "minimal": is_minimal, "runs": runs,
        })
    }
}

/// A minimal plan as reports show it. It does not depend on the place of the run's directory.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct MinimalPlanSummary {
    /// `None` if no minimal plan was found.
    counts: Option<String>,
    faults: String,
    suggests_shrinking: bool,
    json: Value,
}

impl MinimalPlanSummary {
    /// Returns the result for `--json` output, given the run's directory.
    pub(crate) fn to_json(&self, dir: &Path) -> Value {
        let mut json = self.json.clone();
        json.get_mut("plan")
            .into_iter()
            .for_each(|plan| *plan = json!(dir.join(MINIMAL_PLAN_FILE)));
        json
    }

    /// Formats the rows with labels of this `width`. A command that does not fit gets its own line.
    pub(crate) fn format_rows(&self, dir: &Path, width: usize, columns_max: usize) -> String {
        let command = |path: &Path| format!("squall replay {}", quote_path(path));
        let mut text = match &self.counts {
            Some(counts) => format_row("needs", width, counts),
            None if self.suggests_shrinking => {
                return format_row("needs", width, &format!("{} --shrink", command(dir)));
            }
            None => return String::new(),
        };
        if !self.faults.is_empty() {
            write_paragraph(width + 3, &self.faults, &mut text);
        }
        if self.suggests_shrinking {
            write_paragraph(
                width + 3,
                "replay with --shrink for a more thorough search",
                &mut text,
            );
        }
        let command = command(&dir.join(MINIMAL_PLAN_FILE));
        if width + 3 + command.len() > columns_max {
            return text + &format!("  {command}\n");
        }
        text + &format_row("shrunk", width, &command)
    }
}

/// Returns a summary such as `2 of 9 faults and 4 of 67 operations`, adding `and the final
/// requests` if the plan includes the final phase.
fn format_counts(needed: &MinimizedPlan) -> String {
    let of = |part: usize, whole: usize, what: &str| {
        let part = if part == 0 { "none".to_owned() } else { format_thousands(part as u64) };
        format!("{part} of {} {what}", format_thousands(whole as u64))
    };
    let OperationCounts { all, needed: left, has_final } = needed.operations;
    // With fewer faults, clients wait less and may send more requests than before.
    let operations =
        if left > all { "all operations".to_owned() } else { of(left, all, "operations") };
    let mut parts = vec![operations];
    let remaining = needed.remaining_faults().count();
    if remaining > 0 {
        parts.insert(0, of(remaining, needed.faults.len(), "faults"));
    }
    if has_final {
        parts.push("the final requests".to_owned());
    }
    let last = parts.pop().unwrap_or_default();
    // The search ran out of time before proving that the plan is minimal.
    let bound = if needed.is_minimal { "" } else { "at most " };
    let without = if remaining == 0 && !needed.faults.is_empty() { "; no faults" } else { "" };
    match parts.is_empty() {
        true => format!("{bound}{last}{without}"),
        false => format!("{bound}{} and {last}{without}", parts.join(", ")),
    }
}

/// Returns a description of the required faults.
fn describe_required_faults(needed: &MinimizedPlan) -> String {
    let mut texts: Vec<_> = needed.remaining_faults().map(|fault| fault.text.clone()).collect();
    if texts.len() > LISTED_FAULTS_MAX {
        let more = texts.split_off(LISTED_FAULTS_MAX).len();
        texts.push(format!("and {more} more"));
    }
    texts.join("; ")
}

fn format_row(name: &str, width: usize, text: &str) -> String {
    format!("  {} {text}\n", Painter::stdout().faint(&format!("{name:<width$}")))
}
