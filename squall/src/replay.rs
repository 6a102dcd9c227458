//! `squall replay`: the same run again, from its plan.

mod relocate;

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use squall_history::trace::Header;
use squall_workbench::{
    Difference, Effort, Judged, Kept, NeededError, Store, Word, has_program, judge, judge_kept,
    trace_of,
};
use squall_world::{ClockKind, Plan};

use crate::cli::ReplayArgs;
use crate::exit::{DATA, Failure, INTERRUPTED};
use crate::needed::Smallest;
use crate::out::{Paint, plain, remark, say};
use crate::runs;
use crate::stop;
use crate::test::{
    Loud, Shown, Timing, check_memory, find_program, in_virtual_time, now, perform, report, stamp,
};

/// Repeats a run and compares: hashes in virtual time, verdicts in real time.
pub(crate) fn run(args: &ReplayArgs) -> Result<u8, Failure> {
    let (plan_file, folder) = find(args)?;
    let mut plan = Arc::new(prepare(args, &plan_file, folder.is_some())?);
    let before = folder.as_deref().and_then(Before::read);
    if args.shrink && plan.clock == ClockKind::Wall {
        return Err(Failure::usage(format!("--shrink: {}", NeededError::Program)));
    }
    stop::listen();
    let (mut run, mut compared) = repeat(&plan, &args.store, before.as_ref(), folder.as_deref())?;
    let why_real = Timing::why_real(&run.0);
    if let Some(why) = &why_real {
        remark(&format!("squall: this plan now runs in real time: {}", plain(why)));
        run.2.iter().for_each(Kept::abandon);
        plan = Arc::new(Plan { clock: ClockKind::Wall, ..Plan::clone(&plan) });
        run = anew(&plan, &args.store)?;
        compared = before.map_or(Compared::Alone, |it| Compared::Schedule { before: it.verdict });
    }
    let (judged, wall, kept) = run;
    let is_other = matches!(compared, Compared::Other { .. });
    let exit = match () {
        () if stop::is_asked() => INTERRUPTED,
        () if is_other => DATA,
        () => judged.word.exit(),
    };
    let folder = kept.as_ref().map(|kept| kept.path.as_path()).or(folder.as_deref());
    let smallest = match folder.filter(|_| args.shrink) {
        Some(folder) => Some(Smallest::find(&plan, &judged, folder, Effort::THOROUGH)?),
        None => None,
    };
    let shown = Shown {
        plan: &plan,
        judged: &judged,
        wall,
        folder,
        verb: "replay",
        asked: &[],
        needed: smallest.as_ref().and_then(Smallest::needed),
        next: None,
        why_real: why_real.as_deref(),
    };
    if args.json {
        say(&json(&shown, &compared, smallest.as_ref(), exit))?;
    } else {
        let mut last = said(&plan, &judged, &compared);
        if let Some(smallest) = &smallest {
            last.push('\n');
            last.push_str(&smallest.text());
        }
        let text = report::text_with(&shown, &last);
        // Nothing looks good if the run is another one.
        let text = if is_other { text.trim_end_matches(judged.word.closing()) } else { &text };
        say(text.trim_end())?;
    }
    if let Some(error) = smallest.as_ref().and_then(Smallest::error) {
        remark(&format!("squall: --shrink: {error}"));
    }
    if let (Compared::Other { .. }, ClockKind::Virtual) = (&compared, plan.clock) {
        tell_difference(&plan, folder)?;
    }
    Ok(exit)
}

/// The plan in a file, with the programs that are to run it here.
fn prepare(args: &ReplayArgs, file: &Path, is_of_run: bool) -> Result<Plan, Failure> {
    let mut plan = read(file)?;
    check_memory(plan.nodes.len())?;
    if args.bin.is_some() {
        // These knobs describe the nodes that the program replaces.
        let replaced = ["bin", "bins", "impl", "functions", "progress", "vouched"];
        plan.knobs.retain(|name, _| !replaced.contains(&name.as_str()));
    }
    for path in relocate::relocate(&mut plan, file, is_of_run) {
        remark(&format!("squall: using {}", plain(&path.to_string_lossy())));
    }
    if let Some(program) = plan.text_knob("bin").filter(|it| relocate::is_foreign(it, file)) {
        remark(&format!(
            "squall: this checkout has no such program, so {} runs instead; --bin selects another",
            plain(program)
        ));
    }
    if let Some(program) = &args.bin {
        plan.knobs.insert("bin".to_owned(), find_program(program)?.to_string_lossy().into());
    }
    Ok(plan)
}

/// What a program reads.
fn json(shown: &Shown<'_>, compared: &Compared, smallest: Option<&Smallest>, exit: u8) -> String {
    let Shown { plan, judged, .. } = shown;
    let (lines, mut verdict) = report::json_parts(shown);
    verdict["exit"] = exit.into();
    verdict["same"] = match compared {
        Compared::Same => true.into(),
        Compared::Other { .. } | Compared::Upgraded { .. } => false.into(),
        _ => serde_json::Value::Null,
    };
    verdict["compared"] = compared.words(judged).into();
    if plan.clock == ClockKind::Wall {
        verdict["hash"] = serde_json::Value::Null;
    }
    if let Some(is_met) = expected(plan, judged) {
        verdict["expected"] = is_met.into();
    }
    verdict["needed"] = smallest.map(Smallest::json).into();
    format!("{lines}{verdict}")
}

/// The plan in a file.
pub(crate) fn read(file: &Path) -> Result<Plan, Failure> {
    let wrong = |what: String| Failure::data(format!("{}: {what}", file.display()));
    let bytes = fs::read(file)
        .map_err(|error| Failure::no_input(format!("{}: {error}", file.display())))?;
    let text = String::from_utf8(bytes).map_err(|error| wrong(error.to_string()))?;
    Plan::parse(&text).map_err(|error| wrong(error.to_string()))
}

/// A run, how long it took, and where it is kept.
type Run = (Judged, Duration, Option<Kept>);

/// The run once more, and what a comparison with the earlier one says.
fn repeat(
    plan: &Arc<Plan>,
    store: &str,
    before: Option<&Before>,
    folder: Option<&Path>,
) -> Result<(Run, Compared), Failure> {
    let is_known = before.is_some_and(|before| !before.is_of_another(plan));
    // In virtual time the same run is there already.
    let is_kept = is_known && plan.clock == ClockKind::Virtual;
    let run = if is_kept { again(plan)? } else { anew(plan, store)? };
    let compared = compare(plan, &run.0, before, folder);
    if let (Compared::Other { .. }, Some(folder), Some(before)) = (&compared, folder, before)
        && has_other_nodes(plan, &run.0, folder)?
    {
        let (now, (judged, wall, kept)) = (run.0.word.as_str(), run);
        let saved = (now != before.verdict).then(|| judge_kept(plan, folder).ok()).flatten();
        return Ok(((saved.unwrap_or(judged), wall, kept), Compared::Upgraded { now }));
    }
    // Another program makes another run than the one that is there.
    let is_new = matches!(compared, Compared::Corrected { .. });
    Ok((if is_new { anew(plan, store)? } else { run }, compared))
}

/// Whether a run of built-in nodes differs from the saved one because these have changed: this
/// version repeats its own hash, and the saved run is intact.
fn has_other_nodes(plan: &Arc<Plan>, judged: &Judged, folder: &Path) -> Result<bool, Failure> {
    if has_program(plan) || again(plan)?.0.hash != judged.hash {
        return Ok(false);
    }
    let trace = fs::read_to_string(folder.join("trace.jsonl")).unwrap_or_default();
    let verdict = trace.lines().next_back().unwrap_or_default();
    // The saved files must agree with each other, or else one of them is damaged.
    let saved_hash = Before::read(folder).map(|before| before.hash);
    Ok(saved_hash.is_some_and(|hash| verdict.contains(&hash)))
}

/// A run in virtual time that was kept already is only repeated.
fn again(plan: &Arc<Plan>) -> Result<Run, Failure> {
    let begun = now();
    let report = in_virtual_time(plan, None)?;
    let judged = judge(plan, report);
    Ok((judged, now().saturating_sub(begun), None))
}

/// A plan that nobody has run yet makes a run of its own, kept like any other. So does one in real
/// time: no two of these are the same.
fn anew(plan: &Arc<Plan>, store: &str) -> Result<Run, Failure> {
    // What no program here can run leaves no folder.
    squall_workbench::check_plan(plan)?;
    let kept = Store::new(store).begin(&plan.workload, &stamp())?;
    let (judged, wall) = perform(plan, &kept, Loud::default()).inspect_err(|_| kept.abandon())?;
    Ok((judged, wall, Some(kept)))
}

/// What the comparison with the earlier run says.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Compared {
    /// Nothing to compare with.
    Alone,
    /// The plan has been changed since.
    Changed,
    /// The program of the nodes has been changed since.
    Corrected { before: String },
    /// A built-in node has changed since an older version saved the run; `now` is the new verdict.
    Upgraded { now: &'static str },
    /// The earlier run was cut short.
    Cut,
    /// The same hash.
    Same,
    /// Another hash.
    Other { before: String },
    /// Real time: verdicts are all that can be compared.
    Schedule { before: String },
}

impl Compared {
    fn words(&self, judged: &Judged) -> String {
        let (hash, word) = (judged.hash, judged.word.as_str());
        match self {
            Self::Alone => "there is no earlier run of this plan to compare with".to_owned(),
            Self::Changed => {
                "the plan has been changed since its run, so nothing is compared".to_owned()
            }
            Self::Corrected { before } => format!(
                "the program has been changed: {word} now, {before} before, with the same faults"
            ),
            Self::Upgraded { now } if *now == word => format!(
                "the built-in node has changed since this run was saved: other events, also {word}"
            ),
            Self::Upgraded { now } => format!(
                "the built-in node has changed since this run was saved: {word} then, {now} now"
            ),
            Self::Cut => "the earlier run was interrupted, so nothing is compared".to_owned(),
            Self::Same => format!("the same run: hash {hash:016x}"),
            Self::Other { before } => {
                format!("not the same run: hash {hash:016x}, before {before}")
            }
            Self::Schedule { before } if before == word => format!(
                "the same faults at the same times, in a new run: {word}; the run before: {before}"
            ),
            Self::Schedule { before } => format!(
                "the same faults at the same times, in a new run: {word} now, {before} before"
            ),
        }
    }
}

/// Whether the program of the nodes was written after the run, or a file beside it that it names.
fn has_new_program(plan: &Plan, folder: Option<&Path>) -> bool {
    let written = |path: &Path| fs::metadata(path).and_then(|file| file.modified()).ok();
    let ended = folder.and_then(|folder| written(&folder.join("results.json")));
    let (Some(ended), Some(program)) = (ended, plan.text_knob("bin").map(Path::new)) else {
        return false;
    };
    let own = program.parent().filter(|parent| !parent.as_os_str().is_empty());
    let files = fs::read_dir(own.unwrap_or(Path::new("."))).into_iter().flatten().flatten();
    let text = fs::read_to_string(program).unwrap_or_default();
    let is_part = |path: &PathBuf| {
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        path.extension().is_some_and(|it| program.extension() == Some(it)) && text.contains(&*name)
    };
    let beside = files.map(|entry| entry.path()).filter(is_part);
    let mut sources = beside.chain([program.to_owned()]);
    sources.any(|path| written(&path).is_some_and(|written| written > ended))
}

fn compare(
    plan: &Plan,
    judged: &Judged,
    before: Option<&Before>,
    folder: Option<&Path>,
) -> Compared {
    let Some(before) = before else { return Compared::Alone };
    if before.is_of_another(plan) {
        return Compared::Changed;
    }
    if plan.clock == ClockKind::Wall {
        return Compared::Schedule { before: before.verdict.clone() };
    }
    if before.hash == format!("{:016x}", judged.hash) {
        return Compared::Same;
    }
    if before.end == "interrupted" || stop::is_asked() {
        return Compared::Cut;
    }
    if has_new_program(plan, folder) {
        return Compared::Corrected { before: before.verdict.clone() };
    }
    Compared::Other { before: before.hash.clone() }
}

/// Whether the plan's own expectation is met, if it has one.
fn expected(plan: &Plan, judged: &Judged) -> Option<bool> {
    let expect = plan.expect.as_ref()?;
    let is_promise = expect.promise.as_ref().is_none_or(|name| {
        judged.outcome(name).is_some_and(|outcome| outcome.verdict.as_str() == expect.verdict)
    });
    Some(expect.verdict == judged.word.as_str() && is_promise)
}

/// The lines about the comparison.
fn said(plan: &Plan, judged: &Judged, compared: &Compared) -> String {
    let paint = Paint::stdout();
    let word = judged.word.as_str();
    let mark = match compared {
        Compared::Same => paint.good("✓"),
        Compared::Other { .. } => paint.bad("✗"),
        Compared::Schedule { before } if before == word || word == "held" => paint.good("✓"),
        Compared::Corrected { .. } if word == "held" => paint.good("✓"),
        _ => paint.doubtful("?"),
    };
    let mut text = format!("  {mark} {}\n", compared.words(judged));
    let was_broken = plan.expect.as_ref().is_some_and(|it| it.verdict == Word::Broken.as_str());
    if was_broken && judged.word == Word::Held && has_program(plan) {
        // Whoever repeats such a plan has corrected the program.
        text.push_str(&format!(
            "  {} this plan was broken before, and holds now\n",
            paint.good("✓")
        ));
    } else if let (Some(is_met), Some(expect)) = (expected(plan, judged), &plan.expect) {
        let mark = if is_met { paint.good("✓") } else { paint.bad("✗") };
        let promise = expect.promise.as_deref().map_or_else(String::new, |it| format!(": {it}"));
        text.push_str(&format!("  {mark} the plan expects {}{promise}\n", expect.verdict));
    }
    text
}

/// The plan is the same and the run is not: where they part.
fn tell_difference(plan: &Arc<Plan>, folder: Option<&Path>) -> Result<(), Failure> {
    remark(
        "squall: the plan is the same, but the run is not: either squall has another version, or \
         a node is not deterministic",
    );
    let trace = folder.and_then(|folder| fs::read_to_string(folder.join("trace.jsonl")).ok());
    let Some(before) = trace else { return Ok(()) };
    match Difference::between(&before, &trace_of(plan)?) {
        Some(difference) => remark(difference.to_string().trim_end()),
        None => remark("  the kept trace and the new one are the same"),
    }
    Ok(())
}

/// What the run said of itself.
struct Before {
    hash: String,
    verdict: String,
    end: String,
    /// Digest of the plan that it read.
    plan: Option<String>,
}

impl Before {
    /// Whether the plan has been changed since.
    fn is_of_another(&self, plan: &Plan) -> bool {
        self.plan.as_ref().is_some_and(|digest| *digest != format!("{:016x}", plan.digest()))
    }

    fn read(folder: &Path) -> Option<Self> {
        let text = fs::read_to_string(folder.join("results.json")).ok()?;
        let results: serde_json::Value = serde_json::from_str(&text).ok()?;
        let text = |key: &str| results[key].as_str().map(str::to_owned);
        let mut first = String::new();
        let trace = File::open(folder.join("trace.jsonl")).ok();
        trace.and_then(|file| BufReader::new(file).read_line(&mut first).ok());
        let header: Option<Header> = serde_json::from_str(&first).ok();
        Some(Self {
            hash: text("hash")?,
            verdict: text("verdict")?,
            end: text("end").unwrap_or_default(),
            plan: header.map(|header| header.plan),
        })
    }
}

/// The plan that is meant, and the folder of its run.
fn find(args: &ReplayArgs) -> Result<(PathBuf, Option<PathBuf>), Failure> {
    let folder = runs::find(Path::new(&args.store), &args.run)?;
    if folder.is_file() {
        let is_of_run = folder.file_name().is_some_and(|name| name == "plan.json");
        let parent = folder.parent().filter(|_| is_of_run).map(Path::to_owned);
        return Ok((folder, parent));
    }
    let plan = folder.join("plan.json");
    if plan.is_file() {
        return Ok((plan, Some(folder)));
    }
    let text = format!(
        "there is no run {}: expected the folder of a run, a plan file, latest, or -1",
        args.run
    );
    Err(Failure::no_input(text))
}
