//! Compares the checker with brute force on all histories over two values with up to three
//! operations, or four under `cargo xtask oracles`.

use squall_check::Verdict;
use squall_check::linear::{NilRead, Options, Spec, check_spec, specs};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Process, Value};

use crate::generate::requested_history_count;
use crate::{linear, objects};

/// A request and its possible responses.
struct Action {
    f: &'static str,
    argument: Value,
    responses: Vec<Value>,
}

/// Builds a request for function `f` from an argument and possible responses, all in EDN.
fn parse_action(f: &'static str, argument: &str, answers: &[&str]) -> Action {
    let value = |text: &&str| Value::from_edn(text).expect("EDN");
    Action { f, argument: value(&argument), responses: answers.iter().map(value).collect() }
}

/// Enumerates every history that consists of the given requests, exactly once.
struct HistoryEnumerator<'a> {
    actions: &'a [Action],
    ops_max: usize,
    history: History,
    /// The pending request of each process.
    pending: Vec<Option<usize>>,
    visit: &'a mut dyn FnMut(&History),
    count: u64,
}

impl HistoryEnumerator<'_> {
    fn enumerate(&mut self) {
        for process in 0..self.pending.len() {
            let Some(action) = self.pending[process].take() else { continue };
            let Action { f, responses, .. } = &self.actions[action];
            for answer in responses {
                self.push(Kind::Ok, process, f, answer.clone());
                // Invocations after the last completion cannot affect the verdict, so the history
                // is checked only after a completion.
                self.count += 1;
                (self.visit)(&self.history);
                self.enumerate();
                self.history.events.pop();
            }
            self.pending[process] = Some(action);
        }
        if self.pending.len() == self.ops_max {
            return;
        }
        for (number, Action { f, argument, .. }) in self.actions.iter().enumerate() {
            self.push(Kind::Invoke, self.pending.len(), f, argument.clone());
            self.pending.push(Some(number));
            self.enumerate();
            self.pending.pop();
            self.history.events.pop();
        }
    }

    fn push(&mut self, kind: Kind, process: usize, f: &'static str, value: Value) {
        let process = Process::Client(i64::try_from(process).expect("few"));
        self.history.push(Event::new(kind, process, f, value));
    }
}

#[expect(clippy::print_stdout, reason = "whoever asks for many wants to know how many")]
fn for_each_history(actions: &[Action], mut visit: impl FnMut(&History)) {
    let ops_max = if requested_history_count().is_some() { 4 } else { 3 };
    let history = History::default();
    let visit = &mut visit;
    let mut every =
        HistoryEnumerator { actions, ops_max, history, pending: Vec::new(), visit, count: 0 };
    every.enumerate();
    println!("{} histories of up to {ops_max} operations", every.count);
}

fn assert_matches_oracle<S: Spec>(spec: &S, actions: &[Action]) {
    let special = Options { nil_read: NilRead::Initial, ..Options::register() };
    let searched = Options { uses_special_cases: false, ..special.clone() };
    for_each_history(actions, |history| {
        let expected = objects::has_linearization(spec, history);
        for options in [&special, &searched] {
            let outcome = check_spec(spec, history, options);
            let is_right = outcome.verdict == Verdict::Held;
            assert_eq!(is_right, expected, "{outcome:?}\n{}", edn::write(history));
        }
    });
}

#[test]
fn history_of_a_register() {
    let actions = [
        parse_action("read", "nil", &["nil", "0", "1"]),
        parse_action("write", "0", &["0"]),
        parse_action("write", "1", &["1"]),
        parse_action("cas", "[0 1]", &["[0 1]"]),
        parse_action("cas", "[1 0]", &["[1 0]"]),
    ];
    for_each_history(&actions, |history| {
        let told = |error| panic!("{error}\n{}", edn::write(history));
        linear::assert_matches_oracle(history, false).unwrap_or_else(told);
    });
}

#[test]
fn history_of_a_queue() {
    let actions = [
        parse_action("enqueue", "0", &["0"]),
        parse_action("enqueue", "1", &["1"]),
        parse_action("dequeue", "nil", &["nil", "0", "1"]),
    ];
    assert_matches_oracle(&specs::Fifo, &actions);
}

#[test]
fn history_of_a_set() {
    let actions = [
        parse_action("add", "0", &["0"]),
        parse_action("add", "1", &["1"]),
        parse_action("read", "nil", &["#{}", "#{0}", "#{1}", "#{0 1}"]),
    ];
    assert_matches_oracle(&specs::Set, &actions);
}

#[test]
fn history_of_a_mutex() {
    let actions =
        [parse_action("acquire", "nil", &["nil"]), parse_action("release", "nil", &["nil"])];
    assert_matches_oracle(&specs::Mutex, &actions);
    assert_matches_oracle(&specs::OwnerMutex, &actions);
}
