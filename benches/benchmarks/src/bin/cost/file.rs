//! Times each step that `squall check` performs on a file.

use std::fs::File;
use std::hint::black_box;
use std::io::BufReader;
use std::time::Instant;

use squall_check::checkers::{self, Guessed, Reading};
use squall_history::jsonl;

use crate::cases::resident;

/// A stopwatch that prints the time since the previous step.
struct Steps(Instant);

impl Steps {
    fn done(&mut self, name: &str) {
        let ms = self.0.elapsed().as_secs_f64() * 1_000.0;
        println!("{name:16} {ms:>9.1} ms  {:>6} MB", resident("VmRSS:") / 1_000_000);
        self.0 = Instant::now();
    }
}

/// Checks the history in a JSON Lines file.
pub(crate) fn judge(path: &str) {
    const BYTES: usize = 1 << 16;
    let begin = Instant::now();
    let mut steps = Steps(begin);
    let file = BufReader::with_capacity(BYTES, File::open(path).expect("the file can be opened"));
    let mut history = jsonl::read_from(file)
        .expect("the file can be opened")
        .expect("the history is valid")
        .history;
    steps.done("read");
    let checker = checkers::guess(&history).expect("some checker recognizes the history");
    steps.done("guess");
    history.index_by_place();
    black_box(checkers::success_with_error(&history));
    steps.done("notes");
    checker.respell_as(&mut history, None);
    steps.done("respell");
    let reading = Reading::usual().of(&history);
    steps.done("keys");
    let mut outcome = checker.judge(&history, &reading);
    steps.done("judge");
    let guessed = Guessed { model: true, keys: true };
    let doubt = checker.doubt(&history, &reading, outcome.verdict, guessed);
    black_box(checker.with_keys_of_one_type(&history, &reading));
    black_box(checker.initial_value(&history, &reading, &outcome));
    black_box(checker.broken_if_stricter(&history, &reading, outcome.verdict));
    steps.done("doubt");
    checker.find_cores(&history, &reading, &mut outcome);
    steps.done("cores");
    let operations = history.packed_operations().len();
    steps.done("count");
    std::mem::forget(history);
    let ms = begin.elapsed().as_secs_f64() * 1_000.0;
    let (peak, verdict) = (resident("VmHWM:") / 1_000_000, outcome.verdict.as_str());
    println!(
        "{operations} operations as {}: {ms:.0} ms, {peak} MB, {verdict} {doubt:?}",
        checker.name
    );
}
