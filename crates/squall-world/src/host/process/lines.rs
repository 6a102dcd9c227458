//! Splits the bytes from a pipe into lines, using bounded memory.

use std::collections::VecDeque;

use super::budget::Reservation;
use super::checkpoints::split_at_mark;

/// Maximum length of a stdout line. A longer line is reported and skipped.
pub const LINE_BYTES_MAX: usize = 16 << 20;
/// Maximum number of bytes of a line that are shown.
pub(super) const SHOWN_BYTES_MAX: usize = 200;
/// Number of trailing lines kept from each pipe, to be shown if the process exits.
const TAIL_LINES: usize = 32;
/// Number of lines retained of a Go panic: its message, and about three frames.
const GO_PANIC_LINES: usize = 9;

/// A line, or the start of one that was skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SplitLine<'a> {
    /// A whole line without its newline.
    Line(&'a [u8]),
    /// The start of a line that is too long. The rest is discarded.
    TooLong(&'a [u8]),
    /// The start of a line that does not fit in the memory shared with other nodes, and the number
    /// of bytes received so far. The rest is discarded.
    NoRoom(&'a [u8], usize),
}

/// A splitter that cuts input at newlines and buffers the incomplete last line.
///
/// - `partial` is the start of the current line, unless that line is being skipped.
/// - The bytes in `partial` count against the memory budget that all nodes share.
#[derive(Debug)]
pub(super) struct LineSplitter {
    share: Reservation,
    bytes_max: usize,
    partial: Vec<u8>,
    is_skipped: bool,
    /// The number of lines started so far, which is the current line number.
    count: u64,
}

impl LineSplitter {
    /// Creates a splitter. `bytes_max` limits only lines that span several reads.
    pub(super) const fn new(share: Reservation, bytes_max: usize) -> Self {
        Self { share, bytes_max, partial: Vec::new(), is_skipped: false, count: 0 }
    }

    /// Consumes a chunk, and calls `each` with every line that ends in it and the line's number.
    pub(super) fn feed(&mut self, mut chunk: &[u8], each: &mut dyn FnMut(SplitLine<'_>, u64)) {
        while let Some(end) = chunk.iter().position(|&byte| byte == b'\n') {
            let (line, rest) = (&chunk[..end], &chunk[end + 1..]);
            chunk = rest;
            self.count += 1;
            if std::mem::take(&mut self.is_skipped) {
                continue;
            }
            if self.partial.is_empty() && split_at_mark(line).is_none() {
                each(SplitLine::Line(line), self.count);
                continue;
            }
            if self.buffer_partial(line, each) {
                self.finish_partial(each);
            }
            self.is_skipped = false;
        }
        if !chunk.is_empty() && !self.is_skipped {
            self.count += 1;
            self.buffer_partial(chunk, each);
            self.count -= 1;
        }
    }

    /// Passes on the buffered line. A checkpoint's mark does not end the program's own line, and
    /// does not count as one.
    fn finish_partial(&mut self, each: &mut dyn FnMut(SplitLine<'_>, u64)) {
        let Some((start, mark)) = split_at_mark(&self.partial) else {
            each(SplitLine::Line(&self.partial), self.count);
            return self.discard_partial();
        };

        each(SplitLine::Line(mark), self.count);
        self.count -= 1;
        self.share.release(mark.len());
        self.partial.truncate(start.len());
    }

    /// Buffers part of a line. Returns `false` if the line no longer fits.
    fn buffer_partial(&mut self, more: &[u8], each: &mut dyn FnMut(SplitLine<'_>, u64)) -> bool {
        let bytes = self.partial.len() + more.len();
        let is_short = bytes <= self.bytes_max;
        if is_short && self.share.try_reserve(more.len()) {
            self.partial.extend_from_slice(more);
            return true;
        }
        let count = SHOWN_BYTES_MAX.saturating_sub(self.partial.len()).min(more.len());
        let mut head = self.partial[..self.partial.len().min(SHOWN_BYTES_MAX)].to_vec();
        head.extend_from_slice(&more[..count]);
        self.discard_partial();
        self.is_skipped = true;
        let piece =
            if is_short { SplitLine::NoRoom(&head, bytes) } else { SplitLine::TooLong(&head) };
        each(piece, self.count);
        false
    }

    /// Returns the incomplete current line.
    pub(super) fn partial_line(&self) -> &[u8] {
        &self.partial
    }

    /// Returns the line number of [`Self::partial`].
    pub(super) const fn partial_line_number(&self) -> u64 {
        self.count + 1
    }

    /// Discards the incomplete current line.
    pub(super) fn discard_partial(&mut self) {
        self.share.release(self.partial.len());
        if self.partial.capacity() > SHOWN_BYTES_MAX << 10 {
            self.partial = Vec::new();
        }
        self.partial.clear();
    }
}

/// The last lines from a pipe, truncated.
#[derive(Debug, Default)]
pub(super) struct TailBuffer {
    lines: VecDeque<Vec<u8>>,
    /// The length of the Go panic report that is being printed, if there is one.
    panic_lines: Option<usize>,
}

impl TailBuffer {
    pub(super) fn push(&mut self, line: &[u8]) {
        if is_nodejs_internal_frame(line) || self.should_skip_go_panic_line(line) {
            return;
        }
        let mut buffer = if self.lines.len() < TAIL_LINES {
            Vec::new()
        } else {
            self.lines.pop_front().unwrap_or_default()
        };
        buffer.clear();
        buffer.extend_from_slice(&line[..line.len().min(SHOWN_BYTES_MAX)]);
        self.lines.push_back(buffer);
    }

    /// Go prints the cause of a panic first, so only the innermost frames after it are retained.
    fn should_skip_go_panic_line(&mut self, line: &[u8]) -> bool {
        let starts = |starts: &[&str]| starts.iter().any(|it| line.starts_with(it.as_bytes()));
        let is_trace = line.is_empty()
            || line.ends_with(b")")
            || starts(&["\t", "[signal ", "goroutine ", "created by "]);
        self.panic_lines = match starts(&["panic: ", "fatal error: "]) {
            true => Some(1),
            false => self.panic_lines.filter(|_| is_trace).map(|count| count + 1),
        };
        self.panic_lines.is_some_and(|count| count > GO_PANIC_LINES)
    }

    /// Returns the last `count` lines, oldest first.
    pub(super) fn last_lines(&self, count: usize) -> String {
        let lines = self.lines.iter().skip(self.lines.len().saturating_sub(count));
        let lines: Vec<_> = lines.map(|line| String::from_utf8_lossy(line)).collect();
        lines.join("\n")
    }

    /// Returns all retained lines.
    pub(super) fn all_lines(&self) -> String {
        self.last_lines(TAIL_LINES)
    }
}

/// Returns `true` for a stack frame inside Node.js. Such frames would otherwise push the error
/// message that precedes them out of the retained lines.
fn is_nodejs_internal_frame(line: &[u8]) -> bool {
    const INTERNAL_PATH: &[u8] = b"(node:";
    line.trim_ascii_start().starts_with(b"at ")
        && line.windows(INTERNAL_PATH.len()).any(|part| part == INTERNAL_PATH)
}

/// Returns the start of a line as a string.
pub(super) fn truncate_line(line: &[u8]) -> String {
    String::from_utf8_lossy(&line[..line.len().min(SHOWN_BYTES_MAX)]).into_owned()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::super::budget::{MemoryBudget, MemoryBudgets};
    use super::*;

    fn split_chunks(chunks: &[&[u8]]) -> Vec<(String, u64)> {
        let room = Arc::new(MemoryBudget::new(0, 64 << 20));
        let (mut lines, mut seen) =
            (LineSplitter::new(room.new_reservation(), LINE_BYTES_MAX), Vec::new());
        for chunk in chunks {
            lines.feed(chunk, &mut |piece, no| {
                seen.push(match piece {
                    SplitLine::Line(line) => (String::from_utf8_lossy(line).into_owned(), no),
                    SplitLine::TooLong(head) => (format!("too long, {}", head.len()), no),
                    SplitLine::NoRoom(..) => panic!("there is room"),
                });
            });
        }
        let rest = lines.partial_line().len();
        lines.discard_partial();
        assert_eq!(room.overflow_used(), 0, "{rest} bytes were kept");
        seen
    }

    fn numbered_line(text: &str, no: u64) -> (String, u64) {
        (text.to_owned(), no)
    }

    #[test]
    fn lines_are_cut_wherever_reads_end() {
        assert_eq!(split_chunks(&[b"a\nb\nc"]), [numbered_line("a", 1), numbered_line("b", 2)]);
        assert_eq!(
            split_chunks(&[b"a", b"b\n\n", b"c\n"]),
            [numbered_line("ab", 1), numbered_line("", 2), numbered_line("c", 3)]
        );
        assert_eq!(split_chunks(&[b"", b"\n"]), [numbered_line("", 1)]);
    }

    #[test]
    fn a_line_that_is_too_long_is_told_once_and_the_next_one_is_good() {
        let chunk = vec![b'x'; 1 << 20];
        let mut chunks: Vec<&[u8]> = vec![&chunk; 40];
        chunks.push(b"end\nnext\n");
        assert_eq!(
            split_chunks(&chunks),
            [numbered_line("too long, 200", 1), numbered_line("next", 2)]
        );
        let mut chunks: Vec<&[u8]> = vec![&chunk; 16];
        chunks.push(b"one too many\nnext\n");
        assert_eq!(
            split_chunks(&chunks),
            [numbered_line("too long, 200", 1), numbered_line("next", 2)]
        );
    }

    #[test]
    fn lines_that_never_end_leave_room_for_those_of_others() {
        let budgets = MemoryBudgets::new();
        let chunk = vec![b'x'; LINE_BYTES_MAX / 16];
        (0..7).for_each(|_| budgets.add_node());
        let new = || LineSplitter::new(budgets.lines.new_reservation(), LINE_BYTES_MAX);
        let mut endless: Vec<LineSplitter> = (0..6).map(|_| new()).collect();
        let mut skipped = Vec::new();
        for lines in &mut endless {
            for _ in 0..16 {
                lines.feed(&chunk, &mut |piece, _| match piece {
                    SplitLine::NoRoom(_, bytes) => skipped.push(bytes >> 20),
                    piece => panic!("{piece:?}"),
                });
            }
        }
        assert_eq!(
            skipped,
            [14, 14],
            "the last nodes are cut off, and report how much of the line was read"
        );
        let (mut right, mut seen) = (new(), Vec::new());
        for read in [&b"{\"src\":\"n6\","[..], b"\"dest\":\"c1\"}\n"] {
            right.feed(read, &mut |piece, _| seen.push(matches!(piece, SplitLine::Line(_))));
        }
        assert_eq!(seen, [true]);
    }

    #[test]
    fn the_message_of_a_go_panic_outlasts_its_stack_trace() {
        let frames = "main.load(0x1)\n\t/src/main.go:7 +0x1d\n".repeat(40);
        let mut tail = TailBuffer::default();
        let report = format!("panic: torn record\n\ngoroutine 1 [running]:\n{frames}");
        report.lines().for_each(|line| tail.push(line.as_bytes()));
        assert!(tail.last_lines(10).starts_with("panic: torn record"));
        tail.push(b"recovered");
        assert_eq!(tail.last_lines(1), "recovered");
    }
}
