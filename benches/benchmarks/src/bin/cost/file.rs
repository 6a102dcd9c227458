//! Times each step that `squall check` performs on a file.

use std::fs::File;
use std::hint::black_box;
use std::io::BufReader;
use std::time::Instant;

use squall_check::checkers::{self, CheckSettings, InferredSettings};
use squall_history::jsonl;

use crate::cases::resident_bytes;

/// A stopwatch that prints the time since the previous step.
struct Stopwatch(Instant);

impl Stopwatch {
    fn print_lap(&mut self, name: &str) {
        let ms = self.0.elapsed().as_secs_f64() * 1_000.0;
        println!("{name:16} {ms:>9.1} ms  {:>6} MB", resident_bytes("VmRSS:") / 1_000_000);
        self.0 = Instant::now();
    }
}

/// Checks the history in a JSON Lines file.
pub(crate) fn check_file(path: &str) {
    const BUFFER_BYTES: usize = 1 << 16;
    let begin = Instant::now();
    let mut steps = Stopwatch(begin);
    let file =
        BufReader::with_capacity(BUFFER_BYTES, File::open(path).expect("the file can be opened"));
    let mut history = jsonl::read_from(file)
        .expect("the file can be opened")
        .expect("the history is valid")
        .history;
    steps.print_lap("read");
    let checker = checkers::guess(&history).expect("some checker recognizes the history");
    steps.print_lap("guess");
    history.reindex_by_position();
    black_box(checkers::find_success_with_error(&history));
    steps.print_lap("notes");
    checker.normalize_with_keys(&mut history, None);
    steps.print_lap("respell");
    let reading = CheckSettings::standard().infer_from(&history);
    steps.print_lap("keys");
    let mut outcome = checker.check_history(&history, &reading);
    steps.print_lap("judge");
    let guessed = InferredSettings { model: true, keys: true };
    let doubt = checker.find_ambiguity(&history, &reading, outcome.verdict, guessed);
    black_box(checker.check_with_unified_keys(&history, &reading));
    black_box(checker.infer_initial_value(&history, &reading, &outcome));
    black_box(checker.find_stricter_rejecting_checker(&history, &reading, outcome.verdict));
    steps.print_lap("doubt");
    checker.find_cores(&history, &reading, &mut outcome);
    steps.print_lap("cores");
    let operations = history.packed_operations().len();
    steps.print_lap("count");
    std::mem::forget(history);
    let ms = begin.elapsed().as_secs_f64() * 1_000.0;
    let (peak, verdict) = (resident_bytes("VmHWM:") / 1_000_000, outcome.verdict.as_str());
    println!(
        "{operations} operations as {}: {ms:.0} ms, {peak} MB, {verdict} {doubt:?}",
        checker.name
    );
}
