//! Programs as nodes: a World that goes by the machine's clock.
//!
//! It runs on a thread of its own, since messages wait for nobody who looks. Whoever wants
//! something of it sends it a job.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use squall_workbench::{Store, judge};
use squall_world::{Doorbell, Plan, World};

use super::ended::{Ended, written};
use super::verdict::SoFar;
use super::watch::{Inbox, Watch};
use super::{functions, hands, names, status, unseen};
use crate::exit::Failure;
use crate::page::words::Deed;
use crate::page::{Ask, Look, Source};
use crate::stop;
use crate::test::{Homes, now, report, stamp, with_processes};

/// An act is answered with what came of it if that happens within this time. Pages get no rows
/// meanwhile.
const PATIENCE: Duration = Duration::from_millis(300);
/// The terminal waits so long for the answer to a request. Pages get their rows meanwhile.
const ANSWER: Duration = Duration::from_secs(10);
/// Between two looks at what the nodes have done.
const GLANCE: Duration = Duration::from_millis(5);

/// A cluster of programs in real time.
#[derive(Debug)]
pub(crate) struct Live {
    base: Arc<Plan>,
    watch: Watch,
    verdict: SoFar,
    jobs: Sender<Job>,
    bell: Doorbell,
    begun: Instant,
    thread: Option<JoinHandle<Result<Ended, Failure>>>,
    awaited: Option<Awaited>,
    report: Option<String>,
    exit: u8,
}

/// Typed words of which the outcome is still to come.
#[derive(Debug)]
struct Awaited {
    begun: Instant,
    time: Duration,
    /// How much had been said before.
    from: usize,
    /// What is said of a request that has no answer after this time. `None`: it was no request.
    unanswered: Option<String>,
}

/// Done by the thread of the World.
type Job = Box<dyn FnOnce(&mut Running) + Send>;

/// A World that runs, and its plan until now.
struct Running {
    world: World,
    plan: Arc<Plan>,
    /// The moment of the last deed, µs after the begin of the main phase.
    last_us: u64,
}

impl Running {
    fn plan_us(&self) -> u64 {
        let main_ns = self.world.main_ns().unwrap_or(u64::MAX);
        self.world.now_ns().saturating_sub(main_ns) / 1_000
    }

    /// Does something now.
    fn strike(&mut self, deed: &Deed) -> Result<(), String> {
        let at_us = self.plan_us().max(self.last_us + 1);
        let mut plan = (*self.plan).clone();
        hands::add(&mut plan, at_us, deed)?;
        let plan = Arc::new(plan);
        self.world.amend(&plan).map_err(|error| error.to_string())?;
        (self.plan, self.last_us) = (plan, at_us);
        Ok(())
    }
}

impl Live {
    /// Starts the programs of this plan. The run is kept in this store.
    pub(crate) fn new(plan: Plan, store: PathBuf, shows_stderr: bool) -> Result<Self, Failure> {
        let plan = Arc::new(hands::prepared(plan));
        let watch = Watch::new(&squall_workbench::header(&plan), &plan.nodes);
        let (jobs, inbox) = channel();
        let (ready, is_ready) = channel();
        let (base, trace) = (Arc::clone(&plan), watch.inbox.clone());
        let thread = thread::spawn(move || run(plan, &store, shows_stderr, trace, (ready, inbox)));
        let Ok(bell) = is_ready.recv() else {
            // The programs could not be started, or did not answer.
            return Err(match thread.join() {
                Ok(Ok(ended)) => {
                    Failure::environment(format!("the run has ended:\n{}", ended.report))
                }
                Ok(Err(failure)) => failure,
                Err(_) => Failure::environment("the run has ended"),
            });
        };
        Ok(Self {
            base,
            watch,
            verdict: SoFar::default(),
            jobs,
            bell,
            begun: Instant::now(),
            thread: Some(thread),
            awaited: None,
            report: None,
            exit: 0,
        })
    }

    /// Lets the thread of the World do something, and waits for it. `None`: the run is over.
    fn with<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Running) -> T + Send + 'static,
    ) -> Option<T> {
        let (answer, done) = channel();
        self.jobs.send(Box::new(move |running| drop(answer.send(job(running))))).ok()?;
        self.bell.call();
        done.recv().ok()
    }

    /// Waits a little until something was said about a deed.
    fn hear(&mut self, from: usize, is_ask: bool) -> String {
        let begun = Instant::now();
        loop {
            self.watch.read();
            let told = match self.watch.answer(from) {
                Some(answer) if is_ask => answer.text.clone(),
                None if is_ask => String::new(),
                _ => self.watch.sentences(from, false),
            };
            if !told.is_empty() || begun.elapsed() > PATIENCE {
                return told;
            }
            thread::sleep(GLANCE);
        }
    }

    /// Leaves it to [`Source::outcome`] to say what comes of typed words.
    fn wait(&mut self, time: Duration, from: usize, unanswered: Option<String>) -> String {
        self.awaited = Some(Awaited { begun: Instant::now(), time, from, unanswered });
        String::new()
    }

    /// The run may have ended by itself.
    fn look_whether_over(&mut self) {
        if self.thread.as_ref().is_some_and(JoinHandle::is_finished) {
            self.join();
        }
    }

    fn join(&mut self) {
        let Some(thread) = self.thread.take() else { return };
        self.watch.read();
        match thread.join() {
            Ok(Ok(ended)) => {
                self.verdict.end(ended.verdict);
                (self.report, self.exit) = (Some(ended.report), ended.word.exit());
            }
            Ok(Err(failure)) => {
                (self.report, self.exit) = (Some(failure.text().to_owned()), failure.code());
            }
            Err(_) => {}
        }
    }
}

impl Source for Live {
    fn about(&self) -> Value {
        json!({
            "kind": "play",
            "workload": self.base.workload,
            "cluster": report::cluster(&self.base),
            "seed": format!("0x{:x}", self.base.seed),
            "clock": "wall",
            "functions": names(&functions(&self.base)),
            "can": ["finish"],
        })
    }

    fn look(&mut self, ask: Ask) -> Look {
        self.look_whether_over();
        self.watch.read();
        if self.verdict.is_due()
            && let Some((plan, so_far)) =
                self.with(|running| (Arc::clone(&running.plan), running.world.so_far()))
        {
            self.verdict.judge(&plan, so_far);
        }
        let keep = ask.rows.min(self.watch.scene.len());
        let is_over = self.thread.is_none();
        let now_us = u64::try_from(self.begun.elapsed().as_micros()).unwrap_or(u64::MAX);
        let end_us = self.watch.scene.end_us();
        Look {
            branch: 0,
            keep,
            rows: self.watch.scene.json_from(keep),
            end_us: if is_over { end_us } else { end_us.max(now_us) },
            is_over,
            verdict: self.verdict.json(),
        }
    }

    fn act(&mut self, at_us: Option<u64>, words: &str) -> Result<String, String> {
        let deed = Deed::parse(words, &self.base.nodes, &functions(&self.base))?;
        self.look_whether_over();
        self.watch.read();
        let from = self.watch.said.len();
        let over = || "this run is over".to_owned();
        match &deed {
            Deed::Help(text) => return Ok(format!("{text}, wait 2s")),
            Deed::Status => {
                let now = self.with(|running| (Arc::clone(&running.plan), running.plan_us()));
                let (plan, at_us) = now.ok_or_else(over)?;
                return Ok(status(&plan, at_us, &self.watch));
            }
            Deed::Wait(_) if self.thread.is_none() => return Err(over()),
            Deed::Wait(_) if at_us.is_some() => {
                return Ok("Programs run in real time: it passes by itself.".to_owned());
            }
            Deed::Wait(time) => return Ok(self.wait(*time, from, None)),
            Deed::Message(..) | Deed::Split | Deed::Step | Deed::Back(_) | Deed::Return => {
                return Err(
                    "programs run by the machine's clock, which nobody can stop or turn back; \
                            embedded nodes (--impl) can do that"
                        .to_owned(),
                );
            }
            _ => {}
        }
        let asked = match &deed {
            Deed::Ask { .. } => format!("{} is under way.", words.trim()),
            Deed::Finish => "All faults end. Then the clients ask for the last time.".to_owned(),
            _ => unseen(&deed).unwrap_or_default(),
        };
        let is_ask = matches!(deed, Deed::Ask { .. });
        // No kill ends that could bring it back.
        let again = match &deed {
            Deed::Start(node) if self.watch.has_ended(node) => Some(Deed::Restart(node.clone())),
            _ => None,
        };
        let strike = move |running: &mut Running| {
            let done = running.strike(&deed);
            done.or_else(|why| again.map_or(Err(why), |again| running.strike(&again)))
        };
        self.with(strike).ok_or_else(over)??;
        if is_ask && at_us.is_none() {
            return Ok(self.wait(ANSWER, from, Some(asked)));
        }
        let told =
            if !is_ask && !asked.is_empty() { String::new() } else { self.hear(from, is_ask) };
        Ok(if told.is_empty() { asked } else { told })
    }

    fn outcome(&mut self) -> Option<String> {
        self.look_whether_over();
        self.watch.read();
        let Some(awaited) = &self.awaited else { return Some(String::new()) };
        let is_late = self.thread.is_none() || awaited.begun.elapsed() >= awaited.time;
        let told = match &awaited.unanswered {
            Some(text) => {
                let answer = self.watch.answer(awaited.from).map(|answer| answer.text.clone());
                answer.or_else(|| is_late.then(|| text.clone()))
            }
            None => is_late.then(|| self.watch.sentences(awaited.from, true)),
        }?;
        self.awaited = None;
        Some(told)
    }

    fn report(&mut self) -> Option<String> {
        self.look_whether_over();
        self.report.take()
    }

    /// Programs end with their run, which is always kept.
    fn end(&mut self) {
        if !stop::is_asked() {
            self.with(|running| running.strike(&Deed::Finish).ok());
        }
        self.join();
    }

    fn exit(&self) -> u8 {
        self.exit
    }
}

/// Runs the programs until the end of the run, then judges and keeps it.
fn run(
    plan: Arc<Plan>,
    store: &Path,
    shows_stderr: bool,
    inbox: Inbox,
    (ready, jobs): (Sender<Doorbell>, Receiver<Job>),
) -> Result<Ended, Failure> {
    let begun = now();
    let kept = Store::new(store).begin(&plan.workload, &stamp())?;
    let mut ready = Some(ready);
    let perform = || -> Result<Ended, Failure> {
        let homes = Homes::new(kept.node_logs()?, shows_stderr)?;
        let (mut world, processes) = with_processes(&plan, &homes)?;
        let trace = Both(kept.trace()?, inbox);
        world.record(Box::new(trace), &squall_workbench::header(&plan));
        stop::watch(world.doorbell());
        world.boot();
        let mut running = Running { world, plan: Arc::clone(&plan), last_us: 0 };
        while running.world.end().is_none() {
            running.world.turn();
            // Nobody can do anything before the clients begin.
            if running.world.main_ns().is_some()
                && let Some(ready) = ready.take()
            {
                ready.send(running.world.doorbell()).ok();
            }
            while let Ok(job) = jobs.try_recv() {
                job(&mut running);
            }
            running.world.flush_trace();
        }
        // Nobody waits for a job while the run is judged.
        drop(jobs);
        let Running { world, plan, .. } = running;
        let report = world.run_on();
        processes.end();
        kept.plan(&plan)?;
        name_plan(&kept.path.join("trace.jsonl"), &plan)?;
        let judged = judge(&plan, written(report, &kept)?);
        kept.finish(&judged)?;
        kept.draw(&judged).ok();
        Ended::of(&plan, &judged, now().saturating_sub(begun), &kept.path)
    };
    perform().inspect_err(|_| kept.abandon())
}

/// The first line of a trace names the plan of its run. That was shorter when it was written.
fn name_plan(trace: &Path, plan: &Plan) -> Result<(), Failure> {
    const KEY: &[u8] = b"\"plan\":\"";
    let mut file = File::options().read(true).write(true).open(trace)?;
    let mut start = Vec::new();
    Read::by_ref(&mut file).take(4_096).read_to_end(&mut start)?;
    if let Some(at) = start.windows(KEY.len()).position(|part| part == KEY) {
        file.seek(SeekFrom::Start((at + KEY.len()) as u64))?;
        file.write_all(format!("{:016x}", plan.digest()).as_bytes())?;
    }
    Ok(())
}

/// A trace that is kept, and read while it is written.
struct Both(Box<dyn Write>, Inbox);

impl Write for Both {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.1.write_all(bytes)?;
        self.0.write_all(bytes)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
