//! Tests workers, leases and completion feeds under every kind of fault, over many seeds.

use serde_json::{Value, json};
use squall_node::{Random, code, draw_key};
use squall_world::faults::FAULTS;

use crate::board::Word;
use crate::clients::{CUT, Person, Told, word};
use crate::stage::Stage;

const SEEDS: u64 = 100;
const JOBS: u64 = 12;
const LEASE_MS: u64 = 900;
const MAIN_MS: u64 = 6_000;
const KINDS: [&str; 9] = [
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
fn faults(seed: u64, nodes: &[String]) -> Vec<Value> {
    let mut random = Random::new(draw_key(seed, 1, 2, 3));
    let mut at_ms = 800;
    let mut events = Vec::new();
    while at_ms < MAIN_MS - 1_500 {
        let name = random.pick(&KINDS).copied().unwrap();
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
fn producer(node: usize) -> Person {
    let mut job = 0;
    Person::new(node, move |told| {
        let is_put = told.is_some_and(|told| told.answer.is_ok());
        job += u64::from(is_put);
        (job < JOBS).then(|| (if is_put { 300 } else { 50 }, word("put", &[job])))
    })
}

/// Returns a client that takes jobs and completes them. It abandons one job in three, and
/// occasionally disconnects.
fn worker(who: usize, seed: u64) -> Person {
    let mut random = Random::new(draw_key(seed, 4, who as u64, 5));
    let mut ticket = who as u64 * 1_000_000;
    // Some workers block for a long time, while others poll.
    let wait_ms = if who.is_multiple_of(2) { 30_000 } else { 150 };
    Person::new(who % 3, move |told| {
        ticket += 1;
        let take = word("take", &[wait_ms, LEASE_MS, ticket]);
        let Some(Told { asked, answer, told_ms, .. }) = told else { return Some((0, take)) };
        match (asked.0.as_ref(), answer) {
            ("take", Ok(Word(_, jobs))) if *told_ms > MAIN_MS || random.below(3) > 0 => {
                Some((random.range(1..100), word("done", &jobs[..])))
            }
            // The request may or may not have taken effect, so retry it.
            ("done", Err(0 | 11 | 14)) => Some((20, asked.clone())),
            ("take", Ok(_)) if random.below(4) == 0 => Some((5, word("bye", &[]))),
            _ => Some((20, take)),
        }
    })
}

fn reader(node: usize) -> Person {
    let mut from = 0;
    Person::new(node, move |told| {
        if let Some(Told { answer: Ok(news), .. }) = told {
            from += news.1.len() as u64;
        }
        Some((10, word("news", &[30_000, from])))
    })
}

fn run(seed: u64) -> (Vec<Told>, u64) {
    let (main_ms, calm_ms, is_once) = (MAIN_MS, 6_000, false);
    let mut stage = Stage { seed, nodes: 3, events: Vec::new(), main_ms, calm_ms, is_once };
    stage.events = faults(seed, &stage.names());
    let workers = (0..4).map(|who| worker(who, seed));
    // One worker has a short timeout.
    let workers = workers.zip([60_000, 250, 60_000, 60_000]).map(|(it, ms)| it.with_patience(ms));
    let last = Person::with_script(0, &[(MAIN_MS + calm_ms - 100, "used", &[])]);
    let people = workers.chain([producer(1), reader(0), reader(2), last]).collect();
    let (told, report) = stage.run(people);
    (told, report.hash)
}

#[test]
fn every_job_completes_once_and_no_lease_ends_early() {
    for seed in 0..SEEDS {
        let (told, _) = run(seed);
        for who in [5, 6] {
            let news = told.iter().filter(|told| told.who == Some(who));
            let mut news: Vec<u64> =
                news.filter_map(|told| told.answer.clone().ok()).flat_map(|it| it.1).collect();
            news.sort_unstable();
            let all: Vec<u64> = (0..JOBS).collect();
            assert_eq!(news, all, "seed {seed}, {who}: {}", show(&told));
        }
        check_leases(seed, &told);
        check_refusals(seed, &told);
    }
}

/// Checks that a job is redelivered only after its lease has expired or its holder has
/// disconnected. Clocks may run up to 10% fast.
fn check_leases(seed: u64, told: &[Told]) {
    let is_taken = |told: &&Told| told.answer.as_ref().is_ok_and(|it| it.0 == "taken");
    let taken: Vec<&Told> = told.iter().filter(is_taken).collect();
    for (at, later) in taken.iter().enumerate() {
        // If the requests overlap, the later response may belong to the earlier lease.
        let same = |it: &&&Told| it.answer == later.answer && it.told_ms <= later.asked_ms;
        let Some(earlier) = taken[..at].iter().rfind(same) else { continue };
        let ends = |it: &Told| match it.who {
            None => it.node == earlier.node,
            who => who == earlier.who && (it.answer == Err(CUT) || it.asked.0 == "bye"),
        };
        if told.iter().any(|it| ends(it) && it.told_ms >= earlier.told_ms) {
            continue;
        }
        let least_ms = earlier.asked_ms + LEASE_MS * 9 / 10 - 1;
        assert!(later.told_ms >= least_ms, "seed {seed}: {earlier:?} {later:?}");
    }
}

/// Checks that a `take` rejected with `NOT_YET` never takes a job, even later.
fn check_refusals(seed: u64, told: &[Told]) {
    let used = told.iter().find(|told| told.asked.0 == "used").unwrap();
    let Ok(Word(_, used)) = &used.answer else { panic!("seed {seed}: {}", show(told)) };
    for it in told.iter().filter(|told| told.answer == Err(code::NOT_YET)) {
        let is_used = it.asked.0 == "take" && used.contains(&it.asked.1[2]);
        assert!(!is_used, "seed {seed}: {it:?} {}", show(told));
    }
}

#[test]
fn the_same_seed_gives_the_same_run() {
    for seed in 0..3 {
        assert_eq!(run(seed), run(seed));
    }
}

/// Formats all requests and their outcomes, one per line.
fn show(told: &[Told]) -> String {
    let line = |it: &Told| {
        let answer = match &it.answer {
            Ok(Word(name, numbers)) => format!("{name} {numbers:?}"),
            Err(code) => format!("error {code}"),
        };
        let (Word(name, numbers), Told { node, asked_ms, told_ms, .. }) = (&it.asked, it);
        let who = it.who.map_or_else(String::new, |who| format!("c{who} to "));
        format!("{asked_ms} to {told_ms} ms: {who}n{node} {name} {numbers:?}: {answer}\n")
    };
    told.iter().map(line).collect()
}
