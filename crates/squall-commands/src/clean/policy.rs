//! Decides which directories are runs, and whether one may be removed.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use squall_history::trace::Header;
use squall_workbench::manifest::{self, Contents, Objection};

use crate::changed_files::BACKUP_FILE;
use crate::replay::{has_plan_changed, read_plan};

/// Each kind of run has one of these once it has ended. Maelstrom writes none of them.
const RESULT_FILES: [&str; 4] = ["results.json", "shard.jsonl", "bench.md", "hunt-shard.json"];
/// These exist from the start of a run.
const EARLY_FILES: [&str; 3] = [manifest::FILE, "plan.json", "sweep.jsonl"];

/// The decision about a run that the flags have selected.
pub(super) enum Decision {
    Remove(Contents),
    /// It has no complete manifest, and `--unverified` was not given.
    KeepUnverified,
    /// It is kept for this reason.
    Keep(String),
}

/// Returns whether squall has made and named this directory. Renaming a run protects it.
pub(super) fn is_run(dir: &Path) -> bool {
    // A name such as `20260101T120000.000+0100` may be followed by a number.
    let name = dir.file_name().unwrap_or_default().to_string_lossy().replace('+', "-");
    let separators = name.replace(|letter: char| letter.is_ascii_digit(), "");
    let ends_with_number = name.ends_with(|letter: char| letter.is_ascii_digit());

    // A manifest is empty until its run is locked.
    let has_file = |name: &&str| dir.join(name).metadata().is_ok_and(|file| file.len() > 0);
    ["T.-", "T.--"].contains(&separators.as_str())
        && ends_with_number
        && RESULT_FILES.iter().chain(&EARLY_FILES).any(has_file)
}

pub(super) fn decide(run: &Path, trusts_names: bool) -> Decision {
    if run.join(BACKUP_FILE).exists() {
        return Decision::Keep(format!("{BACKUP_FILE} may be the only copy of your files"));
    }

    let reason = match Contents::verify(run, trusts_names) {
        Ok(contents) if contents.is_locked() => return Decision::Remove(contents),

        // Without a manifest and a lock, these are the only signs of other work.
        Ok(_) if may_be_running(run) => "it has no lock, and may still be running".to_owned(),
        Ok(_) if is_plan_edited(run) => "plan.json has been edited".to_owned(),
        Ok(contents) => return Decision::Remove(contents),

        Err(Objection::InProgress) => "a running squall is using it".to_owned(),
        Err(Objection::Added(name)) => format!("squall has no record of writing {name}"),
        Err(Objection::Edited(name)) => format!("{name} has been edited"),
        Err(Objection::Unreadable(error)) => format!("it cannot be checked: {error}"),
        Err(_) => return Decision::KeepUnverified,
    };
    Decision::Keep(reason)
}

fn may_be_running(run: &Path) -> bool {
    let has_ended = RESULT_FILES.iter().any(|name| run.join(name).is_file());
    let modified = run.metadata().and_then(|dir| dir.modified());
    let age = modified.ok().and_then(|time| time.elapsed().ok()).unwrap_or_default();
    !has_ended && age < super::DAY
}

/// Compares the plan with its digest in the trace.
fn is_plan_edited(run: &Path) -> bool {
    let read_header = || -> Option<Header> {
        let trace = BufReader::new(File::open(run.join("trace.jsonl")).ok()?);
        serde_json::from_str(&trace.lines().next()?.ok()?).ok()
    };
    read_header().is_some_and(|header| {
        read_plan(&run.join("plan.json"))
            .map_or(true, |plan| has_plan_changed(&plan, Some(&header.plan)))
    })
}
