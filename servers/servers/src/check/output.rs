//! Tells a check that found a violation from one that crashed. Most runtimes exit with 1 after an
//! uncaught exception, so only the end of the output shows the difference.

use std::path::Path;

use squall_world::exception::ExceptionScanner;

use crate::logs::read_file_range;

/// The number of bytes that are read from a Python script.
const SOURCE_BYTES_MAX: u64 = 1 << 20;

/// The beginnings of unindented lines that runtimes, drivers and test runners print after the
/// message of an exception.
const TRAILERS: [&str; 18] = [
    "Node.js v",
    "note: ",
    "Caused by",
    "Did you mean",
    "LINE ",
    "DETAIL:",
    "HINT:",
    "CONTEXT:",
    "[SQL",
    "[parameters",
    "(Background on",
    "FAILED ",
    "ERROR ",
    "==",
    "exit status ",
    "}",
    "]",
    "</",
];

/// The end of a check's output.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Ending {
    /// The stack trace of a failed assertion, with its message.
    Assertion(String),
    /// The stack trace of any other exception, with its message.
    Exception(String),
    /// The last line, which may be empty.
    Line(String),
}

impl Ending {
    pub(super) fn of(output: &str) -> Self {
        let lines: Vec<_> = output.trim_end().lines().collect();
        let (mut scanner, mut last_exception) = (ExceptionScanner::default(), None);
        for (at, line) in lines.iter().enumerate() {
            let found = scanner.scan_line(line.as_bytes()).map(|it| match it.is_assertion() {
                true => Self::Assertion(it.text),
                false => Self::Exception(it.text),
            });
            last_exception =
                found.or_else(|| parse_other(line)).map(|it| (at, it)).or(last_exception);
        }
        // `go run` adds this line.
        let last = lines.iter().rfind(|it| **it != "exit status 1").map_or("", |line| line.trim());
        match last_exception {
            Some((at, ending)) if is_final(&lines, at) => ending,
            // JavaScript can throw a value that has no stack trace.
            _ if last.starts_with("Node.js v") => {
                Self::Exception("a value that is not an Error".to_owned())
            }
            _ => Self::Line(last.to_owned()),
        }
    }
}

/// Returns whether the lines after that of an exception still belong to it.
fn is_final(lines: &[&str], at: usize) -> bool {
    let last = lines[lines.len() - 1];
    at + 1 == lines.len()
        || last.starts_with([' ', '\t'])
        || TRAILERS.iter().any(|trailer| last.starts_with(trailer))
        || last.contains(" failed in ")
        || is_uncaught(&lines[..at]).unwrap_or(false)
}

/// Returns whether nothing can have caught the exception of a Python traceback: its outermost frame
/// is the script itself, outside any `try`. All later lines are then its message or its notes.
fn is_uncaught(lines: &[&str]) -> Option<bool> {
    let mut frames = lines.iter().rev().take_while(|line| line.starts_with(' '));
    let outermost = frames.by_ref().filter_map(|it| it.trim().strip_prefix("File \"")).last()?;
    let (path, number) = outermost.strip_suffix(", in <module>")?.split_once("\", line ")?;
    let source = read_file_range(Path::new(path), 0, SOURCE_BYTES_MAX)?;
    let source = String::from_utf8_lossy(&source);
    let earlier: Vec<_> = source.lines().take(number.parse().ok()?).collect();
    let mut indentation = usize::MAX;
    for line in
        earlier.iter().rev().filter(|it| !it.trim().is_empty() && !it.trim().starts_with('#'))
    {
        let own = line.len() - line.trim_start().len();
        if own < indentation && line.trim_start().starts_with("try:") {
            return Some(false);
        }
        indentation = indentation.min(own);
    }
    Some(true)
}

/// Recognizes the exceptions of Go, Ruby, C and pytest, and Python's syntax errors and exception
/// groups.
fn parse_other(line: &str) -> Option<Ending> {
    let is_error = |text: &str| {
        let name = text.split(':').next().unwrap_or_default();
        !name.contains(' ') && ["Error", "Exception", "Group"].iter().any(|it| name.ends_with(it))
    };
    let in_group = line.trim_start().strip_prefix("| ").filter(|_| line.starts_with(' '));
    if let Some(text) = line.strip_prefix("E   ").or(in_group).map(str::trim) {
        let is_assertion = text.starts_with("assert ") || text.starts_with("AssertionError");
        return match is_assertion {
            true => Some(Ending::Assertion(text.to_owned())),
            false => is_error(text).then(|| Ending::Exception(text.to_owned())),
        };
    } else if line.contains(": Assertion `") && line.ends_with("failed.") {
        return Some(Ending::Assertion(line.to_owned()));
    }
    let is_ruby = line.contains(":in ") && line.ends_with(')') && !line.starts_with(['\t', ' ']);
    let starts = ["panic: ", "fatal error: ", "SyntaxError: ", "IndentationError: "];
    (is_ruby || starts.iter().any(|start| line.starts_with(start)))
        .then(|| Ending::Exception(line.to_owned()))
}
