//! Scenarios for blocking requests: waiting clients are served in order, and never too early.

use serde_json::{Value, json};
use squall_node::code;

use crate::clients::{CompletedRequest, SimClient, board_message};
use crate::scenario::Scenario;

/// Returns a three-node cluster, which elects a leader well within the first second.
pub(crate) fn three_node_scenario(events: Vec<Value>) -> Scenario {
    Scenario {
        seed: 1,
        nodes: 3,
        events,
        fault_phase_ms: 20_000,
        recovery_phase_ms: 2_000,
        never_duplicates: true,
    }
}

fn kill_event(node: &str, at_ms: u64) -> Value {
    json!({ "at_us": at_ms * 1_000, "do": "kill", "for_us": 3_000_000, "kind": "one",
            "nodes": [node], "power": true })
}

/// Returns the responses that a client received, in order: the time, and the job or error code.
pub(crate) fn client_responses(
    told: &[CompletedRequest],
    who: usize,
) -> Vec<(u64, Result<u64, u64>)> {
    let mine = told.iter().filter(|told| told.client == Some(who));
    let job =
        |answer: &Result<crate::board::BoardMessage, u64>| answer.clone().map(|word| word.1[0]);
    mine.map(|told| (told.completed_ms, job(&told.response))).collect()
}

#[test]
fn waiting_clients_are_served_in_arrival_order() {
    // Trying every node covers both the leader and the followers.
    for node in 0..3 {
        let waiter =
            |at: u64| SimClient::with_script(node, &[(2_000 + at, "take", &[10_000, 60_000])]);
        let mut people: Vec<SimClient> = [3, 1, 2, 0].map(|place| waiter(place * 10)).into();
        let puts = [5_000, 5_500, 6_000, 6_500].map(|at| (at, "put", &[7_u64][..]));
        let jobs: [&[u64]; 4] = [&[10], &[11], &[12], &[13]];
        let lines: Vec<_> =
            puts.into_iter().zip(jobs).map(|((at, name, _), job)| (at, name, job)).collect();
        people.push(SimClient::with_script((node + 1) % 3, &lines));
        let (told, _) = three_node_scenario(Vec::new()).run(people);
        for (who, job) in [(3, 10), (1, 11), (2, 12), (0, 13)] {
            let (told_ms, got) = client_responses(&told, who)[0];
            assert_eq!(got, Ok(job), "node {node}: {told:?}");
            let put_ms = 5_000 + 500 * (job - 10);
            assert!((put_ms..put_ms + 20).contains(&told_ms), "node {node}: {told:?}");
        }
    }
}

#[test]
fn wait_times_out_with_not_yet() {
    for node in 0..3 {
        let lines: &[(u64, &str, &[u64])] =
            &[(2_000, "take", &[1_500, 1_000]), (5_000, "take", &[0, 1_000])];
        let (told, report) =
            three_node_scenario(Vec::new()).run(vec![SimClient::with_script(node, lines)]);
        let heard = client_responses(&told, 0);
        assert_eq!([heard[0].1, heard[1].1], [Err(code::NOT_YET); 2], "node {node}");
        assert!((3_500..3_510).contains(&heard[0].0), "node {node}: {heard:?}");
        assert!((5_000..5_010).contains(&heard[1].0), "node {node}: {heard:?}");
        assert!(!report.marks.contains_key("replica: a member cannot connect to the leader"));
    }
}

#[test]
fn unfinished_job_is_redelivered_when_its_lease_expires() {
    for node in 0..3 {
        let first =
            SimClient::with_script(0, &[(2_000, "put", &[5]), (2_100, "take", &[0, 3_000])]);
        let second = SimClient::with_script(node, &[(2_500, "take", &[10_000, 1_000])]);
        let (told, _) = three_node_scenario(Vec::new()).run(vec![first, second]);
        let (told_ms, got) = client_responses(&told, 1)[0];
        assert_eq!(got, Ok(5));
        assert!((5_100..5_120).contains(&told_ms), "node {node}: {told:?}");
    }
}

#[test]
fn new_leader_does_not_expire_leases_early() {
    for seed in 0..12 {
        // While n2 is isolated the other nodes restart, and there is no leader for a while. One of
        // them then leads until it is killed, and n2 may succeed it.
        let alone = json!({ "at_us": 4_000_000, "do": "partition", "for_us": 4_000_000,
                            "kind": "groups", "groups": [["n2"], ["n0", "n1"]] });
        let restart = json!({ "at_us": 4_000_000, "do": "kill", "for_us": 2_500_000,
                              "kind": "some", "nodes": ["n0", "n1"], "power": true });
        let dead = if seed % 2 == 0 { "n0" } else { "n1" };
        let lines: &[(u64, &str, &[u64])] = &[(2_000, "put", &[5]), (10_000, "take", &[0, 4_000])];
        let mut people = vec![SimClient::with_script(2, lines)];
        for node in 0..3 {
            people.push(SimClient::with_script(node, &[(11_900, "take", &[7_000, 9_000])]));
        }
        let stage = Scenario {
            seed,
            ..three_node_scenario(vec![alone, restart, kill_event(dead, 10_500)])
        };
        let (told, _) = stage.run(people);
        assert_eq!(client_responses(&told, 0)[1].1, Ok(5), "seed {seed}: {told:?}");
        let again = told.iter().filter(|told| told.client > Some(0) && told.response.is_ok());
        let first_ms = again.map(|told| told.completed_ms).min().unwrap();
        assert!((14_000..16_500).contains(&first_ms), "seed {seed}: {told:?}");
    }
}

#[test]
fn leader_change_does_not_affect_waiting_clients() {
    // Kill each node in turn, so that one of the runs kills the leader.
    for dead in ["n0", "n1", "n2"] {
        let mut people = Vec::new();
        for node in 0..3 {
            let lines: &[(u64, &str, &[u64])] = &[(2_000, "take", &[15_000, 60_000])];
            people.push(SimClient::with_script(node, lines));
        }
        let jobs: &[(u64, &str, &[u64])] =
            &[(9_000, "put", &[1]), (9_010, "put", &[2]), (9_020, "put", &[3])];
        people.extend((0..3).map(|node| SimClient::with_script(node, jobs)));
        let (told, _) = three_node_scenario(vec![kill_event(dead, 4_000)]).run(people);
        let served: Vec<_> = told.iter().filter(|told| told.request.0 == "take").collect();
        let jobs = served.iter().filter(|told| told.response.is_ok()).count();
        // The client that was connected to the killed node gets an error.
        assert_eq!((served.len(), jobs), (3, 2), "{dead}: {told:?}");
        let is_quick =
            |told: &&&CompletedRequest| told.response.is_err() || told.completed_ms < 9_050;
        assert_eq!(served.iter().filter(is_quick).count(), 3, "{dead}: {told:?}");
    }
}

#[test]
fn partitioned_member_never_returns_not_yet() {
    for node in 0..3 {
        let others: Vec<_> = (0..3).filter(|other| *other != node).collect();
        let groups = json!([
            [format!("n{node}")],
            others.iter().map(|n| format!("n{n}")).collect::<Vec<_>>()
        ]);
        let cut = json!({ "at_us": 3_000_000, "do": "partition", "for_us": 6_000_000,
                          "kind": "groups", "groups": groups });
        // One job is completed and another is added while this node is partitioned.
        let lines: &[(u64, &str, &[u64])] = &[
            (2_500, "put", &[1]),
            (2_600, "take", &[0, 60_000]),
            (5_100, "done", &[1]),
            (5_200, "put", &[2]),
        ];
        let people = vec![
            SimClient::with_script(others[0], lines),
            SimClient::with_script(others[1], lines),
            SimClient::with_script(node, &[(6_000, "take", &[0, 1_000])]),
            SimClient::with_script(node, &[(6_000, "news", &[0, 0])]),
        ];
        let (told, _) = three_node_scenario(vec![cut]).run(people);
        for who in [2, 3] {
            let answer = client_responses(&told, who)[0].1;
            assert_ne!(answer, Err(code::NOT_YET), "node {node}, {who}: {told:?}");
        }
    }
}

#[test]
fn waiting_client_is_served_after_a_snapshot_is_installed() {
    for node in 0..3 {
        let others: Vec<_> = (0..3).filter(|other| *other != node).collect();
        let names: Vec<_> = others.iter().map(|other| format!("n{other}")).collect();
        let cut = json!({ "at_us": 3_000_000, "do": "partition", "for_us": 5_000_000,
                          "kind": "groups", "groups": [[format!("n{node}")], names] });
        let waiter = SimClient::with_script(node, &[(2_000, "take", &[15_000, 1_000])]);
        // One job, followed by enough entries to force log compaction.
        let mut count = 0;
        let producer = SimClient::new(others[0], move |told| {
            count += 1;
            let pause_ms = if told.is_none() { 5_000 } else { 2 };
            (count < 300).then(|| (pause_ms, board_message("put", &[1])))
        });
        let (told, _) = three_node_scenario(vec![cut]).run(vec![waiter, producer]);
        let (told_ms, got) = client_responses(&told, 0)[0];
        assert!(got.is_ok() && told_ms < 9_000, "node {node}: {got:?} {told_ms}");
    }
}

#[test]
fn subscriber_receives_each_batch_once() {
    for node in 0..3 {
        let mut from = 0;
        let reader = SimClient::new(node, move |told| {
            if let Some(CompletedRequest { response: Ok(news), .. }) = told {
                from += news.1.len() as u64;
            }
            Some((0, board_message("news", &[4_000, from])))
        });
        let mut work: Vec<(u64, &str, Vec<u64>)> = Vec::new();
        for job in 0..5 {
            work.push((2_000 + job * 700, "put", vec![job]));
            work.push((2_100 + job * 700, "take", vec![0, 9_000]));
            work.push((2_200 + job * 700, "done", vec![job]));
        }
        let lines: Vec<_> = work.iter().map(|(at, name, it)| (*at, *name, &it[..])).collect();
        let (told, _) =
            three_node_scenario(Vec::new()).run(vec![reader, SimClient::with_script(0, &lines)]);
        let news = told.iter().filter(|told| told.client == Some(0) && told.response.is_ok());
        let news: Vec<_> =
            news.map(|it| (it.completed_ms, it.response.clone().unwrap().1)).collect();
        assert_eq!(news.len(), 5, "node {node}: {told:?}");
        for ((at_ms, jobs), job) in news.into_iter().zip(0..) {
            assert_eq!(jobs, [job]);
            let done_ms = 2_200 + job * 700;
            assert!((done_ms..done_ms + 20).contains(&at_ms), "node {node}: {told:?}");
        }
    }
}
