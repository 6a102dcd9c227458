//! Finds the secrets in a text, in one pass.
//!
//! A rule either consumes what it has read or reads a bounded amount, so the time is linear.

use std::ops::Range;

use super::dictionary::{
    CONTEXT, Dictionary, EMBEDDED_BYTES_MIN, FORMAT, NAME, VALUE, WINDOW_BYTES, advance,
};
use super::formats::{self, looks_generated};
use super::labels::{self, is_in_name};
use super::names::{Certainty, is_session_or_token};

const URL: &str = "://";
const BASIC: &str = "Basic ";
const BEARER: &str = "Bearer ";
pub(super) const PRIVATE_KEY: &str = "PRIVATE KEY";
/// The end of the mark `…(123)…`, which replaces the middle of a long text.
const OMISSION: &str = ")…";
/// The texts that a secret may follow.
pub(super) const CONTEXTS: [&str; 5] = [URL, BASIC, BEARER, PRIVATE_KEY, OMISSION];

struct Search<'a> {
    text: &'a str,
    dictionary: &'a Dictionary,
    is_in_course: &'a dyn Fn() -> bool,
    found: Vec<Range<usize>>,
    /// The positions before which each rule has nothing more to do.
    value_end: usize,
    format_end: usize,
    name_end: usize,
    label_end: usize,
    private_key_end: usize,
}

/// Returns the ranges of the secrets. They may overlap; see [`merge`].
pub(super) fn find(
    text: &str,
    dictionary: &Dictionary,
    is_in_course: &dyn Fn() -> bool,
) -> Vec<Range<usize>> {
    let mut search = Search {
        text,
        dictionary,
        is_in_course,
        found: Vec::new(),
        value_end: 0,
        format_end: 0,
        name_end: 0,
        label_end: 0,
        private_key_end: 0,
    };

    let (bytes, filter) = (text.as_bytes(), dictionary.filter.as_slice());
    let mut window = 0;
    let mut end = 0;
    while end < bytes.len() {
        window = advance(window, bytes[end]);
        end += 1;
        if filter[window] != 0 && end >= WINDOW_BYTES {
            search.examine(end - WINDOW_BYTES, filter[window]);
        }
    }
    search.found
}

/// Sorts ranges, and joins those that overlap.
pub(super) fn merge(mut ranges: Vec<Range<usize>>) -> Vec<Range<usize>> {
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, kept| {
        let overlaps = next.start < kept.end;
        if overlaps {
            kept.end = kept.end.max(next.end);
        }
        overlaps
    });
    ranges
}

impl Search<'_> {
    /// Applies the rules that the filter has flagged at a position.
    #[inline(never)]
    fn examine(&mut self, at: usize, flags: u8) {
        if !self.text.is_char_boundary(at) {
            return;
        }

        if flags & VALUE != 0
            && at >= self.value_end
            && let Some(end) = self.dictionary.match_at(self.text, at)
        {
            self.value_end = end;
            self.found.push(at..end);
        }
        if flags & FORMAT != 0
            && at >= self.format_end
            && let Some(key) = formats::match_at(self.text, at, self.format_end)
        {
            self.format_end = key.end;
            self.found.push(key);
        }
        if flags & NAME != 0 && at >= self.name_end.max(self.label_end) {
            self.examine_name(at);
        }
        if flags & CONTEXT != 0 {
            self.examine_context(at);
        }
    }

    fn examine_name(&mut self, at: usize) {
        let (before, rest) = self.text.as_bytes().split_at(at);
        let start = at - before.iter().rev().take_while(|byte| is_in_name(**byte)).count();
        self.name_end = at + rest.iter().take_while(|byte| is_in_name(**byte)).count();

        // Most lines of a trace have this name, which is then that of a map's key.
        let range = start..self.name_end;
        let name = &self.text[range.clone()];
        if name == "key" && self.text[range.end..].starts_with('"') {
            return;
        }

        let attached = labels::value_after(self.text, range.clone()).and_then(|(value, syntax)| {
            Some((labels::judge(name, &self.text[value.clone()], syntax)?, value))
        });
        match attached.or_else(|| Some((Certainty::Likely, labels::key_near(self.text, range)?))) {
            Some((Certainty::Likely, _)) if is_session_or_token(name) && (self.is_in_course)() => {}
            Some((_, value)) => {
                self.label_end = value.end;
                self.found.push(value);
            }
            None => {}
        }
    }

    fn examine_context(&mut self, at: usize) {
        let rest = &self.text[at..];
        let Some(context) = CONTEXTS.into_iter().find(|context| rest.starts_with(context)) else {
            return;
        };

        let start = at + context.len();
        match context {
            URL => self.found.extend(labels::login_at(self.text, start)),
            BASIC | BEARER => self.found.extend(labels::credentials_at(self.text, start)),
            OMISSION => self.examine_tail(at, start),
            _ if at >= self.private_key_end && opens_private_key(&self.text[..at]) => {
                let (lines, end) = labels::private_key_at(self.text, start);
                self.private_key_end = end;
                self.found.extend(lines);
            }
            _ => {}
        }
    }

    /// Adds the word after an omission, if it is the end of a secret.
    fn examine_tail(&mut self, omission: usize, start: usize) {
        let length = self.text[start..].bytes().take_while(|byte| is_in_name(*byte)).count();
        let tail = &self.text[start..start + length];

        let head = self.text[..omission].trim_end_matches(|letter: char| letter.is_ascii_digit());
        let head_end = head.strip_suffix("…(").map(str::len);
        let follows_secret = self.found.last().is_some_and(|last| Some(last.end) == head_end);
        let is_random = looks_generated(tail) && tail.contains(char::is_uppercase);
        let is_known = || self.dictionary.values().iter().any(|value| value.ends_with(tail));
        if length >= EMBEDDED_BYTES_MIN && (follows_secret || is_random || is_known()) {
            self.found.push(start..start + length);
        }
    }
}

/// Returns whether a text ends with the start of a marker such as `-----BEGIN RSA PRIVATE KEY`.
pub(super) fn opens_private_key(before: &str) -> bool {
    before.rsplit(' ').skip(1).take(2).any(|word| word.ends_with("-----BEGIN"))
}
