//! A step that reads from disk lasts as long as its reads.

use serde_json::{Value, json};

use crate::fixture::{Scenario, kill_fault, scripted_request};

/// Returns a stage with slow reads. A vote reads a cell, and a node reads its log at startup.
fn slow_read_scenario(requests: Vec<crate::fixture::ScriptedRequest>) -> Scenario {
    Scenario { requests, read_us: [3_000, 3_000], sync_us: [1_000, 1_000], ..Scenario::default() }
}

#[test]
fn messages_of_a_step_are_sent_after_its_reads() {
    let ran = slow_read_scenario(vec![
        scripted_request(10, 1, "vote", 7),
        scripted_request(30, 1, "vote", 8),
    ])
    .run();
    // The cell is empty the first time, but finding that out still takes a read.
    assert_eq!(ran.responses()[&0].0, 14_000, "a read and a sync");
    assert_eq!(ran.responses()[&1].0, 33_000, "a read");
    let reads: Vec<_> =
        ran.lines_for("disk", "n1").into_iter().filter(|line| line["do"] == "read").collect();
    let shown = |line: &Value| (line["t"].clone(), line["due"].clone(), line["bytes"].clone());
    let row = |t: u64, due: u64, bytes: u64| (json!(t), json!(due), json!(bytes));
    assert_eq!(
        reads.iter().map(shown).collect::<Vec<_>>(),
        [row(10_000_000, 13_000_000, 0), row(30_000_000, 33_000_000, 8)]
    );
}

#[test]
fn inputs_during_a_read_are_queued_in_order() {
    // A timer, messages and a sync completion all occur during the read.
    let lines = vec![
        scripted_request(8, 1, "ring", 4),
        scripted_request(9, 1, "put", 1),
        scripted_request(10, 1, "vote", 7),
        scripted_request(11, 1, "get", 0),
        scripted_request(12, 1, "put", 2),
        scripted_request(40, 1, "get", 0),
    ];
    let ran = Scenario { sync_us: [2_000, 2_000], ..slow_read_scenario(lines) }.run();
    let free_ns = 13_000_000;
    let of_node = |kind: &str| ran.lines_for(kind, "n1");
    let heard = |name: &str| {
        let lines = ran.trace_lines();
        let is_it = |line: &Value| {
            line["k"] == "recv"
                && line["a"] == "n1"
                && lines[usize::try_from(line["of"].as_u64().unwrap()).unwrap()]["name"] == name
        };
        let times: Vec<_> = lines.iter().filter(|line| is_it(line)).collect();
        times.iter().map(|line| line["t"].as_u64().unwrap()).collect::<Vec<_>>()
    };
    assert_eq!(heard("get"), [free_ns, 40_000_000]);
    assert_eq!(heard("put"), [9_000_000, free_ns]);
    let order: Vec<_> = ran
        .trace_lines()
        .into_iter()
        .filter(|line| line["a"] == "n1" && line["t"] == free_ns)
        .filter(|line| ["recv", "timer"].contains(&line["k"].as_str().unwrap()))
        .map(|line| line["k"].clone())
        .collect();
    // The get arrived at 11 ms. The put and the timer were both due at 12 ms, but the timer was
    // armed first.
    assert_eq!(order, ["recv", "timer", "recv"]);
    let synced: Vec<_> =
        of_node("disk").into_iter().filter(|line| line["do"] == "synced").collect();
    assert_eq!(synced[0]["t"], 11_000_000, "the sync of the first put ends in the read");
    assert_eq!(ran.responses()[&1].0, 13_000, "and its node hears of it afterwards");
    assert_eq!(ran.responses()[&3].1, json!(1), "the get comes before the second put");
    assert_eq!(ran.responses().len(), 5, "all but the timer are answered");
}

#[test]
fn kill_aborts_the_read_and_drops_queued_inputs() {
    let lines = vec![
        scripted_request(10, 1, "vote", 7),
        scripted_request(11, 1, "get", 0),
        scripted_request(50, 1, "vote", 8),
    ];
    let events = vec![kill_fault(12, 8, &["n1"], false)];
    let ran = Scenario { events, ..slow_read_scenario(lines) }.run();
    assert_eq!(ran.responses().into_keys().collect::<Vec<_>>(), [2]);
    assert_eq!(ran.message_outcomes("get", "n1"), [(0, 12_000, "down".to_owned())]);
    let writes = ran.lines_for("disk", "n1").into_iter().filter(|line| line["do"] == "write");
    assert_eq!(writes.map(|line| line["t"].clone()).collect::<Vec<_>>(), [json!(10_000_000)]);
    // The vote was written before the kill, and a kill without power loss loses no writes.
    assert_eq!(ran.responses()[&2].1, json!(7));
}

#[test]
fn recovery_lasts_as_long_as_its_reads() {
    let lines = vec![
        scripted_request(10, 1, "put", 5),
        scripted_request(30, 1, "get", 0),
        scripted_request(32, 1, "get", 1),
    ];
    let events = vec![kill_fault(20, 10, &["n1"], false)];
    let ran = Scenario { events, ..slow_read_scenario(lines) }.run();
    // The node restarts at 30 ms and loads its log with a single read.
    let [first, second] = [1, 2].map(|line| ran.responses()[&line].clone());
    assert_eq!((first, second), ((33_000, json!(5)), (33_000, json!(5))));
}

#[test]
fn later_partition_does_not_affect_queued_messages() {
    let lines = vec![
        scripted_request(10, 1, "vote", 7),
        scripted_request(11, 0, "pass", 3),
        scripted_request(12, 0, "pass", 4),
    ];
    let events = vec![crate::fixture::partition_fault(11, 500, json!([["n0"], ["n1", "n2"]]))];
    let stage = Scenario { events, ..slow_read_scenario(lines) };
    let stage = Scenario { latency_us: 0, ..stage };
    let ran = stage.run();
    let fates = ran.message_outcomes("ping", "n1");
    // On a tie the fault goes first, because it was scheduled earlier.
    assert_eq!(fates, [(3, 11_000, "cut".to_owned()), (4, 12_000, "cut".to_owned())]);
    let events = vec![crate::fixture::partition_fault(12, 500, json!([["n0"], ["n1", "n2"]]))];
    let ran = Scenario { events, ..stage }.run();
    let fates = ran.message_outcomes("ping", "n1");
    assert_eq!(fates, [(4, 12_000, "cut".to_owned()), (3, 13_000, "recv".to_owned())]);
}

#[test]
fn inbox_is_not_carried_over_to_the_next_incarnation() {
    // The node is killed and restarted before the read would have finished.
    let lines = vec![
        scripted_request(10, 1, "vote", 7),
        scripted_request(11, 1, "put", 5),
        scripted_request(40, 1, "get", 0),
    ];
    for for_ms in [0, 1] {
        let events = vec![kill_fault(12, for_ms, &["n1"], false)];
        let ran =
            Scenario { events, read_us: [9_000, 9_000], ..slow_read_scenario(lines.clone()) }.run();
        assert_eq!(ran.message_outcomes("put", "n1"), [(5, 12_000, "down".to_owned())]);
        assert_eq!(ran.responses().into_iter().collect::<Vec<_>>(), [(2, (40_000, json!(0)))]);
    }
}

#[test]
fn input_due_at_the_end_of_a_read_follows_queued_inputs() {
    // The ping has a latency of 3 ms and is due exactly when the read finishes.
    let lines = vec![
        scripted_request(10, 1, "vote", 7),
        scripted_request(10, 0, "pass", 4),
        scripted_request(11, 1, "get", 0),
    ];
    let ran = Scenario { latency_us: 3_000, ..slow_read_scenario(lines) }.run();
    let heard = ran.lines_for("recv", "n1");
    let lines = ran.trace_lines();
    let names: Vec<_> = heard
        .iter()
        .map(|line| lines[usize::try_from(line["of"].as_u64().unwrap()).unwrap()]["name"].clone())
        .collect();
    assert_eq!(names, ["vote", "get", "ping"]);
}

#[test]
fn each_read_has_a_latency_keyed_by_its_cause() {
    let ran = slow_read_scenario(vec![scripted_request(10, 1, "check", 0)]).run();
    assert_eq!(ran.responses()[&0].0, 16_000, "two reads");
    let second = |first: &str| {
        let lines = vec![scripted_request(10, 1, first, 0), scripted_request(50, 1, "check", 0)];
        Scenario { read_us: [1, 9_000], ..slow_read_scenario(lines) }.run().responses()[&1].0
    };
    assert_eq!(second("check"), second("get"), "another read before changes nothing");
    let both = vec![scripted_request(10, 1, "check", 0), scripted_request(10, 2, "check", 0)];
    let answers = Scenario { read_us: [1, 9_000], ..slow_read_scenario(both) }.run().responses();
    assert_ne!(answers[&0].0, answers[&1].0, "two causes at one moment");
    let stage = |seed: u64| Scenario {
        seed,
        read_us: [1, 9_000],
        ..slow_read_scenario(vec![scripted_request(10, 1, "check", 0)])
    };
    assert_ne!(stage(1).run().responses(), stage(2).run().responses());
}

#[test]
fn findings_of_an_interrupted_step_are_reported() {
    // The read is interrupted by a kill or by the end of the run.
    let lines = vec![scripted_request(10, 1, "check", 5)];
    let events = vec![kill_fault(12, 8, &["n1"], false)];
    for stage in [
        Scenario { events, ..slow_read_scenario(lines.clone()) },
        Scenario { end_us: 12_000, ..slow_read_scenario(lines) },
    ] {
        let ran = stage.run();
        let codes: Vec<_> = ran.report.findings.iter().map(|(_, f)| f.code).collect();
        assert_eq!(codes, ["always"]);
    }
    let ran = slow_read_scenario(vec![scripted_request(10, 1, "check", 42)]).run();
    let codes: Vec<_> = ran.report.findings.iter().map(|(_, f)| f.code).collect();
    assert_eq!(codes, ["SQ06"], "a step that panicked has said nothing");
    assert!(ran.lines_for("disk", "n1").is_empty());
}

#[test]
fn power_loss_during_a_read_preserves_synced_data() {
    // The put's sync completes at 11.5 ms. Power is lost at 13 ms, while n1 is still reading.
    let lines = vec![
        scripted_request(10, 1, "put", 5),
        scripted_request(11, 1, "vote", 7),
        scripted_request(40, 1, "get", 0),
    ];
    let events = vec![kill_fault(13, 8, &["n1"], true)];
    let ran = Scenario { events, sync_us: [1_500, 1_500], ..slow_read_scenario(lines) }.run();
    assert_eq!(ran.responses().into_iter().collect::<Vec<_>>(), [(2, (40_000, json!(5)))]);
}

#[test]
fn observing_or_forking_does_not_change_a_run_with_reads() {
    let requests = (0..60)
        .map(|n| scripted_request(n * 2, 1, if n % 3 == 0 { "put" } else { "vote" }, n))
        .collect();
    let events = vec![kill_fault(31, 9, &["n1"], true), kill_fault(71, 9, &["n1"], false)];
    let stage = Scenario { requests, events, read_us: [100, 3_000], ..Scenario::default() };
    let observed = stage.run();
    assert_eq!(stage.world().run().hash, observed.report.hash);
    for at_ms in [5, 7, 33, 41, 80] {
        let mut world = stage.world();
        world.boot();
        world.run_until(at_ms * 1_000_000);
        let forked = world.fork().expect("keepers can be cloned").run_to_completion();
        assert_eq!(forked.hash, observed.report.hash, "forked at {at_ms} ms");
    }
}
