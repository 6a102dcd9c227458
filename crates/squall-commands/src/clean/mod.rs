//! The `squall clean` command, which removes old runs.
//!
//! It deletes only the files in a run's manifest, and keeps the whole run if it has others. A store
//! may be shared with Maelstrom, or be the project's own directory.

mod policy;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, pluralize, print_stdout, write_paragraph};

use self::policy::Decision;
use crate::cli::clean::CleanArgs;
use crate::runs::{RunEntry, list_runs, resolve_link_files};

const KEPT_RUNS: usize = 10;
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Removes the selected runs, and reports those that it had to keep.
///
/// # Errors
/// If a file cannot be removed.
pub fn run(args: &CleanArgs) -> Result<u8, Failure> {
    let store = Path::new(&args.store);
    if !store.is_dir() {
        return print_stdout(&format!("There are no saved runs in {}.", show(store))).map(|()| 0);
    }
    let mut runs = list_runs(store);
    runs.retain(|run| policy::is_run(&run.path));

    let mut removed = 0;
    let mut bytes = 0;
    let mut unverified = 0;
    for run in select(&runs, args) {
        let contents = match policy::decide(&run.path, args.unverified) {
            Decision::Remove(contents) => contents,
            Decision::KeepUnverified => {
                unverified += 1;
                continue;
            }
            Decision::Keep(why) => {
                print_stdout(&format!("Kept {}: {}.", show(&run.path), escape_for_display(&why)))?;
                continue;
            }
        };

        removed += 1;
        bytes += contents.bytes();
        if args.dry_run {
            print_stdout(&show(&run.path))?;
        } else {
            let unlinked = links_to(run, store).iter().try_for_each(fs::remove_file);
            unlinked.and_then(|()| contents.remove()).map_err(|error| {
                Failure::input_output(format!("cannot remove {}: {error}", show(&run.path)))
            })?;
        }
    }

    let verb = if args.dry_run { "Would remove" } else { "Removed" };
    let total = pluralize(runs.len() as u64, "run");
    let megabytes = format!("{}.{}", bytes / 1_000_000, bytes / 100_000 % 10);
    print_stdout(&format!("{verb} {removed} of {total} in {} ({megabytes} MB).", show(store)))?;
    if args.keep.is_none() && args.older_than.is_none() && !runs.is_empty() {
        print_stdout(&format!(
            "The {KEPT_RUNS} newest of each workload stay; --keep changes that."
        ))?;
    }
    if unverified > 0 {
        let advice = format!(
            "Kept {} that squall cannot verify: an older version or a killed command leaves no \
             complete manifest. With --unverified, squall goes by the names of the files instead, \
             and may remove one that you have edited.",
            pluralize(unverified, "run")
        );
        let mut text = String::from("\n");
        write_paragraph(0, &advice, &mut text);
        print_stdout(text.trim_end())?;
    }
    Ok(0)
}

/// Returns the runs that the flags select. `runs` starts with the oldest.
fn select<'r>(runs: &'r [RunEntry], args: &CleanArgs) -> Vec<&'r RunEntry> {
    let keep = args.keep.unwrap_or(if args.older_than.is_some() { 0 } else { KEPT_RUNS });
    let age_min = DAY * args.older_than.unwrap_or(0);

    let mut newer = BTreeMap::<String, u64>::new();
    let mut selected = Vec::new();
    for run in runs.iter().rev() {
        let rank = newer.entry(run.workload.clone()).or_default();
        *rank += 1;

        // `latest` need not be the newest run: after a sweep, it is the worst.
        let is_latest = keep > 0 && !links_to(run, Path::new(&args.store)).is_empty();
        let age = run.modified.and_then(|it| it.elapsed().ok()).unwrap_or_default();
        if *rank > keep as u64 && age >= age_min && !is_latest {
            selected.push(run);
        }
    }
    selected.reverse();
    selected
}

/// Returns the links `latest` and `current` that lead to a run.
fn links_to(run: &RunEntry, store: &Path) -> Vec<PathBuf> {
    let Ok(dir) = run.path.canonicalize() else { return Vec::new() };
    let mut links =
        vec![store.join("latest"), store.join("current"), run.path.with_file_name("latest")];
    links.retain(|link| resolve_link_files(link).canonicalize().is_ok_and(|it| it == dir));
    links
}

fn show(path: &Path) -> String {
    escape_for_display(&path.to_string_lossy()).into_owned()
}
