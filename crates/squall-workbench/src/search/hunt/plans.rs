//! Draws the size, load, latency and faults of each run. Every run enables its own subset of the
//! faults, because some faults hide the effects of others (swarm testing; Groce et al., 2012).

use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_node::Random;
use squall_world::faults::{Family, FaultKind};
use squall_world::{Edit, EventPlan, NetworkPlan, Plan, Shape};

use super::Hunt;
use super::durability::SyncUsage;
use super::scheduler::Scheduler;
use super::scope::{RunScope, node_profile};
use super::strategy::Strategy;
use crate::plan::generate::{Clock, TrafficSummary, plan_with};
use crate::plan::server_faults::POWER;
use crate::plan::settings::{NodeChoice, Setting, Settings};
use crate::plan::workloads::descriptor;
use crate::run::services;
use crate::verdict::fault_spans::fault_name;
use crate::verdict::progress::{BASELINE_MS, BASELINE_RATE};

/// Even sizes expose majorities that are off by one.
const CLUSTER_SIZES: &[usize] = &[3, 3, 3, 4, 5, 5];
const FLIP_SIZES: &[usize] = &[3, 3, 3, 5];
const HANDOVER_SIZES: &[usize] = &[3, 3, 3, 3, 4, 5];
const LOCAL_SIZES: &[usize] = &[3, 3, 3, 3, 3, 3, 3, 3, 4, 5];
/// `None` keeps the workload's own number of keys.
const KEY_COUNTS: &[Option<u64>] = &[None, None, Some(1), Some(2), Some(3)];
const TINY_KEY_COUNTS: &[Option<u64>] = &[Some(1), Some(2), Some(2)];
const TINY_SIZES: &[usize] = &[3, 3, 3, 3, 3, 4];
/// A request whose messages are lost keeps its client busy for the rest of a tiny run.
const TINY_CLIENTS_FACTOR: u64 = 3;
/// Progress is required at these latencies. A slower network is a fault, which ends at healing.
const LATENCIES_MS: &[u64] = &[0, 1, 2, 5, 10, 10];
/// The mean extra delays of a slow network, of reordered messages and of duplicates.
const EXTRA_DELAYS_MS: &[u64] = &[5, 20, 50, 100, 200];
/// Maximum number of operations in an ordinary run with a user's nodes, and with built-in nodes.
const OPERATIONS_MAX: [u64; 2] = [400, 6_000];
/// Maximum length of an ordinary run with a user's nodes, unless the workload needs longer ones.
const PROGRAM_SECONDS_MAX: u64 = 10;
/// The latency of reactive runs. An exchange ends long before any timeout, and the scheduler can
/// still act while a message is in flight.
pub(super) const REACTIVE_LATENCY_US: u64 = 100;
/// The length of a reactive run's main phase, until the scheduler ends it.
pub(super) const REACTIVE_MAIN_MS: u64 = 600_000;
/// The client timeout in reactive runs. A response after several elections can still be wrong.
const REACTIVE_TIMEOUT_MS: u64 = 10_000;
/// Clients never give up in a tiny run, which does not wait for their responses either.
const TINY_TIMEOUT_MS: u64 = REACTIVE_MAIN_MS;
/// A program's timeout if the run has final requests, which must wait for all others to end.
const DRAINING_TIMEOUT_MS: u64 = 3_000;
/// If programs can lose power, they keep their unsynced writes in one of this many runs.
const PLAIN_KILL_INTERVAL: u64 = 4;
/// In one of this many runs that cut the power, a power loss keeps a part of the unsynced writes.
const PARTIAL_LOSS_INTERVAL: u64 = 3;
/// The length and the highest rate of a run that loses power on the system-call layer, where each
/// restart is slow.
const POWER_RUN_MS: u64 = 3_000;
const POWER_RUN_RATE: u64 = 15;
/// The shares of the requests to services that are late. Each blocks its sender, so the low ones
/// leave busy nodes the time to take over from each other.
const LATE_REQUESTS_PPM: &[u64] = &[10_000, 30_000, 100_000, 300_000];
/// The length and the rate of the first run in real time.
const PARTITION_RUN_MS: u64 = 5_000;
const PARTITION_RUN_RATE: u64 = 20;
/// The length, the highest rate and the clients per node of the run in real time. A busy machine
/// must be able to keep up.
const STRESS_MS: u64 = 2_000;
const STRESS_RATE_MAX: u64 = 100;
const STRESS_CLIENTS_FACTOR: u64 = 4;

/// The kinds of run that a hunt includes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Depth {
    /// All kinds.
    #[default]
    Full,
    /// No episodes, no search for stalls, and no faults of services or power. A lesson's check must
    /// be quick, and may have only the faults that its text names.
    ShortRuns,
}

pub(super) fn pick<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    *random.pick(choices).expect("every list of choices is non-empty")
}

/// Counts the faults of a plan by kind. A fault that affects one message counts as the `drop`,
/// `delay` or `dup` of that message.
#[must_use]
pub fn fault_counts(plan: &Plan) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    let events = plan.events.iter().map(|event| fault_name(plan, event));
    for kind in events.chain(message_fault_kinds(plan).into_iter().map(str::to_owned)) {
        *counts.entry(kind).or_default() += 1;
    }
    counts
}

/// If a plan ends with its main phase, returns the plan that goes on to the final requests.
#[must_use]
pub fn with_usual_ending(plan: &Plan) -> Option<Plan> {
    if !plan.knobs.clients.safety_only {
        return None;
    }
    let mut whole = plan.clone();
    let clients = &mut whole.knobs.clients;
    clients.safety_only = false;
    if clients.rpc_timeout_ms == Some(TINY_TIMEOUT_MS) {
        clients.rpc_timeout_ms = Some(REACTIVE_TIMEOUT_MS);
    }
    Some(whole)
}

pub(super) fn message_fault_kinds(plan: &Plan) -> Vec<&'static str> {
    let edits = plan.edits.iter().map(|edit| match edit {
        Edit::Drop(it) if services::is_remote(&it.from) || services::is_remote(&it.to) => {
            "service-drop"
        }
        Edit::Delay(it) if services::is_remote(&it.from) || services::is_remote(&it.to) => {
            "service-delay"
        }
        Edit::Drop(_) | Edit::Lose(_) => "drop",
        Edit::Repeat(_) => "dup",
        Edit::Delay(_) | Edit::Hold(_) | Edit::Deliver(_) => "delay",
    });
    let late = &plan.knobs.late;
    edits.chain(late.iter().map(|late| if late.copy { "dup" } else { "delay" })).collect()
}

fn may_react(hunt: &Hunt) -> bool {
    may_direct(hunt) && hunt.settings.nodes.len() > 1
}

/// Returns whether a scheduler may choose the requests and faults of a run.
pub(super) fn may_direct(hunt: &Hunt) -> bool {
    let Hunt { settings, .. } = hunt;
    let timing = [Setting::Rate, Setting::TimeLimit, Setting::Latency, Setting::FaultInterval];
    let has_fixed_timing = timing.into_iter().any(|setting| settings.is_fixed(setting));
    node_profile(settings).only_faults.is_none()
        && !hunt.faults.is_empty()
        && !has_fixed_timing
        && settings.knobs.clients.pipeline.is_none()
        && settings.knobs.nodes.byzantine == 0
}

/// Returns whether a run may decide the fate of each message. Many of them never arrive in it.
pub(super) fn may_walk(scope: &RunScope<'_>) -> bool {
    may_branch(scope.hunt) && (scope.allows(FaultKind::Drop) || scope.allows(FaultKind::Delay))
}

/// Returns whether runs can build on earlier ones. That takes messages between nodes, and runs that
/// repeat.
pub(super) fn may_branch(hunt: &Hunt) -> bool {
    may_react(hunt) && hunt.is_deterministic && !hunt.traffic.message_types.is_empty()
}

/// Returns the scheduler of a run, unless it is an ordinary one. Reactive runs are shorter, so
/// there are more of them.
pub(super) fn choose_scheduler(
    scope: &RunScope<'_>,
    number: u64,
    random: &mut Random,
) -> Option<Scheduler> {
    let Hunt { settings, traffic, .. } = scope.hunt;
    let is_possible = may_react(scope.hunt) && !scope.faults.is_empty();
    // The schedulers react to messages between nodes.
    let percent = match traffic.message_types.is_empty() {
        true => 30,
        // One ordinary run of a program costs as much as eight reactive ones.
        false if settings.has_program() => 95,
        false => 88,
    };
    let scheduler = if number.is_multiple_of(2) { Scheduler::Flips } else { Scheduler::Local };
    (is_possible && random.below(100) < percent).then_some(scheduler)
}

/// Returns the settings with a cluster of `size` nodes, unless the user has chosen the nodes.
fn settings_for_size(scope: &RunScope<'_>, size: usize, clients_factor: u64) -> Settings {
    let (hunt, mut settings) = (scope.hunt, scope.hunt.settings.clone());
    if !hunt.settings.is_fixed(Setting::Nodes) {
        // Programs may rely on the names that `--node-count` gives.
        let numbers = usize::from(!settings.has_program())..;
        let size = scope.challenge.map_or(size, |challenge| challenge.nodes);
        settings.nodes = numbers.take(size).map(|number| format!("n{number}")).collect();
    }
    if !hunt.settings.is_fixed(Setting::Concurrency) {
        let factor = if node_profile(&settings).measures_throughput { 1 } else { clients_factor };
        let usual = settings.workload.concurrency_per_node * settings.nodes.len() as u64;
        settings.concurrency = usual * factor;
    }
    Settings { faults: Vec::new(), ..settings }
}

pub(super) fn generate_plan(
    hunt: &Hunt,
    settings: &Settings,
    seed: u64,
    traffic: &TrafficSummary,
) -> Plan {
    let mut plan = plan_with(settings, seed, hunt.clock, traffic);
    let has_hooks =
        settings.has_program() && hunt.faults.iter().any(|fault| fault.waits_for_write());
    plan.knobs.hunt = true;
    plan.knobs.nodes.file_hooks |= has_hooks;
    plan.knobs.nodes.native_writes |= hunt.files.has_native_writes;
    plan.knobs.nodes.large_data |= hunt.files.has_large_data;
    (node_profile(settings).intensify)(&mut plan.knobs.workload);
    if settings.has_program() {
        // A fork server cannot change Python's hash seed between runs.
        plan.knobs.nodes.hash_seed = u32::try_from(hunt.seed & u64::from(u32::MAX)).ok();
    }
    if hunt.files.sync_usage == SyncUsage::Synced {
        add_power_loss(&mut plan);
    }
    vary_data_loss(hunt, &mut plan);
    plan
}

/// Lets the power losses of some plans keep a part of the unsynced writes.
fn vary_data_loss(hunt: &Hunt, plan: &mut Plan) {
    if plan.knobs.nodes.power && hunt.depth == Depth::Full {
        plan.knobs.nodes.partial_loss = plan.seed.is_multiple_of(PARTIAL_LOSS_INTERVAL);
    }
}

/// Turns the kills of most plans into power losses. All get the hooks, so they can share launchers.
fn add_power_loss(plan: &mut Plan) {
    plan.knobs.nodes.sync_log = true;
    if plan.seed.is_multiple_of(PLAIN_KILL_INTERVAL) {
        return;
    }

    plan.knobs.nodes.power = true;
    let is_kill = |kind| matches!(kind, FaultKind::Kill | FaultKind::KillBetweenWrites);
    for kill in plan.events.iter_mut().filter(|event| is_kill(event.kind)) {
        kill.parameters.insert(POWER.to_owned(), true.into());
    }
}

/// Concentrates the requests of some runs on fewer keys and values, which makes them collide.
fn vary_requests(settings: &mut Settings, seed: u64, key_counts: &[Option<u64>]) {
    let Some(count) = pick(&mut Random::new(seed), key_counts) else { return };
    if settings.workload.options.contains(&"key_count") {
        settings.knobs.workload.key_count.get_or_insert(count);
    }
    (node_profile(settings).prefer_edge_values)(&mut settings.knobs.workload);
}

pub(super) fn calibration_plan(hunt: &Hunt) -> Plan {
    let settings = Settings {
        rate_millionths: 15_000_000,
        time_limit_ms: 3_000,
        recovery_ms: 0,
        asserts: Vec::new(),
        ..settings_for_size(&RunScope::whole(hunt), CLUSTER_SIZES[0], 1)
    };
    generate_plan(hunt, &settings, 0, &TrafficSummary::default())
}

/// Returns a plan without requests or faults, for the scheduler to extend.
pub(super) fn reactive_plan(
    scope: &RunScope<'_>,
    scheduler: Scheduler,
    seed: u64,
    random: &mut Random,
) -> Plan {
    let (hunt, is_local) = (scope.hunt, scheduler == Scheduler::Local);
    let own_timeout_ms = hunt.settings.workload.timeout_ms.map_or(0, |timeout| timeout(0));
    let (sizes, clients_factors) = match scheduler {
        Scheduler::Flips => (FLIP_SIZES, [1, 2, 3]),
        Scheduler::Local => (LOCAL_SIZES, [2, 3, 4]),
        // Requests that take seconds would queue up until they miss their deadline.
        Scheduler::Episodes(_) if own_timeout_ms > REACTIVE_TIMEOUT_MS => (LOCAL_SIZES, [1, 1, 2]),
        // Requests that a fault has swallowed must not occupy all clients for the next episode.
        Scheduler::Episodes(Strategy::Handover) => (HANDOVER_SIZES, [4, 6, 8]),
        Scheduler::Episodes(_) => (LOCAL_SIZES, [4, 6, 8]),
    };
    let size = pick(random, sizes);
    let clients_factor = pick(random, &clients_factors);
    let mut settings = settings_for_size(scope, size, clients_factor);
    vary_requests(&mut settings, seed, KEY_COUNTS);
    let workload = settings.workload;
    let checks_progress = is_local && workload.shows_progress && random.below(8) == 0;
    let is_draining = settings.has_program() && (workload.has_final || checks_progress);
    let timeout_ms = match workload.timeout_ms.map_or(0, |_| settings.rpc_timeout()) {
        own if is_draining => own.max(DRAINING_TIMEOUT_MS),
        _ => settings.rpc_timeout().max(REACTIVE_TIMEOUT_MS),
    };
    let mut plan = directed_plan(hunt, settings, seed, timeout_ms);
    let dist = pick(random, &[Shape::Constant, Shape::Constant, Shape::Constant, Shape::Uniform]);
    if scope.challenge.is_none() {
        plan.network.dist = dist;
    }
    if checks_progress {
        request_progress(&hunt.settings, &mut plan);
    }
    plan
}

/// Returns a plan without requests or faults, for the steps of a tiny run to extend.
pub(super) fn tiny_plan(scope: &RunScope<'_>, seed: u64, random: &mut Random) -> Plan {
    let mut settings = settings_for_size(scope, pick(random, TINY_SIZES), TINY_CLIENTS_FACTOR);
    vary_requests(&mut settings, seed, TINY_KEY_COUNTS);
    let mut plan = directed_plan(scope.hunt, settings, seed, TINY_TIMEOUT_MS);
    plan.knobs.clients.safety_only = true;
    plan
}

fn directed_plan(hunt: &Hunt, settings: Settings, seed: u64, timeout_ms: u64) -> Plan {
    let settings = Settings {
        rate_millionths: 0,
        time_limit_ms: REACTIVE_MAIN_MS,
        rpc_timeout_ms: settings.rpc_timeout_ms.or(Some(timeout_ms)),
        asserts: Vec::new(),
        ..settings
    };
    let mut plan = generate_plan(hunt, &settings, seed, &TrafficSummary::default());
    plan.network = NetworkPlan { latency_us: REACTIVE_LATENCY_US, dist: Shape::Constant };
    plan.knobs.clients.asks = Some(Vec::new());
    plan
}

/// Returns a plan with a light load and no faults, in which every request must be answered.
pub(super) fn baseline_plan(scope: &RunScope<'_>, seed: u64) -> Plan {
    let (hunt, mut settings) = (scope.hunt, settings_for_size(scope, CLUSTER_SIZES[0], 1));
    if !hunt.settings.is_fixed(Setting::Rate) {
        settings.rate_millionths = BASELINE_RATE * 1_000_000;
    }
    if !hunt.settings.is_fixed(Setting::TimeLimit) {
        settings.time_limit_ms = BASELINE_MS.max(node_profile(&settings).seconds[0] * 1_000);
    }
    generate_plan(hunt, &settings, seed, &TrafficSummary::default())
}

/// Returns a short plan whose only faults are partitions, which expose the commonest bugs.
pub(super) fn partition_plan(hunt: &Hunt, seed: u64) -> Plan {
    let mut settings = settings_for_size(&RunScope::for_run(hunt, 0), CLUSTER_SIZES[0], 1);
    settings.faults.extend(hunt.faults.iter().filter(|fault| fault.kind == FaultKind::Partition));
    let profile = node_profile(&settings);
    if !hunt.settings.is_fixed(Setting::Rate) {
        let highest = profile.rates.iter().max().copied().unwrap_or(PARTITION_RUN_RATE);
        settings.rate_millionths = PARTITION_RUN_RATE.min(highest) * 1_000_000;
    }
    if !hunt.settings.is_fixed(Setting::TimeLimit) {
        settings.time_limit_ms = PARTITION_RUN_MS.max(profile.seconds[0] * 1_000);
    }
    generate_plan(hunt, &settings, seed, &TrafficSummary::default())
}

/// Returns a short plan on the system-call layer, whose only faults are power losses.
pub(super) fn power_plan(hunt: &Hunt, seed: u64) -> Plan {
    let mut settings = power_settings(hunt);
    settings.faults.extend(hunt.faults.iter().filter(|fault| fault.kind == FaultKind::Kill));
    let mut plan = plan_with(&settings, seed, hunt.clock, &hunt.traffic);
    plan.knobs.hunt = true;
    vary_data_loss(hunt, &mut plan);
    plan
}

/// Returns a plan on the system-call layer that ends while all nodes are without power.
pub(super) fn power_trial_plan(hunt: &Hunt) -> Plan {
    let settings = Settings { time_limit_ms: POWER_RUN_MS, ..power_settings(hunt) };
    let mut plan = plan_with(&settings, 0, hunt.clock, &TrafficSummary::default());
    plan.knobs.hunt = true;
    plan.knobs.clients.safety_only = true;

    let length_us = POWER_RUN_MS * 1_000;
    let kill = EventPlan::at(FaultKind::Kill, length_us - length_us / 10, length_us);
    let parameters = json!({ "kind": "all", "nodes": plan.nodes, "power": true });
    plan.events = vec![fault_event(1, kill, parameters)];
    plan
}

/// Returns the settings of a short run with a light load, and without faults.
pub(super) fn short_settings(hunt: &Hunt, clients_factor: u64) -> Settings {
    let mut settings = settings_for_size(&RunScope::whole(hunt), CLUSTER_SIZES[0], clients_factor);
    let profile = node_profile(&settings);
    if !hunt.settings.is_fixed(Setting::Rate) {
        let highest = profile.rates.iter().max().copied().unwrap_or(POWER_RUN_RATE);
        settings.rate_millionths = POWER_RUN_RATE.min(highest) * 1_000_000;
    }
    if !hunt.settings.is_fixed(Setting::TimeLimit) {
        settings.time_limit_ms = POWER_RUN_MS.max(profile.seconds[0] * 1_000);
    }
    settings
}

fn power_settings(hunt: &Hunt) -> Settings {
    let mut settings = short_settings(hunt, 1);
    settings.knobs.nodes.shim = true;
    settings.knobs.nodes.layer = true;
    settings.knobs.nodes.power = true;
    settings
}

pub(super) fn stress_plan(hunt: &Hunt) -> Plan {
    let scope = RunScope::for_run(hunt, 0);
    let mut settings = settings_for_size(&scope, CLUSTER_SIZES[0], STRESS_CLIENTS_FACTOR);
    let rates = node_profile(&settings).rates;
    if !hunt.settings.is_fixed(Setting::Rate) {
        settings.rate_millionths = rates.iter().max().map_or(0, |it| *it.min(&STRESS_RATE_MAX));
        settings.rate_millionths *= 1_000_000;
    }
    (settings.time_limit_ms, settings.asserts) = (STRESS_MS, Vec::new());
    settings.knobs.nodes.shim = false;
    let mut plan = plan_with(&settings, hunt.seed, Clock::Wall, &TrafficSummary::default());
    plan.knobs.hunt = true;
    // Handlers overlap only if their messages arrive together, as they do after a pause.
    for (id, node) in (1..).zip(&plan.nodes).filter(|_| hunt.allows_fault(FaultKind::Pause)) {
        let period_us = STRESS_MS * 1_000 / (plan.nodes.len() as u64 + 1);
        let pause = EventPlan::at(FaultKind::Pause, id * period_us, period_us / 2);
        plan.events.push(fault_event(id, pause, json!({ "kind": "one", "nodes": [node] })));
    }
    plan
}

/// Returns a plan whose requests and faults are scheduled in advance, as in `squall test`.
pub(super) fn ordinary_plan(scope: &RunScope<'_>, seed: u64, random: &mut Random) -> Plan {
    let hunt = scope.hunt;
    let mut settings =
        settings_for_size(scope, pick(random, CLUSTER_SIZES), pick(random, &[1, 1, 2, 4]));
    let profile = node_profile(&settings);
    let calm_share = if profile.measures_throughput { 2 } else { 8 };
    let is_calm = scope.faults.is_empty() || random.below(calm_share) == 0;
    let rates =
        if profile.measures_throughput && !is_calm { &profile.rates[..2] } else { profile.rates };
    vary_load(hunt, &mut settings, rates, random);
    vary_requests(&mut settings, seed, KEY_COUNTS);
    if !hunt.settings.is_fixed(Setting::Latency) {
        settings.latency_ms = pick(random, LATENCIES_MS);
        if settings.knobs.clients.pipeline.is_none() && scope.challenge.is_none() {
            settings.dist = pick(random, &Shape::ALL);
        }
    }
    if !is_calm {
        settings.faults = scope.faults.clone();
        // By default, the faults of services have runs of their own.
        settings
            .faults
            .retain(|fault| hunt.settings.is_fixed(Setting::Faults) || !fault.affects_services());
        random.shuffle(&mut settings.faults);
        let crash = settings.faults.iter().copied().rfind(|it| it.family == Family::Crash);
        settings.faults.truncate(pick(random, &[1, 2, 2, 3, 4, 6]));
        // Restarts expose more than any one of the many network faults.
        settings.faults.extend(crash.filter(|_| random.below(3) == 0));
    }
    if !hunt.settings.is_fixed(Setting::FaultInterval) && random.below(2) == 0 {
        settings.fault_interval_ms = pick(random, profile.fault_intervals_ms);
    }
    let mut plan = generate_plan(hunt, &settings, seed, &hunt.traffic);
    if !is_calm {
        add_unreliable_network(scope, &mut plan, random);
    }
    if settings.workload.shows_progress && !is_calm && random.below(2) == 0 {
        request_progress(&settings, &mut plan);
    }
    plan
}

/// Returns an ordinary plan whose only faults are those of services, for its whole main phase.
pub(super) fn services_plan(scope: &RunScope<'_>, seed: u64, random: &mut Random) -> Plan {
    let mut plan = ordinary_plan(&RunScope { faults: Vec::new(), ..*scope }, seed, random);
    for (id, fault) in (1..).zip(scope.faults.iter().filter(|it| it.affects_services())) {
        let parameters = (fault.draw)(random, &plan.nodes);
        let event = EventPlan::at(fault.kind, 0, plan.phases.main_ms * 1_000);
        plan.events.push(fault_event(id, event, parameters));
    }
    plan
}

/// Returns an ordinary plan in which some requests to services arrive late. To the other nodes,
/// that looks like a pause between the sender's last clock reading and its request.
pub(super) fn late_requests_plan(scope: &RunScope<'_>, seed: u64, random: &mut Random) -> Plan {
    let mut faults = scope.faults.clone();
    faults.retain(|fault| fault.kind == FaultKind::ServiceDelay);
    let mut plan = services_plan(&RunScope { faults, ..*scope }, seed, random);
    for event in &mut plan.events {
        event.parameters.insert("requests".to_owned(), true.into());
        event.parameters.insert("ppm".to_owned(), pick(random, LATE_REQUESTS_PPM).into());
    }
    plan
}

/// Adds final requests that must be answered, unless the user wants only Maelstrom's checks.
fn request_progress(settings: &Settings, plan: &mut Plan) {
    if !settings.knobs.checks.maelstrom_checks {
        plan.knobs.clients.progress = true;
    }
}

fn vary_load(hunt: &Hunt, settings: &mut Settings, rates: &[u64], random: &mut Random) {
    let profile = node_profile(settings);
    let is_built_in = settings.is_built_in();
    if !hunt.settings.is_fixed(Setting::TimeLimit) {
        let longest = if is_built_in { !0 } else { PROGRAM_SECONDS_MAX.max(profile.seconds[0]) };
        let seconds: Vec<_> = profile.seconds.iter().copied().filter(|it| *it <= longest).collect();
        settings.time_limit_ms = pick(random, &seconds) * 1_000;
    }
    if !hunt.settings.is_fixed(Setting::Rate) {
        let highest = OPERATIONS_MAX[usize::from(is_built_in)] * 1_000 / settings.time_limit_ms;
        let rate = pick(random, rates).min(highest).max(rates[0]);
        settings.rate_millionths = rate * 1_000_000;
    }
    // Clients may repeat a request only if the nodes are known to deduplicate it.
    if let NodeChoice::Embedded(node) = settings.node
        && descriptor(node.workload).is_some_and(|it| it.deduplicating.contains(&node.name))
        && is_built_in
        && settings.knobs.clients.pipeline.is_none()
        && settings.retries == 0
    {
        settings.retries = pick(random, &[0, 0, 2]);
    }
}

/// Adds faults that last the whole main phase to some plans. Some bugs need a loss, a duplicate and
/// a reordering in one exchange, for which bursts of faults overlap too rarely.
fn add_unreliable_network(scope: &RunScope<'_>, plan: &mut Plan, random: &mut Random) {
    let (is_slow, is_lossy) = (random.below(4) == 0, random.below(2) == 0);
    for kind in [FaultKind::Delay, FaultKind::Drop, FaultKind::Dup, FaultKind::Reorder] {
        let is_used =
            if kind == FaultKind::Delay { is_slow } else { is_lossy && random.below(4) > 0 };
        if !is_used || !scope.allows(kind) {
            continue;
        }
        let ppm =
            if kind == FaultKind::Delay { 1_000_000 } else { pick(random, &[100_000, 300_000]) };
        let mut parameters = json!({ "kind": "all", "nodes": plan.nodes, "ppm": ppm });
        if kind != FaultKind::Drop {
            parameters["by_us"] = json!([0, 2_000 * pick(random, EXTRA_DELAYS_MS)]);
        }
        let id = plan.events.iter().map(|event| event.id).max().unwrap_or(0) + 1;
        plan.events.push(fault_event(
            id,
            EventPlan::at(kind, 0, plan.phases.main_ms * 1_000),
            parameters,
        ));
    }
}

/// Gives an event its id and its parameters.
pub(super) fn fault_event(id: u64, event: EventPlan, parameters: Value) -> EventPlan {
    let Value::Object(parameters) = parameters else {
        unreachable!("a fault's parameters are an object")
    };
    EventPlan { id, parameters, ..event }
}
