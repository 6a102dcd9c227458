//! What was needed to break a promise: the smallest plan beside that of its run, and in the report.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Value, json};
use squall_workbench::{
    Effort, Judged, Needed, NeededError, NeededFault, NeededOperations, needed,
};
use squall_world::Plan;

use crate::exit::Failure;
use crate::out::{COLUMNS, Paint, grouped, paragraph, shell_word};
use crate::stop;

/// The smallest plan in the folder of a run.
pub(crate) const FILE: &str = "needed.json";
/// So many of the needed faults are named.
const NAMED_MAX: usize = 4;

/// What was found for a run in this folder.
#[derive(Clone, Debug)]
pub(crate) struct Smallest {
    folder: PathBuf,
    effort: Effort,
    found: Result<Needed, NeededError>,
}

impl Smallest {
    /// Looks for the smallest plan that breaks the same promise as this run, and writes it into the
    /// run's folder.
    pub(crate) fn find(
        plan: &Arc<Plan>,
        judged: &Judged,
        folder: &Path,
        effort: Effort,
    ) -> Result<Self, Failure> {
        let found = needed(plan, judged, effort, stop::flag());
        let it = Self { folder: folder.to_owned(), effort, found };
        if let Ok(needed) = &it.found {
            fs::write(it.path(), needed.plan.text()).map_err(|error| {
                Failure::input_output(format!("cannot write {}: {error}", it.path().display()))
            })?;
        }
        Ok(it)
    }

    fn path(&self) -> PathBuf {
        self.folder.join(FILE)
    }

    /// The lines of a report about a run. Nothing, if there is no smallest plan.
    pub(crate) fn text(&self) -> String {
        self.lines(10, COLUMNS)
    }

    /// The same for a sweep, whose report has long commands anyway.
    pub(crate) fn text_of_sweep(&self) -> String {
        self.lines(16, usize::MAX)
    }

    /// Lines whose names are so wide. A command that is then too long has a line of its own.
    fn lines(&self, width: usize, columns_max: usize) -> String {
        let command =
            |path: &Path| format!("squall replay {}", shell_word(&path.to_string_lossy()));
        match &self.found {
            Ok(needed) => {
                let mut text = row("needed", width, &counts(needed));
                let faults = named(needed);
                if !faults.is_empty() {
                    paragraph(width + 3, &faults, &mut text);
                }
                if !needed.is_minimal && self.effort == Effort::BRIEF {
                    paragraph(width + 3, "replay with --shrink searches longer", &mut text);
                }
                let command = command(&self.path());
                if width + 3 + command.len() > columns_max {
                    return text + &format!("  {command}\n");
                }
                text + &row("run these", width, &command)
            }
            Err(NeededError::TooLong) if self.effort == Effort::BRIEF => {
                row("needed", width, &format!("{} --shrink", command(&self.folder)))
            }
            Err(_) => String::new(),
        }
    }

    /// The smallest plan, and what it has of the whole one.
    pub(crate) fn needed(&self) -> Option<&Needed> {
        self.found.as_ref().ok()
    }

    /// Why there is no smallest plan.
    pub(crate) fn error(&self) -> Option<&NeededError> {
        self.found.as_ref().err()
    }

    /// What a program reads.
    pub(crate) fn json(&self) -> Value {
        let Ok(Needed { faults, operations, is_minimal, runs, .. }) = &self.found else {
            return Value::Null;
        };
        let fault = |fault: &NeededFault| {
            let NeededFault { id, text, is_needed } = fault;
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

/// `2 of 9 faults and 4 of 67 operations`; where clients ask once more after all faults, also `and
/// the last requests`.
fn counts(needed: &Needed) -> String {
    let of = |part: usize, whole: usize, what: &str| {
        let part = if part == 0 { "none".to_owned() } else { grouped(part as u64) };
        format!("{part} of {} {what}", grouped(whole as u64))
    };
    let NeededOperations { all, needed: left, has_final } = needed.operations;
    // With fewer faults, clients wait less and may ask more than before.
    let operations =
        if left > all { "all operations".to_owned() } else { of(left, all, "operations") };
    let mut parts = vec![operations];
    let kept = needed.kept().count();
    if kept > 0 {
        parts.insert(0, of(kept, needed.faults.len(), "faults"));
    }
    if has_final {
        parts.push("the last requests".to_owned());
    }
    let last = parts.pop().unwrap_or_default();
    // Time ran out before everything else was tried without it.
    let bound = if needed.is_minimal { "" } else { "at most " };
    let without = if kept == 0 && !needed.faults.is_empty() { "; no fault" } else { "" };
    match parts.is_empty() {
        true => format!("{bound}{last}{without}"),
        false => format!("{bound}{} and {last}{without}", parts.join(", ")),
    }
}

/// The faults that are needed, in words.
fn named(needed: &Needed) -> String {
    let mut texts: Vec<_> = needed.kept().map(|fault| fault.text.clone()).collect();
    if texts.len() > NAMED_MAX {
        let more = texts.split_off(NAMED_MAX).len();
        texts.push(format!("and {more} more"));
    }
    texts.join("; ")
}

fn row(name: &str, width: usize, text: &str) -> String {
    format!("  {} {text}\n", Paint::stdout().faint(&format!("{name:<width$}")))
}
