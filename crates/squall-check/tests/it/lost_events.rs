//! Histories with missing information: the beginning is truncated, a line is lost, or two clients
//! share a name. No checker may report a valid run as broken for these reasons.

use std::collections::BTreeMap;

use squall_check::Verdict;
use squall_check::checkers::{self, CheckSettings};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, ProblemCode, Process};

use crate::generate::seeds;
use crate::metamorphic::{all_fixtures, default_settings};

/// Applies `change` to each valid history and checks the events that remain.
fn for_each_valid_history(mut change: impl FnMut(&'static str, &History, &dyn Fn(&[Event], &str))) {
    for family in all_fixtures() {
        let checker = checkers::find(family.name).expect("a checker");
        for seed in seeds(60) {
            let whole = (family.generate_history)(seed);
            if (checker.check)(&whole, &default_settings()).verdict != Verdict::Held {
                continue;
            }
            let judge = |events: &[Event], what: &str| {
                let history = History { events: events.to_vec(), ..History::default() };
                let outcome = (checker.check)(&history, &default_settings());
                let is_told =
                    outcome.problems.iter().any(|problem| problem.code.downgrades_verdict());
                // Missing events cannot be detected if they leave no trace in the history.
                let is_right =
                    !is_told || matches!(outcome.verdict, Verdict::Unknown | Verdict::NotExercised);
                let text = edn::write(&history);
                assert!(is_right, "{}, seed {seed}, {what}: {outcome:#?}\n{text}", family.name);
            };
            change(family.name, &whole, &judge);
        }
    }
}

#[test]
fn truncated_start_does_not_break_a_history() {
    for_each_valid_history(|_, whole, judge| {
        for begin in 1..whole.events.len() {
            judge(&whole.events[begin..], &format!("from event {begin} on"));
        }
    });
}

#[test]
fn missing_invocation_does_not_break_a_history() {
    for_each_valid_history(|_, whole, judge| {
        for lost in 0..whole.events.len() {
            if whole.events[lost].kind == Kind::Invoke {
                let mut events = whole.events.clone();
                events.remove(lost);
                judge(&events, &format!("without event {lost}"));
            }
        }
    });
}

#[test]
fn shared_client_name_does_not_break_a_history() {
    for_each_valid_history(|name, whole, judge| {
        // The other checkers depend on which client performed each operation.
        if !["register", "kv", "fifo", "list-append", "rw-register", "counter"].contains(&name) {
            return;
        }
        let mut events = whole.events.clone();
        for event in &mut events {
            event.process = Process::Client(0);
        }
        judge(&events, "all by one client");
    });
}

fn check_text(checker: &str, text: &str) -> squall_check::Outcome {
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let checker = checkers::find(checker).expect("a checker");
    (checker.check)(&history, &CheckSettings::standard())
}

#[test]
fn completion_alone_can_explain_a_read() {
    let read = "{:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value ";
    for (checker, stray, read, value) in [
        ("register", ":f :write :value 3", read, "3"),
        ("set-full", ":f :add :value 3", read, "[3]"),
        ("counter", ":f :add :value 3", read, "3 :final? true"),
        ("fifo", ":f :enqueue :value 3", &read.replace(":read", ":dequeue"), "3"),
        (
            "list-append",
            ":f :txn :value [[:append 1 3]]",
            "{:process 1 :type :invoke :f :txn :value [[:r 1 nil]]}
             {:process 1 :type :ok :f :txn :value ",
            "[[:r 1 [3]]]",
        ),
    ] {
        let text = format!("{{:process 0 :type :ok {stray}}} {read}{value}}}");
        let outcome = check_text(checker, &text);
        assert_eq!(outcome.verdict, Verdict::Unknown, "{checker}: {outcome:#?}");
        assert!(outcome.anomalies.is_empty(), "{checker}: {outcome:#?}");
        let codes: BTreeMap<_, _> = outcome.problems.iter().map(|p| (p.code, ())).collect();
        assert!(codes.into_keys().eq([ProblemCode::E03]), "{checker}");
        let reason = outcome.reason.expect("a reason");
        assert!(reason.text.contains("has inconsistent events"), "{checker}: {reason:?}");
    }
}

/// A self-contradictory history is broken even if its beginning is missing.
#[test]
fn truncated_history_may_still_be_broken() {
    let id = |process| format!("{{:process {process} :type :ok :f :generate :value 7}}");
    let twice = check_text("unique-ids", &(id(0) + &id(1)));
    assert_eq!((twice.verdict, twice.anomalies[0].class.name), (Verdict::Broken, "duplicate-id"));
    let read = "{:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value 7}";
    let air =
        check_text("register", &format!("{{:process 0 :type :ok :f :write :value 3}} {read}"));
    assert_eq!(air.verdict, Verdict::Unknown);
    let reason = air.reason.expect("a reason").text;
    assert!(
        reason.starts_with("client 1 read 7, but no client wrote it; however, missing operations"),
        "{reason}"
    );
}
