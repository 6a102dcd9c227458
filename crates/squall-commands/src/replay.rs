//! The `squall replay` command, which reproduces a run from its plan.

mod comparison;
mod difference;
mod inputs;
mod previous;
mod relocate;
mod shims;

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use squall_terminal::files::read_text;
use squall_world::knobs::Knobs;
use squall_world::{ClockKind, Plan};

pub(crate) use self::comparison::describe_other_build;
use self::comparison::{
    ReplayComparison, compare_runs, comparison_text, is_from_other_build, matches_expected_verdict,
};
pub(crate) use self::inputs::ChangedInputs;
pub(crate) use self::inputs::list as list_names;
use self::previous::PreviousRun;
pub(crate) use self::previous::{has_hash, has_plan_changed};
pub(crate) use self::relocate::{find_copied_directory, repository_root, visit_paths};
use squall_workbench::{
    CheckedRun, Difference, MinimizeError, MinimizeOptions, RunVerdict, SavedRunDir, Store,
    check_run, hunt, register_inputs, restore_secrets, run_with_trace,
};

use crate::broken_rule::RuleReplayer;
use crate::cli::ReplayArgs;
use crate::closing_line::closing_line;
use crate::ending::{self, RunNaming};
use crate::minimal_plan::MinimalPlan;
use crate::platform::{self, CommandPlan, log_system_calls};
use crate::runs::{self, SavedRun};
use crate::story;
use crate::test::server_report::compare_errors;
use crate::test::{
    JunitReport, LogOptions, ReportData, RunDetail, TestCase, check_nodes_fit_in_memory,
    execute_plan, find_program, now, report, run_dir_name, run_in_virtual_time,
};
use squall_terminal::exit::{DATA, Failure, INTERRUPTED};
use squall_terminal::out::{Painter, escape_for_display, print_stderr, print_stdout, quote_path};
use squall_terminal::secrets::{Masker, MissingSecrets};
use squall_terminal::stop;

/// Replays a run and compares it with the original, by hash in virtual time and by verdict in real
/// time.
pub fn run(args: &ReplayArgs, replay_rule: RuleReplayer) -> Result<u8, Failure> {
    let junit = JunitReport::for_replay(args)?;
    let (plan_file, dir) = match runs::load(&args.store, &args.run)? {
        SavedRun::Command(..) if args.clock.is_some() => {
            return Err(Failure::usage("--clock applies only to the runs of a cluster file"));
        }
        SavedRun::Command(_, plan) => return platform::replay_command(&plan, args, junit),
        SavedRun::Rule(_, rule) => {
            return check_flags_for_rule(args).and_then(|()| replay_rule(&rule, args));
        }
        SavedRun::Cluster(location) => location.require_plan(&args.run)?,
    };
    if args.exec.is_none() && (args.node.is_some() || args.step.is_some()) {
        return replay_node(args, &plan_file, dir.as_deref());
    }
    let mut plan = Arc::new(prepare_plan(args.bin.as_deref(), &plan_file, dir.is_some())?);
    relocate::select_cluster_file(Arc::make_mut(&mut plan), args, &plan_file)?;
    if let Some((command, at)) = args.exec.as_ref().zip(args.at.as_ref()) {
        return platform::exec_in_servers(&plan, at, args.node.as_deref(), command);
    }
    replay_cluster(args, plan, &plan_file, dir.as_deref(), junit)
}

/// Refuses the flags that need a plan.
fn check_flags_for_rule(args: &ReplayArgs) -> Result<(), Failure> {
    let flags = [
        ("--shrink", args.shrink),
        ("--node", args.node.is_some()),
        ("--step", args.step.is_some()),
        ("--exec", args.exec.is_some()),
        ("--bin", args.bin.is_some()),
        ("--cluster", args.cluster.is_some()),
        ("--clock", args.clock.is_some()),
        ("--start-time", args.start_time.is_some()),
        ("--log-syscalls", args.log_syscalls.is_some()),
        ("--junit", args.junit.is_some()),
    ];
    match flags.into_iter().find(|(_, is_given)| *is_given) {
        Some((flag, _)) => Err(Failure::usage(format!(
            "{flag} needs a plan, but {} is a lesson's broken rule; try: squall debug",
            args.run
        ))),
        None => Ok(()),
    }
}

/// Replays all nodes of a plan. `dir` is the directory of its saved run, if it has one.
fn replay_cluster(
    args: &ReplayArgs,
    mut plan: Arc<Plan>,
    plan_file: &Path,
    dir: Option<&Path>,
    junit: Option<JunitReport>,
) -> Result<u8, Failure> {
    let before = PreviousRun::find(&plan, plan_file, dir);
    apply_clock_flags(Arc::make_mut(&mut plan), args)?;
    platform::warn_about_variables(&plan)?;
    // `latest` moves on when the replay is saved.
    let original_dir = dir.and_then(|dir| dir.canonicalize().ok());
    args.shrink.then(|| check_shrinkable(&plan)).transpose()?;
    stop::install_handler();
    if let Some(node) = &args.log_syscalls {
        log_system_calls(Plan::clone(&plan), node, Path::new(&args.store))?;
    }
    let (run, compared, why_real) = replay_on_any_clock(args, &mut plan, before, dir)?;
    let (checked, wall_time, saved) = continue_if_fixed(run, &compared, &mut plan, &args.store)?;
    let diverged = matches!(compared, ReplayComparison::Diverged { .. });
    let is_inconclusive = compared.is_inconclusive(&checked);
    let exit = exit_code(checked.verdict, diverged, is_inconclusive);
    let is_changed = compared.has_other_program();
    let dirs = original_dir.zip(saved.as_ref()).filter(|_| is_changed);
    let difference = dirs.and_then(|(old, new)| difference::Comparison::between(&old, &new.path));
    let dir = saved.as_ref().map(|saved| saved.path.as_path()).or(dir);
    let shrink = |dir| MinimalPlan::find(&plan, &checked, dir, MinimizeOptions::THOROUGH);
    let smallest = dir.filter(|_| args.shrink).map(shrink).transpose()?;
    let data = ReportData {
        plan: &plan,
        checked: &checked,
        wall_time,
        dir,
        subcommand: "replay",
        minimal_plan: smallest.as_ref().and_then(MinimalPlan::shrink_result),
        suggestion: None,
        real_time_reason: why_real.as_deref(),
    };
    if let Some(junit) = junit {
        write_junit(junit, &data, &compared)?;
    }
    if args.json {
        let (lines, mut verdict) = format_json(&data, &compared, smallest.as_ref(), exit);
        verdict["difference"] = difference.map(|it| it.to_json()).into();
        print_stdout(&format!("{lines}{verdict}"))?;
    } else {
        let mut last = comparison_text(&plan, &checked, &compared);
        last.extend(difference.map(|it| it.to_text()));
        if let Some(smallest) = &smallest {
            last.extend(["\n", &smallest.to_text()]);
        }
        // Omit the closing line, which could suggest success, if the replay proves nothing.
        let omitted = if diverged || is_inconclusive { closing_line(checked.verdict) } else { "" };
        print_replay(&data, &last, omitted)?;
    }
    if let Some(error) = smallest.as_ref().and_then(MinimalPlan::error) {
        print_stderr(&format!("squall: --shrink: {error}"));
    }
    if diverged && plan.clock == ClockKind::Virtual && !plan.has_servers() {
        report_divergence(&plan, dir)?;
    }
    Ok(exit)
}

/// Writes the replay as one test case, followed by the tests that failed in its drivers.
fn write_junit(
    mut junit: JunitReport,
    data: &ReportData<'_>,
    compared: &ReplayComparison,
) -> Result<(), Failure> {
    let ReportData { plan, checked, dir, wall_time, .. } = *data;

    // A replay that proves nothing must not pass, as its exit code does not.
    let is_doubtful =
        matches!(compared, ReplayComparison::Diverged { .. }) || compared.is_inconclusive(checked);
    let (verdict, reason) = match is_doubtful {
        true => (RunVerdict::Unknown, Some(compared.describe(checked))),
        false => (checked.verdict, checked.explain_verdict()),
    };

    let mut details = String::new();
    if verdict != RunVerdict::Held {
        details.extend(dir.map(|dir| format!("squall replay {}\n\n", quote_path(dir))));
        let comparison = comparison_text(plan, checked, compared);
        let report = report::format_report(data, &comparison, RunNaming::Path);
        details.push_str(&if is_doubtful { report.body } else { report.into_string() });
    }

    let seconds = Some(wall_time.as_secs_f64());
    junit.add(TestCase { seed: plan.seed, test: None, verdict, reason, details, seconds });
    if let Some(dir) = dir {
        junit.add_driver_tests(plan, checked, dir, Some(wall_time));
    }
    junit.write(&plan.workload, verdict)
}

/// Prints the report with the text `comparison`, and without the closing line `omitted`.
fn print_replay(data: &ReportData<'_>, comparison: &str, omitted: &str) -> Result<(), Failure> {
    let format = || {
        let mut text = report::format_report(data, comparison, RunNaming::Latest);
        text.ending.truncate(text.ending.trim_end_matches(omitted).trim_end().len());
        text
    };
    ending::print_slow(&report::format_headline(data, Painter::stdout()), &format)
}

/// A finding may end at its violation. If a changed program gets past that, repeats the run with
/// the usual ending, in which the open requests finish and the final ones are checked too.
fn continue_if_fixed(
    run: ReplayedRun,
    compared: &ReplayComparison,
    plan: &mut Arc<Plan>,
    store: &str,
) -> Result<ReplayedRun, Failure> {
    let has_failed = matches!(run.0.verdict, RunVerdict::Broken | RunVerdict::NodeError);
    let is_same_program = matches!(
        compared,
        ReplayComparison::Identical
            | ReplayComparison::Diverged { .. }
            | ReplayComparison::OtherBuild { .. }
    );
    if has_failed || is_same_program || stop::is_requested() {
        return Ok(run);
    }
    let Some(whole) = hunt::with_usual_ending(plan) else { return Ok(run) };

    run.2.iter().for_each(SavedRunDir::abandon);
    *plan = Arc::new(whole);
    run_and_save(plan, store)
}

fn apply_clock_flags(plan: &mut Plan, args: &ReplayArgs) -> Result<(), Failure> {
    if let Some(time) = &args.start_time {
        platform::replace_start_time(plan, time)?;
    }
    if args.clock.is_some() && plan.clock == ClockKind::Virtual {
        *plan = platform::convert_to_real_time(plan)?;
    }
    Ok(())
}

/// Replays one node, with the clock and the shims under which its input was recorded.
fn replay_node(args: &ReplayArgs, plan_file: &Path, dir: Option<&Path>) -> Result<u8, Failure> {
    let mut plan = read_plan(plan_file)?;
    if args.bin.is_none() {
        relocate_programs(&mut plan, plan_file, dir.is_some());
    }
    supply_secrets(&mut plan)?;
    platform::replay_node(&plan, dir, args)
}

fn exit_code(verdict: RunVerdict, diverged: bool, is_inconclusive: bool) -> u8 {
    match () {
        () if stop::is_requested() => INTERRUPTED,
        () if diverged => DATA,
        () if is_inconclusive => RunVerdict::Unknown.exit_code(),
        () => verdict.exit_code(),
    }
}

/// Replays a plan, with shims or in real time if its program now needs that. Returns the run, the
/// comparison, and the reason for real time.
fn replay_on_any_clock(
    args: &ReplayArgs,
    plan: &mut Arc<Plan>,
    before: Option<PreviousRun>,
    dir: Option<&Path>,
) -> Result<(ReplayedRun, ReplayComparison, Option<String>), Failure> {
    let (mut run, mut compared) = replay_and_compare(plan, &args.store, before.as_ref(), dir)?;
    // A stalled machine looks like a program that sleeps, and shims would change the run's hash.
    if run.0.findings.iter().any(|(finding, _)| finding.may_be_caused_by_stall()) {
        if let Some(saved) = &run.2 {
            saved.abandon();
        }
        (run, compared) = replay_and_compare(plan, &args.store, before.as_ref(), dir)?;
    }

    if let (ReplayComparison::PlanChanged | ReplayComparison::Diverged { .. }, Some(before)) = (
        &compared,
        before.as_ref().filter(|_| args.bin.is_some() && plan.clock == ClockKind::Virtual),
    ) {
        compared = ReplayComparison::ProgramChanged { before: before.verdict.clone() };
        run = if run.2.is_some() { run } else { run_and_save(plan, &args.store)? };
    }
    if let Some(before) = before.as_ref().filter(|_| args.clock.is_some()) {
        compared = ReplayComparison::RealTime { before: before.verdict.clone() };
    }
    let mut why_real = run.0.real_time_reason();
    while why_real.is_some() && shims::add_shims(Arc::make_mut(plan))? {
        run.2.iter().for_each(SavedRunDir::abandon);
        run = run_and_save(plan, &args.store)?;
        let changed =
            |it: &PreviousRun| ReplayComparison::ProgramChanged { before: it.verdict.clone() };
        compared = before.as_ref().map_or(ReplayComparison::NoEarlierRun, changed);
        why_real = run.0.real_time_reason();
    }
    if let Some(why) = &why_real {
        let why = escape_for_display(why);
        print_stderr(&format!("squall: this plan now runs in real time: {why}"));
        run.2.iter().for_each(SavedRunDir::abandon);
        *plan = Arc::new(Plan { clock: ClockKind::Wall, ..Plan::clone(plan) });
        run = run_and_save(plan, &args.store)?;
        compared = before.map_or(ReplayComparison::NoEarlierRun, |it| ReplayComparison::RealTime {
            before: it.verdict,
        });
    }
    Ok((run, compared, why_real))
}

fn check_shrinkable(plan: &Plan) -> Result<(), Failure> {
    let why = match plan.clock {
        ClockKind::Wall => MinimizeError::Program.to_string(),
        _ if plan.has_servers() => "only squall hunt shrinks the runs of a cluster file".to_owned(),
        ClockKind::Virtual => return Ok(()),
    };
    Err(Failure::usage(format!("--shrink: {why}")))
}

/// Reads a plan from a file, and points it at the programs to use on this machine.
pub(crate) fn prepare_plan(
    bin: Option<&str>,
    file: &Path,
    is_of_run: bool,
) -> Result<Plan, Failure> {
    let mut plan = read_plan(file)?;
    check_nodes_fit_in_memory(plan.nodes.len())?;
    if bin.is_some() && plan.has_servers() {
        return Err(Failure::usage("--bin does not apply to real servers; edit the cluster file"));
    }
    if bin.is_some() {
        // These knobs describe the nodes that the program replaces.
        let Knobs { nodes, clients, .. } = &mut plan.knobs;
        clients.progress &= nodes.built_in.is_none();
        clients.functions = None;
        nodes.bin = None;
        nodes.bins.clear();
        nodes.built_in = None;
        nodes.own_node = false;
        nodes.vouched = false;
    }
    relocate_programs(&mut plan, file, is_of_run);
    if let Some(program) = bin {
        plan.knobs.nodes.bin = Some(find_program(program)?);
    }
    supply_secrets(&mut plan)?;
    shims::configure_shims(&mut plan, bin.is_some())?;
    Ok(plan)
}

/// Gives a plan that is about to run the secrets that its file lacks. Their sources may be those of
/// another checkout, so this follows the relocation.
fn supply_secrets(plan: &mut Plan) -> Result<(), Failure> {
    register_inputs(plan);
    restore_secrets(plan).map_err(missing_secrets_error)
}

pub(crate) fn missing_secrets_error(missing: MissingSecrets) -> Failure {
    Failure::environment(format!("cannot replay the plan: {missing}"))
}

/// Selects the programs of the checkout that contains the plan, and reports the choice.
fn relocate_programs(plan: &mut Plan, file: &Path, is_of_run: bool) {
    for path in relocate::relocate_plan_paths(plan, file, is_of_run) {
        print_stderr(&format!("squall: using {}", escape_for_display(&path.to_string_lossy())));
    }
    if let Some(program) =
        plan.knobs.nodes.bin.as_ref().filter(|it| relocate::is_in_other_checkout(it, file))
    {
        print_stderr(&format!(
            "squall: the program is not in this checkout, so running {} instead; use --bin to \
             select a different one",
            escape_for_display(&program.to_string_lossy())
        ));
    }
}

/// Returns the `--json` output: the leading lines, and the verdict.
fn format_json(
    data: &ReportData<'_>,
    compared: &ReplayComparison,
    smallest: Option<&MinimalPlan>,
    exit: u8,
) -> (String, serde_json::Value) {
    let ReportData { plan, checked, .. } = data;
    let (lines, mut verdict) = report::format_json_output(data);
    verdict["exit"] = exit.into();
    verdict["same"] = match compared {
        ReplayComparison::Identical => true.into(),
        ReplayComparison::Diverged { .. }
        | ReplayComparison::OtherBuild { .. }
        | ReplayComparison::CheckoutDiffers { .. } => false.into(),
        _ => serde_json::Value::Null,
    };
    if let ReplayComparison::ServersChanged { inputs, .. } = compared {
        verdict["changed"] = inputs.names.clone().into();
    }
    verdict["other_build"] = is_from_other_build(plan).into();
    verdict["compared"] = compared.describe(checked).into();
    if plan.clock == ClockKind::Wall {
        verdict["hash"] = serde_json::Value::Null;
    }
    if let Some(is_met) = matches_expected_verdict(plan, checked) {
        verdict["expected"] = is_met.into();
    }
    verdict["needed"] = smallest.map(MinimalPlan::to_json).into();
    (lines, verdict)
}

/// Reads and parses a plan file.
pub fn read_plan(file: &Path) -> Result<Plan, Failure> {
    let wrong = |what: String| Failure::data(format!("{}: {what}", file.display()));
    let text = read_text(file).map_err(|error| match error.kind() {
        std::io::ErrorKind::InvalidData => wrong(error.to_string()),
        _ => Failure::no_input(format!("{}: {error}", file.display())),
    })?;
    Plan::parse(&text).map_err(|error| match CommandPlan::detect(&text) {
        Some(_) => wrong("a run of --command has no trace; read its output.log".into()),
        None => wrong(error.to_string()),
    })
}

/// A checked run, its duration, and where it was saved.
pub(crate) type ReplayedRun = (CheckedRun, Duration, Option<SavedRunDir>);

/// Runs the plan again and compares the result with the earlier run.
fn replay_and_compare(
    plan: &Arc<Plan>,
    store: &str,
    before: Option<&PreviousRun>,
    dir: Option<&Path>,
) -> Result<(ReplayedRun, ReplayComparison), Failure> {
    let is_known = before.is_some_and(|before| !before.has_plan_changed(plan));
    // In virtual time the replay is identical to the saved run, so it need not be saved again.
    let is_saved = is_known && plan.clock == ClockKind::Virtual && dir.is_some();
    let run = match dir.zip(before).filter(|_| is_saved) {
        Some((dir, before)) if plan.has_servers() && !story::has_lines(dir) => {
            let begun = now();
            let mut report = platform::add_source_lines(plan, dir, &before.hash)?;
            compare_errors(plan, &mut report);
            (check_run(plan, report), now().saturating_sub(begun), None)
        }
        Some(_) => replay_without_saving(plan)?,
        None => run_and_save(plan, store)?,
    };
    let mut compared = compare_runs(plan, &run.0, before, dir);
    if let (ReplayComparison::Diverged { .. }, Some(before)) = (&compared, before)
        && plan.has_servers()
    {
        // A changed input gives a run that repeats, unlike a server that is not deterministic.
        let inputs = platform::find_changed_inputs(plan)?;
        let is_other_build =
            is_from_other_build(plan) && !inputs.may_be_fix && inputs.missing.is_empty();
        let verdict = before.verdict.clone();
        let changed = match is_other_build {
            true => ReplayComparison::OtherBuild { before: verdict },
            false => ReplayComparison::ServersChanged { before: verdict, inputs },
        };
        let saves = is_saved && !(is_other_build && changed.is_inconclusive(&run.0));
        let again = if saves { run_and_save(plan, store)? } else { replay_without_saving(plan)? };
        if again.0.hash == run.0.hash {
            compared = changed;
        }
        let is_new = saves && format!("{:016x}", again.0.hash) != before.hash;
        return Ok((if is_new { again } else { run }, compared));
    }
    if let (ReplayComparison::Diverged { .. }, Some(dir), Some(before)) = (&compared, dir, before)
        && have_built_in_nodes_changed(plan, &run.0, dir)?
    {
        compared = ReplayComparison::ProgramChanged { before: before.verdict.clone() };
    }

    // A modified program or build produces a different run, which is saved separately. An
    // inconclusive one is not, because a replay of `latest` would then pass.
    let is_other_build = matches!(compared, ReplayComparison::OtherBuild { .. });
    let is_new = compared.has_other_program()
        || is_saved && is_other_build && !compared.is_inconclusive(&run.0);
    Ok((if is_new { run_and_save(plan, store)? } else { run }, compared))
}

/// Returns whether a replay differs from the saved run because of an uncommitted change to the
/// built-in nodes. That is the case if this binary repeats its hash and the saved run is intact.
fn have_built_in_nodes_changed(
    plan: &Arc<Plan>,
    checked: &CheckedRun,
    dir: &Path,
) -> Result<bool, Failure> {
    if plan.has_program() || replay_without_saving(plan)?.0.hash != checked.hash {
        return Ok(false);
    }
    let trace = fs::read_to_string(dir.join("trace.jsonl")).unwrap_or_default();
    let verdict = trace.lines().next_back().unwrap_or_default();
    // The saved files must agree with each other; otherwise one of them is corrupt.
    let saved_hash = PreviousRun::load(dir).map(|before| before.hash);
    Ok(saved_hash.is_some_and(|hash| verdict.contains(&hash)))
}

/// Replays an already saved virtual-time run without saving it again.
fn replay_without_saving(plan: &Arc<Plan>) -> Result<ReplayedRun, Failure> {
    let begun = now();
    let mut report = run_in_virtual_time(plan, None)?;
    compare_errors(plan, &mut report);
    let checked = check_run(plan, report);
    Ok((checked, now().saturating_sub(begun), None))
}

/// Runs a plan and saves it as a new run. Used for plans that have never been run, and for
/// real-time runs, which are never identical.
pub(crate) fn run_and_save(plan: &Arc<Plan>, store: &str) -> Result<ReplayedRun, Failure> {
    // Validate first, so that an invalid plan leaves no directory behind.
    squall_workbench::check_plan(plan)?;
    let saved = Store::new(store).create_run(&plan.workload, &run_dir_name())?;
    let options =
        LogOptions { detail: RunDetail::WithLines, compares_errors: true, ..LogOptions::default() };
    let (checked, wall) =
        execute_plan(&mut Arc::clone(plan), &saved, options).inspect_err(|_| saved.abandon())?;
    Ok((checked, wall, Some(saved)))
}

/// Reports the first event at which two runs of the same plan diverge.
fn report_divergence(plan: &Arc<Plan>, dir: Option<&Path>) -> Result<(), Failure> {
    print_stderr(
        "squall: the same plan produced a different run: the environment differs, or a node \
         is not deterministic",
    );
    let trace = dir.and_then(|dir| fs::read_to_string(dir.join("trace.jsonl")).ok());
    let Some(before) = trace else { return Ok(()) };
    let before = Masker::numbered().json(&before);
    match Difference::between(&before, &Masker::numbered().json(&run_with_trace(plan)?)) {
        Some(difference) => print_stderr(difference.to_string().trim_end()),
        None => print_stderr("  the saved trace and the new trace are identical"),
    }
    Ok(())
}
