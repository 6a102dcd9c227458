//! `squall play`: runs a cluster interactively, on the page and in the terminal.

use std::io::{self, BufRead, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use squall_workbench::{NodeChoice, RunVerdict, Settings, workloads};
use squall_world::ClockKind;

use crate::cli::modes::Verb;
use crate::cli::{PlayArgs, TestArgs};
use crate::platform;
use crate::replay;
use crate::runs::{self, SavedRun};
use crate::simulation::InteractiveRun;
pub use crate::simulation::scripted::ScriptedRun;
use crate::test::{TestRequest, random_seed};
use squall_page::commands::is_exit;
use squall_page::{Port, SourceFactory, SourceHandle, serve};
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_report, print_stderr, print_stdout, shell_quote};
use squall_terminal::{browser, stop};
use squall_workbench::RunPurpose;

/// How often the terminal checks whether the run was ended from the page.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How often to poll for the result of a typed command.
const OUTCOME_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// How often to retry reading from the terminal, which fails in a background job.
const STDIN_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The flags that apply to a saved run.
const SAVED_RUN_FLAGS: [&str; 6] =
    ["--bin", "--store", "--page", "--no-page", "--no-open", "--color"];

/// Maximum node counts, by workload and built-in node. At the end of a run, each node serves its
/// clients' final requests. If each of those involves all nodes, the time grows quadratically.
const NODE_LIMITS: [NodeLimit; 1] =
    [NodeLimit { workload: "consensus", node: "synod", nodes_max: 500, alternative: "committee" }];

struct NodeLimit {
    workload: &'static str,
    node: &'static str,
    nodes_max: usize,
    /// A built-in node that suits larger clusters.
    alternative: &'static str,
}

/// Runs until the user ends the session with a command, from the page or with Ctrl-C.
pub fn run(args: PlayArgs) -> Result<u8, Failure> {
    let port = (!args.no_page).then(|| args.page.map_or(Port::Usual, Port::Exactly));
    stop::install_handler();
    let (is_open, no_open) = (args.test.keep_ports, args.no_open);
    let logs = Path::new(&args.test.store).join("latest/node-logs");
    let is_saved = saved_run(&args.test).is_some();
    let source = start_source(args)?;
    if is_saved {
        let opening =
            source.with(|source| source.act(None, "story")).ok_or_else(run_ended_error)?;
        print_report(&opening.unwrap_or_default())?;
    }
    if let Some(port) = port {
        let address = serve(port, source.clone())?;
        browser::announce(&address, "the cluster", no_open)?;
    }
    if io::stdin().is_terminal() && !is_saved {
        let known = source.with(|source| (source.act(None, "help"), source.about()));
        let (help, about) = known.ok_or_else(run_ended_error)?;
        print_stdout(&format!("Enter a command; {}, exit", help.unwrap_or_default()))?;
        if about["clock"] == "virtual" {
            print_stdout(match port {
                None => "Time advances only during a wait command or a request to a node.",
                Some(_) => {
                    "Time is paused until you use the page, or type a command such as wait 2s."
                }
            })?;
        }
    }
    command_loop(&source, port.is_some())?;
    if is_open {
        // The run has no verdict, so its final requests are skipped.
        stop::request();
    }
    source.with(|source| source.end());
    let exit = source.with(|source| source.exit()).ok_or_else(run_ended_error)?;
    // A run interrupted by Ctrl-C is not expected to reach a verdict.
    let is_cut = stop::is_requested() && exit == RunVerdict::Unknown.exit_code();
    if is_open && is_cut {
        let logs = runs::resolve_link_files(&logs);
        print_stdout(&format!("The servers have stopped. Their logs are in {}", logs.display()))?;
    } else {
        print_final_report(&source)?;
    }
    Ok(if is_cut { 0 } else { exit })
}

/// Starts the cluster as a source for the page.
pub fn start_source(args: PlayArgs) -> Result<SourceHandle, Failure> {
    SourceHandle::from_factory(prepare_source(args)?)
}

/// Checks the arguments and selects the clock. The result starts the cluster.
pub fn prepare_source(args: PlayArgs) -> Result<SourceFactory, Failure> {
    if let Some(run) = saved_run(&args.test) {
        return reopen(&args.test, run);
    }
    args.test.check_mode_and_warn(Verb::Play)?;
    let (test, slow_test) = args.into_test_args();
    let mut request = TestRequest::from_args(&test)?;
    check_node_count(&request.settings)?;
    if request.cluster.is_none() {
        let timing = request.select_clock(&test.clock, RunPurpose::Test)?;
        request.timing = timing.confirm_by_trial(&request.settings)?;
    }
    if !request.timing.is_virtual() && request.cluster.is_none() {
        let timing = std::mem::take(&mut request.timing);
        request = TestRequest { timing, ..TestRequest::from_args(&slow_test)? };
        if let Some(why) = &request.timing.real_time_reason {
            print_stderr(&format!("squall: using real time, so you cannot rewind: {why}"));
        }
    }
    let plan = request.generate_plan(request.seed.unwrap_or_else(random_seed));
    let (store, shows_stderr) = (request.store.clone(), request.log_options.stderr);
    Ok(Box::new(move || match plan.clock {
        ClockKind::Virtual => Ok(Box::new(InteractiveRun::new(plan, store)?)),
        ClockKind::Wall => platform::start_live_run(plan, store, shows_stderr),
    }))
}

/// Refuses a cluster that is too large for an interactive run.
fn check_node_count(settings: &Settings) -> Result<(), Failure> {
    let NodeChoice::Embedded(built_in) = &settings.node else { return Ok(()) };
    let count = settings.nodes.len();
    for NodeLimit { workload, node, nodes_max, alternative } in NODE_LIMITS {
        if (workload, node) == (built_in.workload, built_in.name) && count > nodes_max {
            return Err(Failure::usage(format!(
                "squall play runs at most {nodes_max} nodes of the built-in {node}, not {count}; \
                 for more, use --impl {alternative}"
            )));
        }
    }
    Ok(())
}

/// Returns the argument if it names a saved run or a plan instead of a workload.
pub(crate) fn saved_run(args: &TestArgs) -> Option<&str> {
    let word = args.words.first().filter(|_| args.workload.is_none() && args.cluster.is_none())?;
    let is_recent = word == "latest" || word.parse::<i64>().is_ok_and(|back| back < 0);
    let is_run = is_recent || word.contains('/') || Path::new(word).is_file();
    let has_plan = Path::new(word).join("plan.json").is_file();
    (workloads::find(word).is_none() && (is_run || has_plan)).then_some(word)
}

/// Opens a saved run, paused before its violation.
fn reopen(args: &TestArgs, run: &str) -> Result<SourceFactory, Failure> {
    let is_ignored = |word: &String| {
        let flag = word.split('=').next().unwrap_or_default();
        flag.starts_with("--") && !SAVED_RUN_FLAGS.contains(&flag)
    };
    let mut typed = std::env::args_os().map(|word| word.to_string_lossy().into_owned());
    if let Some(word) = typed.find(is_ignored).or_else(|| args.words.get(1).cloned()) {
        return Err(Failure::usage(format!(
            "{} does not apply to a saved run, whose plan has all its settings",
            shell_quote(&word)
        )));
    }
    let location = match runs::load(&args.store, run)? {
        SavedRun::Cluster(location) => location,
        SavedRun::Rule(..) => return Err(crate::broken_rule::no_plan_error(run)),
        SavedRun::Command(..) => {
            let run = shell_quote(run);
            return Err(Failure::usage(format!(
                "a run of --command has no nodes or faults to change; to see it, run: squall view \
                 {run}"
            )));
        }
    };
    let (file, dir) = location.require_plan(run)?;
    let plan = replay::prepare_plan(args.bin.first().map(String::as_str), &file, dir.is_some())?;
    if plan.clock != ClockKind::Virtual {
        let run = shell_quote(run);
        return Err(Failure::usage(format!(
            "this run used real time, so it cannot be paused and changed; watch it with \
             squall view {run}"
        )));
    } else if plan.has_servers() {
        let store = args.store.clone();
        return Ok(Box::new(move || platform::reopen_servers(plan, dir.as_deref(), store)));
    }
    let store = PathBuf::from(&args.store);
    Ok(Box::new(move || Ok(Box::new(InteractiveRun::reopen(plan, dir.as_deref(), store)?))))
}

/// Starts the same run of built-in nodes as `squall test` would, as a source for the page.
pub fn start_test_source(args: &TestArgs) -> Result<SourceHandle, Failure> {
    let request = TestRequest::from_args(args)?;
    let plan = request.generate_plan(request.seed.unwrap_or_else(random_seed));
    SourceHandle::start(move || InteractiveRun::new(plan, request.store))
}

/// Reads and executes commands until the session ends.
fn command_loop(source: &SourceHandle, has_page: bool) -> Result<(), Failure> {
    let (words, typed) = channel();
    thread::spawn(move || forward_stdin(&words));
    let is_script = !io::stdin().is_terminal();
    let mut has_words = true;
    let mut prompt = Prompt::default();
    while !stop::is_requested() {
        let line = if has_words {
            prompt.show();
            typed.recv_timeout(POLL_INTERVAL)
        } else {
            sleep_poll_interval()
        };
        // The terminal has echoed the newline that ends a command.
        prompt.is_shown &= line.is_err();
        match line {
            Ok(line) if is_exit(&line) => break,
            Ok(line) => execute_line(source, line, is_script)?,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) if has_page => {
                has_words = false;
                prompt.end_line();
            }
            Err(RecvTimeoutError::Disconnected) => break,
        }
        if let Some(report) = source.with(|source| source.report()).flatten() {
            prompt.end_line();
            print_report(&report)?;
        }
    }
    prompt.end_line();
    Ok(())
}

/// The command prompt, which appears only in a terminal.
#[derive(Default)]
struct Prompt {
    /// Whether the cursor is on the prompt's line.
    is_shown: bool,
}

impl Prompt {
    fn show(&mut self) {
        let mut out = io::stdout();
        if !self.is_shown && io::stdin().is_terminal() && out.is_terminal() {
            self.is_shown = out.write_all(b"> ").and_then(|()| out.flush()).is_ok();
        }
    }

    /// Leaves the prompt's line, so that other output starts in the first column.
    fn end_line(&mut self) {
        if std::mem::take(&mut self.is_shown) {
            writeln!(io::stdout()).ok();
        }
    }
}

fn run_ended_error() -> Failure {
    Failure::environment("the run has ended")
}

/// Forwards each line of standard input until end of file.
fn forward_stdin(words: &Sender<String>) {
    stop::fail_background_reads();
    let mut line = Vec::new();
    loop {
        line.clear();
        match io::stdin().lock().read_until(b'\n', &mut line) {
            Ok(0) => return,
            Ok(_) if words.send(String::from_utf8_lossy(&line).into_owned()).is_err() => return,
            Ok(_) => {}
            Err(_) => thread::sleep(STDIN_RETRY_DELAY),
        }
    }
}

fn sleep_poll_interval() -> Result<String, RecvTimeoutError> {
    thread::sleep(POLL_INTERVAL);
    Err(RecvTimeoutError::Timeout)
}

/// Executes one line. Lines from a script are echoed before their output.
fn execute_line(source: &SourceHandle, line: String, is_script: bool) -> Result<(), Failure> {
    let line = line.trim().to_owned();
    if is_script {
        print_stdout(&if line.starts_with('#') || line.is_empty() {
            line.clone()
        } else {
            format!("> {line}")
        })?;
    }
    if line.is_empty() || line.starts_with('#') {
        return Ok(());
    }
    let done = source.with(move |source| (source.act(None, &line), source.report()));
    let text = match done.ok_or_else(run_ended_error)? {
        // Prefer the report, which is more detailed than the one-line result.
        (Ok(_), Some(report)) => report,
        (Ok(text), None) if text.is_empty() => wait_for_outcome(source)?,
        (Ok(text) | Err(text), _) => text,
    };
    if text.is_empty() { Ok(()) } else { print_report(&text) }
}

/// Waits for the result of a command. Returns an empty string if the run is interrupted first.
fn wait_for_outcome(source: &SourceHandle) -> Result<String, Failure> {
    while !stop::is_requested() {
        if let Some(text) = source.with(|source| source.outcome()).ok_or_else(run_ended_error)? {
            return Ok(text);
        }
        thread::sleep(OUTCOME_POLL_INTERVAL);
    }
    Ok(String::new())
}

fn print_final_report(source: &SourceHandle) -> Result<(), Failure> {
    match source.with(|source| source.report()).flatten() {
        Some(report) => print_report(&report),
        None => Ok(()),
    }
}
