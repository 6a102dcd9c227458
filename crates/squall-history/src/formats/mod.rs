//! The history file formats of squall and of other tools.
//!
//! Each format is one module and one entry in [`FORMATS`], with a detector and a parser. All
//! formats produce the same events and values, so checkers need not know where a history came from.
//! A format's implicit conventions are in its [`FormatConventions`].
//!
//! The input is UTF-8 without a byte order mark. `squall check` decodes each file once, beforehand.

pub mod awdit;
pub mod dbcop;
pub mod edn;
pub mod etcd_log;
pub mod jepsen_log;
pub mod json_array;
pub mod plume;
pub mod porcupine_kv;

mod sessions;

use crate::jsonl::{self, ParsedHistory};
use crate::problem::Problem;
use crate::text;

/// A history file format.
#[derive(Debug)]
pub struct Format {
    /// The format's name on the command line.
    pub name: &'static str,
    /// A human-readable description, such as `Porcupine's etcd log`.
    pub title: &'static str,
    /// Returns whether a non-empty input appears to be in this format.
    pub looks_like: fn(&[u8]) -> bool,
    /// Parses a history.
    pub read: fn(&[u8]) -> Result<ParsedHistory, Problem>,
    /// The format's implicit conventions.
    pub facts: FormatConventions,
    /// The strategy for skipping invalid lines.
    bad_lines: BadLineStrategy,
}

/// A strategy for isolating the invalid lines of a file.
#[derive(Clone, Copy, Debug)]
enum BadLineStrategy {
    /// Each line can be validated independently.
    PerLine,
    /// Events may span lines. The function parses them one at a time and reports invalid ones as
    /// problems. It returns `None` if events do not start on their own lines.
    MultiLine(fn(&[u8]) -> Option<ParsedHistory>),
    /// An invalid line may be detected only at the end of the input.
    WholeInput,
}

/// Maximum number of invalid lines skipped in one file.
const BAD_LINES_MAX: usize = 1_000;

impl Format {
    /// Parses a history, skipping invalid lines. They are reported as problems, which prevent a
    /// verdict of *held*.
    ///
    /// # Errors
    /// Fails if more than 1,000 lines are invalid, or if skipping lines does not resolve the error.
    pub fn read_without_bad_lines(&self, text: &[u8]) -> Result<ParsedHistory, Problem> {
        if let BadLineStrategy::MultiLine(read) = self.bad_lines
            && let Some(mut read) = read(text)
        {
            return if read.lines_skipped <= BAD_LINES_MAX {
                Ok(read)
            } else {
                Err(read.problems.swap_remove(BAD_LINES_MAX))
            };
        }
        let is_by_line = matches!(self.bad_lines, BadLineStrategy::PerLine);
        let mut text = text.to_vec();
        let mut bad = Vec::new();
        // The offset and line count of the prefix that is known to be valid.
        let (mut start, mut lines_before) = (0, 0);
        loop {
            match (self.read)(&text[start..]) {
                Ok(_) if start > 0 => (start, lines_before) = (0, 0),
                Ok(mut read) => {
                    read.lines_skipped += bad.len();
                    read.problems.extend(bad);
                    return Ok(read);
                }
                Err(mut problem) => {
                    let emptied = blank_out_line(&mut text[start..], problem.line);
                    let lines_right = problem.line - 1;
                    problem.line += lines_before;
                    let Some(emptied) = emptied.filter(|_| bad.len() < BAD_LINES_MAX) else {
                        return Err(problem);
                    };
                    if is_by_line {
                        start += emptied.offset;
                        lines_before += lines_right;
                    }
                    bad.push(Problem { hides_operations: emptied.may_be_event, ..problem });
                }
            }
        }
    }
}

/// A line that was blanked out.
struct BlankedLine {
    /// The offset of the line.
    offset: usize,
    may_be_event: bool,
}

/// Overwrites a line (1-based) with spaces. Returns `None` if it was already blank.
fn blank_out_line(text: &mut [u8], line: usize) -> Option<BlankedLine> {
    let before = text.split_inclusive(|&b| b == b'\n').take(line - 1);
    let offset = before.map(<[u8]>::len).sum();
    let line = text[offset..].split_mut(|&b| b == b'\n').next()?;
    let is_blank = line.trim_ascii().is_empty();
    let may_be_event = may_be_event(line);
    line.fill(b' ');
    (!is_blank).then_some(BlankedLine { offset, may_be_event })
}

/// Returns whether an invalid line may have been an event that others depend on. An event contains
/// a number, such as a process or a time, or else several colons.
fn may_be_event(line: &[u8]) -> bool {
    let colons = line.iter().filter(|&&b| b == b':');
    line.iter().any(u8::is_ascii_digit) || colons.count() > 1
}

/// The conventions that apply to every history in a format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FormatConventions {
    /// Whether a nil read means that nothing has been written yet. Otherwise its result is unknown.
    pub is_nil_initial: bool,
    /// Whether a failed compare-and-set is known to have found a different value.
    pub is_failed_cas_observed: bool,
    /// Whether the events are in real-time order. Otherwise only the order within each process is
    /// meaningful.
    pub has_real_time: bool,
}

impl FormatConventions {
    /// The conventions of Jepsen's histories.
    const JEPSEN: Self =
        Self { is_nil_initial: false, is_failed_cas_observed: false, has_real_time: true };
    /// The conventions of formats that record only session order.
    const SESSIONS: Self =
        Self { is_nil_initial: true, is_failed_cas_observed: false, has_real_time: false };
}

/// All supported formats. If an input matches several, the first one wins.
pub static FORMATS: &[Format] = &[
    Format {
        name: "jsonl",
        title: "squall's own history format (JSON lines)",
        looks_like: jsonl::matches_format,
        read: jsonl::read,
        facts: FormatConventions::JEPSEN,
        bad_lines: BadLineStrategy::PerLine,
    },
    Format {
        name: "json",
        title: "a JSON array of events",
        looks_like: json_array::matches_format,
        read: json_array::read,
        facts: FormatConventions::JEPSEN,
        bad_lines: BadLineStrategy::MultiLine(json_array::read_as_json_lines),
    },
    Format {
        name: "dbcop",
        title: "dbcop's JSON",
        looks_like: dbcop::matches_format,
        read: dbcop::read,
        facts: FormatConventions::SESSIONS,
        bad_lines: BadLineStrategy::WholeInput,
    },
    Format {
        name: "porcupine-kv",
        title: "Porcupine's key-value log",
        looks_like: porcupine_kv::matches_format,
        read: edn::read,
        facts: FormatConventions { is_nil_initial: true, ..FormatConventions::JEPSEN },
        bad_lines: BadLineStrategy::MultiLine(edn::read_events_leniently),
    },
    Format {
        name: "edn",
        title: "an EDN history, as used by Jepsen, Knossos or Elle",
        looks_like: edn::matches_format,
        read: edn::read,
        facts: FormatConventions::JEPSEN,
        bad_lines: BadLineStrategy::MultiLine(edn::read_events_leniently),
    },
    Format {
        name: "etcd-log",
        title: "Porcupine's etcd register log",
        looks_like: etcd_log::matches_format,
        read: etcd_log::read,
        facts: FormatConventions {
            is_nil_initial: true,
            is_failed_cas_observed: true,
            ..FormatConventions::JEPSEN
        },
        bad_lines: BadLineStrategy::PerLine,
    },
    Format {
        name: "jepsen-log",
        title: "a Jepsen or Maelstrom log",
        looks_like: jepsen_log::matches_format,
        read: jepsen_log::read,
        facts: FormatConventions::JEPSEN,
        bad_lines: BadLineStrategy::PerLine,
    },
    Format {
        name: "plume",
        title: "Plume's transaction format",
        looks_like: plume::matches_format,
        read: plume::read,
        facts: FormatConventions::SESSIONS,
        bad_lines: BadLineStrategy::PerLine,
    },
    Format {
        name: "awdit",
        title: "AWDIT's transaction test format",
        looks_like: awdit::matches_format,
        read: awdit::read,
        facts: FormatConventions::SESSIONS,
        bad_lines: BadLineStrategy::PerLine,
    },
    Format {
        name: "history-txt",
        title: "history.txt",
        looks_like: text::matches_format,
        read: text::read,
        facts: FormatConventions::JEPSEN,
        bad_lines: BadLineStrategy::PerLine,
    },
];

/// Detects the format of `text`.
#[must_use]
pub fn detect(text: &[u8]) -> Option<&'static Format> {
    let is_empty = text.trim_ascii().is_empty();
    FORMATS.iter().find(|format| !is_empty && (format.looks_like)(text))
}

/// Detects the format of `text`, skipping leading lines until events can be parsed.
#[must_use]
pub fn detect_skipping_bad_lines(text: &[u8]) -> Option<&'static Format> {
    /// Maximum number of lines to skip, and the number parsed to confirm a format.
    const LINES_MAX: usize = 100;
    let mut seen = None;
    let mut rest = text;
    for _ in 0..LINES_MAX {
        if let Some(format) = detect(rest) {
            let some = &rest[..first_lines_len(rest, LINES_MAX)];
            let begins_well = |read: ParsedHistory| {
                let first = read.lines.position(0).map(|(line, _)| line);
                let is_later = |problem: &Problem| Some(problem.line) > first;
                !read.history.events.is_empty() && read.problems.iter().all(is_later)
            };
            if format.read_without_bad_lines(some).is_ok_and(begins_well) {
                return Some(format);
            }
            seen = seen.or(Some(format));
        }
        rest = &rest[first_lines_len(rest, 1)..];
    }
    seen
}

/// Returns the size in bytes of the first `count` lines.
fn first_lines_len(text: &[u8], count: usize) -> usize {
    text.split_inclusive(|&b| b == b'\n').take(count).map(<[u8]>::len).sum()
}

/// Looks up a format by name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Format> {
    FORMATS.iter().find(|format| format.name == name)
}
