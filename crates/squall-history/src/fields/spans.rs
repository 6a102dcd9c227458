//! Whole operations on one line each, with the times at which they began and ended.
//!
//! ```json
//! {"process":0,"f":"write","value":1,"start":10,"end":25}
//! {"process":1,"f":"read","value":1,"start":30,"end":32}
//! ```
//!
//! | fields | as they are read |
//! |---|---|
//! | `start` and `end`, `call` and `return`, … | an `invoke` and a completion, in this order |
//! | no `type` | `ok`; with an `error` `info`, or `fail` if it only reads |
//! | an end that is null, -1 or the largest 64-bit integer | it was never answered |
//!
//! Only the order of the times counts, so their unit does not matter as long as it is the same
//! everywhere. Of two things at one moment the beginning comes first: they count as concurrent,
//! unless one client did both.

use std::collections::BTreeMap;

use crate::edn::unix_time;
use crate::event::{Event, Kind, Name, Process};
use crate::jsonl::Read;
use crate::lines::Position;
use crate::problem::{Problem, ProblemCode};
use crate::record::nanoseconds;
use crate::value::Value;

use super::asked::Asked;
use super::endings::doubt_success;

/// What the field with the beginning is called, without words for the time and its unit.
const BEGINS: [&str; 10] = [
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
/// What the field with the end is called.
const ENDS: [&str; 14] = [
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
/// Those of both that may be the function or its answer as well.
const UNCLEAR: [&str; 7] = ["done", "call", "called", "return", "returned", "response", "respond"];
/// Words beside these that say only that it is a time.
const OF_TIME: [&str; 6] = ["time", "timestamp", "ts", "at", "real", "clock"];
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
/// An end from here on stands for a timeout: Porcupine's users write the largest `int64`.
const NEVER: i64 = 9_000_000_000_000_000_000;
/// Functions for which it matters which client calls them.
const OWNED: [&str; 3] = ["acquire", "release", "try-acquire"];

/// Which side of an operation a field tells, with its unit if the name has one.
fn side(name: &str) -> Option<(bool, Option<String>)> {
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
    words.retain(|word| !word.is_empty() && !OF_TIME.contains(&word.as_str()));
    let unit = words.pop_if(|word| UNITS.contains(&word.as_str()));
    let [word] = &words[..] else { return None };
    let is_begin = BEGINS.contains(&word.as_str());
    (is_begin || ENDS.contains(&word.as_str())).then_some((is_begin, unit))
}

/// The names of the fields with the beginning and the end of an operation.
#[derive(Clone, Debug, Default)]
struct Names {
    begin: Name,
    end: Name,
}

impl Names {
    /// Those of a line; `None` if it has none, the reason if it is not clear which they are.
    fn of(fields: &[(Name, Value)]) -> Result<Option<Self>, String> {
        let (mut begins, mut ends) = (Vec::new(), Vec::new());
        for (name, value) in fields {
            let is_unclear = || UNCLEAR.contains(&name.to_lowercase().as_str());
            let may_be_time = match value {
                Value::Nil | Value::Int(_) | Value::Number(_) => true,
                value => value.as_text().is_some() && !(is_unclear() && moment(value).is_none()),
            };
            if let Some((is_begin, unit)) = side(name).filter(|_| may_be_time) {
                if is_begin { &mut begins } else { &mut ends }.push((name, unit));
            }
        }
        for side in [&mut begins, &mut ends].into_iter().filter(|side| side.len() > 1) {
            side.retain(|(name, _)| !UNCLEAR.contains(&name.to_lowercase().as_str()));
        }
        match (&begins[..], &ends[..]) {
            ([], _) | (_, []) => Ok(None),
            ([(one, _), (other, _), ..], _) | (_, [(one, _), (other, _), ..]) => {
                Err(format!("both `{one}` and `{other}` may be the time of an operation"))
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

/// Whether a line without a `type` is a whole operation. If it has the time of one side only, or it
/// is not clear which fields have them, the reason why it cannot be read.
pub(crate) fn is_whole_operation(fields: &[(Name, Value)]) -> Result<bool, String> {
    if Names::of(fields)?.is_some() {
        return Ok(true);
    }
    match fields.iter().find_map(|(name, _)| Some((name, side(name)?.0))) {
        Some((begin, true)) => Err(format!(
            "`type` is missing; if this line is a whole operation, it needs the time of its end \
             beside `{begin}`, or \"end\":null if it never ended"
        )),
        _ => Ok(false),
    }
}

/// What an event has that stands on a line without a `type`, until it is split.
pub(crate) fn mark_untyped(event: &mut Event) {
    event.other.push(("type".into(), Value::Nil));
}

/// Whether an event stands on a line without a `type`.
pub(crate) fn is_untyped(event: &Event) -> bool {
    event.other.last().is_some_and(|(name, value)| name == "type" && value.is_nil())
}

/// That lines without a `type` are among others. It is taken back where all of them are whole
/// operations.
pub(crate) fn untyped(position: Position, raw: &[u8]) -> Problem {
    Problem::new(ProblemCode::E02, position, raw, "`type` is missing, but other lines have it")
}

/// A time as a number, and whether it is one of a date: nanoseconds then, otherwise as it is.
fn moment(value: &Value) -> Option<(Value, bool)> {
    if let Value::Int(_) | Value::Number(_) = value {
        return Some((value.clone(), false));
    }
    let text = value.as_text()?;
    let date = || unix_time(&text.replacen(' ', "T", 1)).map(|ns| (Value::uint(ns), true));
    Value::number(text).map(|number| (number, false)).or_else(date)
}

impl Read {
    /// Makes an invocation and a completion of each operation that stands on a line of its own.
    ///
    /// # Errors
    /// The first line of which it is not known when the operation began and ended.
    pub(crate) fn split_operations(mut self) -> Result<Self, Problem> {
        let untyped = self.problems.iter().position(|problem| problem.code == ProblemCode::E02);
        let mut clients = self.history.events.iter().filter(|event| event.process.is_client());
        // Nearly always the first event says that lines are no whole operations.
        let first = clients.next().filter(|event| event.kind != Kind::Invoke);
        let names = first.and_then(|event| Names::of(&event.other).ok().flatten());
        match (names, untyped) {
            (Some(names), _) if clients.all(|event| event.kind != Kind::Invoke) => {
                untyped.map(|at| self.problems.remove(at));
                Spans { names, ..Spans::default() }.split(self)
            }
            (_, Some(untyped)) => Err(self.problems.swap_remove(untyped)),
            (_, None) => Ok(self),
        }
    }
}

/// An operation between its times.
struct Span {
    begin: Value,
    /// `None`: it was never answered.
    end: Option<Value>,
    /// Its place among the lines.
    place: usize,
}

/// What one client does, one thing after the other.
#[derive(Default)]
struct Lane {
    /// When it ended the last operation, and in which turn of that moment.
    last: Option<(Value, u32)>,
    /// The number of that operation among all.
    at: usize,
    /// Whether nobody knows what became of that.
    is_lost: bool,
}

/// All operations of a history.
#[derive(Default)]
struct Spans {
    names: Names,
    /// By process. Several threads may share a name; each of them is a client here.
    lanes: BTreeMap<Process, Vec<Lane>>,
    /// Which operations ended in the moment in which their client began the next one.
    followed: Vec<bool>,
}

impl Spans {
    fn split(mut self, read: Read) -> Result<Read, Problem> {
        let Read { mut history, lines, problems, lines_skipped } = read;
        let refused = |place: usize, event: &Event, hint: &str| {
            let position = lines.of(place).unwrap_or_default();
            Problem::new(ProblemCode::E02, position, event.text().as_bytes(), hint)
        };
        let mut spans = Vec::with_capacity(history.events.len());
        let mut is_date = None;
        for (place, event) in history.events.iter_mut().enumerate() {
            let span = self.names.take_span(event, &mut is_date);
            let (begin, end) = span.map_err(|hint| refused(place, event, &hint))?;
            spans.push(Span { begin, end, place });
        }
        if let Some(hint) = self.names.complaint(&spans) {
            return Err(refused(0, &history.events[0], &hint));
        }
        self.followed = vec![false; spans.len()];
        spans.sort_by(|a, b| (&a.begin, &a.end).cmp(&(&b.begin, &b.end)));
        let has_keys = history.header.check.get("independent").is_some();
        let asked = Asked::of(&history.events, has_keys)
            .map_err(|(place, hint)| refused(place, &history.events[place], &hint))?;
        // The moment, the turn in it, the span, and whether it ends there.
        let mut moments: Vec<(&Value, u32, usize, bool)> = Vec::with_capacity(2 * spans.len());
        for (at, span) in spans.iter().enumerate() {
            let (begin, end) = self.turns(at, span, &mut history.events[span.place]);
            moments.push((&span.begin, begin, at, false));
            moments.extend(span.end.as_ref().map(|time| (time, end, at, true)));
            let event = &mut history.events[span.place];
            if span.end.is_none() && OWNED.contains(&&*event.f) {
                // Its client goes on under the same name, and nobody knows what became of it.
                event.kind = Kind::Info;
                self.followed[at] = true;
                moments.push((&span.begin, begin + 1, at, true));
            }
        }
        // Whatever may have ended after all that began in its moment did so.
        for (_, turn, at, is_end) in &mut moments {
            if *is_end && !self.followed[*at] {
                *turn = u32::MAX;
            }
        }
        moments.sort_by(|a, b| (a.0, a.1).cmp(&(b.0, b.1)));
        // Among seconds with a fraction some have none.
        let are_seconds = moments.iter().any(|(time, ..)| matches!(time, Value::Number(_)));
        let mut split = Read { problems, lines_skipped, ..Read::default() };
        split.history.header = history.header;
        for (time, _, at, is_end) in moments {
            let place = spans[at].place;
            let event = &history.events[place];
            let event = if is_end { event.clone() } else { asked.invocation(event) };
            let time = match time {
                Value::Int(seconds) if are_seconds => seconds.saturating_mul(1_000_000_000).into(),
                time => (*time).clone(),
            };
            let event = Event { time: nanoseconds(&time).unwrap_or(0), ..event };
            split.lines.add(split.history.events.len(), lines.of(place).unwrap_or_default());
            split.history.push(event);
        }
        Ok(split)
    }

    /// In which turn of its moments an operation begins and ends. If its process does something
    /// else then, it gets another name.
    fn turns(&mut self, at: usize, span: &Span, event: &mut Event) -> (u32, u32) {
        let lanes = self.lanes.entry(event.process.clone()).or_default();
        let is_free = |lane: &Lane| {
            !lane.is_lost && lane.last.as_ref().is_none_or(|(end, _)| *end <= span.begin)
        };
        let free = lanes.iter().position(is_free).unwrap_or(lanes.len());
        // The owner of a lock keeps its name, whatever else it does.
        let number = if OWNED.contains(&&*event.f) { 0 } else { free };
        if number == lanes.len() {
            lanes.push(Lane::default());
        }
        if number > 0 {
            event.process = match &event.process {
                Process::Missing => Process::Client(i64::try_from(number).unwrap_or(i64::MAX)),
                Process::Client(own) => Process::Named(format!("{own}/{}", number + 1).into()),
                Process::Named(name) | Process::Nemesis(name) => {
                    Process::of_name(&format!("{name}/{}", number + 1))
                }
            };
        }
        let lane = &mut lanes[number];
        let begin = match &lane.last {
            Some((time, turn)) if *time == span.begin => {
                self.followed[lane.at] = true;
                turn + 1
            }
            _ => 0,
        };
        lane.at = at;
        let end = if span.end.as_ref() == Some(&span.begin) { begin + 1 } else { 1 };
        lane.last = span.end.clone().map(|time| (time, end));
        lane.is_lost = span.end.is_none() || event.kind == Kind::Info;
        (begin, end)
    }
}

impl Names {
    /// Takes the times of an operation out of its event, and settles how it ended if it has no
    /// type. `is_date`: what the times before it were.
    fn take_span(
        &self,
        event: &mut Event,
        is_date: &mut Option<bool>,
    ) -> Result<(Value, Option<Value>), String> {
        let is_untyped = is_untyped(event);
        event.other.truncate(event.other.len() - usize::from(is_untyped));
        let mut time = |name: &Name| {
            let at = event.other.iter().position(|(other, _)| other == name);
            let told = at.map(|at| event.other.remove(at).1).filter(|told| !told.is_nil());
            let Some(told) = told else { return Ok(None) };
            let (time, of_date) = moment(&told)
                .ok_or_else(|| format!("`{name}` is neither a number nor a date with a time"))?;
            if *is_date.get_or_insert(of_date) != of_date {
                return Err(format!("`{name}` is a date where others are numbers, or the reverse"));
            }
            Ok(Some(time))
        };
        let (begin, end) = (time(&self.begin)?, time(&self.end)?);
        let begin = begin.ok_or_else(|| format!("`{}` is missing", self.begin))?;
        let never =
            |end: &Value| *end >= Value::Int(NEVER) || *end == Value::Int(-1) && *end < begin;
        let end = end.filter(|end| !never(end));
        if end.as_ref().is_some_and(|end| *end < begin) {
            return Err(format!("`{}` is before `{}`", self.end, self.begin));
        }
        if is_untyped {
            doubt_success(event);
        } else if event.kind == Kind::Ok && end.is_none() {
            return Err(format!("this operation is `ok`, but `{}` is missing", self.end));
        }
        Ok((begin, end))
    }

    /// What speaks against times that are in order one by one: all operations would have ended in
    /// another age than they began.
    fn complaint(&self, spans: &[Span]) -> Option<String> {
        /// Smaller numbers may be anything.
        const LARGE: i64 = 1_000_000;
        /// Between seconds, milli-, micro- and nanoseconds lies more.
        const FACTOR: i64 = 100;
        let begin = spans.iter().map(|span| &span.begin).max()?;
        let end = spans.iter().filter_map(|span| span.end.as_ref()).min()?;
        let whole = |value: &Value| {
            let text = value.to_edn();
            text.split('.').next().and_then(|whole| whole.parse::<i64>().ok())
        };
        let (begin, end) = (whole(begin)?, whole(end)?);
        let is_other = spans.len() > 1 && begin > LARGE && end / FACTOR > begin;
        is_other.then(|| {
            let Self { begin, end } = self;
            format!("`{begin}` and `{end}` seem to have different units, such as ms and ns")
        })
    }
}
