//! The `squall view` command, which shows a saved run in a browser or exports it as a single file.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::cli::ViewArgs;
use crate::replay::{read_plan, visit_paths};
use crate::runs::{self, Location, SavedRun};
use crate::saved::LoadedRun;
use crate::{broken_rule, platform};
use squall_page::{Port, RunSource, SourceHandle, assets, serve};
use squall_terminal::exit::Failure;
use squall_terminal::files::{self, OutputKind};
use squall_terminal::out::{print_stderr, print_stdout};
use squall_terminal::{browser, stop};

const PAGE: OutputKind =
    OutputKind { writer: "--out", description: "an exported run", is_own: is_exported_run };

/// Returns the standalone page of the run in `dir`, which `command` reproduces. `ui/source.js` in
/// `squall-page` describes the fields of `intro`.
pub fn export_html(dir: &Path, command: &str, intro: Value) -> Result<String, Failure> {
    let mut run = LoadedRun::load(dir)?;
    run.set_about("command", command.into());
    run.set_about("intro", intro);
    assets::bundle_html(&run.export_json())
}

/// Opens the run in `dir` as a source for a page.
pub fn load_source(dir: &Path) -> Result<Box<dyn RunSource>, Failure> {
    Ok(Box::new(LoadedRun::load(dir)?))
}

/// Serves a run until the user stops the program, or exports it to a file.
pub fn run(args: &ViewArgs) -> Result<u8, Failure> {
    let run = runs::load(&args.store, &args.run)?;
    if let Some(file) = &args.out {
        let (SavedRun::Cluster(location)
        | SavedRun::Command(location, _)
        | SavedRun::Rule(location, _)) = &run;
        PAGE.check(file, &input_files(location))?;

        // An older version has saved the secrets of its programs, which the page must not get.
        if let Ok(plan) = read_plan(&location.plan_file) {
            squall_workbench::register_inputs(&plan);
        }
    }

    let dir = match run {
        SavedRun::Cluster(location) => location.path,
        SavedRun::Rule(location, rule) => return broken_rule::view(&location.path, &rule, args),
        SavedRun::Command(location, plan) => return platform::view_command(&location, *plan, args),
    };
    if let Some(file) = &args.out {
        return export(file, &assets::bundle_html(&LoadedRun::load(&dir)?.export_json())?);
    }
    let source = SourceHandle::start(move || LoadedRun::load(&dir))?;
    let address = serve(args.page.map_or(Port::Usual, Port::Exactly), source)?;
    browser::announce(&address, "the run", args.no_open)?;
    stop::wait();
    Ok(0)
}

/// Returns whether a text is the start of the page of a cluster's run, or of a command's.
fn is_exported_run(html: &str) -> bool {
    let Some((_, rest)) = html.split_once("<title>") else { return false };
    let Some((title, rest)) = rest.split_once("</title>") else { return false };

    let is_cluster =
        title == "squall" && rest.contains("content=\"default-src 'none'; script-src 'sha256-");
    let is_command = title.ends_with(" · squall")
        && rest.contains("<body><header><span class=\"brand\">squall</span><h1>");
    html.starts_with("<!DOCTYPE html>") && (is_cluster || is_command)
}

/// Returns a run's files, apart from pages, and the programs and cluster file that its plan names.
fn input_files(run: &Location) -> Vec<PathBuf> {
    let entries = run.dir.iter().flat_map(fs::read_dir).flatten().flatten();
    let mut files = Vec::from_iter(entries.map(|entry| entry.path()));
    files.retain(|file| file.extension().is_none_or(|extension| extension != "html"));
    files.push(run.plan_file.clone());

    if let Ok(mut plan) = read_plan(&run.plan_file) {
        visit_paths(&mut plan, &mut |path| {
            if path.is_file() {
                files.push(path.clone());
            }
        });
    }
    files
}

pub(crate) fn export(file: &Path, page: &str) -> Result<u8, Failure> {
    files::replace(file, page.as_bytes())
        .map_err(|error| Failure::cannot_create(format!("{}: {error}", file.display())))?;
    let size = squall_history::format_thousands((page.len() as u64).div_ceil(1_000));
    let summary = format!("wrote {} ({size} kB), which opens in any browser", file.display());
    if files::is_stream(file) {
        print_stderr(&summary);
    } else {
        print_stdout(&summary)?;
    }
    Ok(0)
}
