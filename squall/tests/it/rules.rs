//! Tests every rule that can be disabled in a built-in node: clients observe an anomaly without the
//! rule, and none with it.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::thread;

use squall_harness::quick_or_thorough;
use squall_workbench::nodes::{Rule, rules};

use crate::shell::Shell;

const SEEDS: u64 = 20;

/// Returns the first seed that shows the rule's anomaly when the rule is disabled.
fn first_anomalous_seed(shell: &Shell, command: &str, rule: &Rule) -> Option<u64> {
    // A node's own assertion is reported as a finding.
    let finding = if rule.anomaly == "always" { "assertion on" } else { rule.anomaly };
    let signs = [format!("\n  {}: ", rule.anomaly), format!("\n  ! {finding} ")];
    (0..SEEDS).find(|seed| {
        let ended = shell.run(&format!("{command} --seed {seed} -- --without {}", rule.name));
        ended.code == Some(1) && signs.iter().any(|sign| ended.stdout.contains(sign))
    })
}

#[test]
#[ignore = "slow: several seconds"]
fn a_sample_of_the_rules_prevents_anomalies() {
    // These workloads have short runs.
    let sample = ["clocks", "election", "lock", "placement", "store"]
        .map(|name| rules().find(|(workload, ..)| *workload == name).unwrap());
    assert_rules_needed(&sample, "--seed 0");
}

#[test]
#[ignore = "slow: searches up to 20 seeds for every rule"]
fn each_rule_prevents_an_anomaly() {
    let all: Vec<_> = rules().collect();
    assert!(all.len() >= 40, "{}", all.len());
    assert_rules_needed(&all, "--seeds 0..3");
}

/// Asserts that each rule's anomaly appears without the rule, and that `seeds` hold with it.
#[allow(clippy::print_stdout, reason = "lists the seed that exposes each rule")]
fn assert_rules_needed(all: &[(&str, &str, &'static Rule)], seeds: &str) {
    let passed = Mutex::new(BTreeSet::new());
    let judge = |(workload, node, rule): (&str, &str, &'static Rule)| {
        let shell = Shell::new();
        let command = format!("test -w {workload} --impl {node} --no-shrink {}", rule.flags);
        let seed = first_anomalous_seed(&shell, &command, rule);
        // Many rules share a command, which needs to pass only once.
        if passed.lock().unwrap().insert(command.clone()) {
            shell.run(&format!("{command} {seeds}")).assert_code(0);
        }
        let Rule { name, without, anomaly, .. } = rule;
        println!("{workload:<16} {name:<12} {anomaly:<24} {seed:?}  {without}");
        (workload.to_owned(), *name, seed)
    };
    let halves = all.split_at(all.len() / 2);
    let found: Vec<_> = thread::scope(|scope| {
        let half = scope.spawn(|| halves.0.iter().copied().map(judge).collect::<Vec<_>>());
        let mut found: Vec<_> = halves.1.iter().copied().map(judge).collect();
        found.extend(half.join().unwrap());
        found
    });
    let unseen: Vec<_> = found.iter().filter(|(.., seed)| seed.is_none()).collect();
    assert!(unseen.is_empty(), "not shown by {SEEDS} seeds: {unseen:?}");
}

#[test]
#[ignore = "slow: long runs at five levels"]
fn each_store_level_meets_its_guarantee_but_not_the_next_stronger_one() {
    check_store_levels("2..3", "--no-shrink");
}

#[test]
#[ignore = "slow: 19 seeds for each level"]
fn each_store_level_meets_its_guarantee_with_more_seeds() {
    check_store_levels("3..22", "");
}

/// Groups are moved constantly, except at level `r2w2`, whose guarantee is weaker during a move.
fn check_store_levels(seeds: &str, flags: &str) {
    const LOAD: &str = "--rate 50 --time-limit 10 --nemesis-interval 1";
    let shell = Shell::new();
    for (level, stronger) in [
        ("leader", None),
        ("r2w2", None),
        ("stale", Some("fresh --time-limit 10 --nemesis-interval 1")),
        ("r1w1", Some("fresh --time-limit 10 --nemesis-interval 1")),
        ("async", Some("durable")),
    ] {
        let test = format!("test -w store --impl {level} {LOAD} --seeds {seeds} --nemesis");
        let moves = if level == "r2w2" { "" } else { "-- --shuffle-ms 300" };
        let faults = "partition,kill,pause,disk,drop,dup,delay --latency 10";
        shell.run(&format!("{test} {faults} --node-count 5 {moves}")).assert_code(0);
        if let Some(promise) = stronger {
            let cuts = "--node-count 3 --rate 50 --nemesis partition --seeds 0..4";
            let more =
                format!("test -w store --impl {level} {cuts} --consistency {promise} {flags}");
            shell.run(&more).assert_code(1);
        }
    }
}

#[test]
#[ignore = "slow: ten sweeps"]
fn each_weak_store_meets_its_guarantee_and_no_other_that_it_does_not_imply() {
    let shell = Shell::new();
    for (node, stronger) in [
        ("sequential", &["linearizable"][..]),
        ("causal", &["sequential"]),
        ("read-your-writes", &["causal", "monotonic-reads"]),
        ("monotonic-reads", &["causal", "read-your-writes"]),
    ] {
        let load = "--node-count 3 --rate 50 --time-limit 5 --no-shrink";
        let test = format!("test -w store --impl {node} {load}");
        let faults = "--nemesis partition,kill,pause,drop,dup,reorder";
        let seeds = quick_or_thorough(5, 20);
        shell.run(&format!("{test} {faults} --latency 20 --seeds 0..{seeds}")).assert_code(0);
        for level in stronger {
            let lag = "--latency 50 --latency-dist exponential --nemesis partition --seeds 0..5";
            shell.run(&format!("{test} {lag} --consistency {level}")).assert_code(1);
        }
    }
}

#[test]
fn check_applies_a_weak_model_to_reads_and_writes() {
    let shell = Shell::new();
    let test =
        "test -w store --impl causal --node-count 3 --rate 50 --time-limit 5 --nemesis partition";
    shell.run(&format!("{test} --seed 1")).assert_code(0);
    shell.run("check store/latest/history.edn --consistency causal").assert_code(0);
    let ended = shell.run("check store/latest/history.edn --consistency sequential");
    ended.assert_code(1);
    assert!(ended.stdout.contains("not-sequential"), "{}", ended.stdout);
}
