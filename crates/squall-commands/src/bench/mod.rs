//! The `squall bench` command, which runs a test with every combination of the given flag values
//! and compares the results.

mod json;
mod plot;
mod table;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;

use squall_workbench::manifest;
use squall_workbench::{RunPurpose, RunVerdict, Store, metric_values};
use squall_world::{ClockKind, Plan};

use crate::cli::modes::Verb;
use crate::cli::{BenchArgs, VariedFlag, test_args_with_values};
use crate::test::{TestRequest, execute_plan, parse_millionths, random_seed, run_dir_name};
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{
    StatusLine, escape_for_display, print_stderr, print_stdout, shell_quote,
};
use squall_terminal::stop;

/// Maximum number of runs. A larger count is almost certainly a mistake.
const COMBINATIONS_MAX: usize = 1_000;

/// One combination of the varied values, and the test request that it produces.
struct FlagCombination {
    values: Vec<String>,
    request: TestRequest,
}

/// The results of one run.
struct RunResult {
    values: Vec<String>,
    plan: Arc<Plan>,
    verdict: RunVerdict,
    reason: Option<String>,
    /// Metric values as decimal strings, keyed by name.
    metrics: BTreeMap<&'static str, String>,
    dir: PathBuf,
}

/// The results of all runs so far.
struct Bench {
    varied: Vec<VariedFlag>,
    /// The command that reproduces the benchmark.
    command: String,
    rows: Vec<RunResult>,
}

/// Runs every combination. `typed` is the whole command line.
pub fn run(args: &BenchArgs, typed: &[OsString]) -> Result<u8, Failure> {
    args.test.check_mode_and_warn(Verb::Bench)?;
    let varied =
        args.vary.iter().map(|text| VariedFlag::parse(text)).collect::<Result<Vec<_>, _>>()?;
    // Validate all combinations before running the first one.
    let combinations = flag_combinations(&varied, typed)?;
    for text in args.test.upstream.warnings() {
        print_stderr(&format!("squall: {text}"));
    }
    stop::install_handler();
    let first = combinations.first().and_then(|it| it.request.seed);
    let seed = first.unwrap_or_else(random_seed);
    let command = repro_command(typed, first.is_none().then_some(seed));
    let mut bench = Bench { varied, command, rows: Vec::new() };
    if args.test.json {
        print_stdout(&bench.json_start_line(combinations.len()))?;
    }
    let done = bench.run_all(&combinations, seed);
    if let Some(first) = bench.rows.first() {
        // Print the table even if it cannot be saved.
        let files = bench.save(&args.test.store, &first.plan.workload).unwrap_or_else(|failure| {
            print_stderr(&format!("squall: {}", failure.text()));
            Vec::new()
        });
        print_stdout(&if args.test.json {
            bench.json_verdict_line(&files)
        } else {
            bench.to_text(&files)
        })?;
    }
    done?;
    Ok(bench.exit_code())
}

/// Returns the Cartesian product of the flags' values. The last flag varies fastest.
fn flag_combinations(
    varied: &[VariedFlag],
    typed: &[OsString],
) -> Result<Vec<FlagCombination>, Failure> {
    let count = varied.iter().try_fold(1_usize, |count, it| count.checked_mul(it.values.len()));
    if count.is_none_or(|count| count > COMBINATIONS_MAX) {
        let text = format!("--vary: more than {COMBINATIONS_MAX} combinations");
        return Err(Failure::usage(text));
    }
    let mut chosen: Vec<Vec<(&VariedFlag, &str)>> = vec![Vec::new()];
    for flag in varied {
        let with = |before: &Vec<_>, value| [before.as_slice(), &[(flag, value)]].concat();
        let all = chosen
            .iter()
            .flat_map(|before| flag.values.iter().map(move |value| with(before, value.as_str())));
        chosen = all.collect();
    }
    let one = |chosen: &Vec<(&VariedFlag, &str)>| {
        let values = chosen.iter().map(|(_, value)| (*value).to_owned()).collect();
        let args = test_args_with_values(typed, chosen)?;
        let mut request = TestRequest::from_args(&args)?;
        // By default, programs run in real time, so that their CPU time counts.
        if request.cluster.is_none() && (args.clock != "auto" || args.service_time.is_some()) {
            request.timing = request.select_clock(&args.clock, RunPurpose::Check)?;
        }
        Ok(FlagCombination { values, request })
    };
    chosen.iter().map(one).collect()
}

/// Returns the command line, with the random seed added if one was drawn.
fn repro_command(typed: &[OsString], drawn: Option<u64>) -> String {
    let words = typed.iter().skip(1).map(|arg| arg.to_string_lossy().into_owned());
    let mut words: Vec<_> = ["squall".to_owned()].into_iter().chain(words).collect();
    if let Some(seed) = drawn {
        let end = words.iter().position(|arg| arg == "--").unwrap_or(words.len());
        words.splice(end..end, ["--seed".to_owned(), format!("0x{seed:x}")]);
    }
    words.iter().map(|arg| shell_quote(arg)).collect::<Vec<_>>().join(" ")
}

/// Formats a varied value for display.
fn display_value(value: &str) -> Cow<'_, str> {
    if value.is_empty() { Cow::Borrowed("none") } else { escape_for_display(value) }
}

impl RunResult {
    /// Returns a metric in millionths of its unit, such as nanoseconds for a metric in
    /// milliseconds.
    fn metric_millionths(&self, name: &str) -> Option<u64> {
        parse_millionths("", self.metrics.get(name)?).ok()
    }
}

impl Bench {
    /// Runs the combinations sequentially, each as `squall test` would.
    fn run_all(&mut self, combinations: &[FlagCombination], seed: u64) -> Result<(), Failure> {
        let mut status = StatusLine::new();
        for (at, FlagCombination { values, request }) in combinations.iter().enumerate() {
            let what = self.format_combination(values);
            status.set(&format!("{} of {}: {what}", at + 1, combinations.len()));
            let mut plan = Arc::new(request.generate_plan(request.seed.unwrap_or(seed)));
            let saved_run =
                Store::new(&request.store).create_run(&plan.workload, &run_dir_name())?;
            let done = execute_plan(&mut plan, &saved_run, request.log_options)
                .inspect_err(|_| saved_run.abandon())?;
            let checked = done.0;
            let row = RunResult {
                values: values.clone(),
                plan,
                verdict: checked.verdict,
                reason: checked.explain_verdict(),
                metrics: metric_values(&checked.results),
                dir: saved_run.path,
            };
            if request.is_json {
                print_stdout(&self.json_run_line(&row))?;
            }
            self.rows.push(row);
            if stop::is_requested() {
                break;
            }
        }
        Ok(())
    }

    /// Formats a combination, for example as `topology=grid rate=10`.
    fn format_combination(&self, values: &[String]) -> String {
        let pairs = self.varied.iter().zip(values);
        pairs.map(|(it, value)| format!("{}={value}", it.flag)).collect::<Vec<_>>().join(" ")
    }

    fn overall_verdict(&self) -> RunVerdict {
        self.rows.iter().map(|row| row.verdict).max().unwrap_or(RunVerdict::Unknown)
    }

    fn exit_code(&self) -> u8 {
        if stop::is_requested() { INTERRUPTED } else { self.overall_verdict().exit_code() }
    }

    /// Returns a note on how to interpret the measurements.
    fn measurement_note(&self) -> &'static str {
        let is_virtual = self.rows.iter().any(|row| row.plan.clock == ClockKind::Virtual);
        if self.rows.iter().any(|row| row.plan.knobs.nodes.service_time_us.is_some()) && is_virtual
        {
            "virtual time: latencies include messages, disks and the service time"
        } else if is_virtual {
            "virtual time: latencies include messages and disks, but not CPU time"
        } else {
            "real time"
        }
    }

    /// Writes the table and the plots, and returns their paths.
    fn save(&self, store: &str, workload: &str) -> Result<Vec<PathBuf>, Failure> {
        let saved_run = Store::new(store).create_run(workload, &run_dir_name())?;
        let mut files = vec![("md", self.to_markdown().into_bytes())];
        files.extend(crate::platform::render_plots(&self.plot()));
        let put = |(kind, bytes): (&str, Vec<u8>)| {
            let name = format!("bench.{kind}");
            let path = saved_run.path.join(&name);
            let failed = |error| format!("cannot write {}: {error}", path.display());
            manifest::write(&saved_run.path, &name, &bytes)
                .map_err(|error| Failure::input_output(failed(error)))?;
            Ok(path)
        };
        files.into_iter().map(put).collect::<Result<_, _>>().inspect_err(|_| saved_run.abandon())
    }
}
