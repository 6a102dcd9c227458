//! Collects the stack traces in a server's log: Python's, including chained ones, and those of
//! Node.js, Java and Go.
//!
//! [`ExceptionScanner`](super::ExceptionScanner) must report an exception at once, because its
//! findings are events of a run. This scanner revises a trace until its last line, so a chain
//! becomes one exception.

mod places;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use serde_json::Value;
use squall_history::{shorten, strip_colors};

use self::places::Place;

/// Maximum number of traces that a scanner keeps. Further ones are ignored.
const TRACES_MAX: usize = 10_000;
/// Maximum length of a message, in characters.
const MESSAGE_CHARS_MAX: usize = 240;
/// The number of lines before the frames that may belong to a message.
const MESSAGE_LINES_MAX: usize = 12;
/// The number of lines that may separate a heading from its trace.
const HEADING_DISTANCE_MAX: usize = 2;
/// A Python traceback is abandoned after this many lines from other threads.
const INTERRUPTIONS_MAX: usize = 20;

const PYTHON_HEADER: &str = "Traceback (most recent call last):";
const PYTHON_GROUP_HEADER: &str = "+ Exception Group Traceback (most recent call last):";
const PYTHON_CHAIN_LINKS: [&str; 2] = [
    "The above exception was the direct cause of the following exception:",
    "During handling of the above exception, another exception occurred:",
];
const GO_HANDLER_PANIC: &str = ": panic serving ";

/// The lines with which runtimes and frameworks introduce an exception that nothing has caught.
const HEADINGS: [(&str, Scope); 13] = [
    ("Internal Server Error: /", Scope::Request), // Django
    ("Exception on /", Scope::Request),           // Flask
    ("Error on request:", Scope::Request),        // Werkzeug
    ("Exception in ASGI application", Scope::Request), // Uvicorn
    ("Error handling request", Scope::Request),   // Gunicorn, aiohttp
    ("Exception while serving /", Scope::Request), // Waitress
    ("Exception occurred during processing of request", Scope::Request), // socketserver
    (GO_HANDLER_PANIC, Scope::Request),           // net/http
    ("Exception in thread ", Scope::Background),  // threading, Java
    ("exception was never retrieved", Scope::Background), // asyncio
    ("Exception in callback ", Scope::Background), // asyncio
    ("Unhandled exception in client_connected_cb", Scope::Background), // asyncio
    ("] raised unexpected: ", Scope::Background), // Celery
];

/// The work that an exception has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Scope {
    /// The log does not say. The application may have caught the exception, and only logged it.
    #[default]
    Unknown,
    /// The handler of a request.
    Request,
    /// A thread, a task, a job or a whole process.
    Background,
}

/// An exception in a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StackTrace {
    /// The first line of the message, which usually begins with the exception's type.
    pub message: String,
    /// The innermost frame in the application's own code, as `FILE:LINE`.
    pub place: Option<String>,
    /// The work that it has ended.
    pub scope: Scope,
    /// The path of the request, if the framework has logged it.
    pub path: Option<String>,
    /// Whether two threads printed their tracebacks at once, so that its parts may be mixed up.
    pub is_interleaved: bool,
    /// The time that was passed with the line of its message.
    pub time_ms: u64,
}

/// Finds the stack traces in a stream of lines.
#[derive(Debug, Default)]
pub struct StackTraceScanner {
    /// The directory of the application's code, which places are relative to.
    project: String,
    traces: Vec<StackTrace>,
    state: State,
    /// The unindented lines since the last trace, of which the latest comes last.
    recent: VecDeque<String>,
    /// The best frame of the trace that is being read.
    place: Option<Place>,
    /// Whether the next Python traceback continues the last trace.
    is_chained: bool,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Text,
    /// Among the frames of a traceback, whose message comes last.
    Python { trace: StackTrace, interruptions: usize },
    /// Among the frames of the last trace, from Node.js or Java.
    Script,
    /// Among the frames of the last trace. A function and its file have a line each.
    Go { function: String },
}

impl StackTrace {
    /// Returns the type of the exception, such as `KeyError`.
    #[must_use]
    pub fn type_name(&self) -> &str {
        let words = || self.message.split([':', ' ']);
        let name = words().find(|word| is_error_name(word));
        name.or_else(|| words().next()).unwrap_or_default()
    }

    /// Returns the message and the place.
    #[must_use]
    pub fn describe(&self) -> String {
        match &self.place {
            Some(place) => format!("{} (at {place})", self.message),
            None => self.message.clone(),
        }
    }
}

impl StackTraceScanner {
    /// Creates a scanner for an application whose code is in the directory `project`.
    #[must_use]
    pub fn new(project: &str) -> Self {
        Self { project: format!("{}/", project.trim_end_matches('/')), ..Self::default() }
    }

    /// Returns the traces so far. Later lines may still change the last one.
    #[must_use]
    pub fn traces(&self) -> &[StackTrace] {
        &self.traces
    }

    /// Notes that the process has failed. A trace since `since_ms` is then the reason.
    pub fn record_crash(&mut self, since_ms: u64) {
        if let Some(last) = self.traces.last_mut().filter(|last| last.time_ms >= since_ms) {
            last.scope = Scope::Background;
        }
    }

    /// Scans a line. Returns whether it is known to be part of a stack trace.
    pub fn scan_line(&mut self, line: &str, time_ms: u64) -> bool {
        if self.traces.len() >= TRACES_MAX {
            return false;
        }

        // A structured log has a whole trace in one string.
        if line.starts_with('{')
            && (line.contains(PYTHON_HEADER) || line.contains("\\n    at "))
            && let Ok(record) = serde_json::from_str(line)
        {
            self.scan_record(&record, time_ms);
            return true;
        }
        self.scan_text(strip_colors(line).trim_end(), time_ms)
    }

    fn scan_record(&mut self, record: &Value, time_ms: u64) {
        match record {
            Value::Object(fields) => {
                for field in fields.values() {
                    self.scan_record(field, time_ms);
                }
            }
            Value::String(text) if text.contains('\n') => {
                for line in text.lines() {
                    self.scan_text(line.trim_end(), time_ms);
                }
            }
            _ => {}
        }
    }

    fn scan_text(&mut self, line: &str, time_ms: u64) -> bool {
        if line.is_empty() {
            return false;
        }
        if self.scan_python(line, time_ms) || self.scan_script(line, time_ms) {
            return true;
        }
        if self.scan_go(line, time_ms) {
            return true;
        }

        if !matches!(self.state, State::Python { .. }) {
            self.state = State::Text;
        }
        if !is_indented(line) {
            if self.recent.len() == MESSAGE_LINES_MAX {
                self.recent.pop_front();
            }
            self.recent.push_back(shorten(line.to_owned(), 2 * MESSAGE_CHARS_MAX));
        }
        false
    }

    /// Returns a trace without a message, with the details from the heading before it.
    fn begin_trace(&mut self, time_ms: u64) -> StackTrace {
        let mut trace = StackTrace { time_ms, ..StackTrace::default() };
        let near = self.recent.iter().rev().take(HEADING_DISTANCE_MAX + 1);
        for (distance, line) in near.enumerate() {
            let Some((_, scope)) = HEADINGS.iter().find(|(text, _)| line.contains(text)) else {
                continue;
            };
            if *scope == Scope::Request && !line.contains(GO_HANDLER_PANIC) {
                // Django also prints its heading without a trace, if a view returns status 500.
                if distance > 0 {
                    break;
                }
                let mut words = line.split([' ', '?']);
                trace.path = words.find(|word| word.starts_with('/')).map(str::to_owned);
            }
            trace.scope = *scope;
            break;
        }

        self.recent.clear();
        self.place = None;
        trace
    }

    fn scan_python(&mut self, line: &str, time_ms: u64) -> bool {
        // An exception group is a chain of tracebacks inside a border.
        let bordered = line.trim_start().strip_prefix("| ").filter(|_| is_indented(line));
        let line = bordered.unwrap_or(line);
        if PYTHON_CHAIN_LINKS.contains(&line) {
            self.is_chained = true;
            return true;
        }
        if line.ends_with(PYTHON_HEADER) {
            let is_member = bordered.is_some() && !line.ends_with(PYTHON_GROUP_HEADER);
            self.is_chained |= is_member;
            self.begin_traceback(time_ms);
            return true;
        }

        let State::Python { trace, interruptions } = &mut self.state else { return false };
        if is_indented(line) {
            // Python prints the innermost frame last.
            let place = places::python_place(line, &self.project);
            if place.as_ref().map(Place::rank) >= self.place.as_ref().map(Place::rank) {
                self.place = place;
            }
            return true;
        }
        if !is_python_message(line) {
            *interruptions += 1;
            if *interruptions > INTERRUPTIONS_MAX {
                self.state = State::Text;
            }
            return false;
        }

        self.traces.push(StackTrace {
            message: shorten(line.to_owned(), MESSAGE_CHARS_MAX),
            place: self.place.as_ref().map(Place::to_text),
            time_ms,
            ..std::mem::take(trace)
        });
        self.state = State::Text;
        true
    }

    fn begin_traceback(&mut self, time_ms: u64) {
        let is_interleaved = matches!(self.state, State::Python { .. });
        let is_chained = std::mem::take(&mut self.is_chained);

        // The last exception of a chain replaces its cause, but keeps the heading.
        let cause = self.traces.pop_if(|_| is_chained && !is_interleaved);
        let mut trace = cause.unwrap_or_else(|| self.begin_trace(time_ms));
        trace.is_interleaved |= is_interleaved;
        self.recent.clear();
        self.state = State::Python { trace, interruptions: 0 };
    }

    fn scan_script(&mut self, line: &str, time_ms: u64) -> bool {
        if matches!(self.state, State::Script) {
            // Node.js ends with its version after an uncaught exception.
            if line.starts_with("Node.js v") {
                self.record_crash(0);
                return true;
            }
            if !is_indented(line) {
                return line == "}" || line.starts_with("Caused by: ");
            }
        } else {
            let is_frame = is_indented(line) && super::is_stack_frame(places::trim_frame(line));
            let Some(message) = self.script_message().filter(|_| is_frame) else { return false };
            let trace = self.begin_trace(time_ms);
            self.traces.push(StackTrace { message, ..trace });
            self.state = State::Script;
        }

        self.offer_place(places::script_place(line, &self.project));
        true
    }

    /// Returns the first line of the message before some frames.
    fn script_message(&self) -> Option<String> {
        let names_error = |line: &&String| line.split([':', ' ']).any(is_error_name);
        let last = self.recent.back()?;
        let has_own_type = last.split_once(": ").is_some_and(|(name, _)| !name.contains(' '));
        let first = self.recent.iter().rev().find(names_error).filter(|_| !has_own_type);
        Some(shorten(first.unwrap_or(last).clone(), MESSAGE_CHARS_MAX))
    }

    fn scan_go(&mut self, line: &str, time_ms: u64) -> bool {
        if line.ends_with(" [running]:") && line.contains("goroutine ") {
            let message = self.go_message(line);
            let trace = self.begin_trace(time_ms);
            self.traces.push(StackTrace { message, ..trace });
            self.state = State::Go { function: String::new() };
            return true;
        }

        let State::Go { function } = &mut self.state else { return false };
        if is_indented(line) {
            let place = places::go_place(function, line, &self.project);
            self.offer_place(place);
            return true;
        }
        if !line.ends_with(')') && !line.starts_with("created by ") {
            return false;
        }
        line.clone_into(function);

        // The frames so far belong to the code that has recovered.
        if line.starts_with("panic(") {
            self.place = None;
        }
        true
    }

    /// Returns the value of a panic, given the line that begins its goroutine's frames.
    fn go_message(&self, line: &str) -> String {
        let prefix = line.rsplit_once("goroutine ").map_or("", |(prefix, _)| prefix.trim());
        let mut near = self.recent.iter().rev().take(HEADING_DISTANCE_MAX + 1);
        let announcement = near.find(|line| line.contains("panic")).or(self.recent.back());
        let text = if prefix.is_empty() { announcement.map_or("", String::as_str) } else { prefix };

        // net/http puts the time and the client's address first.
        let value = text.split_once(GO_HANDLER_PANIC).and_then(|(_, rest)| rest.split_once(": "));
        let value = value.or_else(|| text.split_once("panic: ")).map_or(text, |(_, value)| value);
        shorten(format!("panic: {value}"), MESSAGE_CHARS_MAX)
    }

    /// Improves the place of the last trace, in a runtime that prints the innermost frame first.
    fn offer_place(&mut self, place: Option<Place>) {
        if place.as_ref().map(Place::rank) > self.place.as_ref().map(Place::rank) {
            self.place = place;
        }
        let last = self.traces.last_mut().expect("frames follow the start of their trace");
        last.place = self.place.as_ref().map(Place::to_text);
    }
}

/// Returns whether a line only announces the stack trace that follows it.
#[must_use]
pub fn is_heading(line: &str) -> bool {
    HEADINGS.iter().any(|(text, _)| line.contains(text))
}

fn is_indented(line: &str) -> bool {
    line.starts_with([' ', '\t'])
}

/// Matches a conventional name such as `TypeError`.
fn is_error_name(word: &str) -> bool {
    let is_name = word.chars().all(|c| c.is_alphanumeric() || "._$".contains(c));
    is_name && word != "Exception" && ["Error", "Exception"].iter().any(|end| word.ends_with(end))
}

/// Matches a line such as `shop.models.Order.DoesNotExist: text`, but not `INFO: text`.
fn is_python_message(line: &str) -> bool {
    let name = line.split(':').next().unwrap_or_default();
    let is_name = name.starts_with(|c: char| c.is_alphabetic() || c == '_')
        && name.chars().all(|c| c.is_alphanumeric() || "._<>".contains(c));
    let is_class = name.contains(char::is_uppercase) || name.contains('.');
    is_name && is_class && name.contains(char::is_lowercase)
}
