//! Checks one file, and collects what its report needs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use squall_check::checkers::{self, CheckSettings, Checker, InferredSettings};
use squall_check::linear::{FailedCas, NilRead};
use squall_check::{Outcome, ReasonCode, Verdict};
use squall_history::formats::Format;
use squall_history::{History, Kind, Value, jsonl, keyed_by_any_field, keyed_by_common_field};

use squall_terminal::exit::Failure;
use squall_terminal::out::shell_quote;

use super::counterexample::{header_settings, write_counterexample};
use super::flags::EventOrder;
use super::notes::{
    alternative_verdict_notes, ambiguity_question, ambiguous_key_message, ambiguous_status_message,
    ambiguous_violation_message, contradictory_responses_note, find_success_with_error,
    multiple_objects_note, timestamp_order_note, verdict_notes,
};

use super::request::CheckRequest;
use super::{ignored_fields, notes};

/// The result of checking one history.
pub(super) struct CheckedHistory {
    pub(super) format: &'static Format,
    pub(super) checker: &'static Checker,
    /// Whether each key is an independent object.
    pub(super) is_keyed: bool,
    /// The consistency models that its transactions were checked against.
    pub(super) models: Vec<&'static str>,
    /// The flags that it was checked with.
    pub(super) flags: String,
    /// An initial register value that would make the history valid, if there is one.
    pub(super) initial: Option<Value>,
    /// Notes that help to interpret the verdict.
    pub(super) notes: Vec<String>,
    /// Flags to suggest if the history has nil reads that were ignored.
    pub(super) flags_if_initial: Option<String>,
    pub(super) steps_max: u64,
    pub(super) memory_max: u64,
    pub(super) outcome: Outcome,
    /// The node that each operation in the first anomaly was sent to, by invocation index.
    pub(super) nodes: BTreeMap<u64, String>,
    /// The number of client operations, and how many ended as ok, fail and info.
    pub(super) counts: (usize, [usize; 3]),
    pub(super) processes_count: usize,
    pub(super) skipped_count: usize,
    /// Time spent in the checker. `total_duration` also includes reading and minimization.
    pub(super) check_duration: Duration,
    pub(super) total_duration: Duration,
}

impl CheckRequest<'_> {
    pub(super) fn check_file(&self, file: &str) -> Result<CheckedHistory, Failure> {
        let (begun, file_name) = (crate::test::now(), shell_quote(file));
        let (format, mut read) = self.load_history(file)?;
        let history = &mut read.history;
        let request = self.with_header_defaults(&history.header.check);
        let request = request.with_consistency_checker(history, self);
        if request.failed_cas == Some(FailedCas::Drop) {
            ignore_failed_cas(history);
        }
        let checker = request.checker_for(history, &file_name)?;
        let complete = checkers::with_checkable_results(checker, history);
        read.problems.extend(history.reindex_by_position());
        read.problems.extend(find_success_with_error(history));
        checker.normalize_with_keys(history, request.is_keyed);
        let reading = request.to_check_settings(format.facts).infer_from(history);
        self.reject_inapplicable_flags(checker, format, &reading, &file_name)?;
        if self.reuses_processes {
            history.rename_reused_processes();
        }
        let (outcome, check_duration) = time_checker(checker, history, &reading);
        let mut outcome = outcome.with_problems(read.problems);
        let (verdict, guessed) = (outcome.verdict, request.inferred_settings(history));
        let keys = check_ambiguity(checker, history, &reading, (verdict, guessed), &file_name)?;
        let marker =
            ignored_fields::ignored_field_note(checker, history, &reading, (&outcome, &file_name))?;
        request.check_nil_reads(checker, history, &reading, outcome.verdict, &file_name)?;
        suggest_edn_history(&mut outcome, checker, format);
        let initial = checker.infer_initial_value(history, &reading, &outcome);
        let mut notes = verdict_notes(history, &outcome, initial.as_ref());
        notes.extend(keys.into_iter().chain(marker));
        notes.extend(notes::set_or_counter_note(checker, history, guessed));
        notes.extend(alternative_verdict_notes(checker, history, &reading, &outcome, guessed));
        if self.order.is_none() {
            notes.extend(timestamp_order_note(checker, history, &reading, outcome.verdict));
        }
        notes.extend(complete.and_then(|it| contradictory_responses_note(it, &reading, verdict)));
        checker.find_cores(history, &reading, &mut outcome);
        let is_keyed = checker.has_keys(history, &reading);
        read.lines.locate(history, &mut outcome.problems);
        if let Some(to) = self.core {
            let settings = header_settings(checker, &reading, is_keyed, &history.header.check);
            write_counterexample(to, history, settings, &outcome)?;
        }
        let has_unknown_reads = has_only_ignored_reads(history, &reading, &outcome);
        let (counts, processes_count) = count_operations(history);
        let models = if checker.has_models { reading.models() } else { Vec::new() };
        let nodes = notes::anomaly_nodes(history, &outcome);
        if self.files.len() == 1 {
            // The process is about to exit, which is faster than dropping millions of values.
            std::mem::forget(read.history);
        }
        Ok(CheckedHistory {
            format,
            checker,
            is_keyed: is_keyed && outcome.result.get("failures").is_some(),
            models: models.iter().map(|model| model.friendly()).collect(),
            flags: self.flags.clone(),
            initial,
            notes,
            flags_if_initial: has_unknown_reads.then(|| self.flags_if_initial.clone()),
            steps_max: self.steps_max,
            memory_max: self.memory_max,
            outcome,
            nodes,
            counts,
            processes_count,
            skipped_count: read.lines_skipped,
            check_duration,
            total_duration: crate::test::now().saturating_sub(begun),
        })
    }

    /// Checks whether a history passes only because nil reads are ignored by default.
    ///
    /// # Errors
    /// Fails if the user must choose the meaning of nil before the verdict can be trusted.
    fn check_nil_reads(
        &self,
        checker: &Checker,
        history: &mut History,
        reading: &CheckSettings,
        verdict: Verdict,
        file_name: &str,
    ) -> Result<(), Failure> {
        let is_passed_by_default = verdict == Verdict::Held && self.nil_read.is_none();
        if !is_passed_by_default || !checker.has_suspicious_nil_reads(history, reading) {
            return Ok(());
        }

        let reading = CheckSettings { nil_read: NilRead::Initial, ..reading.clone() };
        match run_checker(checker, history, &reading).verdict {
            Verdict::Held => Ok(()),
            other => Err(Failure::data(notes::ambiguous_nil_message(other, file_name))),
        }
    }

    /// Reads a history, normalizes its function names, and sorts it in the requested order.
    fn load_history(&self, file: &str) -> Result<(&'static Format, jsonl::ParsedHistory), Failure> {
        let (format, mut read) = self.read_history(file)?;
        reject_empty_history(&read, &shell_quote(file))?;
        checkers::rename_functions(&mut read.history);
        if self.order == Some(EventOrder::Time) {
            read.sort_by_time();
        }
        Ok((format, read))
    }
}

fn reject_empty_history(read: &jsonl::ParsedHistory, file_name: &str) -> Result<(), Failure> {
    if !read.history.events.is_empty() || read.lines_skipped == 0 {
        return Ok(());
    }
    let first = read.problems.first().map(ToString::to_string).unwrap_or_default();
    Err(Failure::data(format!("{file_name} contains no events: {first}")))
}

/// Runs a checker, and returns its outcome and the time that it took.
fn time_checker(
    checker: &Checker,
    history: &mut History,
    reading: &CheckSettings,
) -> (Outcome, Duration) {
    let start = crate::test::now();
    let outcome = run_checker(checker, history, reading);
    (outcome, crate::test::now().saturating_sub(start))
}

fn run_checker(checker: &Checker, history: &mut History, reading: &CheckSettings) -> Outcome {
    let outcome = checker.check_history(history, reading);
    if outcome.verdict == Verdict::Broken && checker.restore_arguments(history) {
        return checker.check_history(history, reading);
    }
    outcome
}

/// Returns whether there was nothing to check because nil reads were ignored.
fn has_only_ignored_reads(history: &History, reading: &CheckSettings, outcome: &Outcome) -> bool {
    let is_empty = outcome.reason.as_ref().is_some_and(|why| why.code == ReasonCode::Empty);
    is_empty && reading.nil_read == NilRead::Any && has_reads(history)
}

/// Checks whether the verdict depends on an ambiguity in the history. Returns a note if the history
/// may involve several objects.
///
/// # Errors
/// Fails if the user must resolve an ambiguity before the verdict can be trusted.
fn check_ambiguity(
    checker: &Checker,
    history: &History,
    reading: &CheckSettings,
    (verdict, guessed): (Verdict, InferredSettings),
    file_name: &str,
) -> Result<Option<String>, Failure> {
    if let Some(doubt) = checker.find_ambiguity(history, reading, verdict, guessed) {
        return Err(Failure::data(ambiguity_question(checker, doubt, file_name)));
    }
    if let Some((field, value)) = checker.find_unknown_status(history, reading, verdict) {
        return Err(Failure::data(ambiguous_status_message(field, value, file_name)));
    }
    if verdict == Verdict::Broken
        && let Some(question) = ambiguous_violation_message(checker, history, reading, guessed)
    {
        return Err(Failure::data(format!("{file_name}: {question}")));
    }
    let has_one_object = guessed.keys && !checker.has_models && !reading.has_keys(history);
    if !has_one_object || !matches!(verdict, Verdict::Broken | Verdict::Held) {
        return Ok(None);
    }
    let by_field =
        if verdict == Verdict::Broken { keyed_by_any_field } else { keyed_by_common_field };
    let Some((field, mut history)) = by_field(history) else { return Ok(None) };
    checker.normalize_with_keys(&mut history, Some(true));
    let reading = CheckSettings { is_keyed: Some(true), ..reading.clone() };
    let is_broken = checker.check_history(&history, &reading).verdict == Verdict::Broken;
    if is_broken != (verdict == Verdict::Broken) {
        return Err(Failure::data(ambiguous_key_message(&field, file_name)));
    }
    Ok(is_broken.then(|| multiple_objects_note(&field)))
}

/// Suggests `history.edn` if the checker needs timestamps or final-read markers, which
/// `history.txt` lacks.
fn suggest_edn_history(outcome: &mut Outcome, checker: &Checker, format: &Format) {
    let is_timed = checker.needs_times();
    let reason = outcome.reason.as_mut().filter(|_| format.name == "history-txt");
    let reason = reason.filter(|reason| {
        is_timed || matches!(reason.code, ReasonCode::NoFinalRead | ReasonCode::NoRealTime)
    });
    if let Some(reason) = reason {
        reason.how_to_decide =
            "check history.edn instead, which is next to history.txt and has timestamps and final \
             reads"
                .to_owned();
    }
}

/// Records in the header that every failed compare-and-set is ignored, regardless of its error.
fn ignore_failed_cas(history: &mut History) {
    let check = &mut history.header.check;
    let known = check.as_pairs().unwrap_or_default().into_iter();
    let known = known.map(|(key, value)| (key.clone(), value.clone()));
    *check = Value::map(known.chain([(Value::str("failed_cas"), Value::str("drop"))]));
}

fn has_reads(history: &History) -> bool {
    history.events.iter().any(|event| event.f == "read" && event.kind == Kind::Ok)
}

fn count_operations(history: &History) -> ((usize, [usize; 3]), usize) {
    let operations = history.packed_operations();
    let (mut ok, mut fail, mut processes) = (0, 0, BTreeSet::new());
    for operation in operations.iter() {
        ok += usize::from(operation.outcome() == Kind::Ok);
        fail += usize::from(operation.outcome() == Kind::Fail);
        processes.insert(&operation.invocation.process);
    }
    let count = operations.len();
    ((count, [ok, fail, count - ok - fail]), processes.len())
}
