//! Compares a replay with the earlier run of its plan, and describes the result.

use std::fs;
use std::path::{Path, PathBuf};

use squall_terminal::out::{Painter, escape_for_display, write_paragraph};
use squall_terminal::stop;
use squall_workbench::{CheckedRun, RunVerdict, shim};
use squall_world::{ClockKind, Plan, build_id};

use super::previous::PreviousRun;
use super::{ChangedInputs, shims};

/// The caveats for a finding of another build that now passes.
const UNCHANGED_PROGRAM_PASSES: &str = "This is inconclusive: another version of squall can change \
    the timing, and nothing shows that the program has changed. Hunt again.";
const UNKNOWN_PROGRAM_PASSES: &str =
    "Another version of squall can change the timing. Unless you have fixed the bug, hunt again.";

/// The result of comparing a replay with the earlier run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ReplayComparison {
    /// There is no earlier run.
    NoEarlierRun,
    /// The plan has changed since the earlier run.
    PlanChanged,
    /// The node program has changed since the earlier run.
    ProgramChanged { before: String },
    /// The hashes differ, and the earlier run used the program of another checkout.
    CheckoutDiffers { before: String },
    /// Simulated servers now make a different run, but the same one each time.
    ServersChanged { before: String, inputs: ChangedInputs },
    /// The hashes differ, another build made the earlier run, and the program shows no change.
    OtherBuild { before: String },
    /// The earlier run was interrupted.
    Interrupted,
    /// The hashes match.
    Identical,
    /// The hashes differ.
    Diverged { before: String },
    /// The runs used real time, so only their verdicts can be compared.
    RealTime { before: String },
}

impl ReplayComparison {
    pub(super) const fn has_other_program(&self) -> bool {
        matches!(self, Self::ProgramChanged { .. } | Self::CheckoutDiffers { .. })
    }

    /// Returns whether the replay has passed, but may not have repeated the failure's conditions.
    pub(super) fn is_inconclusive(&self, replay: &CheckedRun) -> bool {
        let failures = [RunVerdict::Broken, RunVerdict::NodeError].map(RunVerdict::as_str);
        replay.verdict == RunVerdict::Held
            && match self {
                Self::ServersChanged { inputs, .. } => !inputs.missing.is_empty(),
                Self::OtherBuild { before } => failures.contains(&before.as_str()),
                _ => false,
            }
    }

    pub(super) fn describe(&self, checked: &CheckedRun) -> String {
        let (hash, verdict) = (checked.hash, checked.verdict.as_str());
        match self {
            Self::NoEarlierRun => "there is no earlier run of this plan to compare with".to_owned(),
            Self::PlanChanged => {
                "the plan has changed since it was run, so the runs are not compared".to_owned()
            }
            Self::ProgramChanged { before } => {
                format!(
                    "the program has changed: was {before}, now {verdict}, with the same faults"
                )
            }
            Self::CheckoutDiffers { before } => {
                format!("this checkout gives a different run: was {before}, now {verdict}")
            }
            Self::ServersChanged { before, inputs } => {
                format!("{}: was {before}, now {verdict}, with the same faults", inputs.cause())
            }
            Self::OtherBuild { before } if before == verdict => {
                format!("different events, but the same verdict: {verdict}")
            }
            Self::OtherBuild { before } => format!("different events: was {before}, now {verdict}"),
            Self::Interrupted => {
                "the earlier run was interrupted, so the runs are not compared".to_owned()
            }
            Self::Identical => format!("identical run: hash {hash:016x}"),
            Self::Diverged { before } => {
                format!("different run: hash {hash:016x}, previously {before}")
            }
            Self::RealTime { before } if before == verdict => {
                format!("new run with the same fault schedule: {verdict}, previously also {before}")
            }
            Self::RealTime { before } => {
                format!("new run with the same fault schedule: was {before}, now {verdict}")
            }
        }
    }
}

/// Returns whether the node program, or a source file that it uses, was modified after the run.
fn is_program_modified(plan: &Plan, dir: Option<&Path>) -> bool {
    let written = |path: &Path| fs::metadata(path).and_then(|file| file.modified()).ok();
    let ended = dir.and_then(|dir| written(&dir.join("results.json")));
    let (Some(ended), Some(program)) = (ended, plan.knobs.nodes.bin.as_deref()) else {
        return false;
    };
    if shim::is_go_source(program) {
        return shims::has_newer_go_file(program, ended);
    }
    list_sources(program).iter().any(|path| written(path).is_some_and(|written| written > ended))
}

/// Returns a script, and the files of its language that it may import: those in and below its
/// directory whose names it mentions, or that those files mention.
fn list_sources(script: &Path) -> Vec<PathBuf> {
    const SOURCES_MAX: usize = 1_000;
    let directory_of = |file: &Path| Path::new(".").join(file.parent().unwrap_or(file));

    let (mut sources, mut next) = (vec![script.to_owned()], 0);
    while let Some(source) = sources.get(next).filter(|_| next < SOURCES_MAX) {
        let text = fs::read_to_string(source).unwrap_or_default();
        let mut directories = vec![directory_of(script), directory_of(source)];
        directories.dedup();
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
                let path = entry.path();
                if !text.contains(&*path.file_stem().unwrap_or_default().to_string_lossy()) {
                    continue;
                }
                let is_source = path.extension().is_some_and(|it| script.extension() == Some(it));
                if entry.file_type().is_ok_and(|it| it.is_dir()) {
                    directories.push(path);
                } else if let Some(path) = path.canonicalize().ok().filter(|_| is_source)
                    && !sources.contains(&path)
                {
                    sources.push(path);
                }
            }
        }
        next += 1;
    }
    sources
}

pub(super) fn compare_runs(
    plan: &Plan,
    checked: &CheckedRun,
    before: Option<&PreviousRun>,
    dir: Option<&Path>,
) -> ReplayComparison {
    let Some(before) = before else { return ReplayComparison::NoEarlierRun };
    if before.has_plan_changed(plan) {
        return ReplayComparison::PlanChanged;
    }
    if plan.clock == ClockKind::Wall {
        return ReplayComparison::RealTime { before: before.verdict.clone() };
    }
    if before.hash == format!("{:016x}", checked.hash) {
        return ReplayComparison::Identical;
    }
    if before.end == "interrupted" || stop::is_requested() {
        return ReplayComparison::Interrupted;
    }

    // The times of files say nothing about another checkout.
    let verdict = before.verdict.clone();
    if !before.is_relocated && is_program_modified(plan, dir) {
        return ReplayComparison::ProgramChanged { before: verdict };
    }
    // The inputs of servers are compared later.
    if is_from_other_build(plan) && !plan.has_servers() {
        return ReplayComparison::OtherBuild { before: verdict };
    }
    if before.is_relocated {
        return ReplayComparison::CheckoutDiffers { before: verdict };
    }
    ReplayComparison::Diverged { before: before.hash.clone() }
}

/// Returns whether the run matches the plan's expected verdict, or `None` if the plan has none.
pub(super) fn matches_expected_verdict(plan: &Plan, checked: &CheckedRun) -> Option<bool> {
    let expect = plan.expect.as_ref()?;
    let is_promise = expect.promise.as_ref().is_none_or(|name| {
        checked.outcome(name).is_some_and(|outcome| outcome.verdict.as_str() == expect.verdict)
    });
    Some(expect.verdict == checked.verdict.as_str() && is_promise)
}

/// Returns whether another build of squall made a plan that was read from a file.
pub(super) fn is_from_other_build(plan: &Plan) -> bool {
    plan.build.as_deref() != Some(build_id::current())
}

/// Says that another version of squall made a plan, if its `build` shows that.
pub(crate) fn describe_other_build(build: Option<&str>) -> Option<String> {
    let current = build_id::current();
    let other = match build {
        Some(build) if build == current => return None,
        Some(build) => format!(", {},", escape_for_display(build)),
        None => String::new(),
    };
    Some(format!("another version of squall{other} made this plan; this is {current}"))
}

/// Formats the comparison for the report.
pub(super) fn comparison_text(
    plan: &Plan,
    checked: &CheckedRun,
    compared: &ReplayComparison,
) -> String {
    let is_first_run = *compared == ReplayComparison::NoEarlierRun;
    let note = match describe_other_build(plan.build.as_deref()) {
        // Such a plan may also be handwritten.
        Some(_) if is_first_run && plan.build.is_none() => {
            "this plan names no build, so another version of squall may have made it".to_owned()
        }
        Some(note) => note,
        None => return format_outcome(plan, checked, compared),
    };
    let mark = Painter::stdout().warning("!");
    format!("  {mark} {note}\n{}", format_outcome(plan, checked, compared))
}

fn format_outcome(plan: &Plan, checked: &CheckedRun, compared: &ReplayComparison) -> String {
    let paint = Painter::stdout();
    let verdict = checked.verdict.as_str();
    let mark = match compared {
        ReplayComparison::Identical => paint.success("✓"),
        ReplayComparison::Diverged { .. } => paint.failure("✗"),
        ReplayComparison::OtherBuild { before } if before == verdict => paint.success("✓"),
        ReplayComparison::RealTime { before } if before == verdict || verdict == "held" => {
            paint.success("✓")
        }
        _ if compared.has_other_program() && verdict == "held" => paint.success("✓"),
        ReplayComparison::ServersChanged { inputs, .. }
            if inputs.may_be_fix && verdict == "held" =>
        {
            paint.success("✓")
        }
        _ => paint.warning("?"),
    };
    let comparison = format!("  {mark} {}\n", compared.describe(checked));
    if let ReplayComparison::ServersChanged { before, inputs } = compared
        && let Some(caveat) = inputs.caveat(verdict == "held" && before != verdict)
    {
        let mut text = comparison;
        write_paragraph(4, &caveat, &mut text);
        return text;
    }
    if compared.is_inconclusive(checked) {
        let mut text = comparison;
        write_paragraph(4, UNCHANGED_PROGRAM_PASSES, &mut text);
        return text;
    }

    // The result comes first. A plan that is replayed from a file of its own has no earlier run,
    // which is only worth a note if the plan expects no verdict either.
    let is_first_run = *compared == ReplayComparison::NoEarlierRun;
    match format_expectation(plan, checked) {
        Some(result) if is_first_run => result,
        Some(result) => result + &comparison,
        None if is_first_run && checked.verdict == RunVerdict::Held => {
            let mark = paint.success("✓");
            format!("  {mark} this plan passes; it has no earlier run to compare with\n")
        }
        None => comparison,
    }
}

/// Returns the line that compares the verdict with the one that the plan expects, if it has one.
fn format_expectation(plan: &Plan, checked: &CheckedRun) -> Option<String> {
    let paint = Painter::stdout();
    let expect = plan.expect.as_ref()?;

    // A pass on a previously failing plan means that the program was fixed.
    let was_broken = expect.verdict == RunVerdict::Broken.as_str();
    if was_broken && checked.verdict == RunVerdict::Held && plan.has_program() {
        let mut text = format!("  {} this plan failed before and now passes\n", paint.success("✓"));
        if is_from_other_build(plan) {
            write_paragraph(4, UNKNOWN_PROGRAM_PASSES, &mut text);
        }
        return Some(text);
    }

    let is_met = matches_expected_verdict(plan, checked)?;
    let mark = if is_met { paint.success("✓") } else { paint.failure("✗") };
    let promise = expect.promise.as_deref().map_or_else(String::new, |name| format!(": {name}"));
    Some(format!("  {mark} the plan expects {}{promise}\n", expect.verdict))
}
