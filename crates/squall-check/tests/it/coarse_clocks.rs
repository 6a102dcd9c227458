//! Histories recorded with a clock so coarse that several events share a timestamp.

use squall_check::Verdict;
use squall_check::checkers::{self, CheckSettings};
use squall_history::formats;

use crate::formats::Rng;

/// Simulates register operations at exact times, and records them with a clock resolution of
/// `tick`.
fn generate_lines(seed: u64, tick: usize) -> String {
    let mut random = Rng(seed);
    let mut free_from = [0; 3];
    let mut ops = Vec::new();
    for _ in 0..24 {
        let client = random.below(3);
        let begin = free_from[client] + random.below(20);
        let effect = begin + random.below(30);
        let end = effect + random.below(30);
        free_from[client] = end + 1;
        ops.push((effect, client, begin, end, random.below(2) == 0));
    }
    ops.sort_unstable();
    let (mut value, mut text) = (0, String::new());
    for (number, (_, client, begin, end, writes)) in ops.into_iter().enumerate() {
        let f = if writes { "write" } else { "read" };
        value = if writes { number + 1 } else { value };
        let (begin, end) = (begin / tick, end / tick);
        text.push_str(&format!(
            "{{\"process\":{client},\"f\":\"{f}\",\"value\":{value},\"start\":{begin},\
             \"end\":{end}}}\n"
        ));
    }
    text
}

/// Returns the verdict, and whether it depends on the order of events with equal timestamps.
fn check_text(text: &str) -> (Verdict, bool) {
    let format = formats::detect(text.as_bytes()).expect("a form");
    let mut history = (format.read)(text.as_bytes()).expect("a history").history;
    let checker = checkers::find("register").expect("a checker");
    checker.normalize(&mut history);
    let mut reading = CheckSettings::standard().infer_from(&history);
    reading.registers.initial = vec![(squall_history::Value::Nil, 0.into())];
    let verdict = checker.check_history(&history, &reading).verdict;
    (verdict, verdict == Verdict::Broken && checker.depends_on_timestamp_ties(&history, &reading))
}

#[test]
fn coarse_clock_does_not_break_a_valid_history() {
    let mut asked = 0;
    for seed in 0..400 {
        assert_eq!(check_text(&generate_lines(seed, 1)), (Verdict::Held, false), "seed {seed}");
        let (verdict, depends) = check_text(&generate_lines(seed, 25));
        assert!(verdict == Verdict::Held || depends, "seed {seed}:\n{}", generate_lines(seed, 25));
        asked += u32::from(depends);
    }
    assert!((1..200).contains(&asked), "{asked}");
}

#[test]
fn client_operations_with_equal_timestamps_keep_their_order() {
    let lines = |read: u32| {
        format!(
            "{{\"process\":0,\"f\":\"write\",\"value\":1,\"start\":1,\"end\":1}}\n\
             {{\"process\":0,\"f\":\"write\",\"value\":2,\"start\":1,\"end\":2}}\n\
             {{\"process\":0,\"f\":\"read\",\"value\":{read},\"start\":2,\"end\":3}}\n"
        )
    };
    assert_eq!(check_text(&lines(2)), (Verdict::Held, false));
    assert_eq!(check_text(&lines(1)), (Verdict::Broken, false));
}
