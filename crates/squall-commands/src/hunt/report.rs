//! The report of a hunt, as text, JSON or JUnit XML.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;
use squall_history::wrap_text;
use squall_terminal::exit::Failure;
use squall_terminal::out::{
    COLUMNS, Painter, escape_for_display, format_thousands, pluralize, print_stdout,
};
use squall_terminal::stop;
use squall_workbench::hunt::Hunt;
use squall_workbench::server_hunt::Coverage;
use squall_workbench::{Observation, POWER, RunVerdict};
use squall_world::real::{DRIVER_RUNS, RESTARTS};
use squall_world::variations::Variation;
use squall_world::{ClockKind, EventPlan, Plan};

use super::distinct::FindingCounts;
use super::evidence::{ErrorRun, FailedTrial};
use super::finding::{FindingOrigin, ReproductionStats, RunSize, SavedFinding};
use super::not_varied::NotVaried;
use super::observations::Observed;
use super::request::HuntRequest;
use super::tally::HuntTally;
use super::untried;
use crate::closing_line::closing_line;
use crate::ending::{self, ReportText, RunNaming};
use crate::envelope::{CaseResult, Envelope, exit_code};
use crate::platform::{describe_engine, simulation_caveat};
use crate::story;
use crate::test::next_steps::format_next_steps;
use crate::test::report::{self, MARGIN, ReportData};
use crate::test::server_report::errors_to_json;
use crate::test::{JunitReport, Shard, responses};

/// The subject and the extent of a hunt.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct HuntScope {
    pub(crate) workload: String,
    /// The nodes' implementation and the clock.
    pub(crate) subject: String,
    pub(crate) seed: u64,
    pub(crate) faults: Vec<String>,
    pub(crate) has_program: bool,
    #[serde(default)]
    pub(crate) has_servers: bool,
    /// The limits of the simulation of servers on the computer that has made the runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) platform: Option<String>,
    /// Whether restarts were left out because the program stores nothing.
    pub(crate) lacks_restarts: bool,
    #[serde(default)]
    pub(crate) uses_services: bool,
    /// Whether a hunt that is long enough has runs with long histories.
    #[serde(default)]
    pub(crate) has_long_histories: bool,
    /// Whether a power loss discards only appended bytes.
    #[serde(default)]
    pub(crate) keeps_file_names: bool,
    /// A file of a program that was not seen to sync anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) unsynced_file: Option<String>,
    /// See [`Hunt::hidden_writes`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) hidden_writes: Option<String>,
    /// The files that did not count as stored data.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) ignored_files: Vec<String>,
    /// The faults of real servers that are not tried, each with the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) left_out: Vec<(String, String)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) not_varied: Vec<NotVaried>,
    /// The `first_` commands of a test template, in the order in which the first runs try them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) first_commands: Vec<String>,
    /// See [`HuntRequest::chosen_flags`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) chosen_flags: Vec<String>,
    /// The faults that the user has asked for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) requested_faults: Vec<String>,
    /// The entries of `accept` and `--accept`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) accepted: Vec<String>,
    /// The number of runs, unless the hunt has a time budget.
    pub(crate) asked: Option<u64>,
    pub(crate) shard: Option<Shard>,
}

impl HuntScope {
    pub(crate) fn from_hunt(request: &HuntRequest, hunt: &Hunt) -> Self {
        let mut faults: Vec<_> = hunt.faults().iter().map(|fault| fault.name.to_owned()).collect();
        if hunt.has_power_loss() {
            faults.push(POWER.to_owned());
        }
        Self {
            uses_services: hunt.uses_services(),
            has_long_histories: hunt.has_long_histories(),
            keeps_file_names: hunt.has_power_loss() && !request.has_explicit_faults(),
            unsynced_file: hunt.unsynced_file().map(str::to_owned),
            hidden_writes: hunt.hidden_writes(),
            has_program: request.test.settings.has_program(),
            lacks_restarts: !hunt.stores_data() && !request.has_explicit_faults(),
            ignored_files: hunt.ignored_files().to_vec(),
            ..Self::for_servers(request, &hunt.calibration_plan(), &faults)
        }
    }

    pub(crate) fn for_servers(request: &HuntRequest, plan: &Plan, faults: &[String]) -> Self {
        let cluster = report::describe_cluster(plan);
        let servers = request.test.cluster.iter();
        Self {
            workload: request.test.settings.workload.name.to_owned(),
            subject: cluster.split_once(", ").map_or(&*cluster, |(_, rest)| rest).to_owned(),
            seed: request.seed,
            faults: faults.to_vec(),
            has_program: false,
            has_servers: plan.has_servers(),
            platform: match describe_engine(plan) {
                Some(engine) => Some(format!("{engine}; each run boots the servers")),
                None => simulation_caveat().filter(|_| servers.clone().any(|it| it.is_simulated)),
            },
            lacks_restarts: false,
            uses_services: false,
            has_long_histories: false,
            keeps_file_names: false,
            unsynced_file: None,
            hidden_writes: None,
            ignored_files: Vec::new(),
            left_out: servers.clone().flat_map(|it| it.left_out.clone()).collect(),
            not_varied: servers
                .clone()
                .flat_map(|it| NotVaried::of_servers(it.is_simulated, &it.hunt.variations))
                .collect(),
            first_commands: servers.flat_map(|it| it.hunt.first_commands.clone()).collect(),
            chosen_flags: request.chosen_flags.clone(),
            requested_faults: request.test.requested_faults(),
            accepted: request.test.settings.knobs.checks.accepted.clone(),
            asked: request.budget.is_none().then(|| request.runs.end - request.runs.start),
            shard: request.shard,
        }
    }

    fn envelope(&self) -> Envelope<'_> {
        Envelope { verb: "hunt", workload: &self.workload, seed: self.seed }
    }
}

/// The result of a hunt.
pub(crate) struct HuntOutcome {
    pub(crate) scope: HuntScope,
    pub(crate) tally: HuntTally,
    pub(crate) finding: Option<SavedFinding>,
    /// The findings after the first, with `--keep-going`.
    pub(crate) later_findings: Vec<SavedFinding>,
    pub(crate) counts: FindingCounts,
    /// A saved run in which a handler raised an exception.
    pub(crate) exception_run: Option<PathBuf>,
    pub(crate) error_run: Option<ErrorRun>,
    /// The reason why the search ended at its start, if it did.
    pub(crate) failed_trial: Option<FailedTrial>,
    /// The saved runs on real servers whose verdict is unknown, each with the reason.
    pub(crate) undecided: Vec<(PathBuf, String)>,
    /// Whether one of the undecided runs had failed before it was repeated.
    pub(crate) has_unrepeated_failure: bool,
    /// A description of the run in real time, if a hunt in virtual time has made one.
    pub(crate) stress: Option<String>,
}

/// Returns the first line of `--json` output.
pub(crate) fn json_start_line(scope: &HuntScope) -> String {
    scope.envelope().start_line(json!({ "faults": scope.faults }))
}

impl HuntOutcome {
    pub(crate) fn new(scope: HuntScope) -> Self {
        Self {
            scope,
            tally: HuntTally::default(),
            finding: None,
            later_findings: Vec::new(),
            counts: FindingCounts::default(),
            exception_run: None,
            error_run: None,
            failed_trial: None,
            undecided: Vec::new(),
            has_unrepeated_failure: false,
            stress: None,
        }
    }

    fn findings(&self) -> Vec<&SavedFinding> {
        self.finding.iter().chain(&self.later_findings).collect()
    }

    pub(crate) fn verdict(&self) -> RunVerdict {
        match self.finding.as_ref().map(|finding| finding.checked.verdict) {
            Some(word @ (RunVerdict::Broken | RunVerdict::NodeError)) => word,
            Some(_) => RunVerdict::Unknown,
            None => {
                self.decisive_observation().map_or(RunVerdict::Held, |it| it.kind.best_verdict())
            }
        }
    }

    /// Returns the number of runs for each entry of `accept` and `--accept` that concerns runs.
    fn accepted_counts(&self) -> BTreeMap<&str, u64> {
        let mut counts = BTreeMap::new();
        for (entry, count) in self.counts.accepted.iter().chain(&self.tally.accepted) {
            *counts.entry(entry.as_str()).or_default() += count;
        }
        counts
    }

    /// Prints the report, writes the JUnit file, and returns the exit code.
    pub(crate) fn print(
        &self,
        is_json: bool,
        junit: Option<JunitReport>,
        took: Option<Duration>,
    ) -> Result<u8, Failure> {
        let verdict = self.verdict();
        if let Some(mut junit) = junit {
            let finding = self.finding.as_ref();
            let result = CaseResult {
                test: None,
                reason: match finding {
                    Some(finding) => finding.checked.explain_verdict(),
                    None => self.decisive_observation().map(|it| it.describe()),
                },
                report: self.to_text(verdict, took, RunNaming::Path).into_string(),
                plan: finding.map(|finding| finding.dir.clone()),
                took,
            };
            self.scope.envelope().add_to_junit(&mut junit, verdict, vec![result]);
            for SavedFinding { dir, plan, checked, .. } in self.findings() {
                junit.add_driver_tests(plan, checked, dir, took);
            }
            junit.write(&self.scope.workload, verdict)?;
        }
        if is_json {
            print_stdout(&self.to_json(verdict))?;
        } else {
            let format = || self.to_text(verdict, took, RunNaming::Latest);
            ending::print_slow(&self.headline(verdict), &format)?;
        }
        // An interruption only ends a search early, which cannot undo its finding.
        let has_finding = matches!(verdict, RunVerdict::Broken | RunVerdict::NodeError);
        Ok(if has_finding { verdict.exit_code() } else { exit_code(verdict) })
    }

    fn to_json(&self, result: RunVerdict) -> String {
        let (scope, tally) = (&self.scope, &self.tally);
        let counterexample = |finding: &SavedFinding| {
            let SavedFinding { dir, plan, checked, metadata } = finding;
            let story = story::load(dir).or_else(|| story::create(plan, checked, dir));
            let story = story.as_ref().unwrap_or(&metadata.sequence);
            let fields = json!({
                "why": checked.explain_verdict(), "run": dir, "strategy": tally.finding_strategy,
                "hash": format!("{:016x}", checked.hash), "origin": metadata.origin,
                "operations": metadata.size.operations, "faults": metadata.size.faults,
                "original": metadata.original, "sequence": story,
                "repeats": metadata.repeats, "caveats": finding.caveats(),
                "variations": plan.variations(),
            });
            scope.envelope().counterexample_line(checked.verdict, fields) + "\n"
        };
        let mut schedules = tally.verdicts.clone();
        schedules.insert("tried".to_owned(), tally.runs);
        schedules.extend(scope.asked.map(|count| ("asked".to_owned(), count)));
        let (untried, accepted) = (self.untried_faults(), self.accepted_counts());
        let explained = untried.iter().filter(|(_, why)| !why.is_empty());
        let mut fields = json!({
            "strategies": tally.strategies(), "skipped_tests": tally.skipped_tests,
            "schedules": schedules, "reactive": tally.reactive_runs, "node_counts": tally.sizes,
            "operations": tally.operations, "faults": tally.faults, "goals": tally.goals,
            "warnings": tally.warnings.to_json(), "slow_recoveries": tally.slow_recoveries,
            "not_reproduced": tally.not_reproduced, "undecided": self.undecided,
            "real_time": self.stress, "untried": Vec::from_iter(untried.iter().map(|it| it.0)),
            "untried_because": BTreeMap::from_iter(explained.copied()),
            "explored": self.finding.is_none().then(|| tally.thoroughness.to_json()),
            "read_data": tally.has_read_data, "not_varied": self.not_varied(),
            "strategy_events": tally.strategy_events, "tiny_runs": tally.tiny_runs,
            "observations": Vec::from_iter(self.observations().iter().map(Observed::to_json)),
            "responses": responses::to_json(&tally.functions), "accepted": accepted,
            "unsynced_file": scope.unsynced_file,
            "peer_messages": tally.has_peer_messages,
            "unserved": BTreeMap::from_iter(tally.always_failing_functions()),
            "runs": Vec::from_iter(self.findings().iter().map(|finding| &finding.dir)),
            "findings": scope.has_servers.then(|| self.counts.to_json(&self.findings(), &accepted)),
        });
        if scope.has_servers {
            let warned = self.error_run.as_ref().map(|run| &run.checked);
            let checked = self.finding.as_ref().map(|finding| &finding.checked).or(warned);
            fields["errors"] = checked.map_or_else(|| json!([]), errors_to_json);
            fields["error_run"] = json!(self.error_run.as_ref().map(|run| &run.dir));
            fields["failed_trial"] = json!(self.failed_trial.as_ref().map(FailedTrial::to_json));
        }
        let verdict = scope.envelope().verdict_line(result, fields);
        String::from_iter(self.findings().into_iter().map(counterexample)) + &verdict
    }

    fn headline(&self, verdict: RunVerdict) -> String {
        let (paint, scope) = (Painter::stdout(), &self.scope);
        let mark = match verdict {
            RunVerdict::Held if self.accepted_counts().values().any(|count| *count > 0) => {
                paint.success("✓ only accepted findings")
            }
            RunVerdict::Held if self.error_run.is_some() => {
                paint.warning("! no violation found, but errors")
            }
            RunVerdict::Held => paint.success("✓ no violation found"),
            _ => verdict.label(paint),
        };
        let subject = self
            .finding
            .as_ref()
            .map_or(scope.subject.clone(), |it| report::describe_cluster(&it.plan));
        let shard = scope.shard.map(|shard| format!("  shard {shard}")).unwrap_or_default();
        let (workload, seed) =
            (paint.bold(&scope.workload), paint.bold(&format!("seed 0x{:x}", scope.seed)));
        format!("{mark}  {workload}  {}  {seed}{shard}", escape_for_display(&subject))
    }

    pub(crate) fn to_text(
        &self,
        verdict: RunVerdict,
        took: Option<Duration>,
        naming: RunNaming,
    ) -> ReportText {
        ReportText {
            body: self.format_body(verdict, took),
            ending: self.format_ending(verdict, naming),
        }
    }

    /// Returns the headline, the findings and the extent of the search.
    pub(crate) fn format_body(&self, verdict: RunVerdict, took: Option<Duration>) -> String {
        let paint = Painter::stdout();
        let scope = &self.scope;
        let mut out = self.headline(verdict) + "\n\n";
        if let Some(trial) = &self.failed_trial {
            trial.write_rows(&mut out);
            return out + "\n";
        }

        let findings = self.findings();
        for (number, finding) in (1..).zip(&findings) {
            if findings.len() > 1 {
                out.push_str(&paint.bold(&format!("Finding {number} of {}\n\n", findings.len())));
            }
            write_finding(finding, &mut out);
            write_caveats(finding, &scope.chosen_flags, &mut out);
            if findings.len() > 1 {
                out.push('\n');
            }
        }
        self.write_search_stats(took, &mut out);
        if verdict == RunVerdict::Held {
            NotVaried::write_row(&self.not_varied(), &mut out);
        }
        self.counts.write_rows(&findings, &mut out);
        for (text, count) in self.accepted_counts() {
            let text = format!("{}: {}", pluralize(count, "run"), escape_for_display(text));
            write_row("accepted", &text, &mut out);
        }
        self.observations().iter().for_each(|observed| observed.write_rows(&mut out));
        self.error_run.iter().for_each(|run| run.write_rows(&mut out));
        out.push('\n');
        out
    }

    /// Returns the next steps and the closing line.
    fn format_ending(&self, verdict: RunVerdict, naming: RunNaming) -> String {
        let mut out = String::new();
        match &self.finding {
            Some(SavedFinding { dir, .. }) if !self.later_findings.is_empty() => {
                let view = format!("squall view {}", naming.name(dir));
                ending::write_next("open the first finding in a browser", &[view], &mut out);
                out.push('\n');
            }
            Some(SavedFinding { dir, plan, checked, .. }) => {
                let data = ReportData { dir: Some(dir), ..ReportData::new(plan, checked, "hunt") };
                out.push_str(&format_next_steps(&data, naming));
            }
            None if self.scope.shard.is_some() => {
                write_row("to combine", "squall merge DIR... (each shard's --store)", &mut out);
                out.push('\n');
            }
            None => {}
        }
        match verdict {
            RunVerdict::Held => {
                out.push_str("This is not a proof: a longer hunt may still find a bug.");
            }
            RunVerdict::Broken | RunVerdict::NodeError => out.push_str(closing_line(verdict)),
            _ if self.failed_trial.is_some() && !stop::is_requested() => {
                out.extend(self.failed_trial.as_ref().map(FailedTrial::closing_line));
            }
            // A finding whose saved run has passed has no observation.
            _ => {
                let decisive = self.decisive_observation().map(|observed| observed.kind);
                out.push_str(decisive.unwrap_or(Observation::NotReproduced).reason());
            }
        }
        out
    }

    /// Appends the rows on the extent of the search.
    fn write_search_stats(&self, took: Option<Duration>, out: &mut String) {
        let tally = &self.tally;
        let Some((min, max)) = tally.sizes.first().zip(tally.sizes.last()) else { return };
        let sizes = if min == max {
            pluralize(*min as u64, "node")
        } else {
            format!("{min} to {max} nodes")
        };
        let took = took.map(|it| format!(" in {:.1} s", it.as_secs_f64())).unwrap_or_default();
        let runs = pluralize(tally.runs, "run");
        let operations = match tally.operations {
            0 if tally.goals.contains_key(DRIVER_RUNS) => "drivers".to_owned(),
            count => pluralize(count, "operation"),
        };
        write_row("tried", &format!("{runs} on {sizes}, with {operations}{took}"), out);
        if tally.reactive_runs > 0 && self.finding.is_none() {
            let reactive = format_thousands(tally.reactive_runs);
            write_row("", &format!("in {reactive} runs, the faults reacted to messages"), out);
        }
        if tally.thoroughness.branches > 0 && self.finding.is_none() {
            let branches = format_thousands(tally.thoroughness.branches);
            write_row("", &format!("{branches} of those branched from an earlier run"), out);
        }
        if tally.tiny_runs > 0 {
            let tiny = pluralize(tally.tiny_runs, "tiny run");
            write_row("", &format!("plus {tiny}, with a decision for each message"), out);
        }
        self.stress.iter().for_each(|stress| write_row("", &format!("plus {stress}"), out));
        if let Some(caveat) = &self.scope.platform {
            write_row("platform", caveat, out);
        }
        if self.finding.is_some() {
            return;
        }
        write_row("verdicts", &format_counts(&tally.verdicts), out);
        if tally.skipped_tests > 0 {
            write_row("skipped", &pluralize(tally.skipped_tests, "test"), out);
        }
        responses::write_rows(&tally.functions, &mut |name, line| {
            write_command_row(name, line, out);
        });
        write_row("faults", &format_counts(&tally.faults), out);
        if let Some(runs) = tally.goals.get(RESTARTS) {
            let runs = pluralize(*runs, "run");
            write_row(
                "restarts",
                &format!("in {runs}, a server exited and its policy restarted it"),
                out,
            );
        }
        if !tally.variations.is_empty() {
            write_row("variations", &Vec::from_iter(tally.variations.clone()).join(", "), out);
        }
        write_coverage(tally.coverage, out);
        // A shard counts only the behaviors that earlier shards lack.
        if let Some(text) =
            tally.thoroughness.describe_behaviors().filter(|_| self.scope.shard.is_none())
        {
            write_row("explored", &text, out);
        }
        if let Some(text) = tally.thoroughness.describe_unreached() {
            write_row("never ran", &escape_for_display(&text), out);
        }
        self.write_untried(out);
    }

    /// Returns the conditions that were the same in all runs. Only some runs on some servers get
    /// lock switches by default.
    fn not_varied(&self) -> Vec<NotVaried> {
        let (mut list, tried) = (self.scope.not_varied.clone(), &self.tally.variations);
        let name = Variation::LockSwitches.name();
        let is_listed = list.iter().any(|entry| entry.mentions(&name));
        if !tried.is_empty() && !tried.contains(&name) && !is_listed {
            list.push(NotVaried::new(&name, &format!("--variations {name}")));
        }
        list
    }

    fn write_untried(&self, out: &mut String) {
        if !self.scope.has_servers {
            let text = untried::describe(&self.scope, &self.tally);
            if !text.is_empty() {
                write_row("not tried", &escape_for_display(&text), out);
            }
            return;
        }

        let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        self.untried_faults()
            .iter()
            .for_each(|(name, why)| by_reason.entry(why).or_default().push(name));
        for (index, (why, names)) in by_reason.iter().enumerate() {
            let text = [&*names.join(", "), if why.is_empty() { "" } else { ": " }, why].concat();
            write_row(if index == 0 { "not tried" } else { "" }, &escape_for_display(&text), out);
        }
    }

    /// Returns the faults that never took effect. For real servers, each has a reason.
    fn untried_faults(&self) -> Vec<(&str, &str)> {
        let (scope, mut tried) = (&self.scope, Vec::new());
        for name in self.tally.faults.keys() {
            tried.extend([&**name, name.trim_end_matches("-leader")]);
        }
        if scope.has_servers {
            let idle = scope.faults.iter().filter(|name| !tried.contains(&name.as_str()));
            let idle = idle.map(|name| (&**name, "no effect, or the budget ended first"));
            let left_out = scope.left_out.iter().map(|(name, why)| (&**name, &**why));
            let runs = usize::try_from(self.tally.runs).unwrap_or(usize::MAX);
            let commands = scope.first_commands.iter().skip(runs);
            let commands = commands.map(|name| (&**name, "the hunt had too few runs"));
            return idle.chain(left_out).chain(commands).collect();
        }
        untried::faults(scope, &self.tally).into_iter().map(|name| (name, "")).collect()
    }
}

/// Appends the violation, the events that led to it, and the faults that it needs.
fn write_finding(SavedFinding { dir, plan, checked, metadata }: &SavedFinding, out: &mut String) {
    out.push_str(&report::format_violation(&ReportData::new(plan, checked, "hunt")));
    // The story of nodes takes a moment, and a further Ctrl-C skips it.
    let tell = || story::format(plan, checked, Some(dir));
    out.push_str(&if plan.has_servers() { tell() } else { stop::with_stop_deferred(tell) });
    let RunSize { operations, faults } = &metadata.size;
    let is_shrunk =
        metadata.original.is_some() || matches!(metadata.origin, FindingOrigin::Saved(_));
    let name = if is_shrunk { "needs" } else { "had" };
    let faults = if faults.is_empty() { "no faults".to_owned() } else { format_counts(faults) };
    let has_final = checked.history.events.iter().any(|event| event.is_final);
    let last = if has_final { " and the final requests" } else { "" };
    // In real time, operations on servers are not shrunk one by one.
    let has_only_drivers = *operations == 0 && checked.goals.contains_key(DRIVER_RUNS);
    let is_counted = !plan.has_servers() || plan.clock == ClockKind::Virtual && !has_only_drivers;
    let requests = format!("; {}{last}", pluralize(*operations, "operation"));
    write_row(name, &format!("{faults}{}", if is_counted { &requests } else { "" }), out);
    if let Some(original) = metadata.original.as_ref().filter(|_| !is_counted) {
        if original.faults != metadata.size.faults {
            write_row("", &format!("shrunk from {}", format_counts(&original.faults)), out);
        }
    } else if let Some(original) = &metadata.original
        && let Some(text) = metadata.size.describe_shrinking(original)
    {
        write_row("", &text, out);
    }
    write_variations(plan, is_shrunk && !metadata.is_cut_short, out);
    if metadata.original.is_some() && !stop::is_requested() {
        write_ext4_caveat(plan, out);
    }
    if metadata.is_cut_short {
        write_row("", "shrinking was cut short, so some of these may be unnecessary", out);
    }
    if let Some(ReproductionStats { tried, failed }) = metadata.repeats.filter(|it| it.tried > 0) {
        write_row("reproduces", &format!("in {failed} of {}", pluralize(tried, "repeat")), out);
    }
    let data = ReportData { dir: Some(dir), ..ReportData::new(plan, checked, "hunt") };
    crate::test::server_report::errors(&data)
        .iter()
        .for_each(|(name, it)| write_command_row(name, it, out));
    if let FindingOrigin::Saved(dir) = &metadata.origin {
        write_row("tried", "an earlier finding, which still fails:", out);
        write_command_row("", &escape_for_display(dir), out);
    }
}

fn write_coverage(coverage: Coverage, out: &mut String) {
    let Coverage { log_lines, crash_points, tried_crash_points: tried, .. } = coverage;
    let lines = (log_lines > 0).then(|| pluralize(log_lines, "distinct log line"));
    let points =
        (tried > 0).then(|| format!("{tried} of {}", pluralize(crash_points, "crash point")));
    let parts: Vec<_> = lines.into_iter().chain(points).collect();
    if !parts.is_empty() {
        write_row("explored", &parts.join("; "), out);
    }
}

/// Appends the variations of a finding. `is_minimal` says whether shrinking tried to remove each.
fn write_variations(plan: &Plan, is_minimal: bool, out: &mut String) {
    let variations = plan.variations();
    let rows: Vec<String> = match is_minimal {
        true => variations.iter().map(|it| format!("{}: {}", it.name(), it.effect())).collect(),
        false => vec![Vec::from_iter(variations.iter().map(|it| it.name())).join(", ")],
    };
    for (index, row) in rows.iter().filter(|row| !row.is_empty()).enumerate() {
        write_row(if index == 0 { "variations" } else { "" }, row, out);
    }
}

/// Shrinking keeps unordered metadata only if a search without it has found nothing.
fn write_ext4_caveat(plan: &Plan, out: &mut String) {
    let loses_power = |event: &EventPlan| event.parameters.get("power") == Some(&true.into());
    if plan.variations().contains(&Variation::UnorderedMetadata)
        && plan.events.iter().any(loses_power)
    {
        let text = "The failure occurred only with unordered-metadata, which POSIX allows. A short \
                    search under the rules of ext4 found none. To search longer under those, add:";
        write_row("stricter", text, out);
        write_command_row("", "--variations no-unordered-metadata", out);
    }
}

/// Appends the ways in which a finding goes beyond Maelstrom, and the flags that leave them out.
/// Omits those that the user has asked for.
fn write_caveats(finding: &SavedFinding, chosen_flags: &[String], out: &mut String) {
    let mut caveats = finding.caveats();
    caveats.retain(|caveat| !chosen_flags.iter().any(|flag| caveat.flag.starts_with(flag)));
    let (texts, flags): (Vec<_>, Vec<_>) =
        caveats.into_iter().map(|caveat| (caveat.text, caveat.flag)).unzip();
    if !texts.is_empty() {
        write_row("stricter", &format!("{} To exclude it, add:", texts.join(" ")), out);
        write_command_row("", &flags.join(" "), out);
    }
}

/// Formats counts by name. A no-break space keeps each count with its name.
pub(crate) fn format_counts(counts: &BTreeMap<String, u64>) -> String {
    let part = |(name, count): (&String, &u64)| {
        format!("{}\u{a0}{}", escape_for_display(name), format_thousands(*count))
    };
    let text = counts.iter().map(part).collect::<Vec<_>>().join(", ");
    if text.is_empty() { "none".to_owned() } else { text }
}

/// Appends a row whose text is wrapped.
pub(crate) fn write_row(name: &str, text: &str, out: &mut String) {
    for (index, line) in wrap_text(text, COLUMNS - MARGIN, "").iter().enumerate() {
        write_command_row(if index == 0 { name } else { "" }, &line.replace('\u{a0}', " "), out);
    }
}

/// Appends a row that stays on one line, so that it can be copied.
pub(crate) fn write_command_row(name: &str, text: &str, out: &mut String) {
    out.push_str(&format!("  {} {text}\n", Painter::stdout().faint(&format!("{name:<10}"))));
}
