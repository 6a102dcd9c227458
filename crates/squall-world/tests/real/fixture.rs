//! Test fixture for process nodes: scripts in a temporary directory, a client that sends them
//! requests, and a World that runs until the client has received enough responses.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use squall_harness::TIMEOUT;
use squall_history::trace::{Header, Role, TRACE_VERSION};
use squall_node::{ActorId, Bytes, Form, Lineage, Moment, Outgoing, Token};
use squall_world::faults::FaultKind;
use squall_world::{
    Bounds, ClockKind, DiskPlan, EventPlan, Finding, GENERATOR, Guard, Host, HostIdentity,
    HostInput, LifecycleChange, NetworkPlan, Notice, OpsPlan, Output, Outputs, Phase, PhasesPlan,
    Plan, ProcessHost, ProcessSpec, Processes, Progress, Report, Shape, SpawnMode, World,
};

use crate::process_table::{pids_with_variable, resident_kib};

/// The delay from an exit to the end of the run. Events occur in the order of their due times, so
/// the node's last messages are delivered first on any machine.
const EXIT_DELAY: Duration = Duration::from_millis(10);

/// A temporary directory that is removed on drop.
#[derive(Debug)]
pub(crate) struct TestDir(tempfile::TempDir);

impl TestDir {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().expect("a temporary directory"))
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    /// Returns the file that lists the log lines and findings of all nodes so far.
    pub(crate) fn observations(&self) -> PathBuf {
        self.path().join("observations")
    }

    /// Writes an executable file and returns its path.
    pub(crate) fn write_program(&self, name: &str, text: &str) -> PathBuf {
        let path = self.0.path().join(name);
        // Another process writes the file. If this one did, a child that another test forks at the
        // same moment would inherit the descriptor, and executing the file would fail with ETXTBSY.
        let source = path.with_extension("source");
        fs::write(&source, text).unwrap();
        let mut install = std::process::Command::new("install");
        assert!(install.args(["-m", "755"]).args([&source, &path]).status().unwrap().success());
        path
    }
}

/// Returns a node written in `sh` that serves client `c0`. It runs the given
/// commands at startup, on `init`, and on any other message.
pub(crate) fn shell_node_script(at_start: &str, at_init: &str, at_echo: &str) -> String {
    format!(
        r#"#!/bin/sh
say() {{
  printf '{{"src":"%s","dest":"c0","body":{{"type":"%s","in_reply_to":%s}}}}\n' "$NAME" "$1" "$2"
}}
{at_start}
while read -r line; do
  case "$line" in
    *'"type":"init"'*) {at_init} ;;
    *) {at_echo} ;;
  esac
done
"#
    )
}

/// Returns a shell command that waits until a log line or a finding of any node contains `text`.
pub(crate) fn wait_for_observation(text: &str) -> String {
    format!(r#"until grep -qF '{text}' "$OBSERVATIONS"; do sleep 0.02; done"#)
}

/// Returns a node that responds only once all of `texts` have been observed.
pub(crate) fn observer_script(texts: &[&str]) -> String {
    let waits: Vec<_> = texts.iter().copied().map(wait_for_observation).collect();
    shell_node_script("", INIT, &format!("{}; {ECHO}", waits.join("; ")))
}

/// The shell command that sends a plain response to `init`.
pub(crate) const INIT: &str = "say init_ok 1";
pub(crate) const ECHO: &str = "say echo_ok 2";

/// The configuration of a run.
#[derive(Debug)]
pub(crate) struct Scenario {
    pub(crate) dir: TestDir,
    /// The program of each node.
    pub(crate) programs: Vec<PathBuf>,
    pub(crate) events: Vec<EventPlan>,
    /// Request bodies sent to each node once it is initialized, starting with the second `msg_id`.
    pub(crate) requests: Vec<String>,
    /// Additional request bodies, sent only to the first node.
    pub(crate) extra_requests: Vec<String>,
    /// The number of responses after which the run ends.
    pub(crate) expected_responses: usize,
    /// Whether the run ends when a node exits.
    pub(crate) ends_at_exit: bool,
    /// The time limit of the run.
    pub(crate) time_limit: Duration,
    /// Whether the client panics on the first response.
    pub(crate) panics: bool,
    pub(crate) guard: Option<Guard>,
    pub(crate) births: SpawnMode,
}

/// The results of a run.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) report: Report,
    /// The responses that the client received, except `init_ok`, as node name and body.
    pub(crate) responses: Vec<(String, String)>,
    pub(crate) logs: Vec<String>,
    pub(crate) trace: String,
    /// The number of processes that had left their process groups.
    pub(crate) escaped_processes: usize,
    pub(crate) run_marker: String,
    /// The peak memory use of this process at the end of the run.
    pub(crate) peak_mib: u64,
}

impl Scenario {
    /// Returns a stage with one node that runs the given script.
    pub(crate) fn from_script(text: &str) -> Self {
        Self::from_scripts(&[text])
    }

    pub(crate) fn from_scripts(texts: &[&str]) -> Self {
        let dir = TestDir::new();
        let of = |(at, text): (usize, &&str)| dir.write_program(&format!("node{at}"), text);
        let programs = texts.iter().enumerate().map(of).collect();
        Self {
            dir,
            programs,
            events: Vec::new(),
            requests: vec![r#"{"msg_id":2,"type":"echo","echo":"hi"}"#.to_owned()],
            extra_requests: Vec::new(),
            expected_responses: texts.len(),
            ends_at_exit: false,
            time_limit: TIMEOUT,
            panics: false,
            guard: None,
            births: SpawnMode::AmongOthers,
        }
    }

    /// Runs until a node exits, regardless of its responses.
    pub(crate) fn run_until_exit(self) -> Outcome {
        Self { ends_at_exit: true, expected_responses: usize::MAX, ..self }.run()
    }

    pub(crate) fn run(mut self) -> Outcome {
        let names: Vec<String> = (0..self.programs.len()).map(|n| format!("n{n}")).collect();
        let plan = Arc::new(plan(&names, std::mem::take(&mut self.events)));
        let mut members: Vec<_> = names.iter().map(|name| (name.as_str(), Role::Node)).collect();
        members.push(("nemesis", Role::Fault));
        let mut world = World::new(Arc::clone(&plan), &members, Bounds::WORKBENCH).unwrap();
        let trace = self.dir.path().join("trace.jsonl");
        world.record(Box::new(fs::File::create(&trace).unwrap()), &header());
        let processes = Processes::new(self.guard.take(), self.births).unwrap();
        let run_marker = processes.run_mark().to_owned();
        let mut logs = Vec::new();
        for (at, program) in self.programs.iter().enumerate() {
            let actor = ActorId(u32::try_from(at).unwrap());
            let path = self.dir.path().join(format!("{}.log", names[at]));
            let log = fs::File::create(&path).unwrap();
            logs.push(path);
            let place = HostIdentity {
                actor,
                name: Arc::from(&*names[at]),
                doorbell: world.doorbell(),
                place: world.next_host_index(),
            };
            let spec = process_spec(program, &self.dir, &names[at]);
            let host = processes.create_host(spec, place, Box::new(log));
            let observations = fs::File::options()
                .create(true)
                .append(true)
                .open(self.dir.observations())
                .unwrap();
            world.assign_host(actor, Box::new(PausableHost { host, observations }));
        }
        let responses = Arc::default();
        world.assign_client_host(Box::new(Client::new(&self, names, Arc::clone(&responses))));
        let report = world.run();
        let escaped_processes = processes.shutdown();
        let responses = responses.lock().unwrap().clone();
        let peak_mib = resident_kib(std::process::id()).unwrap() >> 10;
        let text = |path: &PathBuf| String::from_utf8_lossy(&fs::read(path).unwrap()).into_owned();
        let logs = logs.iter().map(text).collect();
        Outcome {
            report,
            responses,
            logs,
            trace: text(&trace),
            escaped_processes,
            run_marker,
            peak_mib,
        }
    }
}

impl Outcome {
    pub(crate) fn findings(&self) -> Vec<&Finding> {
        self.report.findings.iter().map(|(_, finding)| finding).collect()
    }

    /// Asserts that there is exactly one finding, and returns it.
    pub(crate) fn single_finding(&self) -> &Finding {
        let findings = self.findings();
        assert_eq!(findings.len(), 1, "{findings:#?}");
        findings[0]
    }

    /// Asserts that the client got a response, and that there were no findings, exits or leftover
    /// processes.
    pub(crate) fn assert_clean_run(&self) {
        assert!(self.findings().is_empty(), "{:#?}", self.findings());
        assert_eq!(self.report.exits, []);
        assert!(!self.responses.is_empty());
        self.assert_no_leftovers();
    }

    pub(crate) fn assert_no_leftovers(&self) {
        assert_eq!(marked_pids(&self.run_marker), Vec::<String>::new());
    }
}

pub(crate) fn process_spec(program: &Path, dir: &TestDir, name: &str) -> ProcessSpec {
    ProcessSpec {
        program: program.to_owned(),
        args: Vec::new(),
        directory: None,
        data: dir.path().join("data").join(name),
        seed: 7,
        env: vec![
            ("NAME".into(), name.into()),
            ("OBSERVATIONS".into(), dir.observations().to_str().unwrap().into()),
        ],
    }
}

/// Returns the pids of all processes with this run's marker. Retries while it may have missed one.
pub(crate) fn marked_pids(mark: &str) -> Vec<String> {
    for _ in 0..500 {
        let (marked, is_unsure) = pids_with_variable(&format!("SQUALL_RUN={mark}"));
        if !marked.is_empty() || !is_unsure {
            return marked;
        }
        std::thread::sleep(Duration::from_millis(2));
    }
    Vec::new()
}

/// Returns a fault that kills `n0` this long after its first response to an echo.
pub(crate) fn kill_fault(after_ms: u64, for_ms: u64) -> EventPlan {
    build_kill_event(after_ms, for_ms, false)
}

/// Returns a [`kill_fault`] with a power loss.
pub(crate) fn kill_with_power_loss(after_ms: u64, for_ms: u64) -> EventPlan {
    build_kill_event(after_ms, for_ms, true)
}

fn build_kill_event(after_ms: u64, for_ms: u64, power: bool) -> EventPlan {
    let parameters = serde_json::json!({ "kind": "one", "nodes": ["n0"], "power": power });
    let serde_json::Value::Object(parameters) = parameters else { unreachable!("a map") };
    let trigger = serde_json::json!({ "sent": "echo_ok", "from": "n0" });
    EventPlan {
        parameters,
        at_us: None,
        when: Some(serde_json::from_value(trigger).unwrap()),
        after_us: Some(after_ms * 1_000),
        ..EventPlan::at(FaultKind::Kill, 0, for_ms * 1_000)
    }
}

fn plan(names: &[String], events: Vec<EventPlan>) -> Plan {
    Plan {
        format: "squall-plan".into(),
        v: 1,
        generator: GENERATOR,
        build: None,
        workload: "echo".into(),
        seed: 7,
        clock: ClockKind::Wall,
        nodes: names.to_vec(),
        knobs: squall_world::knobs::Knobs::default(),
        network: NetworkPlan { latency_us: 0, dist: Shape::Constant },
        disk: DiskPlan { sync_us: [0, 0], read_us: [0, 0] },
        phases: PhasesPlan { main_ms: 1_000, recovery_ms: 0 },
        ops: OpsPlan::default(),
        events,
        edits: Vec::new(),
        law_breaker: None,
        expect: None,
    }
}

fn header() -> Header {
    Header {
        v: TRACE_VERSION,
        kind: "trace".into(),
        squall: String::new(),
        workload: "echo".into(),
        seed: String::new(),
        plan: String::new(),
        generator: GENERATOR,
        clock: "wall".into(),
        actors: Vec::new(),
    }
}

/// A client that initializes each incarnation of each node, sends requests and counts responses.
struct Client {
    names: Vec<String>,
    requests: Vec<String>,
    extra_requests: Vec<String>,
    expected_responses: usize,
    ends_at_exit: bool,
    time_limit: Duration,
    panics: bool,
    responses: Arc<Mutex<Vec<(String, String)>>>,
}

impl Client {
    fn new(
        stage: &Scenario,
        names: Vec<String>,
        responses: Arc<Mutex<Vec<(String, String)>>>,
    ) -> Self {
        Self {
            names,
            requests: stage.requests.clone(),
            extra_requests: stage.extra_requests.clone(),
            expected_responses: stage.expected_responses,
            ends_at_exit: stage.ends_at_exit,
            time_limit: stage.time_limit,
            panics: stage.panics,
            responses,
        }
    }

    /// Arms a timer that ends the run.
    fn end_after(&self, delay: Duration, token: Token, out: &mut Outputs) {
        let after = squall_node::Duration::from_millis(u64::try_from(delay.as_millis()).unwrap());
        let lineage = Lineage(0);
        out.list.push(Output::Arm { actor: self.id(), token, after, lineage, name: None });
    }

    fn id(&self) -> ActorId {
        ActorId(u32::try_from(self.names.len()).unwrap() + 1)
    }

    /// Sends a body. A body that is not JSON is sent as a binary message named `blob`.
    fn send(&self, to: ActorId, body: &str, at: Moment, out: &mut Outputs) {
        let form = if body.starts_with('{') { Form::Json } else { Form::Binary };
        let message = Outgoing {
            to,
            msg_id: Some(1),
            in_reply_to: None,
            name: body_type(body).to_owned().into(),
            form,
            body: Bytes::from(body.as_bytes()),
            cause: at.event,
            lineage: at.lineage.child(out.list.len() as u64),
            held_from: None,
        };
        out.list.push(Output::Send { from: self.id(), message });
    }

    fn init(&self, node: ActorId, at: Moment, out: &mut Outputs) {
        let name = &self.names[node.index()];
        let body =
            format!(r#"{{"type":"init","node_id":"{name}","node_ids":["{name}"],"msg_id":1}}"#);
        self.send(node, &body, at, out);
    }
}

/// Returns the `type` of a test body, or `blob` if it has none.
fn body_type(body: &str) -> &str {
    let rest = body.split_once("\"type\":\"").map_or("blob\"", |(_, rest)| rest);
    rest.split('"').next().unwrap_or_default()
}

impl Host for Client {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        match input {
            HostInput::Begin => {
                out.list.push(Output::Open { actor: self.id(), name: "c0".into() });
                out.list.push(Output::Phase(Phase::Main));
                self.end_after(self.time_limit, Token(0), out);
                for node in 0..self.names.len() {
                    self.init(ActorId(u32::try_from(node).unwrap()), at, out);
                }
            }
            HostInput::Message { envelope, name: "init_ok", .. } => {
                let flood = if envelope.src == ActorId(0) { &self.extra_requests[..] } else { &[] };
                for body in self.requests.iter().chain(flood) {
                    self.send(envelope.src, body, at, out);
                }
            }
            HostInput::Message { .. } if self.panics => panic!("as this test wants it"),
            HostInput::Message { envelope, src, .. } => {
                let body = String::from_utf8_lossy(&envelope.body).into_owned();
                let mut heard = self.responses.lock().unwrap();
                heard.push((src.to_owned(), body));
                if heard.len() == self.expected_responses {
                    out.list.push(Output::Done);
                }
            }
            HostInput::Timer { .. } => out.list.push(Output::Done),
            HostInput::Notice { node, notice: Notice::Started } => self.init(node, at, out),
            HostInput::Notice { notice: Notice::Exited, .. } if self.ends_at_exit => {
                self.end_after(EXIT_DELAY, Token(1), out);
            }
            HostInput::Notice { .. } | HostInput::Synced { .. } => {}
        }
        Progress::Quiescent
    }

    fn life(&mut self, _: Moment, _: ActorId, _: LifecycleChange, _: &mut Outputs) -> Progress {
        Progress::Quiescent
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}

/// A process host on which the messages `pause`, `resume` and `close` pause the process, resume it
/// and close its stdin.
struct PausableHost {
    host: ProcessHost,
    observations: fs::File,
}

impl PausableHost {
    /// Records the log lines and findings in `out`, so that nodes can wait for them.
    fn record_observations(&mut self, out: &Outputs) {
        for output in &out.list {
            if let Output::Line(line) = output {
                let text = line.finding.as_ref().map_or(&line.text, |finding| &finding.what);
                writeln!(self.observations, "{text}").unwrap();
            }
        }
    }
}

impl Host for PausableHost {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        let HostInput::Message { to, name, .. } = input else { return Progress::Quiescent };
        let progress = match name {
            "pause" => self.host.life(at, to, LifecycleChange::Pause, out),
            "resume" => self.host.life(at, to, LifecycleChange::Resume, out),
            "close" => self.host.life(at, to, LifecycleChange::CloseInput, out),
            _ => self.host.step(at, input, out),
        };
        self.record_observations(out);
        progress
    }

    fn flush(&mut self) {
        self.host.flush();
    }

    fn collect(&mut self, at: Moment, out: &mut Outputs) -> Progress {
        let progress = self.host.collect(at, out);
        self.record_observations(out);
        progress
    }

    fn life(
        &mut self,
        at: Moment,
        id: ActorId,
        change: LifecycleChange,
        out: &mut Outputs,
    ) -> Progress {
        self.host.life(at, id, change, out)
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}
