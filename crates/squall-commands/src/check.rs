//! The `squall check` command, which reads histories and prints their verdicts.

mod convert;
mod counterexample;
mod flags;
mod ignored_fields;
mod input;
mod notes;
mod report;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError, mpsc};
use std::time::Duration;

use serde_json::json;
use squall_check::checkers::{
    self, CHECKERS, CheckSettings, Checker, HistorySummary, InferredSettings,
};
use squall_check::consistency::Model;
use squall_check::isolation::{Registers, ThinAir};
use squall_check::linear::{self, FailedCas, NilRead};
use squall_check::sessions::Guarantee;
use squall_check::{Outcome, ReasonCode, Verdict};
use squall_history::formats::{self, FORMATS, Format, FormatConventions};
use squall_history::{
    History, Kind, Value, decoding_reader, jsonl, keyed_by_any_field, keyed_by_common_field,
};

use crate::cli::CheckArgs;
use squall_terminal::exit::{DATA, Failure};
use squall_terminal::out::{
    Painter, StatusLine, escape_for_display, format_thousands, print_stderr, print_stdout,
    shell_quote,
};

use counterexample::{header_settings, write_counterexample};
pub(crate) use flags::parse_models;
use flags::{
    EventOrder, FAILED_CAS_VALUES, NIL_READ_VALUES, ORDER_VALUES, THIN_AIR_VALUES, find_flag_value,
    parse_flag_value, parse_number, parse_register_options, parse_version_orders,
};
use notes::{
    alternative_verdict_notes, ambiguity_question, ambiguous_key_message, ambiguous_status_message,
    ambiguous_violation_message, contradictory_responses_note, find_success_with_error,
    multiple_objects_note, timestamp_order_note, unknown_functions_advice,
    unparsed_transaction_error, verdict_notes, workload_checker,
};

/// The file name that denotes standard input.
const STDIN: &str = "-";
/// Default memory limit for the search of each key, in MB.
const DEFAULT_MEMORY_MB: u64 = linear::MEMO_BYTES_USUAL as u64 >> 20;
/// Refresh interval of the progress line.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// Checks all files in parallel, and reports the results in command-line order.
pub fn run(args: &CheckArgs) -> Result<u8, Failure> {
    let request = CheckRequest::from_args(args)?;
    let done = request.check_all();
    let paint = Painter::stdout();
    let mut text = String::new();
    let mut worst = None;
    let mut exit = 0;
    for (file, result) in args.files.iter().zip(done) {
        match result {
            Ok(checked) => {
                worst = worst.max(Some(checked.outcome.verdict));
                if args.json {
                    text.push_str(&checked.to_json_line(file));
                    text.push('\n');
                } else {
                    checked.write_text(file, paint, &mut text);
                }
            }
            // An error in one file does not prevent the others from being reported.
            Err(failure) if args.files.len() == 1 && !args.json => return Err(failure),
            Err(failure) => {
                print_stderr(&format!("squall: {}", escape_for_display(failure.text())));
                exit = exit.max(failure.code());
                if args.json {
                    let line = json!({ "v": 1, "type": "check", "file": file, "verdict": "unknown",
                                       "error": failure.text() });
                    text.push_str(&format!("{line}\n"));
                }
            }
        }
    }
    // A violation in one file takes precedence over a read error in another.
    if exit == 0 || worst == Some(Verdict::Broken) {
        exit = worst.map_or(DATA, exit_code);
    }
    if args.json {
        let verdict =
            if exit >= DATA { Verdict::Unknown } else { worst.unwrap_or(Verdict::Unknown) };
        let files = args.files.len();
        let line = json!({ "v": 1, "type": "verdict", "verdict": verdict.as_str(), "exit": exit,
                           "files": files });
        text.push_str(&line.to_string());
    }
    print_stdout(text.trim_end())?;
    Ok(exit)
}

fn exit_code(verdict: Verdict) -> u8 {
    match verdict {
        Verdict::Held => 0,
        Verdict::Broken => 1,
        Verdict::Unknown | Verdict::NotExercised => 2,
    }
}

/// The parsed and validated arguments.
#[derive(Clone)]
struct CheckRequest<'a> {
    files: &'a [String],
    /// The flags that affect the verdict, as given, each with a leading space.
    flags: String,
    /// Like `flags`, but with `--nil-read initial`.
    flags_if_initial: String,
    /// Output path for the minimal counterexample.
    core: Option<&'a str>,
    checker: Option<&'static Checker>,
    format: Option<&'static Format>,
    nil_read: Option<NilRead>,
    failed_cas: Option<FailedCas>,
    is_keyed: Option<bool>,
    models: Vec<Model>,
    /// The meaning of `--consistency` if the history has reads and writes, not transactions.
    guarantee: Option<Guarantee>,
    registers: Registers,
    /// If `None`, the file format decides.
    has_real_time: Option<bool>,
    steps_max: u64,
    memory_max: u64,
    /// If `None`, events are taken in file order, and a note is added if timestamp order would
    /// change the verdict.
    order: Option<EventOrder>,
    skips_bad_lines: bool,
    op_names: Vec<String>,
    reuses_processes: bool,
    jobs: usize,
}

/// The result of checking one history.
struct CheckedHistory {
    format: &'static Format,
    checker: &'static Checker,
    /// Whether each key is an independent object.
    is_keyed: bool,
    /// The consistency models that its transactions were checked against.
    models: Vec<&'static str>,
    /// The flags that it was checked with.
    flags: String,
    /// An initial register value that would make the history valid, if there is one.
    initial: Option<Value>,
    /// Notes that help to interpret the verdict.
    notes: Vec<String>,
    /// Flags to suggest if the history has nil reads that were ignored.
    flags_if_initial: Option<String>,
    steps_max: u64,
    memory_max: u64,
    outcome: Outcome,
    /// The node that each operation in the first anomaly was sent to, by invocation index.
    nodes: BTreeMap<u64, String>,
    /// The number of client operations, and how many ended as ok, fail and info.
    counts: (usize, [usize; 3]),
    processes_count: usize,
    skipped_count: usize,
    /// Time spent in the checker. `total_duration` also includes reading and minimization.
    check_duration: Duration,
    total_duration: Duration,
}

impl<'a> CheckRequest<'a> {
    fn from_args(args: &'a CheckArgs) -> Result<Self, Failure> {
        let names: Vec<_> = CHECKERS.iter().map(|checker| checker.name).collect();
        let checker = args.model.as_deref().map(|name| {
            checkers::find(name).ok_or_else(|| {
                Failure::usage(squall_terminal::suggestions::unknown_name_message(
                    "model", name, &names,
                ))
            })
        });
        let names: Vec<_> = FORMATS.iter().map(|format| format.name).collect();
        let format = args.format.as_deref().map(|name| {
            formats::find(name).ok_or_else(|| {
                Failure::usage(squall_terminal::suggestions::unknown_name_message(
                    "format", name, &names,
                ))
            })
        });
        let nil_read = parse_flag_value("--nil-read", args.nil_read.as_deref(), NIL_READ_VALUES);
        let failed_cas =
            parse_flag_value("--failed-cas", args.failed_cas.as_deref(), FAILED_CAS_VALUES);
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let jobs = parse_number("--jobs", args.jobs.as_deref(), cores as u64)?;
        if args.files.iter().filter(|file| *file == STDIN).count() > 1 {
            return Err(Failure::usage("- (standard input) can be given only once"));
        }
        if args.core.is_some() && args.files.len() > 1 {
            return Err(Failure::usage("--core needs exactly one FILE"));
        }
        if let (Some(core), [file]) = (&args.core, args.files.as_slice())
            && is_same_file(core, file)
        {
            return Err(Failure::usage(format!(
                "--core {} would overwrite the history itself",
                shell_quote(core)
            )));
        }
        Ok(Self {
            files: &args.files,
            flags: args.verdict_flags(args.nil_read.as_deref()),
            flags_if_initial: args.verdict_flags(Some("initial")),
            core: args.core.as_deref(),
            checker: checker.transpose()?,
            format: format.transpose()?,
            nil_read: nil_read?,
            failed_cas: failed_cas?,
            is_keyed: (args.independent || args.no_independent).then_some(args.independent),
            models: parse_models(args.consistency_models.as_deref())?,
            guarantee: args.consistency_models.as_deref().and_then(Guarantee::from_name),
            registers: parse_register_options(args)?,
            has_real_time: None,
            steps_max: parse_number("--steps", args.steps.as_deref(), linear::STEPS_USUAL)?,
            memory_max: parse_number("--memory", args.memory.as_deref(), DEFAULT_MEMORY_MB)?,
            order: parse_flag_value("--order", args.order.as_deref(), ORDER_VALUES)?,
            skips_bad_lines: args.skip_bad_lines,
            op_names: args
                .op_names
                .iter()
                .flat_map(|it| it.split(','))
                .map(str::to_owned)
                .collect(),
            reuses_processes: args.reuse_processes,
            jobs: usize::try_from(jobs).unwrap_or(usize::MAX).min(args.files.len()),
        })
    }

    fn check_all(&self) -> Vec<Result<CheckedHistory, Failure>> {
        let next = AtomicUsize::new(0);
        let done = Mutex::new(Vec::new());
        let finished = || done.lock().unwrap_or_else(PoisonError::into_inner);
        let work = || {
            loop {
                let at = next.fetch_add(1, Ordering::Relaxed);
                let Some(file) = self.files.get(at) else { break };
                let result = self.check_file(file);
                finished().push((at, result));
            }
        };
        // The main thread also does work, because it allocates from the system in larger chunks
        // than other threads. That makes a single large file about 10% faster to check.
        std::thread::scope(|scope| {
            // The progress thread exits when the sender is dropped, even after a panic.
            let (_over, is_over) = mpsc::channel();
            scope.spawn(move || self.show_progress(&is_over, || finished().len()));
            for _ in 1..self.jobs {
                scope.spawn(work);
            }
            work();
        });
        let mut done = done.into_inner().unwrap_or_else(PoisonError::into_inner);
        done.sort_by_key(|(at, _)| *at);
        done.into_iter().map(|(_, result)| result).collect()
    }

    /// Shows a progress line on the terminal after the first second, until `is_over` disconnects.
    fn show_progress(&self, is_over: &mpsc::Receiver<()>, finished_count: impl Fn() -> usize) {
        let begun = crate::test::now();
        let mut status = StatusLine::new();
        while is_over.recv_timeout(PROGRESS_INTERVAL) == Err(mpsc::RecvTimeoutError::Timeout) {
            let seconds = crate::test::now().saturating_sub(begun).as_secs();
            match self.files {
                _ if seconds == 0 => {}
                [file] => {
                    status.set(&format!("checking {}, {seconds} s", escape_for_display(file)));
                }
                files => {
                    let (done, all) = (finished_count(), files.len());
                    status.set(&format!("checking: {done} of {all} files done, {seconds} s"));
                }
            }
        }
    }

    /// Fills in unspecified options from a history's header, where a minimal counterexample records
    /// how it must be checked.
    fn with_header_defaults(&self, settings: &Value) -> Self {
        let text = |key: &str| settings.get(key).and_then(Value::as_text);
        let is = |key: &str| settings.get(key).map(|value| *value == Value::Bool(true));
        let models = text("consistency_models").into_iter().flat_map(|list| list.split(','));
        let mut all = self.clone();
        all.checker = self.checker.or_else(|| text("model").and_then(checkers::find));
        all.nil_read =
            self.nil_read.or_else(|| find_flag_value(NIL_READ_VALUES, text("nil_read")?));
        all.failed_cas =
            self.failed_cas.or_else(|| find_flag_value(FAILED_CAS_VALUES, text("failed_cas")?));
        all.is_keyed = self.is_keyed.or_else(|| is("independent"));
        all.has_real_time = is("real_time");
        if self.models.is_empty() {
            all.models = models.filter_map(Model::from_name).collect();
        }
        let registers = &mut all.registers;
        registers.linearizable_keys |= is("linearizable_keys") == Some(true);
        registers.sequential_keys |= is("sequential_keys") == Some(true);
        if registers.thin_air == ThinAir::Broken {
            let thin_air = text("thin_air").and_then(|name| find_flag_value(THIN_AIR_VALUES, name));
            registers.thin_air = thin_air.unwrap_or(ThinAir::Broken);
        }
        if registers.initial.is_empty() {
            let pairs = settings.get("initial").and_then(Value::as_list).unwrap_or_default().iter();
            let pairs = pairs.filter_map(Value::as_pair);
            registers.initial = pairs.map(|(key, value)| (key.clone(), value.clone())).collect();
        }
        if registers.version_order.is_empty() {
            let known = settings.get("version_order").and_then(parse_version_orders);
            registers.version_order = known.unwrap_or_default();
        }
        all
    }

    /// Selects the checker that `--consistency` names, unless the history has transactions or the
    /// user has chosen a model.
    fn with_consistency_checker(mut self, history: &History, original: &Self) -> Self {
        let checker = self.guarantee.and_then(|guarantee| checkers::find(guarantee.name()));
        let is_plain =
            |checker: &&Checker| history.events.iter().any(|it| checker.supports_function(&it.f));
        if let Some(checker) = checker.filter(is_plain).filter(|_| original.checker.is_none()) {
            self.checker = Some(checker);
        }
        self
    }

    /// Returns how to interpret the history, using the format's conventions unless a flag overrides
    /// them.
    fn to_check_settings(&self, facts: FormatConventions) -> CheckSettings {
        let is_initial = |is_initial| if is_initial { NilRead::Initial } else { NilRead::Any };
        let is_seen = |is_seen| if is_seen { FailedCas::Observe } else { FailedCas::Drop };
        CheckSettings {
            nil_read: self.nil_read.unwrap_or_else(|| is_initial(facts.is_nil_initial)),
            failed_cas: self.failed_cas.unwrap_or_else(|| is_seen(facts.is_failed_cas_observed)),
            is_keyed: self.is_keyed,
            has_real_time: self.has_real_time.unwrap_or(facts.has_real_time),
            models: self.models.clone(),
            registers: self.registers.clone(),
            steps_max: self.steps_max,
            memo_bytes_max: usize::try_from(self.memory_max.saturating_mul(1 << 20))
                .unwrap_or(usize::MAX),
        }
    }

    /// Returns the requested checker, or infers one from the history.
    fn checker_for(&self, history: &History, file_name: &str) -> Result<&'static Checker, Failure> {
        if let Some(chosen) = self.checker {
            let mut events = history.events.iter().filter(|event| event.process.is_client());
            // Only transactions can be interpreted without a function name.
            let has_transactions =
                chosen.has_models || chosen.supports_function("txn") && chosen.has_initial();
            if !has_transactions
                && !history.events.is_empty()
                && events.clone().all(|it| it.f.is_empty())
            {
                return Err(missing_functions_error(file_name));
            }
            if !history.events.is_empty() && !events.any(|event| chosen.supports_event(event)) {
                let functions: Vec<_> =
                    HistorySummary::from_history(history).functions.into_iter().collect();
                let functions = functions.join(", ");
                let (name, calls) = (chosen.name, chosen.calls);
                return Err(Failure::data(format!(
                    "{file_name} uses the functions {functions}, but the {name} model supports: \
                     {calls}"
                )));
            }
        }
        let known = || workload_checker(history).or_else(|| checkers::guess(history));
        self.checker.or_else(known).ok_or_else(|| {
            let (sight, details) = HistorySummary::with_details(history);
            let functions: Vec<_> = sight.functions.iter().copied().collect();
            if functions.is_empty() {
                return Failure::data(format!("{file_name} has no client operations"));
            }
            if functions == [""] {
                return missing_functions_error(file_name);
            }
            if let Some(message) = unparsed_transaction_error(history) {
                return Failure::data(format!("{file_name}: {message}"));
            }
            let knows_all =
                |checker: &&Checker| functions.iter().all(|f| checker.supports_function(f));
            let able: Vec<_> = CHECKERS.iter().filter(knows_all).map(|one| one.name).collect();
            if able.is_empty()
                && let Some(message) = unknown_functions_advice(&functions)
            {
                return Failure::data(format!("{file_name}: {message}"));
            }
            let functions = functions.join(", ");
            let all = CHECKERS.iter().map(|one| one.name).collect();
            let (why, names): (_, Vec<_>) = if able.is_empty() {
                (format!("no model supports the functions {functions}"), all)
            } else if details.collects {
                ("reads return collections, but single values were written".to_owned(), able)
            } else {
                (format!("several models support the functions {functions}"), able)
            };
            Failure::data(format!(
                "{file_name}: {why}; choose one with --model: {}",
                names.join(", ")
            ))
        })
    }

    /// Rejects flags that do not apply to this checker or format.
    fn reject_inapplicable_flags(
        &self,
        checker: &Checker,
        format: &Format,
        reading: &CheckSettings,
        file_name: &str,
    ) -> Result<(), Failure> {
        let name = checker.name;
        let is_named = self.guarantee.is_some_and(|guarantee| guarantee.name() == name);
        let of_registers = Registers { initial: Vec::new(), ..self.registers.clone() };
        let refused = if self.reuses_processes && checker.has_owners {
            format!(
                "--reuse-processes gives a client a new identity after `info`, but {name} depends \
                 on client identities"
            )
        } else if self.registers.linearizable_keys && !reading.has_real_time {
            format!(
                "--assume-linearizable-keys needs real timestamps, which {} lacks",
                format.title
            )
        } else if !checker.has_models && !self.models.is_empty() && !is_named {
            format!(
                "this consistency model applies only to transactions, but {file_name} is checked \
                 as {name}; to choose another checker, use --model"
            )
        } else if name != "rw-register" && of_registers != Registers::standard() {
            format!(
                "--thin-air, --version-order and the --assume flags apply only to rw-register, \
                 but {file_name} is checked as {name}"
            )
        } else if !checker.has_initial() && !self.registers.initial.is_empty() {
            format!(
                "--initial applies only to register, rw-register and txn-map, but {file_name} is \
                 checked as {name}"
            )
        } else {
            return Ok(());
        };
        Err(Failure::usage(refused))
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

    fn inferred_settings(&self, history: &History) -> InferredSettings {
        InferredSettings {
            model: self.checker.is_none() && workload_checker(history).is_none(),
            keys: self.is_keyed.is_none(),
        }
    }

    fn check_file(&self, file: &str) -> Result<CheckedHistory, Failure> {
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
        let check_start = crate::test::now();
        let outcome = run_checker(checker, history, &reading);
        let check_duration = crate::test::now().saturating_sub(check_start);
        let mut outcome = outcome.with_problems(read.problems);
        let (verdict, guessed) = (outcome.verdict, request.inferred_settings(history));
        let keys = check_ambiguity(checker, history, &reading, (verdict, guessed), &file_name)?;
        let marker =
            ignored_fields::ignored_field_note(checker, history, &reading, (&outcome, &file_name))?;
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
}

fn missing_functions_error(file_name: &str) -> Failure {
    Failure::data(format!(
        "{file_name}: no event names its function; add an \"f\" field to each one, such as \
         \"f\":\"read\""
    ))
}

fn reject_empty_history(read: &jsonl::ParsedHistory, file_name: &str) -> Result<(), Failure> {
    if !read.history.events.is_empty() || read.lines_skipped == 0 {
        return Ok(());
    }
    let first = read.problems.first().map(ToString::to_string).unwrap_or_default();
    Err(Failure::data(format!("{file_name} contains no events: {first}")))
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

/// Returns whether both paths refer to the same existing file.
fn is_same_file(one: &str, other: &str) -> bool {
    let real = |path| fs::canonicalize(path).ok();
    real(one).is_some_and(|path| Some(path) == real(other))
}

fn open_input(file: &str) -> io::Result<Box<dyn BufRead>> {
    const BUFFER_BYTES: usize = 1 << 16;
    match file {
        STDIN => decoding_reader(io::stdin().lock()),
        file => decoding_reader(BufReader::with_capacity(BUFFER_BYTES, File::open(file)?)),
    }
}

/// Formats a count with its noun, pluralized as needed.
fn pluralize(count: usize, one: &str) -> String {
    format!("{} {one}{}", format_thousands(count as u64), if count == 1 { "" } else { "s" })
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
