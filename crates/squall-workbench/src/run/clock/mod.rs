//! Selects a run's clock. There are four ways to run programs, in order of preference:
//!
//! 1. In virtual time, if every program signals when it has finished handling a message.
//! 2. In virtual time, with shims that do so on their behalf.
//! 3. In virtual time, on the system-call layer, if a shim cannot simulate what a program does.
//! 4. In real time.
//!
//! A run can reveal that a program needs the next way, and is then repeated.

mod programs;

use std::sync::Arc;

use squall_terminal::stop;
use squall_world::{Bounds, End, Finding, OWN_TIME, Plan, ProbeResult, Report};

pub use self::programs::Programs;
use super::launchers;
use super::runner::Runner;
use super::traffic::{Observation, observe};
use crate::plan::RunError;
use crate::plan::generate::{Clock, TrafficSummary, plan_with};
use crate::plan::settings::{NodeChoice, Settings};

/// A run's clock, and the reason for using real time if that was not requested.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClockChoice {
    /// The clock.
    pub clock: Clock,
    /// The reason why the programs cannot use virtual time.
    pub real_time_reason: Option<String>,
    /// Whether the programs get shims.
    pub has_shims: bool,
    /// Whether the system-call layer is the shim even of languages that have their own.
    pub uses_layer: bool,
    /// The messages observed between nodes, which faults can target.
    traffic: TrafficSummary,
    policy: ClockPolicy,
}

/// The clock that the user has asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClockPreference {
    /// Virtual time if the programs support it, and otherwise real time.
    Auto,
    /// Virtual time.
    Virtual,
    /// Real time.
    Wall,
}

/// The purpose of the runs, which determines what [`ClockPreference::Auto`] selects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum RunPurpose {
    /// `squall test`, in which only Go source gets a shim by default.
    #[default]
    Test,
    /// A test that looks for differences between runs, so they are no reason for real time.
    Determinism,
    /// Grading.
    Check,
    /// A hunt, which makes its own trial runs.
    Hunt,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct ClockPolicy {
    purpose: RunPurpose,
    /// Whether shims are allowed, and have not been tried yet.
    may_add_shims: bool,
    /// Whether the user has ruled out real time.
    forbids_real_time: bool,
}

/// Duration of the trial run that observes the messages for faults to target, in milliseconds.
const TRAFFIC_TRIAL_MS: u64 = 2_000;
/// Minimum request rate in a trial run, high enough to exercise every handler.
const TRIAL_RATE_MILLIONTHS: u64 = 10_000_000;
const DIVERGENCE_REASON: &str = "two runs of one seed differed, so the program depends on \
    something that is not simulated, such as a file or the addresses of its objects; to find it, \
    use squall test --clock virtual --seeds 0..5 --double";

impl Default for ClockChoice {
    fn default() -> Self {
        Self::new(Clock::Wall, ClockPolicy::default())
    }
}

impl ClockChoice {
    /// Selects the clock. Programs are started once to check whether they support virtual time.
    ///
    /// # Errors
    /// If a program cannot be run, or cannot use virtual time although that is required.
    pub fn select(
        preference: ClockPreference,
        settings: &Settings,
        purpose: RunPurpose,
    ) -> Result<Self, RunError> {
        if settings.loses_power() && settings.has_program() {
            return Self::for_power_loss(preference, settings, purpose);
        } else if preference == ClockPreference::Wall {
            return Ok(Self::default());
        } else if !settings.has_program() {
            return Self::for_built_in(settings, purpose);
        }
        let programs = Programs::from_settings(settings);
        let forbids_real_time = preference == ClockPreference::Virtual;
        let may_add_shims = forbids_real_time
            || matches!(purpose, RunPurpose::Check | RunPurpose::Hunt)
            || programs.has_go_source();
        let policy = ClockPolicy { purpose, may_add_shims, forbids_real_time };
        let clock = if forbids_real_time { Clock::Vouched } else { Clock::Virtual };
        let native = Self::new(clock, policy);
        match programs.find_without_turn_protocol(forbids_real_time)? {
            Some((_, ProbeResult::NoTurns)) if may_add_shims => {
                native.try_with_shims(settings)?.or_else(|why| native.real_time(why))
            }
            // A run shows why the program does not respond.
            Some(_) if forbids_real_time => native.observe_traffic(settings),
            Some((program, probe)) => {
                native.real_time(programs::default_real_time_reason(program, probe))
            }
            None => native.observe_traffic(settings),
        }
    }

    /// Confirms the choice for a run that cannot be restarted. Sends the programs some requests,
    /// because a program may use its own clock only inside a handler.
    pub fn confirm_by_trial(self, settings: &Settings) -> Result<Self, RunError> {
        if self.clock != Clock::Virtual || self.has_shims || !settings.has_program() {
            return Ok(self);
        }
        let (report, _) = self.run_trial(&with_trial_rate(settings))?;
        Ok(self.fallback_for_findings(settings, findings(&report))?.unwrap_or(self))
    }

    fn new(clock: Clock, policy: ClockPolicy) -> Self {
        Self {
            clock,
            real_time_reason: None,
            traffic: TrafficSummary::default(),
            has_shims: false,
            uses_layer: false,
            policy,
        }
    }

    /// Selects the layer, because only it sees the syncs of a program.
    fn for_power_loss(
        preference: ClockPreference,
        settings: &Settings,
        purpose: RunPurpose,
    ) -> Result<Self, RunError> {
        let policy = ClockPolicy { purpose, may_add_shims: false, forbids_real_time: true };
        let result = match squall_layer::executable() {
            _ if preference == ClockPreference::Wall => Err("remove --clock wall".to_owned()),
            Err(why) => Err(format!("the layer {why}")),
            Ok(_) => Self::new(Clock::Virtual, policy).confirm_shims(settings, true)?,
        };
        result.map_err(|why| RunError::Node(format!("power needs the system-call layer: {why}")))
    }

    /// Selects virtual time for built-in nodes. Faults target their leaders, if any. Their other
    /// guarantees to each other are known without a trial run.
    fn for_built_in(settings: &Settings, purpose: RunPurpose) -> Result<Self, RunError> {
        let timing = Self::new(Clock::Virtual, ClockPolicy { purpose, ..ClockPolicy::default() });
        let is_aimed = settings.fault_interval_ms == Settings::NO_FAULT_INTERVAL;
        match &settings.node {
            NodeChoice::Embedded(node) if is_aimed && !node.promises.is_empty() => {
                let observed = timing.clone().observe_traffic(settings)?;
                Ok(Self {
                    traffic: TrafficSummary { message_types: Vec::new(), ..observed.traffic },
                    ..timing
                })
            }
            _ => Ok(timing),
        }
    }

    /// Observes the messages between programs, if there are faults to target them.
    fn observe_traffic(self, settings: &Settings) -> Result<Self, RunError> {
        let has_targets = !settings.faults.is_empty() && settings.nodes.len() > 1;
        if !has_targets || self.policy.purpose == RunPurpose::Hunt {
            return Ok(self);
        }
        let (report, traffic) = self.run_trial(settings)?;
        Ok(self
            .fallback_for_findings(settings, findings(&report))?
            .unwrap_or(Self { traffic, ..self }))
    }

    /// Makes a short, fault-free run. It is always the same, so that a seed always yields the same
    /// plan.
    fn run_trial(&self, settings: &Settings) -> Result<(Report, TrafficSummary), RunError> {
        let calm = Settings {
            faults: Vec::new(),
            time_limit_ms: TRAFFIC_TRIAL_MS,
            recovery_ms: 0,
            asserts: Vec::new(),
            ..self.apply(settings)
        };
        let plan = Arc::new(plan_with(&calm, 0, self.clock, &TrafficSummary::default()));
        // The copies of one launcher have the same addresses, which would hide a dependence on
        // them.
        observe_confirmed(&Runner::new(!self.has_shims, None), &plan)
            .map(|it| (it.report, it.traffic))
    }

    /// Selects virtual time with shims, or returns the reason why that is impossible.
    fn try_with_shims(&self, settings: &Settings) -> Result<Result<Self, String>, RunError> {
        let result = match Programs::from_settings(settings).shim_incompatibility()? {
            Some(why) => Err(why),
            None => self.confirm_shims(settings, false)?,
        };
        match result {
            Err(why) => Ok(self.try_with_layer(settings)?.ok_or(why)),
            timing => Ok(timing),
        }
    }

    fn try_with_layer(&self, settings: &Settings) -> Result<Option<Self>, RunError> {
        if self.uses_layer || !Programs::from_settings(settings).can_use_layer()? {
            return Ok(None);
        }
        self.confirm_shims(settings, true).map(Result::ok)
    }

    /// Makes two trial runs with shims, unless a hunt will make its own.
    fn confirm_shims(
        &self,
        settings: &Settings,
        uses_layer: bool,
    ) -> Result<Result<Self, String>, RunError> {
        let policy = ClockPolicy { may_add_shims: false, ..self.policy };
        let timing = Self { has_shims: true, uses_layer, ..Self::new(Clock::Virtual, policy) };
        if policy.purpose == RunPurpose::Hunt {
            return Ok(Ok(timing));
        }
        let (report, traffic) = timing.run_trial(&with_trial_rate(settings))?;
        if let Some(why) = describe_real_clock_use(findings(&report)) {
            return Ok(Err(why));
        }
        // A message storm is slow to repeat, and will be the verdict anyway.
        let is_repeatable = policy.purpose == RunPurpose::Determinism
            || report.end == End::EventStorm
            || timing.run_trial(&with_trial_rate(settings))?.0.hash == report.hash;
        Ok(match is_repeatable || stop::is_requested() {
            true => Ok(Self { traffic, ..timing }),
            false => Err(DIVERGENCE_REASON.to_owned()),
        })
    }

    /// Selects real time and records the reason, unless the user has ruled that out.
    fn real_time(&self, why: String) -> Result<Self, RunError> {
        if self.policy.forbids_real_time && !stop::is_requested() {
            return Err(RunError::Node(format!("--clock virtual is not possible: {why}")));
        }
        Ok(Self { real_time_reason: Some(why), ..Self::default() })
    }

    /// Returns the timing to use instead of this one, which cannot run the programs because of
    /// `why`. Returns `None` if the user has vouched for them, and there is no better way.
    pub fn fallback(&self, settings: &Settings, why: String) -> Result<Option<Self>, RunError> {
        let programs = Programs::from_settings(settings);
        if self.policy.may_add_shims
            && programs.may_load_shims()
            && let Ok(timing) = self.try_with_shims(settings)?
        {
            return Ok(Some(timing));
        } else if self.has_shims
            && let Some(timing) = self.try_with_layer(settings)?
        {
            return Ok(Some(timing));
        } else if self.clock == Clock::Vouched {
            return Ok(None);
        }
        let is_untried =
            !self.policy.may_add_shims && !self.has_shims && programs.are_python_or_node();
        let faster = "; --clock virtual also simulates a program's own threads and timers";
        self.real_time(if is_untried { why + faster } else { why }).map(Some)
    }

    /// Returns the fallback if the findings of a run show that a program used its own clock.
    pub fn fallback_after_run(
        &self,
        settings: &Settings,
        findings: &[(Finding, u64)],
    ) -> Result<Option<Self>, RunError> {
        self.fallback_for_findings(settings, findings.iter().map(|(finding, _)| finding))
    }

    /// Like [`Self::fallback_after_run`], for a finding that is not confirmed yet. If a second run
    /// does not confirm it, returns the current timing, with which the run must be repeated.
    pub fn fallback_for_rerun(
        &self,
        settings: &Settings,
        plan: &Arc<Plan>,
        found: &[(Finding, u64)],
    ) -> Result<Option<Self>, RunError> {
        let is_suspect = found.iter().any(|(finding, _)| finding.may_be_caused_by_stall());
        if is_suspect && describe_real_clock_use(findings(&super::run(plan, None)?)).is_none() {
            return Ok((self.clock == Clock::Virtual).then(|| self.clone()));
        }
        self.fallback_after_run(settings, found)
    }

    fn fallback_for_findings<'f>(
        &self,
        settings: &Settings,
        findings: impl Iterator<Item = &'f Finding>,
    ) -> Result<Option<Self>, RunError> {
        describe_real_clock_use(findings).map_or(Ok(None), |why| self.fallback(settings, why))
    }

    /// Generates the plan for a seed, with this clock.
    #[must_use]
    pub fn plan(&self, settings: &Settings, seed: u64) -> Plan {
        plan_with(&self.apply(settings), seed, self.clock, &self.traffic)
    }

    /// Returns the settings from which the plans for this timing are generated.
    pub(crate) fn apply(&self, settings: &Settings) -> Settings {
        let mut settings = settings.clone();
        settings.knobs.nodes.layer = self.uses_layer;
        settings.knobs.nodes.shim = self.has_shims;
        settings
    }

    /// Returns whether the clock is virtual.
    #[must_use]
    pub const fn is_virtual(&self) -> bool {
        !matches!(self.clock, Clock::Wall)
    }
}

/// Observes a plan's traffic, twice if a stalled machine may have made a program appear to sleep.
pub(crate) fn observe_confirmed(
    runner: &Runner,
    plan: &Arc<Plan>,
) -> Result<Observation, RunError> {
    let drive = |world| {
        let Observation { report, traffic, uses_services, .. } = observe(world, plan);
        (report, (traffic, uses_services))
    };
    if runner.may_share_launchers()
        && let Some((report, (traffic, uses_services))) = launchers::try_drive(plan, None, drive)
    {
        // Programs have no simulated disk.
        return Ok(Observation { report, traffic, has_disk_writes: false, uses_services });
    }

    let attempt = || runner.build(plan, Bounds::WORKBENCH).map(|world| observe(world, plan));
    let first = attempt()?;
    if findings(&first.report).any(Finding::may_be_caused_by_stall) { attempt() } else { Ok(first) }
}

fn with_trial_rate(settings: &Settings) -> Settings {
    let rate_millionths = settings.rate_millionths.max(TRIAL_RATE_MILLIONTHS);
    Settings { rate_millionths, ..settings.clone() }
}

pub(crate) fn findings(report: &Report) -> impl Iterator<Item = &Finding> {
    report.findings.iter().map(|(_, finding)| finding)
}

/// Describes the first program that was found to use its own clock.
pub(crate) fn describe_real_clock_use<'f>(
    mut findings: impl Iterator<Item = &'f Finding>,
) -> Option<String> {
    let found = findings.find(|finding| finding.code == OWN_TIME)?;
    Some(format!("{} {}", found.node, found.what.trim_start_matches("the node ")))
}
