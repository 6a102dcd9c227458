//! An interactive run with external programs as nodes, on the wall clock.
//!
//! The World runs on its own thread, because message delivery cannot wait for a page to poll. Other
//! threads access it by sending it a job.

mod http_trace;

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use squall_servers::Servers;
use squall_workbench::{Store, check_run};
use squall_world::{LoopWaker, Plan, World};

use super::finished_run::{FinishedRun, check_trace_written};
use super::observer::{TraceBuffer, TraceObserver};
use super::verdict::ProvisionalVerdict;
use super::{actions, available_functions, confirmation_message, format_status, function_names};
use crate::test::{DataDirs, build_process_world, now, report, run_dir_name};
use squall_page::commands::Action;
use squall_page::{PollRequest, PollResponse, RunSource};
use squall_terminal::exit::Failure;
use squall_terminal::stop;

/// How long an action waits for its result before returning. Pages receive no rows during this
/// time.
const ACTION_TIMEOUT: Duration = Duration::from_millis(300);
/// How long the terminal waits for the response to a request. Pages keep receiving rows during this
/// time.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// How often to poll the trace for new events.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A cluster of external programs in real time.
#[derive(Debug)]
pub(crate) struct LiveRun {
    base_plan: Arc<Plan>,
    observer: TraceObserver,
    verdict: ProvisionalVerdict,
    jobs: Sender<WorldJob>,
    waker: LoopWaker,
    started_at: Instant,
    thread: Option<JoinHandle<Result<FinishedRun, Failure>>>,
    pending_command: Option<PendingCommand>,
    report: Option<String>,
    exit_code: u8,
}

/// A typed command whose result is pending.
#[derive(Debug)]
struct PendingCommand {
    started_at: Instant,
    timeout: Duration,
    /// The number of sentences before the command.
    first_sentence: usize,
    /// The text to print if the request times out, or `None` if the command is not a request.
    timeout_message: Option<String>,
}

/// A job for the World's thread.
type WorldJob = Box<dyn FnOnce(&mut RunningWorld) + Send>;

/// A running World and its plan so far.
struct RunningWorld {
    world: World,
    plan: Arc<Plan>,
    /// The time of the last action, in µs since the start of the main phase.
    last_us: u64,
}

impl RunningWorld {
    fn plan_time_us(&self) -> u64 {
        let main_ns = self.world.main_phase_start_ns().unwrap_or(u64::MAX);
        self.world.now_ns().saturating_sub(main_ns) / 1_000
    }

    /// Applies an action at the current time.
    fn apply(&mut self, action: &Action) -> Result<(), String> {
        let at_us = self.plan_time_us().max(self.last_us + 1);
        let mut plan = (*self.plan).clone();
        actions::add_action(&mut plan, at_us, action)?;
        let plan = Arc::new(plan);
        self.world.amend(&plan).map_err(|error| error.to_string())?;
        (self.plan, self.last_us) = (plan, at_us);
        Ok(())
    }
}

impl LiveRun {
    /// Starts the plan's programs. The run is saved in the run directory `store`.
    pub(crate) fn new(plan: Plan, store: PathBuf, shows_stderr: bool) -> Result<Self, Failure> {
        let plan = Arc::new(actions::prepare_interactive_plan(plan));
        let observer = TraceObserver::new(&squall_workbench::trace_header(&plan), &plan.nodes);
        let (jobs, inbox) = channel();
        let (ready, is_ready) = channel();
        let (base_plan, trace) = (Arc::clone(&plan), observer.inbox.clone());
        let thread = thread::spawn(move || run(plan, &store, shows_stderr, trace, (ready, inbox)));
        let Ok(waker) = is_ready.recv() else {
            // The programs failed to start or did not respond.
            return Err(match thread.join() {
                Ok(Ok(ended)) => {
                    Failure::environment(format!("the run has ended:\n{}", ended.report))
                }
                Ok(Err(failure)) => failure,
                Err(_) => Failure::environment("the run has ended"),
            });
        };
        Ok(Self {
            verdict: ProvisionalVerdict::new(&base_plan),
            base_plan,
            observer,
            jobs,
            waker,
            started_at: Instant::now(),
            thread: Some(thread),
            pending_command: None,
            report: None,
            exit_code: 0,
        })
    }

    /// Runs a job on the World's thread and waits for the result. Returns `None` if the run is
    /// over.
    fn run_job<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut RunningWorld) -> T + Send + 'static,
    ) -> Option<T> {
        let (answer, done) = channel();
        self.jobs.send(Box::new(move |running| drop(answer.send(job(running))))).ok()?;
        self.waker.wake();
        done.recv().ok()
    }

    /// Waits briefly for an action's effect to appear in the trace, and describes it.
    fn await_effect(&mut self, from: usize, is_ask: bool) -> String {
        let begun = Instant::now();
        loop {
            self.observer.process_new_lines();
            let summary = match self.observer.first_completion(from) {
                Some(answer) if is_ask => answer.text.clone(),
                None if is_ask => String::new(),
                _ => self.observer.format_events_since(from, false),
            };
            if !summary.is_empty() || begun.elapsed() > ACTION_TIMEOUT {
                return summary;
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Defers the result of a typed command to [`RunSource::outcome`].
    fn defer_outcome(
        &mut self,
        timeout: Duration,
        first_sentence: usize,
        timeout_message: Option<String>,
    ) -> String {
        self.pending_command = Some(PendingCommand {
            started_at: Instant::now(),
            timeout,
            first_sentence,
            timeout_message,
        });
        String::new()
    }

    /// Collects the result if the run has ended on its own.
    fn poll_finished(&mut self) {
        if self.thread.as_ref().is_some_and(JoinHandle::is_finished) {
            self.join();
        }
    }

    fn join(&mut self) {
        let Some(thread) = self.thread.take() else { return };
        self.observer.process_new_lines();
        match thread.join() {
            Ok(Ok(ended)) => {
                self.verdict.finalize(ended.verdict);
                (self.report, self.exit_code) =
                    (Some(ended.report), ended.verdict_kind.exit_code());
            }
            Ok(Err(failure)) => {
                (self.report, self.exit_code) = (Some(failure.text().to_owned()), failure.code());
            }
            Err(_) => {}
        }
    }
}

impl RunSource for LiveRun {
    fn about(&self) -> Value {
        let has_power = actions::can_lose_power(&self.base_plan);
        let can: &[&str] = if has_power { &["finish", "power"] } else { &["finish"] };
        let mut about = crate::run_description::with_page_layout(json!({
            "kind": "play",
            "workload": self.base_plan.workload,
            "cluster": report::describe_cluster(&self.base_plan),
            "seed": format!("0x{:x}", self.base_plan.seed),
            "clock": "wall",
            "functions": function_names(&available_functions(&self.base_plan)),
            "can": can,
        }));
        // The requests of other programs are not operations of the workload.
        if self.base_plan.knobs.servers.cluster.as_ref().is_some_and(|knob| knob.keep_ports) {
            about["table"] = "answers".into();
        }
        about
    }

    fn look(&mut self, request: PollRequest) -> PollResponse {
        self.poll_finished();
        self.observer.process_new_lines();
        if self.verdict.is_check_due()
            && let Some((plan, so_far)) =
                self.run_job(|running| (Arc::clone(&running.plan), running.world.partial_report()))
        {
            self.verdict.check_history(&plan, so_far);
        }
        let keep = request.rows.min(self.observer.scene.len());
        let is_over = self.thread.is_none();
        let now_us = u64::try_from(self.started_at.elapsed().as_micros()).unwrap_or(u64::MAX);
        let end_us = self.observer.scene.end_us();
        PollResponse {
            branch: 0,
            keep,
            rows: self.observer.scene.json_from(keep),
            end_us: if is_over { end_us } else { end_us.max(now_us) },
            is_over,
            verdict: self.verdict.poll_json(),
        }
    }

    fn act(&mut self, at_us: Option<u64>, words: &str) -> Result<String, String> {
        self.poll_finished();
        self.observer.process_new_lines();
        let (nodes, functions) = (&self.base_plan.nodes, available_functions(&self.base_plan));
        let action = Action::parse(words, nodes, &functions, self.observer.leader())?;
        let from = self.observer.descriptions.len();
        let over = || "this run is over".to_owned();
        match &action {
            Action::Help(text) if actions::can_lose_power(&self.base_plan) => {
                return Ok(format!("{text}, wait 2s, power {}", self.base_plan.nodes[0]));
            }
            Action::Help(text) => return Ok(format!("{text}, wait 2s")),
            Action::Status => {
                let now =
                    self.run_job(|running| (Arc::clone(&running.plan), running.plan_time_us()));
                let (plan, at_us) = now.ok_or_else(over)?;
                return Ok(format_status(&plan, at_us, &self.observer));
            }
            Action::Wait(_) if self.thread.is_none() => return Err(over()),
            Action::Wait(_) if at_us.is_some() => {
                return Ok(
                    "External programs run in real time, so there is no need to advance it."
                        .to_owned(),
                );
            }
            Action::Wait(time) => return Ok(self.defer_outcome(*time, from, None)),
            Action::Message(..)
            | Action::Split
            | Action::Step
            | Action::Back(_)
            | Action::Return => {
                let text = if self.base_plan.has_servers() {
                    "real servers run on the wall clock, so this command needs the simulator"
                } else {
                    "external programs run on the wall clock, which cannot be paused or rewound; \
                     use built-in nodes (--impl) for this command"
                };
                return Err(text.to_owned());
            }
            _ => {}
        }
        let notice = match &action {
            Action::Ask { .. } => format!("{} is in progress.", words.trim()),
            Action::Finish => {
                "Ending all faults. The clients will then send their final requests.".to_owned()
            }
            _ => confirmation_message(&action).unwrap_or_default(),
        };
        let is_ask = matches!(action, Action::Ask { .. });
        // A node that exited on its own has no kill fault to end, so restart it instead.
        let again = match &action {
            Action::Start(node) if self.observer.has_exited(node) => {
                Some(Action::Restart(node.clone()))
            }
            _ => None,
        };
        let apply = move |running: &mut RunningWorld| {
            let done = running.apply(&action);
            done.or_else(|why| again.map_or(Err(why), |again| running.apply(&again)))
        };
        self.run_job(apply).ok_or_else(over)??;
        if is_ask && at_us.is_none() {
            return Ok(self.defer_outcome(RESPONSE_TIMEOUT, from, Some(notice)));
        }
        let summary = if !is_ask && !notice.is_empty() {
            String::new()
        } else {
            self.await_effect(from, is_ask)
        };
        Ok(if summary.is_empty() { notice } else { summary })
    }

    fn outcome(&mut self) -> Option<String> {
        self.poll_finished();
        self.observer.process_new_lines();
        let Some(awaited) = &self.pending_command else { return Some(String::new()) };
        let is_late = self.thread.is_none() || awaited.started_at.elapsed() >= awaited.timeout;
        let summary = match &awaited.timeout_message {
            Some(text) => {
                let answer = self
                    .observer
                    .first_completion(awaited.first_sentence)
                    .map(|answer| answer.text.clone());
                answer.or_else(|| is_late.then(|| text.clone()))
            }
            None => {
                is_late.then(|| self.observer.format_events_since(awaited.first_sentence, true))
            }
        }?;
        self.pending_command = None;
        Some(summary)
    }

    fn report(&mut self) -> Option<String> {
        self.poll_finished();
        self.report.take()
    }

    /// Finishes the run and stops its programs. The run is always saved.
    fn end(&mut self) {
        if !stop::is_requested() {
            self.run_job(|running| running.apply(&Action::Finish).ok());
        }
        self.join();
    }

    fn exit(&self) -> u8 {
        self.exit_code
    }
}

/// Runs the programs until the run ends, then checks and saves it.
fn run(
    plan: Arc<Plan>,
    store: &Path,
    shows_stderr: bool,
    inbox: TraceBuffer,
    (ready, jobs): (Sender<LoopWaker>, Receiver<WorldJob>),
) -> Result<FinishedRun, Failure> {
    let begun = now();
    let run_dir = Store::new(store).create_run(&plan.workload, &run_dir_name())?;
    let mut ready = Some(ready);
    let perform = || -> Result<FinishedRun, Failure> {
        let (mut plan, logs) = (plan, run_dir.node_log_dir()?);
        let (mut world, servers, programs) = if plan.has_servers() {
            let (world, servers) = crate::servers::start(&mut plan, &logs, None)?;
            (world, Some(servers), None)
        } else {
            let homes = DataDirs::new(logs, shows_stderr)?;
            let (world, processes) = build_process_world(&plan, &homes)?;
            (world, None, Some((processes, homes)))
        };
        let trace = TeeWriter(run_dir.create_trace()?, inbox.clone());
        world.record(Box::new(trace), &squall_workbench::trace_header(&plan));
        let doorbell = world.doorbell();
        stop::set_callback(move || doorbell.stop());
        world.boot();
        let mut running = RunningWorld { world, plan: Arc::clone(&plan), last_us: 0 };
        while running.world.end().is_none() {
            running.world.handle_next_event();
            // Actions are accepted only once the clients have started.
            if running.world.main_phase_start_ns().is_some()
                && let Some(ready) = ready.take()
            {
                ready.send(running.world.doorbell()).ok();
            }
            while let Ok(job) = jobs.try_recv() {
                job(&mut running);
            }
            running.world.flush_trace();
            for message in servers.iter().flat_map(Servers::take_http_messages) {
                inbox.add_http_message(&message, &plan.nodes, running.world.now_ns());
            }
        }
        // Close the channel so that no caller blocks on a job while the run is being checked.
        drop(jobs);
        let RunningWorld { world, plan, .. } = running;
        let mut report = world.run_to_completion();
        drop(programs);
        if let Some(servers) = servers {
            let format = |it: &_| squall_workbench::format_client_history(&plan, it);
            servers.finish_with_history(&mut report, format);
        }
        run_dir.write_plan(&plan)?;
        update_plan_digest(&run_dir.path.join("trace.jsonl"), &plan)?;
        let checked = check_run(&plan, check_trace_written(report, &run_dir)?);
        run_dir.finish(&checked)?;
        run_dir.write_diagrams(&checked).ok();
        FinishedRun::new(&plan, &checked, now().saturating_sub(begun), &run_dir.path)
    };
    perform().inspect_err(|_| run_dir.abandon())
}

/// Updates the plan digest in the trace's first line, since the plan has grown after that line was
/// written.
fn update_plan_digest(trace: &Path, plan: &Plan) -> Result<(), Failure> {
    const DIGEST_KEY: &[u8] = b"\"plan\":\"";
    let mut file = File::options().read(true).write(true).open(trace)?;
    let mut start = Vec::new();
    Read::by_ref(&mut file).take(4_096).read_to_end(&mut start)?;
    if let Some(at) = start.windows(DIGEST_KEY.len()).position(|part| part == DIGEST_KEY) {
        file.seek(SeekFrom::Start((at + DIGEST_KEY.len()) as u64))?;
        file.write_all(format!("{:016x}", plan.digest()).as_bytes())?;
    }
    Ok(())
}

/// A writer that sends the trace both to its file and to a live reader.
struct TeeWriter(Box<dyn Write>, TraceBuffer);

impl Write for TeeWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.1.write_all(bytes)?;
        self.0.write_all(bytes)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
