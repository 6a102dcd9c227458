//! `history.jsonl`, squall's own history format, with one JSON object per line.
//!
//! ```json
//! {"v":1,"type":"history","workload":"lin-kv","concurrency":10,"nodes":["n0","n1"]}
//! {"index":0,"time":1200340,"type":"invoke","process":0,"f":"cas","value":[3,[1,2]]}
//! {"index":1,"time":1900112,"type":"fail","process":0,"f":"cas","value":[3,[1,2]],"error":"abort"}
//! ```
//!
//! The header line is always written, but is optional when reading. Each object may be followed by
//! a comma. Unknown fields are preserved. Keywords become strings, sets become sorted arrays, and
//! maps with non-string keys become arrays of pairs.

use std::io::{self, BufRead, Read as _};
use std::sync::{Mutex, PoisonError};
use std::thread;

use squall_collections::SortedSet;

use crate::event::{Event, Header, History, Name};
use crate::event_fields::{EventFields, is_transaction_step};
use crate::fields::spans;
use crate::formats::dbcop;
use crate::json::{
    JsonFragment, ParserState, decode_utf8, push_display, push_integer, write_string,
};
use crate::lines::{Position, SourceMap, is_comment, skip_comments, strip_bom, trim_with_column};
use crate::operation::PROBLEMS_MAX;
use crate::problem::{Problem, ProblemCode};
use crate::value::Value;

/// One line of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Line {
    /// The first line, with metadata about the run.
    Header(Header),
    /// Any other line. Without an `"index"` its index is `u64::MAX`.
    Event(Box<Event>),
}

/// A parsed history and its non-fatal problems.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ParsedHistory {
    /// The history.
    pub history: History,
    /// The position of each event. An event that spans lines is located at its first line.
    pub lines: SourceMap,
    /// Problems such as a truncated last line (E09) or a contradiction in the file (E06).
    pub problems: Vec<Problem>,
    /// Number of lines without an event, in formats that allow them.
    pub lines_skipped: usize,
}

/// Returns whether the first line of `text` is a JSON object, possibly truncated. An object without
/// a `type` also matches, so that the parser can report the missing field.
#[must_use]
pub(crate) fn matches_format(text: &[u8]) -> bool {
    let text = skip_comments(text);
    let line = text.split(|&b| b == b'\n').next().unwrap_or_default();
    let has_type = || line.windows(6).any(|window| window == b"\"type\"");
    // These wrong quotes can only be an attempt at JSON.
    let has_odd_quote =
        ["{'", "{\u{201c}", "{\u{2018}"].iter().any(|it| line.starts_with(it.as_bytes()));
    let is_object = || has_odd_quote || (is_object(line) && !dbcop::matches_format(text));
    line.starts_with(b"{") && (has_type() || is_object()) && !is_multiline(line, text)
}

/// Returns whether the object that starts on the first line continues on later lines.
fn is_multiline(line: &[u8], text: &[u8]) -> bool {
    let is_closed = line.trim_ascii_end().ends_with(b"}") || line.trim_ascii_end().ends_with(b"},");
    let next = text[line.len()..].trim_ascii_start().first();
    // If another object follows, the first line is damaged rather than continued.
    !is_closed && next.is_some_and(|b| *b != b'{')
}

/// Returns whether an object starts with a JSON `"name": value` pair. In EDN, a colon after a key
/// can only start a keyword.
pub(crate) fn is_object(line: &[u8]) -> bool {
    let name = line[1..].trim_ascii_start().strip_prefix(b"\"");
    let mut parts = name.unwrap_or_default().splitn(2, |&b| b == b'"');
    let rest = parts.nth(1).and_then(|rest| rest.trim_ascii_start().strip_prefix(b":"));
    let value = rest.unwrap_or_default().trim_ascii_start();
    let is_word =
        [&b"true"[..], b"false", b"null"].iter().any(|literal| value.starts_with(literal));
    is_word || value.first().is_some_and(|b| b"\"{[-0123456789".contains(b))
}

/// Parses a history. A truncated last line (invalid JSON without a newline) is skipped (E09).
///
/// # Errors
/// Fails on the first line that is not valid JSON (E01) or not an event (E02).
pub fn read(text: &[u8]) -> Result<ParsedHistory, Problem> {
    read_from(text).expect("reading from memory cannot fail")
}

/// Like [`read`], but holds only a small part of the input in memory at a time. Long inputs are
/// parsed on all cores.
///
/// # Errors
/// The outer error is an I/O error, and the inner one is a parse error.
pub fn read_from(mut text: impl BufRead) -> io::Result<Result<ParsedHistory, Problem>> {
    let mut whole = HistoryBuilder::default();
    let mut memories = vec![ParserState::default()];
    let (mut parsed, mut next) = (Vec::new(), vec![Chunk::default()]);
    loop {
        for part in &mut next {
            part.read_lines(&mut text)?;
        }
        let is_end = next.iter().any(|part| part.raw.len() < CHUNK_BYTES);
        let added = parse_chunks(&mut next, &mut memories, || whole.add_chunks(&mut parsed));
        std::mem::swap(&mut parsed, &mut next);
        let added =
            added.and_then(|()| if is_end { whole.add_chunks(&mut parsed) } else { Ok(()) });
        if let Err(problem) = added {
            return Ok(Err(problem));
        }
        if is_end {
            return Ok(whole.finish());
        }
        let threads = thread::available_parallelism().map_or(1, usize::from);
        memories.resize_with(threads, ParserState::default);
        next.resize_with(threads * CHUNKS_PER_THREAD, Chunk::default);
    }
}

/// Parses `parts` with one thread per memory. The calling thread runs `first` before it joins in,
/// and returns its result.
fn parse_chunks<T>(
    parts: &mut [Chunk],
    memories: &mut [ParserState],
    first: impl FnOnce() -> T,
) -> T {
    let left = Mutex::new(parts.iter_mut().filter(|part| !part.raw.is_empty()));
    let next = || left.lock().unwrap_or_else(PoisonError::into_inner).next();
    let work = |memory: &mut ParserState| {
        while let Some(part) = next() {
            std::mem::swap(&mut part.objects.parser, memory);
            part.parse();
            std::mem::swap(&mut part.objects.parser, memory);
        }
    };
    thread::scope(|scope| {
        let mut memories = memories.iter_mut();
        let own = memories.next();
        for memory in memories {
            scope.spawn(|| work(memory));
        }
        let done = first();
        own.into_iter().for_each(work);
        done
    })
}

/// The accumulated result of the parts parsed so far.
#[derive(Default)]
struct HistoryBuilder {
    read: ParsedHistory,
    lines_count: usize,
    summary: EventSummary,
}

impl HistoryBuilder {
    fn add_chunks(&mut self, parts: &mut [Chunk]) -> Result<(), Problem> {
        parts.iter_mut().try_for_each(|part| {
            part.objects.events.iter().for_each(|event| self.summary.observe(event));
            part.drain_into(&mut self.read, &mut self.lines_count)
        })
    }

    fn finish(self) -> Result<ParsedHistory, Problem> {
        let Self { read, summary, .. } = self;
        let read = if summary.needs_normalization { read.normalize_fields()? } else { read };
        Ok(if summary.has_time_regression { read.check_timestamps() } else { read })
    }
}

/// Size of a part, which is then extended to the end of its last line. Its events take about three
/// times as much memory.
const CHUNK_BYTES: usize = 1 << 17;
/// Number of parts per thread in each batch. Using several evens out the load.
const CHUNKS_PER_THREAD: usize = 4;
/// A length that few lines exceed.
const TYPICAL_LINE_BYTES: usize = 1 << 12;

/// A chunk of input lines and its parsed events.
#[derive(Default)]
struct Chunk {
    raw: Vec<u8>,
    lines_count: usize,
    comments_count: usize,
    objects: ParsedObjects,
    /// The parse error, with a line number relative to this part.
    problem: Option<Problem>,
    /// Whether the invalid line is truncated, which only the last line can be.
    is_truncated: bool,
}

impl Chunk {
    /// Reads the next lines. Reading fewer than [`CHUNK_BYTES`] means that the input has ended.
    fn read_lines(&mut self, text: &mut impl BufRead) -> io::Result<()> {
        self.raw.clear();
        self.raw.reserve(CHUNK_BYTES + TYPICAL_LINE_BYTES);
        text.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut self.raw)?;
        if self.raw.len() == CHUNK_BYTES && !self.raw.ends_with(b"\n") {
            text.read_until(b'\n', &mut self.raw)?;
        }
        Ok(())
    }

    fn parse(&mut self) {
        self.lines_count = 0;
        for raw in self.raw.split_inclusive(|&b| b == b'\n') {
            self.lines_count += 1;
            let (column, line) = trim_with_column(strip_bom(raw));
            if line.is_empty() {
                continue;
            }
            if is_comment(line) {
                self.comments_count += 1;
                continue;
            }
            let object = line.strip_suffix(b",").unwrap_or(line);
            if let Err(problem) = self.objects.parse_object(object, (self.lines_count, column)) {
                let is_closed = line.ends_with(b"}") && problem.column < column + line.len();
                self.is_truncated =
                    !raw.ends_with(b"\n") && !is_closed && problem.code == ProblemCode::E01;
                self.problem = Some(problem);
                break;
            }
        }
    }

    /// Appends this part's events and problems to `read`.
    fn drain_into(
        &mut self,
        read: &mut ParsedHistory,
        lines_before: &mut usize,
    ) -> Result<(), Problem> {
        self.objects.drain_into(read, *lines_before);
        read.lines_skipped += std::mem::take(&mut self.comments_count);
        if let Some(mut problem) = self.problem.take() {
            problem.line += *lines_before;
            if !self.is_truncated || problem.line == 1 {
                return Err(problem);
            }
            read.problems.push(Problem::truncated_line((problem.line, 1), problem.raw.as_bytes()));
        }
        *lines_before += self.lines_count;
        Ok(())
    }
}

/// Facts collected during parsing, to avoid extra passes over millions of events.
#[derive(Default)]
struct EventSummary {
    /// Whether any event needs normalization by the `fields` module.
    needs_normalization: bool,
    /// Whether any event has an earlier time than its predecessor.
    has_time_regression: bool,
    last_time: u64,
}

impl EventSummary {
    fn observe(&mut self, event: &Event) {
        let has_object = match &event.value {
            Value::Map(_) => true,
            value => matches!(value.as_list(), Some([Value::Map(_), ..])),
        };
        // A transaction whose response omits all of its steps.
        let is_short = event.f == "txn" && event.value.as_list().is_some_and(<[Value]>::is_empty);
        self.needs_normalization |=
            event.f.is_empty() || !event.other.is_empty() || has_object || is_short;
        self.has_time_regression |= event.time < self.last_time;
        self.last_time = event.time;
    }
}

/// The header and events parsed from a sequence of objects.
#[derive(Default)]
pub(crate) struct ParsedObjects {
    header: Option<Header>,
    /// An event's index is `u64::MAX` if the source does not specify one.
    events: Vec<Event>,
    /// Positions relative to this part's first event and first line.
    lines: SourceMap,
    /// Contradictions; see [`add_warning`].
    warnings: Vec<Problem>,
    parser: ParserState,
}

impl ParsedObjects {
    /// Parses the next object, which starts at `position`.
    pub(crate) fn parse_object(
        &mut self,
        object: &[u8],
        position: Position,
    ) -> Result<(), Problem> {
        self.parser.grow_tables();
        let fields = parse_fields(object, position, &mut self.parser)?;
        if fields.has_name_twice || self.parser.has_name_twice {
            let name = find_duplicate_key(object).unwrap_or_default();
            add_warning(&mut self.warnings, Problem::duplicate_key(position, object, &name));
        }
        if fields.is_header() {
            self.header = Some(fields.into_header());
            return Ok(());
        }
        let event =
            fields.into_event().map_err(|hint| invalid_event_problem(object, position, &hint))?;
        if spans::is_untyped(&event) {
            add_warning(&mut self.warnings, spans::missing_type_problem(position, object));
        }
        self.lines.add(self.events.len(), position);
        self.events.push(event);
        Ok(())
    }

    /// Appends the parsed events and problems to `read`.
    pub(crate) fn drain_into(&mut self, read: &mut ParsedHistory, lines_before: usize) {
        if let Some(header) = self.header.take() {
            read.history.header = header;
        }
        read.lines.append(&mut self.lines, read.history.events.len(), lines_before);
        for event in self.events.drain(..) {
            push_event(&mut read.history, event);
        }
        for problem in self.warnings.drain(..) {
            add_warning(
                &mut read.problems,
                Problem { line: problem.line + lines_before, ..problem },
            );
        }
    }
}

/// Adds a problem that does not affect the verdict, unless the same hint was already reported.
pub(crate) fn add_warning(problems: &mut Vec<Problem>, problem: Problem) {
    if problems.iter().all(|known| known.hint != problem.hint) && problems.len() < PROBLEMS_MAX {
        problems.push(problem);
    }
}

/// Returns the first duplicate key in an object, including nested objects.
fn find_duplicate_key(object: &[u8]) -> Option<String> {
    fn find_duplicate_in_fragment(part: &JsonFragment<'_>) -> Option<String> {
        let mut parts = Vec::new();
        if part.source_text().starts_with('{') {
            let mut names = SortedSet::new();
            for (name, part) in part.members().ok()? {
                if !names.insert(name.clone()) {
                    return Some(name.into_owned());
                }
                parts.push(part);
            }
        } else if part.source_text().starts_with('[') {
            parts = part.items().ok()?;
        }
        parts.iter().find_map(find_duplicate_in_fragment)
    }
    find_duplicate_in_fragment(&JsonFragment::from_input(object).ok()?)
}

/// Appends an event, using its position as its index if it has none. If the event has a separate
/// key field, the header is marked as keyed.
pub(crate) fn push_event(history: &mut History, mut event: Event) {
    if event.index == u64::MAX {
        event.index = history.events.len() as u64;
    }
    if pair_with_key_field(&mut event) && history.header.check.is_nil() && event.process.is_client()
    {
        history.header.check = Value::map([("independent".into(), true.into())]);
    }
    history.events.push(event);
}

/// Pairs the value with a separate key field, so that `"key":1,"value":2` becomes `[1,2]`.
/// Transactions and null keys are not paired. Returns whether the value was paired.
fn pair_with_key_field(event: &mut Event) -> bool {
    let is_key = |(field, _): &(Name, Value)| *field == "key";
    let Some(at) = event.other.iter().rposition(is_key) else { return false };
    let mut steps = event.value.as_list().unwrap_or_default().iter();
    let has_steps = event.f != "cas" && steps.len() > 0 && steps.all(is_transaction_step);
    if has_steps || event.f == "txn" {
        return false;
    }
    // If the field is repeated, the last one wins.
    let (_, key) = event.other.remove(at);
    event.other.retain(|field| !is_key(field));
    pair_value_with_key(event, key)
}

/// Pairs an event's value with `key` unless the key is nil. Returns whether it did.
pub(crate) fn pair_value_with_key(event: &mut Event, key: Value) -> bool {
    let has_key = !key.is_nil();
    if has_key {
        event.value = Value::list([key, std::mem::take(&mut event.value)]);
    }
    has_key
}

/// Parses a single line, given its 1-based `number`. Use this for files that are still being
/// written.
///
/// # Errors
/// Fails with E01 if the line is not a JSON object, or E02 if it is neither a header nor an event.
pub fn parse_line(line: &[u8], number: usize) -> Result<Line, Problem> {
    let position = (number, 1);
    let fields = parse_fields(line, position, &mut ParserState::default())?;
    if fields.is_header() {
        return Ok(Line::Header(fields.into_header()));
    }
    let mut event =
        fields.into_event().map_err(|hint| invalid_event_problem(line, position, &hint))?;
    if spans::is_untyped(&event) {
        return Err(invalid_event_problem(line, position, "`type` is missing"));
    }
    pair_with_key_field(&mut event);
    Ok(Line::Event(Box::new(event)))
}

/// Parses the fields of a line that starts at `position`.
fn parse_fields(
    line: &[u8],
    position: Position,
    memory: &mut ParserState,
) -> Result<EventFields, Problem> {
    let (number, start) = position;
    decode_utf8(line).and_then(|text| EventFields::parse(text, memory)).map_err(|error| {
        let column = if error.line == 1 { start + error.column - 1 } else { error.column };
        let position = (number + error.line - 1, column);
        Problem::new(ProblemCode::E01, position, line, &error.message)
    })
}

/// A sample event for error messages.
const EXAMPLE_EVENT: &str = r#"{"type":"invoke","process":0,"f":"write","value":3}"#;

fn invalid_event_problem(line: &[u8], position: Position, hint: &str) -> Problem {
    let hint = format!("{hint}; an event looks like {EXAMPLE_EVENT}");
    Problem::new(ProblemCode::E02, position, line, &hint)
}

/// Formats a history, including its header.
#[must_use]
pub fn write(history: &History) -> String {
    let mut out = String::new();
    write_header(&history.header, &mut out);
    for event in &history.events {
        write_event(event, &mut out);
    }
    out
}

/// Appends the header line.
pub fn write_header(header: &Header, out: &mut String) {
    out.push_str("{\"v\":1,\"type\":\"history\"");
    if let Some(workload) = &header.workload {
        out.push_str(",\"workload\":");
        write_string(workload, out);
    }
    if let Some(run) = header.run {
        push_display(out, format_args!(",\"run\":{run}"));
    }
    if let Some(concurrency) = header.concurrency {
        push_display(out, format_args!(",\"concurrency\":{concurrency}"));
    }
    if !header.nodes.is_empty() {
        out.push_str(",\"nodes\":");
        Value::list(header.nodes.iter().map(|node| Value::str(&**node))).write_json(out);
    }
    if !header.check.is_nil() {
        out.push_str(",\"check\":");
        header.check.write_json(out);
    }
    out.push_str("}\n");
}

/// Appends an event as one line.
pub fn write_event(event: &Event, out: &mut String) {
    out.push_str("{\"index\":");
    push_integer(out, event.index);
    out.push_str(",\"time\":");
    push_integer(out, event.time);
    out.push_str(",\"type\":\"");
    out.push_str(event.kind.as_str());
    out.push_str("\",\"process\":");
    event.process.to_value().write_json(out);
    out.push_str(",\"f\":");
    write_string(&event.f, out);
    out.push_str(",\"value\":");
    event.value.write_json_pairs(out);
    for (key, value) in [("error", event.error.as_ref()), ("exception", event.exception.as_deref())]
    {
        if let Some(value) = value {
            push_display(out, format_args!(",\"{key}\":"));
            value.write_json_pairs(out);
        }
    }
    if event.is_final {
        out.push_str(",\"final?\":true");
    }
    if let Some(node) = &event.node {
        out.push_str(",\"node\":");
        write_string(node, out);
    }
    for (key, value) in &event.other {
        out.push(',');
        write_string(key, out);
        out.push(':');
        value.write_json_pairs(out);
    }
    out.push_str("}\n");
}
