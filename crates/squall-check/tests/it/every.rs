//! Compares the checker with brute force on all histories over two values with up to three
//! operations, or four under `cargo xtask oracles`.

use squall_check::Verdict;
use squall_check::linear::{NilRead, Options, Spec, check_spec, specs};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Process, Value};

use crate::generate::asked;
use crate::{linear, objects};

/// A request and its possible responses.
struct Deed {
    f: &'static str,
    argument: Value,
    answers: Vec<Value>,
}

/// Builds a request for function `f` from an argument and possible responses, all in EDN.
fn deed(f: &'static str, argument: &str, answers: &[&str]) -> Deed {
    let value = |text: &&str| Value::from_edn(text).expect("EDN");
    Deed { f, argument: value(&argument), answers: answers.iter().map(value).collect() }
}

/// Enumerates every history that consists of the given requests, exactly once.
struct Every<'a> {
    deeds: &'a [Deed],
    ops_max: usize,
    history: History,
    /// The pending request of each process.
    pending: Vec<Option<usize>>,
    judge: &'a mut dyn FnMut(&History),
    count: u64,
}

impl Every<'_> {
    fn go(&mut self) {
        for process in 0..self.pending.len() {
            let Some(deed) = self.pending[process].take() else { continue };
            let Deed { f, answers, .. } = &self.deeds[deed];
            for answer in answers {
                self.push(Kind::Ok, process, f, answer.clone());
                // Invocations after the last completion cannot affect the verdict, so the history
                // is checked only after a completion.
                self.count += 1;
                (self.judge)(&self.history);
                self.go();
                self.history.events.pop();
            }
            self.pending[process] = Some(deed);
        }
        if self.pending.len() == self.ops_max {
            return;
        }
        for (number, Deed { f, argument, .. }) in self.deeds.iter().enumerate() {
            self.push(Kind::Invoke, self.pending.len(), f, argument.clone());
            self.pending.push(Some(number));
            self.go();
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
fn every(deeds: &[Deed], mut judge: impl FnMut(&History)) {
    let ops_max = if asked().is_some() { 4 } else { 3 };
    let history = History::default();
    let judge = &mut judge;
    let mut every = Every { deeds, ops_max, history, pending: Vec::new(), judge, count: 0 };
    every.go();
    println!("{} histories of up to {ops_max} operations", every.count);
}

fn agree<S: Spec>(spec: &S, deeds: &[Deed]) {
    let special = Options { nil_read: NilRead::Initial, ..Options::register() };
    let searched = Options { uses_special_cases: false, ..special.clone() };
    every(deeds, |history| {
        let expected = objects::oracle(spec, history);
        for options in [&special, &searched] {
            let outcome = check_spec(spec, history, options);
            let is_right = outcome.verdict == Verdict::Held;
            assert_eq!(is_right, expected, "{outcome:?}\n{}", edn::write(history));
        }
    });
}

#[test]
fn history_of_a_register() {
    let deeds = [
        deed("read", "nil", &["nil", "0", "1"]),
        deed("write", "0", &["0"]),
        deed("write", "1", &["1"]),
        deed("cas", "[0 1]", &["[0 1]"]),
        deed("cas", "[1 0]", &["[1 0]"]),
    ];
    every(&deeds, |history| {
        let told = |error| panic!("{error}\n{}", edn::write(history));
        linear::agree(history, false).unwrap_or_else(told);
    });
}

#[test]
fn history_of_a_queue() {
    let deeds = [
        deed("enqueue", "0", &["0"]),
        deed("enqueue", "1", &["1"]),
        deed("dequeue", "nil", &["nil", "0", "1"]),
    ];
    agree(&specs::Fifo, &deeds);
}

#[test]
fn history_of_a_set() {
    let deeds = [
        deed("add", "0", &["0"]),
        deed("add", "1", &["1"]),
        deed("read", "nil", &["#{}", "#{0}", "#{1}", "#{0 1}"]),
    ];
    agree(&specs::Set, &deeds);
}

#[test]
fn history_of_a_mutex() {
    let deeds = [deed("acquire", "nil", &["nil"]), deed("release", "nil", &["nil"])];
    agree(&specs::Mutex, &deeds);
    agree(&specs::OwnerMutex, &deeds);
}
