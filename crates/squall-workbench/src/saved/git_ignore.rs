//! Makes Git ignore the saved runs, and nothing of the user's.
//!
//! A run directory that squall has created ignores everything in it. One that existed before may
//! have the user's files, so each run in it ignores itself, and further files list squall's links.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

pub(super) const FILE: &str = ".gitignore";
/// The contents of the file in a directory that is squall's alone.
pub(super) const EVERYTHING: &str = "# Created by squall.\n*\n";
/// The last line of the other files, which keeps them from showing as new.
const ITSELF: &str = "# To commit this file, remove the next line.\n/.gitignore\n";
/// The entries that squall adds to a run directory, apart from the workloads' directories.
const ROOT_ENTRIES: &str =
    "/latest\n/current\n/broken-rule.json\n/last-failure.json\n/*-syscalls.log\n";
/// The entries of a workload's directory, with the runs of older versions.
const WORKLOAD_ENTRIES: &str = "/latest\n/[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]T*/\n";

/// Lists squall's entries in a run directory that existed before, unless it has its own rules.
pub(super) fn ignore_links(root: &Path) {
    // The top of a project is where its user will create a file of this name.
    let here = std::env::current_dir().and_then(|here| here.canonicalize());
    let is_project = root.join(".git").exists()
        || root.canonicalize().is_ok_and(|root| here.is_ok_and(|here| here.starts_with(root)));
    if !is_project {
        list_entries(root, ROOT_ENTRIES);
    }
}

/// Makes Git ignore a new, empty run in a workload's directory below `root`.
pub(super) fn ignore_run(root: &Path, run: &Path) -> io::Result<()> {
    // A copy of the run may be meant for a commit, so it has no file that it does not need.
    if ignores_everything(&root.join(FILE)) {
        return Ok(());
    }

    let workload = run.parent().expect("a run is in the directory of its workload");
    let is_own = |entry: fs::DirEntry| {
        let name = entry.file_name();
        name == "latest" || name.as_encoded_bytes().iter().take(8).all(u8::is_ascii_digit)
    };
    if fs::read_dir(workload)?.flatten().all(is_own) {
        list_entries(workload, WORKLOAD_ENTRIES);
    }
    fs::write(run.join(FILE), EVERYTHING)
}

/// Returns whether a file has the contents [`EVERYTHING`].
pub(super) fn ignores_everything(file: &Path) -> bool {
    fs::read(file).is_ok_and(|contents| contents == EVERYTHING.as_bytes())
}

/// Never replaces a file. An error is ignored, since a link holds nothing secret.
fn list_entries(dir: &Path, entries: &str) {
    let text = format!("# Created by squall.\n{entries}{ITSELF}");
    File::create_new(dir.join(FILE)).and_then(|mut file| file.write_all(text.as_bytes())).ok();
}
