//! Compares squall with other tools: the checkers' verdicts and speed on the same histories, Raft's
//! CPU time per entry in the same loop, and the simulators' speed under the same loads.
//!
//! | after `cargo run --release --` | subject |
//! |---|---|
//! | `transactions [HISTORIES]` | adya, on histories from its simulator |
//! | `registers [HISTORIES]` | porcupine-rs and todc-utils |
//! | `files FOLDER` | times both on real histories |
//! | `operations FOLDER` | input for porcupine/main.go |
//! | `large FILE` | adya, on one list-append history |
//! | `replication` | TiKV's raft |
//! | `simulators` | turmoil and madsim |
//!
//! `transactions` and `registers` print each kind of disagreement with its count and an example
//! seed, followed by a line of JSON. They exit with 1 if the code knows no reason for a
//! disagreement. `files`, `large`, `replication` and `simulators` print measurements instead.
#![allow(clippy::print_stdout, reason = "the benchmark prints its results")]

mod files;
mod registers;
mod replication;
mod simulators;
mod tally;
mod transactions;

use std::process::ExitCode;

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    match args.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["files", directory] => return files::run(directory, files::time_register, files::time_kv),
        ["operations", directory] => {
            return files::run(directory, files::print_register, files::print_kv);
        }
        ["large", file] => return files::time_adya(file),
        ["replication"] => return replication::run(),
        ["simulators"] => return simulators::run(),
        _ => {}
    }
    let histories = match args.get(1).map(|text| text.parse()) {
        None => 10_000,
        Some(Ok(histories)) => histories,
        Some(Err(_)) => return usage(),
    };
    let tally = match args.first().map(String::as_str) {
        Some("transactions") => transactions::run(histories),
        Some("registers") => registers::run(histories),
        _ => return usage(),
    };
    tally.print_report();
    if tally.is_explained() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn usage() -> ExitCode {
    println!(
        "usage: versus transactions|registers [HISTORIES], versus files|operations FOLDER, \
         versus large FILE, versus replication|simulators"
    );
    ExitCode::from(64)
}
