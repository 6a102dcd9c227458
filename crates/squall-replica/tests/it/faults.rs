//! Tests workers, leases and completion feeds under every kind of fault, over many seeds.

use serde_json::{Value, json};
use squall_node::{Random, code, draw_key};
use squall_world::faults::FAULTS;

use crate::board::BoardMessage;
use crate::clients::{CompletedRequest, DISCONNECTED, SimClient, board_message};
use crate::scenario::Scenario;

const SEEDS: u64 = 100;
const JOBS: u64 = 12;
const LEASE_MS: u64 = 900;
const MAIN_PHASE_MS: u64 = 6_000;
const FAULT_KINDS: [&str; 9] = [
    "partition",
    "partition-one-way",
    "kill",
    "pause",
    "drop",
    "dup",
    "delay",
    "clock-skew",
    "disk",
];

/// Returns a sequence of non-overlapping faults, each lasting up to 1.2 s.
fn random_faults(seed: u64, nodes: &[String]) -> Vec<Value> {
    let mut random = Random::new(draw_key(seed, 1, 2, 3));
    let mut at_ms = 800;
    let mut events = Vec::new();
    while at_ms < MAIN_PHASE_MS - 1_500 {
        let name = random.pick(&FAULT_KINDS).copied().unwrap();
        let fault = FAULTS.iter().find(|fault| fault.name == name).unwrap();
        let mut event = (fault.draw)(&mut random, nodes);
        let for_ms = random.range(100..1_200);
        event["do"] = json!(name);
        (event["at_us"], event["for_us"]) = (json!(at_ms * 1_000), json!(for_ms * 1_000));
        events.push(event);
        at_ms += for_ms + random.range(50..500);
    }
    events
}

/// Returns a client that puts jobs, retrying each until it is acknowledged.
fn producer_client(node: usize) -> SimClient {
    let mut job = 0;
    SimClient::new(node, move |told| {
        let is_put = told.is_some_and(|told| told.response.is_ok());
        job += u64::from(is_put);
        (job < JOBS).then(|| (if is_put { 300 } else { 50 }, board_message("put", &[job])))
    })
}

/// Returns a client that takes jobs and completes them. It abandons one job in three, and
/// occasionally disconnects.
fn worker_client(who: usize, seed: u64) -> SimClient {
    let mut random = Random::new(draw_key(seed, 4, who as u64, 5));
    let mut ticket = who as u64 * 1_000_000;
    // Some workers block for a long time, while others poll.
    let wait_ms = if who.is_multiple_of(2) { 30_000 } else { 150 };
    SimClient::new(who % 3, move |told| {
        ticket += 1;
        let take = board_message("take", &[wait_ms, LEASE_MS, ticket]);
        let Some(CompletedRequest { request, response, completed_ms, .. }) = told else {
            return Some((0, take));
        };
        match (request.0.as_ref(), response) {
            ("take", Ok(BoardMessage(_, jobs)))
                if *completed_ms > MAIN_PHASE_MS || random.below(3) > 0 =>
            {
                Some((random.range(1..100), board_message("done", &jobs[..])))
            }
            // The request may or may not have taken effect, so retry it.
            ("done", Err(0 | 11 | 14)) => Some((20, request.clone())),
            ("take", Ok(_)) if random.below(4) == 0 => Some((5, board_message("bye", &[]))),
            _ => Some((20, take)),
        }
    })
}

fn reader_client(node: usize) -> SimClient {
    let mut from = 0;
    SimClient::new(node, move |told| {
        if let Some(CompletedRequest { response: Ok(news), .. }) = told {
            from += news.1.len() as u64;
        }
        Some((10, board_message("news", &[30_000, from])))
    })
}

fn run(seed: u64) -> (Vec<CompletedRequest>, u64) {
    let (fault_phase_ms, recovery_phase_ms, never_duplicates) = (MAIN_PHASE_MS, 6_000, false);
    let mut stage = Scenario {
        seed,
        nodes: 3,
        events: Vec::new(),
        fault_phase_ms,
        recovery_phase_ms,
        never_duplicates,
    };
    stage.events = random_faults(seed, &stage.node_names());
    let workers = (0..4).map(|who| worker_client(who, seed));
    // One worker has a short timeout.
    let workers = workers.zip([60_000, 250, 60_000, 60_000]).map(|(it, ms)| it.with_timeout(ms));
    let last = SimClient::with_script(0, &[(MAIN_PHASE_MS + recovery_phase_ms - 100, "used", &[])]);
    let people =
        workers.chain([producer_client(1), reader_client(0), reader_client(2), last]).collect();
    let (told, report) = stage.run(people);
    (told, report.hash)
}

#[test]
fn every_job_completes_once_and_no_lease_ends_early() {
    for seed in 0..SEEDS {
        let (told, _) = run(seed);
        for who in [5, 6] {
            let news = told.iter().filter(|told| told.client == Some(who));
            let mut news: Vec<u64> =
                news.filter_map(|told| told.response.clone().ok()).flat_map(|it| it.1).collect();
            news.sort_unstable();
            let all: Vec<u64> = (0..JOBS).collect();
            assert_eq!(news, all, "seed {seed}, {who}: {}", format_history(&told));
        }
        check_leases(seed, &told);
        check_refusals(seed, &told);
    }
}

/// Checks that a job is redelivered only after its lease has expired or its holder has
/// disconnected. Clocks may run up to 10% fast.
fn check_leases(seed: u64, told: &[CompletedRequest]) {
    let is_taken =
        |told: &&CompletedRequest| told.response.as_ref().is_ok_and(|it| it.0 == "taken");
    let taken: Vec<&CompletedRequest> = told.iter().filter(is_taken).collect();
    for (at, later) in taken.iter().enumerate() {
        // If the requests overlap, the later response may belong to the earlier lease.
        let same = |it: &&&CompletedRequest| {
            it.response == later.response && it.completed_ms <= later.sent_ms
        };
        let Some(earlier) = taken[..at].iter().rfind(same) else { continue };
        let ends = |it: &CompletedRequest| match it.client {
            None => it.node == earlier.node,
            who => {
                who == earlier.client && (it.response == Err(DISCONNECTED) || it.request.0 == "bye")
            }
        };
        if told.iter().any(|it| ends(it) && it.completed_ms >= earlier.completed_ms) {
            continue;
        }
        let least_ms = earlier.sent_ms + LEASE_MS * 9 / 10 - 1;
        assert!(later.completed_ms >= least_ms, "seed {seed}: {earlier:?} {later:?}");
    }
}

/// Checks that a `take` rejected with `NOT_YET` never takes a job, even later.
fn check_refusals(seed: u64, told: &[CompletedRequest]) {
    let used = told.iter().find(|told| told.request.0 == "used").unwrap();
    let Ok(BoardMessage(_, used)) = &used.response else {
        panic!("seed {seed}: {}", format_history(told))
    };
    for it in told.iter().filter(|told| told.response == Err(code::NOT_YET)) {
        let is_used = it.request.0 == "take" && used.contains(&it.request.1[2]);
        assert!(!is_used, "seed {seed}: {it:?} {}", format_history(told));
    }
}

#[test]
fn the_same_seed_gives_the_same_run() {
    for seed in 0..3 {
        assert_eq!(run(seed), run(seed));
    }
}

/// Formats all requests and their outcomes, one per line.
fn format_history(told: &[CompletedRequest]) -> String {
    let line = |it: &CompletedRequest| {
        let answer = match &it.response {
            Ok(BoardMessage(name, numbers)) => format!("{name} {numbers:?}"),
            Err(code) => format!("error {code}"),
        };
        let (BoardMessage(name, numbers), CompletedRequest { node, sent_ms, completed_ms, .. }) =
            (&it.request, it);
        let who = it.client.map_or_else(String::new, |who| format!("c{who} to "));
        format!("{sent_ms} to {completed_ms} ms: {who}n{node} {name} {numbers:?}: {answer}\n")
    };
    told.iter().map(line).collect()
}
