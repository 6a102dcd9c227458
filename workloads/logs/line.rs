//! The lines that applications write. Each is determined by its ID.

use serde::{Deserialize, Serialize};

/// The usual difference between the timestamps of consecutive lines.
pub(super) const INTERVAL_MS: u64 = 10;
/// 2026-01-01T00:00:00Z, in milliseconds since the Unix epoch.
const EPOCH_MS: u64 = 1_767_225_600_000;

/// The line with this ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Line(pub u64);

impl Line {
    /// Returns the timestamp, in milliseconds since the Unix epoch. The clock steps back
    /// periodically, so sorting by time does not restore the order of a file.
    #[must_use]
    pub const fn time_ms(self) -> u64 {
        EPOCH_MS.saturating_add((self.0 - self.0 / 70 * 15).saturating_mul(INTERVAL_MS))
    }

    /// Returns how often the line is written. Repeated lines defeat deduplication by content.
    #[must_use]
    pub const fn copies(self) -> usize {
        if self.0 % 23 == 11 { 2 } else { 1 }
    }

    /// Returns the text after the timestamp, with this much padding. The final period shows that
    /// the line is complete.
    #[must_use]
    pub fn text(self, padding: usize) -> String {
        let level = if self.0 % 5 == 2 { "ERROR" } else { "INFO" };
        format!("{level} request {} {}.", self.0, "x".repeat(padding.max(1)))
    }

    /// Returns the line that has exactly this text, with any padding.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut words = text.split(' ').skip(2);
        let line = Self(words.next()?.parse().ok()?);
        (line.text(words.next()?.len().saturating_sub(1)) == text).then_some(line)
    }
}

/// The conditions of a search.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Filter {
    /// Whether to search only the lines of the host that forwards the search.
    pub is_own_host: bool,
    /// A substring of the text.
    pub text: Option<String>,
    /// The inclusive start and the exclusive end of the timestamps.
    pub between_ms: Option<(u64, u64)>,
}

impl Filter {
    /// Returns whether a line matches. `is_own` is whether the forwarding host wrote it.
    pub(super) fn matches(&self, line: Line, is_own: bool) -> bool {
        (is_own || !self.is_own_host)
            && self.between_ms.is_none_or(|(since, until)| (since..until).contains(&line.time_ms()))
            && self.text.as_ref().is_none_or(|text| line.text(1).contains(text))
    }
}

/// A line in a search result, with the host that the aggregator reports for it.
pub type Row = (String, RowContents);

/// The contents of a line in a search result.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(untagged)]
pub enum RowContents {
    /// The ID of a line whose timestamp and text are intact.
    Intact(u64),
    /// The beginning of any other line.
    Corrupt(String),
}
