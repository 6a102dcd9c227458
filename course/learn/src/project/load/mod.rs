//! `squall learn load`: measures the throughput and latency of the learner's database, for several
//! numbers of shards and of clients.
//!
//! Each measurement is a run of `squall test --cluster` in real time, on a new cluster.

mod report;

use squall_commands::test::DecidingRun;
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::files::{self, OutputKind};
use squall_terminal::out::{
    Painter, escape_for_display, pluralize, print_stdout, shell_quote, write_paragraph,
};
use squall_terminal::stop;
use squall_workbench::{RunVerdict, metric_value};

use self::report::Report;
use super::{RunOverrides, Service};
use crate::check::parse_test_args;
use crate::cli::LoadArgs;
use crate::course::{Lesson, lessons};
use crate::location::LessonLocation;
use crate::platform;
use crate::status_line::StatusTicker;

/// A stage's cluster file, which lacks the number of nodes and the settings for the shards.
const CLUSTER_FILE: &str = "load.toml";
const PLOT_FILE: &str = "checks/load.svg";
const PLOT: OutputKind = OutputKind {
    writer: "squall learn load",
    description: "a plot",
    is_own: |text| text.contains("<svg") && text.contains("squall learn load --shards "),
};
const USUAL_SHARDS_MAX: u8 = 2;
const MEMBERS_PER_SHARD: u32 = 3;
const SLOT_COUNT: u32 = 16_384;
/// The rate is out of reach, so each client sends its next command as soon as it has a reply.
const TEST_FLAGS: &str = "--network proxies --rate 1000000 --recovery 0 --seed 1";
const LATENCY_METRICS: [&str; 4] = ["latency-p50", "latency-p95", "latency-p99", "latency-max"];

/// The figures of one run that held.
#[derive(Clone, Debug)]
struct Measurement {
    shards: u8,
    clients: u16,
    /// Successful commands per second.
    throughput: u64,
    /// The median, p95, p99 and maximum of the successful commands' latencies, in nanoseconds.
    latencies: [u64; 4],
    /// The number of commands that failed, or whose outcome is unknown.
    error_count: u64,
}

/// Measures every combination, and shows the results. Stops at a run that does not hold.
pub(crate) fn run(args: &LoadArgs) -> Result<u8, Failure> {
    let location = LessonLocation::find(args.lesson.as_deref())?;
    let args = &LoadArgs { shards: choose_shards(location.lesson, args)?, ..args.clone() };
    check_client_counts(args)?;
    let path = location.dir.join(PLOT_FILE);
    PLOT.check_fixed_name(&path)?;

    let service = Service::prepare(&location, &RunOverrides::default())?;
    let title = Painter::stdout().bold("Load test");
    print_stdout(&format!("{title}  {}\n", service.main_file.display()))?;

    if let Some(why) = platform::describe_if_busy() {
        let mut text = String::new();
        write_paragraph(2, &format!("The figures will be low, because {why}."), &mut text);
        print_stdout(&(text + "\n"))?;
    }

    let mut report = Report { measurements: Vec::new(), args };
    let result = measure_all(&service, args, &mut report.measurements);

    // The completed measurements remain valid after a failure or Ctrl-C.
    if !report.measurements.is_empty() {
        print_stdout(&report.to_text(Painter::stdout()))?;
        files::replace(&path, &report.to_svg()?).map_err(|error| {
            Failure::input_output(format!("cannot write {}: {error}", path.display()))
        })?;
        print_stdout(&format!("  {}  {PLOT_FILE}", Painter::stdout().faint("plot")))?;
    }
    if stop::is_requested() { Ok(INTERRUPTED) } else { result }
}

/// Returns the numbers of shards to compare.
fn choose_shards(lesson: &Lesson, args: &LoadArgs) -> Result<Vec<u8>, Failure> {
    let limit = lesson.metadata().load_shards;
    let needed = args.shards.iter().copied().max().unwrap_or(1);
    if needed > limit {
        let first = lessons().find(|stage| stage.metadata().load_shards >= needed);
        let first = first.map(Lesson::label).unwrap_or_default();
        return Err(Failure::usage(match limit {
            0 => format!("only the stages of the database have a load test, from {first} on"),
            _ => format!("--shards: this stage has only one shard; {first} adds more"),
        }));
    }

    let usual = 1..=USUAL_SHARDS_MAX.min(limit);
    Ok(if args.shards.is_empty() { usual.collect() } else { args.shards.clone() })
}

/// A run holds only if every node has served a client.
fn check_client_counts(args: &LoadArgs) -> Result<(), Failure> {
    let shards = args.shards.iter().copied().max().unwrap_or(1);
    let nodes = u32::from(shards) * MEMBERS_PER_SHARD;
    if args.clients.iter().any(|clients| u32::from(*clients) < nodes) {
        return Err(Failure::usage(format!(
            "--clients: each of the {nodes} nodes needs a client; try --clients {nodes},{},{}",
            3 * nodes,
            10 * nodes
        )));
    }
    Ok(())
}

/// Appends a measurement for each combination. Returns the exit code.
fn measure_all(
    service: &Service,
    args: &LoadArgs,
    measurements: &mut Vec<Measurement>,
) -> Result<u8, Failure> {
    let total = args.shards.len() * args.clients.len();
    let flags = format!("{TEST_FLAGS} --time-limit {}", args.seconds);
    for &shards in &args.shards {
        let name = format!("load{shards}");
        let file =
            service.write_cluster_file(&name, Some(CLUSTER_FILE), &shard_settings(shards))?;
        let test = parse_test_args(&["--cluster", &file], &flags)?;

        for &clients in &args.clients {
            let subject = describe_combination(shards, clients);
            let position = measurements.len() + 1;
            let ticker = StatusTicker::start(format!("{position} of {total}: {subject}"));
            let run = DecidingRun::measure(&test, clients.into())?;
            drop(ticker);
            if stop::is_requested() {
                return Ok(INTERRUPTED);
            }

            let Some(measurement) = Measurement::from_run(&run, shards, clients) else {
                print_stdout(&explain_failure(&subject, &run))?;
                return Ok(run.judged.verdict.max(RunVerdict::Unknown).exit_code());
            };
            measurements.push(measurement);
        }
    }
    Ok(0)
}

/// Returns the keys of a cluster file for this many shards, with equal shares of the slots.
fn shard_settings(count: u8) -> String {
    let mut shards = Vec::new();
    let mut slots = Vec::new();
    for (index, name) in (0..u32::from(count)).zip('a'..) {
        let numbers = 1..=MEMBERS_PER_SHARD;
        let members = numbers.map(|number| format!("n{}", index * MEMBERS_PER_SHARD + number));
        shards.push(format!("{name}={}", Vec::from_iter(members).join(",")));

        let [first, end] = [index, index + 1].map(|bound| bound * SLOT_COUNT / u32::from(count));
        slots.push(format!("{first}-{}={name}", end - 1));
    }

    format!(
        "nodes.n.count = {}\nnodes.n.env.SHARDS = {:?}\nnodes.n.env.SLOTS = {:?}\n",
        u32::from(count) * MEMBERS_PER_SHARD,
        shards.join(" "),
        slots.join(" ")
    )
}

fn describe_combination(shards: u8, clients: u16) -> String {
    format!("{}, {}", pluralize(shards.into(), "shard"), pluralize(clients.into(), "client"))
}

fn explain_failure(subject: &str, run: &DecidingRun) -> String {
    let paint = Painter::stdout();
    let verdict = paint.failure(&format!("✗ {}", run.judged.verdict.as_str()));
    let mut text = format!("  {verdict}  {subject}\n\n");

    let why = run.judged.explain_verdict().unwrap_or_else(|| "no command succeeded".to_owned());
    write_paragraph(2, &escape_for_display(&why), &mut text);
    let logs = run.dir().join("node-logs");
    text.push_str(&format!("\n  {}  {}\n", paint.faint("logs"), logs.display()));
    let dir = run.dir().to_string_lossy();
    text + &format!("  {}  squall view {}\n\n", paint.faint("view"), shell_quote(&dir))
}

impl Measurement {
    /// Returns `None` unless the run held: the speed of a wrong program means nothing.
    fn from_run(run: &DecidingRun, shards: u8, clients: u16) -> Option<Self> {
        if run.judged.verdict != RunVerdict::Held {
            return None;
        }
        let millionths = |name| parse_millionths(&metric_value(&run.judged.results, name)?);
        let [median, p95, p99, max] = LATENCY_METRICS.map(millionths);
        Some(Self {
            shards,
            clients,
            throughput: (millionths("ok-rate")? + 500_000) / 1_000_000,
            latencies: [median?, p95?, p99?, max?],
            error_count: (millionths("fail-count")? + millionths("info-count")?) / 1_000_000,
        })
    }
}

/// Converts a decimal such as `1.5` to millionths.
fn parse_millionths(text: &str) -> Option<u64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    format!("{whole}{fraction:0<6.6}").parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_shards_own_every_slot_once() {
        let settings = shard_settings(3);
        assert!(settings.contains("count = 9\n"), "{settings}");
        assert!(settings.contains("\"a=n1,n2,n3 b=n4,n5,n6 c=n7,n8,n9\""), "{settings}");
        assert!(settings.contains("\"0-5460=a 5461-10921=b 10922-16383=c\""), "{settings}");
    }

    #[test]
    fn a_metric_keeps_six_decimals() {
        let parsed = ["3", "0.25", "1.2345678", "-1"].map(parse_millionths);
        assert_eq!(parsed, [Some(3_000_000), Some(250_000), Some(1_234_567), None]);
    }
}
