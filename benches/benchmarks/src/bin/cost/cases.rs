//! The benchmark cases that have a target in the scorecard.

use std::time::Instant;

use squall_check::linear::{self, NilRead};
use squall_check::{Outcome, isolation, kafka, set_full};
use squall_history::{Event, History, Kind, Process, Value};

use crate::histories::{
    RegisterParams, generate_log_history, generate_register_history, generate_set_history,
};
use crate::transactions::{InjectedBug, transaction_history};

struct Case {
    name: &'static str,
    history: fn() -> History,
    check: fn(&History) -> Outcome,
}

const MILLION: usize = 1_000_000;
const UNIQUE: RegisterParams =
    RegisterParams { clients: 30, is_unique: true, ..RegisterParams::DEFAULT };

fn check_register(history: &History) -> Outcome {
    let usual = linear::Options::register();
    linear::check(history, &linear::Options { nil_read: NilRead::Initial, ..usual })
}

fn check_list_append(history: &History) -> Outcome {
    isolation::list_append(history, &isolation::Options::strict_serializable())
}

const CASES: &[Case] = &[
    Case {
        name: "registers-1000-keys",
        history: || {
            generate_register_history(
                MILLION,
                RegisterParams { clients: 30, keys: 1_000, ..RegisterParams::DEFAULT },
            )
        },
        check: |history| {
            let usual = linear::Options::lin_kv();
            linear::check(history, &linear::Options { nil_read: NilRead::Initial, ..usual })
        },
    },
    Case {
        name: "register-unique-values",
        history: || generate_register_history(MILLION, UNIQUE),
        check: check_register,
    },
    Case {
        name: "register-unique-values-broken",
        history: || {
            generate_register_history(MILLION, RegisterParams { has_stale_read: true, ..UNIQUE })
        },
        check: check_register,
    },
    Case {
        name: "register-cas-10-clients",
        history: || generate_register_history(MILLION / 10, RegisterParams::DEFAULT),
        check: check_register,
    },
    Case {
        name: "register-cas-30-clients",
        history: || {
            generate_register_history(
                MILLION / 10,
                RegisterParams { clients: 30, ..RegisterParams::DEFAULT },
            )
        },
        check: check_register,
    },
    Case {
        name: "register-cas-10-clients-broken",
        history: || {
            generate_register_history(
                MILLION / 10,
                RegisterParams { has_stale_read: true, ..RegisterParams::DEFAULT },
            )
        },
        check: check_register,
    },
    Case {
        name: "register-cas-30-clients-broken",
        // With this much concurrency, any of the five usual values could be legal, so the stale
        // read uses other values.
        history: || {
            let shape = RegisterParams { clients: 30, ..RegisterParams::DEFAULT };
            let mut history = generate_register_history(MILLION / 10, shape);
            for (f, value) in [("write", 8), ("write", 9), ("read", 8)] {
                let asked = if f == "read" { Value::Nil } else { Value::Int(value) };
                for (kind, value) in [(Kind::Invoke, asked), (Kind::Ok, value.into())] {
                    history.push(Event::new(kind, Process::Named("liar".into()), f, value));
                }
            }
            history
        },
        check: check_register,
    },
    Case {
        name: "list-append",
        history: || transaction_history(MILLION, 10, InjectedBug::None, false),
        check: check_list_append,
    },
    Case {
        name: "rw-register-linearizable-keys",
        history: || transaction_history(MILLION / 10, 10, InjectedBug::None, true),
        check: |history| {
            let usual = isolation::Registers::standard();
            let known = isolation::Registers { linearizable_keys: true, ..usual };
            isolation::rw_register(history, &isolation::Options::strict_serializable(), &known)
        },
    },
    Case {
        name: "set-full",
        history: || generate_set_history(MILLION),
        check: |history| set_full::check(history, &set_full::Options::broadcast()),
    },
    Case {
        name: "kafka",
        history: || generate_log_history(MILLION),
        check: |history| kafka::check(history, &kafka::Options::default()),
    },
];

/// Returns the process's resident memory in bytes: either current (`VmRSS:`) or peak (`VmHWM:`).
pub(crate) fn resident_bytes(field: &str) -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix(field));
    let kib = line.and_then(|line| line.split_whitespace().next()).and_then(|kib| kib.parse().ok());
    kib.unwrap_or(0) << 10
}

/// Checks a case three times and prints the best time, since the others include noise. The reported
/// memory excludes the history itself.
pub(crate) fn run_case(name: &str) {
    let Some(case) = CASES.iter().find(|case| case.name == name) else {
        CASES.iter().for_each(|case| println!("{}", case.name));
        return;
    };
    let history = (case.history)();
    let mut best = f64::INFINITY;
    let mut verdict = "";
    let before = resident_bytes("VmRSS:");
    // Reset the peak memory counter, if the operating system supports that.
    std::fs::write("/proc/self/clear_refs", "5").ok();
    for _ in 0..3 {
        let begin = Instant::now();
        verdict = (case.check)(&history).verdict.as_str();
        best = best.min(begin.elapsed().as_secs_f64() * 1_000.0);
    }
    println!("{best:.2} {} {verdict}", resident_bytes("VmHWM:").saturating_sub(before) / 1_000_000);
}

/// Transaction histories that this program can write to a file for `squall check`.
const TRANSACTION_CASES: &[(&str, InjectedBug)] = &[
    ("list-append", InjectedBug::None),
    ("list-append-stale-once", InjectedBug::StaleOnce),
    ("list-append-stale-often", InjectedBug::StaleOneIn(1_000)),
    ("list-append-lost", InjectedBug::LostAppend),
    ("list-append-stale-from-begin", InjectedBug::InitialStateRead),
];

/// Writes the history of a case to a file, as JSON lines.
pub(crate) fn write_case_history(
    name: &str,
    path: &str,
    operations: Option<usize>,
) -> std::io::Result<()> {
    let flaw = TRANSACTION_CASES.iter().find(|(other, _)| *other == name).map(|(_, flaw)| *flaw);
    let history = match flaw {
        Some(flaw) => transaction_history(operations.unwrap_or(MILLION), 10, flaw, false),
        None => {
            let case = CASES.iter().find(|case| case.name == name);
            case.map(|case| (case.history)()).unwrap_or_default()
        }
    };
    std::fs::write(path, squall_history::jsonl::write(&history))
}
