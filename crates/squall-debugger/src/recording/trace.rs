//! The timeline of a run in the World, from its trace and the turns that were captured.

use std::collections::VecDeque;

use serde_json::Value;
use serde_json::value::RawValue;
use squall_collections::{SortedMap, SortedSet};
use squall_history::strip_colors;
use squall_history::trace::{Header, Kind, Line, Role};
use squall_view::{FaultSpan, describe_fields};

use super::{
    Capture, FailedPart, Message, Outage, Recording, RecordingError, Step, StepKind, TIMER, VERSION,
};

/// The codes of the findings at which a run without a counterexample fails: a failed assertion or
/// invariant, an exit and a hang.
const FATAL_CODES: [&str; 4] = ["always", "rule", "SQ06", "SQ07"];
/// The name of the client with which a lesson's invariants query a node.
pub(super) const PROBE_LABEL: &str = "squall";

/// A message's sender, recipient and name, and the number of earlier ones with all three.
type MessageKey = (String, String, String, u64);

struct InFlight {
    from: String,
    message: Message,
    sent_us: u64,
    is_copy: bool,
    is_late: bool,
    is_planned: bool,
}

#[derive(Default)]
struct Reader<'a> {
    recording: Recording,
    proof: &'a [u64],
    captured: VecDeque<Step>,
    faults: VecDeque<FaultSpan>,
    servers: SortedSet<String>,
    /// Each client's name in reports, and whether its operation is part of the counterexample.
    clients: SortedMap<String, (String, bool)>,
    /// By the line of the send.
    in_flight: SortedMap<u64, InFlight>,
    /// The id of each message, which its copies share.
    originals: SortedMap<MessageKey, u64>,
    repeated: SortedSet<u64>,
    lost: SortedSet<u64>,
    /// The step that each server took last.
    latest: SortedMap<String, usize>,
    /// For each client, the step that has sent the last reply with any fields in its operation.
    claims: SortedMap<String, usize>,
    until_ns: Option<u64>,
}

impl Recording {
    /// Reads the steps up to a run's failure, without statements. `proof` has the history indexes
    /// of the counterexample, if there is one.
    #[must_use]
    pub fn from_trace(trace: &str, proof: &[u64], headline: &str) -> Self {
        Reader::new(proof, headline, Vec::new()).read(trace)
    }

    /// Like [`Self::from_trace`], with the statements of the replay that wrote the trace.
    ///
    /// # Errors
    /// If the capture has no events, or not all of them.
    pub fn from_replay(
        trace: &str,
        proof: &[u64],
        headline: &str,
        capture: Capture,
    ) -> Result<Self, RecordingError> {
        capture.check()?;
        Ok(Reader::new(proof, headline, capture.steps)
            .read(trace)
            .finish(capture.kept_bytes_max, capture.notice))
    }
}

/// Like [`Recording::from_trace`], but also returns the time of the failure in µs, if it has one.
pub(super) fn read_until_failure(
    trace: &str,
    proof: &[u64],
    headline: &str,
) -> (Recording, Option<u64>) {
    let mut reader = Reader::new(proof, headline, Vec::new());
    let recording = reader.read(trace);
    (recording, reader.until_ns.map(|until| until / 1_000))
}

/// Returns the name in reports of the client that invokes an operation.
pub(super) fn label_client(operation: &Line<'_>) -> String {
    let process = operation.process.unwrap_or(0);
    if process < 0 { "you".to_owned() } else { format!("client {process}") }
}

impl<'a> Reader<'a> {
    fn new(proof: &'a [u64], headline: &str, captured: Vec<Step>) -> Self {
        let recording = Recording { headline: headline.to_owned(), ..Recording::default() };
        Self { recording, proof, captured: captured.into(), ..Self::default() }
    }

    fn read(&mut self, trace: &str) -> Recording {
        let mut lines = trace.lines();
        let header = lines.next().and_then(|line| serde_json::from_str::<Header>(line).ok());
        for actor in header.into_iter().flat_map(|header| header.actors) {
            if actor.role == Role::Node {
                self.recording.nodes.push(actor.name.clone());
            }
            if matches!(actor.role, Role::Node | Role::Service) && actor.name != TIMER {
                self.servers.insert(actor.name);
            }
        }
        self.faults = FaultSpan::read_all(trace).into();

        for line in lines.filter_map(|text| serde_json::from_str::<Line<'_>>(text).ok()) {
            let begins_step = matches!(line.k, Kind::Recv | Kind::Timer | Kind::Fault);
            if self.until_ns.is_some_and(|until| line.t > until || begins_step) {
                break;
            }
            self.add_probes(&line);
            self.add_line(&line);
        }

        for message in self.recording.steps.iter_mut().flat_map(|step| &mut step.sent) {
            message.is_lost = message.id.is_some_and(|id| self.lost.contains(&id));
        }
        Recording { v: VERSION, ..std::mem::take(&mut self.recording) }
    }

    /// Adds the turns before a line that bypassed the network and the trace.
    fn add_probes(&mut self, line: &Line<'_>) {
        let is_due = |turn: Option<&Step>| turn.is_some_and(|turn| turn.event <= line.e);
        while is_due(self.captured.front()) {
            let is_traced = line.k == Kind::Recv
                && self.captured[0].node == line.a
                && !is_due(self.captured.get(1));
            if is_traced {
                return;
            }

            let mut step = self.captured.pop_front().expect("a turn is due");
            step.sent.retain(|message| message.client.is_some());
            for message in step.input.iter_mut().chain(&mut step.sent) {
                message.client = Some(PROBE_LABEL.to_owned());
            }
            self.latest.insert(step.node.clone(), self.recording.steps.len());
            self.recording.steps.push(step);
        }
    }

    fn add_line(&mut self, line: &Line<'_>) {
        let action = line.what_is_done.as_deref().unwrap_or_default();
        match line.k {
            Kind::Send if line.to.as_deref() != Some(TIMER) => self.add_send(line),
            Kind::Recv => self.add_delivery(line),
            Kind::Timer if self.servers.contains(&*line.a) => {
                let node = line.a.to_string();
                self.push(line, Step { kind: StepKind::Timer, node, ..Step::default() });
            }
            Kind::Lost => {
                if let Some(flight) = line.of.and_then(|id| self.in_flight.remove(&id)) {
                    self.add_loss(line, &line.a, flight);
                }
            }
            Kind::Note if action == "repeat" => self.repeated.extend(line.of),
            Kind::Note => {
                if let Some(flight) = line.of.and_then(|id| self.in_flight.get_mut(&id)) {
                    flight.is_planned = true;
                }
            }
            Kind::Op => self.add_operation(line, action),
            Kind::Fault if action == "begin" => self.add_fault(line),
            Kind::Life => self.add_lifecycle_change(line, action),
            Kind::Line => self.add_output_line(line),
            _ => {}
        }
    }

    fn push(&mut self, line: &Line<'_>, step: Step) {
        if step.is_turn() {
            self.latest.insert(step.node.clone(), self.recording.steps.len());
        }
        self.recording.steps.push(Step { event: line.e, t: line.t / 1_000, ..step });
    }

    fn latest_step(&mut self, node: &str) -> Option<&mut Step> {
        self.recording.steps.get_mut(*self.latest.get(node)?)
    }

    fn add_send(&mut self, line: &Line<'_>) {
        let [to, name] = [&line.to, &line.name].map(|field| field.as_deref().unwrap_or_default());
        let key = (line.a.to_string(), to.to_owned(), name.to_owned(), line.link.unwrap_or(0));
        let is_copy = line.copy.is_some();
        let id = if is_copy { self.originals.get(&key).copied().unwrap_or(line.e) } else { line.e };
        let is_planned =
            if is_copy { self.repeated.contains(&id) } else { line.why.as_deref() == Some("edit") };
        self.originals.insert(key, id);

        let client = self.clients.get(to).or_else(|| self.clients.get(&*line.a));
        let message = Message {
            id: Some(id),
            peer: to.to_owned(),
            client: client.map(|(label, _)| label.clone()),
            name: name.to_owned(),
            body: line.body.map_or("{}", RawValue::get).to_owned(),
            is_evidence: client.is_some_and(|(_, is_proof)| *is_proof),
            ..Message::default()
        };
        if self.clients.contains_key(to) && !describe_fields(&message.body).is_empty() {
            self.claims.extend(self.latest.get(&*line.a).map(|step| (to.to_owned(), *step)));
        }
        if !is_copy && let Some(step) = self.latest_step(&line.a) {
            step.sent.push(message.clone());
        }

        let from = line.a.to_string();
        let flight = InFlight {
            from,
            message,
            sent_us: line.t / 1_000,
            is_copy,
            is_late: line.why.is_some(),
            is_planned,
        };
        if line.fate.is_some() {
            self.add_loss(line, to, flight);
        } else {
            self.in_flight.insert(line.e, flight);
        }
    }

    fn add_delivery(&mut self, line: &Line<'_>) {
        let Some(flight) = line.of.and_then(|id| self.in_flight.remove(&id)) else { return };
        if !self.servers.contains(&*line.a) {
            return;
        }

        let mut step = Step::for_input(&line.a, Message { peer: flight.from, ..flight.message });
        step.is_planned = flight.is_planned;
        if flight.is_copy {
            step.note = Some("a copy".to_owned());
        } else if flight.is_planned || flight.is_late {
            let delay_ms = (line.t / 1_000).saturating_sub(flight.sent_us) / 1_000;
            step.note = Some(format!("arrives {delay_ms} ms late"));
        }

        if let Some(turn) = self.captured.pop_front_if(|turn| turn.event == line.e) {
            step.process = turn.process;
            step.batches = turn.batches;
            // The trace has all messages but the assertions.
            step.sent = turn.sent.into_iter().filter(|message| message.peer == TIMER).collect();
        }
        self.push(line, step);
    }

    fn add_loss(&mut self, line: &Line<'_>, to: &str, flight: InFlight) {
        if flight.is_copy || flight.from == TIMER || line.why.as_deref() == Some("end") {
            return;
        }
        self.lost.extend(flight.message.id);

        let note = match line.why.as_deref() {
            Some("down") => format!("lost: {to} is down"),
            Some("cut") => "lost in the partition".to_owned(),
            _ => "lost".to_owned(),
        };
        let mut input = Message { peer: flight.from, ..flight.message };
        let recipient = if self.servers.contains(to) { None } else { input.client.take() };
        let step = Step {
            kind: StepKind::Lost,
            note: Some(note),
            is_planned: flight.is_planned,
            ..Step::for_input(recipient.as_deref().unwrap_or(to), input)
        };
        self.push(line, step);
    }

    fn add_operation(&mut self, line: &Line<'_>, stage: &str) {
        if stage == "invoke" {
            let is_proof = line.index.is_some_and(|index| self.proof.contains(&index));
            self.clients.insert(line.a.to_string(), (label_client(line), is_proof));
            self.claims.remove(&*line.a);
        } else if line.index.is_some() && line.index.as_ref() == self.proof.iter().max() {
            self.until_ns = Some(line.t);
            self.remove_follow_up(&line.a);
        }
    }

    /// A client may act on a wrong reply within the same operation, as it commits the offsets of
    /// a poll. A mere acknowledgment of that is no part of the failure.
    fn remove_follow_up(&mut self, client: &str) {
        let (Some(claim), steps) = (self.claims.get(client), &mut self.recording.steps) else {
            return;
        };
        let is_request =
            |step: &Step| step.input.as_ref().is_some_and(|input| input.peer == client);
        if let Some(offset) = steps[claim + 1..].iter().position(is_request) {
            steps.truncate(claim + 1 + offset);
        }
    }

    fn add_fault(&mut self, line: &Line<'_>) {
        let Some(FaultSpan { text, end, cuts, .. }) = self.faults.pop_front() else { return };
        if !cuts.is_empty() {
            let outage = Outage { from: line.e, until: end, part: FailedPart::Links(cuts) };
            self.recording.outages.push(outage);
        }
        self.push(line, Step { kind: StepKind::Fault, text, is_planned: true, ..Step::default() });
    }

    fn add_lifecycle_change(&mut self, line: &Line<'_>, action: &str) {
        let down = FailedPart::Down(line.a.to_string());
        let paused = FailedPart::Paused(line.a.to_string());
        let outages = &mut self.recording.outages;
        for outage in
            outages.iter_mut().filter(|outage| outage.part == down || outage.part == paused)
        {
            outage.until.get_or_insert(line.e);
        }

        // The step of the fault should already show its effect.
        let from = line.c.unwrap_or(line.e);
        match action {
            "kill" | "exit" => outages.push(Outage { from, until: None, part: down }),
            "pause" => outages.push(Outage { from, until: None, part: paused }),
            _ => {}
        }
    }

    fn add_output_line(&mut self, line: &Line<'_>) {
        let text = strip_colors(line.text.as_deref().unwrap_or_default()).into_owned();
        let Some(code) = line.code.as_deref() else {
            if let Some(step) = self.latest_step(&line.a) {
                step.logs.push(text);
            }
            return;
        };
        if self.until_ns.is_some() {
            return;
        }

        if self.proof.is_empty() && FATAL_CODES.contains(&code) {
            self.until_ns = Some(line.t);
            self.mark_witnesses(line);
        }
        let node = line.a.to_string();
        self.push(line, Step { kind: StepKind::Finding, node, text, ..Step::default() });
    }

    /// Marks the step in which a finding arose, and that of the earlier claim that it contradicts.
    fn mark_witnesses(&mut self, finding: &Line<'_>) {
        let claim =
            finding.fields.and_then(|fields| serde_json::from_str::<Value>(fields.get()).ok());
        let claim = claim.unwrap_or_default();
        let steps = &mut self.recording.steps;

        let earlier =
            |step: &Step| claim["a"] == *step.node && Some(step.event) < claim["e"].as_u64();
        let blamed = |step: &Step| step.node == finding.a;
        // An invariant may blame a node for what another one has just done.
        let last = |step: &Step| step.t == finding.t / 1_000;
        for is_witness in [&earlier as &dyn Fn(&Step) -> bool, &blamed, &last] {
            if let Some(step) = steps.iter_mut().rfind(|step| step.is_turn() && is_witness(step)) {
                step.is_evidence = true;
            }
        }
    }
}
