//! Validates the arguments of a hunt.

use std::ops::Range;
use std::time::{Duration, Instant};

use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_workbench::hunt::{Depth, Hunt};
use squall_workbench::server_hunt::ServerHunt;
use squall_workbench::{RunPurpose, Setting};

use crate::cli::TestArgs;
use crate::cli::hunt::HuntArgs;
use crate::search_limits::{Extent, RUNS_MAX};
use crate::test::{Shard, TestRequest};

/// The order of the knobs in the subject of a finding. Saved findings have that text, and match
/// only if it stays the same. Any other knob comes first.
const SUBJECT_ORDER: &[&str] = &[
    "consistency_models",
    "pipeline",
    "key_count",
    "servers",
    "slow_servers",
    "matching_replies",
    "stall",
    "max_txn_length",
    "max_writes_per_key",
    "power",
    "service_time_us",
    "invariants",
    "random_clients",
    "outage",
    "byzantine",
    "operations",
    "storm_limit",
    "fail_on_errors",
    "ignored_assertions",
    "maelstrom_checks",
    "judges_startup",
];

/// A parsed and validated hunt command.
#[derive(Clone)]
pub(crate) struct HuntRequest {
    /// The settings that a hunt shares with `squall test`.
    pub(crate) test: TestRequest,
    pub(super) depth: Depth,
    /// The flags that a caveat could suggest, but whose values the user has chosen.
    pub(crate) chosen_flags: Vec<String>,
    pub(crate) seed: u64,
    /// The run numbers of the whole hunt, and those of this shard.
    pub(crate) all_runs: Range<u64>,
    pub(crate) runs: Range<u64>,
    pub(crate) shard: Option<Shard>,
    /// `None` if the number of runs is given, which makes the hunt deterministic.
    pub(crate) budget: Option<Duration>,
    pub(crate) started_at: Instant,
    pub(crate) shows_progress: bool,
    keeps_going: bool,
    /// How long a finding may be shrunk, or `None` for as long as that takes.
    pub(crate) shrink_time: Option<Duration>,
    /// Whether the user has set a time. Otherwise only runs limit the shrinking of nodes' findings.
    pub(crate) has_chosen_budget: bool,
}

impl HuntRequest {
    pub(crate) fn from_args(args: &HuntArgs) -> Result<Self, Failure> {
        let TestArgs { workload, words, cluster, .. } = &args.test;
        if workload.is_none() && words.is_empty() && cluster.is_none() {
            let usual = "name a workload, as in squall hunt lin-kv --bin ./node.py, or use \
                         --cluster FILE or --command COMMAND";
            let correction = args.test_args().explain_missing_flag();
            return Err(Failure::usage(correction.as_deref().unwrap_or(usual)));
        }
        let extent = Extent::from_args(args)?;
        let seeds =
            extent.runs.map(|runs| format!("0..{runs}")).or_else(|| args.test.seeds.clone());
        if seeds.is_none() && args.test.shard.is_some() {
            return Err(Failure::usage("--shard needs --runs N, so that the shards can be merged"));
        }
        let maelstrom_nil_read = args.maelstrom_checks.then(|| "any".to_owned());
        let nil_read = args.test.nil_read.clone().or(maelstrom_nil_read);
        let mut test = TestRequest::from_args(&TestArgs { seeds, nil_read, ..args.test_args() })?;
        test.settings.knobs.checks.maelstrom_checks = args.maelstrom_checks;
        test.settings.fixed = fixed_settings(args, &test).into_iter().collect();
        let all_runs = test.seeds.clone().unwrap_or(0..RUNS_MAX);
        if all_runs.end > RUNS_MAX {
            return Err(Failure::usage(format!(
                "--seeds: the limit for run numbers is {RUNS_MAX}"
            )));
        }
        Ok(Self {
            depth: Depth::Full,
            chosen_flags: chosen_flags(args),
            shows_progress: true,
            keeps_going: args.keep_going,
            shrink_time: extent.shrink_time(),
            has_chosen_budget: args.budget.is_some(),
            seed: test.seed.unwrap_or_else(|| extent.default_seed()),
            runs: test.shard.map_or(all_runs.clone(), |shard| shard.seeds(&all_runs)),
            all_runs,
            shard: test.shard,
            budget: extent.budget,
            started_at: Instant::now(),
            test,
        })
    }

    /// Prepares the hunt, given the value of `--clock`.
    pub(crate) fn build_hunt(&mut self, clock: &str) -> Result<Hunt, Failure> {
        let timing = self.test.select_clock(clock, RunPurpose::Hunt)?;
        let hunt = Hunt::with_clock_choice(&self.test.settings, self.depth, timing, self.seed)?;
        // The budget is for the search, not for compiling.
        self.started_at = Instant::now();
        Ok(hunt)
    }

    /// Returns the settings of a hunt on a cluster file.
    pub(crate) fn server_hunt(&self) -> ServerHunt {
        let mut hunt = self.test.cluster.as_ref().expect("the hunt has a cluster").hunt.clone();
        hunt.seed = self.seed;
        hunt.keeps_going = self.keeps_going;
        // Episodes are measured in requests, so they would take too long below one per second.
        let is_idle = self.test.settings.rate_millionths < 1_000_000;
        let is_fixed = |setting| self.test.settings.is_fixed(setting);
        hunt.has_fixed_length =
            is_fixed(Setting::TimeLimit) || is_fixed(Setting::FaultInterval) || is_idle;
        hunt
    }

    /// Rejects a hunt that must be deterministic, once it is known to need real time.
    pub(crate) fn check_real_time_allowed(&self, why: &str) -> Result<(), Failure> {
        match self.budget {
            Some(_) => Ok(()),
            None => Err(Failure::usage(format!(
                "--runs and --seeds need virtual time, but this {} runs in real time: {}; use \
                 --budget instead{}",
                if self.test.cluster.is_some() { "cluster" } else { "--bin" },
                escape_for_display(why),
                crate::platform::container_hint()
            ))),
        }
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.budget.and_then(|budget| self.started_at.checked_add(budget))
    }

    /// Returns whether the user has chosen the kinds of fault.
    pub(crate) fn has_explicit_faults(&self) -> bool {
        self.test.settings.is_fixed(Setting::Faults)
    }

    /// Warns about requested faults that the hunt will not inject.
    pub(crate) fn warn_about_skipped_faults(&self, hunt: &Hunt) {
        let asked = self.test.settings.faults.iter().map(|fault| fault.name);
        let excluded: Vec<_> =
            asked.filter(|name| hunt.faults().iter().all(|it| it.name != *name)).collect();
        if !excluded.is_empty() {
            let (workload, excluded) = (self.test.settings.workload.name, excluded.join(", "));
            print_stderr(&format!(
                "squall: {workload} promises nothing under these faults, so they are left out: \
                 {excluded}"
            ));
        }
    }

    /// Describes what is being tested. Saved findings apply only to the same subject.
    pub(crate) fn describe_system_under_test(&self) -> String {
        let settings = &self.test.settings;
        let node = match &settings.node {
            squall_workbench::NodeChoice::Embedded(node) => node.name.to_owned(),
            other => format!("{other:?}"),
        };
        let (retries, recovery_ms) = (settings.retries, settings.recovery_ms);
        let knobs = settings.knobs.to_object().unwrap_or_default();
        let mut options = Vec::from_iter(knobs.iter().filter(|(name, _)| *name != "accepted"));
        options.sort_by_key(|(name, _)| SUBJECT_ORDER.iter().position(|known| known == name));
        let checks = (options, settings.nil_read_is_initial, &settings.law_breaker);
        let clients = (retries, recovery_ms, settings.rpc_timeout_ms, settings.topology.name);
        format!(
            "{node} {:?}",
            (&settings.mixed, &settings.args, &settings.node_cwd, checks, clients)
        )
    }
}

/// Returns the settings that the command line fixes for all runs.
fn fixed_settings(args: &HuntArgs, test: &TestRequest) -> Vec<Setting> {
    /// Each setting, with the IDs of the arguments that fix it. Twins and matching replies depend
    /// on the number of nodes.
    const ARGUMENTS: &[(Setting, &[&str])] = &[
        (Setting::Nodes, &["node_count", "node", "nodes", "nodes_file"]),
        (Setting::Nodes, &["byzantine", "matching_replies"]),
        (Setting::Concurrency, &["concurrency"]),
        (Setting::Rate, &["rate"]),
        (Setting::TimeLimit, &["time_limit"]),
        (Setting::Recovery, &["recovery"]),
        (Setting::Latency, &["latency", "latency_dist"]),
        (Setting::Faults, &["nemesis"]),
        (Setting::FaultInterval, &["nemesis_interval"]),
    ];
    let given = ARGUMENTS.iter().filter(|(_, ids)| ids.iter().any(|id| args.given.contains(id)));
    let mut fixed = Vec::from_iter(given.map(|(setting, _)| *setting));

    // Programs for single nodes refer to the nodes by name.
    if !test.settings.mixed.is_empty() {
        fixed.push(Setting::Nodes);
    }
    fixed
}

fn chosen_flags(args: &HuntArgs) -> Vec<String> {
    /// The ID of an argument, and the flag that would override it.
    const OVERRIDES: &[(&str, &str)] = &[
        ("consistency_models", "--consistency-models"),
        ("latency_dist", "--latency-dist"),
        ("nemesis", "--nemesis"),
        ("nil_read", "--nil-read"),
        ("node", "--node-count"),
        ("node_count", "--node-count"),
        ("nodes", "--node-count"),
        ("nodes_file", "--node-count"),
    ];
    let given = OVERRIDES.iter().filter(|(id, _)| args.given.contains(id));
    given.map(|(_, flag)| (*flag).to_owned()).collect()
}
