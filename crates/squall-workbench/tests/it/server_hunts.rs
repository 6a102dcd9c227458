//! The hunt on servers, with an executor that starts none.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use squall_terminal::exit::Failure;
use squall_workbench::hunt::Limits;
use squall_workbench::server_hunt::{Executor, ServerHunt, ServerRun, Strategy};
use squall_workbench::{RunVerdict, Settings, plan};
use squall_world::variations::{Signal, SignalKind, Variation};
use squall_world::{End, Plan};

use crate::fixture::{run_and_check, settings};

/// Every run holds, and reports a crash point and a reading of the clock.
struct Fake;

impl Executor for Fake {
    fn plan(&self, seed: u64) -> Plan {
        plan(&Settings { time_limit_ms: 1_000, ..settings("echo") }, seed)
    }

    fn run(&self, plan: Plan, _: &[u64]) -> Result<ServerRun, Failure> {
        let checked = run_and_check(&Arc::new(self.plan(0)));
        let start_us = plan.knobs.servers.reseeds.last().unwrap().at_us;
        let mut run = ServerRun::new(Arc::new(plan), checked);
        for kind in [SignalKind::CrashPoint, SignalKind::ClockSite] {
            let mut signal = Signal::default();
            (signal.kind, signal.text, signal.at_us) =
                (kind, format!("{kind:?}"), start_us + 9_000);
            run.signals.push(signal);
        }
        Ok(run)
    }

    fn is_repeatable(&self) -> bool {
        true
    }
}

fn search(first_commands: usize, jobs: usize) -> Vec<(Strategy, Arc<Plan>)> {
    let mut hunt = ServerHunt::default();
    hunt.faults = ["partition", "power", "stall"].map(str::to_owned).into();
    hunt.variations = Variation::ALL.to_vec();
    hunt.first_commands = (0..first_commands).map(|number| format!("first_{number}")).collect();
    let mut runs = Vec::new();
    let limits = Limits::new(0..48, None, jobs);
    let each =
        &mut |it: squall_workbench::server_hunt::SearchedRun| runs.push((it.strategy, it.run.plan));
    hunt.search(&Fake, &limits, &AtomicBool::new(false), each).unwrap();
    runs
}

#[test]
fn every_strategy_has_its_turn_for_any_number_of_threads() {
    use Strategy::*;
    let runs = search(0, 1);
    assert_eq!(runs, search(0, 3));

    let strategies = Vec::from_iter(runs.iter().map(|(strategy, _)| *strategy));
    assert_eq!(strategies[..5], [OpeningBurst, OpeningFault, OpeningFault, OpeningFault, Fresh]);
    assert_eq!(
        strategies[16..24],
        [CrashPoint, Outage, ClockSite, Extension, Extension, Extension, HeavyLoad, Outage]
    );
    assert!(runs[16].1.events.last().unwrap().parameters["point"] == "CrashPoint");
}

#[test]
fn the_first_runs_each_have_another_first_command() {
    for (number, (_, plan)) in search(20, 2).iter().take(20).enumerate() {
        assert_eq!(plan.knobs.servers.first_command.as_deref(), Some(&*format!("first_{number}")));
    }
}

/// Returns the runs of a hunt with power losses and all variations, after `configure`.
fn search_with(configure: fn(&mut ServerHunt)) -> Vec<(Strategy, Arc<Plan>)> {
    let mut hunt = ServerHunt::default();
    hunt.faults = vec!["power".to_owned()];
    hunt.variations = Variation::ALL.to_vec();
    hunt.fails_on_errors = true;
    configure(&mut hunt);

    let mut runs = Vec::new();
    let limits = Limits::new(0..16, None, 1);
    hunt.search(&Fake, &limits, &AtomicBool::new(false), &mut |result| {
        runs.push((result.strategy, result.run.plan));
    })
    .unwrap();
    runs
}

#[test]
fn only_applications_get_lock_switches_by_default() {
    let switches_at_locks = |configure: fn(&mut ServerHunt)| {
        let runs = search_with(configure);
        runs.iter().any(|(_, plan)| plan.variations().contains(&Variation::LockSwitches))
    };
    assert!(switches_at_locks(|hunt| hunt.has_check = true));
    assert!(switches_at_locks(|hunt| hunt.has_chosen_lock_switches = true));
    assert!(!switches_at_locks(|_| {}));
    assert!(!switches_at_locks(|hunt| (hunt.has_check, hunt.is_brief) = (true, true)));
}

#[test]
fn only_a_hunt_that_can_crash_an_application_waits_for_its_saves() {
    let awaits_save = |configure: fn(&mut ServerHunt)| {
        search_with(configure).iter().any(|(strategy, _)| *strategy == Strategy::DelayedSave)
    };
    assert!(awaits_save(|hunt| hunt.has_check = true));
    assert!(!awaits_save(|_| {}));
    assert!(!awaits_save(|hunt| (hunt.has_check, hunt.faults) = (true, Vec::new())));
    assert!(!awaits_save(|hunt| (hunt.has_check, hunt.is_brief) = (true, true)));
}

#[test]
fn the_first_burst_has_few_requests_if_time_is_short() {
    let mut hunt = ServerHunt::default();
    hunt.has_operations = true;
    let size_of_first_burst = |deadline| {
        let mut size = 0;
        let limits = Limits::new(0..1, deadline, 1);
        hunt.search(&Fake, &limits, &AtomicBool::new(false), &mut |result| {
            size = result.run.plan.ops.to - result.run.plan.ops.from;
        })
        .unwrap();
        size
    };

    assert_eq!(size_of_first_burst(Some(squall_harness::expired_deadline())), 8);
    assert!(size_of_first_burst(None) >= 300);
}

/// Runs in real time, and is interrupted after its operations have succeeded.
struct Interrupted(AtomicBool);

impl Executor for Interrupted {
    fn plan(&self, seed: u64) -> Plan {
        Fake.plan(seed)
    }

    fn run(&self, plan: Plan, _: &[u64]) -> Result<ServerRun, Failure> {
        let mut checked = run_and_check(&Arc::new(self.plan(0)));
        assert_eq!(checked.verdict, RunVerdict::Held);
        (checked.verdict, checked.end) = (RunVerdict::Unknown, End::Interrupted);
        self.0.store(true, Ordering::Relaxed);
        Ok(ServerRun::new(Arc::new(plan), checked))
    }

    fn is_repeatable(&self) -> bool {
        false
    }
}

#[test]
fn an_interrupted_run_is_not_counted_as_held() {
    let mut hunt = ServerHunt::default();
    hunt.faults = vec!["kill".into()];
    let (executor, limits) = (Interrupted(AtomicBool::new(false)), Limits::new(0..3, None, 1));
    let mut verdicts = Vec::new();
    hunt.search(&executor, &limits, &executor.0, &mut |it| verdicts.push(it.summary.verdict))
        .unwrap();
    assert_eq!(verdicts, [RunVerdict::Unknown]);
}
