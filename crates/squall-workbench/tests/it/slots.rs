//! Operation slots form a single stream. Each is drawn by its number, and waits if no worker is
//! free.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;
use squall_workbench::Settings;
use squall_world::{Plan, Shape};

use crate::fixture::{generate_plan, run_and_trace, settings, with_faults, with_nodes};
use crate::scripted_node::run_scripted;

#[test]
fn slot_waits_for_a_worker_without_a_catch_up_burst() {
    // There is one worker. The first request gets no response; all others get one immediately.
    let settings = Settings {
        concurrency: 1,
        rate_millionths: 100_000_000,
        time_limit_ms: 3_000,
        rpc_timeout_ms: Some(1_000),
        ..with_nodes(1, settings("unique-ids"))
    };
    let lied = run_scripted(&settings, |_, id, _, asked| match asked {
        0 => Vec::new(),
        n => vec![format!(r#"{{"type":"generate_ok","in_reply_to":{id},"id":{n}}}"#)],
    });
    let ops = lied.ops();
    let times: Vec<u64> =
        ops.iter().filter(|op| op["do"] == "invoke").map(|op| op["t"].as_u64().unwrap()).collect();
    let free = ops.iter().find(|op| op["do"] == "info").unwrap()["t"].as_u64().unwrap();
    assert_eq!(times[1], free, "the slot that waited comes as soon as somebody is free");
    assert!(times[2] > free, "the next one after its own gap");
    // About 2 s remain at 100 operations per second; the second that was lost is not made up.
    let after = times.iter().filter(|&&time| time >= free).count();
    assert!((160..240).contains(&after), "{after}");
    let burst = times[1..].windows(2).filter(|pair| pair[1] == pair[0]).count();
    assert_eq!(burst, 0);
    let largest = times[1..].windows(2).map(|pair| pair[1] - pair[0]).max().unwrap();
    assert!(largest <= 20_000_000, "gaps are uniform up to twice the mean: {largest}");
}

/// The operations of a run by slot: time, node and value.
type Ops = BTreeMap<u64, (u64, Value, Value)>;

/// Runs a plan, and returns its operations by slot and the lines of its trace.
fn run_and_collect_ops(plan: &Arc<Plan>) -> (Ops, Vec<Value>) {
    let lines = run_and_trace(plan);
    let mut ops = Ops::new();
    for line in &lines {
        if line["k"] != "op" || line["do"] != "invoke" {
            continue;
        }
        let cause = &lines[usize::try_from(line["c"].as_u64().unwrap()).unwrap()];
        let slot = cause["name"].as_str().and_then(|name| name.strip_prefix("slot "));
        if let Some(slot) = slot.and_then(|slot| slot.parse().ok()) {
            let row = (line["t"].as_u64().unwrap(), line["to"].clone(), line["value"].clone());
            ops.insert(slot, row);
        }
    }
    (ops, lines)
}

/// Returns the latency of the operation in each slot.
fn latencies(lines: &[Value]) -> BTreeMap<u64, u64> {
    let mut begins = BTreeMap::new();
    let mut latencies = BTreeMap::new();
    for line in lines.iter().filter(|line| line["k"] == "op") {
        let (process, time) = (line["process"].as_u64().unwrap(), line["t"].as_u64().unwrap());
        if line["do"] == "invoke" {
            let cause = &lines[usize::try_from(line["c"].as_u64().unwrap()).unwrap()];
            let slot = cause["name"].as_str().and_then(|name| name.strip_prefix("slot "));
            if let Some(slot) = slot.and_then(|slot| slot.parse::<u64>().ok()) {
                begins.insert(process, (slot, time));
            }
        } else if let Some((slot, begin)) = begins.remove(&process) {
            latencies.insert(slot, time - begin);
        }
    }
    latencies
}

#[test]
fn omitting_a_slot_does_not_affect_the_others() {
    let settings = Settings {
        latency_ms: 20,
        dist: Shape::Exponential,
        rate_millionths: 64_000_000,
        // Enough workers that no slot waits, since a waiting slot delays all later ones.
        concurrency: 100,
        ..with_faults(&["partition", "kill"], settings("abd"))
    };
    let whole = generate_plan(&settings, 11);
    let (all, lines) = run_and_collect_ops(&whole);
    let all_latencies = latencies(&lines);
    let mut counts = Vec::new();
    for removed in [3, 40, 200] {
        let mut plan = Plan::clone(&whole);
        plan.ops.without = vec![removed];
        let (ops, lines) = run_and_collect_ops(&Arc::new(plan));
        let latencies = latencies(&lines);
        assert!(all.contains_key(&removed) && !ops.contains_key(&removed));
        let later: Vec<u64> = all.keys().copied().filter(|&slot| slot > removed).collect();
        // All other operations keep their time and node.
        let moved: Vec<_> = later
            .iter()
            .filter(|slot| {
                ops.get(slot).map(|row| (row.0, &row.1)) != Some((all[slot].0, &all[slot].1))
            })
            .collect();
        let kept = later
            .iter()
            .filter(|slot| {
                let row = |ops: &Ops| ops.get(slot).map(|row| (row.0, row.1.clone()));
                row(&ops) == row(&all) && latencies.get(slot) == all_latencies.get(slot)
            })
            .count();
        println!("without slot {removed}: {kept} of {} later operations are the same", later.len());
        assert!(moved.len() * 20 < later.len(), "{} of {} moved", moved.len(), later.len());
        counts.push((kept, later.len()));
    }
    // For comparison, the prototype left 581 of 633 operations unchanged.
    let (kept, later) = counts[0];
    assert!(kept * 100 >= later * 85, "{kept} of {later}");
}

#[test]
fn omitting_a_slot_does_not_change_values() {
    for node in ["broadcast", "txn-list-append"] {
        assert_slot_values_independent(node);
    }
}

fn assert_slot_values_independent(node: &str) {
    let whole = generate_plan(&settings(node), 5);
    let (all, _) = run_and_collect_ops(&whole);
    let mut plan = Plan::clone(&whole);
    plan.ops.without = vec![2, 3, 17];
    let (some, _) = run_and_collect_ops(&Arc::new(plan));
    let expected: Vec<_> = all
        .iter()
        .filter(|(slot, _)| ![2, 3, 17].contains(*slot))
        .map(|(s, row)| (s, &row.2))
        .collect();
    assert!(some.iter().map(|(slot, row)| (slot, &row.2)).eq(expected));
    let mut plan = Plan::clone(&whole);
    plan.ops.only = vec![2, 17, 40];
    let (few, _) = run_and_collect_ops(&Arc::new(plan));
    assert!(few.keys().copied().eq([2, 17, 40]));
    assert!(few.iter().all(|(slot, row)| row.2 == all[slot].2 && row.0 == all[slot].0));
}

#[test]
#[ignore = "slow: several seconds"]
fn values_appended_to_each_key_count_up_from_one() {
    let settings = Settings { rate_millionths: 500_000_000, ..settings("txn-list-append") };
    let (all, _) = run_and_collect_ops(&generate_plan(&settings, 7));
    let mut counts: BTreeMap<u64, u64> = BTreeMap::new();
    for (_, _, txn) in all.values() {
        let steps: Vec<(String, u64, Value)> = serde_json::from_value(txn.clone()).unwrap();
        assert!((1..=4).contains(&steps.len()), "{txn}");
        for (_, key, value) in steps.into_iter().filter(|(f, ..)| f == "append") {
            let count = counts.entry(key).or_default();
            *count += 1;
            assert_eq!(value, *count, "{txn}");
        }
    }
    assert!(counts.len() > 100 && counts.values().all(|&count| count <= 16), "{counts:?}");
}
