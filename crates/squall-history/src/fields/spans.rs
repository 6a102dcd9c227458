//! Reads histories that have one line per operation, with its start and end times.
//!
//! ```json
//! {"process":0,"f":"write","value":1,"start":10,"end":25}
//! {"process":1,"f":"read","value":1,"start":30,"end":32}
//! ```
//!
//! | fields | interpretation |
//! |---|---|
//! | `start` and `end`, `call` and `return`, … | an `invoke` and a completion, in this order |
//! | no `type` | `ok`; with an `error`, `info` (or `fail` for a read) |
//! | an end of null, -1 or the largest 64-bit integer | no response was received |
//!
//! Only the order of the times matters, so any consistent unit works. At equal times, starts are
//! ordered before ends, so the operations count as concurrent unless they belong to one client.

use squall_collections::{SortedMap, sort};

use crate::edn::parse_unix_nanos;
use crate::event::{Event, Kind, Name, Process};
use crate::event_fields::parse_nanoseconds;
use crate::jsonl::ParsedHistory;
use crate::lines::Position;
use crate::problem::{Problem, ProblemCode};
use crate::value::Value;

use super::invocations::ValueConventions;
use super::outcomes::downgrade_ok_on_error;

/// Field names for the start time, without suffixes such as `time` or a unit.
const START_FIELDS: [&str; 10] = [
    "start",
    "started",
    "begin",
    "began",
    "begun",
    "invoke",
    "invoked",
    "invocation",
    "call",
    "called",
];
/// Field names for the end time.
const END_FIELDS: [&str; 14] = [
    "done",
    "end",
    "ended",
    "finish",
    "finished",
    "complete",
    "completed",
    "completion",
    "stop",
    "stopped",
    "return",
    "returned",
    "response",
    "respond",
];
/// Start and end names that may instead hold the function or its result.
const AMBIGUOUS_FIELDS: [&str; 7] =
    ["done", "call", "called", "return", "returned", "response", "respond"];
/// Words in a field name that merely indicate a time.
const TIME_WORDS: [&str; 6] = ["time", "timestamp", "ts", "at", "real", "clock"];
const UNITS: [&str; 12] = [
    "ns",
    "nanos",
    "nanoseconds",
    "us",
    "micros",
    "microseconds",
    "ms",
    "millis",
    "milliseconds",
    "s",
    "sec",
    "seconds",
];
/// An end time at or above this value means a timeout. Porcupine's users write the largest `int64`.
const TIMEOUT_THRESHOLD: i64 = 9_000_000_000_000_000_000;
/// Functions for which the caller's identity matters.
const CALLER_BOUND_FUNCTIONS: [&str; 3] = ["acquire", "release", "try-acquire"];

/// Classifies a field name as a start (`true`) or end (`false`) time, with its unit if it has one.
fn classify_time_field(name: &str) -> Option<(bool, Option<String>)> {
    let mut words: Vec<String> = vec![String::new()];
    for c in name.chars() {
        let is_break = !c.is_alphanumeric();
        if is_break || c.is_uppercase() {
            words.push(String::new());
        }
        if let Some(word) = words.last_mut().filter(|_| !is_break) {
            word.extend(c.to_lowercase());
        }
    }
    words.retain(|word| !word.is_empty() && !TIME_WORDS.contains(&word.as_str()));
    let unit = words.pop_if(|word| UNITS.contains(&word.as_str()));
    let [word] = &words[..] else { return None };
    let is_begin = START_FIELDS.contains(&word.as_str());
    (is_begin || END_FIELDS.contains(&word.as_str())).then_some((is_begin, unit))
}

/// The names of the fields that hold an operation's start and end times.
#[derive(Clone, Debug, Default)]
struct TimeFields {
    begin: Name,
    end: Name,
}

impl TimeFields {
    /// Finds the time fields of a line. Returns `None` if there are none, or an error if they are
    /// ambiguous.
    fn find(fields: &[(Name, Value)]) -> Result<Option<Self>, String> {
        let (mut begins, mut ends) = (Vec::new(), Vec::new());
        for (name, value) in fields {
            let is_unclear = || AMBIGUOUS_FIELDS.contains(&name.to_lowercase().as_str());
            let may_be_time = match value {
                Value::Nil | Value::Int(_) | Value::Number(_) => true,
                value => {
                    value.as_text().is_some() && !(is_unclear() && parse_time(value).is_none())
                }
            };
            if let Some((is_begin, unit)) = classify_time_field(name).filter(|_| may_be_time) {
                if is_begin { &mut begins } else { &mut ends }.push((name, unit));
            }
        }
        for side in [&mut begins, &mut ends].into_iter().filter(|side| side.len() > 1) {
            side.retain(|(name, _)| !AMBIGUOUS_FIELDS.contains(&name.to_lowercase().as_str()));
        }
        match (&begins[..], &ends[..]) {
            ([], _) | (_, []) => Ok(None),
            ([(one, _), (other, _), ..], _) | (_, [(one, _), (other, _), ..]) => {
                Err(format!("both `{one}` and `{other}` could be the operation's time"))
            }
            ([(begin, begin_unit)], [(end, end_unit)]) if begin_unit != end_unit => {
                Err(format!("`{begin}` and `{end}` have different units"))
            }
            ([(begin, _)], [(end, _)]) => {
                Ok(Some(Self { begin: (*begin).clone(), end: (*end).clone() }))
            }
        }
    }
}

/// Returns whether a line without a `type` is a complete operation. Fails if it has only a start
/// time, or if its time fields are ambiguous.
pub(crate) fn is_complete_operation(fields: &[(Name, Value)]) -> Result<bool, String> {
    if TimeFields::find(fields)?.is_some() {
        return Ok(true);
    }
    match fields.iter().find_map(|(name, _)| Some((name, classify_time_field(name)?.0))) {
        Some((begin, true)) => Err(format!(
            "`type` is missing; if this line is a complete operation, it needs an end time as \
             well as `{begin}`, or \"end\":null if it never ended"
        )),
        _ => Ok(false),
    }
}

/// Marks an event whose line has no `type`. The marker is removed when the event is split.
pub(crate) fn mark_untyped(event: &mut Event) {
    event.other.push(("type".into(), Value::Nil));
}

/// Returns whether an event's line had no `type`.
pub(crate) fn is_untyped(event: &Event) -> bool {
    event.other.last().is_some_and(|(name, value)| name == "type" && value.is_nil())
}

/// Returns the problem for a line without a `type`. It is withdrawn if all lines are complete
/// operations.
pub(crate) fn missing_type_problem(position: Position, raw: &[u8]) -> Problem {
    Problem::new(ProblemCode::E02, position, raw, "`type` is missing, but other lines have it")
}

/// Returns a time as a number, and whether it was a date. Dates are converted to nanoseconds.
fn parse_time(value: &Value) -> Option<(Value, bool)> {
    if let Value::Int(_) | Value::Number(_) = value {
        return Some((value.clone(), false));
    }
    let text = value.as_text()?;
    let date = || parse_unix_nanos(&text.replacen(' ', "T", 1)).map(|ns| (Value::uint(ns), true));
    Value::number(text).map(|number| (number, false)).or_else(date)
}

impl ParsedHistory {
    /// Splits each single-line operation into an invocation and a completion.
    ///
    /// # Errors
    /// Fails on the first line whose start or end time cannot be determined.
    pub(crate) fn split_operations(mut self) -> Result<Self, Problem> {
        let untyped = self.problems.iter().position(|problem| problem.code == ProblemCode::E02);
        let mut clients = self.history.events.iter().filter(|event| event.process.is_client());
        // The first event is almost always enough to rule out single-line operations.
        let first = clients.next().filter(|event| event.kind != Kind::Invoke);
        let time_fields = first.and_then(|event| TimeFields::find(&event.other).ok().flatten());
        match (time_fields, untyped) {
            (Some(time_fields), _) if clients.all(|event| event.kind != Kind::Invoke) => {
                untyped.map(|at| self.problems.remove(at));
                SpanSplitter { time_fields, ..SpanSplitter::default() }.split(self)
            }
            (_, Some(untyped)) => Err(self.problems.swap_remove(untyped)),
            (_, None) => Ok(self),
        }
    }
}

/// The time interval of an operation.
struct Span {
    begin: Value,
    /// `None` if no response was received.
    end: Option<Value>,
    /// The operation's position in the input.
    position: usize,
}

/// The state of one sequential client.
#[derive(Default)]
struct ClientState {
    /// The end time of the last operation, and its tie-breaking rank at that time.
    last: Option<(Value, u32)>,
    /// The index of the last operation's span.
    last_span: usize,
    /// Whether the last operation's outcome is unknown.
    is_outcome_unknown: bool,
}

/// The state used while splitting a history's operations.
#[derive(Default)]
struct SpanSplitter {
    time_fields: TimeFields,
    /// The lanes of each process. Threads that share a name become separate clients.
    lanes: SortedMap<Process, Vec<ClientState>>,
    /// Per operation: whether it ended at the same time as its client started the next one.
    touches_next: Vec<bool>,
}

impl SpanSplitter {
    fn split(mut self, read: ParsedHistory) -> Result<ParsedHistory, Problem> {
        let ParsedHistory { mut history, lines, problems, lines_skipped } = read;
        let refused = |place: usize, event: &Event, hint: &str| {
            let position = lines.position(place).unwrap_or_default();
            Problem::new(ProblemCode::E02, position, event.summary().as_bytes(), hint)
        };
        let mut spans = Vec::with_capacity(history.events.len());
        let mut is_date = None;
        for (place, event) in history.events.iter_mut().enumerate() {
            let span = self.time_fields.take_span(event, &mut is_date);
            let (begin, end) = span.map_err(|hint| refused(place, event, &hint))?;
            spans.push(Span { begin, end, position: place });
        }
        if let Some(hint) = self.time_fields.unit_mismatch_hint(&spans) {
            return Err(refused(0, &history.events[0], &hint));
        }
        self.touches_next = vec![false; spans.len()];
        sort::by(&mut spans, |a, b| (&a.begin, &a.end).cmp(&(&b.begin, &b.end)));
        let has_keys = history.header.check.get("independent").is_some();
        let conventions = ValueConventions::infer(&history.events, has_keys)
            .map_err(|(place, hint)| refused(place, &history.events[place], &hint))?;
        // Each entry holds a time, a tie-breaking rank, a span's index, and whether it is the
        // span's end.
        let mut moments: Vec<(&Value, u32, usize, bool)> = Vec::with_capacity(2 * spans.len());
        for (at, span) in spans.iter().enumerate() {
            let (begin, end) = self.tie_break_ranks(at, span, &mut history.events[span.position]);
            moments.push((&span.begin, begin, at, false));
            moments.extend(span.end.as_ref().map(|time| (time, end, at, true)));
            let event = &mut history.events[span.position];
            if span.end.is_none() && CALLER_BOUND_FUNCTIONS.contains(&&*event.f) {
                // The client keeps its name, so end the operation with an unknown outcome.
                event.kind = Kind::Info;
                self.touches_next[at] = true;
                moments.push((&span.begin, begin + 1, at, true));
            }
        }
        // Where possible, order an end after all starts at the same time.
        for (_, turn, at, is_end) in &mut moments {
            if *is_end && !self.touches_next[*at] {
                *turn = u32::MAX;
            }
        }
        sort::by(&mut moments, |a, b| (a.0, a.1).cmp(&(b.0, b.1)));
        // If any time has a fraction, whole numbers are in seconds too.
        let are_seconds = moments.iter().any(|(time, ..)| matches!(time, Value::Number(_)));
        let mut split = ParsedHistory { problems, lines_skipped, ..ParsedHistory::default() };
        split.history.header = history.header;
        for (time, _, at, is_end) in moments {
            let place = spans[at].position;
            let event = &history.events[place];
            let event =
                if is_end { event.clone() } else { conventions.reconstruct_invocation(event) };
            let time = match time {
                Value::Int(seconds) if are_seconds => seconds.saturating_mul(1_000_000_000).into(),
                time => (*time).clone(),
            };
            let event = Event { time: parse_nanoseconds(&time).unwrap_or(0), ..event };
            split.lines.add(split.history.events.len(), lines.position(place).unwrap_or_default());
            split.history.push(event);
        }
        Ok(split)
    }

    /// Returns the tie-breaking ranks of an operation's start and end. Renames the process if it
    /// already has an operation in progress.
    fn tie_break_ranks(&mut self, at: usize, span: &Span, event: &mut Event) -> (u32, u32) {
        let lanes = self.lanes.entry(event.process.clone()).or_default();
        let is_free = |lane: &ClientState| {
            !lane.is_outcome_unknown && lane.last.as_ref().is_none_or(|(end, _)| *end <= span.begin)
        };
        let free = lanes.iter().position(is_free).unwrap_or(lanes.len());
        // A lock's owner keeps its name, even if its operations overlap.
        let number = if CALLER_BOUND_FUNCTIONS.contains(&&*event.f) { 0 } else { free };
        if number == lanes.len() {
            lanes.push(ClientState::default());
        }
        if number > 0 {
            event.process = match &event.process {
                Process::Missing => Process::Client(i64::try_from(number).unwrap_or(i64::MAX)),
                Process::Client(own) => Process::Named(format!("{own}/{}", number + 1).into()),
                Process::Named(name) | Process::Nemesis(name) => {
                    Process::from_name(&format!("{name}/{}", number + 1))
                }
            };
        }
        let lane = &mut lanes[number];
        let begin = match &lane.last {
            Some((time, turn)) if *time == span.begin => {
                self.touches_next[lane.last_span] = true;
                turn + 1
            }
            _ => 0,
        };
        lane.last_span = at;
        let end = if span.end.as_ref() == Some(&span.begin) { begin + 1 } else { 1 };
        lane.last = span.end.clone().map(|time| (time, end));
        lane.is_outcome_unknown = span.end.is_none() || event.kind == Kind::Info;
        (begin, end)
    }
}

impl TimeFields {
    /// Removes and returns an event's start and end times, and infers its outcome if it has no
    /// type. `is_date` tracks whether earlier times were dates.
    fn take_span(
        &self,
        event: &mut Event,
        is_date: &mut Option<bool>,
    ) -> Result<(Value, Option<Value>), String> {
        let is_untyped = is_untyped(event);
        event.other.truncate(event.other.len() - usize::from(is_untyped));
        let mut time = |name: &Name| {
            let at = event.other.iter().position(|(other, _)| other == name);
            let raw = at.map(|at| event.other.remove(at).1).filter(|raw| !raw.is_nil());
            let Some(raw) = raw else { return Ok(None) };
            let (time, of_date) = parse_time(&raw)
                .ok_or_else(|| format!("`{name}` is neither a number nor a timestamp"))?;
            if *is_date.get_or_insert(of_date) != of_date {
                return Err(format!("`{name}` mixes dates and numbers"));
            }
            Ok(Some(time))
        };
        let (begin, end) = (time(&self.begin)?, time(&self.end)?);
        let begin = begin.ok_or_else(|| format!("`{}` is missing", self.begin))?;
        let never = |end: &Value| {
            *end >= Value::Int(TIMEOUT_THRESHOLD) || *end == Value::Int(-1) && *end < begin
        };
        let end = end.filter(|end| !never(end));
        if end.as_ref().is_some_and(|end| *end < begin) {
            return Err(format!("`{}` is before `{}`", self.end, self.begin));
        }
        if is_untyped {
            downgrade_ok_on_error(event);
        } else if event.kind == Kind::Ok && end.is_none() {
            return Err(format!("this operation is `ok`, but `{}` is missing", self.end));
        }
        Ok((begin, end))
    }

    /// Returns a hint if all end times are orders of magnitude larger than all start times, which
    /// suggests different units.
    fn unit_mismatch_hint(&self, spans: &[Span]) -> Option<String> {
        /// Start times below this value are too small to judge.
        const START_TIME_MIN: i64 = 1_000_000;
        /// The ratio that counts as suspicious. Time units differ by at least 1,000.
        const SUSPICIOUS_RATIO: i64 = 100;
        let begin = spans.iter().map(|span| &span.begin).max()?;
        let end = spans.iter().filter_map(|span| span.end.as_ref()).min()?;
        let whole = |value: &Value| {
            let text = value.to_edn();
            text.split('.').next().and_then(|whole| whole.parse::<i64>().ok())
        };
        let (begin, end) = (whole(begin)?, whole(end)?);
        let is_other = spans.len() > 1 && begin > START_TIME_MIN && end / SUSPICIOUS_RATIO > begin;
        is_other.then(|| {
            let Self { begin, end } = self;
            format!("`{begin}` and `{end}` seem to have different units, such as ms and ns")
        })
    }
}
