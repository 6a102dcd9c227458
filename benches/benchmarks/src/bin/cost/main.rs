//! Measures the checkers' wall time at 10 k, 100 k and 1 M operations.
//!
//! `cargo run --release -p squall-benchmarks --bin cost [OPERATIONS…]` prints a row per checker and
//! size: name, operations, milliseconds, verdict.
//!
//! - `… cost case NAME` checks one of the scorecard's cases, and prints the milliseconds, the
//!   megabytes used in addition to the history, and the verdict.
//! - `… cost judge FILE` reads and checks a file as `squall check` does, and times each step.
//! - `… cost write NAME FILE [OPERATIONS]` writes a case's history to a file. `OPERATIONS` sets the
//!   length of transaction histories.

#![expect(clippy::print_stdout, reason = "the benchmark prints a table")]
#![allow(clippy::disallowed_methods, reason = "a benchmark needs a clock")]

mod cases;
mod file;
mod histories;
mod transactions;

use std::time::Instant;

use squall_check::{Outcome, isolation, kafka, linear, set_full, unique_ids};
use squall_history::formats::edn;
use squall_history::{History, jsonl};

use crate::histories::{
    RegisterParams, generate_id_history, generate_log_history, generate_register_history,
    generate_set_history,
};
use crate::transactions::{InjectedBug, transaction_history};

fn time_checker(
    name: &str,
    operations: usize,
    history: &History,
    check: impl Fn(&History) -> Outcome,
) {
    let begin = Instant::now();
    let outcome = check(history);
    let ms = begin.elapsed().as_secs_f64() * 1_000.0;
    println!("{name:24} {operations:>9} {ms:>9.2} ms  {}", outcome.verdict.as_str());
}

fn write_history(name: &str, path: &str, count: Option<usize>) {
    cases::write_case_history(name, path, count).expect("the output file is writable");
}

fn main() {
    let words: Vec<String> = std::env::args().skip(1).collect();
    match &words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["case", name] => return cases::run_case(name),
        ["judge", path] => return file::check_file(path),
        ["write", name, path] => return write_history(name, path, None),
        ["write", name, path, count] => {
            let count = count.parse().expect("OPERATIONS must be a number");
            return write_history(name, path, Some(count));
        }
        _ => {}
    }
    let mut sizes: Vec<usize> = std::env::args().skip(1).filter_map(|n| n.parse().ok()).collect();
    if sizes.is_empty() {
        sizes = vec![10_000, 100_000, 1_000_000];
    }
    let options =
        linear::Options { nil_read: linear::NilRead::Initial, ..linear::Options::register() };
    for &size in &sizes {
        for (name, clients, unknown_per_thousand) in
            [("register", 10, 0), ("register-1%-unknown", 10, 10), ("register-100-clients", 100, 0)]
        {
            let shape = RegisterParams { clients, unknown_per_thousand, ..RegisterParams::DEFAULT };
            let history = generate_register_history(size, shape);
            time_checker(name, size, &history, |history| linear::check(history, &options));
        }
        let history = generate_register_history(size, RegisterParams::DEFAULT);
        for (name, text) in [("jsonl", jsonl::write(&history)), ("edn", edn::write(&history))] {
            let begin = Instant::now();
            let read = match name {
                "jsonl" => jsonl::read(text.as_bytes()),
                _ => edn::read(text.as_bytes()),
            };
            let (ms, mb) = (begin.elapsed().as_millis(), text.len() >> 20);
            let events = read.expect("a serialized history can be parsed").history.events.len();
            println!("read {name:19} {size:>9} {ms:>7} ms  {mb} MiB, {events} events");
        }
        time_checker("set-full", size, &generate_set_history(size), |history| {
            set_full::check(history, &set_full::Options::broadcast())
        });
        for (name, flaw) in [
            ("list-append", InjectedBug::None),
            ("list-append-stale", InjectedBug::StaleOneIn(1_000)),
            ("list-append-half-stale", InjectedBug::StaleOneIn(2)),
        ] {
            time_checker(name, size, &transaction_history(size, 10, flaw, false), |history| {
                isolation::list_append(history, &isolation::Options::strict_serializable())
            });
        }
        let options = isolation::Options::strict_serializable();
        let usual = isolation::Registers::standard();
        let assuming = isolation::Registers { linearizable_keys: true, ..usual.clone() };
        for (name, flaw, registers) in [
            ("rw-register", InjectedBug::None, &usual),
            ("rw-register-linearizable", InjectedBug::None, &assuming),
            ("rw-register-stale", InjectedBug::StaleOneIn(1_000), &usual),
        ] {
            time_checker(name, size, &transaction_history(size, 10, flaw, true), |history| {
                isolation::rw_register(history, &options, registers)
            });
        }
        time_checker("kafka", size, &generate_log_history(size), |history| {
            kafka::check(history, &kafka::Options::default())
        });
        time_checker("unique-ids", size, &generate_id_history(size), |history| {
            unique_ids::check(history, &unique_ids::Options::default())
        });
    }
}
