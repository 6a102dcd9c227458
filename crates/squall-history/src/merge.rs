//! Merges the traces of a real cluster's members.

use std::io::{self, BufRead, ErrorKind, Write};

use serde::Deserialize;
use squall_collections::SortedMap;

use crate::trace::{Header, Kind, Line, Role, Stamp};

/// Merges traces of a real cluster, one per member and incarnation, into the format described in
/// `docs/trace.md`. Lines are ordered by hybrid logical clock, so causes precede their effects.
/// Returns the number of lines written.
///
/// A truncated last line, left by a killed member, is skipped. Memory use grows by 8 bytes per
/// line, plus an entry for each message that was never received.
///
/// # Errors
/// Fails on an I/O error or an invalid trace. A parse error names the part and the line.
pub fn merge(parts: Vec<Box<dyn BufRead>>, out: &mut dyn Write) -> io::Result<u64> {
    let mut parts: Vec<MemberTrace> = parts.into_iter().map(MemberTrace::new).collect();
    let mut header: Option<Header> = None;
    for (at, part) in parts.iter_mut().enumerate() {
        let found = part.read_header().map_err(|error| trace_error(at, 0, &error))?;
        match &mut header {
            None => header = Some(found),
            Some(all) => {
                let fresh = found.actors.into_iter().filter(|actor| !all.actors.contains(actor));
                let fresh: Vec<_> = fresh.collect();
                all.actors.extend(fresh);
            }
        }
    }
    let Some(header) = header else { return Ok(0) };
    write_line(out, &header)?;
    let is_member =
        |name: &str| header.actors.iter().any(|it| it.name == name && it.role == Role::Node);
    let (mut written, mut begin) = (0, None);
    // Messages in flight, by sender and timestamp.
    let mut in_flight: SortedMap<(String, Stamp), u64> = SortedMap::new();
    while let Some(at) = earliest_trace_index(&parts) {
        let part = &mut parts[at];
        let wrong = |error: &dyn ToString| trace_error(at, part.merged_numbers.len() + 1, error);
        let mut line: Line<'_> =
            serde_json::from_str(&part.next_line).map_err(|error| wrong(&error))?;
        let stamp = line.hlc.unwrap_or_default();
        line.t = stamp.nanos_since(*begin.get_or_insert(stamp));
        line.e = written;
        part.merged_numbers.push(written);
        for number in [&mut line.c, &mut line.armed, &mut line.of] {
            *number =
                number.and_then(|it| part.merged_numbers.get(usize::try_from(it).ok()?).copied());
        }
        if let (Some(from), Some(sent)) = (line.from.take(), line.sent.take()) {
            line.of = in_flight.remove(&(from.into_owned(), sent));
        }
        if line.k == Kind::Send && line.to.as_deref().is_some_and(is_member) {
            in_flight.insert((line.a.clone().into_owned(), stamp), written);
        }
        write_line(out, &line)?;
        written += 1;
        part.advance().map_err(|error| trace_error(at, part.merged_numbers.len() + 1, &error))?;
    }
    Ok(written)
}

/// Returns the index of the part whose next line is earliest.
fn earliest_trace_index(parts: &[MemberTrace]) -> Option<usize> {
    let next = parts.iter().enumerate().filter_map(|(at, part)| Some((part.next_stamp?, at)));
    next.min().map(|(_, at)| at)
}

fn write_line(out: &mut dyn Write, line: &impl serde::Serialize) -> io::Result<()> {
    serde_json::to_writer(&mut *out, line)?;
    out.write_all(b"\n")
}

fn trace_error(at: usize, line: usize, error: &dyn ToString) -> io::Error {
    let text = format!("part {}, line {}: {}", at + 1, line + 1, error.to_string());
    io::Error::new(ErrorKind::InvalidData, text)
}

impl Stamp {
    /// Returns the nanoseconds elapsed since `earlier`.
    fn nanos_since(self, earlier: Self) -> u64 {
        let ns = |it: Self| u128::from(it.0) * 1_000_000_000 + u128::from(it.1);
        u64::try_from(ns(self).saturating_sub(ns(earlier))).unwrap_or(u64::MAX)
    }
}

/// The trace of one incarnation of one member.
struct MemberTrace {
    lines: Box<dyn BufRead>,
    /// The next line.
    next_line: String,
    /// The timestamp of the next line, or `None` at the end.
    next_stamp: Option<Stamp>,
    /// The number of each line so far in the merged trace.
    merged_numbers: Vec<u64>,
}

#[derive(Deserialize)]
struct StampedLine {
    hlc: Stamp,
}

impl MemberTrace {
    fn new(lines: Box<dyn BufRead>) -> Self {
        Self { lines, next_line: String::new(), next_stamp: None, merged_numbers: Vec::new() }
    }

    fn read_header(&mut self) -> io::Result<Header> {
        self.lines.read_line(&mut self.next_line)?;
        let header = serde_json::from_str(&self.next_line)?;
        self.advance()?;
        Ok(header)
    }

    fn advance(&mut self) -> io::Result<()> {
        self.next_line.clear();
        self.lines.read_line(&mut self.next_line)?;
        self.next_stamp = match serde_json::from_str::<StampedLine>(&self.next_line) {
            Ok(line) => Some(line.hlc),
            Err(_) if !self.next_line.ends_with('\n') => None,
            Err(error) => return Err(error.into()),
        };
        Ok(())
    }
}
