//! The `squall bench` command, which runs a test with every combination of the given flag values
//! and compares the results.

mod lines;
mod picture;
mod table;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use squall_workbench::{Store, Word, figures, plan};
use squall_world::{ClockKind, Plan};

use crate::cli::{BenchArgs, Varied, with_values};
use crate::test::{Request, millionths, perform, random_seed, stamp};
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{Status, plain, remark, say, shell_word};
use squall_terminal::stop;

/// Maximum number of runs. A larger count is almost certainly a mistake.
const COMBINATIONS_MAX: usize = 1_000;

/// One combination of the varied values, and the test request that it produces.
struct Combination {
    values: Vec<String>,
    request: Request,
}

/// The results of one run.
struct Row {
    values: Vec<String>,
    plan: Arc<Plan>,
    word: Word,
    why: Option<String>,
    /// Metric values as decimal strings, keyed by name.
    figures: BTreeMap<&'static str, String>,
    folder: PathBuf,
}

/// The results of all runs so far.
struct Bench {
    varied: Vec<Varied>,
    /// The command that reproduces the benchmark.
    command: String,
    rows: Vec<Row>,
}

/// Runs every combination. `typed` is the whole command line.
pub fn run(args: &BenchArgs, typed: &[OsString]) -> Result<u8, Failure> {
    refuse_many(args)?;
    let varied = args.vary.iter().map(|text| Varied::parse(text)).collect::<Result<Vec<_>, _>>()?;
    // Validate all combinations before running the first one.
    let combinations = combinations(&varied, typed)?;
    for text in args.test.upstream.remarks() {
        remark(&format!("squall: {text}"));
    }
    stop::listen();
    let first = combinations.first().and_then(|it| it.request.seed);
    let seed = first.unwrap_or_else(random_seed);
    let command = command(typed, first.is_none().then_some(seed));
    let mut bench = Bench { varied, command, rows: Vec::new() };
    if args.test.json {
        say(&bench.start(combinations.len()))?;
    }
    let done = bench.all(&combinations, seed);
    if let Some(first) = bench.rows.first() {
        // Print the table even if it cannot be saved.
        let files = bench.keep(&args.test.store, &first.plan.workload).unwrap_or_else(|failure| {
            remark(&format!("squall: {}", failure.text()));
            Vec::new()
        });
        say(&if args.test.json { bench.verdict(&files) } else { bench.text(&files) })?;
    }
    done?;
    Ok(bench.exit())
}

/// Rejects the `squall test` flags that request or report multiple runs.
fn refuse_many(args: &BenchArgs) -> Result<(), Failure> {
    let test = &args.test;
    let many = [
        ("--seeds", test.seeds.is_some()),
        ("--test-count", test.test_count != "1"),
        ("--double", test.double),
    ];
    if let Some((flag, _)) = many.into_iter().find(|(_, is_given)| *is_given) {
        let text =
            format!("{flag} applies only to squall test; to compare seeds, use --vary seed=1,2,3");
        return Err(Failure::usage(text));
    }
    if test.junit.is_some() {
        return Err(Failure::usage(
            "--junit applies only to squall test; use --json to get one line per combination",
        ));
    }
    Ok(())
}

/// Returns the Cartesian product of the flags' values. The last flag varies fastest.
fn combinations(varied: &[Varied], typed: &[OsString]) -> Result<Vec<Combination>, Failure> {
    let count = varied.iter().try_fold(1_usize, |count, it| count.checked_mul(it.values.len()));
    if count.is_none_or(|count| count > COMBINATIONS_MAX) {
        let text = format!("--vary: more than {COMBINATIONS_MAX} combinations");
        return Err(Failure::usage(text));
    }
    let mut chosen: Vec<Vec<(&Varied, &str)>> = vec![Vec::new()];
    for flag in varied {
        let with = |before: &Vec<_>, value| [before.as_slice(), &[(flag, value)]].concat();
        let all = chosen
            .iter()
            .flat_map(|before| flag.values.iter().map(move |value| with(before, value.as_str())));
        chosen = all.collect();
    }
    let one = |chosen: &Vec<(&Varied, &str)>| {
        let values = chosen.iter().map(|(_, value)| (*value).to_owned()).collect();
        Ok(Combination { values, request: Request::of(&with_values(typed, chosen)?)? })
    };
    chosen.iter().map(one).collect()
}

/// Returns the command line, with the random seed added if one was drawn.
fn command(typed: &[OsString], drawn: Option<u64>) -> String {
    let words = typed.iter().skip(1).map(|word| word.to_string_lossy().into_owned());
    let mut words: Vec<_> = ["squall".to_owned()].into_iter().chain(words).collect();
    if let Some(seed) = drawn {
        let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
        words.splice(end..end, ["--seed".to_owned(), format!("0x{seed:x}")]);
    }
    words.iter().map(|word| shell_word(word)).collect::<Vec<_>>().join(" ")
}

/// Formats a varied value for display.
fn shown(value: &str) -> Cow<'_, str> {
    if value.is_empty() { Cow::Borrowed("none") } else { plain(value) }
}

impl Row {
    /// Returns a metric in millionths of its unit, such as nanoseconds for a metric in
    /// milliseconds.
    fn millionths(&self, name: &str) -> Option<u64> {
        millionths("", self.figures.get(name)?).ok()
    }
}

impl Bench {
    /// Runs the combinations sequentially, each as `squall test` would.
    fn all(&mut self, combinations: &[Combination], seed: u64) -> Result<(), Failure> {
        let mut status = Status::new();
        for (at, Combination { values, request }) in combinations.iter().enumerate() {
            let what = self.named(values);
            status.set(&format!("{} of {}: {what}", at + 1, combinations.len()));
            let plan = plan(&request.settings, request.seed.unwrap_or(seed));
            let mut plan = Arc::new(request.cluster.iter().fold(plan, |plan, it| it.adapt(plan)));
            let kept = Store::new(&request.store).begin(&plan.workload, &stamp())?;
            let done = perform(&mut plan, &kept, request.loud).inspect_err(|_| kept.abandon())?;
            let judged = done.0;
            let row = Row {
                values: values.clone(),
                plan,
                word: judged.word,
                why: judged.why(),
                figures: figures(&judged.results),
                folder: kept.path,
            };
            if request.is_json {
                say(&self.line(&row))?;
            }
            self.rows.push(row);
            if stop::is_asked() {
                break;
            }
        }
        Ok(())
    }

    /// Formats a combination, for example as `topology=grid rate=10`.
    fn named(&self, values: &[String]) -> String {
        let pairs = self.varied.iter().zip(values);
        pairs.map(|(it, value)| format!("{}={value}", it.flag)).collect::<Vec<_>>().join(" ")
    }

    fn word(&self) -> Word {
        self.rows.iter().map(|row| row.word).max().unwrap_or(Word::Unknown)
    }

    fn exit(&self) -> u8 {
        if stop::is_asked() { INTERRUPTED } else { self.word().exit() }
    }

    /// Returns a note on how to interpret the measurements.
    fn remark(&self) -> &'static str {
        let is_virtual = self.rows.iter().any(|row| row.plan.clock == ClockKind::Virtual);
        if is_virtual {
            "virtual time: latencies include messages and disks, but not CPU time"
        } else {
            "real time"
        }
    }

    /// Writes the table and the plots, and returns their paths.
    fn keep(&self, store: &str, workload: &str) -> Result<Vec<PathBuf>, Failure> {
        let kept = Store::new(store).begin(workload, &stamp())?;
        let mut files = vec![("md", self.markdown().into_bytes())];
        match self.picture().files() {
            Ok(drawn) => files.extend(drawn),
            Err(error) => remark(&format!("squall: cannot draw the comparison: {error}")),
        }
        let put = |(kind, bytes): (&str, Vec<u8>)| {
            let path = kept.path.join(format!("bench.{kind}"));
            let failed = |error| format!("cannot write {}: {error}", path.display());
            fs::write(&path, bytes).map_err(|error| Failure::input_output(failed(error)))?;
            Ok(path)
        };
        files.into_iter().map(put).collect::<Result<_, _>>().inspect_err(|_| kept.abandon())
    }
}
