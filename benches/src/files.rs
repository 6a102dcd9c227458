//! Times squall's checkers on real-world histories, against porcupine-rs 0.3 and todc-utils 0.1,
//! and against adya 0.1 for transactions. All start with the history in memory.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use squall_check::linear::{self, FailedCas, NilRead, Options};
use squall_check::{Outcome, Verdict};
use squall_history::formats::{edn, etcd_log};
use squall_history::{History, Kind, Operation, Value};
use todc_utils::linearizability::WGLChecker;

use crate::registers::{Op, RegisterModel, TimedOp, actions, operations};

/// The minimum number of runs per history, and their minimum total duration. Only the fastest run
/// counts, because the others include noise or warm-up.
const RUNS_MIN: usize = 7;
const DURATION_MIN: Duration = Duration::from_millis(50);

/// The size limit for key-value histories, in bytes. porcupine-rs does not finish the invalid
/// 50-client history (318 kB) within ten minutes, so the scorecard measures it without peers.
const KV_BYTES_MAX: u64 = 100_000;

/// Returns the best time in milliseconds and the checker's result.
fn timed<T>(check: impl Fn() -> T) -> (f64, T) {
    let mut fastest = Duration::MAX;
    let start = Instant::now();
    for run in 1.. {
        let run_start = Instant::now();
        let result = check();
        fastest = fastest.min(run_start.elapsed());
        if run >= RUNS_MIN && start.elapsed() >= DURATION_MIN {
            return (fastest.as_secs_f64() * 1_000.0, result);
        }
    }
    unreachable!("the range of runs is unbounded")
}

/// Calls `register` or `kv` on each history file, which prints a line of JSON. Exits with 1 if
/// the checkers disagree.
pub(crate) fn run(
    directory: &str,
    register: fn(&Path, &History, &Options) -> bool,
    kv: fn(&Path, &History) -> bool,
) -> ExitCode {
    let directory = Path::new(directory);
    let observed = Options {
        nil_read: NilRead::Initial,
        failed_cas: FailedCas::Observe,
        ..Options::register()
    };
    let mut all_agree = true;
    for path in files(&directory.join("etcd-register"), "log") {
        let history = etcd_log::read(&read(&path)).expect("the etcd log is valid").history;
        all_agree &= register(&path, &history, &observed);
    }
    for kind in ["good", "bad"] {
        for path in files(&directory.join("cas-register").join(kind), "edn") {
            let history = edn::read(&read(&path)).expect("the history is valid").history;
            all_agree &= register(&path, &history, &Options::register());
        }
    }
    let is_small = |path: &PathBuf| path.metadata().is_ok_and(|file| file.len() <= KV_BYTES_MAX);
    for path in files(&directory.join("kv"), "txt").into_iter().filter(is_small) {
        let history = edn::read(&read(&path)).expect("the history is valid").history;
        all_agree &= kv(&path, &history);
    }
    if all_agree { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints how long adya takes to read and check a list-append history.
pub(crate) fn time_adya(file: &str) -> ExitCode {
    let start = Instant::now();
    let text = std::fs::read_to_string(file).expect("the file can be opened");
    // Skip the first line, which is squall's header for the run.
    let text = text.split_once('\n').map_or("", |(_, events)| events);
    let history = adya::History::from_json(text).expect("the history is valid");
    let report = adya::check(&history, adya::Workload::ListAppend, &adya::Opts::default());
    let (seconds, valid) = (start.elapsed().as_secs_f64(), report.valid);
    println!("{{\"peer\":\"adya\",\"seconds\":{seconds:.2},\"valid\":\"{valid:?}\"}}");
    ExitCode::SUCCESS
}

fn files(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).expect("the history directory is readable");
    let paths = entries.map(|entry| entry.expect("the directory entry is readable").path());
    let mut paths: Vec<PathBuf> =
        paths.filter(|path| path.extension().is_some_and(|e| e == extension)).collect();
    paths.sort();
    paths
}

fn read(path: &Path) -> Vec<u8> {
    std::fs::read(path).expect("the file can be opened")
}

fn report_timings(
    path: &Path,
    squall_result: (f64, Outcome),
    peer_results: &[(&str, (f64, bool))],
) -> bool {
    let (ms, outcome) = squall_result;
    let name = path.file_name().unwrap_or_default().display();
    let is_linearizable = outcome.verdict != Verdict::Broken;
    let times = peer_results.iter().map(|(peer, (ms, _))| format!("\"{peer}\":{ms:.4}"));
    let times = times.collect::<Vec<_>>().join(",");
    println!("{{\"file\":\"{name}\",\"squall\":{ms:.4},{times}}}");
    peer_results.iter().all(|(peer, (_, result))| {
        if *result != is_linearizable {
            println!("{name}: squall {}, {peer} {result}", outcome.verdict.as_str());
        }
        *result == is_linearizable
    })
}

pub(crate) fn time_register(path: &Path, history: &History, options: &Options) -> bool {
    // Disable explanations, because the other checkers only return a boolean.
    let verdict_only = Options { explains: false, ..options.clone() };
    let squall_result = timed(|| linear::check(history, &verdict_only));
    let ops = ops(history, options);
    let porcupine = operations(&ops);
    let todc = actions(&ops);
    let peer_results = [
        ("porcupine-rs", timed(|| porcupine_rs::check_operations(&porcupine))),
        ("todc-utils", timed(|| WGLChecker::<RegisterModel>::is_linearizable(todc.clone()))),
    ];
    report_timings(path, squall_result, &peer_results)
}

/// Returns the relevant operations, with values mapped to integers. The initial value, nil, maps to
/// 0.
fn ops(history: &History, options: &Options) -> Vec<TimedOp> {
    let mut known: BTreeMap<Value, i64> = BTreeMap::from([(Value::Nil, 0)]);
    let mut id = |value: &Value| {
        let next = i64::try_from(known.len()).unwrap_or(0);
        *known.entry(value.clone()).or_insert(next)
    };
    let list = history.operations().list;
    let mut ops = Vec::new();
    for (number, operation) in list.iter().enumerate() {
        let (kind, value) = (operation.outcome(), operation.value());
        let is_known = !value.is_nil() || options.nil_read == NilRead::Initial;
        let op = match (operation.f(), kind) {
            ("read", Kind::Ok) if is_known => Op::Read(Some(id(value))),
            ("write", Kind::Ok | Kind::Info) => Op::Write(id(value)),
            ("cas", _) if kind != Kind::Fail || options.failed_cas == FailedCas::Observe => {
                let (from, to) = value.as_pair().expect("a cas value is a pair");
                let succeeded = (kind != Kind::Info).then_some(kind == Kind::Ok);
                Op::Cas(id(from), id(to), succeeded)
            }
            _ => continue,
        };
        ops.push(span(number, operation, history, op));
    }
    ops
}

/// An operation that never completed is treated as ending after all others.
fn span(number: usize, operation: &Operation<'_>, history: &History, op: Op) -> TimedOp {
    let end = operation.end.unwrap_or(history.events.len() + number);
    TimedOp { process: number, begin: operation.start, end, op }
}

/// The model of a single key in a store of strings.
#[derive(Clone)]
struct KvModel;

/// An operation on one key. `Get` holds the value that was read.
#[derive(Clone, Debug)]
enum KvOp {
    Get(String),
    Put(String),
    Append(String),
}

impl porcupine_rs::Model for KvModel {
    type State = String;
    type Op = KvOp;
    type Metadata = ();

    fn init() -> String {
        String::new()
    }

    fn step(state: &String, op: &KvOp) -> (bool, String) {
        match op {
            KvOp::Get(text) => (state == text, state.clone()),
            KvOp::Put(text) => (true, text.clone()),
            KvOp::Append(text) => (true, format!("{state}{text}")),
        }
    }
}

pub(crate) fn time_kv(path: &Path, history: &History) -> bool {
    let spec = linear::find_spec("kv").expect("the kv model exists");
    let verdict_only = Options { explains: false, ..Options::register() };
    let squall_result = timed(|| spec.check(history, &verdict_only));
    let mut by_key: BTreeMap<Value, Vec<porcupine_rs::Operation<KvModel>>> = BTreeMap::new();
    for (number, operation) in (0_u32..).zip(&history.operations().list) {
        let (key, text) = operation.value().as_pair().expect("the value is a key and a string");
        let text = text.as_text().unwrap_or_default().to_owned();
        let op = match operation.f() {
            "get" => KvOp::Get(text),
            "put" => KvOp::Put(text),
            _ => KvOp::Append(text),
        };
        let time = |index: usize| i64::try_from(index).unwrap_or(i64::MAX);
        by_key.entry(key.clone()).or_default().push(porcupine_rs::Operation {
            client_id: Some(number),
            call_time: time(operation.start),
            return_time: time(operation.end.unwrap_or(usize::MAX)),
            op,
            metadata: None,
        });
    }
    let porcupine = || by_key.values().all(|ops| porcupine_rs::check_operations(ops));
    report_timings(path, squall_result, &[("porcupine-rs", timed(porcupine))])
}

pub(crate) fn print_register(path: &Path, history: &History, options: &Options) -> bool {
    let verdict = linear::check(history, options).verdict;
    let operations = ops(history, options).into_iter().map(|TimedOp { begin, end, op, .. }| {
        let number = |value: i64| Value::Int(value);
        let mut fields = span_fields(begin, end);
        fields.extend(match op {
            Op::Read(value) => {
                vec![("f", "read".into()), ("value", number(value.unwrap_or_default()))]
            }
            Op::Write(value) => vec![("f", "write".into()), ("value", number(value))],
            Op::Cas(from, to, succeeded) => vec![
                ("f", "cas".into()),
                ("value", number(from)),
                ("new", number(to)),
                ("was", succeeded.map_or(Value::Nil, Value::Bool)),
            ],
        });
        Value::record(fields)
    });
    print(path, verdict, operations.collect())
}

pub(crate) fn print_kv(path: &Path, history: &History) -> bool {
    let spec = linear::find_spec("kv").expect("the kv model exists");
    let verdict = spec.check(history, &Options::register()).verdict;
    let list = history.operations().list;
    let operations = list.iter().enumerate().map(|(number, operation)| {
        let (key, text) = operation.value().as_pair().expect("the value is a key and a string");
        let end = operation.end.unwrap_or(history.events.len() + number);
        let mut fields = span_fields(operation.start, end);
        let f = Value::str(operation.f());
        fields.extend([("key", key.to_edn().into()), ("f", f), ("value", text.clone())]);
        Value::record(fields)
    });
    print(path, verdict, operations.collect())
}

fn span_fields(begin: usize, end: usize) -> Vec<(&'static str, Value)> {
    vec![("begin", Value::uint(begin as u64)), ("end", Value::uint(end as u64))]
}

fn print(path: &Path, verdict: Verdict, operations: Value) -> bool {
    let file = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let line = Value::record([
        ("file", file.into()),
        ("linearizable", (verdict != Verdict::Broken).into()),
        ("operations", operations),
    ]);
    println!("{}", line.to_json());
    true
}
