//! Line handling: the positions of events, comments, and truncated last lines.

use squall_collections::SortedMap;

use crate::event::History;
use crate::problem::Problem;

/// The source position of each event in a history, as a 1-based line and byte column.
///
/// An event almost always starts on the line after the previous one, in the same column. Only the
/// exceptions are stored, so memory is needed just for headers, blank lines and comments.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceMap {
    /// The index and position of each event that does not directly follow its predecessor.
    jumps: Vec<(usize, Position)>,
}

/// A 1-based line and byte column.
pub(crate) type Position = (usize, usize);

impl SourceMap {
    /// Records the position of an event. Events must be added in order.
    pub(crate) fn add(&mut self, place: usize, position: Position) {
        if self.position(place) != Some(position) {
            self.jumps.push((place, position));
        }
    }

    /// Appends the positions of a later part of the input, offset by the events and lines before
    /// it.
    pub(crate) fn append(&mut self, part: &mut Self, places_before: usize, lines_before: usize) {
        for (place, (line, column)) in part.jumps.drain(..) {
            self.add(places_before + place, (lines_before + line, column));
        }
    }

    /// Returns the line and column of the event at `place`, or `None` if the history has no source
    /// text.
    #[must_use]
    pub fn position(&self, place: usize) -> Option<(usize, usize)> {
        let later = match self.jumps.last() {
            // Fast path for `add`, which always looks up the last event.
            Some((last, _)) if *last <= place => self.jumps.len(),
            _ => self.jumps.partition_point(|&(known, _)| known <= place),
        };
        let (known, (line, column)) = self.jumps[..later].last()?;
        Some((line + (place - known), *column))
    }

    /// Fills in the source position of each problem that refers to an event. A problem may be left
    /// without one if several events share its index.
    pub fn locate(&self, history: &History, problems: &mut [Problem]) {
        let is_open = |problem: &&Problem| problem.line == 0;
        let indices = problems.iter().filter(is_open).filter_map(|problem| problem.event);
        let mut places: SortedMap<u64, Vec<usize>> =
            indices.map(|index| (index, Vec::new())).collect();
        if places.is_empty() {
            return;
        }
        for (place, event) in history.events.iter().enumerate() {
            if let Some(found) = places.get_mut(&event.index) {
                found.push(place);
            }
        }
        for problem in problems.iter_mut().filter(|problem| problem.line == 0) {
            let found = problem.event.and_then(|index| places.get(&index));
            let place = match found.map(Vec::as_slice) {
                Some([place]) => Some(*place),
                Some(several) => problem.event_position.filter(|place| several.contains(place)),
                None => None,
            };
            let position = place.and_then(|place| self.position(place));
            (problem.line, problem.column) = position.unwrap_or((0, 0));
        }
    }
}

/// Converts increasing byte offsets to lines and columns.
pub(crate) struct LineCounter<'t> {
    text: &'t [u8],
    offset: usize,
    line: usize,
    /// The offset at which the current line starts.
    line_start: usize,
}

impl<'t> LineCounter<'t> {
    pub(crate) fn new(text: &'t [u8]) -> Self {
        Self { text, offset: 0, line: 1, line_start: 0 }
    }

    /// Returns the line and column of `offset`, which must not precede the previous offset.
    pub(crate) fn position_at(&mut self, offset: usize) -> Position {
        let passed = &self.text[self.offset..offset];
        if let Some(last) = passed.iter().rposition(|&b| b == b'\n') {
            self.line += passed[..=last].iter().filter(|&&b| b == b'\n').count();
            self.line_start = self.offset + last + 1;
        }
        self.offset = offset;
        (self.line, offset - self.line_start + 1)
    }
}

/// Strips a byte order mark from a line. The caller has removed the one at the start of the file,
/// but files that were concatenated have further ones.
pub(crate) fn strip_bom(line: &[u8]) -> &[u8] {
    line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line)
}

/// An unparsed line of input.
#[derive(Clone, Copy)]
pub(crate) struct RawLine<'t> {
    /// The 1-based line number.
    pub number: usize,
    /// The contents, without the newline.
    pub text: &'t [u8],
    /// Whether the line may be truncated: it is the last of several, and has no newline. It is
    /// still used if it parses.
    pub may_be_cut: bool,
}

/// Returns whether a line is a comment, for formats without their own comment syntax.
pub(crate) fn is_comment(line: &[u8]) -> bool {
    line.starts_with(b"#") || line.starts_with(b"//")
}

/// Skips leading blank lines and comments. A `#` that may start an EDN form is not treated as a
/// comment.
pub(crate) fn skip_comments(text: &[u8]) -> &[u8] {
    let mut rest = text.trim_ascii_start();
    while is_comment(rest) && !may_be_edn(rest) {
        let end = rest.iter().position(|&b| b == b'\n').unwrap_or(rest.len());
        rest = rest[end..].trim_ascii_start();
    }
    rest
}

/// Returns whether text that starts with `#` may be EDN, such as a tag, a set or a discard.
pub(crate) fn may_be_edn(text: &[u8]) -> bool {
    text.get(1).is_some_and(|b| b.is_ascii_alphabetic() || b"{_:^".contains(b))
}

/// Trims a line, and returns its starting column with the trimmed text.
pub(crate) fn trim_with_column(line: &[u8]) -> (usize, &[u8]) {
    let rest = line.trim_ascii_start();
    (line.len() - rest.len() + 1, rest.trim_ascii_end())
}

/// Iterates over the non-blank lines of `text`.
pub(crate) fn raw_lines(text: &[u8]) -> impl Iterator<Item = RawLine<'_>> {
    let lines = text.split_inclusive(|&b| b == b'\n').zip(1..);
    let lines = lines.map(|(line, number)| match line.strip_suffix(b"\n") {
        Some(text) => RawLine { number, text: strip_bom(text), may_be_cut: false },
        None => RawLine { number, text: strip_bom(line), may_be_cut: number > 1 },
    });
    lines.filter(|line| !line.text.trim_ascii().is_empty())
}

/// Returns whether the last token of a line may be truncated. It is complete if it ends in a
/// bracket or quote, or is `0` or `nil`.
pub(crate) fn may_be_truncated(line: &[u8]) -> bool {
    let is_end = |b: &u8| b.is_ascii_whitespace() || b"()[]{}\",".contains(b);
    let token = line.rsplit(is_end).next().unwrap_or_default();
    !matches!(token, b"" | b"0" | b"nil" | b"null")
}
