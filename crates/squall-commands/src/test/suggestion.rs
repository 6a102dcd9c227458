//! Suggests the next command to run, based on a run's verdict.

use squall_check::{Reason, ReasonCode, Remedy, Verdict};
use squall_workbench::{
    CheckedRun, RunVerdict, Settings, is_fault_inapplicable, required_recovery_secs,
    sufficient_recovery_secs,
};
use squall_world::real::DRIVER_RUNS;
use squall_world::{End, Plan};

use super::command_line::CommandLine;
use super::report::{explains_bad_responses, has_node_bug};
use super::settings::TestRequest;
use crate::platform::Cluster;

/// Suggested seed ranges for programs, which may run sequentially in real time, and for built-in
/// nodes.
const SEEDS: [&str; 2] = ["0..10", "0..100"];
/// Latency of a typical network.
const LATENCY_MS: &str = "10";
/// Minimum time limit when suggesting a longer run, in seconds.
const LONGER_MIN_S: u64 = 20;

/// A suggested next command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Suggestion {
    /// Short description of the command's purpose.
    pub(super) description: &'static str,
    pub(super) command: CommandLine,
    pub(super) goal: SuggestionGoal,
    /// A hunt to suggest as well, after a pass.
    pub(super) hunt: Option<CommandLine>,
    /// Whether servers that ran in real time may also run in virtual time.
    pub(crate) can_simulate: bool,
}

/// The goal of a suggested command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SuggestionGoal {
    /// Specify the workload, since the node may implement a different one.
    NameWorkload,
    /// Collect enough data for a verdict.
    ReachVerdict,
    /// Test a different node, or harsher conditions.
    TestFurther,
}

impl Suggestion {
    /// Returns the suggestion after a single run, or `None` if the same run should be replayed,
    /// with or without a fix.
    pub(super) fn after_run(
        typed: &CommandLine,
        request: &TestRequest,
        plan: &Plan,
        checked: &CheckedRun,
    ) -> Option<Self> {
        let TestRequest { settings, nearby_node, .. } = request;
        if let Some(nearby_node) = nearby_node {
            let command = nearby_node.test_command(typed);
            return Some(Self {
                description: "test your own node",
                command,
                goal: SuggestionGoal::TestFurther,
                hunt: None,
                can_simulate: false,
            });
        }
        let named;
        let typed = if request.uses_default_workload {
            if checked.verdict != RunVerdict::Held {
                let command = typed.clone().with_flag("-w", "NAME");
                return Some(Self {
                    description: WORKLOAD_HINT,
                    command,
                    goal: SuggestionGoal::NameWorkload,
                    hunt: None,
                    can_simulate: false,
                });
            }
            named = typed.clone().with_flag("-w", settings.workload.name);
            &named
        } else {
            typed
        };
        let (description, command) = match checked.verdict {
            RunVerdict::Held if has_node_bug(checked) => return None,
            RunVerdict::Held => match &request.cluster {
                // These drivers may not tolerate faults.
                Some(it) if !it.has_faults() && checked.goals.contains_key(DRIVER_RUNS) => {
                    return None;
                }
                Some(cluster) => suggest_harder_server_test(typed, settings, cluster),
                None => suggest_harder_test(typed, settings),
            },
            _ if request.cluster.is_some() => return None,
            RunVerdict::NotExercised | RunVerdict::Unknown if checked.end == End::Done => {
                if checked.findings.iter().any(explains_bad_responses) {
                    return None;
                }
                let mut reasons = checked.promises.iter().filter_map(|(_, outcome)| {
                    outcome.reason.as_ref().filter(|_| outcome.verdict != Verdict::Held)
                });
                suggest_conclusive_test(typed, settings, plan, reasons.next()?)?
            }
            _ => return None,
        };
        let goal = if checked.verdict == RunVerdict::Held {
            SuggestionGoal::TestFurther
        } else {
            SuggestionGoal::ReachVerdict
        };
        let hunt = suggest_hunt(typed, request).filter(|_| checked.verdict == RunVerdict::Held);
        let is_possible = |it: &Cluster| !it.is_simulated && it.real_time_reason.is_none();
        let can_simulate = request.cluster.as_ref().is_some_and(is_possible);
        Some(Self { description, command, goal, hunt, can_simulate })
    }
}

/// Returns the hunt to suggest after a pass, if the nodes can be hunted.
pub(super) fn suggest_hunt(typed: &CommandLine, request: &TestRequest) -> Option<CommandLine> {
    let Settings { workload, args, mixed, .. } = &request.settings;
    (request.cluster.is_none() && mixed.is_empty())
        .then(|| typed.to_hunt_command(workload.name, args))
}

/// Suggests a harder test after a pass: first more nodes, then faults, then more seeds.
fn suggest_harder_test(typed: &CommandLine, settings: &Settings) -> (&'static str, CommandLine) {
    let enough_s = sufficient_recovery_secs(settings.time_limit_ms);
    let is_enough = settings.recovery_ms >= enough_s * 1_000;
    let recovering = |typed: CommandLine| {
        if is_enough { typed } else { typed.with_flag("--recovery", &enough_s.to_string()) }
    };
    let typed = typed.clone();
    if settings.nodes.len() == 1 {
        return ("test three nodes", recovering(typed.with_flag("--node-count", "3")));
    }
    if settings.faults.is_empty() {
        let typed = recovering(typed.with_flag("--nemesis", "partition"));
        return ("test under network partitions", typed);
    }
    let [of_programs, of_embedded] = SEEDS;
    let seeds = if settings.has_program() { of_programs } else { of_embedded };
    let typed = typed.with_flag("--seeds", seeds);
    if settings.has_program() && settings.latency_ms == 0 {
        // A premature response can be detected only while messages are in flight.
        let why = "one run proves little: try more seeds, and add message latency";
        return (why, typed.with_flag("--latency", LATENCY_MS));
    }
    ("one run proves little: try more seeds", typed)
}

/// Suggests a harder test for real servers: first faults, then more seeds.
fn suggest_harder_server_test(
    typed: &CommandLine,
    settings: &Settings,
    cluster: &Cluster,
) -> (&'static str, CommandLine) {
    if cluster.has_faults() {
        return (
            "one run proves little: try more seeds",
            typed.clone().with_flag("--seeds", "0..5"),
        );
    }
    let faults = if settings.nodes.len() == 1 { "kill,pause" } else { "partition,kill,pause" };
    ("test under faults", typed.clone().with_flag("--nemesis", faults))
}

/// Suggests a command that should yield a definite verdict.
fn suggest_conclusive_test(
    typed: &CommandLine,
    settings: &Settings,
    plan: &Plan,
    reason: &Reason,
) -> Option<(&'static str, CommandLine)> {
    let typed = typed.clone();
    let remedy = reason.remedy();
    if let Some(seconds) = required_recovery_secs(reason) {
        return Some((RECOVERY_HINT, typed.with_flag("--recovery", &seconds.to_string())));
    }
    if remedy == Some(Remedy::MoreRecovery) {
        let (given_s, enough_s) =
            (settings.recovery_ms / 1_000, sufficient_recovery_secs(settings.time_limit_ms));
        let seconds = if given_s < enough_s { enough_s } else { 2 * given_s };
        return Some((RECOVERY_HINT, typed.with_flag("--recovery", &seconds.to_string())));
    }
    if settings.rate_millionths == 0 {
        return Some(("make clients send requests", typed.with_flag("--rate", "10")));
    }
    let has_no_possible_fault = !settings.faults.is_empty()
        && settings.faults.iter().all(|fault| is_fault_inapplicable(plan, fault.name));
    match reason.code {
        ReasonCode::BudgetMemory | ReasonCode::BudgetSteps => {
            let seconds = (settings.time_limit_ms / 2_000).max(1);
            let command = typed.with_flag("--time-limit", &seconds.to_string());
            Some(("shorten the run so that it can be checked", command))
        }
        ReasonCode::Empty if has_no_possible_fault => {
            Some(("kill nodes instead, to test durability", typed.with_flag("--nemesis", "kill")))
        }
        // No fault took effect.
        ReasonCode::Empty if remedy.is_none() && settings.nodes.len() == 1 => {
            Some(("test three nodes", typed.with_flag("--node-count", "3")))
        }
        ReasonCode::Empty | ReasonCode::NoFinalRead | ReasonCode::Undecided => {
            let seconds = (settings.time_limit_ms / 500).max(LONGER_MIN_S);
            Some(("run longer", typed.with_flag("--time-limit", &seconds.to_string())))
        }
        _ => None,
    }
}

const WORKLOAD_HINT: &str = "replace NAME with the workload that the node implements";
const RECOVERY_HINT: &str = "give the nodes enough time to recover";
