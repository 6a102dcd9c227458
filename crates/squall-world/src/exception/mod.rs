//! Detects exceptions that a node prints to stderr and survives. The failure of its handler would
//! otherwise go unnoticed.
//!
//! Each runtime has its own stack trace format, from which the error message is extracted. squall's
//! node libraries report a missing message field without a stack trace, but with the source line
//! that reads it.

mod frames;
#[doc(hidden)]
pub mod stack_traces;

use std::mem;

use crate::Finding;

/// The key in [`Report::marks`](crate::Report::marks) with the time of the first exception that a
/// node printed, in ns. It is absent if there was none.
pub const FIRST_EXCEPTION_NS: &str = "time of the first exception";

/// Maximum length of the extracted error message.
const TEXT_BYTES_MAX: usize = 300;

/// Maximum number of lines between the first line of a failed assertion and its frames.
const ASSERTION_LINES_MAX: u8 = 60;

const PYTHON_TRACEBACK: &[u8] = b"Traceback (most recent call last):";
const RUST_BACKTRACE: &[u8] = b"stack backtrace:";

/// A detected exception.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Exception {
    /// The error message.
    pub text: String,
    /// The message that was being handled, if the node printed it.
    pub message: String,
}

impl Exception {
    /// Returns whether this is a failed `assert` statement of Python, JavaScript, Java or Rust.
    #[must_use]
    pub fn is_assertion(&self) -> bool {
        is_assertion_error(self.text.as_bytes())
            || ["assertion failed: ", "assertion `"].iter().any(|it| self.text.starts_with(it))
    }

    /// Returns the finding for a failed assertion in `node`, or `None` for any other exception.
    #[must_use]
    pub fn to_failed_assertion(&self, node: &str) -> Option<Finding> {
        let text = self.is_assertion().then_some(&self.text)?;
        // The message may contain values that differ between runs, but the place does not.
        let place = text.rfind(" (").filter(|_| text.ends_with(')'));
        Some(Finding {
            code: "always",
            node: node.to_owned(),
            line_no: None,
            column: None,
            raw: place.map_or("assert", |at| text[at + 2..].trim_end_matches(')')).to_owned(),
            what: format!("the node's own assertion failed: {text}"),
            help: "the node's log in the node-logs directory has the stack trace".to_owned(),
        })
    }
}

/// A scanner that finds stack traces in a stream of lines.
#[derive(Debug, Default)]
pub struct ExceptionScanner {
    state: ScanState,
    /// The last unindented line. JavaScript and Java print the error message before the frames.
    last_unindented_line: Vec<u8>,
    /// The number of further lines that may belong to the message of a failed assertion.
    continuation_lines: u8,
    /// The innermost frame of a Python traceback, such as `(node.py, line 3)`.
    location: String,
    /// The number of Python tracebacks whose error message may be yet to come. Python prints a
    /// traceback in pieces, so lines from other threads can interrupt it.
    open_tracebacks: usize,
    /// Whether the source line of the innermost frame is an assertion. After an interruption, only
    /// this tells the error message from a line that merely looks like one.
    frame_is_assertion: bool,
    /// The place of the next exception, in the runtimes that print it before the error message.
    next_place: Option<String>,
    /// The place of the latest exception, until it is taken.
    place: Option<String>,
    /// Whether the place of the latest exception may be among the frames that follow.
    awaits_place: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum ScanState {
    #[default]
    Text,
    /// Inside a Python traceback, whose error message follows the frames.
    PythonFrames,
    /// After a Rust panic location, whose message is on the next line.
    RustMessage,
    /// Inside the frames of a stack trace that has already been reported.
    Frames,
    /// Inside a Rust backtrace, whose panic has already been reported.
    RustFrames,
    /// Inside the stack of a Go panic that has already been reported.
    GoFrames,
}

impl ExceptionScanner {
    /// Scans one line, and returns the exception if the line completes one.
    pub fn scan_line(&mut self, line: &[u8]) -> Option<Exception> {
        let is_indented = line.first().is_none_or(u8::is_ascii_whitespace);
        let is_frame = is_indented && is_stack_frame(line.trim_ascii());
        let ends_traceback = self.track_python_tracebacks(line);
        let is_python_assertion = ends_traceback
            && is_assertion_error(line)
            && (mem::take(&mut self.frame_is_assertion) || self.state == ScanState::PythonFrames);
        let found = match self.state {
            ScanState::PythonFrames if is_indented => return None,
            _ if is_python_assertion => Some((line, &[][..])),
            ScanState::PythonFrames | ScanState::RustMessage => Some((line, &[][..])),
            ScanState::Text if is_frame && !self.last_unindented_line.is_empty() => {
                Some((&*self.last_unindented_line, &[][..]))
            }
            ScanState::Frames if is_indented && line.trim_ascii().starts_with(b"at ") => {
                self.offer_place(frames::script_place(line));
                return None;
            }
            ScanState::GoFrames if line.starts_with(b"\t") => {
                self.offer_place(frames::go_place(&self.last_unindented_line, line));
                return None;
            }
            ScanState::RustFrames if is_indented => return None,
            ScanState::Text | ScanState::Frames | ScanState::RustFrames | ScanState::GoFrames => {
                parse_missing_field(line).or_else(|| parse_go_panic(line))
            }
        };
        let mut found = found.map(|(text, message)| Exception {
            text: truncate_line(text),
            message: truncate_line(message),
        });
        if let Some(found) = &mut found
            && is_python_assertion
        {
            // An assertion need not have a message, so its place identifies it.
            found.text.push_str(&mem::take(&mut self.location));
        }
        self.track_place(line, found.as_ref());

        let is_continued = self.continuation_lines > 0 && !is_frame;
        self.continuation_lines = if is_continued { self.continuation_lines - 1 } else { 0 };
        // A message may have several lines, and Java's other threads may print lines in between.
        let is_java_assertion = !line.starts_with(b"AssertionError") && is_assertion_error(line);
        if line.starts_with(b"AssertionError [") || is_java_assertion && !is_indented {
            self.continuation_lines = ASSERTION_LINES_MAX;
        }
        self.state = match line {
            PYTHON_TRACEBACK => ScanState::PythonFrames,
            RUST_BACKTRACE => ScanState::RustFrames,
            _ if frames::rust_place(line).is_some() => ScanState::RustMessage,
            _ if parse_go_panic(line).is_some() => ScanState::GoFrames,
            _ if self.state == ScanState::GoFrames && line.ends_with(b")") => ScanState::GoFrames,
            _ if is_frame => ScanState::Frames,
            _ => ScanState::Text,
        };
        if !is_indented && !is_continued {
            self.last_unindented_line.clear();
            self.last_unindented_line.extend_from_slice(&line[..line.len().min(TEXT_BYTES_MAX)]);
        }
        found
    }

    /// Returns the innermost frame of the latest exception in the user's code, as `FILE:LINE` or
    /// `FILE:LINE:COLUMN`. It is returned once, and may become known some lines after the
    /// exception. An exception whose text already names its place has none.
    pub const fn take_place(&mut self) -> Option<String> {
        self.place.take()
    }

    fn track_place(&mut self, line: &[u8], found: Option<&Exception>) {
        let Some(found) = found else {
            if let Some(place) =
                frames::rust_place(line).or_else(|| frames::syntax_error_place(line))
            {
                self.next_place = Some(place);
            }
            return;
        };

        let place_precedes = match self.state {
            ScanState::PythonFrames => !found.is_assertion(),
            ScanState::RustMessage => true,
            _ => found.text.starts_with("SyntaxError"),
        };
        self.place = self.next_place.take().filter(|_| place_precedes);
        self.awaits_place = self.place.is_none();
        self.offer_place(frames::script_place(line));
    }

    fn offer_place(&mut self, place: Option<String>) {
        if self.awaits_place && place.is_some() {
            self.place = place;
            self.awaits_place = false;
        }
    }

    /// Follows Python's tracebacks through interruptions. Returns whether the line ends one.
    fn track_python_tracebacks(&mut self, line: &[u8]) -> bool {
        if line == PYTHON_TRACEBACK {
            self.open_tracebacks += 1;
        } else if self.open_tracebacks == 0 {
            return false;
        } else if let Some(location) = parse_python_location(line) {
            (self.location, self.frame_is_assertion) = (location, false);
            if let Some(place) = frames::python_place(line) {
                self.next_place = Some(place);
            }
        } else if is_python_assert_statement(line) {
            self.frame_is_assertion = true;
        } else if is_python_error(line) {
            self.open_tracebacks -= 1;
            return true;
        }
        false
    }
}

/// Matches the source line of a frame, such as `    assert x`.
fn is_python_assert_statement(line: &[u8]) -> bool {
    let starts: [&[u8]; 3] = [b"    assert ", b"    assert(", b"    raise AssertionError"];
    starts.iter().any(|start| line.starts_with(start))
}

/// Matches a line that begins with a conventional exception name, such as `KeyError: 'a'`.
fn is_python_error(line: &[u8]) -> bool {
    let name = line.split(|byte| *byte == b':').next().unwrap_or_default().trim_ascii_end();
    !name.iter().any(u8::is_ascii_whitespace)
        && (name.ends_with(b"Error") || name.ends_with(b"Exception"))
}

fn is_assertion_error(line: &[u8]) -> bool {
    let in_thread = line.strip_prefix(b"Exception in thread \"");
    let line = in_thread.and_then(|it| it.splitn(2, |byte| *byte == b'"').nth(1)).unwrap_or(line);
    let line = line.trim_ascii_start();
    let line = line.strip_prefix(b"java.lang.").unwrap_or(line);
    let rest = line.strip_prefix(b"AssertionError");
    rest.is_some_and(|rest| matches!(rest.first(), None | Some(b':' | b' ')))
}

/// Converts a line such as `File "/a/node.py", line 3, in f` to ` (node.py, line 3)`.
fn parse_python_location(line: &[u8]) -> Option<String> {
    let line = str::from_utf8(line).ok()?.trim_start().strip_prefix("File \"")?;
    let (path, rest) = line.split_once("\", ")?;
    Some(format!(" ({}, {})", path.rsplit('/').next()?, rest.split(',').next()?))
}

/// Matches a stack frame such as `at push (/a.js:3:7)`, `at /a.js:9:1` or `at
/// a.Node.write(Node.java:7)`.
fn is_stack_frame(line: &[u8]) -> bool {
    let place = line.strip_suffix(b")").unwrap_or(line);
    let digits = place.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    line.starts_with(b"at ") && digits > 0 && place[..place.len() - digits].ends_with(b":")
}

/// Matches a panic that the Go library has recovered, such as `no such peer goroutine 1
/// [running]:`.
fn parse_go_panic(line: &[u8]) -> Option<(&[u8], &[u8])> {
    let head = str::from_utf8(line.strip_suffix(b" [running]:")?).ok()?;
    Some((head.rsplit_once(" goroutine ")?.0.as_bytes(), &[]))
}

/// Splits a line such as `missing field "value" (node.py, line 36): {"type":"gossip"}` into the
/// error text and the message.
fn parse_missing_field(line: &[u8]) -> Option<(&[u8], &[u8])> {
    const LOCATION_END: &[u8] = b"): ";
    let rest = line.strip_prefix(b"missing field \"")?;
    let end = rest.windows(LOCATION_END.len()).position(|part| part == LOCATION_END)?;
    let (text, message) = line.split_at(line.len() - rest.len() + end + 1);
    Some((text, &message[LOCATION_END.len() - 1..]))
}

fn truncate_line(line: &[u8]) -> String {
    String::from_utf8_lossy(&line[..line.len().min(TEXT_BYTES_MAX)]).trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scan_exceptions(text: &str) -> Vec<String> {
        let mut exceptions = ExceptionScanner::default();
        let found = text.lines().filter_map(|line| exceptions.scan_line(line.as_bytes()));
        found.map(|it| it.text + &it.message).collect()
    }

    #[test]
    fn each_runtime_says_what_went_wrong_at_a_place_of_its_own() {
        let python = "asked\nTraceback (most recent call last):\n  File \"a.py\", line 3\n    \
                      x = body[\"mesage\"]\n        ~~~~^^^^\nKeyError: 'mesage'\nasked";
        assert_eq!(scan_exceptions(python), ["KeyError: 'mesage'"]);
        let script = "asked\nTypeError: peers is not iterable\n    at push (/a.js:3:7)\n    at \
                      /a.js:9:1\nasked";
        assert_eq!(scan_exceptions(script), ["TypeError: peers is not iterable"]);
        let java =
            "java.lang.NullPointerException: key\n\tat a.Node.write(Node.java:7)\n\t... 2 more";
        assert_eq!(scan_exceptions(java), ["java.lang.NullPointerException: key"]);
        let rust = "thread 'main' panicked at src/main.rs:3:5:\nno such peer\nnote: run with";
        assert_eq!(scan_exceptions(rust), ["no such peer"]);
        let library = "missing field \"value\" (a.py, line 36): {\"type\":\"gossip\"}\nasked";
        assert_eq!(
            scan_exceptions(library),
            ["missing field \"value\" (a.py, line 36){\"type\":\"gossip\"}"]
        );
    }

    #[test]
    fn failed_assertions_differ_from_other_exceptions() {
        let assertions = |text: &str| {
            let mut exceptions = ExceptionScanner::default();
            let found = text.lines().filter_map(|line| exceptions.scan_line(line.as_bytes()));
            found.filter(Exception::is_assertion).map(|it| it.text).collect::<Vec<_>>()
        };
        let python = "Traceback (most recent call last):\n  File \"/a/b.py\", line 3, in f\n    \
                      assert x\nAssertionError\n";
        assert_eq!(assertions(python), ["AssertionError (b.py, line 3)"]);
        assert!(assertions(&python.replace("AssertionError", "AssertionErrors: x")).is_empty());
        let script = "AssertionError [ERR_ASSERTION]: Expected:\n\n1 !== 2\n\n    at f (/a.js:3:7)";
        assert_eq!(assertions(script), ["AssertionError [ERR_ASSERTION]: Expected:"]);
        let rust = "thread 'main' panicked at src/main.rs:3:5:\nassertion failed: x";
        assert_eq!(assertions(rust), ["assertion failed: x"]);
        let java = "Exception in thread \"a b\" java.lang.AssertionError: x\n\tat A.f(A.java:7)";
        assert_eq!(assertions(java).len(), 1);
        assert_eq!(assertions(&java.replace('\n', "\nINFO another thread\n")), assertions(java));
        assert!(assertions("AssertionError: only a log line\nmore").is_empty());
        let other = python.replace("AssertionError", "  File \"q.py\", line 1\nqueue.Empty");
        assert!(assertions(&(other + "AssertionError: only a log line")).is_empty());
    }

    #[test]
    fn other_threads_may_interrupt_a_python_traceback_anywhere() {
        let pieces = [
            "Traceback (most recent call last):\n",
            "  File \"/a/server.py\", line 9, in serve\n    f()\n",
            "  File \"/a/b.py\", line 3, in f\n    assert x\n",
            "AssertionError: no x\n",
        ];
        let other_traceback = "Traceback (most recent call last):\nKeyError: 1\n";
        for interruption in ["noise\n", "INFO: a request\n\n  with details\n", other_traceback] {
            for at in 0..=pieces.len() {
                let log = pieces[..at].concat() + interruption + &pieces[at..].concat();
                let mut found = scan_exceptions(&(log.clone() + "AssertionError: only a log line"));
                found.retain(|text| text.starts_with("AssertionError"));
                assert_eq!(found, ["AssertionError: no x (b.py, line 3)"], "{log}");
            }
        }
    }

    #[test]
    fn a_stack_trace_is_one_exception_with_the_users_line() {
        let rust = "thread 'main' (7) panicked at src/main.rs:3:5:\nno peer\nstack backtrace:\n   \
                    0: unwind\n      at /rustc/panicking.rs:6:5\n   1: main\n      at ./a.rs:3:5";
        let go = "no peer goroutine 1 [running]:\nmain.(*Node).guard.func1()\n\t/a/squall.go:5 \
                  +0x1\npanic({0x1})\n\t/go/panic.go:7 +0x2\nmain.f(...)\n\t/a/main.go:3\n\
                  main.main()\n\t/a/main.go:9 +0x3";
        let script = "Error: no peer\n    at send (/a/squall.js:1:1)\n    at Array.map \
                      (<anonymous>)\n    at Object.<anonymous> (/a/node.ts:3:5)\n    at /a.js:9:1";

        for (log, place) in [(rust, "src/main.rs:3:5"), (go, "main.go:3"), (script, "node.ts:3:5")]
        {
            let mut scanner = ExceptionScanner::default();
            assert_eq!(log.lines().filter_map(|it| scanner.scan_line(it.as_bytes())).count(), 1);
            assert_eq!(scanner.take_place().as_deref(), Some(place));
        }
    }

    #[test]
    fn other_text_is_no_exception() {
        let log = "n1 starts\n  at least I think so\n  with peers:\n  n2\nlook at n3\nTraceback\n\
                   missing field\n";
        assert_eq!(scan_exceptions(log), Vec::<String>::new());
    }
}
