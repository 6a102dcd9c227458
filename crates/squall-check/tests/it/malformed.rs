//! Malformed operations are reported, up to a limit.

use squall_check::checkers::{CHECKERS, CheckSettings};
use squall_check::linear::{self, Options};
use squall_check::{ReasonCode, Verdict};
use squall_history::{Event, History, Kind, PROBLEMS_MAX, ProblemCode, Process, Value};

/// The function names of all checkers.
const FUNCTIONS: &[&str] = &[
    "read",
    "write",
    "cas",
    "get",
    "put",
    "append",
    "txn",
    "send",
    "poll",
    "add",
    "enqueue",
    "dequeue",
    "acquire",
    "release",
    "transfer",
    "generate",
    "broadcast",
    "say",
    "history",
    "post",
    "diary",
    "leader",
    "alive",
    "online",
    "place",
];

#[test]
fn problem_reports_are_capped_per_code() {
    let nonsense = Value::from_edn("#{[:no 1.5] nonsense}").expect("EDN");
    let keyed = CheckSettings { is_keyed: Some(true), ..CheckSettings::standard() };
    let readings = [CheckSettings::standard(), keyed];
    let mut silent = Vec::new();
    for (checker, reading) in CHECKERS.iter().flat_map(|c| readings.iter().map(move |r| (c, r))) {
        let mut counts = Vec::new();
        for &f in FUNCTIONS {
            let event = |kind| Event::new(kind, Process::Client(0), f, nonsense.clone());
            let events = [Kind::Invoke, Kind::Ok].map(event);
            let history = History::new((0..PROBLEMS_MAX + 5).flat_map(|_| events.clone()));
            let outcome = (checker.check)(&history, reading);
            let shapes = outcome.problems.iter().filter(|p| p.code == ProblemCode::E05);
            counts.push(shapes.count());
        }
        let most = counts.iter().max().copied().unwrap_or_default();
        if most == 0 {
            silent.push(checker.name);
        } else {
            assert_eq!(most, PROBLEMS_MAX, "{}: {counts:?}", checker.name);
        }
    }
    silent.dedup();
    // These checkers accept values of any shape.
    let stores = ["store", "store-fresh", "store-durable", "store-eventual"];
    let sessions = ["sequential", "causal", "read-your-writes", "monotonic-reads"];
    assert_eq!(silent, [&stores[..], &sessions, &["set-full", "unique-ids", "echo"]].concat());
}

/// An exhausted budget is reported even if the history has other problems, because the user can
/// raise it.
#[test]
fn history_problem_does_not_hide_an_exhausted_budget() {
    let event = |process, kind, f: &'static str, value: i64| {
        Event::new(kind, Process::Client(process), f, value.into())
    };
    // All operations are concurrent, and each value is written twice.
    let all = || (0..12).map(|at| (at, if at % 2 == 0 { "write" } else { "read" }, at / 4));
    let begin = all().map(|(client, f, value)| event(client, Kind::Invoke, f, value));
    let end = all().map(|(client, f, value)| event(client, Kind::Ok, f, value));
    let stray = event(99, Kind::Ok, "write", 1);
    let history = History::new(begin.chain(end).chain([stray]));
    let options = Options { steps_max: 1, uses_special_cases: false, ..Options::register() };
    let outcome = linear::check(&history, &options);
    assert_eq!(outcome.verdict, Verdict::Unknown);
    assert_eq!(outcome.reason.expect("a reason").code, ReasonCode::BudgetSteps);
    assert_eq!(outcome.problems.len(), 1);
}
