//! The story of a violation on simulated servers: its requests, the calls and file operations that
//! they caused, their conflicts, the crashes with the data that they discarded, and unusual log
//! lines. Each candidate for a step has a [`Reason`], and the best reasons make the story.

mod abbreviation;
mod calls;
mod causes;
mod conflicts;
mod incidental;
mod livelock;
mod lost_keys;
mod nodes;
mod reasons;
mod requests;

use std::io::BufRead;

use squall_collections::{SortedSet, sort};

use self::causes::Subjects;
use self::conflicts::Evidence;
use self::reasons::Reason;
pub use self::requests::find_requests;
use super::events::{Events, Moment, Operation};
use super::steps::{describe_fault, is_crash, seconds, step};
use super::{EventSequence, SequenceStep, StepKind};
use crate::accesses::AccessLog;
use crate::accesses::activity::{self, Action, Activity, Kind, is_id, words};
use crate::accesses::conflicts::Conflict;
use crate::text::truncate;

/// The number of steps that a story aims at, and the least number that optional steps get.
const STEPS: usize = 16;
const OPTIONAL_STEPS_MIN: usize = 10;
/// A story grows to this many optional steps to show the whole tasks of a conflict.
const TASK_STEPS_MAX: usize = 20;
/// All requests of a run are shown if there are this few.
const REQUESTS_MAX: usize = 6;
const FAULTS_MAX: usize = 4;
const REQUEST_CHARS_MAX: usize = 110;
/// The error of a request that has found nothing to take, as from an empty queue.
const NOT_YET: &str = " not-yet";

struct Candidate {
    reason: Reason,
    /// Its position among the steps of the same millisecond.
    order: usize,
    step: SequenceStep,
}

struct Story<'a> {
    events: &'a Events,
    log: &'a AccessLog,
    /// The lines of `log`.
    activity: &'a [Activity],
    evidence: Evidence<'a>,
    conflicts: &'a [Conflict],
    /// The conflicts whose tasks were guessed. Their calls are shown, but not as a conflict.
    suspected: &'a [Conflict],
    /// Whether the violation's message mentions sessions, whose calls are otherwise left out.
    is_about_sessions: bool,
    /// The tasks without a request that have a label, in the order of their numbers.
    numbered_tasks: Vec<usize>,
    /// The activity of the same run without its faults, if that is known.
    fault_free: &'a [Activity],
    fault_free_log: &'a AccessLog,
    /// The requests that are shown, by their history index, and the IDs among their arguments.
    requests: Vec<(u64, &'a Operation)>,
    ids: Vec<&'a str>,
    subjects: Subjects<'a>,
    /// The first failure of a driver or of an SDK's assertion.
    failure: Option<&'a Activity>,
    /// The templates of the lines from before the load.
    routine: SortedSet<String>,
    candidates: Vec<Candidate>,
}

const fn to_ms(moment: Moment) -> i64 {
    (moment.t / 1_000).cast_signed()
}

fn format_ms(ms: i64) -> String {
    seconds(ms.max(0).cast_unsigned() * 1_000)
}

impl EventSequence {
    /// Summarizes a run of simulated servers from its trace and its `activity.jsonl`. `fault_free`
    /// is that file for the same run without faults, and may be empty. `proof` is as for
    /// [`EventSequence::from_trace`]. It prefers the steps that wrote the keys, rows and
    /// requests which the check's `message` names.
    #[must_use]
    pub fn from_violation(
        trace: &mut dyn BufRead,
        activity: &mut dyn BufRead,
        mut fault_free: &[u8],
        proof: &[u64],
        message: &str,
    ) -> Self {
        let events = Events::read(trace, None, proof);
        let mut activity = activity::read_all(activity);
        requests::attribute(&mut activity, &events);
        let attempts = requests::attempts(&events);
        let file_log = AccessLog::with_files(&activity, &attempts);
        activity.retain(|line| line.action != Action::Read);
        let call_log = AccessLog::new(activity, &attempts);
        let fault_free_log = AccessLog::new(activity::read(&mut fault_free), &[]);

        let failure = call_log.lines.iter().find(|it| it.kind == Kind::Failure);
        let message = match failure {
            Some(failure) if message.is_empty() => &failure.text,
            _ => message,
        };
        let subjects = Subjects::new(message, &events.nodes, proof);
        let end_ms = failure.map_or(to_ms(events.end), |it| it.ms);
        let choose = |log: &AccessLog, candidates| {
            conflicts::choose(
                log,
                candidates,
                &subjects,
                &Evidence::new(log, end_ms, proof),
                end_ms,
            )
        };

        // Files take part only if they have a conflict, and the calls alone have none.
        let mut log = &call_log;
        let mut conflicts = choose(log, log.conflicts());
        if let Some(file_log) = file_log.as_ref().filter(|_| conflicts.is_empty()) {
            let mut candidates = file_log.conflicts();
            candidates.retain(|it| file_log.is_file_conflict(*it));
            conflicts = choose(file_log, candidates);
            log = if conflicts.is_empty() { log } else { file_log };
        }
        let activity = &log.lines;
        let (conflicts, suspected): (Vec<_>, Vec<_>) =
            conflicts.into_iter().partition(|conflict| log.is_certain(*conflict));

        let calls = conflicts.iter().flat_map(|conflict| conflict.calls());
        let parties = Vec::from_iter(calls.filter_map(|call| activity[call].request));
        let requests = choose_requests(&events, &subjects, &parties);
        let ids = requests.iter().flat_map(|(_, it)| words(&it.request)).filter(|it| is_id(it));
        let story = Story {
            events: &events,
            log,
            activity,
            evidence: Evidence::new(log, end_ms, proof),
            conflicts: &conflicts,
            suspected: &suspected,
            is_about_sessions: incidental::is_session(message),
            numbered_tasks: Vec::new(),
            fault_free: &fault_free_log.lines,
            fault_free_log: &fault_free_log,
            ids: SortedSet::from_iter(ids).into_iter().collect(),
            requests,
            subjects,
            failure,
            routine: activity.iter().take_while(|it| it.ms < 0).map(Activity::template).collect(),
            candidates: Vec::new(),
        };
        story.tell()
    }
}

/// Returns the requests of the proof and the `parties` to a conflict, and the concurrent ones if
/// the load is small.
fn choose_requests<'a>(
    events: &'a Events,
    subjects: &Subjects<'_>,
    parties: &[u64],
) -> Vec<(u64, &'a Operation)> {
    let all = || events.operations.iter().map(|(index, operation)| (*index, operation));
    let has_few = all().filter(|(_, it)| !it.is_final).count() <= REQUESTS_MAX;
    let mut chosen = Vec::from_iter(all().filter(|(_, it)| it.is_proof || has_few && !it.is_final));
    let proof = Vec::from_iter(all().filter(|(_, it)| it.is_proof && !it.is_final));
    if chosen.len() > REQUESTS_MAX / 2 && !proof.is_empty() {
        let precedes = |a: &Operation, b: &Operation| {
            a.completion.as_ref().is_some_and(|end| end.0 < b.invoked)
        };
        let overlaps = |a| proof.iter().any(|(_, b)| !precedes(a, b) && !precedes(b, a));
        // A shrunk run ends with a request that the violation needs.
        let last = chosen.iter().rfind(|(_, it)| !it.is_final).map(|(index, _)| *index);
        chosen.retain(|(index, it)| it.is_proof || overlaps(it) || Some(*index) == last);
    } else if chosen.is_empty() && parties.is_empty() {
        chosen.extend(all().filter(|(_, it)| subjects.occur_in(&it.request)));
        chosen.drain(..chosen.len().saturating_sub(REQUESTS_MAX / 2));
    }

    chosen.drain(..chosen.len().saturating_sub(REQUESTS_MAX));
    let is_chosen = |index: u64| parties.contains(&index) || chosen.iter().any(|it| it.0 == index);
    all().filter(|(index, _)| is_chosen(*index)).collect()
}

/// Returns the actors of a story, with the clients first.
fn find_lanes(steps: &[SequenceStep], events: &Events) -> Vec<String> {
    let mut lanes: Vec<String> = Vec::new();
    for actor in steps.iter().flat_map(|step| step.actors.split(['→', '↛'])).map(str::trim) {
        if !actor.is_empty() && !lanes.iter().any(|lane| lane == actor) {
            lanes.push(actor.to_owned());
        }
    }
    sort::by_key(&mut lanes, |lane| events.nodes.contains(lane));
    lanes
}

impl Story<'_> {
    fn tell(mut self) -> EventSequence {
        self.add_requests();
        self.add_faults();
        self.add_calls();
        self.add_conflicts();
        self.add_failure();
        self.add_crashes();
        self.add_redeploys();
        self.add_file_operations();
        self.add_logs();
        self.finish()
    }

    fn add(
        &mut self,
        reason: Reason,
        at: (i64, usize),
        kind: StepKind,
        actors: String,
        text: &str,
    ) {
        let moment = Moment { e: 0, t: at.0.max(0).cast_unsigned() * 1_000 };
        let (_, mut step) = step(moment, kind, actors, text);

        // A call has been shortened as far as its importance allows.
        if matches!(kind, StepKind::Message | StepKind::Lost) {
            text.trim_end().clone_into(&mut step.text);
        }
        self.candidates.push(Candidate { reason, order: at.1, step });
    }

    /// Gives the step that was added last the source lines of a call or a file operation.
    fn attach_code(&mut self, line: &Activity) {
        if let Some(last) = self.candidates.last_mut() {
            last.step.code.clone_from(&line.code);
        }
    }

    /// Returns whether a request that is shown was in progress at this time.
    fn is_during_request(&self, ms: i64) -> bool {
        self.requests.iter().any(|(_, it)| {
            to_ms(it.invoked) <= ms && it.completion.as_ref().is_none_or(|end| ms <= to_ms(end.0))
        })
    }

    fn mentions_request(&self, line: &Activity) -> bool {
        line.words().any(|word| self.ids.contains(&word))
    }

    fn add_requests(&mut self) {
        for (index, operation) in self.requests.clone() {
            let Operation { client, node, invoked, request, completion, .. } = operation;
            let mut sends = self.events.messages.values().filter(|it| it.sent.e > invoked.e);
            let first = sends.next().filter(|it| it.origin.is_some_and(|it| it.operation == index));
            let request =
                first.map_or(request.clone(), |it| format!("{} {}", it.key.name, it.fields));
            let request = truncate(&request, REQUEST_CHARS_MAX);
            self.add(
                Reason::Essential,
                (to_ms(*invoked), 0),
                StepKind::Client,
                format!("{client} → {node}"),
                &request,
            );
            let Some((end, stage, result)) = completion else { continue };
            let is_own = |name: &String| first.is_some_and(|first| first.key.from == *name);
            let during = Vec::from_iter(sends.take_while(|it| it.sent.e < end.e));
            let mut responses = during.iter().filter(|it| is_own(&it.key.to));
            if let Some(retry) = during.iter().rfind(|it| is_own(&it.key.from)) {
                let error = responses.clone().next().and_then(|it| it.fields.split_once("text="));
                let text = format!(
                    "sends the same request again: {}",
                    error.map_or("no response", |it| it.1)
                );
                self.add(
                    Reason::Essential,
                    (to_ms(retry.sent), 0),
                    StepKind::Client,
                    format!("{client} → {}", retry.key.to),
                    &text,
                );
            }
            let response = responses.next_back();
            let is_empty = result.ends_with(NOT_YET);
            let result = response.map_or(&**result, |it| {
                it.fields.split_once("text=").map_or(&*it.fields, |it| it.1)
            });
            let outcome = match stage.as_str() {
                "ok" => "ok",
                "fail" if is_empty => "nothing available:",
                "fail" => "failed:",
                _ => "unknown outcome:",
            };
            let text = format!("{outcome} {}", truncate(result, REQUEST_CHARS_MAX));
            let actors = format!("{} → {client}", response.map_or(node, |it| &it.key.from));
            self.add(Reason::Essential, (to_ms(*end), 0), StepKind::Client, actors, &text);
        }
    }

    /// Adds the faults other than crashes, and the problems of the nodes.
    fn add_faults(&mut self) {
        let events = self.events;
        let mut faults = Vec::from_iter(events.faults.iter().filter(|fault| !is_crash(fault)));
        // The stall of a call is shown at that call.
        faults.retain(|fault| fault.settings["call"].is_null());
        sort::by_key(&mut faults, |fault| self.distance(to_ms(fault.begin)));
        for fault in faults.into_iter().take(FAULTS_MAX) {
            self.add(
                Reason::Essential,
                (to_ms(fault.begin), 0),
                StepKind::Fault,
                String::new(),
                &describe_fault(fault),
            );
        }
        if let Some(finding) = events.findings.first() {
            self.add(
                Reason::Essential,
                (to_ms(finding.at), usize::MAX),
                StepKind::Finding,
                finding.node.clone(),
                &finding.text,
            );
        }
    }

    /// Returns the time between a moment and the nearest request or finding that is shown.
    fn distance(&self, ms: i64) -> u64 {
        let requests = self.requests.iter().map(|(_, operation)| operation.invoked);
        let moments = requests.chain(self.events.findings.first().map(|it| it.at));
        moments
            .map(to_ms)
            .chain(self.failure.map(|it| it.ms))
            .map(|it| it.abs_diff(ms))
            .min()
            .unwrap_or(0)
    }

    fn finish(self) -> EventSequence {
        let mut chosen = self.candidates;
        let count = |worst: Reason| chosen.iter().filter(|it| it.reason <= worst).count();
        let essential = count(Reason::Essential);
        let optional =
            (count(Reason::SameTask) - essential).clamp(OPTIONAL_STEPS_MIN, TASK_STEPS_MAX);
        sort::by_key(&mut chosen, |it| (it.reason, usize::MAX - it.order));
        chosen.truncate(STEPS.max(essential + optional));

        // A remark follows the call that it is about.
        let is_remark = |kind: StepKind| kind >= StepKind::Finding && kind != StepKind::Disk;
        sort::by_key(&mut chosen, |it| (it.step.t, it.order, is_remark(it.step.kind)));
        let steps: Vec<SequenceStep> = chosen.into_iter().map(|it| it.step).collect();
        let lanes = find_lanes(&steps, self.events);
        let lines =
            self.activity.iter().filter(|it| it.ms >= 0 && it.kind != Kind::Unknown).count();
        let omitted = (lines + 2 * self.events.operations.len()).saturating_sub(steps.len());
        EventSequence { steps, omitted, lanes, ..EventSequence::default() }
    }
}
