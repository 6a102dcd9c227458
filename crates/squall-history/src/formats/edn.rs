//! EDN histories, as written by Jepsen, Knossos and Maelstrom. The events are maps, optionally
//! tagged `#jepsen.history.Op`, either at the top level or in one vector or list.
//!
//! ```edn
//! [{:process 0, :type :invoke, :f :cas, :value [1 2]}   ; a comment
//!  {:process 0, :type :fail,   :f :cas, :value [1 2]}]
//! ```

use super::{first_lines_len, may_be_event};
use crate::edn::EdnReader;
use crate::event::{Event, History};
use crate::event_fields::event_from_map;
use crate::fields::spans;
use crate::jsonl::{ParsedHistory, add_warning, push_event};
use crate::lines::{LineCounter, Position, may_be_edn, raw_lines, strip_bom};
use crate::problem::{ParseError, Problem, ProblemCode};

/// Returns whether `text` starts with a map, a sequence or a tag, after any comments.
#[must_use]
pub(crate) fn matches_format(text: &[u8]) -> bool {
    let mut lines = raw_lines(text).map(|line| line.text.trim_ascii());
    let first = lines.find(|line| !line.starts_with(b";"));
    first.is_some_and(|line| b"{[(".contains(&line[0]) || (line[0] == b'#' && may_be_edn(line)))
}

/// Parses a history. If the maps are at the top level, a truncated last one is skipped (E09).
///
/// # Errors
/// Fails on invalid EDN (E01), or on a form that is not an event (E02).
pub fn read(text: &[u8]) -> Result<ParsedHistory, Problem> {
    read_document(text)
        .and_then(ParsedHistory::normalize_fields)
        .map(ParsedHistory::check_timestamps)
        .map_err(|problem| {
            // An unclosed event causes an error much later, so look for an earlier one line by
            // line.
            let apart = read_events_leniently(text).map(|read| read.problems).unwrap_or_default();
            let is_earlier =
                |other: &Problem| other.line < problem.line && other.code != ProblemCode::E09;
            apart.into_iter().find(is_earlier).unwrap_or(problem)
        })
}

fn read_document(text: &[u8]) -> Result<ParsedHistory, Problem> {
    let mut reader = EdnReader::new(text);
    let mut read = ParsedHistory::default();
    let mut lines = LineCounter::new(text);
    let in_sequence = reader.enter_sequence();
    loop {
        if in_sequence && reader.leave_sequence().map_err(|e| syntax_problem(text, &e))? {
            break;
        }
        let form = reader.next_form();
        let start = reader.form_offset();
        match form {
            Err(error)
                if !in_sequence
                    && !read.history.events.is_empty()
                    && is_truncated(&text[start..], error.offset - start) =>
            {
                read.problems
                    .push(Problem::truncated_line(lines.position_at(start), &text[start..]));
                return Ok(read);
            }
            Err(error) => return Err(syntax_problem(text, &error)),
            Ok(Some(form)) => {
                let event = event_from_map(&form)
                    .map_err(|hint| invalid_event_problem(text, start, &hint))?;
                let position = lines.position_at(start);
                if let Some(key) = reader.take_duplicate_key() {
                    let problem = Problem::duplicate_key(position, &text[start..], &key.to_edn());
                    add_warning(&mut read.problems, problem);
                }
                add_event(&mut read, position, event, &text[start..]);
            }
            Ok(None) if in_sequence => {
                let end = ParseError::at_offset(text, text.len(), "a closing bracket is missing");
                return Err(syntax_problem(text, &end));
            }
            Ok(None) => break,
        }
    }
    match reader.next_form() {
        Ok(None) => Ok(read),
        Ok(Some(_)) => Err(invalid_event_problem(
            text,
            reader.offset(),
            "unexpected text after the last event",
        )),
        Err(error) => Err(syntax_problem(text, &error)),
    }
}

/// Returns whether `rest` is a truncated event, given a parse error at `error_at`.
fn is_truncated(rest: &[u8], error_at: usize) -> bool {
    let is_closed = rest.trim_ascii_end().ends_with(b"}") && error_at < rest.len();
    !rest.contains(&b'\n') && !is_closed
}

/// Parses events one at a time, so that an unclosed one does not swallow the rest. An event starts
/// on a new line, indented no further than the first. Invalid events are skipped and reported as
/// problems.
///
/// Takes linear time, however many events are invalid.
pub(super) fn read_events_leniently(text: &[u8]) -> Option<ParsedHistory> {
    let mut read = ParsedHistory::default();
    let (mut rest, mut lines_before) = (text, 0);
    let mut left = None;
    while !rest.is_empty() {
        let line = &rest[..first_lines_len(rest, 1)];
        let column = event_column(line);
        left = left.or(column);
        let is_begin = |line: &[u8]| event_column(line).is_some_and(|column| Some(column) <= left);
        let mut piece = line;
        let mut events = parse_events(piece);
        if events.is_err() && is_begin(line) {
            let lines = rest.split_inclusive(|&b| b == b'\n').skip(1);
            let size: usize = lines.take_while(|line| !is_begin(line)).map(<[u8]>::len).sum();
            if size > 0 {
                piece = &rest[..line.len() + size];
                events = parse_events(piece);
            }
        }
        match events {
            Ok(events) => {
                for ((line, column), event) in events {
                    add_event(&mut read, (lines_before + line, column), event, piece);
                }
            }
            Err(problem)
                if piece.len() == rest.len()
                    && !piece.ends_with(b"\n")
                    && problem.code == ProblemCode::E01 =>
            {
                read.problems.push(Problem::truncated_line((lines_before + 1, 1), piece));
            }
            Err(problem) => {
                let hides_operations = may_be_event(piece);
                let line = lines_before + problem.line;
                read.problems.push(Problem { line, hides_operations, ..problem });
                read.lines_skipped += 1;
            }
        }
        lines_before += piece.iter().filter(|&&b| b == b'\n').count();
        rest = &rest[piece.len()..];
    }
    read.normalize_fields().map(ParsedHistory::check_timestamps).ok()
}

/// Adds an event, given its position and source text.
fn add_event(read: &mut ParsedHistory, position: Position, event: Event, raw: &[u8]) {
    if spans::is_untyped(&event) {
        add_warning(&mut read.problems, spans::missing_type_problem(position, raw));
    }
    read.lines.add(read.history.events.len(), position);
    push_event(&mut read.history, event);
}

/// Returns the column at which an event starts on this line, skipping any opening bracket of the
/// event list.
fn event_column(line: &[u8]) -> Option<usize> {
    let is_before = |b: &u8| b.is_ascii_whitespace() || b",[(".contains(b);
    let line = strip_bom(line);
    let column = line.iter().position(|b| !is_before(b))?;
    let rest = &line[column..];
    let is_tag = rest.starts_with(b"#") && rest.get(1).is_some_and(u8::is_ascii_alphabetic);
    (rest.starts_with(b"{") || is_tag).then_some(column)
}

/// Parses the events in a fragment, with their positions in it. The fragment may include the
/// brackets of the event list.
fn parse_events(text: &[u8]) -> Result<Vec<(Position, Event)>, Problem> {
    // Trim the end, so that an unexpected end of input is reported on the last line.
    let text = text.trim_ascii_end();
    let mut reader = EdnReader::new(text);
    let mut lines = LineCounter::new(text);
    let mut events = Vec::new();
    reader.enter_sequence();
    loop {
        if reader.leave_sequence().map_err(|error| syntax_problem(text, &error))? {
            continue;
        }
        let Some(form) = reader.next_form().map_err(|error| syntax_problem(text, &error))? else {
            return Ok(events);
        };
        let start = reader.form_offset();
        let event =
            event_from_map(&form).map_err(|hint| invalid_event_problem(text, start, &hint))?;
        events.push((lines.position_at(start), event));
    }
}

fn syntax_problem(text: &[u8], error: &ParseError) -> Problem {
    let raw = &text[error.offset.min(text.len())..];
    Problem::new(ProblemCode::E01, (error.line, error.column), raw, &error.message)
}

/// A sample event for error messages.
const EXAMPLE: &str = "{:type :invoke, :process 0, :f :write, :value 3}";

fn invalid_event_problem(text: &[u8], offset: usize, hint: &str) -> Problem {
    let hint = &format!("{hint}; an event looks like {EXAMPLE}");
    let error = ParseError::at_offset(text, offset, "");
    Problem::new(ProblemCode::E02, (error.line, error.column), &text[error.offset..], hint)
}

/// Formats a history as `history.edn`, with one map per line.
#[must_use]
pub fn write(history: &History) -> String {
    let mut out = String::new();
    for event in &history.events {
        write_event(event, &mut out);
    }
    out
}

/// Appends an event as one line: `{:index 0, :time 0, :type :invoke, :process 0, :f :read, :value
/// nil}`.
pub fn write_event(event: &Event, out: &mut String) {
    let mut before = "{:";
    event.for_each_field(|name, field| {
        out.push_str(before);
        out.push_str(name);
        out.push(' ');
        field.write_edn(out);
        before = ", :";
    });
    out.push_str("}\n");
}
