//! Replays a failure with one line changed at a time, and reports the changes that make it pass.
//!
//! `runtimes/experiments.md` describes the design.

mod languages;
mod search;
mod sites;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use squall_debugger::{Debugger, Experiment, Experiments};
use squall_terminal::exit::Failure;
use squall_terminal::secrets::Masker;
use squall_terminal::{stop, threads};
use squall_workbench::{CheckedRun, RewrittenPlan, source_root};
use squall_world::Plan;

use self::languages::Language;
use self::search::{Evaluation, Search};
use self::sites::{Change, Site};

/// Performs the experiments on a run of nodes.
pub(crate) fn run(
    plan: &Plan,
    checked: &CheckedRun,
    debugger: &Debugger,
) -> Result<Experiments, Failure> {
    let (files, sites) = rewrite_sources(plan, debugger)?;
    if sites.is_empty() {
        return Err(Failure::usage("the recorded code has no line that an experiment can change"));
    }

    let end_us = debugger.end_us();
    let perform = || {
        let rewritten = RewrittenPlan::new(plan, &files)?;
        let search = Search::prepare(rewritten, &sites, checked, end_us).map_err(|failure| {
            let cause = failure.summary();
            Failure::environment(format!("squall's changed copy of the program failed: {cause}"))
        })?;
        let mut search = search.ok_or_else(|| {
            Failure::environment("squall's changed copy of the program does not repeat the run")
        })?;
        let passing = search.run()?.into_iter();
        let passing = passing.map(|it| describe(it, &search, &sites)).collect();
        Ok(Experiments { tried: search.replays, passing })
    };

    // A simulation pins its thread to one CPU, which later threads must not inherit.
    let result = threads::join(perform, || ()).0;
    if stop::is_requested() {
        Err(Failure::usage("the experiments were interrupted"))
    } else {
        result
    }
}

/// Returns the new text of each recorded file by its canonical path, and the sites of all.
fn rewrite_sources(
    plan: &Plan,
    debugger: &Debugger,
) -> Result<(BTreeMap<PathBuf, String>, Vec<Site>), Failure> {
    let (mut files, mut sites, mut packages) = (BTreeMap::new(), Vec::new(), BTreeSet::new());
    let root = source_root(plan);
    for file in debugger.source_paths() {
        // The recording has the text too, but with its secrets masked.
        let Ok(path) = root.join(file).canonicalize() else { continue };
        let Ok(source) = fs::read_to_string(&path) else { continue };
        if !debugger.has_recorded(file, &source) {
            let why = format!("{file} has changed since this run; test it with: squall replay");
            return Err(Failure::data(why));
        }
        let Some(language) = Language::of(&path, &source) else { continue };

        let package = (language == Language::Go).then(|| path.with_file_name(""));
        let needs_helpers = package.as_ref().is_none_or(|it| !packages.contains(it));
        if let Some(text) = sites::rewrite(language, (file, &source), needs_helpers, &mut sites) {
            packages.extend(package);
            files.insert(path, text);
        }
    }
    Ok((files, sites))
}

fn describe(evaluation: Evaluation, search: &Search<'_>, sites: &[Site]) -> Experiment {
    let (Site { file, line, change }, turn) = (&sites[evaluation.site], search.turn(evaluation));
    let (node, (index, count)) = (&turn.node, search.index_in_turn(evaluation));

    let t = turn.t.unwrap_or(0);
    let once = if count > 1 { " once" } else { "" };
    let time = format!("{once} at {}.{:03} s", t / 1_000_000, t / 1_000 % 1_000);
    let condition = match change {
        Change::Invert(text) => format!("{node} takes `{text}` as {}{time}", !evaluation.outcome),
        Change::Skip => format!("{node} skips line {line}{time}"),
        Change::Compare { old, new } => format!("all nodes use `{new}` instead of `{old}`"),
        Change::OtherOperand(name) => {
            format!("all nodes always take the other operand of `{name}`")
        }
        Change::Swap { next_line, next } => {
            format!("all nodes run `{next}` (line {next_line}) before this statement")
        }
    };

    Experiment {
        text: Masker::new().source(&format!("The run passes if {condition}")).into_owned(),
        node: node.clone(),
        t,
        file: file.clone(),
        line: *line,
        is_skip: *change == Change::Skip,
        index,
        count,
    }
}
