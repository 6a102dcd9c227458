//! The latency cost of the release rule, and how much a node saves by declaring which write a
//! response depends on.

use crate::fixture::{Scenario, scripted_request};

/// Returns the p99 read latency in µs, with one node, 10% writes, one operation per ms and 4 ms
/// syncs.
fn p99_read_latency_us(read: &str) -> u64 {
    let words = (0..3_000_u64).map(|i| {
        let key = squall_node::mix(i) % 500;
        let is_write = squall_node::mix(i ^ 0x77).is_multiple_of(10);
        (i + 10, if is_write { "put" } else { read }, key)
    });
    let lines: Vec<_> = words.map(|(at, word, key)| scripted_request(at, 0, word, key)).collect();
    let stage =
        Scenario { nodes: 1, requests: lines.clone(), end_us: 4_000_000, ..Scenario::default() };
    let answers = stage.run().responses();
    let reads = answers.iter().filter_map(|(&line, &(at_us, _))| {
        let line = &lines[usize::try_from(line).unwrap()];
        (line.name == read).then(|| at_us - line.at_us)
    });
    let mut times: Vec<u64> = reads.collect();
    times.sort_unstable();
    assert!(times.len() > 2_500, "reads are answered: {}", times.len());
    times[times.len() * 99 / 100]
}

#[test]
fn read_of_old_data_does_not_wait_for_an_unrelated_sync() {
    let (after, plain) = (p99_read_latency_us("get-one"), p99_read_latency_us("get"));
    println!("read p99 at 4 ms sync: reply_after {after} µs, reply {plain} µs");
    assert!(after <= 1_000, "reply_after: {after} µs");
    assert!(plain >= 3_000, "reply: {plain} µs");
}
